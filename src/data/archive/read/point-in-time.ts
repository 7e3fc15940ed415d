import { createRefusalError, VedetteError, describeError } from "../../../base/errors.ts";
import { advise, vedette, type Advice } from "../../../base/remedy.ts";
import { formatAdvice } from "../../../base/program-name.ts";
import { hasWholeSecond, withoutDamage, formatWindow, type ArchiveChain } from "../format/archive-chain.ts";
import {
  adviseOnArchiveTime,
  findOverlappingImportWarning,
  selectChainsForTime,
} from "../format/archive-origins.ts";
import { listChainFiles, readAofChainCatalog, type AofChainCatalog } from "../format/chain-store.ts";
import { matchesListing } from "../check/damage-decision.ts";
import { rebuildBeforeNextFlush } from "./before-flush.ts";
import { rebuildAofDirectory, type BackupDownloadOptions } from "./rebuild-aof.ts";
import {
  formatOriginName,
  selectRestoreCandidates,
  type OriginLabel,
} from "../../catalog/backup-ownership.ts";
import { isStoreOutage, tryIncludeHiddenBackups, type BackupStore } from "../../store/backup-store.ts";
import type { BackupRepository } from "../../catalog/backup-catalog.ts";

/** A request for the data of `owner` at a point in time. */
export type PointInTimeRequest = BackupDownloadOptions & BackupRepository;

/**
 * Selects a chain that has `time` (Unix ms), and builds an AOF directory from it.
 *
 * @returns its path, the view of the store that has the chain, and the advice for choosing another time
 */
export async function rebuildAofAtTime(
  request: PointInTimeRequest,
  time: number,
): Promise<{ path: string; store: BackupStore; archivedBy: OriginLabel | undefined; next: Advice }> {
  const { owner, action } = request;
  const { store, catalog } = await readChainsForTime(request, time);
  const chains = selectRestoreCandidates(owner, catalog.own, catalog.others);
  // A chain with recorded damage comes last. Its failure names the file, unless the file is back.
  const intact = selectChainsForTime(owner, chains, time);
  const covering = intact.length > 0 ? intact : selectChainsForTime(owner, chains.map(withoutDamage), time);
  const next = adviseOnArchiveTime(owner, { restorable: chains, others: catalog.others }, time);
  // The time range and the owner of such a chain are unknown.
  const inNewerFormat = catalog.unreadable.find(({ isNewerFormat }) => isNewerFormat);
  if (inNewerFormat !== undefined) {
    const problem = `a chain in ${store.location} that may cover the requested time cannot be read: ${inNewerFormat.reason}`;
    if (covering.length === 0)
      throw createRefusalError(
        `${action}: ${problem}`,
        advise`upgrade Vedette to the version that wrote it, or choose a time or a backup from ${vedette`backup list`}`,
      );
    request.ctx.report(`warning: ${problem}; using another chain that covers it`, { level: "warn" });
  }
  const beforeFlush = await rebuildBeforeNextFlush({ ...request, store }, chains, covering[0], time);
  if (beforeFlush === null && covering.length === 0) {
    const problem =
      chains.length === 0
        ? `${store.location} has no AOF archive of ${owner.source === undefined ? "this cluster" : formatOriginName(owner.source)}`
        : `the archive in ${store.location} does not cover the requested time`;
    const [unreadable] = catalog.unreadable;
    const detail = unreadable === undefined ? "" : `; a chain cannot be read: ${unreadable.reason}`;
    throw new VedetteError(`${action}: ${problem}${detail}`, { next });
  }
  const warning = findOverlappingImportWarning(owner, chains, time);
  if (warning !== null) request.ctx.report(`warning: ${formatAdvice(warning)}`, { level: "warn" });
  const path = beforeFlush ?? (await rebuildFromFirstUsableChain({ ...request, store }, covering, time));
  return { path, store, archivedBy: covering[0], next };
}

/** Reads the chains. Includes the files behind delete markers only if it must, because that needs more permissions. */
async function readChainsForTime(
  { ctx, store, owner }: PointInTimeRequest,
  time: number,
): Promise<{ store: BackupStore; catalog: AofChainCatalog }> {
  const catalog = await readAofChainCatalog(store, owner);
  if (store.includeHidden === undefined) return { store, catalog };
  const [best] = selectChainsForTime(
    owner,
    selectRestoreCandidates(owner, catalog.own, catalog.others),
    time,
  );
  if (best !== undefined && matchesListing(best, await listChainFiles(store, best.id)))
    return { store, catalog };
  const view = await tryIncludeHiddenBackups(store, ["chain-"], ctx.report);
  return { store: view, catalog: await readAofChainCatalog(view, owner) };
}

/**
 * Tries each chain in turn and returns the path of the first successful rebuild, so that a damaged or forged
 * chain cannot mask an intact one that covers the same time.
 */
async function rebuildFromFirstUsableChain(
  request: PointInTimeRequest,
  chains: readonly ArchiveChain[],
  time: number,
): Promise<string> {
  const { ctx, signal } = request;
  let firstError: unknown = null;
  for (const chain of chains) {
    ctx.report(`reading archive chain ${chain.id} (from ${chain.node} of ${formatOriginName(chain)})`);
    const unobserved = chain.unobserved.find(({ from, until }) => from <= time && time <= until);
    if (unobserved !== undefined)
      ctx.report(
        `warning: no supervisor observed ${chain.node} from ${formatWindow(unobserved)}; if it was behind its master, the restored data is older than the requested time`,
        { level: "warn" },
      );
    try {
      const path = await rebuildAofDirectory(request, chain, time);
      if (!hasWholeSecond(chain, time))
        ctx.report(
          "this chain ends within the requested second, so the data may lack the rest of that second",
        );
      return path;
    } catch (error) {
      signal.throwIfAborted();
      // Another chain may have less of that second, and a store's error says nothing about this one.
      if (isStoreOutage(error)) throw error;
      firstError ??= error;
      if (chain !== chains.at(-1))
        ctx.report(`${describeError(error)}; trying another archive chain that covers the requested time`);
    }
  }
  throw firstError;
}
