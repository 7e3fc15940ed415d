import * as z from "zod";
import type { StateRecord } from "./cluster-store.ts";

/** Where the files that a node loads end. It does not change when they are moved or copied. */
export const FilePosition = z.discriminatedUnion("format", [
  /** The sequence number and length of the last incremental file. An AOF has no replication offset. */
  z.object({ format: z.literal("aof"), sequence: z.number(), bytes: z.number() }),
  /** Both are null if the server never had a replica. */
  z.object({ format: z.literal("rdb"), replId: z.string().nullable(), offset: z.number().nullable() }),
]);
export type FilePosition = z.infer<typeof FilePosition>;

const StoppedFiles = z.object({
  /** When `down` stopped the node (Unix ms). For display only. */
  at: z.number(),
  dataId: z.string().nullable(),
  position: FilePosition,
  /** True for the master, and for a replica that was connected to it. */
  wasInSync: z.boolean(),
});
export type StoppedFiles = z.infer<typeof StoppedFiles>;

/**
 * The files of each data node that `down` has stopped cleanly, until Vedette starts the node or replaces its data. The node's
 * own records cannot reveal an older copy of its directory, because they are part of that copy.
 */
export const STOPPED_FILES_RECORD: StateRecord<Record<string, StoppedFiles>> = {
  name: "stopped-files",
  scope: "cluster",
  ifDamaged: {
    description: "the nodes' files at the last stop",
    next: "make sure that no data directory was replaced with an older copy since then, and delete that file",
  },
  schema: z.record(z.string(), StoppedFiles),
};
