import type { DrillRunResult } from "../../src/features/drills/drill-results.ts";
import type { DrillSuiteResult } from "../../src/features/drills/drill-suite.ts";
import { summarizeDrillRuns } from "../../src/features/drills/drill-metrics.ts";

/** An XSS payload for testing that names and messages are escaped. */
export const XSS_PAYLOAD = `<script>alert("x")</script>'&`;

/** Returns the result of a successful `kill` drill, with optional overrides. */
export function createDrillRunFixture(overrides: Partial<DrillRunResult> = {}): DrillRunResult {
  return {
    scenario: "kill",
    ok: true,
    startedAt: 1767323045678,
    durationMs: 4_000,
    before: { master: "redis-master", epoch: 0 },
    after: { master: "redis-slave-2", epoch: 1 },
    promoted: ["redis-slave-2"],
    promotedDuringFault: [],
    timings: {
      detectedMs: null,
      agreedMs: null,
      electedMs: 107,
      promotedMs: 310,
      firstWriteMs: 273,
      switchedMs: 274,
      reconfiguredMs: 276,
      rejoinedMs: 2_868,
    },
    writes: {
      writers: 4,
      acknowledged: 1_125,
      failed: { "no master": 98 },
      confirmedBy: 0,
      lost: 0,
      lostOnDisk: 0,
      lostReplicated: 0,
      duplicated: 0,
      gapMs: 277,
      gapFromMs: -4,
    },
    reads: { reads: 229, stale: 1, maxStaleMs: 1_500, unanswered: 13 },
    secondMaster: { writes: 0, nodes: [], ms: 0 },
    nodes: [{ node: "redis-master", role: "replica", link: "up", missing: 0 }],
    alert: { name: "RedisFailoverHappened", state: "fired", afterMs: 1_200 },
    checks: [
      {
        id: "lostWrites",
        description: "acknowledged writes lost",
        expected: "none",
        measured: "0 of 1125",
        ok: true,
      },
      {
        id: "secondMaster",
        description: "writes accepted by a second master",
        expected: "not checked: why",
        measured: "3",
        ok: null,
      },
    ],
    missing: [],
    caveat: null,
    events: [
      { ms: 0, node: "redis-master", kind: "fault", text: "killed (SIGKILL)", channel: null },
      { ms: 20, node: "redis-sentinel-1", kind: "sentinel", text: XSS_PAYLOAD, channel: "+elected-leader" },
      { ms: 30, node: "redis-slave-2", kind: "state", text: "master", channel: null },
      { ms: 31, node: "redis-slave-1", kind: "state", text: "replica", channel: null },
    ],
    throughput: {
      fromMs: -200,
      bucketMs: 100,
      acknowledged: [40, 40, 0, 0, 40],
      lost: [0, 3, 0, 0, 0],
      failed: [0, 0, 9, 9, 0],
    },
    roleTimelines: [
      {
        node: "redis-master",
        kind: "redis",
        periods: [
          { fromMs: -200, toMs: 0, state: "master" },
          { fromMs: 0, toMs: 300, state: "down" },
        ],
      },
    ],
    ...overrides,
  };
}

/**
 * Returns a drill suite result with the given runs of the `kill` scenario. If `skipped` is set, adds a
 * scenario that was skipped for that reason.
 */
export function createDrillSuiteFixture(
  runs: DrillRunResult[],
  skipReason: string | null = null,
): DrillSuiteResult {
  const killScenario = {
    id: "kill" as const,
    title: "The master is killed",
    description: "A crash.",
    skipped: null,
    failed: null,
  };
  const skippedScenario = {
    id: "restore" as const,
    title: "Restored",
    description: "",
    ok: null,
    skipped: skipReason,
    failed: null,
    runs: [],
  };
  const ok = runs.every((run) => run.ok);
  return {
    cluster: "shop",
    sandbox: false,
    through: "sentinels",
    ok,
    startedAt: 1767323045678,
    slo: { writeGapMs: 10_000, lostWrites: 0 },
    scenarios: [
      { ...killScenario, ok, runs, summary: summarizeDrillRuns(runs) },
      ...(skipReason === null ? [] : [{ ...skippedScenario, summary: summarizeDrillRuns([]) }]),
    ],
  };
}
