import { isFutureTimestamp } from "../../../base/future-timestamp.ts";
import { DAY_MS } from "../../../base/units.ts";
import { listRecoveryWindows, type ArchiveChain, type RecoveryWindow } from "./archive-chain.ts";

/** A shorter archive says too little about its growth, in ms. */
const MIN_GROWTH_PERIOD_MS = 30_000;

/** How complete an archive is, and how fast it grows. Durations are in ms. */
export interface ArchiveSummary {
  retentionMs: number;
  /** The time in the last retention period that can be restored. */
  restorableMs: number;
  /** The time in that period that lies between two restorable ranges. */
  gapMs: number;
  /** The estimated growth, from the last day of the archive. Null if the archive is younger than 30 s. */
  bytesPerDay: number | null;
}

/** Summarizes the chains of one cluster. `now` is in Unix ms. */
export function summarizeArchive(
  all: readonly ArchiveChain[],
  retentionMs: number,
  now: number,
): ArchiveSummary {
  const chains = all.filter(({ until }) => !isFutureTimestamp(until, now));
  // A window includes its last second.
  const windows = listRecoveryWindows(chains).map(({ from, until }) => ({ from, until: until + 1_000 }));
  const sumSince = (since: number, ranges: readonly RecoveryWindow[]) =>
    ranges.reduce((sum, { from, until }) => sum + Math.max(0, until - Math.max(from, since)), 0);
  const whole = { from: windows[0]?.from ?? now, until: windows.at(-1)?.until ?? now };
  const restorableMs = sumSince(now - retentionMs, windows);
  const gapMs = sumSince(now - retentionMs, [whole]) - restorableMs;
  const since = Math.max(whole.from, whole.until - DAY_MS);
  const periodMs = sumSince(since, windows);
  const bytesPerDay = periodMs < MIN_GROWTH_PERIOD_MS ? null : estimateDailyBytes(chains, since, periodMs);
  return { retentionMs, restorableMs, gapMs, bytesPerDay };
}

/** Extrapolates the files that cover `periodMs` after `since` to one day, in which the archive stores at least one base. */
function estimateDailyBytes(chains: readonly ArchiveChain[], since: number, periodMs: number): number {
  const toDailyBytes = (files: readonly { bytes: number }[]) =>
    (files.reduce((sum, { bytes }) => sum + bytes, 0) * DAY_MS) / periodMs;
  const segments = chains
    .flatMap((chain) => chain.segments)
    .filter(({ lastTime }) => (lastTime ?? 0) * 1000 > since);
  // A manifest does not say when the paged segments were written, so assume a steady rate.
  const paged = chains.map((chain) => {
    const end = (chain.paged?.lastTime ?? 0) * 1000;
    const share = end > since ? Math.min(1, (end - since) / Math.max(1, end - chain.from)) : 0;
    return { bytes: share * (chain.paged?.bytes ?? 0) };
  });
  const bases = chains.filter(({ from }) => from > since).map(({ base }) => base);
  const newest = chains.toSorted((a, b) => a.from - b.from).at(-1);
  return Math.round(
    toDailyBytes([...paged, ...segments]) + Math.max(toDailyBytes(bases), newest?.base.bytes ?? 0),
  );
}
