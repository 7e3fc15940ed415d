import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  buildDefaultCluster,
} from "../../../../test/support/fixtures/cluster-builder.ts";
import { START_FENCE_MIN_REPLICAS } from "../../../config/settings/durability.ts";
import type { RedisStatus } from "../../../cluster/snapshot.ts";
import { SWITCHOVER_FENCE } from "./switchover-record.ts";
import type { SwitchoverRecord } from "../../../state/switchover-record.ts";
import { buildHostsSnapshot } from "../../../../test/support/fixtures/hosts-snapshot.ts";
import {
  evaluateSwitchover,
  isSwitchoverRecent,
  listRestorableLeftovers,
  selectFailoverSentinel,
  shouldRestoreSetting,
} from "./switchover-decision.ts";

type ClusterFixture = ReturnType<typeof createClusterBuilder>;

const record: SwitchoverRecord = {
  from: "redis-master",
  to: "redis-slave-1",
  epoch: 0,
  reason: null,
  startedAt: 0,
  state: "running",
  requestedSentinel: "redis-sentinel-3",
  changed: [],
  moved: null,
};

const evaluate = (fixture: ClusterFixture) => evaluateSwitchover(record, fixture.snapshot);

/** Creates a cluster in which the Sentinels report `redis-slave-1` as master. */
function createSwitchedCluster(overrides: Parameters<ClusterFixture["master"]>[1]): ClusterFixture {
  const fixture = createClusterBuilder()
    .master("redis-slave-1", overrides)
    .replica("redis-master")
    .sentinels(3);
  return fixture.reportedMaster({ ...fixture.getAddress("redis-slave-1"), node: "redis-slave-1" });
}

it("rolls back if the master has not changed and no failover is in progress", () => {
  expect(evaluate(buildDefaultCluster())).toEqual({ do: "undo" });
});

it("finishes once the node that the Sentinels report has become master", () => {
  expect(evaluate(createSwitchedCluster({}))).toEqual({ do: "finish", master: "redis-slave-1" });
});

it.each<[string, ClusterFixture, RegExp]>([
  ["the Sentinels report no master", buildDefaultCluster().reportedMaster(null), /no majority/],
  [
    "the reported node is not master yet",
    createSwitchedCluster({ state: "loading" }),
    /is not running as master yet/,
  ],
  [
    "a Sentinel has a failover in progress",
    createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinels(2)
      .sentinel("redis-sentinel-3", { flags: ["master", "failover_in_progress"] }),
    /redis-sentinel-3 reports a failover in progress/,
  ],
  [
    "the Sentinels do not report the promoted node yet",
    createClusterBuilder().master("redis-master").master("redis-slave-1").sentinels(3),
    /redis-slave-1 also has the master role/,
  ],
  [
    "the Sentinel that received the request hangs and may execute it later",
    createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinels(2)
      .sentinelDown("redis-sentinel-3", { pid: 17 }),
    /have been sent the failover request/,
  ],
  [
    "the host of the Sentinel that received the request is unreachable",
    createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinels(2)
      .sentinelDown("redis-sentinel-3", { isProcessUnknown: true }),
    /have been sent the failover request/,
  ],
  [
    "a later failover replaces the new master, and may promote the old one",
    createSwitchedCluster({}).sentinel("redis-sentinel-4", { flags: ["master", "failover_in_progress"] }),
    /redis-sentinel-4 reports a failover in progress/,
  ],
  [
    "the leader of a coordinated failover has not finished it",
    createSwitchedCluster({}).sentinel("redis-sentinel-4", {
      flags: ["master", "failover_in_progress", "coordinated_failover"],
    }),
    /redis-sentinel-4 reports a failover in progress/,
  ],
])("waits while %s", (_, fixture, reason) => {
  expect(evaluate(fixture)).toEqual({ do: "wait", reason: expect.stringMatching(reason) });
});

it("does not wait for a Sentinel that has exited", () => {
  const fixture = createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1")
    .sentinels(2)
    .sentinelDown("redis-sentinel-3");
  expect(evaluate(fixture)).toEqual({ do: "undo" });
});

describe("a coordinated failover that no Sentinel leads any longer", () => {
  /** Evaluates the default cluster with changes to the old master, the candidate and its priority on the Sentinels. */
  function evaluateWith(
    oldMaster: Partial<RedisStatus>,
    candidate: Partial<RedisStatus> = {},
    priority = 1,
    epoch = 0,
  ) {
    const { snapshot } = buildDefaultCluster();
    const changes = { [record.from]: oldMaster, [record.to]: { ...candidate, runId: "candidate" } };
    const nodes = snapshot.nodes.map((node) => ({ ...node, ...changes[node.node] }));
    const sentinels = snapshot.sentinels.map((sentinel) => ({
      ...sentinel,
      replicas: sentinel.replicas.with(0, { ...sentinel.replicas[0]!, runId: "candidate", priority }),
    }));
    return evaluateSwitchover({ ...record, isCoordinated: true }, { ...snapshot, nodes, sentinels, epoch });
  }
  const replicaOf = buildDefaultCluster().getAddress(record.to);
  const demoted = { role: "replica", priority: 100, replicaOf } as const;

  it("is rolled back if the candidate is not master", () => {
    expect(evaluateWith({})).toEqual({ do: "undo" });
    expect(evaluateWith(demoted)).toEqual({ do: "undo" });
    expect(evaluateWith(demoted, { state: "down", role: null })).toEqual({ do: "undo" });
  });

  it("is completed by another failover if the roles are swapped", () => {
    expect(evaluateWith(demoted, { role: "master" })).toEqual({
      do: "request-failover",
      sentinel: "redis-sentinel-3",
    });
  });

  it.each<[string, Parameters<typeof evaluateWith>, RegExp]>([
    ["the old master hangs", [{ state: "unreachable", role: null, pid: 17 }], /may have been sent FAILOVER/],
    [
      "the candidate hangs",
      [demoted, { state: "unreachable", role: null, pid: 17 }],
      /may have become master/,
    ],
    [
      "the candidate's host is unreachable",
      [demoted, { state: "unreachable", role: null, pid: null, isProcessUnknown: true }],
      /may have become master/,
    ],
    ["the old master has restarted and may lack data", [{ ...demoted, priority: 0 }], /has restarted/],
    [
      "the old master replicates from another node",
      [{ ...demoted, replicaOf: buildDefaultCluster().getAddress("redis-slave-2") }],
      /not because of this switchover/,
    ],
    ["the record predates a later failover", [demoted, {}, 1, 7], /not because of this switchover/],
    [
      "the record predates a later failover, and the candidate is master",
      [demoted, { role: "master" }, 1, 7],
      /not because of this switchover/,
    ],
    [
      "the Sentinels might select another replica",
      [demoted, { role: "master" }, 100],
      /no Sentinel would select/,
    ],
  ])("waits if %s", (_, args, reason) => {
    expect(evaluateWith(...args)).toEqual({ do: "wait", reason: expect.stringMatching(reason) });
  });
});

describe("a request to a Sentinel whose host is lost", () => {
  function evaluateOnHosts(to: string, isLostToPeers: boolean) {
    const { snapshot } = buildHostsSnapshot({ c: "lost" });
    const lost = snapshot.sentinels.at(-1)!;
    const sentinels = snapshot.sentinels.map((sentinel) => ({
      ...sentinel,
      peers: sentinel.peers.map((peer) => ({ ...peer, up: !isLostToPeers || peer.port !== lost.port })),
    }));
    const requested = { ...record, from: "redis-a", to, requestedSentinel: lost.node };
    return evaluateSwitchover(requested, { ...snapshot, sentinels }).do;
  }

  it("is rolled back once the other Sentinels have lost it too", () => {
    expect([evaluateOnHosts("redis-b", false), evaluateOnHosts("redis-b", true)]).toEqual(["wait", "undo"]);
  });

  it("stays open if that Sentinel may have promoted a candidate on its own side", () => {
    expect(evaluateOnHosts("redis-c", true)).toBe("wait");
  });
});

it("selects the last Sentinel that is not on the candidate's host", () => {
  const { snapshot } = buildHostsSnapshot();
  expect(selectFailoverSentinel(snapshot, "redis-b")).toBe("redis-sentinel-c");
  expect(selectFailoverSentinel(snapshot, "redis-c")).toBe("redis-sentinel-b");
  expect(selectFailoverSentinel(buildDefaultCluster().snapshot, "redis-slave-3")).toBe("redis-sentinel-3");
});

describe("shouldRestoreSetting", () => {
  const { topology } = buildDefaultCluster();
  const temporary = ["3", SWITCHOVER_FENCE, "0"];
  const minReplicas = { node: "redis-master", name: "min-replicas-to-write", previous: "1", temporary };
  const priority = { node: "redis-slave-1", name: "replica-priority", previous: "100", temporary: ["1"] };

  it("restores every value that the switchover may have set", () => {
    for (const value of temporary)
      expect(shouldRestoreSetting(topology, minReplicas, value, true)).toBe(true);
    expect(shouldRestoreSetting(topology, priority, "1", false)).toBe(true);
  });

  it("keeps the fence and the priority of a safe start", () => {
    expect(shouldRestoreSetting(topology, minReplicas, String(START_FENCE_MIN_REPLICAS), true)).toBe(false);
    expect(shouldRestoreSetting(topology, priority, "0", true)).toBe(false);
  });

  it("keeps the configured value if the record is a day old", () => {
    const isRecent = isSwitchoverRecent(topology, record, record.startedAt + 86_400_000);
    expect(shouldRestoreSetting(topology, minReplicas, "0", isRecent)).toBe(false);
  });

  it("keeps the configured value of a leftover, which may be older than the record", () => {
    expect(shouldRestoreSetting(topology, { ...minReplicas, isLeftover: true }, "0", true)).toBe(false);
  });
});

describe("listRestorableLeftovers", () => {
  const fence = {
    name: "min-replicas-to-write",
    previous: "1",
    temporary: [SWITCHOVER_FENCE],
    isLeftover: true,
  };
  const changed = ["redis-master", "redis-slave-1"].map((node) => ({ node, ...fence }));
  const concluded: SwitchoverRecord = { ...record, state: "undone", changed };
  const { snapshot } = buildDefaultCluster();

  it("lists the settings of nodes that respond in their proper roles", () => {
    expect(listRestorableLeftovers(concluded, snapshot)).toEqual(changed);
  });

  it("lists nothing while a switchover is running", () => {
    expect(listRestorableLeftovers({ ...concluded, state: "running" }, snapshot)).toEqual([]);
  });

  it("omits the fence of a replaced master that still has that role", () => {
    const replaced = createSwitchedCluster({}).snapshot;
    const nodes = replaced.nodes.map((each): RedisStatus =>
      each.node === "redis-master" ? { ...each, role: "master" } : each,
    );
    expect(listRestorableLeftovers(concluded, { ...replaced, nodes })).toEqual([changed[1]]);
  });
});
