import type { Context } from "../../engine/context.ts";
import type { BackupManifest } from "../../data/catalog/backup-manifest.ts";
import type { DataSetSize } from "./capacity-problems.ts";
import type { BackupRepository } from "../../data/catalog/backup-catalog.ts";
import type { BackupDownloadOptions } from "../../data/archive/read/rebuild-aof.ts";
import type { OriginLabel } from "../../data/catalog/backup-ownership.ts";

/** The data for a restore, as a local RDB file that has not been loaded yet. */
export interface FetchedRdb {
  /** The ID of a backup or safety copy, the point in time, or the absolute path of a file. */
  source: string;
  /** The location of the backup store that the data came from, or null for a file or a safety copy. */
  storeLocation: string | null;
  rdb: string;
  /** The manifest of a backup, with its expected contents. Null for any other source. */
  manifest: BackupManifest | null;
  /** For a point in time, the cluster whose archive has it. */
  archivedBy?: OriginLabel;
  /** The line to report if the file has no keys. */
  warningIfEmpty?: string;
  /** For a safety copy, the damage that `force` has overridden. */
  damage?: string[];
  /** What the data lacks or may lack. The caller must show these. */
  warnings?: string[];
}

/** The data for a restore, as a local RDB file that has been verified to load. */
export interface FetchedRestoreData extends Pick<
  FetchedRdb,
  "source" | "storeLocation" | "rdb" | "warnings"
> {
  /** The key count of each database after the RDB is loaded. */
  keys: Record<string, number>;
  /** Number of keys with a TTL in each database. They may have expired by the time the restore is checked. */
  expires: Record<string, number>;
  size: DataSetSize;
  /** The failed or skipped checks that `force` has overridden; null for a file or an archive, which has no expected contents. */
  ignoredProblems: string[] | null;
}

export interface RestoreSource extends FetchedRestoreData {
  /** The version of the server that will load the data, or null if it is unknown. */
  serverVersion: string | null;
  /** Number of keys that have expired since the data was written. */
  expired: number;
  /** The full name of the cluster that the data comes from, if that is another one. */
  fromCluster?: string;
}

/** A request to prepare the data for a restore. `owner` is the cluster that the backups belong to. */
export interface RestoreSourceRequest extends BackupDownloadOptions, BackupRepository {
  /**
   * The ID of a backup or safety copy, `latest`, a point in time in the archive (`2026-01-31T12:00:03Z`), or the path of an RDB
   * file or AOF directory.
   */
  source: string;
  /** Whether to restore keys that have expired since the data was written, without a TTL. */
  keepExpired: boolean;
  /** Accepts a backup whose checksums match even if its verification fails or there is no memory to run it. */
  force: boolean;
  /** Accepts an incomplete safety copy without `force`, for a caller that does not replace the cluster's data. */
  acceptsIncomplete?: boolean;
  /** Omits the warning about an empty data set. The restore test sets it, because its user has not chosen a time. */
  acceptsEmpty?: boolean;
  /** The cluster that has the safety copies, if it is not the target `ctx`. */
  sourceCtx?: Context;
  cwd: string;
}

/** Returns true if a restore argument is the path of a file or directory rather than a backup ID. */
export function isRestorePath(source: string): boolean {
  return /[/\\]|\.rdb\b/.test(source);
}

/** Lists what the user must know about the data of a restore source. */
export function listSourceWarnings({
  warnings = [],
  ignoredProblems,
}: Pick<FetchedRestoreData, "warnings" | "ignoredProblems">): string[] {
  return [
    ...warnings,
    ...(ignoredProblems ?? []).map((problem) => `${problem} (ignored because of --force)`),
  ];
}
