// Where a node's data is in the source's archive, and which chain it must follow.
import type { SourceArchiveEnd, StandbyProgress } from "../../cluster/standby/standby-status.ts";
import {
  getCommandBytes,
  listChainRanges,
  withoutDamage,
  type ArchiveChain,
  type ChainSegment,
} from "../../data/archive/format/archive-chain.ts";
import { followChains, selectSegmentsAfter } from "../../data/archive/read/plan-reading.ts";
import { FIRST_OFFSET, parseStartOffset } from "./replication-id.ts";

/** A chain with its segments. If the index is damaged, they end early, and `damage` says why. */
export interface IndexedChain {
  chain: ArchiveChain;
  segments: readonly ChainSegment[];
  damage: string | null;
}

/** A node has a chain's base, and `bytes` of its commands. */
export interface ChainPosition {
  chain: ArchiveChain;
  bytes: number;
}

/** A new archive entry counts as this much later than its time says, because the sites' clocks may differ, in ms. */
const MAX_CLOCK_SKEW_MS = 5 * 60_000;

const sumBytes = (segments: readonly ChainSegment[]): number =>
  segments.reduce((sum, { start, end }) => sum + end - start, 0);

/** Returns the time before which a chain has all writes (Unix ms), or null while it is being created. The feeder finds any damage itself. */
function getChainEnd(chain: ArchiveChain): number | null {
  return listChainRanges(withoutDamage(chain)).at(-1)?.until ?? null;
}

/** Returns the chain with the source's latest data. Of two that end together, that is the one which the source continues. */
export function selectLatestChain(chains: readonly ArchiveChain[]): ArchiveChain | null {
  const [latest = null] = chains
    .filter((chain) => getChainEnd(chain) !== null)
    .toSorted(
      (a, b) =>
        (getChainEnd(b) ?? 0) - (getChainEnd(a) ?? 0) ||
        Number(a.ended !== null) - Number(b.ended !== null) ||
        b.from - a.from,
    );
  return latest;
}

/**
 * Describes the end of the archive, and notes when it has changed.
 *
 * @param defaultIntervalMs applies to a source that does not record its interval
 */
export function toArchiveEnd(
  latest: ArchiveChain,
  previous: StandbyProgress | null,
  { now, defaultIntervalMs }: { now: number; defaultIntervalMs: number },
): SourceArchiveEnd {
  const mark = `${latest.id} ${getCommandBytes(latest)} ${latest.until}`;
  const seenAt = Math.min(now, latest.until + MAX_CLOCK_SKEW_MS);
  const isWatched = previous?.archive != null && now - previous.at < MAX_CLOCK_SKEW_MS;
  return {
    mark,
    until: getChainEnd(latest) ?? latest.from,
    changedAt: previous?.archive?.mark === mark ? previous.archive.changedAt : isWatched ? now : seenAt,
    intervalMs: latest.intervalMs ?? defaultIntervalMs,
    maxMemoryBytes: latest.maxMemoryBytes,
    evictionPolicy: latest.evictionPolicy,
    maxBacklogBytes: latest.maxBacklogBytes,
    isFinal: latest.isFinal === true && latest.ended === null,
  };
}

/** Returns the position of a node with this replication ID and offset, or null if no chain has it. */
export function locatePosition(
  chains: readonly ArchiveChain[],
  { replId, offset }: { replId: string; offset: number },
): ChainPosition | null {
  for (const chain of chains) {
    const start = parseStartOffset(chain, replId);
    if (start === null) continue;
    const bytes = offset - start;
    return offset >= FIRST_OFFSET && bytes >= 0 && bytes <= getCommandBytes(chain) ? { chain, bytes } : null;
  }
  return null;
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

/** Returns the chain that continues `current` byte for byte on the way to `latest`, or null if only a reload leads there. */
export function findNextChain(
  chains: readonly ArchiveChain[],
  current: ArchiveChain,
  latest: ArchiveChain,
): ArchiveChain | null {
  return followChains(chains, current, latest.id)?.[1] ?? null;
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
