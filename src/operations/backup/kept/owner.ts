import type { AdoptedOrigin, BackupOrigin, ClusterOrigin } from "../../../runtimes/origin.ts";
import type { Context } from "../../context.ts";
import { ADOPTED_ORIGINS_RECORD } from "../../../runtimes/notes.ts";

/** The mark that says whose something in a store is. */
interface OriginLabel {
  cluster: string;
  origin: BackupOrigin | null;
}

/** A backup or an archive, as far as it matters whose it is. */
export interface StoredItemSummary extends OriginLabel {
  id: string;
  /** Wall clock ms. */
  time: number;
  bytes: number;
}

/** The cluster that looks into a store, which others may use, too: also some of the same name. */
export interface BackupOwner {
  cluster: string;
  /** Null: it was never brought up, and has made nothing yet. */
  origin: ClusterOrigin | null;
  adopted: readonly AdoptedOrigin[];
  /**
   * Whether its history tells that it has made a backup. What a backup says of itself anybody may have written who may write where it
   * is; the history is its own.
   */
  isInHistory: (item: Pick<StoredItemSummary, "id" | "bytes">) => boolean;
  /** When it looks: wall clock ms. */
  now: number;
}

export async function loadBackupOwner({ topology, runtime, clock }: Context): Promise<BackupOwner> {
  const [origin, adopted] = [
    await runtime.getOrigin(),
    (await runtime.store.read(ADOPTED_ORIGINS_RECORD)) ?? [],
  ];
  const history = origin?.remembers === true ? await runtime.store.readHistory() : [];
  const createdBackups = new Set(history.map(({ cause = "" }) => parseBackupIdAndSize(cause)));
  const isInHistory: BackupOwner["isInHistory"] = ({ id, bytes }) => createdBackups.has(`${id} ${bytes}`);
  return { cluster: topology.name, origin, adopted, isInHistory, now: clock.now() };
}

/** The mark that a cluster writes into all that it keeps. */
export async function getClusterOrigin({ runtime }: Context): Promise<BackupOrigin | null> {
  const origin = await runtime.getOrigin();
  return origin === null ? null : { id: origin.id, host: origin.host, directory: origin.directory };
}

/**
 * Id and size of the backup that an entry of the history tells of. The id alone would not do: two clusters with one schedule make
 * theirs in the same second.
 */
function parseBackupIdAndSize(cause: string): string {
  const [, id = "", bytes = ""] = /^(dump-\S+) to .*: \d+ keys, (\d+) bytes,/.exec(cause) ?? [];
  return `${id} ${bytes}`;
}

/** Whether something was made by the owner, or was given to it. */
export function isOwnedBy(owner: BackupOwner, item: StoredItemSummary): boolean {
  const { cluster, origin, time } = item;
  if (origin !== null)
    return origin.id === owner.origin?.id || owner.adopted.some(({ id }) => id === origin.id);
  const isAdopted = owner.adopted.some(
    ({ id, at, ...adoption }) => id === null && adoption.cluster === cluster && time <= at,
  );
  return isAdopted || (cluster === owner.cluster && owner.isInHistory(item));
}

/** The name, for people, of the cluster that made something: clusters of one name differ in it. */
export function formatOriginName({ cluster, origin }: OriginLabel): string {
  return `${cluster}-${origin === null ? "unknown" : origin.id.slice(0, 8)}`;
}

/**
 * The candidates for "the newest", among the owner's items and those of others. A cluster that was never brought up may be a lost one
 * on a new machine: then that is all that one single other of its name has left.
 */
export function selectRestoreCandidates<T extends OriginLabel>(
  owner: BackupOwner,
  own: readonly T[],
  others: readonly T[],
): readonly T[] {
  if (own.length > 0 || owner.origin !== null) return own;
  const sameName = others.filter(({ cluster }) => cluster === owner.cluster);
  const withOrigin = sameName.filter(({ origin }) => origin !== null);
  if (withOrigin.length === 0) return sameName;
  return new Set(withOrigin.map(formatOriginName)).size === 1 ? withOrigin : [];
}

/** All that one other cluster has left in a store. */
export interface ForeignBackupGroup extends OriginLabel {
  /** As `nameOfOrigin`. */
  name: string;
  count: number;
  bytes: number;
  newest: { id: string; time: number };
}

/** `NAME (in DIRECTORY on HOST)` */
export function describeForeignOrigin({ name, origin }: ForeignBackupGroup): string {
  return origin === null ? name : `${name} (in ${origin.directory} on ${origin.host})`;
}

/** By who made it, whoever was at work last first. */
export function groupByOrigin(items: readonly StoredItemSummary[]): ForeignBackupGroup[] {
  const groups = new Map<string, ForeignBackupGroup>();
  for (const { id, time, bytes, cluster, origin } of items.toSorted((a, b) => b.time - a.time)) {
    const name = formatOriginName({ cluster, origin });
    const group = groups.get(name) ?? { name, cluster, origin, count: 0, bytes: 0, newest: { id, time } };
    groups.set(name, { ...group, count: group.count + 1, bytes: group.bytes + bytes });
  }
  return [...groups.values()];
}

/** The JSON for programs about what other clusters have left. */
export function toForeignBackupsJson(groups: readonly ForeignBackupGroup[]) {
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
