import {
  getCommandBytes,
  type ArchiveChain,
  type ChainSegment,
  type ChainPosition,
  selectSegmentsUpTo,
  type RecoveryWindow,
  getLastArchivedFile,
} from "../format/archive-chain.ts";
import { getChainEnd } from "./plan-reading.ts";
import type { ChainIndex } from "../format/chain-index.ts";
import { parseIncrementNumber } from "../../../redis/aof-manifest.ts";

/** A chain with all of its segments. */
export interface IndexedChain extends ChainIndex {
  chain: ArchiveChain;
}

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

/**
 * Returns the times of a position (Unix ms). Within a chain, they are those of the last whole segment.
 *
 * @param isAtEnd true if no complete transaction follows
 * @param baseTime a time before which the base has all writes, if one is known. The first commands may have no timestamp.
 */
export function getPositionTimes(
  { chain, segments, problem }: IndexedChain,
  bytes: number,
  isAtEnd: boolean,
  baseTime = Infinity,
): { completeUntil: number; lastWriteAt: number | null } {
  const remaining = isAtEnd ? 0 : selectRemainingSegments(segments, bytes).segments.length;
  const applied = segments.slice(0, segments.length - remaining);
  const second = applied.findLast(({ lastTime }) => lastTime !== null)?.lastTime ?? null;
  const lastWriteAt = second === null ? null : second * 1000;
  const end = getChainEnd(chain) ?? chain.from;
  const hasAll = isAtEnd && bytes === getCommandBytes(chain) && problem?.problem !== "order";
  if (hasAll) return { completeUntil: end, lastWriteAt };
  // A chain can start after its base, so `from` says nothing about a node that has only the base. That file has the data
  // from when its rewrite began, and the time at which the rewrite ended.
  const firstSecond = segments.find(({ firstTime }) => firstTime !== null)?.firstTime ?? Infinity;
  const time = Math.min(end, lastWriteAt ?? Math.min(chain.base.changedMs, firstSecond * 1000, baseTime));
  // The timestamps of a replica are late while it is behind its master.
  const delays = chain.delays.filter(({ from, until }) => from < time && time < (until ?? Infinity));
  return { completeUntil: Math.min(time, ...delays.map(({ from }) => from)), lastWriteAt };
}

/**
 * Converts a position at the end of a chain to one in the chain that continues it. Both have the same AOF files, so they may
 * overlap. Returns null if the next chain ends before the position.
 */
export function convertPosition({ chain, bytes }: ChainPosition, next: IndexedChain): ChainPosition | null {
  const file = parseIncrementNumber(getLastArchivedFile(chain) ?? "");
  const offset = (chain.segments.at(-1)?.end ?? 0) - (getCommandBytes(chain) - bytes);
  const nextFile = parseIncrementNumber(next.segments.at(-1)?.aof ?? next.chain.first ?? "");
  const isBehind = nextFile < file || (nextFile === file && (next.segments.at(-1)?.end ?? 0) < offset);
  const shared = next.segments.filter(({ aof }) => parseIncrementNumber(aof) === file);
  if (offset < 0 || isBehind || (shared.at(-1)?.end ?? offset) < offset) return null;
  const segments = next.segments.filter(({ aof }) => parseIncrementNumber(aof) < file);
  return { chain: next.chain, bytes: getCommandBytes({ segments }) + (shared.length > 0 ? offset : 0) };
}

/**
 * Returns a position before the writes of a period, and the database that is selected there. An AOF selects a database only
 * when it changes, so without a recorded one, the position is the beginning of that AOF file.
 */
export function findPeriodStart(
  { chain, segments: all }: IndexedChain,
  { from, until }: RecoveryWindow,
): ChainPosition & { db: number | null } {
  const segments = selectSegmentsUpTo(all, until);
  const first = segments.findIndex(({ lastTime }) => lastTime !== null && lastTime * 1000 >= from);
  const start = segments.findLastIndex(
    (segment, index) =>
      index <= first && (index === 0 || segment.start === 0 || segments[index - 1]?.db !== undefined),
  );
  const earlier = first === -1 ? segments : segments.slice(0, start);
  return { chain, bytes: getCommandBytes({ segments: earlier }), db: earlier.at(-1)?.db ?? null };
}
