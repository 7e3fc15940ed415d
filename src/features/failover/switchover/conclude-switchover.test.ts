import { expect, it } from "vitest";
import { createClusterBuilder, buildDefaultCluster } from "../../../../test/support/cluster-builder.ts";
import { evaluateSwitchover } from "./conclude-switchover.ts";
import type { SwitchoverRecord } from "./switchover-record.ts";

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
    /was sent the failover request/,
  ],
  [
    "the host of the Sentinel that received the request is unreachable",
    createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinels(2)
      .sentinelDown("redis-sentinel-3", { isProcessUnknown: true }),
    /was sent the failover request/,
  ],
  [
    "the leader of a coordinated failover has not finished it",
    createSwitchedCluster({}).sentinel("redis-sentinel-4", {
      flags: ["master", "failover_in_progress", "coordinated_failover"],
    }),
    /redis-sentinel-4 reports a failover in progress/,
  ],
  [
    "the old master has demoted itself and the candidate has not taken over",
    createClusterBuilder().master("redis-master", { role: "replica" }).replica("redis-slave-1").sentinels(3),
    /redis-master has become a replica/,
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
