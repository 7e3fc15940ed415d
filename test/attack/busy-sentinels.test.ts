import { expect, it, onTestFinished } from "vitest";
import { until } from "../../src/clock.ts";
import { connect } from "../../src/redis/client.ts";
import { SHUT_OUT } from "../../src/runtimes/notes.ts";
import { dial, type SentinelNode } from "../../src/topology/model.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { pester } from "../kit/pesterer.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";

const shared = sharedCluster(() =>
  LiveCluster.started("security: { auth: acl }\nsupervise: { restrictApplication: on }\n", { steward: true }),
);

/** A client's first step: it asks a Sentinel for the master. */
async function askAsApplication(cluster: LiveCluster, node: SentinelNode): Promise<unknown> {
  const way = { ...dial(node), ...cluster.ctx.accessOf("application"), deadlineMs: 2_000 };
  const app = await connect(way);
  const answer = app.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", cluster.topology.name);
  return answer.finally(() => app.close());
}

async function areAllOpen(cluster: LiveCluster): Promise<boolean> {
  const asked = cluster.topology.sentinel.nodes.map((node) => askAsApplication(cluster, node));
  return (await Promise.allSettled(asked)).every(({ status }) => status === "fulfilled");
}

async function isNobodyOut({ runtime }: LiveCluster): Promise<boolean> {
  return (await runtime.store.read(SHUT_OUT)) === null;
}

/** Kills the master while somebody asks all Sentinels as the application, until there is another one. */
async function replacesMaster(cluster: LiveCluster, connections: number): Promise<void> {
  await cluster.settled();
  const old = await cluster.master();
  const attacks = cluster.topology.sentinel.nodes.map((node) =>
    pester(dial(node), cluster.ctx.accessOf("application"), "INFO", connections),
  );
  const stop = () => attacks.forEach((each) => each());
  onTestFinished(stop);
  const isBusy = async () => (await cluster.look()).sentinels.every(({ up }) => !up);
  expect(await until(isBusy, { deadlineMs: 20_000 })).toBe(true);

  await cluster.runtime.hold(old, Date.now() + 120_000, "it must not come back by itself");
  await cluster.kill(old);
  const isOther = async () =>
    (await cluster.look()).nodes.some(
      ({ node, state, role }) => node !== old && state === "up" && role === "master",
    );
  expect(await until(isOther, { deadlineMs: 60_000, everyMs: 200 }), cluster.logs()).toBe(true);
  stop();
  await cluster.runtime.releaseHold(old);
}

it("with restrictApplication, an application that asks Sentinels without a pause does not keep them from replacing the master", async () => {
  const cluster = shared();
  await replacesMaster(cluster, 50);
  expect(await until(() => isNobodyOut(cluster), { deadlineMs: 30_000 }), cluster.logs()).toBe(true);
});

it("an application that was shut out by a steward that has died is let in by the next one", async () => {
  const cluster = shared();
  await cluster.settled();
  await cluster.runtime.stopSteward(10_000);
  const { nodes } = cluster.topology.sentinel;
  await cluster.runtime.store.write(SHUT_OUT, { since: Date.now(), sentinels: nodes.map(({ id }) => id) });
  for (const { id } of nodes) await cluster.call(id, "ACL", "SETUSER", "app", "off");
  expect(await areAllOpen(cluster)).toBe(false);
  await cluster.runtime.startSteward();
  expect(await until(() => areAllOpen(cluster), { deadlineMs: 20_000 }), cluster.logs()).toBe(true);
  expect(await until(() => isNobodyOut(cluster), { deadlineMs: 5_000 })).toBe(true);
});

it("nor does one with so many connections that a Sentinel hears nobody else for a minute", async () => {
  await replacesMaster(shared(), 300);
});
