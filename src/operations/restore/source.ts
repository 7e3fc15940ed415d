import type { DataSetSize } from "../plans/capacity-problems.ts";
import type { BackupRepository } from "../backup/kept/catalog.ts";
import type { DownloadRequest } from "../backup/archive/rebuild.ts";

/** An RDB that is here, was loaded, and is what somebody wants back. */
export interface FetchedRestoreData {
  /** Id of a backup, a moment, or the absolute path of a file. */
  source: string;
  /** The store it came from; null for a file. */
  storeLocation: string | null;
  rdb: string;
  /** Keys per database that a server holds which has loaded it. */
  keys: Record<string, number>;
  /** Of them, those that go by themselves: they may be gone by the time somebody counts. */
  expires: Record<string, number>;
  size: DataSetSize;
  /** The failed or skipped checks that `force` has overridden; null for a file or an archive, which has no expected contents. */
  ignoredProblems: string[] | null;
}

export interface RestoreSource extends FetchedRestoreData {
  /** Of the server that will read it; null when it does not tell. */
  serverVersion: string | null;
  /** Keys that have run out since the data was written. */
  expired: number;
}

/** Its `owner` is the cluster that the backups are of. */
export interface RestoreSourceRequest extends DownloadRequest, BackupRepository {
  /** An id, `latest`, a moment of the archive (`2026-01-31T12:00:03Z`), or the path of a dump.rdb or an append-only directory. */
  source: string;
  /** Keys that have run out since come back without a lifetime. */
  keepExpired: boolean;
  /** Accepts a backup whose checksums match even if its verification fails or there is no memory to run it. */
  force: boolean;
  cwd: string;
}
