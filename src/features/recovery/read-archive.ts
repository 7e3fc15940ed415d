import { describeError } from "../../base/errors.ts";
import type { Context } from "../../engine/context.ts";
import type { ArchiveChain } from "../archive/archive-chain.ts";
import {
  getAofChainOwnershipFields,
  readAofChainCatalog,
  type AofChainCatalog,
} from "../archive/chain-store.ts";
import {
  checkArchive,
  recordArchiveDamage,
  type ArchiveCheck,
  type ArchiveCheckOptions,
} from "../archive/check-archive.ts";
import { checkChain } from "../archive/check-chain.ts";
import type { BackupRepository } from "../backup/catalog/backup-catalog.ts";
import { isBackupOwnedBy } from "../backup/catalog/backup-ownership.ts";
import type { BackupStore } from "../backup/store/backup-store.ts";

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

/**
 * Returns the chains that restore more with the files behind delete markers.
 *
 * @param view a store from `includeHidden`
 * @param visible the checked chains of the store itself
 */
export async function readHiddenChains(
  view: BackupStore,
  { owner }: BackupRepository,
  visible: readonly ArchiveChain[],
  signal: AbortSignal,
): Promise<Pick<AofChainCatalog, "own" | "others">> {
  const { own, others } = await readAofChainCatalog(view, owner, new Set(visible.map(({ id }) => id)));
  for (const chain of visible.filter(({ damage }) => damage?.problem === "missing")) {
    const checked = await checkChain(view, chain, { depth: "listing", signal });
    if (checked.damage?.file !== chain.damage?.file)
      (isBackupOwnedBy(owner, getAofChainOwnershipFields(chain)) ? own : others).push(checked);
  }
  return { own, others };
}
