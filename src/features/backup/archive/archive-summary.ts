import { isFutureTimestamp } from "../../../base/future-timestamp.ts";
import { DAY_MS } from "../../../base/units.ts";
import { listRecoveryWindows, type ArchiveChain } from "./archive-chain.ts";

/** A shorter archive says too little about its growth, in ms. */
const MIN_GROWTH_PERIOD_MS = 30_000;

/** How complete an archive is, and how fast it grows. Durations are in ms. */
export interface ArchiveSummary {
  retentionMs: number;
  /** The time in the last retention period that can be restored. */
  restorableMs: number;
  /** The time in that period that lies between two restorable ranges. */
  gapMs: number;
  /** The stored bytes per day, from the last day of the archive; null if it is too short. */
  bytesPerDay: number | null;
}

/** Summarizes the chains of one cluster. `now` is in Unix ms. */
export function summarizeArchive(
  all: readonly ArchiveChain[],
  retentionMs: number,
  now: number,
): ArchiveSummary {
  const chains = all.filter(({ until }) => !isFutureTimestamp(until, now));
  const windows = listRecoveryWindows(chains);
  const clip = (from: number, until: number) => Math.max(0, until - Math.max(from, now - retentionMs));
  const restorableMs = windows.reduce((sum, { from, until }) => sum + clip(from, until), 0);
  const [start, end] = [windows[0]?.from ?? now, windows.at(-1)?.until ?? now];
  const since = Math.max(start, end - DAY_MS);
  const bytesPerDay = end - since < MIN_GROWTH_PERIOD_MS ? null : estimateDailyBytes(chains, since, end);
  return { retentionMs, restorableMs, gapMs: clip(start, end) - restorableMs, bytesPerDay };
}

/** Extrapolates the files that were stored in a period to one day, in which the archive stores at least one base. */
function estimateDailyBytes(chains: readonly ArchiveChain[], since: number, until: number): number {
  const toDailyBytes = (files: readonly { bytes: number }[]) =>
    (files.reduce((sum, { bytes }) => sum + bytes, 0) * DAY_MS) / (until - since);
  const segments = chains
    .flatMap((chain) => chain.segments)
    .filter(({ lastTime }) => (lastTime ?? 0) * 1000 > since);
  const bases = chains.filter(({ from }) => from > since).map(({ base }) => base);
  const newest = chains.toSorted((a, b) => a.from - b.from).at(-1);
  return Math.round(toDailyBytes(segments) + Math.max(toDailyBytes(bases), newest?.base.bytes ?? 0));
}
