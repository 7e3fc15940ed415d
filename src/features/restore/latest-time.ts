import { createRefusalError } from "../../base/errors.ts";
import { isFutureTimestamp } from "../../base/future-timestamp.ts";
import type { Reporter } from "../../base/reporter.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { formatArchiveTime, type ArchiveChain } from "../archive/archive-chain.ts";
import { formatLabeledWindow, listLabeledWindows } from "../archive/archive-origins.ts";
import { readAofChainCatalog, type AofChainCatalog } from "../archive/chain-store.ts";
import type { BackupRepository } from "../backup/catalog/backup-catalog.ts";
import {
  formatOriginName,
  selectRestoreCandidates,
  type BackupOwnerIdentity,
} from "../backup/catalog/backup-ownership.ts";
import { formatAge } from "../../terminal/text-format.ts";
import { tryIncludeHiddenBackups } from "../backup/store/backup-store.ts";

/**
 * Resolves `--to-time latest` to the last second that the archive can restore (Unix ms), and reports it.
 *
 * @throws {VedetteError} if there is no archive, or if its end or its cluster is uncertain
 */
export async function readArchiveEnd(
  { store: visible, owner }: BackupRepository,
  action: string,
  report: Reporter,
): Promise<number> {
  // A delete marker on the newest chain must not make an older time the latest.
  const store = await tryIncludeHiddenBackups(visible, ["chain-"], report);
  const catalog = await readAofChainCatalog(store, owner);
  const { name, until } = selectArchiveEnd(owner, catalog, `${action} from ${store.location}`);
  report(`the archive of ${name} ends at ${formatArchiveTime(until)} (${formatAge(owner.now - until)})`);
  const newestId = [...catalog.own, ...catalog.others].reduce((max, { id }) => (id > max ? id : max), "");
  const orphan = (await visible.listStems("chain-")).find((id) => id > newestId);
  // This is no refusal, because a chain that is being started has no manifest either.
  if (orphan !== undefined)
    report(`warning: ${orphan} has files but no manifest; it may hold later writes`, { level: "warn" });
  return Math.floor(until / 1000) * 1000;
}

/** Returns the last time range of the archive. Throws instead of choosing between clusters, or skipping a chain. */
export function selectArchiveEnd(
  owner: BackupOwnerIdentity,
  { own, others, unreadable }: Pick<AofChainCatalog, "own" | "others" | "unreadable">,
  action: string,
): { name: string; until: number } {
  const candidates = selectRestoreCandidates(owner, own, others);
  const chains = [...candidates, ...listPossiblePredecessors(owner, candidates, others)];
  const lastWindows = [
    ...new Map(listLabeledWindows(owner, chains).map((each) => [each.name, each])).values(),
  ];
  const [last] = lastWindows;
  const [skipped] = unreadable;
  if (skipped !== undefined)
    throw createRefusalError(
      `${action}: the end of the archive is unknown, because a chain cannot be read: ${skipped.reason}`,
      advise`${skipped.isNewerFormat ? "upgrade Vedette" : "repair that file"}, or pass a time from ${vedette`backup list`} to --to-time`,
    );
  if (last === undefined)
    throw createRefusalError(
      `${action}: ${formatOriginName(owner.source ?? owner)} has archived no time that can be restored`,
      advise`choose a backup from ${vedette`backup list`}`,
    );
  if (candidates.length === 0 || new Set(chains.map(formatOriginName)).size > 1)
    throw createRefusalError(
      `${action}: it is unclear which cluster's archive is meant`,
      `add --from-cluster with the name of one: ${lastWindows.map(formatLabeledWindow).join(", or ")}`,
    );
  if (isFutureTimestamp(last.until, owner.now))
    throw createRefusalError(
      `${action}: the archive ends in the future, at ${formatArchiveTime(last.until)}`,
      advise`check this host's clock, or pass a time from ${vedette`backup list`} to --to-time`,
    );
  return last;
}

/** Returns the chains of the clusters that this one may replace: those with its name, or that ended before it began. */
function listPossiblePredecessors(
  owner: BackupOwnerIdentity,
  candidates: readonly ArchiveChain[],
  others: readonly ArchiveChain[],
): ArchiveChain[] {
  if (owner.source !== undefined) return [];
  const start = Math.min(...candidates.map(({ from }) => from));
  const overlapping = new Set(others.filter(({ until }) => until > start).map(formatOriginName));
  return others.filter(
    (chain) => chain.cluster === owner.cluster || !overlapping.has(formatOriginName(chain)),
  );
}
