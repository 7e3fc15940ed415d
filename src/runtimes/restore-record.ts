import * as z from "zod";
import type { StateRecord } from "./cluster-store.ts";

/**
 * How far a restore is, written down before anything of that phase is done:
 *
 * - `aside`: nodes are stopped and their data is moved aside; what is not moved yet is still the old data
 * - `install`: all old data is aside; what lies in its place is new, whole or not
 * - `start`: the new data is whole; the cluster is started with it
 * - `done`: the cluster runs with it; the old data is kept until it is committed
 * - `back`: a person wants the old data back; what lies in its place may be new or old
 */
export const RESTORE_PHASES = ["aside", "install", "start", "done", "back"] as const;

const keyCountsSchema = z.record(z.string(), z.number());

const restoreRecordSchema = z.object({
  schema: z.literal(1),
  /** Id of a backup, or the absolute path of a file. */
  what: z.string(),
  /** The store it came from, as a person names it; null for a file. */
  place: z.string().nullable(),
  phase: z.enum(RESTORE_PHASES),
  /** Names the data that was set aside: wall clock ms of the beginning. */
  stamp: z.number(),
  /** The path that each node read its old data from, below its data directory; none of one that never ran. */
  kept: z.record(z.string(), z.string()),
  /** The node that gets the data. */
  master: z.string(),
  /** The one that was master before; null when nobody knew. */
  previous: z.string().nullable(),
  /** Of the Sentinels, from then on: higher than any that anybody had written down. */
  epoch: z.number(),
  keys: keyCountsSchema,
  /** Of the keys, those that go by themselves. */
  expires: keyCountsSchema,
  /** How many replicas copy at a time; null: all. */
  parallel: z.number().nullable(),
  /** Keys that had run out came back without a lifetime. */
  keepExpired: z.boolean().default(false),
  /** The operator has overridden a failed verification, so `--resume` does the same. */
  force: z.boolean().optional(),
});

export type RestoreRecord = z.infer<typeof restoreRecordSchema>;

/** The restore that is under way or not committed yet. */
export const RESTORE_RECORD: StateRecord<RestoreRecord> = {
  name: "restore",
  schema: restoreRecordSchema,
  critical: {
    description: "how far a restore is",
    next: "old data is in aside-* below the data directories: look there before you delete that file",
  },
};
