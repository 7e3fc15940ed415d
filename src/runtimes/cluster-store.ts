import type * as z from "zod";
import type { HistoryEvent } from "./history.ts";
import type { OperationKind, OperationStatus } from "../cluster/snapshot.ts";

/** An exclusive claim on the cluster. `token` grows with every claim that was ever made. */
export interface Lock {
  readonly token: number;
  release(): Promise<void>;
}

/** The right to change the cluster. */
export interface Lease extends Lock {
  /**
   * Runs `work`, which changes nothing and waits for the cluster: meanwhile the steward may repair what it is waited for.
   * Resolves once nobody does so any more.
   */
  whileWaiting<T>(work: () => Promise<T>): Promise<T>;
}

/** While somebody waits for the lease. */
export interface LeaseWaitOptions {
  /** Told once for whom, and for what work of his, when it takes longer. */
  onWait?: (holder: string) => void;
  /** Ends the waiting with its reason. */
  signal?: AbortSignal;
}

/** Works of which one at a time may be under way, whatever operation holds the lease. */
export type ExclusiveTask = "backup" | "archive" | "benchmark" | "lost-writes";

/** Something that is written down for whoever works on the cluster next, declared by the room that it belongs to. */
export interface StateRecord<T> {
  /** Its path below the state directory, without `.json`. */
  name: string;
  schema: z.ZodType<T>;
  /** Of one that guards data: reading it throws when it is damaged. Any other is taken for none then. */
  critical?: { description: string; next: string };
}

/** Bytes that are too many for a note, and may be users' data: the writes that a failover has dropped. */
export interface StoredBlob {
  exists(): Promise<boolean>;
  /** Fails where there are none. */
  read(): AsyncIterable<Buffer>;
  /** Takes the place of those before once `chunks` has ended; until then, and when it throws, they stay. `synced`: as of a note. */
  write(chunks: AsyncIterable<Buffer>, options?: { synced: boolean }): Promise<void>;
  delete(): Promise<void>;
}

/**
 * The state shared by all who work on a cluster, wherever its nodes run: who may change it, and notes of what is under way. Notes are
 * JSON, so that they may be kept anywhere.
 */
export interface ClusterStore {
  /** Takes the cluster's operation lease, or throws naming who has it. What ends by itself is waited for: the steward's repairs, and a `new-way`. */
  acquireLease(name: string, kind: OperationKind, wait?: LeaseWaitOptions): Promise<Lease>;
  /** The operation that holds the lease now, or null. */
  getOperation(): Promise<OperationStatus | null>;
  /**
   * Claims the one place of a work that goes on beside operations (a long backup must not keep the steward from
   * restarting nodes), or throws naming who has it.
   */
  acquireLock(task: ExclusiveTask): Promise<Lock>;
  /** Null when there is none. */
  read<T>(record: StateRecord<T>): Promise<T | null>;
  /**
   * Null: there is none any more. `synced` (the default): it outlives a power cut that comes right after.
   */
  write<T>(record: StateRecord<T>, value: T | null, options?: { synced: boolean }): Promise<void>;
  /** Writes down what `change` makes of a note, for those that several may change at once: nobody else changes it in between. */
  update<T>(record: StateRecord<T>, change: (before: T | null) => T | null): Promise<void>;
  /** The names of the notes in a folder, without that of the folder: for those of which there may be any number. */
  listRecords(folder: string): Promise<string[]>;
  /** @param name their path below the state directory */
  getBlob(name: string): StoredBlob;
  /** Adds to the history. */
  appendEvent(event: HistoryEvent): Promise<void>;
  /** The history, oldest first. */
  readHistory(): Promise<HistoryEvent[]>;
  /** A reader of the history's end, for faces that follow it: all of it may be long. */
  followHistory(): HistoryReader;
}

/** A place in the history. Events are oldest first, whoever has told them. */
export interface HistoryReader {
  /** The last `count` events at most; from now on `fresh` gives those that follow them. */
  tail(count: number): Promise<HistoryEvent[]>;
  /** The events since the last call of either. */
  readNew(): Promise<HistoryEvent[]>;
}
