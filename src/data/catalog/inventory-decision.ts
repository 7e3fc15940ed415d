import { pluralize } from "../../base/units.ts";
import { formatIdTime, type Incident } from "../../cluster/incident.ts";
import type { BackupInventory } from "../../cluster/status/maintenance-status.ts";

/** Only the newest backups are watched, so that the record fits into a ConfigMap. */
export const MAX_INVENTORY_SIZE = 1_000;

const MAX_NAMED_BACKUPS = 5;

type InventoryKey = Pick<BackupInventory, "location" | "originId">;

/** Returns the recorded inventory if it describes this cluster and store, and otherwise an empty one. */
export function selectInventory(recorded: BackupInventory | null, key: InventoryKey): BackupInventory {
  return recorded?.location === key.location && recorded.originId === key.originId
    ? recorded
    : { ...key, ids: [], deleting: [], missingNewest: null };
}

/** Returns the IDs of the backups that have both a manifest and a data file among these file names. */
export function listStoredBackupIds(names: readonly string[]): Set<string> {
  const all = new Set(names);
  // A newer format may give its data file another extension.
  const ids = names.flatMap((name) => /^dump-[\w-]+(?=\.(?!json))/.exec(name) ?? []);
  return new Set(ids.filter((id) => all.has(`${id}.json`)));
}

/** Lists the backups that the store lacks, although Vedette has not deleted them. */
export function listMissingBackups(
  { ids, deleting }: BackupInventory,
  stored: ReadonlySet<string>,
): string[] {
  return ids.filter((id) => !stored.has(id) && !deleting.includes(id));
}

/** Returns the inventory with a backup that the cluster has just created. */
export function addNewBackup(inventory: BackupInventory, id: string): BackupInventory {
  const ids = [...inventory.ids.filter((each) => each !== id), id].slice(-MAX_INVENTORY_SIZE);
  return {
    ...inventory,
    ids,
    deleting: inventory.deleting.filter((each) => each !== id),
    missingNewest: null,
  };
}

/** Returns the inventory without a backup that Vedette is about to delete. */
export function addDeletion(inventory: BackupInventory, id: string): BackupInventory {
  const deleting = [...inventory.deleting.filter((each) => each !== id), id].slice(-MAX_INVENTORY_SIZE);
  return { ...inventory, ids: inventory.ids.filter((each) => each !== id), deleting };
}

/** The result of one listing of the store. */
export interface InventoryCheck {
  /** The cluster's backups that were in the store. */
  found: readonly string[];
  /** The backups whose deletion had begun before the listing, and that it lacked. */
  deleted: readonly string[];
  /** The backups that are reported as missing. */
  vanished: readonly string[];
}

/** Applies a check to the inventory, which other commands may have changed since the listing. */
export function applyInventoryCheck(
  inventory: BackupInventory,
  { found, deleted, vanished }: InventoryCheck,
): BackupInventory {
  const gone = new Set([...inventory.deleting, ...vanished]);
  const newest = inventory.missingNewest ?? inventory.ids.at(-1) ?? "";
  const isMissing = inventory.missingNewest === null ? vanished.includes(newest) : !found.includes(newest);
  // IDs are in local time, which can go back, so only the order of the list tells which backup is the newest.
  const adopted = found.filter((id) => !inventory.ids.includes(id) && id !== newest).toSorted();
  const ids = new Set([...adopted, ...inventory.ids, ...found.filter((id) => id === newest)]);
  return {
    ...inventory,
    ids: [...ids].filter((id) => !gone.has(id)).slice(-MAX_INVENTORY_SIZE),
    deleting: inventory.deleting.filter((id) => !deleted.includes(id)),
    missingNewest: isMissing ? newest : null,
  };
}

/** Returns the incident for backups that have vanished, oldest first. `now` is in Unix ms. */
export function toMissingBackupsIncident(
  vanished: readonly string[],
  location: string,
  now: number,
): Incident {
  const names = vanished.slice(-MAX_NAMED_BACKUPS).toReversed().join(", ");
  const more = vanished.length > MAX_NAMED_BACKUPS ? ` and ${vanished.length - MAX_NAMED_BACKUPS} more` : "";
  return {
    id: `${formatIdTime(now)}-missing-backups`,
    kind: "missing-backups",
    time: now,
    node: null,
    message: `${location} has lost ${pluralize(vanished.length, "backup")} that this cluster did not delete: ${names}${more}`,
  };
}
