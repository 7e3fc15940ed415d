import { expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { connect } from "../../src/redis/client.ts";
import { dial, type RedisNode } from "../../src/topology/model.ts";
import { vedetteInline } from "../kit/cli.ts";
import { LiveCluster, SHORT_DOWN_AFTER } from "../kit/live-cluster.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";

// Until a node says that it is busy its script has a processor for itself: 5 s by default.
const SOON_BUSY = "redis: { port: BASE, replicas: 2, config: { lua-time-limit: 1000 } }\n";

const shared = sharedCluster(() =>
  LiveCluster.started(
    `${SOON_BUSY}${SHORT_DOWN_AFTER}security: { auth: acl }\nsupervise: { restrictApplication: on }\n`,
    { steward: true },
  ),
);

it("with restrictApplication, an application whose scripts never end loses them at every node, until a person gives them back", async () => {
  const cluster = shared();
  await cluster.settled();
  const { nodes } = cluster.topology.redis;
  const runs = async (node: RedisNode, script: string) => {
    const way = { ...dial(node), ...cluster.ctx.accessOf("application"), deadlineMs: 60_000 };
    const app = await connect(way);
    return app.call("EVAL", script, 0).finally(() => app.close());
  };
  const findings = async () => (await vedetteInline(cluster.dir, "status", "--json")).out;

  await Promise.allSettled(nodes.map((node) => runs(node, "while true do end")));
  const isRefused = async () => {
    const answers = await Promise.allSettled(nodes.map((node) => runs(node, "return 1")));
    return answers.every((each) => each.status === "rejected" && /NOPERM/.test(String(each.reason)));
  };
  expect(await until(isRefused, { deadlineMs: 60_000, everyMs: 200 }), cluster.logs()).toBe(true);
  await cluster.settled();
  expect(await findings()).toContain("SCRIPTS_REFUSED");

  const [node] = nodes;
  await cluster.kill(node.id);
  await cluster.settled(); // the steward has started it again
  await expect(runs(node, "return 1")).rejects.toThrow(/NOPERM/);
  const up = await vedetteInline(cluster.dir, "up", "--dry-run");
  expect(up.out).not.toMatch(/user/);

  expect(await vedetteInline(cluster.dir, "acl", "--allow-scripts")).toMatchObject({ code: 0 });
  for (const each of nodes) expect(await runs(each, "return 1")).toBe(1);
  expect(await findings()).not.toContain("SCRIPTS_REFUSED");
});
