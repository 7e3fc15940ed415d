import { hasElapsed } from "../../base/time-window.ts";
import { isConnectedReplica } from "../../cluster/cluster-view.ts";
import type { ScheduledTaskStatus } from "../../cluster/status/maintenance-status.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { sumKeyCounts } from "../../data/catalog/backup-manifest.ts";

/** The minimum time from the start of one run to an early backup, in ms. */
const MIN_INTERVAL_MS = 60_000;

/**
 * Returns the master's key count, or 0 while an early backup would disturb the cluster: it would fork a master that
 * has replicas, compete with a sync, or store the data of a restore that may be rolled back.
 */
export function countKeysForEarlyBackup({ master, nodes, restore }: Snapshot): number {
  const status = nodes.find(({ node, state }) => node === master?.node && state === "up");
  const replicas = nodes.filter((each) => each !== status);
  const isReplicated = replicas.length === 0 || replicas.some(isConnectedReplica);
  const isSyncing = replicas.some((each) => each.state === "up" && !isConnectedReplica(each));
  return restore == null && isReplicated && !isSyncing ? sumKeyCounts(status?.keys ?? {}) : 0;
}

/**
 * Returns true if the default schedule should not wait for the night, because most keys have never been in a backup.
 * The count must double each time, so a cluster has only a few of these backups in its life. A failed run is left to
 * the retries.
 */
export function isEarlyBackupDue(
  { at, running, attempts, error, mostKeys = 0 }: ScheduledTaskStatus,
  keys: number,
  now: number,
): boolean {
  if (running || error !== null || keys <= 2 * mostKeys) return false;
  return attempts === 0 || hasElapsed(at, MIN_INTERVAL_MS, now);
}
