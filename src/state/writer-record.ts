import * as z from "zod";
import type { StateRecord } from "./cluster-store.ts";

/** When a cluster last wrote to the store under its ID, and since when it has done so without a stop. Both are in Unix ms. */
export const WriterStamp = z.object({
  at: z.number(),
  since: z.number(),
  /** The boot ID of the machine that wrote it. Only the cluster's own record has it. */
  bootId: z.string().optional(),
});
export type WriterStamp = z.infer<typeof WriterStamp>;

/** The cluster's last stamp, which it records before the store gets it. Without it, the cluster takes any stamp for its own. */
export const WRITER_STAMP_RECORD: StateRecord<WriterStamp> = {
  name: "run/writer",
  scope: "host",
  ifDamaged: "rebuild",
  schema: WriterStamp,
  merge: (preferred, other) => (other.at > preferred.at ? other : preferred),
};
