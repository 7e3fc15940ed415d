import type { Readable } from "node:stream";
import { describeError, VedetteError } from "../../../errors.ts";
import { ForeignContentError } from "../../../runtimes/text-within.ts";
import { isStoreUnreachableError } from "./s3/failures.ts";

/**
 * The largest manifest of a backup that is read: bytes. Ours have some 100 kB at most. Whoever may write to a store may put a file of
 * any size there, and manifests are held in memory.
 */
export const MAX_MANIFEST_BYTES = 8 * 1024 * 1024;

/** Whether a name is taken, by us or by somebody who wants to be in the way. */
export async function isStoreNameTaken(store: BackupStore, name: string): Promise<boolean> {
  try {
    return (await store.read(name)) !== null;
  } catch (error) {
    if (error instanceof VedetteError && error.cause instanceof ForeignContentError) return true;
    throw error;
  }
}

/** A file in a store. */
export interface StoredFile {
  name: string;
  bytes: number;
  /** A delete marker hides it. Only a store from `includeHidden` lists such files. */
  isHidden?: true;
}

/** `hidden`: a versioned bucket has added a delete marker, and keeps the earlier versions. */
export type DeleteOutcome = "deleted" | "hidden";

/** Whose a file is while it is half written, and what ends the writing. */
export type StoreWriteOptions = { cluster: string; signal: AbortSignal };

/**
 * Where backups are kept: a directory or a bucket. Names are as `fileName` has them, and no others are listed: whoever may write
 * there may write anything. Errors are VedetteErrors that name the store, the cause and what to do.
 */
export interface BackupStore {
  /** For people: an absolute path, or `s3://bucket/prefix`. */
  readonly place: string;
  /** Makes what is missing and proves that it may be written to; deletes what killed backups of `cluster` have left. */
  prepare(cluster: string): Promise<void>;
  /** Bytes that still fit; null where nobody can tell. */
  getFreeBytes(): Promise<number | null>;
  /** Every file, in the order of their names; none where nothing was ever stored. */
  list(): Promise<StoredFile[]>;
  /** A small file, whole; null when there is none. Throws for one of more than `mostBytes` (by default `MANIFEST_BYTES`). */
  read(name: string, maxBytes?: number): Promise<string | null>;
  /** The bytes of a file, as they are stored. Throws when there is none. */
  open(name: string): Promise<Readable>;
  /**
   * Stores `content` under a name that nobody has, or returns false and has stored nothing when it is taken. Until
   * everything is stored nothing has that name; when `content` fails or `signal` aborts nothing is left.
   */
  create(name: string, content: Readable, options: StoreWriteOptions): Promise<boolean>;
  /** Writes a small file, in one piece, in place of what may be there. */
  replace(name: string, text: string): Promise<void>;
  /** Fine when it is gone already. */
  delete(name: string): Promise<DeleteOutcome>;
  /**
   * Returns a view that also lists and reads the newest version of each file behind a delete marker, for names that start with
   * `prefix`. Absent in a store without versions.
   */
  includeHidden?(prefix: string): Promise<BackupStore>;
}

/**
 * Returns `store.includeHidden(prefix)` where that is possible. A failure is reported and returns `store` itself, because it must
 * not block access to the visible backups.
 */
export async function tryIncludeHidden(
  store: BackupStore,
  prefix: string,
  report: (warning: string) => void,
): Promise<BackupStore> {
  try {
    return (await store.includeHidden?.(prefix)) ?? store;
  } catch (error) {
    if (!(error instanceof VedetteError) || isStoreUnreachableError(error.cause)) throw error;
    report(
      `warning: cannot check for backups behind delete markers, which needs s3:ListBucketVersions: ${describeError(error)}`,
    );
    return store;
  }
}

/** As all that we store is called. Nothing else gets out of a directory, into a folder, or to a file that is hidden there. */
const FILE_NAME_PATTERN = /^[A-Za-z0-9][\w.-]{0,199}$/;

export function isValidStoreFileName(name: string): boolean {
  return FILE_NAME_PATTERN.test(name);
}

/**
 * The name, if it is one. Names come out of manifests, and whoever may write to a store may write those: `../../data/dump.rdb` would
 * be read, written over and deleted with the rights of whoever asks.
 */
export function requireStoreFileName(name: string, action: string, location: string): string {
  if (isValidStoreFileName(name)) return name;
  throw new VedetteError(
    `${action} ${JSON.stringify(name.slice(0, 100))} (${location}): no file of ours is called so`,
    {
      next: "somebody else has written that name: see who may write there",
    },
  );
}
