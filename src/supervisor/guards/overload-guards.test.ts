import { expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { FakeRedis } from "../../../test/support/fakes/fake-redis.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { Context } from "../../engine/context.ts";
import { NO_CREDENTIALS } from "../../redis/access.ts";
import { ConnectionPool } from "../../redis/connection-pool.ts";
import { APPLICATION_OVERLOAD_RECORD } from "../../state/state-records.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { SentinelMemoryGuard } from "./sentinel-memory-guard.ts";
import { ApplicationOverloadRecorder } from "./overload-recorder.ts";
import { ConnectionSlotGuard } from "./connection-slot-guard.ts";
import { runTasks } from "../../../test/support/fakes/supervisor-tasks.ts";

const { snapshot: healthy } = buildDefaultCluster();

/**
 * Sets up one fake server that acts as every node and Sentinel. `changes` collects the commands that affect
 * clients.
 */
async function setUp(clientUser = "app") {
  const changes: string[] = [];
  const clients = Array.from(
    { length: 100 },
    (_, id) => `id=${id} name= age=60 idle=${id} flags=N db=0 cmd=get user=${clientUser} redir=-1`,
  );
  const server = await FakeRedis.start((command, args) => {
    const line = [command, ...args].join(" ");
    if (line.startsWith("CLIENT KILL")) changes.push(line);
    return line === "CLIENT LIST" ? clients.splice(0).join("\n") : "OK";
  });
  const pool = new ConnectionPool();
  const { topology } = parseTopology("security: { auth: acl }", "/srv/vedette.yaml", "vedette.yaml");
  for (const node of [...topology.redis.nodes, ...topology.sentinel.nodes])
    Object.assign(node, { connectAddress: server.address });
  const store = createMemoryStore();
  const clock = { time: 1, monotonic: () => 0, now: () => clock.time, sleep: async () => {} };
  const runtime = { store, processMonitor: { getUsage: async () => ({ memoryBytes: 2 ** 30 }) } };
  const ctx = { topology, clock, access: NO_CREDENTIALS, runtime, report: () => {} } as unknown as Context;
  onTestFinished(() => (pool.close(), server.stop()));
  return { ctx, pool, store, clock, changes };
}

function withFirstNode(change: Partial<Snapshot["nodes"][number]>): Snapshot {
  return {
    ...healthy,
    nodes: healthy.nodes.map((node, index) => (index === 0 ? { ...node, ...change } : node)),
  };
}

const full = withFirstNode({ clients: 100, maxClients: 100 });

it("closes no connection of the application on a full node", async () => {
  const { ctx, pool, changes } = await setUp();
  await runTasks(new ConnectionSlotGuard(ctx, pool).tasks, full);
  expect(changes).toEqual([]);
});

it("records an overload for killed nodes only if there is no master", async () => {
  const { ctx, store } = await setUp();
  const overloads = new ApplicationOverloadRecorder(ctx);
  await overloads.onNodesKilled(healthy);
  expect(await store.read(APPLICATION_OVERLOAD_RECORD)).toBeNull();
  await overloads.onNodesKilled(withFirstNode({ state: "unreachable", role: null }));
  expect(await store.read(APPLICATION_OVERLOAD_RECORD)).toEqual([
    { cause: "blocked-nodes", node: null, at: 1 },
  ]);
});

it("closes unauthenticated connections, except on a node that requires no password", async () => {
  const { ctx, pool, changes } = await setUp("default");
  const guard = new ConnectionSlotGuard(ctx, pool);
  const open = <T extends object>(servers: T[]) =>
    servers.map((each) => ({ ...each, allowsAnonymous: true }));
  await runTasks(guard.tasks, { ...full, nodes: open(full.nodes), sentinels: open(full.sentinels) });
  expect(changes).toEqual([]);
  await runTasks(guard.tasks, full);
  expect(changes).toHaveLength(100);
});

it("records each large Sentinel once, and updates the record while the overload continues", async () => {
  const { ctx, store, clock } = await setUp();
  const guard = new SentinelMemoryGuard(ctx, new ApplicationOverloadRecorder(ctx));
  const recordAt = async (time: number) => {
    clock.time = time;
    await guard.run();
    return (await store.read(APPLICATION_OVERLOAD_RECORD))?.map(({ at }) => at);
  };
  expect(await recordAt(1_000)).toEqual([1_000, 1_000, 1_000]);
  expect(await recordAt(2_000)).toEqual([1_000, 1_000, 1_000]);
  expect(await recordAt(40_000)).toEqual([40_000, 40_000, 40_000]);
});
