import { describeError } from "../../base/errors.ts";
import type { Context } from "../../engine/context.ts";
import type { ArchiveChain } from "../../data/archive/format/archive-chain.ts";
import { readAofChainCatalog, type AofChainCatalog } from "../../data/archive/format/chain-store.ts";
import {
  checkArchive,
  recordArchiveDamage,
  type ArchiveCheck,
  type ArchiveCheckOptions,
} from "../../data/archive/check/check-archive.ts";
import { checkChain } from "../../data/archive/check/check-chain.ts";
import type { BackupRepository } from "../../data/catalog/backup-catalog.ts";
import type { BackupStore } from "../../data/store/backup-store.ts";

/** The limit for a check that is only part of a command. A bucket lists 1,000 files per request. */
export const MAX_LISTED_SEGMENTS = 100_000;

/** Checks the chains in `catalog.own` for a command, and records the damage in the cluster's own. */
export async function checkArchiveForCommand(
  repository: BackupRepository & { ctx: Context },
  catalog: AofChainCatalog,
  options: ArchiveCheckOptions,
): Promise<ArchiveCheck> {
  const check = await checkArchive(repository, catalog, options);
  // The credentials may only allow reading, and the supervisor's next check finds the same.
  await recordArchiveDamage(repository, catalog.own, check, options.signal).catch((error: unknown) => {
    options.signal.throwIfAborted();
    repository.ctx.report(
      `warning: could not record the result of checking the archive: ${describeError(error)}`,
    );
  });
  return check;
}

/** The chains in a store, as `vedette backup list` shows them. */
export interface ListedArchive extends Pick<AofChainCatalog, "own" | "others" | "unreadable"> {
  /** The owner's chains that restore more with the files behind delete markers. */
  hidden: ArchiveChain[];
  check: ArchiveCheck;
}

/**
 * Reads and checks the chains of all clusters, or only of the one that `--from-cluster` has selected.
 *
 * @param view the store, or its view from `includeHidden`
 */
export async function listArchive(
  repository: BackupRepository & { ctx: Context },
  view: BackupStore,
): Promise<ListedArchive> {
  const { owner } = repository;
  // Nothing needs cleaning up, so a signal can end the process.
  const options = {
    depth: "listing",
    maxSegments: MAX_LISTED_SEGMENTS,
    signal: new AbortController().signal,
  } as const;
  const catalog = await readAofChainCatalog(view, owner);
  const all = [...catalog.own, ...(owner.source === undefined ? catalog.others : [])];
  const hidden = all.filter(({ id }) => view.isHidden?.(`${id}.json`) === true);
  const visible = all.filter((chain) => !hidden.includes(chain));
  const check = await checkArchiveForCommand(
    repository,
    { ...catalog, own: visible, others: [...hidden, ...catalog.others] },
    options,
  );
  for (const chain of check.chains)
    if (view !== repository.store && chain.damage?.problem === "missing") {
      const withHidden = await checkChain(view, chain, options);
      if (withHidden.damage?.file !== chain.damage.file) hidden.push(withHidden);
    }
  const isOwn = (chain: ArchiveChain): boolean => catalog.own.some(({ id }) => id === chain.id);
  return {
    own: check.chains.filter(isOwn),
    hidden: hidden.filter(isOwn),
    others: [...check.chains, ...hidden].filter((chain) => !isOwn(chain)),
    unreadable: catalog.unreadable,
    check,
  };
}
