import { expect, it, onTestFinished } from "vitest";
import { pollUntil } from "../../src/base/clock.ts";
import { connect } from "../../src/redis/connection.ts";
import { APP_USER_SENTINEL_BLOCK_RECORD } from "../../src/state/state-records.ts";
import { getConnectTarget, type SentinelNode } from "../../src/config/topology.ts";
import { LiveCluster } from "../support/live-cluster.ts";
import { startCommandFlood } from "../support/command-flood.ts";
import { useSharedCluster } from "../support/shared-cluster.ts";

const shared = useSharedCluster(() =>
  LiveCluster.createAndStart("security: { auth: acl }\nsupervisor: { restrictApplication: on }\n", {
    supervisor: true,
  }),
);

/** Queries a Sentinel for the master's address as the application user, which is a client's first step. */
async function queryMasterAsApplication(cluster: LiveCluster, node: SentinelNode): Promise<unknown> {
  const connectOptions = {
    ...getConnectTarget(node),
    ...cluster.ctx.getAccess("application"),
    timeoutMs: 2_000,
  };
  const app = await connect(connectOptions);
  const reply = app.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", cluster.topology.name);
  return reply.finally(() => app.close());
}

async function canAppReachAllSentinels(cluster: LiveCluster): Promise<boolean> {
  const queries = cluster.topology.sentinel.nodes.map((node) => queryMasterAsApplication(cluster, node));
  return (await Promise.allSettled(queries)).every(({ status }) => status === "fulfilled");
}

async function isAppUnblocked({ runtime }: LiveCluster): Promise<boolean> {
  return (await runtime.store.read(APP_USER_SENTINEL_BLOCK_RECORD)) === null;
}

/**
 * Kills the master while an attacker floods all Sentinels as the application user, and waits for a new
 * master.
 */
async function expectFailoverUnderFlood(cluster: LiveCluster, connections: number): Promise<void> {
  await cluster.waitForConvergence();
  const oldMaster = await cluster.getMaster();
  const attacks = cluster.topology.sentinel.nodes.map((node) =>
    startCommandFlood(getConnectTarget(node), cluster.ctx.getAccess("application"), "INFO", connections),
  );
  const stop = () => attacks.forEach((each) => each());
  onTestFinished(stop);
  const isBusy = async () => (await cluster.observe()).sentinels.every(({ up }) => !up);
  expect(await pollUntil(isBusy, { timeoutMs: 20_000 })).toBe(true);

  await cluster.runtime.holds.set(oldMaster, Date.now() + 120_000, "the test prevents an automatic restart");
  await cluster.kill(oldMaster);
  const hasNewMaster = async () =>
    (await cluster.observe()).nodes.some(
      ({ node, state, role }) => node !== oldMaster && state === "up" && role === "master",
    );
  expect(await pollUntil(hasNewMaster, { timeoutMs: 60_000, intervalMs: 200 }), cluster.collectLogs()).toBe(
    true,
  );
  stop();
  await cluster.runtime.holds.release(oldMaster);
}

it("with restrictApplication, fails over while an application floods the Sentinels with commands", async () => {
  const cluster = shared();
  await expectFailoverUnderFlood(cluster, 50);
  expect(await pollUntil(() => isAppUnblocked(cluster), { timeoutMs: 30_000 }), cluster.collectLogs()).toBe(
    true,
  );
});

it("unblocks the application user when the supervisor that blocked it has been replaced", async () => {
  const cluster = shared();
  await cluster.waitForConvergence();
  await cluster.runtime.supervisor.stop(10_000);
  const { nodes } = cluster.topology.sentinel;
  await cluster.runtime.store.write(APP_USER_SENTINEL_BLOCK_RECORD, {
    since: Date.now(),
    sentinels: nodes.map(({ id }) => id),
  });
  for (const { id } of nodes) await cluster.call(id, "ACL", "SETUSER", "app", "off");
  expect(await canAppReachAllSentinels(cluster)).toBe(false);
  await cluster.runtime.supervisor.start();
  expect(
    await pollUntil(() => canAppReachAllSentinels(cluster), { timeoutMs: 20_000 }),
    cluster.collectLogs(),
  ).toBe(true);
  expect(await pollUntil(() => isAppUnblocked(cluster), { timeoutMs: 5_000 })).toBe(true);
});

it("with restrictApplication, fails over while an application has enough connections to starve a Sentinel for a minute", async () => {
  await expectFailoverUnderFlood(shared(), 300);
});
