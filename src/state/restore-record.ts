import * as z from "zod";
import type { StateRecord } from "./cluster-store.ts";

/**
 * The phases of a restore. Each phase is recorded before its work starts.
 *
 * - `aside`: nodes are stopped and their data is moved aside; files not yet moved are old data
 * - `install`: all old data is set aside; the data directory holds new, possibly incomplete data
 * - `start`: the new data is complete, and the cluster is starting with it
 * - `done`: the cluster runs with the new data; the old data is kept until the commit
 * - `rollback`: an operator requested a rollback; the data directory may hold new or old data
 */
export const RESTORE_PHASES = ["aside", "install", "start", "done", "rollback"] as const;

const keyCountsSchema = z.record(z.string(), z.number());

const restoreRecordSchema = z.object({
  schema: z.literal(1),
  /** The backup ID, or the absolute path of a file. */
  source: z.string(),
  /** The backup store, as the operator specifies it. Null for a file. */
  storeLocation: z.string().nullable(),
  phase: z.enum(RESTORE_PHASES),
  /** The start time of the restore (Unix ms), which also identifies the data that was set aside. */
  stamp: z.number(),
  /**
   * The path from which each node loaded its old data, relative to its data directory. Nodes that never ran
   * have no entry.
   */
  oldDataPaths: z.record(z.string(), z.string()),
  /** The node that receives the restored data. */
  master: z.string(),
  /** The master before the restore, or null if it was unknown. */
  previousMaster: z.string().nullable(),
  /** The Sentinels' config epoch after the restore. It is higher than any recorded epoch. */
  epoch: z.number(),
  keys: keyCountsSchema,
  /** The number of keys with a TTL, per database. */
  expires: keyCountsSchema,
  /** The number of replicas that sync at a time, or null for all. */
  parallel: z.number().nullable(),
  /** True if expired keys were restored without a TTL. */
  keepExpired: z.boolean().default(false),
  /** The operator has overridden a failed verification, so `--resume` does the same. */
  force: z.boolean().optional(),
});

export type RestoreRecord = z.infer<typeof restoreRecordSchema>;

/** The restore that is in progress or not yet committed. */
export const RESTORE_RECORD: StateRecord<RestoreRecord> = {
  name: "restore",
  schema: restoreRecordSchema,
  critical: {
    description: "the progress of a restore",
    next: "before you delete that file, check the aside-* directories in the data directories: they contain the previous data",
  },
};
