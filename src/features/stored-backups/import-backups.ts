import { withRecordLease, type Context } from "../../engine/context.ts";
import { pollUntil } from "../../base/clock.ts";
import { createRefusalError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { DAY_MS } from "../../base/units.ts";
import type { ImportedBackupOrigin } from "../../state/backup-origin.ts";
import { IMPORTED_BACKUP_ORIGINS_RECORD } from "../../state/state-records.ts";
import type { Operation } from "../../engine/operation.ts";
import {
  readAofChainCatalog,
  readAofChainManifest,
  getAofChainOwnershipFields as keptOfChain,
} from "../../data/archive/format/chain-store.ts";
import { readBackupCatalog, type BackupRepository } from "../../data/catalog/backup-catalog.ts";
import {
  describeForeignOrigin,
  formatOriginName,
  groupBackupsByOriginCluster,
  selectOriginGroup,
  toForeignBackupsJson,
  type ForeignBackupGroup,
  type ForeignBackupsJson,
} from "../../data/catalog/backup-ownership.ts";
import { getBackupOwnershipFields, hasPassedVerification } from "../../data/catalog/backup-manifest.ts";
import { IMPORT_KEEP_MS, parseHeartbeatTime } from "../../data/catalog/import-policy.ts";
import { HEARTBEAT_INTERVAL_MS, readStoreHeartbeat } from "../../data/catalog/store-heartbeat.ts";

interface ImportBackupsRequest extends BackupRepository {
  /** The origin name that `backup list` shows, or the plain cluster name if that is unambiguous. */
  name: string;
}

interface ImportPlan extends Pick<ImportedBackupOrigin, "items" | "heartbeat"> {
  group: ForeignBackupGroup;
}

/** A cluster counts as stopped once it has missed two heartbeats, or an archive run at the default interval. In ms. */
const SILENCE_MS = 2.5 * HEARTBEAT_INTERVAL_MS;

/**
 * Implements `vedette backup import`: makes this cluster the owner of the backups and archive of a lost
 * cluster that it replaces.
 */
export const importBackupsOperation: Operation<
  ImportBackupsRequest,
  ImportPlan,
  { group: ForeignBackupGroup },
  Context,
  { imported: ForeignBackupsJson[] }
> = {
  propose: async (ctx, { store, owner, name }) => {
    // An import can be repeated after its source has used the store again.
    const creator = { ...owner, imported: [] };
    const backups = (await readBackupCatalog(store, creator)).others;
    const chains = (await readAofChainCatalog(store, creator)).others;
    const foreign = [...backups.map(getBackupOwnershipFields), ...chains.map(keptOfChain)];
    const group = selectOriginGroup(
      groupBackupsByOriginCluster(foreign),
      name,
      `importing ${name}`,
      store.location,
    );
    const isInGroup = (item: Pick<ForeignBackupGroup, "cluster" | "origin">): boolean =>
      formatOriginName(item) === group.name;
    const newest = backups.filter(isInGroup).find(hasPassedVerification);
    const [activeChain] = chains
      .filter((each) => isInGroup(each) && each.ended === null)
      .toSorted((a, b) => b.until - a.until);
    const heartbeat = (group.origin && (await readStoreHeartbeat(store, group.origin.id))) ?? undefined;
    // A cluster without a supervisor, or with an earlier version of Vedette, has no heartbeat.
    const readLastWriteTime = async (): Promise<number | null> => {
      if (heartbeat !== undefined && group.origin !== null)
        return parseHeartbeatTime(await readStoreHeartbeat(store, group.origin.id));
      return activeChain === undefined
        ? null
        : ((await readAofChainManifest(store, activeChain.id))?.until ?? null);
    };
    if (await isStillWriting(ctx, group.name, readLastWriteTime))
      throw createRefusalError(
        `importing ${describeForeignOrigin(group)}: that cluster is running and still writes to ${store.location}`,
        advise`to rehearse a recovery or copy its data, run ${vedette`restore ${newest?.id ?? "--to-time latest"} --from-cluster ${group.name}`}, which needs no import; to replace that cluster, stop it first`,
      );
    const text = `Import these backups into ${ctx.topology.name}? They will be listed and restored like its own backups, and pruned after ${IMPORT_KEEP_MS / DAY_MS} days.`;
    return {
      plan: { group, items: foreign.filter(isInGroup).map(({ id }) => id), heartbeat },
      question: { text, answer: "yes" },
    };
  },
  run: async (ctx, _, { group, ...covered }) => {
    const { runtime, clock } = ctx;
    const importedOrigin = {
      cluster: group.cluster,
      id: group.origin?.id ?? null,
      at: clock.now(),
      ...covered,
    };
    await withRecordLease(ctx, "backup import", "change", () =>
      runtime.store.update(IMPORTED_BACKUP_ORIGINS_RECORD, (before) => [...(before ?? []), importedOrigin]),
    );
    return { group };
  },
  toJson: ({ group }) => ({ imported: toForeignBackupsJson([group]) }),
};

/**
 * Returns true if a cluster writes again before its last write is `SILENCE_MS` old. Silence does not prove that the cluster is
 * lost, so `findImportKeepReason` still protects its backups.
 *
 * @param readLastWriteTime returns a time by that cluster's clock (Unix ms), or null if there is none
 */
async function isStillWriting(
  { clock, report }: Context,
  name: string,
  readLastWriteTime: () => Promise<number | null>,
): Promise<boolean> {
  const first = await readLastWriteTime();
  const timeoutMs = first === null ? 0 : SILENCE_MS - Math.max(0, clock.now() - first);
  if (timeoutMs <= 0) return false;
  report(`waiting up to ${Math.ceil(timeoutMs / 1000)} s to see whether ${name} is still running`);
  const hasChanged = async (): Promise<boolean> => (await readLastWriteTime()) !== first;
  return (await pollUntil(hasChanged, { timeoutMs, intervalMs: 1_000, clock })) !== null;
}
