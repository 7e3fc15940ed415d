import { isDeepStrictEqual } from "node:util";
import { hasElapsed } from "../../base/time-window.ts";
import type { BackupInventory } from "../../cluster/status/maintenance-status.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { getBackupStoreLocation } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import { recordIncident } from "../../state/incident-record.ts";
import { BACKUP_INVENTORY_RECORD } from "../../state/state-records.ts";
import { parseBackupManifest } from "../../data/catalog/backup-manifest.ts";
import {
  applyInventoryCheck,
  listMissingBackups,
  listStoredBackupIds,
  MAX_INVENTORY_SIZE,
  selectInventory,
  toMissingBackupsIncident,
} from "../../data/catalog/inventory-decision.ts";
import { isStoreMissing } from "../../data/catalog/missing-store.ts";
import { readManifests } from "../../data/catalog/read-manifests.ts";
import { HEARTBEAT_INTERVAL_MS, writeStoreHeartbeat } from "../../data/catalog/store-heartbeat.ts";
import { MAX_MANIFEST_BYTES, type BackupStore } from "../../data/store/backup-store.ts";
import { openBackupStore } from "../../data/store/open-store.ts";
import { getReplacement } from "../../cluster/recovery/takeover-status.ts";
import { claimStore } from "../../data/catalog/store-writer.ts";

/**
 * A supervisor task that keeps the cluster's heartbeat in the backup store, and reports backups that have vanished from it. It
 * does not touch a store that the cluster has never used.
 */
export class BackupStoreWatcher implements SupervisorTask {
  readonly name = "backup-store";
  readonly timeoutMs = 120_000;
  private checkedAt = -Infinity;
  private store: BackupStore | null = null;
  /** Whether this cluster created each backup in the store, so that no manifest is read twice. */
  private readonly isOwn = new Map<string, boolean>();
  /** The backups that the last listing lacked. They must be missing twice, because another host's record of a deletion can be late. */
  private suspected: readonly string[] = [];

  constructor(private readonly ctx: Context) {}

  async run(snapshot: Snapshot): Promise<void> {
    const { topology, runtime } = this.ctx;
    const { backupInventory, keyBaseline, archive, observedAt, unreachableHosts, outdatedHosts } = snapshot;
    const location = getBackupStoreLocation(topology);
    const isArchiving = archive?.restorableUntil != null;
    const isUsed =
      isArchiving || backupInventory?.location === location || keyBaseline?.location === location;
    // The heartbeat of a replaced cluster would pass for that of a writable one.
    if (
      !isUsed ||
      getReplacement(snapshot) !== null ||
      !hasElapsed(this.checkedAt, HEARTBEAT_INTERVAL_MS, observedAt)
    )
      return;
    this.checkedAt = observedAt;
    const origin = await runtime.stateDirectory.getOrigin();
    if (origin === null) return;
    // A store remembers that it has missed a host.
    if ((await this.store?.isListingComplete?.()) === false) this.store = null;
    this.store ??= await openBackupStore(this.ctx, null, topology.baseDir);
    // An unreachable or outdated host may have the only copy of a backup, or the record of its deletion.
    const isComplete = !unreachableHosts?.size && !outdatedHosts?.size;
    const hasBackups = await this.checkInventory(this.store, origin.id, isComplete);
    // So would that of a stopping cluster.
    const masters = snapshot.nodes.filter(({ role }) => role === "master");
    if (masters.length > 0 && masters.every(({ fenced }) => fenced)) return;
    // A heartbeat below the mount point of a missing disk would pass for the store.
    if (!hasBackups && (!isArchiving || (await isStoreMissing(this.ctx, this.store)))) return;
    await claimStore(this.ctx, this.store, snapshot, "writing the heartbeat");
    await writeStoreHeartbeat(this.store, origin.id, observedAt);
  }

  /** Compares the store with the inventory. Returns true if the store has a backup of this cluster. */
  private async checkInventory(store: BackupStore, originId: string, isComplete: boolean): Promise<boolean> {
    const { runtime, clock } = this.ctx;
    const select = (recorded: BackupInventory | null): BackupInventory =>
      selectInventory(recorded, { location: store.location, originId });
    const before = select(await runtime.store.read(BACKUP_INVENTORY_RECORD));
    const stored = listStoredBackupIds((await store.list("dump-")).map(({ name }) => name));
    const found = await this.selectOwnBackups(store, before, stored);
    const current = await runtime.store.read(BACKUP_INVENTORY_RECORD);
    const hasSeenAll = isComplete && (await store.isListingComplete?.()) !== false;
    const missing = hasSeenAll ? listMissingBackups(select(current), stored) : [];
    // While files keep disappearing, the report waits, so that one cleanup is one incident.
    const vanished = isDeepStrictEqual(missing, this.suspected) ? missing : [];
    this.suspected = missing;
    if (vanished.length > 0) {
      const incident = toMissingBackupsIncident(vanished, store.location, clock.now());
      await recordIncident(runtime.store, incident, { kind: "missing-backups", by: "supervisor" });
    }
    const check = { found, vanished, deleted: before.deleting.filter((id) => !stored.has(id)) };
    const apply = (recorded: BackupInventory | null): BackupInventory =>
      applyInventoryCheck(select(recorded), check);
    if (!isDeepStrictEqual(apply(current), current))
      await runtime.store.update(BACKUP_INVENTORY_RECORD, apply);
    return found.length > 0;
  }

  private async selectOwnBackups(
    store: BackupStore,
    { ids, originId }: BackupInventory,
    stored: ReadonlySet<string>,
  ): Promise<string[]> {
    const { isOwn } = this;
    for (const id of ids) isOwn.set(id, true);
    for (const id of isOwn.keys()) if (!stored.has(id)) isOwn.delete(id);
    const unknown = [...stored].slice(-MAX_INVENTORY_SIZE).filter((id) => !isOwn.has(id));
    const kind = { name: "dump", maxBytes: MAX_MANIFEST_BYTES, parse: parseBackupManifest };
    // One at a time, because the supervisor's heap is small.
    for (const id of unknown) {
      const { found } = await readManifests(store, [{ name: `${id}.json`, bytes: 0 }], kind);
      isOwn.set(id, found[0]?.origin?.id === originId);
    }
    return [...stored].filter((id) => isOwn.get(id));
  }
}
