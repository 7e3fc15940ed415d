import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  FIXTURE_NOW,
  buildDefaultCluster,
} from "../../../test/support/fixtures/cluster-builder.ts";
import type {
  ReplicationPositions,
  ReplicationPosition,
  RedisOnDiskState,
  ClusterOnDiskState,
} from "../../runtimes/interface/node-records.ts";
import {
  updateReplicationPositions,
  haveReplicationPositionsChanged,
  needsFreshestReplica,
  findFreshestReplicas,
} from "./freshest-replica-decision.ts";

const createDataIds = (...nodes: string[]) => Object.fromEntries(nodes.map((node) => [node, `data-${node}`]));

const before: ReplicationPositions = {
  at: 1,
  epoch: 4,
  master: "redis-master",
  nodes: {
    "redis-slave-1": { at: 1, role: "replica", replId: "old", offset: 900, keys: 9, dataId: "old" },
  },
};

describe("updateReplicationPositions", () => {
  const { topology } = buildDefaultCluster();
  const HEALTHY = { aofEnabled: true, lastSaveOk: true, lastAofWriteOk: true, lastAofRewriteOk: true };
  const buildReplica = (fields: object) =>
    createClusterBuilder()
      .master("m")
      .replica("redis-slave-1", { persistence: { ...HEALTHY, ...fields } });

  it("forgets the position of a replica that has rejected a replicated command", () => {
    const { snapshot } = createClusterBuilder()
      .master("m")
      .replica("redis-slave-1", { rejectedCommands: 1 })
      .sentinels(3);
    expect(Object.keys(updateReplicationPositions(topology, before, snapshot, {}).nodes)).toEqual(["m"]);
  });

  it("records the master's AOF position, so that a later supervisor can find its last writes", () => {
    const { snapshot } = buildDefaultCluster();
    const appended = { bytes: 7, baseBytes: 5 };
    const persistence = { ...HEALTHY, aofSize: appended };
    const nodes = snapshot.nodes.map((status) => ({ ...status, persistence }));
    const positions = updateReplicationPositions(topology, null, { ...snapshot, nodes }, {});
    expect(positions.nodes["redis-master"]).toMatchObject({ aofSize: appended });
    expect(positions.nodes["redis-slave-1"]).not.toHaveProperty("aofSize");
  });

  it("records the master and the synced replicas with their data IDs", () => {
    const { snapshot } = createClusterBuilder()
      .master("redis-master", { offset: 10, keys: { db0: 2, db5: 3 } })
      .replica("redis-slave-1", { offset: 9 })
      .sentinels(3, { epoch: 5 });
    const positions = updateReplicationPositions(topology, null, snapshot, createDataIds("redis-master"));
    expect(positions).toMatchObject({ at: FIXTURE_NOW, epoch: 5, master: "redis-master" });
    expect(positions.nodes["redis-master"]).toEqual({
      at: FIXTURE_NOW,
      role: "master",
      replId: "5f1c",
      offset: 10,
      keys: 5,
      dataId: "data-redis-master",
    });
    expect(positions.nodes["redis-slave-1"]).toMatchObject({ role: "replica", offset: 9, dataId: null });
  });

  it.each<[string, ReturnType<typeof createClusterBuilder>]>([
    [
      "has restarted and not synced",
      createClusterBuilder().master("m").replica("redis-slave-1", { link: "down", offset: 1 }),
    ],
    ["is syncing", createClusterBuilder().master("m").replica("redis-slave-1", { link: "sync", offset: 1 })],
    ["has not enabled its AOF yet", buildReplica({ aofEnabled: false })],
    ["has not rewritten its AOF yet", buildReplica({ firstAofPending: true })],
    ["is loading", createClusterBuilder().master("m").replica("redis-slave-1", { state: "loading" })],
    ["is down", createClusterBuilder().master("m").down("redis-slave-1")],
    [
      "is a master that the Sentinels do not report",
      createClusterBuilder().master("m").master("redis-slave-1"),
    ],
    ["is a fenced master", createClusterBuilder().master("redis-slave-1", { fenced: true })],
  ])("keeps the previous position of a node that %s", (_, built) => {
    const { snapshot } = built.sentinels(3);
    expect(
      updateReplicationPositions(topology, before, snapshot, createDataIds("redis-slave-1")).nodes[
        "redis-slave-1"
      ],
    ).toEqual(before.nodes["redis-slave-1"]);
  });

  it("records a replica that is configured without an AOF", () => {
    const { topology: cache, snapshot } = buildReplica({ aofEnabled: false }).sentinels(3);
    for (const node of cache.redis.nodes) Object.assign(node, { appendOnly: false });
    expect(updateReplicationPositions(cache, null, snapshot, {}).nodes).toHaveProperty("redis-slave-1");
  });

  it("never lowers the epoch, and keeps the last master if the Sentinels report none", () => {
    const { snapshot } = createClusterBuilder()
      .master("redis-slave-1")
      .sentinels(1, { epoch: 2 })
      .reportedMaster(null);
    expect(updateReplicationPositions(topology, before, snapshot, createDataIds())).toMatchObject({
      epoch: 4,
      master: "redis-master",
    });
  });
});

describe("haveReplicationPositionsChanged", () => {
  it("returns false if only the timestamps differ", () => {
    const [position] = Object.values(before.nodes);
    const later = { ...before, at: 99, nodes: { "redis-slave-1": { ...position!, at: 99 } } };
    expect(haveReplicationPositionsChanged(before, later)).toBe(false);
    expect(
      haveReplicationPositionsChanged(before, {
        ...later,
        nodes: { "redis-slave-1": { ...position!, offset: 901 } },
      }),
    ).toBe(true);
    expect(haveReplicationPositionsChanged(before, { ...later, epoch: 5 })).toBe(true);
    expect(haveReplicationPositionsChanged(before, { ...later, master: null })).toBe(true);
    expect(haveReplicationPositionsChanged(null, before)).toBe(true);
  });
});

const O_DOWN = { flags: ["master", "s_down", "o_down"] };
const UNSYNCED = { priority: 0, link: "down" as const, offset: 1 };

/** Builds a cluster whose master is down and whose three replicas have restarted and are not promotable. */
function clusterWithoutMaster() {
  return createClusterBuilder()
    .down("redis-master")
    .replica("redis-slave-1", UNSYNCED)
    .replica("redis-slave-2", UNSYNCED)
    .replica("redis-slave-3", UNSYNCED)
    .sentinels(3, O_DOWN);
}

const createPosition = (
  offset: number,
  overrides: Partial<ReplicationPosition> = {},
): ReplicationPosition => ({
  at: 1,
  role: "replica",
  replId: "history",
  offset,
  keys: 1,
  dataId: "data",
  ...overrides,
});

/**
 * Builds records in which redis-slave-2 is the most advanced replica. The arguments override individual
 * positions and node records.
 */
function createRecords(
  nodes: Record<string, ReplicationPosition | undefined> = {},
  recordOverrides: Record<string, Partial<RedisOnDiskState>> = {},
): ClusterOnDiskState {
  const all = ["redis-master", "redis-slave-1", "redis-slave-2", "redis-slave-3"];
  const known: Record<string, ReplicationPosition | undefined> = {
    "redis-master": createPosition(120, { role: "master" }),
    "redis-slave-1": createPosition(100),
    "redis-slave-2": createPosition(110),
    "redis-slave-3": createPosition(100),
    ...nodes,
  };
  return {
    redis: all.map((node) => ({
      node,
      hasConfig: true,
      replicaOf: null,
      hasData: true,
      orphanedData: null,
      format: null,
      dataId: "data",
      epoch: 0,
      ...recordOverrides[node],
    })),
    sentinels: [],
    positions: {
      at: 1,
      epoch: 0,
      master: "redis-master",
      nodes: Object.fromEntries(Object.entries(known).flatMap(([id, at]) => (at ? [[id, at]] : []))),
    },
  };
}

function selectFreshest(
  built: ReturnType<typeof createClusterBuilder>,
  nodeRecords: ClusterOnDiskState = createRecords(),
): string[] {
  const { topology, snapshot } = built;
  return needsFreshestReplica(topology, null, snapshot)
    ? findFreshestReplicas(topology, snapshot, nodeRecords)
    : [];
}

describe("selecting the freshest replica", () => {
  it("selects the replica with the highest recorded offset", () => {
    expect(selectFreshest(clusterWithoutMaster())).toEqual(["redis-slave-2"]);
  });

  it.each([
    [109, []],
    [110, ["redis-slave-2"]],
  ])(
    "selects a replica that loaded an RDB only if it has reached its recorded offset (%i)",
    (offset, expected) => {
      const cluster = createClusterBuilder()
        .down("redis-master")
        .replica("redis-slave-1", UNSYNCED)
        .replica("redis-slave-2", { ...UNSYNCED, replId: "history", offset })
        .sentinels(3, O_DOWN);
      expect(selectFreshest(cluster)).toEqual(expected);
    },
  );

  it("selects none if another replica wrote to its files long after the positions were recorded", () => {
    const buildCluster = (lastWriteAt: number) =>
      createClusterBuilder()
        .down("redis-master")
        .replica("redis-slave-1", { ...UNSYNCED, lastWriteAt })
        .replica("redis-slave-2", UNSYNCED)
        .sentinels(3, O_DOWN);
    expect(selectFreshest(buildCluster(2_000))).toEqual(["redis-slave-2"]);
    expect(selectFreshest(buildCluster(60_000))).toEqual([]);
  });

  it.each([
    [1, ["redis-slave-2"]],
    [2, []],
  ])(
    "replaces a master that waits with its files only by a replica that was in sync until the end (%i)",
    (at, expected) => {
      const cluster = createClusterBuilder()
        .master("redis-master", { state: "waiting", cause: "outdated-files", role: null, lastWriteAt: 1 })
        .replica("redis-slave-2", UNSYNCED)
        .sentinels(3, O_DOWN);
      const records = createRecords({ "redis-master": createPosition(120, { role: "master", at }) });
      expect(selectFreshest(cluster, records)).toEqual(expected);
    },
  );

  it("selects all replicas that share the highest offset", () => {
    expect(
      selectFreshest(clusterWithoutMaster(), createRecords({ "redis-slave-3": createPosition(110) })),
    ).toEqual(["redis-slave-2", "redis-slave-3"]);
  });

  it("skips a wiped replica and selects the next best", () => {
    const wiped = createRecords({}, { "redis-slave-2": { dataId: "new" } });
    expect(selectFreshest(clusterWithoutMaster(), wiped)).toEqual(["redis-slave-1", "redis-slave-3"]);
    const empty = createRecords({}, { "redis-slave-2": { hasData: false } });
    expect(selectFreshest(clusterWithoutMaster(), empty)).toEqual(["redis-slave-1", "redis-slave-3"]);
  });

  it("selects none while a more advanced replica is down", () => {
    const built = createClusterBuilder()
      .down("redis-master")
      .replica("redis-slave-1", UNSYNCED)
      .down("redis-slave-2")
      .replica("redis-slave-3", UNSYNCED)
      .sentinels(3, O_DOWN);
    expect(selectFreshest(built)).toEqual([]);
  });

  it("selects none if the best replica has a different replication ID than the master", () => {
    expect(
      selectFreshest(
        clusterWithoutMaster(),
        createRecords({ "redis-slave-2": createPosition(500, { replId: "other" }) }),
      ),
    ).toEqual([]);
  });

  it("selects none if a node has no recorded position", () => {
    expect(selectFreshest(clusterWithoutMaster(), createRecords({ "redis-slave-1": undefined }))).toEqual([]);
  });

  it("requires a common replication ID if the master has no recorded position", () => {
    expect(selectFreshest(clusterWithoutMaster(), createRecords({ "redis-master": undefined }))).toEqual([
      "redis-slave-2",
    ]);
    const diverged = createRecords({
      "redis-master": undefined,
      "redis-slave-1": createPosition(1, { replId: "other" }),
    });
    expect(selectFreshest(clusterWithoutMaster(), diverged)).toEqual([]);
  });

  it("selects none if the records predate the last failover", () => {
    const moved = createClusterBuilder()
      .down("redis-master")
      .replica("redis-slave-1", UNSYNCED)
      .replica("redis-slave-2", UNSYNCED)
      .replica("redis-slave-3", UNSYNCED)
      .sentinels(3, { ...O_DOWN, epoch: 1 });
    expect(selectFreshest(moved)).toEqual([]);
    expect(selectFreshest(clusterWithoutMaster(), { ...createRecords(), positions: null })).toEqual([]);
  });

  it("selects none if the supervisor has seen the failover, but never its new master", () => {
    expect(
      selectFreshest(clusterWithoutMaster(), createRecords({ "redis-master": createPosition(100) })),
    ).toEqual([]);
  });

  it("never selects a replica that is configured with priority 0", () => {
    const built = createClusterBuilder()
      .down("redis-master")
      .replica("redis-slave-1", UNSYNCED)
      .replica("redis-slave-2", UNSYNCED, { configuredPriority: 0 })
      .replica("redis-slave-3", UNSYNCED)
      .sentinels(3, O_DOWN);
    expect(selectFreshest(built)).toEqual([]);
  });
});

describe("deciding whether a freshest replica is needed", () => {
  const addReplicas = (built: ReturnType<typeof createClusterBuilder>, first = {}) =>
    built
      .replica("redis-slave-1", { ...UNSYNCED, ...first })
      .replica("redis-slave-2", UNSYNCED)
      .replica("redis-slave-3", UNSYNCED);

  it.each<[string, ReturnType<typeof createClusterBuilder>]>([
    [
      "while the master runs",
      addReplicas(createClusterBuilder().master("redis-master")).sentinels(3, O_DOWN),
    ],
    [
      "while the master only hangs",
      addReplicas(
        createClusterBuilder().master("redis-master", { state: "unreachable", role: null }),
      ).sentinels(3, O_DOWN),
    ],
    [
      "while a restart hold delays the master",
      addReplicas(
        createClusterBuilder().down("redis-master", { state: "waiting", cause: "restart-hold" }),
      ).sentinels(3, O_DOWN),
    ],
    [
      "while the master waits for an unknown reason",
      addReplicas(createClusterBuilder().down("redis-master", { state: "waiting" })).sentinels(3, O_DOWN),
    ],
    [
      "while only a minority of the Sentinels reports the master down",
      addReplicas(createClusterBuilder().down("redis-master"))
        .sentinel("a", O_DOWN)
        .sentinel("b")
        .sentinel("c"),
    ],
    [
      "while Sentinel has a replica to promote",
      addReplicas(createClusterBuilder().down("redis-master"), { priority: 100, link: "down" }).sentinels(
        3,
        O_DOWN,
      ),
    ],
  ])("selects no replica %s", (_, built) => {
    expect(selectFreshest(built)).toEqual([]);
  });

  it("treats a master that keeps exiting as down before the Sentinels do", () => {
    const exited = addReplicas(createClusterBuilder().down("redis-master")).sentinels(3);
    const running = addReplicas(createClusterBuilder().master("redis-master")).sentinels(3);
    const isNeededAfter = (before: typeof exited) =>
      needsFreshestReplica(exited.topology, before.snapshot, exited.snapshot);
    expect([isNeededAfter(running), isNeededAfter(exited)]).toEqual([false, true]);
  });

  it("makes no replica promotable on plain hosts, where the recorded positions may be outdated", () => {
    const { topology, snapshot } = clusterWithoutMaster();
    expect(needsFreshestReplica(topology, null, snapshot)).toBe(true);
    expect(needsFreshestReplica({ ...topology, runtime: "hosts" }, null, snapshot)).toBe(false);
  });

  it("treats a master that waits to start because it lost its data as down", () => {
    const built = addReplicas(
      createClusterBuilder().down("redis-master", { state: "waiting", cause: "empty-data" }),
    ).sentinels(3, O_DOWN);
    expect(selectFreshest(built)).toEqual(["redis-slave-2"]);
  });
});
