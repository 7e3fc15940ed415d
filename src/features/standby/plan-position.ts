// Where a node's data is in the source's archive, and which chain it must follow.
import type { SourceArchiveEnd, StandbyProgress } from "../../cluster/standby/standby-status.ts";
import {
  getCommandBytes,
  type ArchiveChain,
  type ChainPosition,
} from "../../data/archive/format/archive-chain.ts";
import { getChainEnd } from "../../data/archive/read/plan-reading.ts";
import { FIRST_OFFSET, parseStartOffset } from "./replication-id.ts";

/** A new archive entry counts as this much later than its time says, because the sites' clocks may differ, in ms. */
const MAX_CLOCK_SKEW_MS = 5 * 60_000;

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
