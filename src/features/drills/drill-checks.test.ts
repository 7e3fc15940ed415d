import { describe, expect, it } from "vitest";
import {
  findLongestWriteGap,
  toNodeRolePeriods,
  countUnexplainedLostWrites,
  listPromotedNodes,
  findSplitBrainWrites,
  countByReason,
  computeThroughput,
  computeMetricMedianAndRange,
} from "./drill-metrics.ts";
import type { DrillScenarioId } from "./drill-scenario.ts";
import { findDrillScenario } from "./drill-scenarios.ts";
import { hasPassedDrillChecks, evaluateDrillChecks, type DrillMeasurements } from "./drill-checks.ts";

const SLO = { writeGapMs: 10_000, lostWrites: 0 };

/** The evidence of a clean failover. */
const CLEAN_FAILOVER: DrillMeasurements = {
  completed: true,
  promoted: ["b"],
  promotedDuringFault: [],
  after: { master: "b", epoch: 1 },
  missing: [],
  secondMaster: { writes: 0, nodes: [], ms: 0 },
  nodes: [
    { node: "a", role: "replica", link: "up", missing: 0 },
    { node: "b", role: "master", link: null, missing: 0 },
  ],
  writes: {
    writers: 4,
    acknowledged: 1000,
    failed: {},
    confirmedBy: 0,
    lost: 0,
    lostOnDisk: 0,
    lostReplicated: 0,
    duplicated: 0,
    gapMs: 300,
    gapFromMs: -2,
  },
  alert: null,
};

function listFailedChecks(id: DrillScenarioId, change: Partial<DrillMeasurements> = {}, slo = SLO): string[] {
  const scenario = findDrillScenario(id);
  if (scenario === null) throw new Error(`no scenario ${id}`);
  const checks = evaluateDrillChecks(scenario, slo, { ...CLEAN_FAILOVER, ...change });
  const failed = checks.filter((check) => check.ok === false).map((check) => check.id);
  expect(hasPassedDrillChecks(checks)).toBe(failed.length === 0);
  return failed;
}

const withWrites = (change: Partial<DrillMeasurements["writes"]>) => ({
  writes: { ...CLEAN_FAILOVER.writes, ...change },
});
const withAlert = (
  state:
    | { state: "not-fired"; needsMs: number }
    | { state: "fired"; afterMs: number }
    | { state: "unknown"; reason: string },
) => ({
  alert: { name: "RedisFailoverHappened" as const, ...state },
});
const withReplicaMissing = (missing: number | null) => ({
  nodes: CLEAN_FAILOVER.nodes.map((node) => (node.node === "a" ? { ...node, missing } : node)),
});
const withSplitBrain = (ms: number) => ({ secondMaster: { writes: 1, nodes: ["a"], ms } });
const withLostWrites = (count: number, { onDisk = 0, replicated = count } = {}) => ({
  ...withWrites({ lost: count, lostOnDisk: onDisk, lostReplicated: replicated }),
  nodes: CLEAN_FAILOVER.nodes.map((node) => ({ ...node, missing: count })),
});

const masterUnchanged = { promoted: [], after: { master: "a", epoch: 0 } };

describe("drill checks", () => {
  it.each<[what: string, id: DrillScenarioId, change: Partial<DrillMeasurements>, failed: string[]]>([
    ["a clean failover", "kill", {}, []],
    ["a missing promotion", "kill", { promoted: [] }, ["promotions"]],
    ["an alert that does not fire", "kill", withAlert({ state: "not-fired", needsMs: 30_000 }), ["alert"]],
    ["an alert that fires", "kill", withAlert({ state: "fired", afterMs: 31_000 }), []],
    ["an alert that could not be checked", "kill", withAlert({ state: "unknown", reason: "why" }), []],
    ["a double failover", "kill", { promoted: ["b", "c"] }, ["promotions"]],
    ["a promotion without a quorum", "quorum-loss", { promotedDuringFault: ["b"] }, ["promotions"]],
    ["no promotion without a quorum", "quorum-loss", { promoted: [] }, []],
    ["one promotion after the Sentinels return", "quorum-loss", {}, []],
    ["two promotions after the Sentinels return", "quorum-loss", { promoted: ["b", "a"] }, ["promotions"]],
    ["one promotion at a full restart", "full-restart", {}, []],
    ["two promotions at a full restart", "full-restart", { promoted: ["b", "a"] }, ["promotions"]],
    ["a write gap above the limit", "kill", withWrites({ gapMs: 10_001 }), ["writeGap"]],
    ["an expected long write gap", "quorum-loss", { promoted: [], ...withWrites({ gapMs: 60_000 }) }, []],
    ["no write after the fault", "kill", withWrites({ gapMs: null }), ["recovered", "writeGap"]],
    ["a step that timed out", "kill", { completed: false }, ["recovered"]],
    ["no master", "kill", { after: { master: null, epoch: 1 }, nodes: [] }, ["recovered"]],
    ["a lost write", "kill", withLostWrites(1), ["lostWrites"]],
    ["a lost write that was not yet replicated", "kill", withLostWrites(1, { replicated: 0 }), []],
    [
      "an unreplicated write lost in a switchover",
      "switchover",
      withLostWrites(1, { replicated: 0 }),
      ["lostWrites"],
    ],
    [
      "an unreplicated write lost without a master change",
      "hang-short",
      { ...masterUnchanged, ...withLostWrites(1, { replicated: 0 }) },
      ["lostWrites"],
    ],
    ["writes lost in a partition", "partition", withLostWrites(700), []],
    [
      "a confirmed write lost in a partition",
      "partition",
      { ...withLostWrites(1), ...withWrites({ lost: 1, confirmedBy: 2 }) },
      ["lostWrites"],
    ],
    [
      "confirmed writes made after the backup and lost in a restore",
      "restore",
      { promoted: [], ...withLostWrites(5), ...withWrites({ lost: 5, confirmedBy: 2 }) },
      [],
    ],
    [
      "a confirmed write made before the backup and lost in a restore",
      "restore",
      { promoted: [], ...withLostWrites(5), ...withWrites({ lost: 5, lostOnDisk: 1, confirmedBy: 2 }) },
      ["lostWrites"],
    ],
    [
      "writes that could not be read back",
      "partition",
      withWrites({ lost: null, lostOnDisk: null }),
      ["lostWrites", "replicas"],
    ],
    ["unpersisted writes lost in a full restart", "full-restart", withLostWrites(5), []],
    [
      "a persisted write lost in a full restart",
      "full-restart",
      withLostWrites(5, { onDisk: 1 }),
      ["lostWrites"],
    ],
    ["unpersisted writes lost without a quorum", "quorum-loss", withLostWrites(5), []],
    ["a second master", "kill", withSplitBrain(0), ["secondMaster"]],
    ["brief writes on a resumed master", "hang", withSplitBrain(10), []],
    ["continued writes on a resumed master", "hang", withSplitBrain(10.1), ["secondMaster"]],
    ["a replica that lacks a write", "kill", withReplicaMissing(1), ["replicas"]],
    ["an unreachable replica", "kill", withReplicaMissing(null), ["replicas"]],
    ["a node that has not recovered", "kill", { missing: ["a is down"] }, ["healthy"]],
  ])("reports the expected failed checks for %s (%s)", (_, id, change, failed) => {
    expect(listFailedChecks(id, change)).toEqual(failed);
  });

  it("applies the configured SLO thresholds", () => {
    expect(listFailedChecks("kill", withWrites({ gapMs: 300 }), { writeGapMs: 299, lostWrites: 0 })).toEqual([
      "writeGap",
    ]);
    expect(listFailedChecks("kill", withLostWrites(3), { writeGapMs: 10_000, lostWrites: 3 })).toEqual([]);
    expect(listFailedChecks("kill", withLostWrites(4), { writeGapMs: 10_000, lostWrites: 3 })).toEqual([
      "lostWrites",
    ]);
  });
});

describe("drill metrics", () => {
  it.each<[times: number[], faultAt: number, gap: { from: number; ms: number } | null]>([
    [[80, 90, 100, 400, 410], 105, { from: 100, ms: 300 }],
    [[10, 80, 90, 100, 130, 500, 510], 105, { from: 130, ms: 370 }],
    [[90, 400], 105, { from: 90, ms: 310 }],
    [[400, 90], 105, { from: 90, ms: 310 }],
    [[80, 90], 105, null],
    [[], 105, null],
  ])("finds the longest write gap in %j after a fault at %d", (times, faultAt, gap) => {
    expect(findLongestWriteGap(times, faultAt)).toEqual(gap);
  });

  it("tolerates a lost write only if the old master acknowledged it just before failing", () => {
    const [old, next] = [
      { host: "h", port: 1 },
      { host: "h", port: 2 },
    ];
    const faultAt = 10_000;
    const countUnexplained = (at: number, by = old, sentAt = at) =>
      countUnexplainedLostWrites([{ at, sentAt, master: by }], old, faultAt);
    expect([
      countUnexplained(9_990),
      countUnexplained(9_100),
      countUnexplained(10_100),
      countUnexplained(11_000, old, 9_990),
    ]).toEqual([0, 0, 0, 0]);
    expect([countUnexplained(8_900), countUnexplained(12_000), countUnexplained(9_990, next)]).toEqual([
      1, 1, 1,
    ]);
    expect(countUnexplainedLostWrites([], old, faultAt)).toBe(0);
  });

  const createSwitch = (sentinel: string, at: number, to: string) => ({ sentinel, at, to });
  const createWrites = (node: string, ...times: number[]) => times.map((at) => ({ at, node }));

  it("takes the promotions from the Sentinel that announced the most", () => {
    expect(listPromotedNodes([], "a", "a")).toEqual([]);
    expect(listPromotedNodes([], "a", "b")).toEqual(["b"]);
    expect(listPromotedNodes([createSwitch("1", 5, "b"), createSwitch("2", 6, "b")], "a", "b")).toEqual([
      "b",
    ]);
    expect(
      listPromotedNodes(
        [createSwitch("1", 5, "b"), createSwitch("2", 6, "b"), createSwitch("2", 9, "a")],
        "a",
        "a",
      ),
    ).toEqual(["b", "a"]);
  });

  it("counts writes as split brain only after another node has become master", () => {
    expect(findSplitBrainWrites([...createWrites("a", 1, 2), ...createWrites("b", 3, 4)], [])).toEqual({
      writes: 0,
      nodes: [],
      ms: 0,
    });
    expect(
      findSplitBrainWrites([...createWrites("a", 1, 2, 5, 6), ...createWrites("b", 3, 4, 7)], []),
    ).toEqual({
      writes: 2,
      nodes: ["a"],
      ms: 1,
    });
    const writesAfterReturn = [...createWrites("a", 1, 9, 10), ...createWrites("b", 3, 4)];
    expect(
      findSplitBrainWrites(writesAfterReturn, [createSwitch("1", 3, "b"), createSwitch("1", 8, "a")]),
    ).toEqual({
      writes: 0,
      nodes: [],
      ms: 0,
    });
    expect(findSplitBrainWrites(writesAfterReturn, [createSwitch("1", 3, "b")])).toMatchObject({
      writes: 2,
      nodes: ["a"],
    });
  });

  it("counts every event in exactly one throughput bucket", () => {
    const span = { from: 1_000, to: 1_250, zeroAt: 1_100 };
    expect(
      computeThroughput(
        { acknowledged: [1_000, 1_099, 1_100, 1_249], lost: [1_099], failed: [1_200, 2_000] },
        span,
        100,
      ),
    ).toEqual({
      fromMs: -100,
      bucketMs: 100,
      acknowledged: [2, 1, 1],
      lost: [1, 0, 0],
      failed: [0, 0, 1],
    });
  });

  it("extends each role period to the next change, and the last one to the end of the run", () => {
    const periods = [
      { at: 10, state: "master" as const },
      { at: 25, state: "down" as const },
    ];
    expect(toNodeRolePeriods({ id: "a", kind: "redis" }, periods, { to: 40, zeroAt: 20 }).periods).toEqual([
      { fromMs: -10, toMs: 5, state: "master" },
      { fromMs: 5, toMs: 20, state: "down" },
    ]);
  });

  it("sorts failure reasons by frequency", () => {
    expect(Object.entries(countByReason(["x", "y", "y"]))).toEqual([
      ["y", 2],
      ["x", 1],
    ]);
  });

  it.each<[number[], ReturnType<typeof computeMetricMedianAndRange>]>([
    [[], null],
    [[3], { median: 3, min: 3, max: 3, runs: 1 }],
    [[9, 1, 4], { median: 4, min: 1, max: 9, runs: 3 }],
    [[9, 1, 4, 2], { median: 3, min: 1, max: 9, runs: 4 }],
  ])("computes the median and range of %j", (values, expected) => {
    expect(computeMetricMedianAndRange(values)).toEqual(expected);
  });
});
