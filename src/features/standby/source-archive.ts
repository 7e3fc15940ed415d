import { describeError, UsageError } from "../../base/errors.ts";
import { advise, setting, vedette } from "../../base/remedy.ts";
import type { Context } from "../../engine/context.ts";
import type { ArchiveChain } from "../../data/archive/format/archive-chain.ts";
import {
  getAofChainOwnershipFields,
  mapChainFiles,
  readAofChainCatalog,
  readAofChainManifest,
} from "../../data/archive/format/chain-store.ts";
import { toReadOnlyStore } from "../../data/store/read-only-store.ts";
import { NewerManifestError } from "../../data/catalog/backup-manifest.ts";
import {
  formatOriginName,
  groupBackupsByOriginCluster,
  loadBackupOwnerIdentity,
  selectOriginGroup,
} from "../../data/catalog/backup-ownership.ts";
import { isStoreError, type BackupStore } from "../../data/store/backup-store.ts";
import { openBackupStore } from "../../data/store/open-store.ts";
import { selectLatestChain } from "../../data/archive/read/plan-reading.ts";
import { StandbyProblemError } from "./standby-problem.ts";

/** Opens the configured store so that it rejects every change. */
export async function openSourceStore(ctx: Context): Promise<BackupStore> {
  return toReadOnlyStore(await openBackupStore(ctx, null, ctx.topology.baseDir));
}

/**
 * Returns the full name of the cluster that `standby.of` selects. A standby usually has its source's name, so it never selects itself.
 *
 * @throws {UsageError} unless exactly one other cluster with that name has an archive in the store
 */
export async function resolveSourceName(ctx: Context, name: string): Promise<string> {
  const store = await openSourceStore(ctx);
  const owner = await loadBackupOwnerIdentity(ctx);
  const { own, others } = await readAofChainCatalog(store, owner);
  return selectSourceName(store, [...own, ...others], name, owner.origin?.id ?? null);
}

/**
 * Like `resolveSourceName`, for chains that were already read from the store.
 *
 * @param ownId the standby's cluster ID, or null if it has none yet
 */
export function selectSourceName(
  store: Pick<BackupStore, "location">,
  allChains: readonly ArchiveChain[],
  name: string,
  ownId: string | null,
): string {
  const chains = allChains.filter(({ origin }) => origin !== null && origin.id !== ownId);
  const groups = groupBackupsByOriginCluster(chains.map(getAofChainOwnershipFields));
  const action = `reading standby.of ${name}`;
  if (groups.length > 0) return selectOriginGroup(groups, name, action, store.location).name;
  throw new UsageError(`${action}: ${store.location} has no archive of another cluster`, {
    next: advise`use the source's backup store; the source must set ${setting("backup.pointInTime", "true")}, and ${vedette`backup list`} there shows its archive`,
  });
}

/** The source's chains, kept up to date with few requests. */
export class SourceArchive {
  private readonly manifests = new Map<string, ArchiveChain>();

  /** @param source a result of `formatOriginName` */
  constructor(
    readonly store: BackupStore,
    private readonly source: string,
    private readonly signal: AbortSignal,
  ) {}

  get chains(): ArchiveChain[] {
    return [...this.manifests.values()];
  }

  /**
   * Reads the manifests that can have changed, and returns the latest chain.
   *
   * @param listsChains also looks for new and deleted chains, which costs ten times as much in S3
   * @throws if the store fails, the source has no archive, or a chain that may be the latest one is unreadable
   */
  async refresh(listsChains: boolean): Promise<ArchiveChain> {
    const known = selectLatestChain(this.chains);
    const ids = listsChains || known?.ended !== null ? await this.listIds() : [known.id];
    const unreadable = new Map<string, unknown>();
    const readManifest = async (id: string): Promise<void> => {
      if ((this.manifests.get(id)?.ended ?? null) !== null) return;
      const chain = await readAofChainManifest(this.store, id).catch((error: unknown) => {
        if (isStoreError(error)) throw error;
        unreadable.set(id, error);
        return null;
      });
      if (chain !== null && formatOriginName(chain) === this.source) this.manifests.set(id, chain);
    };
    await mapChainFiles(ids, this.signal, readManifest);
    const latest = selectLatestChain(this.chains);
    // An ID begins with the chain's start time.
    for (const [id, error] of unreadable)
      if (id >= (latest?.id ?? ""))
        throw new StandbyProblemError(
          error instanceof NewerManifestError ? "other" : "damage",
          `cannot read ${id}.json in ${this.store.location}: ${describeError(error)}`,
        );
    if (latest !== null) return latest;
    throw new StandbyProblemError("source", `${this.store.location} has no archive of ${this.source}`);
  }

  /** Lists the source's chains, whose IDs have the same suffix as its name, and forgets the deleted ones. */
  private async listIds(): Promise<string[]> {
    const suffix = this.source.slice(this.source.lastIndexOf("-"));
    const ids = new Set((await this.store.listStems("chain-")).filter((id) => id.includes(suffix)));
    for (const id of this.manifests.keys()) if (!ids.has(id)) this.manifests.delete(id);
    return [...ids];
  }
}
