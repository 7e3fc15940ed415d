import { describeError } from "../../../base/errors.ts";
import { formatAdvice } from "../../../base/program-name.ts";
import { vedette } from "../../../base/remedy.ts";
import { formatArchiveTime, type ArchiveChain } from "../format/archive-chain.ts";
import { findLastIntactTime } from "../check/damage-decision.ts";
import { FLUSH_SEARCH_MS } from "./flush-search.ts";
import { rebuildAofBeforeFlush, type BackupDownloadOptions } from "./rebuild-aof.ts";
import { formatOriginName } from "../../catalog/backup-ownership.ts";
import { isStoreOutage } from "../../store/backup-store.ts";
import type { BackupRepository } from "../../catalog/backup-catalog.ts";

/**
 * Implements `--before-flush`: builds an AOF directory that ends before the first flush after `time` (Unix ms), and returns
 * its path. Returns null without that option, or if the archive has no such flush.
 *
 * @param covering the best chain for `time`, if there is one
 */
export async function rebuildBeforeNextFlush(
  request: BackupDownloadOptions & BackupRepository,
  chains: readonly ArchiveChain[],
  covering: ArchiveChain | undefined,
  time: number,
): Promise<string | null> {
  const { ctx, owner, signal, beforeFlushOf } = request;
  if (beforeFlushOf === undefined) return null;
  const { origin } = covering ?? owner.source ?? owner;
  const later = chains
    .filter((chain) => chain.origin?.id === origin?.id && chain.until > time)
    .toSorted((a, b) => a.from - b.from)
    .map((chain) => ({
      chain,
      until: chain.damage ? (findLastIntactTime(chain, chain.damage) ?? 0) : chain.until,
    }));
  // A flush that the supervisor has observed is near, which saves the download of the later segments.
  const near = later
    .filter(({ chain, until }) => chain.id === covering?.id && until > time + FLUSH_SEARCH_MS)
    .map(({ chain }) => ({ chain, until: time + FLUSH_SEARCH_MS }));
  for (const { chain, until } of [...near, ...later]) {
    ctx.report(
      `searching archive chain ${chain.id} (from ${chain.node} of ${formatOriginName(chain)}) for the flush`,
    );
    try {
      const path = await rebuildAofBeforeFlush(request, chain, { from: time, until }, beforeFlushOf);
      if (path !== null) return path;
    } catch (error) {
      signal.throwIfAborted();
      if (isStoreOutage(error)) throw error;
      ctx.report(`warning: ${describeError(error)}`, { level: "warn" });
    }
  }
  ctx.report(
    `warning: found no flush in the archive after ${formatArchiveTime(time)}, so the restore uses that time; if the flush is recent, run ${formatAdvice(vedette`backup archive`)} and try again`,
    { level: "warn" },
  );
  return null;
}
