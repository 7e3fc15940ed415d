import { expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { FakeRedis } from "../../../test/support/fakes/fake-redis.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import type { Context } from "../../engine/context.ts";
import { NO_CREDENTIALS } from "../../redis/access.ts";
import { ConnectionPool } from "../../redis/connection-pool.ts";
import { APPLICATION_OVERLOAD_RECORD } from "../../state/state-records.ts";
import { getConnectTarget } from "../../config/topology.ts";
import { RunawayScriptGuard } from "./runaway-script-guard.ts";
import { ApplicationOverloadRecorder } from "./overload-recorder.ts";
import { runTasks } from "../../../test/support/fakes/supervisor-tasks.ts";

const { topology: defaults, snapshot: healthy } = buildDefaultCluster();
const unreachable = {
  ...healthy,
  nodes: healthy.nodes.map((node) => ({ ...node, state: "unreachable" as const })),
};

/**
 * Creates a guard that has observed a healthy cluster, after which each node has killed one script. One fake
 * server acts as all nodes.
 */
async function setUpGuard() {
  let [kills, now] = [0, 0];
  const server = await FakeRedis.start((command) =>
    command === "INFO" ? `cmdstat_script|kill:calls=${kills},usec=1,failed_calls=0\r\n` : "OK",
  );
  const pool = new ConnectionPool();
  onTestFinished(() => (pool.close(), server.stop()));
  const nodes = defaults.redis.nodes.map((node) => ({ ...node, connectAddress: server.address }));
  const topology = {
    ...defaults,
    redis: { ...defaults.redis, nodes },
    security: { ...defaults.security, auth: "acl" },
  };
  const store = createMemoryStore();
  const clock = { monotonic: () => now, now: () => 1 };
  const ctx = {
    topology,
    clock,
    access: NO_CREDENTIALS,
    runtime: { store },
    report: () => {},
  } as unknown as Context;
  const scripts = new RunawayScriptGuard(ctx, pool, new ApplicationOverloadRecorder(ctx));
  await runTasks([scripts], healthy);
  kills = 1;
  const isConnectionPooled = async () =>
    (await pool.get({ ...getConnectTarget(nodes[0]!), ...NO_CREDENTIALS, timeoutMs: 5_000 })).reused;
  return {
    scripts,
    isConnectionPooled,
    readOverloads: () => store.read(APPLICATION_OVERLOAD_RECORD),
    advanceClock: (ms: number) => (now += ms),
  };
}

it("counts killed scripts as soon as the nodes respond again", async () => {
  const { scripts, readOverloads } = await setUpGuard();
  await runTasks([scripts], unreachable);
  await runTasks([scripts], healthy);
  expect(await readOverloads()).toEqual([{ cause: "endless-scripts", node: null, at: 1 }]);
});

it("counts scripts killed between two observations by polling at an interval", async () => {
  const { scripts, readOverloads, advanceClock } = await setUpGuard();
  await runTasks([scripts], healthy);
  expect(await readOverloads()).toBeNull();
  advanceClock(10_000);
  await runTasks([scripts], healthy);
  expect(await readOverloads()).toEqual([{ cause: "endless-scripts", node: null, at: 1 }]);
});

it("polls over the pooled observation connections, because a full node would refuse new ones", async () => {
  const { scripts, isConnectionPooled, advanceClock } = await setUpGuard();
  advanceClock(10_000);
  await runTasks([scripts], healthy);
  expect(await isConnectionPooled()).toBe(true);
});
