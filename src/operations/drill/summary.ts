import type { DrillRun } from "./record.ts";

/** A figure over several runs. */
export interface Range {
  median: number;
  min: number;
  max: number;
  /** Runs that have it. */
  runs: number;
}

/** `id` is for programs, `name` for screens and reports; `of` gives null for what did not happen. */
const figure = <Id extends string>(id: Id, name: string, of: (run: DrillRun) => number | null) => ({ id, name, of });

/** What is told of every run. */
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
  return { median: Math.round(((lower + upper) / 2) * 10) / 10, min, max, runs: sorted.length };
}
