import type { BackupInventory, KeyCountBaseline } from "../../cluster/status/maintenance-status.ts";
import type { AofArchiveState } from "../../state/state-records.ts";

/** The cluster's own records of what it has stored. */
export interface StoreRecords {
  inventory: Pick<BackupInventory, "location" | "ids" | "missingNewest"> | null;
  baseline: Pick<KeyCountBaseline, "location" | "id"> | null;
  archive: Pick<AofArchiveState, "location" | "chain"> | null;
}

/**
 * Lists the backups and the chain that the cluster has stored at a location, and has not deleted. A backup that was reported
 * as missing still counts, because the report does not show that it is gone for good.
 */
export function listExpectedItems(
  { inventory, baseline, archive }: StoreRecords,
  location: string,
): { backups: string[]; chain: string | null } {
  const backups = [
    ...(inventory?.location === location ? [...inventory.ids, inventory.missingNewest] : []),
    baseline?.location === location ? baseline.id : null,
  ];
  return {
    backups: backups.filter((id) => id !== null),
    chain: archive?.location === location ? archive.chain : null,
  };
}
