import { createRefusalError } from "../../../base/errors.ts";
import { isFutureTimestamp } from "../../../base/future-timestamp.ts";
import type { Reporter } from "../../../base/reporter.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import type { AofArchiveState } from "../../../state/state-records.ts";
import { checkManifest, listIdsWithoutManifest } from "../check/check-archive.ts";
import {
  findLastRestorableSecond,
  formatArchiveTime,
  withoutDamage,
  type ArchiveChain,
} from "../format/archive-chain.ts";
import { formatLabeledWindow, listLabeledWindows } from "../format/archive-origins.ts";
import {
  listChainFiles,
  readAofChainCatalog,
  readAofChainManifest,
  type AofChainCatalog,
} from "../format/chain-store.ts";
import { getLastStoredTime, isManifestOutdated } from "../check/damage-decision.ts";
import type { BackupRepository } from "../../catalog/backup-catalog.ts";
import {
  formatOriginName,
  selectRestoreCandidates,
  type BackupOwnerIdentity,
} from "../../catalog/backup-ownership.ts";
import { DAY_MS } from "../../../base/units.ts";
import { formatAge } from "../../../base/durations.ts";
import { DamagedBackupError } from "../../store/checked-download.ts";
import { formatTimestampedId } from "../../catalog/backup-manifest.ts";
import { tryIncludeHiddenBackups } from "../../store/backup-store.ts";
import { readTakeoverRelations } from "../takeover/takeover-store.ts";

/**
 * Resolves `--to-time latest` to the last second that the archive can restore (Unix ms), and reports it.
 *
 * @param position the cluster's record of its archive, read before this call
 * @throws {VedetteError} if there is no archive, or if its end or its cluster is uncertain
 */
export async function readArchiveEnd(
  { store: visible, owner }: BackupRepository,
  action: string,
  report: Reporter,
  position: Pick<AofArchiveState, "location" | "chain" | "restorableUntil"> | null = null,
): Promise<number> {
  // A delete marker on the newest chain must not make an older time the latest.
  const store = await tryIncludeHiddenBackups(visible, ["chain-"], report);
  const catalog = await readAofChainCatalog(store, owner);
  // The two clusters of a takeover are both known, so neither can be mistaken for the other's empty replacement. Nor can
  // an original be mistaken for that of its copy.
  const isRelated = await readTakeoverRelations(store, formatOriginName(owner));
  const others = catalog.others.filter(
    (chain) => !isRelated(formatOriginName(chain)) && (chain.origin?.copyOf ?? null) !== owner.origin?.id,
  );
  const { name, until, newest } = selectArchiveEnd(
    owner,
    { ...catalog, others },
    `${action} from ${store.location}`,
  );
  const listing = await listChainFiles(store, newest.id);
  for (const id of listIdsWithoutManifest(catalog, newest.origin)) {
    // An ID has the chain's start, which can precede that of the chain that it replaces.
    if (id < newest.id && getLastStoredTime(await listChainFiles(store, id)) <= getLastStoredTime(listing))
      continue;
    for (const { message } of await checkManifest(store, id))
      throw new DamagedBackupError(
        `${action}: the newest chain in ${store.location} is damaged: ${message}`,
        {
          next: advise`put the file back if you have a copy; ${vedette`restore --to-time ${formatArchiveTime(until)}`} uses the previous chain`,
        },
      );
  }
  const isRecordNewer =
    owner.source === undefined &&
    position?.location === store.location &&
    (position.restorableUntil ?? 0) > until;
  for (const id of [newest.successor, isRecordNewer ? position.chain : null])
    if (typeof id === "string" && (await readAofChainManifest(store, id)) === null)
      throw new DamagedBackupError(`${action}: cannot find the newer chain ${id} in ${store.location}`, {
        next: `put its files back if you have a copy, or replace latest with ${formatArchiveTime(until)} to use the older data`,
      });
  // An active chain may have grown since its manifest was read.
  if (
    isManifestOutdated(newest, listing) &&
    isManifestOutdated((await readAofChainManifest(store, newest.id)) ?? newest, listing)
  )
    throw new DamagedBackupError(
      `${action}: ${newest.id}.json in ${store.location} is an earlier version, which lacks the newest segments of its chain`,
      {
        next: advise`put the newest version back if you have it; ${vedette`restore --to-time ${formatArchiveTime(until)}`} uses the segments that it lists`,
      },
    );
  if (newest.ended !== null)
    report(
      `warning: ${newest.id} was closed, but the store has no later chain; if that one was deleted, the cluster had later writes`,
      { level: "warn" },
    );
  report(`the archive of ${name} ends at ${formatArchiveTime(until)} (${formatAge(owner.now - until)} ago)`);
  return until;
}

/** Returns the last second of the archive, and its newest chain. Throws instead of choosing between clusters, or skipping a chain. */
export function selectArchiveEnd(
  owner: BackupOwnerIdentity,
  { own, others, unreadable }: Pick<AofChainCatalog, "own" | "others" | "unreadable">,
  action: string,
): { name: string; until: number; newest: ArchiveChain } {
  const candidates = selectRestoreCandidates(owner, own, others);
  // Damage must fail the restore, which then names the file, instead of making an older time the latest.
  const chains = [...candidates, ...listPossiblePredecessors(owner, candidates, others)].map(withoutDamage);
  const until = findLastRestorableSecond(chains);
  const newest = chains.toSorted((a, b) => a.until - b.until).at(-1);
  // An ID has the chain's start in local time, and a chain lasts about a day.
  const earliestId = newest === undefined ? "" : formatTimestampedId("chain", newest.until - 3 * DAY_MS, 1);
  const skipped = unreadable.find(({ id }) => id > earliestId);
  if (skipped !== undefined)
    throw createRefusalError(
      `${action}: the end of the archive is unknown, because a chain cannot be read: ${skipped.reason}`,
      advise`${skipped.isNewerFormat ? "upgrade Vedette" : "repair that file"}, or pass a time from ${vedette`backup list`} to --to-time`,
    );
  if (until === null || newest === undefined)
    throw createRefusalError(
      `${action}: ${formatOriginName(owner.source ?? owner)} has archived no time that can be restored`,
      advise`choose a backup from ${vedette`backup list`}`,
    );
  if (candidates.length === 0 || new Set(chains.map(formatOriginName)).size > 1)
    throw createRefusalError(
      `${action}: it is unclear which cluster's archive is meant`,
      adviseOnAmbiguousArchive(owner, chains),
    );
  if (isFutureTimestamp(until, owner.now))
    throw createRefusalError(
      `${action}: the archive ends in the future, at ${formatArchiveTime(until)}`,
      advise`check this host's clock, or pass a time from ${vedette`backup list`} to --to-time`,
    );
  return { name: formatOriginName(newest), until, newest };
}

/** Advises how to select each cluster's archive. `--from-cluster` refuses this cluster's own name, so that one gets a time. */
function adviseOnAmbiguousArchive(owner: BackupOwnerIdentity, chains: readonly ArchiveChain[]): string {
  const windows = [...new Map(listLabeledWindows(owner, chains).map((each) => [each.name, each])).values()];
  const own = windows.find(({ relation }) => relation === "this cluster");
  const others = windows.filter((window) => window !== own).map(formatLabeledWindow);
  return [
    ...(others.length === 0 ? [] : [`add --from-cluster with the name of one: ${others.join(", or ")}`]),
    ...(own === undefined
      ? []
      : [`for this cluster's own data, pass --to-time ${formatArchiveTime(own.until)}`]),
  ].join("; ");
}

/** Returns the chains of the clusters that this one may replace: the earlier ones with its name, or that ended before it began. */
function listPossiblePredecessors(
  owner: BackupOwnerIdentity,
  candidates: readonly ArchiveChain[],
  others: readonly ArchiveChain[],
): ArchiveChain[] {
  if (owner.source !== undefined) return [];
  const start = Math.min(...candidates.map(({ from }) => from));
  const overlapping = new Set(others.filter(({ until }) => until > start).map(formatOriginName));
  const earlier = new Set(others.filter(({ from }) => from <= start).map(formatOriginName));
  return others.filter((chain) =>
    chain.cluster === owner.cluster
      ? earlier.has(formatOriginName(chain))
      : !overlapping.has(formatOriginName(chain)),
  );
}
