import { DAY_MS, formatUtcTime } from "../../base/units.ts";
import type { ImportedBackupOrigin } from "../../state/backup-origin.ts";

/** How long imported backups and chains stay in any case, in ms. A cluster that is only stopped or cut off can return. */
export const IMPORT_KEEP_MS = 7 * DAY_MS;

/** The fields that identify the creator of a backup or chain. */
interface CreatorFields {
  cluster: string;
  origin: { id: string } | null;
}

/** What the store shows about the clusters whose backups were imported. */
export interface ImportEvidence {
  imported: readonly ImportedBackupOrigin[];
  /** The backups or chains that the cluster does not own. */
  others: readonly CreatorFields[];
  /** The content of each such cluster's heartbeat file by origin ID, or null if it has none. Absent if it is unreadable. */
  heartbeats: ReadonlyMap<string, string | null>;
}

/**
 * Returns the time in a heartbeat file (Unix ms). A corrupt or vanished heartbeat may be of any age, so it counts as the newest
 * possible one, and only watching it can show that its cluster is silent.
 */
export function parseHeartbeatTime(text: string | null): number {
  const time = Date.parse(text ?? "");
  // `Date.parse` also accepts a truncated time.
  return !Number.isNaN(time) && new Date(time).toISOString() === text ? time : Infinity;
}

/** Lists the imports from the cluster that created an item, earliest first. */
export function listImportsFrom(
  imported: readonly ImportedBackupOrigin[],
  { cluster, origin }: CreatorFields,
): ImportedBackupOrigin[] {
  return imported.filter((each) =>
    origin === null ? each.id === null && each.cluster === cluster : each.id === origin.id,
  );
}

/** Returns true if an import covers the backup or chain, whose time is in Unix ms. It covers none that its source has created later. */
export function isImported(
  imported: readonly ImportedBackupOrigin[],
  item: CreatorFields & { id: string; time: number },
): boolean {
  return listImportsFrom(imported, item).some(({ items, at }) => items?.includes(item.id) ?? item.time <= at);
}

/** Returns true if an item is imported, and its source has used the store since, or may have. Nothing may then delete the item. */
export function isSourceActive(
  item: CreatorFields,
  { imported, others, heartbeats }: ImportEvidence,
): boolean {
  const last = listImportsFrom(imported, item).at(-1);
  if (last?.id == null) return false;
  const heartbeat = heartbeats.get(last.id);
  const isSilent = heartbeat === null || (heartbeat !== undefined && heartbeat === last.heartbeat);
  return !isSilent || others.some(({ origin }) => origin?.id === last.id);
}

/**
 * Returns why the retention policy must not delete an imported backup or chain. Null if it may, or the item is not imported.
 *
 * @param now Unix time in ms
 */
export function findImportKeepReason(
  item: CreatorFields,
  evidence: ImportEvidence,
  now: number,
): string | null {
  if (isSourceActive(item, evidence)) return "imported from a cluster that may still use it";
  const last = listImportsFrom(evidence.imported, item).at(-1);
  if (last === undefined || now >= last.at + IMPORT_KEEP_MS) return null;
  return `imported (until ${formatUtcTime(last.at + IMPORT_KEEP_MS)})`;
}
