import type { BackupStore } from "../store/backup-store.ts";
import type { BackupRepository } from "./backup-catalog.ts";
import type { ImportEvidence } from "./import-policy.ts";

// A nightly backup does not show whether its cluster is still running, so the supervisor also keeps a heartbeat in the store.

/** How often the supervisor replaces its heartbeat file, in ms. */
export const HEARTBEAT_INTERVAL_MS = 30_000;

const MAX_HEARTBEAT_BYTES = 100;

/** Returns the name of a cluster's heartbeat file. */
export const getHeartbeatFileName = (originId: string): string => `cluster-${originId}.heartbeat`;

/** Records in the store that a cluster is using it at `now` (Unix ms). */
export function writeStoreHeartbeat(store: BackupStore, originId: string, now: number): Promise<void> {
  return store.replace(getHeartbeatFileName(originId), new Date(now).toISOString());
}

/** Returns the content of a cluster's heartbeat file, which is a time by that cluster's clock, or null if it has none. */
export function readStoreHeartbeat(store: BackupStore, originId: string): Promise<string | null> {
  return store.read(getHeartbeatFileName(originId), MAX_HEARTBEAT_BYTES);
}

/**
 * Reads the heartbeats of the clusters whose backups were imported.
 *
 * @param others the backups or chains in the store that the owner does not own
 */
export async function readImportEvidence(
  { store, owner }: BackupRepository,
  others: ImportEvidence["others"],
): Promise<ImportEvidence> {
  const heartbeats = new Map<string, string | null>();
  for (const id of new Set(owner.imported.flatMap((each) => each.id ?? [])))
    await readStoreHeartbeat(store, id).then(
      (heartbeat) => heartbeats.set(id, heartbeat),
      () => {}, // An unreadable heartbeat keeps that cluster's backups, and must not stop the pruning of the others.
    );
  return { imported: owner.imported, others, heartbeats };
}
