import { expect, it } from "vitest";
import { createClusterBuilder, buildDefaultCluster } from "../../../../test/kit/cluster.ts";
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

/** The Sentinels name redis-slave-1. */
function createSwitchedCluster(overrides: Parameters<ClusterFixture["master"]>[1]): ClusterFixture {
  const fixture = createClusterBuilder()
    .master("redis-slave-1", overrides)
    .replica("redis-master")
    .sentinels(3);
  return fixture.reportedMaster({ ...fixture.getAddress("redis-slave-1"), node: "redis-slave-1" });
}

it("undoes it while the master has not moved and nothing is under way", () => {
  expect(evaluate(buildDefaultCluster())).toEqual({ do: "undo" });
});

it("finishes it once the named one is master", () => {
  expect(evaluate(createSwitchedCluster({}))).toEqual({ do: "finish", master: "redis-slave-1" });
});

it.each<[string, ClusterFixture, RegExp]>([
  ["nobody is named", buildDefaultCluster().reportedMaster(null), /no majority/],
  ["the named one is not master yet", createSwitchedCluster({ state: "loading" }), /not master yet/],
  [
    "a Sentinel is at it",
    createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinels(2)
      .sentinel("redis-sentinel-3", { flags: ["master", "failover_in_progress"] }),
    /redis-sentinel-3 says/,
  ],
  [
    "somebody has been promoted whom the Sentinels do not name yet",
    createClusterBuilder().master("redis-master").master("redis-slave-1").sentinels(3),
    /redis-slave-1 is master, too/,
  ],
  [
    "the Sentinel that was asked hangs, and may carry it out later",
    createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinels(2)
      .sentinelDown("redis-sentinel-3", { pid: 17 }),
    /was asked/,
  ],
])("waits while %s", (_, fixture, reason) => {
  expect(evaluate(fixture)).toEqual({ do: "wait", reason: expect.stringMatching(reason) });
});

it("does not wait for a Sentinel that has ended", () => {
  const fixture = createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1")
    .sentinels(2)
    .sentinelDown("redis-sentinel-3");
  expect(evaluate(fixture)).toEqual({ do: "undo" });
});
