import { finished, PassThrough, type Readable } from "node:stream";
import {
  describeError,
  findErrorInChain,
  VedetteError,
  type VedetteErrorOptions,
} from "../../base/errors.ts";
import { NotCreatedByVedetteError } from "../../base/bounded-text.ts";

/**
 * The maximum size of a backup manifest, in bytes. Real manifests are at most about 100 kB, but anyone with
 * write access to the store can add a file of any size, and manifests are held in memory.
 */
export const MAX_MANIFEST_BYTES = 8 * 1024 * 1024;

/** A file certainly does not exist in the store. */
export class StoreFileMissingError extends VedetteError {
  constructor(name: string, location: string) {
    super(`reading ${name} (${location}): the file does not exist`);
  }
}

/** A request to the store has failed. This says nothing about the stored bytes. */
export class StoreAccessError extends VedetteError {
  /** True if the store works but refuses this file, for example because of its permissions or storage class. */
  readonly isRefusal: boolean;

  constructor(message: string, options: VedetteErrorOptions & { isRefusal?: boolean } = {}) {
    super(message, options);
    this.isRefusal = options.isRefusal ?? false;
  }
}

/** Returns true if an error or one of its causes is a failure of the store, which must never count as damage. */
export function isStoreError(error: unknown): boolean {
  return findErrorInChain(error, StoreAccessError) !== null;
}

/** Like `isStoreError`, but false if the store only refuses one file, so that requests for other files may succeed. */
export function isStoreOutage(error: unknown): boolean {
  return findErrorInChain(error, StoreAccessError)?.isRefusal === false;
}

/** Returns a stream of the same bytes that fails with `createError(cause)` if `source` fails or closes early. */
export function mapStreamErrors(source: Readable, createError: (cause: unknown) => Error): Readable {
  // The source may fail before the caller listens.
  const output = new PassThrough().on("error", () => {});
  finished(source, (cause) => cause && output.destroy(createError(cause)));
  output.once("close", () => source.destroy());
  return source.pipe(output);
}

/** Returns the part of a file name before the first dot, which is the ID of its backup or chain. */
export function getFileStem(name: string): string {
  const end = name.indexOf(".");
  return end === -1 ? name : name.slice(0, end);
}

/** Returns true if a name exists in the store, even if the entry is invalid, such as a planted symlink. */
export async function isStoreNameTaken(store: BackupStore, name: string): Promise<boolean> {
  try {
    return (await store.read(name)) !== null;
  } catch (error) {
    if (error instanceof VedetteError && error.cause instanceof NotCreatedByVedetteError) return true;
    throw error;
  }
}

/** A file in a backup store. */
export interface BackupStoreFile {
  name: string;
  bytes: number;
  /** When the file was last written (Unix ms), by the store's clock. */
  modifiedAt?: number;
  /** Set if a delete marker hides the file. Only a store from `includeHidden` lists such files. */
  isHidden?: true;
}

/**
 * The result of deleting a file. `hidden` means that a versioned bucket has added a delete marker and keeps
 * the earlier versions.
 */
export type BackupFileDeleteOutcome = "deleted" | "hidden";

export interface BackupStoreWriteOptions {
  /** The cluster that owns the file while it is partially written. */
  cluster: string;
  signal: AbortSignal;
  /** A store that keeps several copies of a file omits one that would leave fewer bytes free on its disk. */
  reservedBytes?: number;
  /**
   * The caller owns the name, so a bucket may overwrite an existing file, and needs only one request for a small one. Other
   * stores still return false if the name is taken.
   */
  mayReplace?: boolean;
}

/**
 * A directory or bucket that holds backups.
 *
 * Only names that pass `requireStoreFileName` are accepted or listed, because anyone with write access can
 * create arbitrary files. Errors are `VedetteError`s that name the store, the cause and the next step.
 * `isStoreError` recognizes those that say nothing about the stored bytes.
 */
export interface BackupStore {
  /** The location for display: an absolute path, or `s3://bucket/prefix`. */
  readonly location: string;
  /**
   * Creates the location if needed, checks that it is writable, and deletes the leftovers of killed backups
   * of `cluster`.
   */
  prepare(cluster: string): Promise<void>;
  /** Returns the free space in bytes, or null if it is unknown. */
  getFreeBytes(): Promise<number | null>;
  /** Lists the files whose names start with `prefix`, sorted by name. Returns an empty list if nothing was ever stored. */
  list(prefix?: string): Promise<BackupStoreFile[]>;
  /** Lists the distinct stems (see `getFileStem`) of the names that start with `prefix`, sorted. Much cheaper than `list`. */
  listStems(prefix: string): Promise<string[]>;
  /**
   * Returns false if any call on this object has missed a host, so that a file may exist although it was not listed or read.
   * Absent in a store whose listings are always complete.
   */
  isListingComplete?(): Promise<boolean>;
  /**
   * Reads a small file as text, or returns null if it does not exist. Throws if it exceeds the size limit
   * (`MAX_MANIFEST_BYTES` by default).
   */
  read(name: string, maxBytes?: number): Promise<string | null>;
  /**
   * Opens a stream of a file's stored bytes.
   *
   * @throws {StoreFileMissingError} only if the file certainly does not exist
   */
  open(name: string): Promise<Readable>;
  /**
   * Stores `content` under a new name. Returns false and stores nothing if the name is taken.
   *
   * The name appears only when the file is complete. If `content` fails or `signal` aborts, nothing is left
   * behind.
   */
  create(name: string, content: Readable, options: BackupStoreWriteOptions): Promise<boolean>;
  /** Atomically creates or replaces a small file. */
  replace(name: string, text: string): Promise<void>;
  /** Deletes a file. Succeeds if the file does not exist. */
  delete(name: string): Promise<BackupFileDeleteOutcome>;
  /**
   * Returns a view that also lists and reads the newest version of each file behind a delete marker, for names that start with
   * one of the prefixes. The view looks for them on demand, and its `listStems` may include a stem that has only delete
   * markers. Absent in a store without versions.
   */
  includeHidden?(...prefixes: string[]): Promise<BackupStore>;
  /** Returns true if an earlier call on a view from `includeHidden` has found this file behind a delete marker. */
  isHidden?(name: string): boolean;
  /** Restores the missing copies of all files. Absent in a store that does not manage copies. */
  repair?(options: BackupStoreWriteOptions): Promise<void>;
}

/**
 * Returns `store.includeHidden(...prefixes)` if the store supports it. On failure, reports a warning and returns
 * `store` itself, so that the visible backups stay accessible.
 */
export async function tryIncludeHiddenBackups(
  store: BackupStore,
  prefixes: readonly string[],
  report: (warning: string) => void,
): Promise<BackupStore> {
  try {
    return (await store.includeHidden?.(...prefixes)) ?? store;
  } catch (error) {
    if (!(error instanceof VedetteError) || isStoreOutage(error)) throw error;
    report(
      `warning: cannot check for backups behind delete markers, which needs s3:ListBucketVersions: ${describeError(error)}`,
    );
    return store;
  }
}

/** The pattern for the names of stored files. It excludes path traversal, subdirectories and dotfiles. */
const FILE_NAME_PATTERN = /^[A-Za-z0-9][\w.-]{0,199}$/;

/** Returns true if `name` is a valid name for a file in a backup store. */
export function isValidStoreFileName(name: string): boolean {
  return FILE_NAME_PATTERN.test(name);
}

/**
 * Returns `name` if it is a valid name for a stored file, and throws otherwise.
 *
 * Names come from manifests, which anyone with write access to the store can forge. A name such as
 * `../../data/dump.rdb` would be read, overwritten or deleted with the caller's permissions.
 */
export function requireStoreFileName(name: string, action: string, location: string): string {
  if (isValidStoreFileName(name)) return name;
  throw new VedetteError(
    `${action} ${JSON.stringify(name.slice(0, 100))} (${location}): invalid name for a backup file`,
    {
      next: "check who has write access to the backup store, because Vedette did not write this name",
    },
  );
}
