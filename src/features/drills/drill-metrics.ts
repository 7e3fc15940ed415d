import type { Address } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../config/topology.ts";
import { roundToTenths } from "./failover-timings.ts";
import type { AcceptedWrite } from "./role-timeline.ts";
import type { NodeRolePeriods, SplitBrainWrites, DrillThroughput, DrillRunResult } from "./drill-results.ts";
import type { AcknowledgedWriteWithKey } from "./drill-writer.ts";
import { isSameAddress } from "../../config/names-and-addresses.ts";
import type { DrillNodeState } from "../history/role-timeline.ts";

/** Computes a drill run's metrics from its recorded events. Input times are on the monotonic clock, in ms. */

/**
 * Returns the longest interval without an acknowledged write and its start, counting from the last write
 * before `faultAt`. Returns null if no write was acknowledged after the fault.
 */
export function findLongestWriteGap(
  acknowledgedAt: readonly number[],
  faultAt: number,
): { from: number; ms: number } | null {
  const times = acknowledgedAt.toSorted((a, b) => a - b);
  const after = times.findIndex((at) => at >= faultAt);
  if (after === -1) return null;
  const from = times.slice(Math.max(0, after - 1));
  const gaps = from
    .slice(1)
    .map((at, i) => ({ from: from[i] ?? at, ms: roundToTenths(at - (from[i] ?? at)) }));
  return gaps.reduce((longest, gap) => (gap.ms > longest.ms ? gap : longest), { from: faultAt, ms: 0 });
}

/**
 * Writes that a master acknowledged at least this long before it failed must be on its replicas, in ms.
 * Replicas report their offset every second (replicationCron), and a drill starts only after they have caught
 * up.
 */
const REPLICATION_WINDOW_MS = 1_000;
/** The maximum delay between recording a fault and the fault taking effect, in ms. */
const FAULT_DELAY_MS = 250;

type LostWrite = Pick<AcknowledgedWriteWithKey, "at" | "sentAt" | "master">;

/**
 * Counts the lost writes that asynchronous replication does not explain. It explains only those that the old
 * master acknowledged just before it failed.
 */
export function countUnexplainedLostWrites(
  lost: readonly LostWrite[],
  oldMaster: Address,
  faultAt: number,
): number {
  // Use the send time, because a busy client may read the reply much later.
  const wasInFlight = ({ at, sentAt, master }: LostWrite) =>
    isSameAddress(master, oldMaster) &&
    at > faultAt - REPLICATION_WINDOW_MS &&
    sentAt < faultAt + FAULT_DELAY_MS;
  return lost.filter((write) => !wasInFlight(write)).length;
}

/** One Sentinel's announcement of a new master (`+switch-master`). */
export interface SwitchMasterEvent {
  sentinel: NodeId;
  at: number;
  to: NodeId;
}

/**
 * Returns the promoted nodes in order. Uses the Sentinel that announced the most switches, because another
 * may have been down.
 */
export function listPromotedNodes(
  switches: readonly SwitchMasterEvent[],
  before: NodeId,
  after: NodeId | null,
): NodeId[] {
  const sentinels = new Set(switches.map((each) => each.sentinel));
  const announced = [...sentinels]
    .map((sentinel) => switches.filter((each) => each.sentinel === sentinel).map(({ to }) => to))
    .reduce<NodeId[]>((longest, each) => (each.length > longest.length ? each : longest), []);
  if (announced.length === 0 && after !== null && after !== before) return [after];
  return announced;
}

/**
 * How late a Sentinel may announce a promotion, in ms. It must poll the new master first, which already
 * accepts writes.
 */
const ANNOUNCEMENT_DELAY_MS = 2_000;

/**
 * Finds split-brain writes: those that a replaced master accepted after another node had become master.
 * Writes after the node is promoted again do not count.
 */
export function findSplitBrainWrites(
  accepted: readonly AcceptedWrite[],
  switches: readonly SwitchMasterEvent[],
): SplitBrainWrites {
  const replaced = new Map<NodeId, number>();
  const splitBrainWrites: AcceptedWrite[] = [];
  let master: NodeId | null = null;
  for (const write of accepted.toSorted((a, b) => a.at - b.at)) {
    const { at, node } = write;
    if (node === master) continue;
    const replacedAt = replaced.get(node);
    const isPromotedAgain =
      replacedAt !== undefined &&
      switches.some((s) => s.to === node && s.at > replacedAt && s.at <= at + ANNOUNCEMENT_DELAY_MS);
    if (replacedAt !== undefined && !isPromotedAgain) {
      splitBrainWrites.push(write);
      continue;
    }
    if (master !== null) replaced.set(master, at);
    replaced.delete(node);
    master = node;
  }
  const nodes = [...new Set(splitBrainWrites.map(({ node }) => node))];
  return {
    writes: splitBrainWrites.length,
    nodes,
    ms: Math.max(0, ...nodes.map((node) => getWriteSpanMs(splitBrainWrites, node))),
  };
}

function getWriteSpanMs(writes: readonly AcceptedWrite[], node: NodeId): number {
  const times = writes.filter((write) => write.node === node).map(({ at }) => at);
  return roundToTenths(Math.max(...times) - Math.min(...times));
}

/**
 * Counts acknowledged, lost and failed writes per time bucket. The result's times are relative to `zeroAt`.
 */
export function computeThroughput(
  times: Record<"acknowledged" | "lost" | "failed", readonly number[]>,
  span: { from: number; to: number; zeroAt: number },
  bucketMs: number,
): DrillThroughput {
  const buckets = Math.max(1, Math.ceil((span.to - span.from) / bucketMs));
  const count = (moments: readonly number[]) => {
    const counts = Array.from({ length: buckets }, () => 0);
    for (const at of moments) {
      const bucket = Math.floor((at - span.from) / bucketMs);
      if (bucket >= 0 && bucket < buckets) counts[bucket] = (counts[bucket] ?? 0) + 1;
    }
    return counts;
  };
  return {
    fromMs: roundToTenths(span.from - span.zeroAt),
    bucketMs,
    acknowledged: count(times.acknowledged),
    lost: count(times.lost),
    failed: count(times.failed),
  };
}

/** Converts a node's role changes to periods with start and end times relative to the fault. */
export function toNodeRolePeriods(
  node: { id: NodeId; kind: "redis" | "sentinel" },
  periods: readonly { at: number; state: DrillNodeState }[],
  span: { to: number; zeroAt: number },
): NodeRolePeriods {
  return {
    node: node.id,
    kind: node.kind,
    periods: periods.map(({ at, state }, i) => ({
      fromMs: roundToTenths(at - span.zeroAt),
      toMs: roundToTenths((periods[i + 1]?.at ?? span.to) - span.zeroAt),
      state,
    })),
  };
}

/** Counts how often each reason occurs, most frequent first. */
export function countByReason(reasons: readonly string[]): Record<string, number> {
  const counts = new Map<string, number>();
  for (const reason of reasons) counts.set(reason, (counts.get(reason) ?? 0) + 1);
  return Object.fromEntries([...counts].toSorted((a, b) => b[1] - a[1]));
}

/** The median, minimum and maximum of a metric over several runs. */
export interface MetricMedianAndRange {
  median: number;
  min: number;
  max: number;
  /** The runs that have a value for the metric. */
  runs: number;
}

/**
 * Defines a metric: `id` is for JSON output, `name` is for display, and the getter returns null if the event
 * did not happen.
 */
const defineMetric = <Id extends string>(
  id: Id,
  name: string,
  getValue: (run: DrillRunResult) => number | null,
) => ({
  id,
  name,
  getValue,
});

/** The metrics that are reported for every drill run. */
export const DRILL_METRICS = [
  defineMetric("writeGapMs", "longest write gap", (run) => run.writes.gapMs),
  defineMetric("detectedMs", "time until a Sentinel marked the master down", (run) => run.timings.detectedMs),
  defineMetric(
    "promotedMs",
    "time until the leader Sentinel saw the promotion",
    (run) => run.timings.promotedMs,
  ),
  defineMetric(
    "switchedMs",
    "time until a Sentinel majority reported the new master",
    (run) => run.timings.switchedMs,
  ),
  defineMetric(
    "firstWriteMs",
    "time until the new master acknowledged a write",
    (run) => run.timings.firstWriteMs,
  ),
  defineMetric(
    "reconfiguredMs",
    "time until all other replicas were reconfigured",
    (run) => run.timings.reconfiguredMs,
  ),
  defineMetric("rejoinedMs", "time until the cluster was healthy again", (run) => run.timings.rejoinedMs),
  defineMetric("lost", "acknowledged writes lost", (run) => run.writes.lost),
  defineMetric("duplicated", "writes applied twice by a retry", (run) => run.writes.duplicated),
  defineMetric("secondMasterWrites", "writes accepted by a second master", (run) => run.secondMaster.writes),
  defineMetric("maxStaleMs", "maximum replica lag", (run) => run.reads.maxStaleMs),
];

export type DrillMetricId = (typeof DRILL_METRICS)[number]["id"];
export type DrillMetricSummary = Partial<Record<DrillMetricId, MetricMedianAndRange | null>>;

/** Formats a metric's value. A metric whose ID has the suffix `Ms` is a duration and gets a unit. */
export function formatDrillMetric(id: DrillMetricId, value: number): string {
  if (!id.endsWith("Ms")) return String(value);
  return value < 1_000 ? `${Math.round(value)} ms` : `${(value / 1_000).toFixed(2)} s`;
}

/** Returns the name and formatted value of each metric that a run has. */
export function listDrillMetricRows(run: DrillRunResult): [string, string][] {
  return DRILL_METRICS.flatMap(({ id, name, getValue }) => {
    const value = getValue(run);
    return value === null ? [] : [[name, formatDrillMetric(id, value)]];
  });
}

/**
 * Returns a row for each metric over several runs: the formatted median, minimum and maximum, and the number
 * of runs that have it.
 */
export function listMetricRangeRows(
  summary: DrillMetricSummary,
): { name: string; values: string[]; runs: number }[] {
  return DRILL_METRICS.flatMap(({ id, name }) => {
    const range = summary[id] ?? null;
    if (range === null) return [];
    const values = [range.median, range.min, range.max].map((value) => formatDrillMetric(id, value));
    return [{ name, values, runs: range.runs }];
  });
}

/** Returns the formatted median of a metric, or null if no run has it. */
export function formatMetricMedian(id: DrillMetricId, summary: DrillMetricSummary): string | null {
  const range = summary[id] ?? null;
  return range === null ? null : formatDrillMetric(id, range.median);
}

/** Computes the median and range of each metric over all runs of a scenario. */
export function summarizeDrillRuns(runs: readonly DrillRunResult[]): DrillMetricSummary {
  return Object.fromEntries(
    DRILL_METRICS.map(({ id, getValue }) => [
      id,
      computeMetricMedianAndRange(runs.flatMap((run) => getValue(run) ?? [])),
    ]),
  );
}

/** Returns the median, minimum and maximum of the values, or null if there are none. */
export function computeMetricMedianAndRange(values: readonly number[]): MetricMedianAndRange | null {
  const sorted = values.toSorted((a, b) => a - b);
  const [min] = sorted;
  const max = sorted.at(-1);
  if (min === undefined || max === undefined) return null;
  const half = Math.floor(sorted.length / 2);
  const upper = sorted[half] ?? max;
  const lower = sorted.length % 2 === 1 ? upper : (sorted[half - 1] ?? min);
  return { median: roundToTenths((lower + upper) / 2), min, max, runs: sorted.length };
}
