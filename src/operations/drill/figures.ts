import type { Address } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../topology/model.ts";
import { tenths } from "./failover-marks.ts";
import type { Accepted } from "./role-timeline.ts";
import type { RoleTimelineRecord, ObservedRole, SecondMaster, Throughput, DrillRun } from "./record.ts";
import type { Written } from "./writer.ts";
import { sameAddress } from "../../topology/names.ts";

/** The figures that a run measured, computed from what was noted. Times that come in are monotonic ms. */

/**
 * The longest time without an acknowledged write, and when it began, from the last one before `faultAt` on. Null when
 * none was acknowledged after it.
 */
export function longestGap(
  acknowledgedAt: readonly number[],
  faultAt: number,
): { from: number; ms: number } | null {
  const times = acknowledgedAt.toSorted((a, b) => a - b);
  const after = times.findIndex((at) => at >= faultAt);
  if (after === -1) return null;
  const from = times.slice(Math.max(0, after - 1));
  const gaps = from.slice(1).map((at, i) => ({ from: from[i] ?? at, ms: tenths(at - (from[i] ?? at)) }));
  return gaps.reduce((most, each) => (each.ms > most.ms ? each : most), { from: faultAt, ms: 0 });
}

/**
 * Before its end a master has handed everything older to its replicas, which tell it every second how far they are
 * (replicationCron), and a drill begins only when they have caught up: ms.
 */
const HANDED_OVER_MS = 1_000;
/** A fault takes effect a moment after it is noted: ms. */
const STRIKES_WITHIN_MS = 250;

type Lost = Pick<Written, "at" | "sentAt" | "by">;

/** How many lost writes asynchronous replication does not excuse: it does those that `old` acknowledged just before it failed. */
export function lostThoughReplicated(lost: readonly Lost[], old: Address, faultAt: number): number {
  // By when it was sent: a busy client reads the answer long after.
  const inFlight = ({ at, sentAt, by }: Lost) =>
    sameAddress(by, old) && at > faultAt - HANDED_OVER_MS && sentAt < faultAt + STRIKES_WITHIN_MS;
  return lost.filter((each) => !inFlight(each)).length;
}

/** One Sentinel's announcement that it sends clients to another node. */
export interface Switched {
  sentinel: NodeId;
  at: number;
  to: NodeId;
}

/** The nodes that were promoted, in order: as told by the Sentinel that heard of the most, since one may have been away. */
export function promotions(switches: readonly Switched[], before: NodeId, after: NodeId | null): NodeId[] {
  const sentinels = new Set(switches.map((each) => each.sentinel));
  const told = [...sentinels]
    .map((sentinel) => switches.filter((each) => each.sentinel === sentinel).map(({ to }) => to))
    .reduce<NodeId[]>((most, each) => (each.length > most.length ? each : most), []);
  if (told.length === 0 && after !== null && after !== before) return [after];
  return told;
}

/** A Sentinel announces a promotion only once it has polled the new master, which takes writes by then: ms. */
const HEARD_LATE_MS = 2_000;

/**
 * Writes that a node took after another one had become master: a master that has been replaced takes none, unless
 * it is promoted again.
 */
export function secondMasterWrites(
  accepted: readonly Accepted[],
  switches: readonly Switched[],
): SecondMaster {
  const replaced = new Map<NodeId, number>();
  const second: Accepted[] = [];
  let master: NodeId | null = null;
  for (const write of accepted.toSorted((a, b) => a.at - b.at)) {
    const { at, node } = write;
    if (node === master) continue;
    const since = replaced.get(node);
    const again =
      since !== undefined &&
      switches.some((s) => s.to === node && s.at > since && s.at <= at + HEARD_LATE_MS);
    if (since !== undefined && !again) {
      second.push(write);
      continue;
    }
    if (master !== null) replaced.set(master, at);
    replaced.delete(node);
    master = node;
  }
  const nodes = [...new Set(second.map(({ node }) => node))];
  return { writes: second.length, nodes, ms: Math.max(0, ...nodes.map((node) => spanOf(second, node))) };
}

function spanOf(writes: readonly Accepted[], node: NodeId): number {
  const times = writes.filter((each) => each.node === node).map(({ at }) => at);
  return tenths(Math.max(...times) - Math.min(...times));
}

/** Counts events per bucket of time; `zeroAt` is where ms are counted from. */
export function throughput(
  times: Record<"acknowledged" | "lost" | "failed", readonly number[]>,
  span: { from: number; to: number; zeroAt: number },
  bucketMs: number,
): Throughput {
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
    fromMs: tenths(span.from - span.zeroAt),
    bucketMs,
    acknowledged: count(times.acknowledged),
    lost: count(times.lost),
    failed: count(times.failed),
  };
}

export function timelineRecord(
  node: { id: NodeId; kind: "redis" | "sentinel" },
  stretches: readonly { at: number; state: ObservedRole }[],
  span: { to: number; zeroAt: number },
): RoleTimelineRecord {
  return {
    node: node.id,
    kind: node.kind,
    stretches: stretches.map(({ at, state }, i) => ({
      fromMs: tenths(at - span.zeroAt),
      toMs: tenths((stretches[i + 1]?.at ?? span.to) - span.zeroAt),
      state,
    })),
  };
}

/** How often each reason was given, the commonest first. */
export function tally(reasons: readonly string[]): Record<string, number> {
  const counts = new Map<string, number>();
  for (const reason of reasons) counts.set(reason, (counts.get(reason) ?? 0) + 1);
  return Object.fromEntries([...counts].toSorted((a, b) => b[1] - a[1]));
}

/** A figure over several runs. */
export interface Range {
  median: number;
  min: number;
  max: number;
  /** Runs that have it. */
  runs: number;
}

/** `id` is for programs, `name` for screens and reports; `of` gives null for what did not happen. */
const figure = <Id extends string>(id: Id, name: string, of: (run: DrillRun) => number | null) => ({
  id,
  name,
  of,
});

/** The figures reported for every run. */
export const FIGURES = [
  figure("writeGapMs", "no write was acknowledged for", (run) => run.writes.gapMs),
  figure("detectedMs", "a Sentinel held the master for down after", (run) => run.marks.detectedMs),
  figure("promotedMs", "the leading Sentinel saw the new master after", (run) => run.marks.promotedMs),
  figure("switchedMs", "a majority sent clients to it after", (run) => run.marks.switchedMs),
  figure("firstWriteMs", "it acknowledged the first write after", (run) => run.marks.firstWriteMs),
  figure("reconfiguredMs", "all other replicas followed it after", (run) => run.marks.reconfiguredMs),
  figure("backMs", "the cluster was whole again after", (run) => run.marks.backMs),
  figure("lost", "acknowledged writes lost", (run) => run.writes.lost),
  figure("duplicated", "writes applied twice by a retry", (run) => run.writes.duplicated),
  figure("secondMasterWrites", "writes taken by a second master", (run) => run.secondMaster.writes),
  figure("maxStaleMs", "a replica was behind by at most", (run) => run.reads.maxStaleMs),
];

export type Figure = (typeof FIGURES)[number]["id"];
export type Summary = Partial<Record<Figure, Range | null>>;

/** A figure with its unit: figures that end with `Ms` are durations. */
export function amount(id: Figure, value: number): string {
  if (!id.endsWith("Ms")) return String(value);
  return value < 1_000 ? `${Math.round(value)} ms` : `${(value / 1_000).toFixed(2)} s`;
}

/** The name and the amount of each figure that a run has. */
export function figureRows(run: DrillRun): [string, string][] {
  return FIGURES.flatMap(({ id, name, of }) => {
    const value = of(run);
    return value === null ? [] : [[name, amount(id, value)]];
  });
}

/** The same over several runs: each with its median, least and most, and how many runs have it. */
export function rangeRows(summary: Summary): { name: string; amounts: string[]; runs: number }[] {
  return FIGURES.flatMap(({ id, name }) => {
    const range = summary[id] ?? null;
    if (range === null) return [];
    const amounts = [range.median, range.min, range.max].map((value) => amount(id, value));
    return [{ name, amounts, runs: range.runs }];
  });
}

/** With its unit; null where no run has it. */
export function medianOf(id: Figure, summary: Summary): string | null {
  const range = summary[id] ?? null;
  return range === null ? null : amount(id, range.median);
}

/** Medians and ranges over all runs of a scenario. */
export function summarise(runs: readonly DrillRun[]): Summary {
  return Object.fromEntries(FIGURES.map(({ id, of }) => [id, rangeOf(runs.flatMap((run) => of(run) ?? []))]));
}

export function rangeOf(values: readonly number[]): Range | null {
  const sorted = values.toSorted((a, b) => a - b);
  const [min] = sorted;
  const max = sorted.at(-1);
  if (min === undefined || max === undefined) return null;
  const half = Math.floor(sorted.length / 2);
  const upper = sorted[half] ?? max;
  const lower = sorted.length % 2 === 1 ? upper : (sorted[half - 1] ?? min);
  return { median: tenths((lower + upper) / 2), min, max, runs: sorted.length };
}
