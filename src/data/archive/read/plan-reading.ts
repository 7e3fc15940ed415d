// Which chains to read: for a period's writes, and for an exact replay up to the present.
import {
  getLastArchivedFile,
  hasWholeSecond,
  type ArchiveChain,
  type RecoveryWindow,
  listChainRanges,
  withoutDamage,
  floorToSecond,
  getCommandBytes,
} from "../format/archive-chain.ts";
import { parseIncrementNumber } from "../../../redis/aof-manifest.ts";
import { isManifestContinuous } from "../format/chain-index.ts";

/** The seconds to read from one chain, up to and including `until` (Unix ms). */
export interface ChainPeriod extends RecoveryWindow {
  chain: ArchiveChain;
}

/** Returns the bytes of the position at a chain's end. No position is the end of a manifest that has a gap. */
export const getFinalBytes = (chain: ArchiveChain): number =>
  isManifestContinuous(chain) ? getCommandBytes(chain) : Infinity;

/** Divides a period among the chains, so that each second comes from one chain, although chains overlap. */
export function dividePeriod(chains: readonly ArchiveChain[], period: RecoveryWindow): ChainPeriod[] {
  const spans = chains.map((chain) => ({
    chain,
    from: floorToSecond(chain.from),
    until: floorToSecond(Math.min(chain.until, chain.damage?.from ?? Infinity)),
  }));
  const parts: ChainPeriod[] = [];
  for (let next = period.from; next <= period.until;) {
    // A chain lacks part of its first and its last second, so prefer one that began earlier and ends later.
    const [best] = spans
      .filter(({ from, until }) => until >= next && from <= Math.min(until, period.until))
      .toSorted((a, b) => Math.max(a.from, next - 1) - Math.max(b.from, next - 1) || b.until - a.until);
    if (best === undefined) break;
    const isContinued = spans.some(({ from, until }) => from < best.until && until > best.until);
    const from = Math.max(next, best.from);
    const until = Math.min(period.until, Math.max(from, best.until - (isContinued ? 1_000 : 0)));
    parts.push({ chain: best.chain, from, until });
    next = until + 1_000;
  }
  return parts;
}

/** Returns the shortest sequence of chains that has every write from before `from` (Unix ms) up to the chain `activeId`, or null. */
export function findReplayPath(
  chains: readonly ArchiveChain[],
  from: number,
  activeId: string,
): ArchiveChain[] | null {
  return (
    chains
      .filter((chain) => hasWholeSecond(chain, from - 1_000))
      .toSorted((a, b) => b.from - a.from)
      .map((chain) => followChains(chains, chain, activeId))
      .find((path) => path !== null) ?? null
  );
}

/** Returns `first` and the chains that continue it byte for byte, up to the chain `activeId`. Null if there is a gap. */
export function followChains(
  chains: readonly ArchiveChain[],
  first: ArchiveChain,
  activeId: string,
): ArchiveChain[] | null {
  const path = [first];
  for (let last = first; last.id !== activeId;) {
    const previous = last;
    const [next] = chains
      .filter((chain) => !path.includes(chain) && continuesChain(previous, chain))
      .toSorted((a, b) => Number(b.id === activeId) - Number(a.id === activeId) || b.until - a.until);
    if (next === undefined) return null;
    path.push((last = next));
  }
  return path;
}

/** Only the files of one server process can be joined, because each node's AOF has its own offsets. */
function continuesChain(previous: ArchiveChain, next: ArchiveChain): boolean {
  if (next.node !== previous.node || next.runId !== previous.runId || next.until < previous.until)
    return false;
  const lastFile = getLastArchivedFile(previous);
  const overlaps =
    next.first !== null &&
    lastFile !== null &&
    parseIncrementNumber(next.first) <= parseIncrementNumber(lastFile);
  return overlaps || previous.successor === next.id;
}

/** Returns the time before which a chain has all writes (Unix ms), or null while it is being created. The feeder finds any damage itself. */
export function getChainEnd(chain: ArchiveChain): number | null {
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

/** Returns the chain that continues `current` byte for byte on the way to `latest`, or null if only a reload leads there. */
export function findNextChain(
  chains: readonly ArchiveChain[],
  current: ArchiveChain,
  latest: ArchiveChain,
): ArchiveChain | null {
  return followChains(chains, current, latest.id)?.[1] ?? null;
}
