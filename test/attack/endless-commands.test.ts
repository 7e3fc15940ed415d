import { expect, it, onTestFinished } from "vitest";
import { until } from "../../src/clock.ts";
import { requireNode } from "../../src/operations/context.ts";
import { connect } from "../../src/redis/client.ts";
import { dial } from "../../src/topology/model.ts";
import { LiveCluster, SHORT_DOWN_AFTER } from "../kit/live-cluster.ts";
import { pester } from "../kit/pesterer.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";

const shared = sharedCluster(() =>
  LiveCluster.started(
    `${SHORT_DOWN_AFTER}security: { auth: acl }\nsupervise: { restrictApplication: on }\n`,
    { steward: true },
  ),
);

it("with restrictApplication, an application whose slow commands hold all nodes, again and again, does not keep the cluster down", async () => {
  const cluster = shared();
  await cluster.settled();
  const access = cluster.ctx.accessOf("application");
  const master = requireNode(cluster.topology, await cluster.master());
  const app = await connect({ ...dial(master), ...access, deadlineMs: 20_000 });
  const piece = ["RPUSH", "long", ...Array<string>(5_000).fill("x")] satisfies [string, ...string[]];
  await app.callAll(Array.from({ length: 400 }, () => piece));
  await app.call("WAIT", 2, 20_000);
  app.close();
  const attacks = cluster.topology.redis.nodes.map((node) => pester(dial(node), access, "LPOS long y", 3));
  onTestFinished(() => attacks.forEach((each) => each()));
  await cluster.eventually("all hang", ({ nodes }) => nodes.every(({ state }) => state !== "up"));
  await cluster.settled(180_000);
  await cluster.write("shop:1", "one");
  attacks.forEach((each) => each());
  const writes = async () => {
    const node = requireNode(cluster.topology, await cluster.master());
    const again = await connect({ ...dial(node), ...access, deadlineMs: 2_000 });
    return again.call("SET", "shop:2", "two").finally(() => again.close());
  };
  expect(await until(() => writes().catch(() => null), { deadlineMs: 120_000 }), cluster.logs()).toBe("OK");
});

it("with restrictApplication, an application that sends all nodes scripts without an end, again and again, does not keep the cluster down", async () => {
  const cluster = shared();
  await cluster.settled();
  const attacks = cluster.topology.redis.nodes.map((node) =>
    pester(dial(node), cluster.ctx.accessOf("application"), 'EVAL "while true do end" 0', 3),
  );
  onTestFinished(() => attacks.forEach((each) => each()));
  await cluster.eventually("all hang", ({ nodes }) => nodes.every(({ state }) => state !== "up"));
  await cluster.settled(120_000);
  await cluster.write("shop:1", "one");
});
