import type { Address } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../topology/model.ts";
import { roundToTenths } from "./failover-marks.ts";
import type { AcceptedWrite } from "./role-timeline.ts";
import type {
  RoleTimelineRecord,
  ObservedRole,
  SplitBrainWrites,
  DrillThroughput,
  DrillRun,
} from "./record.ts";
import type { RecordedWrite } from "./writer.ts";
import { isSameAddress } from "../../topology/names.ts";

/** The figures that a run measured, computed from what was noted. Times that come in are monotonic ms. */

/**
 * The longest time without an acknowledged write, and when it began, from the last one before `faultAt` on. Null when
 * none was acknowledged after it.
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
 * Before its end a master has handed everything older to its replicas, which tell it every second how far they are
 * (replicationCron), and a drill begins only when they have caught up: ms.
 */
const REPLICATION_WINDOW_MS = 1_000;
/** A fault takes effect a moment after it is noted: ms. */
const FAULT_DELAY_MS = 250;

type LostWrite = Pick<RecordedWrite, "at" | "sentAt" | "master">;

/** How many lost writes asynchronous replication does not excuse: it does those that `old` acknowledged just before it failed. */
export function countUnexplainedLostWrites(
  lost: readonly LostWrite[],
  oldMaster: Address,
  faultAt: number,
): number {
  // By when it was sent: a busy client reads the answer long after.
  const wasInFlight = ({ at, sentAt, master }: LostWrite) =>
    isSameAddress(master, oldMaster) &&
    at > faultAt - REPLICATION_WINDOW_MS &&
    sentAt < faultAt + FAULT_DELAY_MS;
  return lost.filter((write) => !wasInFlight(write)).length;
}

/** One Sentinel's announcement that it sends clients to another node. */
export interface MasterSwitch {
  sentinel: NodeId;
  at: number;
  to: NodeId;
}

/** The nodes that were promoted, in order: as told by the Sentinel that heard of the most, since one may have been away. */
export function listPromotedNodes(
  switches: readonly MasterSwitch[],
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

/** A Sentinel announces a promotion only once it has polled the new master, which takes writes by then: ms. */
const ANNOUNCEMENT_DELAY_MS = 2_000;

/**
 * Writes that a node took after another one had become master: a master that has been replaced takes none, unless
 * it is promoted again.
 */
export function findSplitBrainWrites(
  accepted: readonly AcceptedWrite[],
  switches: readonly MasterSwitch[],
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

/** Counts events per bucket of time; `zeroAt` is where ms are counted from. */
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

export function toRoleTimelineRecord(
  node: { id: NodeId; kind: "redis" | "sentinel" },
  periods: readonly { at: number; state: ObservedRole }[],
  span: { to: number; zeroAt: number },
): RoleTimelineRecord {
  return {
    node: node.id,
    kind: node.kind,
    stretches: periods.map(({ at, state }, i) => ({
      fromMs: roundToTenths(at - span.zeroAt),
      toMs: roundToTenths((periods[i + 1]?.at ?? span.to) - span.zeroAt),
      state,
    })),
  };
}

/** How often each reason was given, the commonest first. */
export function countByReason(reasons: readonly string[]): Record<string, number> {
  const counts = new Map<string, number>();
  for (const reason of reasons) counts.set(reason, (counts.get(reason) ?? 0) + 1);
  return Object.fromEntries([...counts].toSorted((a, b) => b[1] - a[1]));
}

/** A figure over several runs. */
export interface MetricRange {
  median: number;
  min: number;
  max: number;
  /** Runs that have it. */
  runs: number;
}

/** `id` is for programs, `name` for screens and reports; `of` gives null for what did not happen. */
const defineMetric = <Id extends string>(
  id: Id,
  name: string,
  getValue: (run: DrillRun) => number | null,
) => ({
  id,
  name,
  getValue,
});

/** The figures reported for every run. */
export const DRILL_METRICS = [
  defineMetric("writeGapMs", "no write was acknowledged for", (run) => run.writes.gapMs),
  defineMetric("detectedMs", "a Sentinel held the master for down after", (run) => run.marks.detectedMs),
  defineMetric("promotedMs", "the leading Sentinel saw the new master after", (run) => run.marks.promotedMs),
  defineMetric("switchedMs", "a majority sent clients to it after", (run) => run.marks.switchedMs),
  defineMetric("firstWriteMs", "it acknowledged the first write after", (run) => run.marks.firstWriteMs),
  defineMetric("reconfiguredMs", "all other replicas followed it after", (run) => run.marks.reconfiguredMs),
  defineMetric("backMs", "the cluster was whole again after", (run) => run.marks.backMs),
  defineMetric("lost", "acknowledged writes lost", (run) => run.writes.lost),
  defineMetric("duplicated", "writes applied twice by a retry", (run) => run.writes.duplicated),
  defineMetric("secondMasterWrites", "writes taken by a second master", (run) => run.secondMaster.writes),
  defineMetric("maxStaleMs", "a replica was behind by at most", (run) => run.reads.maxStaleMs),
];

export type DrillMetricId = (typeof DRILL_METRICS)[number]["id"];
export type DrillMetricSummary = Partial<Record<DrillMetricId, MetricRange | null>>;

/** A figure with its unit: figures that end with `Ms` are durations. */
export function formatDrillMetric(id: DrillMetricId, value: number): string {
  if (!id.endsWith("Ms")) return String(value);
  return value < 1_000 ? `${Math.round(value)} ms` : `${(value / 1_000).toFixed(2)} s`;
}

/** The name and the amount of each figure that a run has. */
export function listDrillMetricRows(run: DrillRun): [string, string][] {
  return DRILL_METRICS.flatMap(({ id, name, getValue }) => {
    const value = getValue(run);
    return value === null ? [] : [[name, formatDrillMetric(id, value)]];
  });
}

/** The same over several runs: each with its median, least and most, and how many runs have it. */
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

/** With its unit; null where no run has it. */
export function formatMetricMedian(id: DrillMetricId, summary: DrillMetricSummary): string | null {
  const range = summary[id] ?? null;
  return range === null ? null : formatDrillMetric(id, range.median);
}

/** Medians and ranges over all runs of a scenario. */
export function summarizeDrillRuns(runs: readonly DrillRun[]): DrillMetricSummary {
  return Object.fromEntries(
    DRILL_METRICS.map(({ id, getValue }) => [
      id,
      computeMetricRange(runs.flatMap((run) => getValue(run) ?? [])),
    ]),
  );
}

export function computeMetricRange(values: readonly number[]): MetricRange | null {
  const sorted = values.toSorted((a, b) => a - b);
  const [min] = sorted;
  const max = sorted.at(-1);
  if (min === undefined || max === undefined) return null;
  const half = Math.floor(sorted.length / 2);
  const upper = sorted[half] ?? max;
  const lower = sorted.length % 2 === 1 ? upper : (sorted[half - 1] ?? min);
  return { median: roundToTenths((lower + upper) / 2), min, max, runs: sorted.length };
}
