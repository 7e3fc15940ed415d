import { describe, expect, it } from "vitest";
import { advise, renderAdvice, vedette } from "../../base/remedy.ts";
import {
  createClusterBuilder,
  createUnreachableStatus,
  buildDefaultCluster,
} from "../../../test/support/fixtures/cluster-builder.ts";
import { checkPreconditions, type OperationToCheck } from "./check-preconditions.ts";

type ClusterFixture = ReturnType<typeof createClusterBuilder>;
type SimpleOperation = Exclude<OperationToCheck, { node: string } | { to: string | null }>["operation"];

const SIMPLE_OPERATIONS: SimpleOperation[] = [
  "testFailover",
  "testReplication",
  "backup",
  "flushAll",
  "benchmark",
];

function getRefusalReason(fixture: ClusterFixture, intent: OperationToCheck): string | null {
  return checkPreconditions(fixture.topology, fixture.snapshot, intent)?.reason ?? null;
}

/** Returns the operations that are refused on this cluster. */
function listRefused(fixture: ClusterFixture): string[] {
  return SIMPLE_OPERATIONS.filter((operation) => getRefusalReason(fixture, { operation }) !== null);
}

const withReplica = (status: Parameters<ClusterFixture["replica"]>[1]) =>
  createClusterBuilder().master("redis-master").replica("redis-slave-1", status).sentinels(3);

describe("operation preconditions", () => {
  it("allows every operation on a healthy cluster", () => {
    expect(listRefused(buildDefaultCluster())).toEqual([]);
    for (const node of ["redis-master", "redis-slave-1", "redis-sentinel-1"]) {
      expect(getRefusalReason(buildDefaultCluster(), { operation: "stopNode", node })).toBeNull();
    }
  });

  const cases: [string, () => ClusterFixture, SimpleOperation[]][] = [
    [
      "another operation is running",
      () => buildDefaultCluster().operation("benchmark"),
      ["testFailover", "backup", "flushAll", "benchmark"],
    ],
    [
      "no majority reports a master",
      () => buildDefaultCluster().reportedMaster(null),
      ["testFailover", "testReplication", "flushAll", "benchmark"],
    ],
    [
      "the master is unreachable",
      () =>
        createClusterBuilder()
          .master("redis-master", { state: "unreachable" })
          .replica("redis-slave-1")
          .sentinels(3),
      ["testFailover", "testReplication", "flushAll", "benchmark"],
    ],
    [
      "the master is fenced",
      () =>
        createClusterBuilder().master("redis-master", { fenced: true }).replica("redis-slave-1").sentinels(3),
      ["testFailover", "testReplication", "flushAll", "benchmark"],
    ],
    [
      "two nodes accept writes",
      () =>
        createClusterBuilder()
          .master("redis-master")
          .master("redis-slave-1")
          .replica("redis-slave-2")
          .sentinels(3),
      ["testFailover", "testReplication", "flushAll", "benchmark"],
    ],
    [
      "a failover is in progress",
      () =>
        createClusterBuilder()
          .master("redis-master")
          .replica("redis-slave-1")
          .sentinels(3, { flags: ["master", "failover_in_progress"] }),
      ["testFailover", "flushAll", "benchmark"],
    ],
    [
      "there is no replica",
      () => createClusterBuilder().master("redis-master").sentinels(3),
      ["testFailover", "testReplication"],
    ],
    ["no replication link is up", () => withReplica({ link: "down" }), ["testFailover", "testReplication"]],
    ["no replica is promotable", () => withReplica({ priority: 0 }), ["testFailover"]],
    [
      "too few Sentinels are up",
      () =>
        createClusterBuilder()
          .master("redis-master")
          .replica("redis-slave-1")
          .sentinel("redis-sentinel-1")
          .sentinelDown("redis-sentinel-2")
          .sentinelDown("redis-sentinel-3")
          .reportedMaster({ host: "127.0.0.1", port: 6379, node: "redis-master" }),
      ["testFailover"],
    ],
  ];
  it.each(cases)("refuses only the affected operations when %s", (_, build, expected) => {
    expect(listRefused(build())).toEqual(expected);
  });

  it.each([
    ["does not know the replica", []],
    ["considers the replica down", [{ flags: ["s_down", "slave"], linkUp: true, priority: 100 }]],
    ["has not seen the replica's link come up", [{ flags: ["slave"], linkUp: false, priority: 100 }]],
    ["still sees the replica's old priority of 0", [{ flags: ["slave"], linkUp: true, priority: 0 }]],
  ])(
    "refuses a failover drill if one Sentinel %s, because that Sentinel may become the leader",
    (_, entries) => {
      const replicas = entries.map((entry) => ({
        host: "127.0.0.1",
        port: 6380,
        offset: 1,
        runId: null,
        ...entry,
      }));
      const fixture = createClusterBuilder()
        .master("redis-master")
        .replica("redis-slave-1")
        .sentinels(2)
        .sentinel("redis-sentinel-3", { replicas });
      expect(getRefusalReason(fixture, { operation: "testFailover" })).toContain(
        "eligible for promotion on every Sentinel",
      );
    },
  );

  it("allows a backup from a linked replica even if no majority reports a master", () => {
    expect(getRefusalReason(buildDefaultCluster().reportedMaster(null), { operation: "backup" })).toBeNull();
    expect(
      getRefusalReason(createClusterBuilder().master("redis-master").sentinels(3).reportedMaster(null), {
        operation: "backup",
      }),
    ).not.toBeNull();
  });

  it("suggests a next command with every refusal", () => {
    for (const operation of SIMPLE_OPERATIONS) {
      const fixture = createClusterBuilder().down("redis-master").sentinelDown("redis-sentinel-1");
      expect(
        renderAdvice(checkPreconditions(fixture.topology, fixture.snapshot, { operation })?.next ?? ""),
      ).toMatch(/vedette/);
    }
  });
});

describe("preconditions while paused", () => {
  it("refuses operations that need a failover, and reports who paused and how to resume", () => {
    const fixture = buildDefaultCluster().paused();
    expect(listRefused(fixture)).toEqual(["testFailover"]);
    expect(checkPreconditions(fixture.topology, fixture.snapshot, { operation: "testFailover" })).toEqual({
      reason: expect.stringMatching(/^paused by ann until .*: new kernel$/),
      next: advise`run ${vedette`resume`}`,
    });
    expect(getRefusalReason(fixture, { operation: "reset" })).toContain("paused by ann");
    expect(getRefusalReason(fixture, { operation: "stopNode", node: "redis-master" })).toContain(
      "paused by ann",
    );
    expect(getRefusalReason(fixture, { operation: "reinit", node: "redis-slave-1" })).toBeNull();
  });
});

describe("pause preconditions", () => {
  const checkPause = (fixture: ClusterFixture) => getRefusalReason(fixture, { operation: "pause" });
  const withDeadMaster = () =>
    createClusterBuilder()
      .master("redis-master", createUnreachableStatus("down"))
      .replica("redis-slave-1")
      .sentinels(3);
  const majorityMaster = { node: "redis-master", host: "127.0.0.1", port: 6379 };

  it("allows a pause if a Sentinel is stopped, but not if one is running and unreachable", () => {
    const withTwoSentinels = () =>
      createClusterBuilder().master("redis-master").replica("redis-slave-1").sentinels(2);
    expect(checkPause(withTwoSentinels().sentinelDown("redis-sentinel-3", { pid: null }))).toBeNull();
    expect(checkPause(withTwoSentinels().sentinelDown("redis-sentinel-3", { pid: 7 }))).toContain(
      "cannot apply the pause to redis-sentinel-3",
    );
  });

  it("refuses a pause if no Sentinel is running or a failover is in progress", () => {
    expect(
      checkPause(
        createClusterBuilder().master("redis-master").sentinelDown("redis-sentinel-1", { pid: null }),
      ),
    ).toContain("no Sentinel is running");
    const failingOver = createClusterBuilder()
      .master("redis-master")
      .sentinels(3, { flags: ["master", "failover_in_progress"] });
    expect(checkPause(failingOver)).toContain("failover is in progress");
  });

  it("refuses a new pause while the master is down, but allows extending an existing one", () => {
    expect(checkPause(withDeadMaster().reportedMaster(majorityMaster))).toContain(
      "the master redis-master is down",
    );
    expect(checkPause(withDeadMaster().reportedMaster(majorityMaster).paused())).toBeNull();
  });
});

describe("reset preconditions", () => {
  const checkReset = (fixture: ClusterFixture) => getRefusalReason(fixture, { operation: "reset" });

  it("allows a reset only on a healthy cluster", () => {
    expect(checkReset(buildDefaultCluster())).toBeNull();
    expect(checkReset(withReplica({ link: "down" }))).toContain(
      "redis-slave-1 is unhealthy and would not be rediscovered",
    );
    expect(checkReset(withReplica(createUnreachableStatus("down")))).toContain("would not be rediscovered");
    const withTwoSentinels = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinels(2);
    expect(checkReset(withTwoSentinels.sentinelDown("redis-sentinel-3"))).toContain(
      "redis-sentinel-3 is unhealthy",
    );
  });

  it("refuses a reset while a replica is in sync with another replica", () => {
    expect(checkReset(withReplica({ replicaOf: { host: "127.0.0.1", port: 6381 } }))).toContain(
      "redis-slave-1 does not replicate from the master",
    );
  });

  it("allows a reset if the quorum fails only because of stale Sentinel entries", () => {
    const createFixture = () => createClusterBuilder().master("redis-master").replica("redis-slave-1");
    expect(checkReset(createFixture().sentinels(3, { quorumOk: false, otherSentinels: 5 }))).toBeNull();
    expect(checkReset(createFixture().sentinels(3, { quorumOk: false }))).toContain("cannot reach a quorum");
  });

  it("refuses a reset during a failover or without a quorum", () => {
    const createFixture = () => createClusterBuilder().master("redis-master").replica("redis-slave-1");
    expect(checkReset(createFixture().sentinels(3, { flags: ["master", "failover_in_progress"] }))).toContain(
      "in progress",
    );
    expect(
      checkReset(
        createFixture().sentinels(1).sentinelDown("redis-sentinel-2").sentinelDown("redis-sentinel-3"),
      ),
    ).toContain("1 of 3 Sentinels are reachable");
  });
});

describe("reinit preconditions", () => {
  const checkReinit = (fixture: ClusterFixture, node: string) =>
    getRefusalReason(fixture, { operation: "reinit", node });

  it("allows reinit of a replica in any state", () => {
    expect(checkReinit(buildDefaultCluster(), "redis-slave-1")).toBeNull();
    expect(checkReinit(withReplica(createUnreachableStatus("unreachable")), "redis-slave-1")).toBeNull();
    expect(checkReinit(withReplica({ link: "sync" }), "redis-slave-1")).toBeNull();
  });

  it("refuses the current master, a node that claims to be master, a Sentinel and an unknown name", () => {
    expect(checkReinit(buildDefaultCluster(), "redis-master")).toBe("redis-master is the master");
    const twoMasters = createClusterBuilder().master("redis-master").master("redis-slave-1").sentinels(3);
    expect(checkReinit(twoMasters, "redis-slave-1")).toBe("redis-slave-1 reports the master role");
    expect(checkReinit(buildDefaultCluster(), "redis-sentinel-1")).toContain("is a Sentinel");
    expect(checkReinit(buildDefaultCluster(), "x")).toContain("no node named x");
  });

  it("refuses reinit if the master is down or another operation is running, except a repair", () => {
    const fixture = createClusterBuilder()
      .master("redis-master", createUnreachableStatus("down"))
      .replica("redis-slave-1")
      .sentinels(3);
    const majorityMaster = { node: "redis-master", host: "127.0.0.1", port: 6379 };
    expect(checkReinit(fixture.reportedMaster(majorityMaster), "redis-slave-1")).toContain("is down");
    expect(checkReinit(buildDefaultCluster().operation("backup"), "redis-slave-1")).toContain(
      "backup is in progress",
    );
    const repaired = buildDefaultCluster().operation("restart of redis-slave-2", "repair");
    expect(checkReinit(repaired, "redis-slave-1")).toBeNull();
  });
});

describe("stop preconditions", () => {
  const checkStop = (fixture: ClusterFixture, node: string) =>
    getRefusalReason(fixture, { operation: "stopNode", node });

  it("refuses an unknown node name", () => {
    expect(checkStop(buildDefaultCluster(), "redis-slave-9")).toBe("there is no node named redis-slave-9");
  });

  it("refuses to stop a master without a failover candidate, unless it is already down", () => {
    expect(checkStop(withReplica({ link: "down" }), "redis-master")).toContain("no failover is possible");
    expect(checkStop(withReplica({ link: "down" }), "redis-slave-1")).toBeNull();
    const down = createClusterBuilder()
      .down("redis-master")
      .replica("redis-slave-1", createUnreachableStatus("down"))
      .sentinels(3);
    expect(checkStop(down, "redis-master")).toBeNull();
  });

  it("refuses to stop a Sentinel that is needed for the quorum", () => {
    const withTwoSentinels = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinels(2)
      .sentinelDown("redis-sentinel-3");
    expect(checkStop(withTwoSentinels, "redis-sentinel-1")).toContain("a failover requires 2");
    expect(checkStop(withTwoSentinels, "redis-sentinel-3")).toBeNull();
  });
});
