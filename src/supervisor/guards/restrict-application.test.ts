import { describe, expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { FakeRedis } from "../../../test/support/fake-redis.ts";
import { createMemoryStore } from "../../../test/support/memory-store.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { Context } from "../../engine/context.ts";
import { NO_CREDENTIALS } from "../../redis/access.ts";
import { ConnectionPool } from "../../redis/connection-pool.ts";
import { APPLICATION_OVERLOAD_RECORD, APP_USER_SENTINEL_BLOCK_RECORD } from "../../state/state-records.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { ScriptCacheGuard, SentinelMemoryGuard } from "./memory-guards.ts";
import { ApplicationOverloadRecorder } from "./overload-recorder.ts";
import { SentinelApplicationBlocker } from "./sentinel-access-blocker.ts";
import { ConnectionSlotGuard } from "./connection-slot-guard.ts";
import { runTasks } from "../../../test/support/supervisor-tasks.ts";

const ENABLED = "supervisor: { restrictApplication: on }";
const { snapshot: healthy } = buildDefaultCluster();

/**
 * Sets up one fake server that acts as every node and Sentinel. `changes` collects the commands that affect
 * clients.
 */
async function setUp(yaml: string, clientUser = "app") {
  const changes: string[] = [];
  const clients = Array.from(
    { length: 100 },
    (_, id) => `id=${id} name= age=60 idle=${id} flags=N db=0 cmd=get user=${clientUser} redir=-1`,
  );
  const server = await FakeRedis.start((command, args) => {
    const line = [command, ...args].join(" ");
    if (/^(ACL SETUSER|CLIENT KILL|SCRIPT FLUSH)/.test(line)) changes.push(line);
    return line === "CLIENT LIST" ? clients.splice(0).join("\n") : "OK";
  });
  const pool = new ConnectionPool();
  const { topology } = parseTopology(`security: { auth: acl }\n${yaml}`, "/srv/vedette.yaml", "vedette.yaml");
  for (const node of [...topology.redis.nodes, ...topology.sentinel.nodes])
    Object.assign(node, { connectAddress: server.address });
  const store = createMemoryStore();
  const clock = { time: 1, monotonic: () => 0, now: () => clock.time, sleep: async () => {} };
  const runtime = { store, processMonitor: { getUsage: async () => ({ memoryBytes: 2 ** 30 }) } };
  const ctx = { topology, clock, access: NO_CREDENTIALS, runtime, report: () => {} } as unknown as Context;
  const blocker = new SentinelApplicationBlocker(ctx);
  onTestFinished(() => (blocker.tasks.forEach((task) => task.close?.()), pool.close(), server.stop()));
  return { ctx, pool, blocker, store, clock, changes };
}

type Fixture = Awaited<ReturnType<typeof setUp>>;

function withFirstNode(change: Partial<Snapshot["nodes"][number]>): Snapshot {
  return {
    ...healthy,
    nodes: healthy.nodes.map((node, index) => (index === 0 ? { ...node, ...change } : node)),
  };
}

const full = withFirstNode({ clients: 100, maxClients: 100 });
const flooded: Snapshot = {
  ...withFirstNode({ state: "down", role: null, pid: null }),
  sentinels: healthy.sentinels.map((sentinel) => ({ ...sentinel, up: false })),
};

describe.each<[string, string, (fixture: Fixture) => Promise<void>]>([
  [
    "a large script cache",
    "SCRIPT FLUSH ASYNC",
    ({ ctx }) => new ScriptCacheGuard(ctx).run(withFirstNode({ scriptBytes: 2 ** 27 })),
  ],
  [
    "a Sentinel that uses too much memory",
    "CLIENT KILL TYPE pubsub USER app",
    ({ ctx }) => new SentinelMemoryGuard(ctx, new ApplicationOverloadRecorder(ctx)).run(),
  ],
  ["flooded Sentinels", "ACL SETUSER app off", ({ blocker }) => runTasks(blocker.tasks, flooded)],
  [
    "a full node",
    "CLIENT KILL ID 99",
    ({ ctx, pool }) => runTasks(new ConnectionSlotGuard(ctx, pool).tasks, full),
  ],
])("with %s", (_, command, supervise) => {
  it("changes nothing by default", async () => {
    const fixture = await setUp("");
    await supervise(fixture);
    expect(fixture.changes).toEqual([]);
    expect(await fixture.store.read(APP_USER_SENTINEL_BLOCK_RECORD)).toBeNull();
  });

  it(`sends ${command} when restrictApplication is on`, async () => {
    const fixture = await setUp(ENABLED);
    await supervise(fixture);
    expect(fixture.changes).toContain(command);
  });
});

it("lifts an existing block at the Sentinels after restrictApplication is turned off", async () => {
  const { blocker, store, changes } = await setUp("");
  await store.write(APP_USER_SENTINEL_BLOCK_RECORD, { since: 1, sentinels: ["redis-sentinel-1"] });
  await runTasks(blocker.tasks, healthy);
  expect(changes).toEqual(["ACL SETUSER app on"]);
});

it("closes unauthenticated connections by default, except while the application may use legacy access", async () => {
  const { ctx, pool, changes } = await setUp("", "default");
  const guard = new ConnectionSlotGuard(ctx, pool);
  await runTasks(guard.tasks, {
    ...full,
    legacyAccess: {
      since: 1,
      lastUsedAt: 1,
      endpoints: [],
      clients: [],
      hasUsers: true,
      hasAnonymousUser: true,
      isClosing: false,
    },
  });
  expect(changes).toEqual([]);
  await runTasks(guard.tasks, full);
  expect(changes).toHaveLength(100);
});

it("records each large Sentinel once, and updates the record while the overload continues", async () => {
  const { ctx, store, clock } = await setUp("");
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
