import { isDeepStrictEqual } from "node:util";
import { describeError } from "../../../base/errors.ts";
import { mapConcurrently } from "../../../base/map-concurrently.ts";
import { getBackupStoreLocation } from "../../../config/topology.ts";
import type { Context } from "../../../engine/context.ts";
import type { BackupOrigin } from "../../../state/backup-origin.ts";
import { INCIDENTS_RECORD, recordIncident } from "../../../state/incident-record.ts";
import { NewerManifestError } from "../../catalog/backup-manifest.ts";
import type { BackupRepository } from "../../catalog/backup-catalog.ts";
import { isStoreError, isStoreOutage, type BackupStore } from "../../store/backup-store.ts";
import { countSegments, isSegmentFile, type ArchiveChain } from "../format/archive-chain.ts";
import { withArchiveLock } from "../write/archive-run.ts";
import {
  listChainFiles,
  readAofChainManifest,
  writeAofChainManifest,
  type AofChainCatalog,
} from "../format/chain-store.ts";
import { checkChain, type ChainCheckOptions } from "./check-chain.ts";
import { withRecordedDelays } from "../write/extend-chain.ts";
import { listDamageReports, toDamageIncident, type DamageReport } from "./damage-decision.ts";

/**
 * The number of chains that are listed at the same time, which share one pass over a directory. Without `maxSegments`, only
 * this number limits the memory.
 */
const CHAIN_CONCURRENCY = { limited: 32, unlimited: 8 };

export interface ArchiveCheckOptions extends ChainCheckOptions {
  /** Limits the cost: only the newest chains are checked, until they have this many segments. */
  maxSegments?: number;
}

/** The result of comparing an archive with its store. */
export interface ArchiveCheck {
  /** All chains, oldest first. One that was not checked has the damage that an earlier check has recorded. */
  chains: ArchiveChain[];
  damage: DamageReport[];
  /** The chains that were not compared with the store, and the store's error, or null if they exceed `maxSegments`. */
  unchecked: { chain: string; reason: string | null }[];
}

/**
 * Compares the owner's chains with the store. Changes nothing.
 *
 * @throws if the store is unreachable or throttles
 */
export async function checkArchive(
  { store, owner }: BackupRepository,
  catalog: AofChainCatalog,
  options: ArchiveCheckOptions,
): Promise<ArchiveCheck> {
  const unchecked: ArchiveCheck["unchecked"] = [];
  const skipIfRefused = (chain: string, error: unknown): void => {
    if (!isStoreError(error) || isStoreOutage(error)) throw error;
    unchecked.push({ chain, reason: describeError(error) });
  };
  let budget = options.maxSegments ?? Infinity;
  const newestFirst = catalog.own.toSorted((a, b) => b.until - a.until);
  const listings = CHAIN_CONCURRENCY[budget === Infinity ? "unlimited" : "limited"];
  const concurrency = options.depth === "listing" ? listings : 1;
  const chains = await mapConcurrently(newestFirst, concurrency, async (chain) => {
    if (budget <= 0) {
      unchecked.push({ chain: chain.id, reason: null });
      return chain;
    }
    budget -= countSegments(chain);
    return checkChain(store, chain, options).catch(
      (error: unknown) => (skipIfRefused(chain.id, error), chain),
    );
  });
  chains.reverse();
  const damage = listDamageReports(chains);
  for (const id of listIdsWithoutManifest(catalog, (owner.source ?? owner).origin))
    damage.push(
      ...((await checkManifest(store, id).catch((error: unknown) => skipIfRefused(id, error))) ?? []),
    );
  return { chains, damage, unchecked };
}

/** Returns the IDs of a cluster's chains whose manifest was not read. Only such a chain's ID shows its owner. */
export function listIdsWithoutManifest(
  { ids, own, others }: AofChainCatalog,
  origin: BackupOrigin | null,
): string[] {
  const known = new Set([...own, ...others].map(({ id }) => id));
  return origin === null
    ? []
    : ids.filter((id) => !known.has(id) && id.includes(`-${origin.id.slice(0, 8)}`));
}

/**
 * Reports a manifest that is corrupted, or missing or replaced although the chain has segments. A new chain stores its base first.
 *
 * @throws if the store is unreachable or throttles
 */
export async function checkManifest(store: BackupStore, id: string): Promise<DamageReport[]> {
  const file = `${id}.json`;
  const report = (problem: string): DamageReport[] => [
    {
      chain: id,
      file,
      message: `${file} ${problem}, so its chain cannot restore any time; its files (${id}.*) stay until you delete them`,
      restorableUntil: null,
    },
  ];
  try {
    if ((await readAofChainManifest(store, id)) !== null) return [];
  } catch (error) {
    if (isStoreOutage(error)) throw error;
    if (isStoreError(error) || error instanceof NewerManifestError) return [];
    return report("is corrupted");
  }
  const listing = await listChainFiles(store, id);
  const hasSegments = [...listing.keys()].some((name) => isSegmentFile(id, name));
  if (!hasSegments || (await store.isListingComplete?.()) === false) return [];
  if (!listing.has(file)) return report("is missing");
  // The chain may have started since the first read.
  return (await readAofChainManifest(store, id)) === null ? report("describes another chain") : [];
}

/**
 * Records what a check of the cluster's own archive has found: an incident for each damaged file, and the damage in the chain's
 * manifest. That ends an active chain, so that the next run starts one from before the damage. Does nothing for another store or
 * cluster.
 *
 * @param before the chains as they were read for the check
 */
export async function recordArchiveDamage(
  { ctx, store, owner }: BackupRepository & { ctx: Context },
  before: readonly ArchiveChain[],
  { chains, damage }: ArchiveCheck,
  signal: AbortSignal,
): Promise<void> {
  if (owner.origin === null || owner.source !== undefined) return;
  if (store.location !== getBackupStoreLocation(ctx.topology)) return;
  const now = ctx.clock.now();
  // An expired chain may be half deleted, and an imported cluster may still be writing its own.
  const isExempt = ({ until, origin }: ArchiveChain): boolean =>
    until < now - ctx.topology.backup.archiveRetentionMs || origin?.id !== owner.origin?.id;
  const exempt = new Set(chains.filter(isExempt).map(({ id }) => id));
  const reports = damage.filter(({ chain }) => !exempt.has(chain));
  const event = { kind: "archive-damage", by: "vedette backup archive" } as const;
  for (const report of reports) {
    const incidents = (await ctx.runtime.store.read(INCIDENTS_RECORD)) ?? [];
    await recordIncident(ctx.runtime.store, toDamageIncident(report, { before, incidents, now }), event);
  }
  const changed = chains.filter(
    ({ id, damage: found }) =>
      !exempt.has(id) && !isDeepStrictEqual(found, before.find((each) => each.id === id)?.damage),
  );
  if (changed.length === 0) return;
  await withArchiveLock(ctx, signal, async () => {
    for (const { id, damage: found } of changed) {
      const chain = await readAofChainManifest(store, id);
      if (chain === null) continue;
      const isEnding = chain.ended === null && found !== undefined;
      const { delays } = isEnding ? await withRecordedDelays({ ctx }, chain, chain.until) : chain;
      const ended = isEnding ? `${found.file} is damaged` : chain.ended;
      await writeAofChainManifest(store, { ...chain, delays, damage: found, ended });
    }
  });
}

/** The result of a check in `--json` output. */
export interface ArchiveCheckJson {
  /** The damaged chains. */
  archiveDamage: (Omit<DamageReport, "restorableUntil"> & {
    /** The last time that the chain can restore. */
    restorableUntil: string | null;
  })[];
  /**
   * The chains that were not compared with the store. `reason` is the store's error, or null for an old chain of a
   * large archive.
   */
  uncheckedChains: ArchiveCheck["unchecked"];
}

/** Returns the fields of `backup list --json` and `backup verify --json` that describe a check. */
export function toArchiveCheckJson({ damage, unchecked }: ArchiveCheck): ArchiveCheckJson {
  return {
    archiveDamage: damage.map(({ restorableUntil, ...report }) => ({
      ...report,
      restorableUntil: restorableUntil === null ? null : new Date(restorableUntil).toISOString(),
    })),
    uncheckedChains: unchecked,
  };
}
