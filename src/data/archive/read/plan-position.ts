import {
  getCommandBytes,
  type ArchiveChain,
  type ChainSegment,
  type ChainPosition,
  selectSegmentsUpTo,
  type RecoveryWindow,
} from "../format/archive-chain.ts";
import { selectSegmentsAfter, getChainEnd } from "./plan-reading.ts";

/** A chain with its segments. If the index is damaged, they end early, and `damage` says why. */
export interface IndexedChain {
  chain: ArchiveChain;
  segments: readonly ChainSegment[];
  damage: string | null;
}

const sumBytes = (segments: readonly ChainSegment[]): number =>
  segments.reduce((sum, { start, end }) => sum + end - start, 0);

/** Returns the segments that have commands after `bytes`, and how many bytes of the first one precede them. */
export function selectRemainingSegments(
  segments: readonly ChainSegment[],
  bytes: number,
): { segments: readonly ChainSegment[]; skippedBytes: number } {
  let skippedBytes = bytes;
  for (const [index, { start, end }] of segments.entries()) {
    if (skippedBytes < end - start) return { segments: segments.slice(index), skippedBytes };
    skippedBytes -= end - start;
  }
  return { segments: [], skippedBytes: 0 };
}

/** Returns the first segment that does not continue the one before it, or undefined if there is no gap. */
export function findSegmentAfterGap(segments: readonly ChainSegment[]): ChainSegment | undefined {
  return segments.find(({ aof, start }, index) => {
    const previous = segments[index - 1];
    return start !== (previous?.aof === aof ? previous.end : 0);
  });
}

/**
 * Returns the times of a position (Unix ms). Within a chain, they are those of the last whole segment.
 *
 * @param isAtEnd true if no complete transaction follows
 * @param baseTime a time before which the base has all writes, if one is known. The first commands may have no timestamp.
 */
export function getPositionTimes(
  { chain, segments }: IndexedChain,
  bytes: number,
  isAtEnd: boolean,
  baseTime = Infinity,
): { completeUntil: number; lastWriteAt: number | null } {
  const remaining = isAtEnd ? 0 : selectRemainingSegments(segments, bytes).segments.length;
  const applied = segments.slice(0, segments.length - remaining);
  const second = applied.findLast(({ lastTime }) => lastTime !== null)?.lastTime ?? null;
  const lastWriteAt = second === null ? null : second * 1000;
  const end = getChainEnd(chain) ?? chain.from;
  const hasAll = isAtEnd && bytes === getCommandBytes(chain);
  if (hasAll) return { completeUntil: end, lastWriteAt };
  // A chain can start after its base, so `from` says nothing about a node that has only the base. That file has the data
  // from when its rewrite began, and the time at which the rewrite ended.
  const firstSecond = segments.find(({ firstTime }) => firstTime !== null)?.firstTime ?? Infinity;
  const time = Math.min(end, lastWriteAt ?? Math.min(chain.base.changedMs, firstSecond * 1000, baseTime));
  // The timestamps of a replica are late while it is behind its master.
  const delays = chain.delays.filter(({ from, until }) => from < time && time < (until ?? Infinity));
  return { completeUntil: Math.min(time, ...delays.map(({ from }) => from)), lastWriteAt };
}

/** Converts a position at the end of a chain to one in the next chain. Returns null if that does not contain it. */
export function convertPosition({ chain, bytes }: ChainPosition, next: IndexedChain): ChainPosition | null {
  const last = chain.segments.at(-1);
  const end = (last?.end ?? 0) - (getCommandBytes(chain) - bytes);
  const aof = last?.aof ?? chain.first;
  if (aof === null || end < 0 || next.damage !== null) return null;
  const { segments, skippedBytes } = selectSegmentsAfter(next.segments, { aof, end });
  const before = next.segments.findLast((segment) => segment.aof === aof);
  if (skippedBytes < 0 || (before !== undefined && before.end < end)) return null;
  return { chain: next.chain, bytes: sumBytes(next.segments) - sumBytes(segments) + skippedBytes };
}

/**
 * Returns the segments with the writes of a period, and the database that is selected at their start. An AOF selects a
 * database only when it changes, so without a recorded one, they start at the beginning of that AOF file.
 */
export function selectPeriodSegments(
  all: readonly ChainSegment[],
  { from, until }: RecoveryWindow,
): { segments: readonly ChainSegment[]; db: number | null } {
  const segments = selectSegmentsUpTo(all, until);
  const first = segments.findIndex(({ lastTime }) => lastTime !== null && lastTime * 1000 >= from);
  if (first === -1) return { segments: [], db: null };
  const start = segments.findLastIndex(
    (segment, index) =>
      index <= first && (index === 0 || segment.start === 0 || segments[index - 1]?.db !== undefined),
  );
  return { segments: segments.slice(start), db: segments[start - 1]?.db ?? null };
}
