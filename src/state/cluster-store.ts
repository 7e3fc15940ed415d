import type * as z from "zod";
import { VedetteError } from "../base/errors.ts";
import type { Advice } from "../base/remedy.ts";
import type { HistoryEvent } from "./history-file.ts";
import type { OperationKind, RunningOperationStatus } from "../cluster/snapshot.ts";

/** An exclusive lock on the cluster. */
export interface Lock {
  release(): Promise<void>;
}

/** The operation lease, which its holder needs to change the cluster. */
export interface Lease extends Lock {
  /** Increases with every operation. */
  readonly token: number;
  /**
   * Runs `work`, which must only wait for the cluster and not change it. Meanwhile the supervisor may repair
   * the cluster. Resolves after `work` and any such repair have finished.
   */
  whileWaiting<T>(work: () => Promise<T>): Promise<T>;
}

/** Options for waiting until the operation lease is free. */
export interface LeaseWaitOptions {
  /** Called once if the wait is not brief, with a description of the lease holder and its operation. */
  onWait?: (holder: string) => void;
  /** Aborts the wait with the signal's reason. */
  signal?: AbortSignal;
}

/** Tasks that run independently of the operation lease. Only one task of each kind may run at a time. */
export const EXCLUSIVE_TASKS = ["backup", "archive", "benchmark", "lost-writes"] as const;
export type ExclusiveTask = (typeof EXCLUSIVE_TASKS)[number];

/**
 * Describes a piece of state that is persisted for the next process that works on the cluster. The module
 * that owns the state declares it.
 */
export interface StateRecord<T> {
  /** The record's path relative to the state directory, without `.json`. */
  name: string;
  /**
   * Who owns the record on plain hosts. The other runtimes have a single copy.
   *
   * - `cluster`: it is never lost or outdated. Writing it requires the lease.
   * - `host`: any process may write it, to its own host. A reader may miss the newest value while that host is
   *   unreachable, so an older value, or none, must be safe.
   */
  scope: "cluster" | "host";
  schema: z.ZodType<T>;
  /**
   * Combines two values of a host record that were written without knowledge of each other. It must be pure. By
   * default, `preferred` wins.
   */
  merge?(preferred: T, other: T): T;
  /**
   * What a reader gets if the stored value does not match the schema. `rebuild` treats it as missing, and is only for
   * what Vedette can observe again. Otherwise the read throws a `DamagedRecordError`; also list the record in
   * `engine/damaged-records.ts`.
   */
  ifDamaged: "rebuild" | { description: string; next: Advice };
}

/** A state record that Vedette cannot rebuild does not match its schema. */
export class DamagedRecordError extends VedetteError {}

/** No reachable host has a blob, and an unreachable or excluded host may have it. */
export class BlobUnreachableError extends VedetteError {}

/**
 * Binary data that is too large for a state record and may contain user data, such as the writes lost in a
 * failover. On plain hosts, `exists`, `read` and `delete` can throw a `BlobUnreachableError`.
 */
export interface StoredBlob {
  exists(): Promise<boolean>;
  /** Streams the content. Fails if the blob does not exist. */
  read(): AsyncIterable<Buffer>;
  /**
   * Replaces the content atomically once `chunks` ends. If `chunks` throws, the old content remains. With
   * `synced`, the write survives a power failure.
   */
  write(chunks: AsyncIterable<Buffer>, options?: { synced: boolean }): Promise<void>;
  delete(): Promise<void>;
}

/**
 * The state shared by all processes that work on a cluster, regardless of the runtime: the lease, locks, and
 * records of work in progress. State records are JSON, so any backend can store them.
 */
export interface ClusterStore {
  /**
   * Acquires the cluster's operation lease, or throws an error that names the holder. Waits for the
   * supervisor's repairs, which finish by themselves.
   */
  acquireLease(name: string, kind: OperationKind, wait?: LeaseWaitOptions): Promise<Lease>;
  /** Returns the operation that currently holds the lease, or null. */
  getOperation(): Promise<RunningOperationStatus | null>;
  /**
   * Acquires the lock of a task that runs alongside operations, or throws an error that names the holder.
   * Such tasks do not take the lease, because a long backup must not prevent the supervisor from restarting
   * nodes.
   */
  acquireLock(task: ExclusiveTask): Promise<Lock>;
  /** Returns true if a process holds the lock of this task. */
  isLocked(task: ExclusiveTask): Promise<boolean>;
  /** Returns the value of a state record, or null if it does not exist. */
  read<T>(record: StateRecord<T>): Promise<T | null>;
  /**
   * Writes a state record, or deletes it if `value` is null. With `synced` (the default), the write survives
   * an immediate power failure.
   */
  write<T>(record: StateRecord<T>, value: T | null, options?: { synced: boolean }): Promise<void>;
  /**
   * Atomically replaces a state record with the result of the callback. Use it for records that several
   * processes may update concurrently. On plain hosts, the update of a host record is atomic only within this host.
   */
  update<T>(record: StateRecord<T>, change: (before: T | null) => T | null): Promise<void>;
  /** Returns the names of the host records in a folder, without the folder prefix. */
  listRecords(folder: string): Promise<string[]>;
  /**
   * Returns a handle to a blob.
   *
   * @param name the blob's path relative to the state directory
   */
  getBlob(name: string): StoredBlob;
  /** Appends an event to the history. */
  appendEvent(event: HistoryEvent): Promise<void>;
  /** Returns the full history, oldest first. */
  readHistory(): Promise<HistoryEvent[]>;
  /**
   * Returns a reader for interfaces that follow new events and should not load the full history, which may be
   * long.
   */
  followHistory(): HistoryReader;
}

/** A cursor into the history. Returns events from all writers, oldest first. */
export interface HistoryReader {
  /** Returns up to `count` of the latest events and moves the cursor to the end of the history. */
  tail(count: number): Promise<HistoryEvent[]>;
  /** Returns the events appended since the last call to either method. */
  readNew(): Promise<HistoryEvent[]>;
}
