import { UsageError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { ImportedBackupOrigin, BackupOrigin, OwnBackupOrigin } from "../../state/backup-origin.ts";
import type { Context } from "../../engine/context.ts";
import { BACKUP_INVENTORY_RECORD, IMPORTED_BACKUP_ORIGINS_RECORD } from "../../state/state-records.ts";
import { isImported } from "./import-policy.ts";

/** Identifies the cluster that created an item in a backup store. */
export interface OriginLabel {
  cluster: string;
  origin: BackupOrigin | null;
}

/** The fields of a backup or archive chain that determine its owner. */
export interface BackupOwnershipFields extends OriginLabel {
  id: string;
  /** Unix time in ms. */
  time: number;
  bytes: number;
}

/**
 * The identity of a cluster that accesses a backup store. Other clusters, even with the same name, may share
 * the store.
 */
export interface BackupOwnerIdentity {
  cluster: string;
  /** The cluster's identity; null if it has never been started and so has created no backups. */
  origin: OwnBackupOrigin | null;
  imported: readonly ImportedBackupOrigin[];
  /**
   * Returns true if the cluster's own history records that it created the backup. Unlike a manifest, the
   * history cannot be forged with write access to the store.
   */
  isInHistory: (item: Pick<BackupOwnershipFields, "id" | "bytes">) => boolean;
  /** The backups that the cluster has recorded in a store, and has not deleted. */
  expectedBackups?: { location: string; ids: readonly string[] };
  /** The time of the access (Unix time in ms). */
  now: number;
  /** The cluster whose backups and chains are read in place of the owner's; see `selectSourceCluster`. */
  source?: OriginLabel;
}

/**
 * Loads the cluster's identity, imported origins and backup history, which determine the backups that it owns.
 */
export async function loadBackupOwnerIdentity({
  topology,
  runtime,
  clock,
}: Context): Promise<BackupOwnerIdentity> {
  const [origin, imported] = [
    await runtime.stateDirectory.getOrigin(),
    (await runtime.store.read(IMPORTED_BACKUP_ORIGINS_RECORD)) ?? [],
  ];
  const history = origin?.hasOwnHistory === true ? await runtime.store.readHistory() : [];
  // The ID alone is ambiguous, because two clusters with the same schedule create backups in the same second.
  const createdBackups = new Set(
    history.flatMap(({ backup }) => (backup ? `${backup.id} ${backup.bytes}` : [])),
  );
  const isInHistory: BackupOwnerIdentity["isInHistory"] = ({ id, bytes }) =>
    createdBackups.has(`${id} ${bytes}`);
  const owner = { cluster: topology.name, origin, imported, isInHistory, now: clock.now() };
  const inventory = await runtime.store.read(BACKUP_INVENTORY_RECORD);
  if (inventory === null || inventory.originId !== origin?.id) return owner;
  const { location, ids, missingNewest } = inventory;
  return {
    ...owner,
    expectedBackups: { location, ids: missingNewest === null ? ids : [...ids, missingNewest] },
  };
}

/** Returns the IDs of the backups that a store must have, or null if the cluster has no record of that store or source. */
export function listExpectedBackups(
  { expectedBackups, source }: BackupOwnerIdentity,
  location: string,
): readonly string[] | null {
  return source === undefined && expectedBackups?.location === location ? expectedBackups.ids : null;
}

/**
 * Returns the origin that the cluster writes into its backups and chains, or null if it has no identity yet.
 */
export async function getClusterBackupOrigin({ runtime }: Context): Promise<BackupOrigin | null> {
  const origin = await runtime.stateDirectory.getOrigin();
  if (origin === null) return null;
  const { hasOwnHistory: _, ...stored } = origin;
  return stored;
}

/** Returns true if the owner has created or imported the backup or chain, or has selected its cluster for reading. */
export function isBackupOwnedBy(owner: BackupOwnerIdentity, item: BackupOwnershipFields): boolean {
  if (owner.source !== undefined) return formatOriginName(item) === formatOriginName(owner.source);
  const isOwn =
    item.origin === null
      ? item.cluster === owner.cluster && owner.isInHistory(item)
      : item.origin.id === owner.origin?.id;
  return isOwn || isImported(owner.imported, item);
}

/**
 * Returns a display name for the cluster that created an item. It includes a prefix of the origin ID, which
 * distinguishes clusters with the same name.
 */
export function formatOriginName({ cluster, origin }: OriginLabel): string {
  return `${cluster}-${origin === null ? "unknown" : origin.id.slice(0, 8)}`;
}

/**
 * Returns the backups or chains from which the latest one is chosen, normally the owner's own.
 *
 * A cluster that has never been started may be replacing a lost one on a new host. It gets the items of the
 * other cluster with its name, if there is exactly one.
 */
export function selectRestoreCandidates<T extends OriginLabel>(
  owner: BackupOwnerIdentity,
  own: readonly T[],
  others: readonly T[],
): readonly T[] {
  if (own.length > 0 || owner.origin !== null || owner.source !== undefined) return own;
  const sameName = others.filter(({ cluster }) => cluster === owner.cluster);
  const withOrigin = sameName.filter(({ origin }) => origin !== null);
  if (withOrigin.length === 0) return sameName;
  return new Set(withOrigin.map(formatOriginName)).size === 1 ? withOrigin : [];
}

/** A summary of the backups and chains that one other cluster has in a store. */
export interface ForeignBackupGroup extends OriginLabel {
  /** The display name from `formatOriginName`. */
  name: string;
  count: number;
  bytes: number;
  newest: { id: string; time: number };
}

/** Formats another cluster's origin as `NAME (in DIRECTORY on HOST)`. */
export function describeForeignOrigin({ name, origin }: ForeignBackupGroup): string {
  return origin === null ? name : `${name} (in ${origin.directory} on ${origin.host})`;
}

/** Groups backups and chains by the cluster that created them. The group with the newest item comes first. */
export function groupBackupsByOriginCluster(items: readonly BackupOwnershipFields[]): ForeignBackupGroup[] {
  const groups = new Map<string, ForeignBackupGroup>();
  for (const { id, time, bytes, cluster, origin } of items.toSorted((a, b) => b.time - a.time)) {
    const name = formatOriginName({ cluster, origin });
    const group = groups.get(name) ?? { name, cluster, origin, count: 0, bytes: 0, newest: { id, time } };
    groups.set(name, { ...group, count: group.count + 1, bytes: group.bytes + bytes });
  }
  return [...groups.values()];
}

/**
 * Selects a cluster by its name from `formatOriginName`, or by its plain name if no other cluster has it.
 *
 * @throws {UsageError} that lists the choices
 */
export function selectOriginGroup<Group extends { name: string; cluster: string }>(
  groups: readonly Group[],
  name: string,
  action: string,
  location: string,
): Group {
  const exact = groups.find((group) => group.name === name);
  const [only, ...more] = exact === undefined ? groups.filter(({ cluster }) => cluster === name) : [exact];
  if (only !== undefined && more.length === 0) return only;
  const names = (only === undefined ? groups : [only, ...more]).map((group) => group.name).join(", ");
  throw new UsageError(
    only === undefined
      ? `${action}: ${location} has no backups from another cluster with that name`
      : `${action}: ${location} has backups from ${more.length + 1} clusters with that name`,
    {
      next:
        names === ""
          ? advise`run ${vedette`backup list`} to see all backups in the store`
          : advise`specify one of ${names}; ${vedette`backup list`} shows where each ran`,
    },
  );
}

/** The backups of one other cluster in `--json` output. */
export interface ForeignBackupsJson {
  /** Identifies the cluster in `vedette backup import NAME`. */
  name: string;
  cluster: string;
  host: string | null;
  directory: string | null;
  count: number;
  bytes: number;
  newest: { id: string; time: string };
}

/** Returns the JSON output that summarizes the backups of other clusters. */
export function toForeignBackupsJson(groups: readonly ForeignBackupGroup[]): ForeignBackupsJson[] {
  return groups.map(({ name, cluster, origin, count, bytes, newest }) => ({
    name,
    cluster,
    host: origin?.host ?? null,
    directory: origin?.directory ?? null,
    count,
    bytes,
    newest: { id: newest.id, time: new Date(newest.time).toISOString() },
  }));
}
