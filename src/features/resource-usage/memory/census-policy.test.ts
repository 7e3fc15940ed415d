import { describe, expect, it } from "vitest";
import {
  buildDefaultCluster,
  createClusterBuilder,
  FIXTURE_NOW,
} from "../../../../test/support/fixtures/cluster-builder.ts";
import {
  createCensus,
  createKeyGroup,
  MIB,
  withCacheProfile,
  withMemoryUsage,
} from "../../../../test/support/fixtures/memory-fixtures.ts";
import { findCensusObstacle, isCensusDue, selectCensusReplica } from "./census-policy.ts";

describe("isCensusDue", () => {
  const { topology, snapshot } = buildDefaultCluster();
  const after = (seconds: number, mebibytes: number, addedMib = 0, overrides = {}) =>
    withMemoryUsage(
      snapshot,
      createCensus([createKeyGroup("a:*", mebibytes)], { time: FIXTURE_NOW - seconds * 1000, ...overrides }),
      { addedBytes: addedMib * MIB },
    );

  it.each([
    ["without an earlier census", withMemoryUsage(snapshot, null), true],
    ["within the hour", after(3_500, 100, 10), false],
    ["after an hour", after(3_600, 100), true],
    ["after the clock was set back", after(-86_400, 100), true],
    ["after fast growth", after(20, 100, 30), true],
    ["after a large deletion", after(20, 100, -30), true],
    ["right after the last census", after(5, 100, 30), false],
    ["sooner than the last census took", after(20, 100, 30, { durationMs: 60_000 }), false],
    ["after a restore of the same size", after(20, 100, 0, { replId: "before the restore" }), true],
    ["after many evictions", after(20, 250, 0, { evictedKeys: 500 }), true],
    ["after many new keys of little size", after(20, 100, 0, { keys: 500_000 }), true],
    [
      "soon after a long census, despite evictions",
      after(20, 250, 0, { evictedKeys: 500, durationMs: 9_000 }),
      false,
    ],
    ["just after an incomplete census", after(30, 100, 0, { stopReason: "x" }), false],
    ["a minute after an incomplete census", after(60, 100, 0, { stopReason: "x" }), true],
  ])("decides whether a census is due %s", (_, observed, isDue) => {
    expect(isCensusDue(topology, observed, null)).toBe(isDue);
  });

  it("waits after an attempt that was not recorded", () => {
    const attempt = { time: FIXTURE_NOW - 30_000, durationMs: 0, stopReason: "the replica lags" };
    expect(isCensusDue(topology, after(7_200, 100), attempt)).toBe(false);
  });

  it("keeps the interval for a full cache", () => {
    expect(isCensusDue(withCacheProfile(topology), after(300, 250, 0, { evictedKeys: 500 }), null)).toBe(
      false,
    );
  });

  it("is never due with `off`", () => {
    const off = { ...topology, supervisor: { ...topology.supervisor, keyCensusMs: null } };
    expect(isCensusDue(off, after(7_200, 100, 150), null)).toBe(false);
  });
});

describe("the replica of a census", () => {
  it("is the one that is least likely to be promoted", () => {
    const builder = createClusterBuilder()
      .master("m")
      .replica("a", { priority: 0 })
      .replica("b")
      .sentinels(3);
    expect(selectCensusReplica(builder.snapshot)).toBe("a");
  });

  it("is never the master, or a replica that lags or syncs", () => {
    const { snapshot } = createClusterBuilder()
      .master("m")
      .replica("lagging", { lagSeconds: 20 })
      .replica("syncing", { link: "sync" })
      .sentinels(3);
    expect(selectCensusReplica(snapshot)).toBeNull();
    expect(findCensusObstacle(snapshot, "lagging")).toBe("the replica lags");
  });
});
