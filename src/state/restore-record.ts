import * as z from "zod";
import type { StateRecord } from "./cluster-store.ts";
import { advise, vedette } from "../base/remedy.ts";

/**
 * The phases of a restore. Each phase is recorded before its work starts.
 *
 * - `aside`: nodes are stopped and their data is moved aside; files not yet moved are old data
 * - `install`: all old data is set aside; the data directory holds new, possibly incomplete data
 * - `start`: the new data is complete, and the cluster is starting with it
 * - `done`: the cluster runs with the new data; the old data is kept until the commit
 * - `rollback`: the new data is moved aside, and the old data is copied back; the data directory may hold new or old data
 * - `rollback-start`: the old data is in place, and the cluster is starting with it and may accept writes
 * - `cleanup`: the restore was committed or rolled back, its safety copies exist, and the set-aside data is being deleted
 */
const RESTORE_PHASES = [
  "aside",
  "install",
  "start",
  "done",
  "rollback",
  "rollback-start",
  "cleanup",
] as const;

const keyCountsSchema = z.record(z.string(), z.number());

const previousDataSchema = z.object({
  /** The master and the replicas that were in sync with it, best first. Empty if no master was running. */
  currentNodes: z.array(z.string()),
  /** The master's keys, and its keys with a TTL, per database. Empty if no master was running. */
  keys: keyCountsSchema,
  expires: keyCountsSchema,
  /** For each stopped node, the size in bytes of each file that it would have loaded. */
  files: z.record(z.string(), z.record(z.string(), z.number())),
});

/** What the nodes held before a restore. A rollback compares the set-aside data with it. */
export type PreviousData = z.infer<typeof previousDataSchema>;

const rolledBackDataSchema = z.object({
  /** Identifies the set-aside data. */
  stamp: z.number(),
  /** The master, also of a stopped cluster, or null if it was unknown. */
  master: z.string().nullable(),
  /** The master and the replicas that were in sync with it, best first. Empty if no master was running. */
  currentNodes: z.array(z.string()),
  /** Like `oldDataPaths`. The configuration file may have changed since the nodes started. */
  dataPaths: z.record(z.string(), z.string()),
  /** False while the data directories may still have a part of this data. */
  isMoved: z.boolean(),
});

/** What the nodes held when a rollback began. Clients may have written to it. */
export type RolledBackData = z.infer<typeof rolledBackDataSchema>;

const restoreRecordSchema = z.object({
  schema: z.literal(1),
  /** The backup ID, or the absolute path of a file. */
  source: z.string(),
  /** The backup store, as the operator specifies it. Null for a file. */
  storeLocation: z.string().nullable(),
  /** The other cluster that the data comes from. `--resume` reads the same one. */
  fromCluster: z.string().optional(),
  phase: z.enum(RESTORE_PHASES),
  /** The start time of the restore (Unix ms), which also identifies the data that was set aside. */
  stamp: z.number(),
  /**
   * The path from which each node loaded its old data, relative to its data directory. Nodes that never ran
   * have no entry.
   */
  oldDataPaths: z.record(z.string(), z.string()),
  /** Null until all nodes have stopped. No file is moved before it is recorded. */
  previousData: previousDataSchema.nullable(),
  /** One entry for each rollback of a cluster that had started. */
  rolledBackData: z.array(rolledBackDataSchema),
  /**
   * The node that receives the restored data.
   *
   * Once a rollback has started, the node that loads the previous data.
   */
  master: z.string(),
  /** The master before the restore, or null if it was unknown. */
  previousMaster: z.string().nullable(),
  /**
   * The Sentinels' config epoch after the restore.
   *
   * It is higher than any recorded epoch.
   */
  epoch: z.number(),
  keys: keyCountsSchema,
  /** The number of keys with a TTL, per database. */
  expires: keyCountsSchema,
  /** True if expired keys were restored without a TTL. */
  keepExpired: z.boolean(),
  /** The operator has overridden a failed verification, so `--resume` does the same. */
  force: z.boolean().optional(),
});

export type RestoreRecord = z.infer<typeof restoreRecordSchema>;

/** Returns true if the nodes hold a complete data set, so that they may be started. */
export function isRestoreComplete({ phase }: Pick<RestoreRecord, "phase">): boolean {
  return phase === "done" || phase === "cleanup";
}

/** The restore that is in progress or not yet committed. */
export const RESTORE_RECORD: StateRecord<RestoreRecord> = {
  name: "restore",
  scope: "cluster",
  schema: restoreRecordSchema,
  ifDamaged: {
    description: "the progress of a restore",
    next: advise`copy the aside-* directories out of the data directories, because they contain the previous data; then delete that file and, unless the cluster is serving, run ${vedette`restore ID`}`,
  },
};
