import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import type {
  ClusterOnDiskState,
  RedisOnDiskState,
  SentinelOnDiskState,
} from "../../runtimes/interface/node-records.ts";
import { chooseInitialMaster, isInitialMasterRefusal } from "./initial-master.ts";

const { topology } = buildDefaultCluster();
const [MASTER, SLAVE_1, SLAVE_2, SLAVE_3] = topology.redis.nodes.map(({ host, port }) => ({ host, port }));

function createRedisRecord(id: string, overrides: Partial<RedisOnDiskState> = {}): RedisOnDiskState {
  const follows = id === "redis-master" ? null : (MASTER ?? null);
  return {
    node: id,
    hasConfig: true,
    replicaOf: follows,
    hasData: true,
    orphanedData: null,
    format: null,
    dataId: "d",
    epoch: 0,
    ...overrides,
  };
}

function createSentinelRecord(n: number, overrides: Partial<SentinelOnDiskState> = {}): SentinelOnDiskState {
  return { node: `redis-sentinel-${n}`, hasConfig: true, master: MASTER ?? null, epoch: 0, ...overrides };
}

const NO_STATE = { hasConfig: false, master: null };

/**
 * Creates the records of a cluster that has never failed over. `nodes` and `sentinels` override them by
 * position.
 */
function createRecords(
  nodes: Partial<RedisOnDiskState>[] = [],
  sentinels: Partial<SentinelOnDiskState>[] = [],
  positions: ClusterOnDiskState["positions"] = null,
): ClusterOnDiskState {
  return {
    redis: topology.redis.nodes.map(({ id }, index) => createRedisRecord(id, nodes[index])),
    sentinels: [1, 2, 3].map((n, index) => createSentinelRecord(n, sentinels[index])),
    positions,
  };
}

const createEmptyRecords = (): ClusterOnDiskState =>
  createRecords(
    Array.from({ length: 4 }, () => ({ hasConfig: false, replicaOf: null, hasData: false, dataId: null })),
    [NO_STATE, NO_STATE, NO_STATE],
  );

/** The node records after a failover to `redis-slave-1` at epoch 1, which all nodes have seen. */
const afterFailover: Partial<RedisOnDiskState>[] = [
  { replicaOf: SLAVE_1 ?? null, epoch: 1 },
  { replicaOf: null, epoch: 1 },
  { replicaOf: SLAVE_1 ?? null, epoch: 1 },
  { replicaOf: SLAVE_1 ?? null, epoch: 1 },
];

function getRefusalReason(input: ClusterOnDiskState): string | null {
  const result = chooseInitialMaster(topology, input, null);
  return isInitialMasterRefusal(result) ? result.reason : null;
}

describe("initial master", () => {
  it("chooses the first node of the topology for a new cluster", () => {
    expect(chooseInitialMaster(topology, createEmptyRecords(), null)).toEqual({
      master: MASTER,
      epoch: 0,
      bootstrap: true,
    });
  });

  it("chooses the forced node at a new epoch if the Sentinels record a foreign master", () => {
    const createRecordsWithMaster = (master: { host: string; port: number } | undefined) =>
      createRecords(
        [],
        [1, 2, 3].map(() => ({ master: master ?? null, epoch: 4 })),
      );
    expect(
      chooseInitialMaster(
        topology,
        createRecordsWithMaster({ host: "10.0.0.9", port: 6379 }),
        "redis-slave-2",
      ),
    ).toEqual({
      master: SLAVE_2,
      epoch: 5,
    });
    expect(chooseInitialMaster(topology, createRecordsWithMaster(SLAVE_1), "redis-slave-2")).toEqual({
      master: SLAVE_1,
      epoch: 4,
    });
  });

  it("refuses to choose if a node has data but no record", () => {
    const input = createEmptyRecords();
    input.redis[2] = { ...input.redis[2]!, hasData: true };
    expect(getRefusalReason(input)).toMatch(/do not agree on a master/);
  });

  it("chooses the master in the Sentinel files with the highest epoch", () => {
    const input = createRecords(afterFailover, [
      { epoch: 0 },
      { master: SLAVE_1 ?? null, epoch: 1 },
      { epoch: 0 },
    ]);
    expect(chooseInitialMaster(topology, input, null)).toEqual({ master: SLAVE_1, epoch: 1 });
  });

  it("trusts a single surviving Sentinel only if the node records confirm it", () => {
    const survivor = { master: SLAVE_1 ?? null, epoch: 1 };
    expect(
      chooseInitialMaster(topology, createRecords(afterFailover, [NO_STATE, survivor, NO_STATE]), null),
    ).toEqual({
      master: SLAVE_1,
      epoch: 1,
    });
    // The Sentinel was partitioned before the failover, so the nodes have newer information.
    expect(
      chooseInitialMaster(topology, createRecords(afterFailover, [NO_STATE, {}, NO_STATE]), null),
    ).toEqual({
      master: SLAVE_1,
      epoch: 1,
    });
    // The Sentinel's master is outdated too: it went down before the failover and still considers itself
    // master.
    const bothOutdated = createRecords(
      [{ replicaOf: null, epoch: 0 }, ...afterFailover.slice(1)],
      [NO_STATE, {}, NO_STATE],
    );
    expect(chooseInitialMaster(topology, bothOutdated, null)).toEqual({ master: SLAVE_1, epoch: 1 });
    const contradicted = createRecords(
      afterFailover.map((each) => ({ ...each, epoch: 0 })),
      [NO_STATE, {}, NO_STATE],
    );
    expect(chooseInitialMaster(topology, contradicted, null)).toEqual({ master: SLAVE_1, epoch: 0 });
  });
});

describe("initial master when all Sentinels have lost their state", () => {
  const lost = [NO_STATE, NO_STATE, NO_STATE];

  it("follows the majority of the nodes, at the highest epoch of any record", () => {
    const input = createRecords(
      [...afterFailover.slice(0, 3), { replicaOf: SLAVE_1 ?? null, epoch: 2 }],
      lost,
    );
    expect(chooseInitialMaster(topology, input, null)).toEqual({ master: SLAVE_1, epoch: 2 });
  });

  it("refuses if only half of the nodes agree", () => {
    const input = createRecords(
      [...afterFailover.slice(0, 2), { replicaOf: MASTER ?? null }, { hasConfig: false, replicaOf: null }],
      lost,
    );
    expect(getRefusalReason(input)).toMatch(/do not agree/);
  });

  it("refuses a node that was a replica according to its own record", () => {
    const input = createRecords([{ replicaOf: SLAVE_2 ?? null }, {}, {}, {}], lost);
    expect(getRefusalReason(input)).toBe(
      "most nodes replicated from redis-master, but its own record shows that it was not a master",
    );
  });

  it("refuses an empty node if another node has data", () => {
    expect(getRefusalReason(createRecords([{ hasData: false }], lost))).toMatch(
      /its data directory is empty while other nodes have data/,
    );
    const all = Array.from({ length: 4 }, () => ({ hasData: false }));
    expect(getRefusalReason(createRecords(all, lost))).toBeNull();
  });

  it("refuses if a single node was promoted at a later epoch", () => {
    // The cluster stopped before the other replicas learned of the failover.
    const input = createRecords(
      [{ epoch: 1 }, { epoch: 1 }, { epoch: 1 }, { replicaOf: null, epoch: 2 }],
      lost,
    );
    expect(getRefusalReason(input)).toMatch(/redis-slave-3 recorded a later failover/);
  });

  it("refuses if the supervisor recorded a different master, unless that record is older", () => {
    const createPositions = (epoch: number) => ({ at: 1, epoch, master: "redis-slave-3", nodes: {} });
    expect(getRefusalReason(createRecords(afterFailover, lost, createPositions(1)))).toMatch(
      /supervisor last recorded redis-slave-3 as master/,
    );
    expect(getRefusalReason(createRecords(afterFailover, lost, createPositions(0)))).toBeNull();
  });

  it("lists every record as evidence in a refusal", () => {
    const positions = {
      at: 1,
      epoch: 1,
      master: "redis-slave-1",
      nodes: {
        "redis-slave-1": { at: 1, role: "master" as const, replId: "r", offset: 77, keys: 5, dataId: "d" },
      },
    };
    const input = createRecords(
      [
        afterFailover[0]!,
        afterFailover[1]!,
        { hasConfig: false, hasData: false },
        { replicaOf: { host: "h", port: 1 } },
      ],
      lost,
      positions,
    );
    const result = chooseInitialMaster(topology, input, null);
    expect(isInitialMasterRefusal(result) && result.evidence).toEqual([
      "redis-sentinel-1: has no saved state",
      "redis-sentinel-2: has no saved state",
      "redis-sentinel-3: has no saved state",
      "redis-master: replicated from redis-slave-1 (config epoch 1 or later), has data",
      "redis-slave-1: was master (config epoch 1 or later), has data, last seen as master at offset 77 with 5 keys",
      "redis-slave-2: has no record, has no data",
      "redis-slave-3: replicated from h:1 (config epoch 0 or later), has data",
    ]);
  });
});

describe("forced initial master", () => {
  it("chooses the forced node at the highest recorded epoch if no Sentinel has state", () => {
    const input = createRecords([...afterFailover.slice(0, 3), { epoch: 4 }], [NO_STATE, NO_STATE, NO_STATE]);
    expect(chooseInitialMaster(topology, input, "redis-slave-3")).toEqual({ master: SLAVE_3, epoch: 4 });
  });

  it("keeps the master of a surviving Sentinel, which is later asked to fail over", () => {
    const input = createRecords(afterFailover, [NO_STATE, { master: SLAVE_1 ?? null, epoch: 1 }, NO_STATE]);
    expect(chooseInitialMaster(topology, input, "redis-slave-3")).toEqual({ master: SLAVE_1, epoch: 1 });
  });
});

describe("initial master with a damaged start record", () => {
  const damaged = [{}, { epoch: null }];

  it("uses the master that a majority of the Sentinels recorded", () => {
    expect(chooseInitialMaster(topology, createRecords(damaged), null)).toEqual({ master: MASTER, epoch: 0 });
  });

  it.each([
    ["all", [NO_STATE, NO_STATE, NO_STATE]],
    ["most", [NO_STATE, NO_STATE]],
  ])("refuses when %s Sentinels have lost their state", (_, sentinels) => {
    expect(chooseInitialMaster(topology, createRecords(damaged, sentinels), null)).toMatchObject({
      reason: expect.stringContaining("the start record of redis-slave-1 is corrupt"),
    });
  });
});
