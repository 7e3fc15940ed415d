import type { Readable } from "node:stream";

/** A plain host that stores backups. Its methods reject if the host is unreachable or excluded. */
export interface BackupHost {
  name: string;
  backups: HostBackupFiles;
}

/** One host's copy of a file in the backup store. */
export interface BackupFileCopy {
  name: string;
  bytes: number;
  /** Orders the writes to one name, and is the same for all copies of one write. Stored as the mtime (Unix ms). */
  version: number;
}

/** The cluster's backup directory on one host. The methods behave like those of `BackupStore`. */
export interface HostBackupFiles {
  prepare(cluster: string): Promise<void>;
  getFreeBytes(): Promise<number>;
  /** Lists all files, those whose names start with a prefix, or those of a list that exist. */
  list(names?: string | readonly string[]): Promise<BackupFileCopy[]>;
  /** Lists the distinct stems of the files with a prefix, and separately those of the tombstones. */
  listStems(prefix: string): Promise<{ files: string[]; tombstones: string[] }>;
  /**
   * Returns a checksum for each stem, which is the same on hosts that have the same files and the same version of its manifest.
   * It is null if the stem has a tombstone.
   */
  getStemChecksums(): Promise<[stem: string, checksum: number | null][]>;
  read(name: string, maxBytes?: number): Promise<string | null>;
  open(name: string): Promise<Readable>;
  create(name: string, version: number, cluster: string, content: Readable): Promise<boolean>;
  /** Does nothing if the host has a newer version. */
  replace(name: string, version: number, text: string): Promise<void>;
  delete(name: string): Promise<void>;
}
