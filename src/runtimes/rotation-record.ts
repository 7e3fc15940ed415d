import * as z from "zod";
import { ACL_USERS } from "../topology/users.ts";
import type { StateRecord } from "./cluster-store.ts";

/**
 * How far a rotation is, written before anything of that phase is done:
 *
 * - `accept`: nodes and Sentinels are told to let the new passwords in beside the old ones
 * - `use`: everything of Vedette's own goes over to the new ones, which have the old ones' place
 * - `retire`: the old ones are taken away, as soon as nobody needs them any more
 */
export const ROTATION_PHASES = ["accept", "use", "retire"] as const;

const rotationRecordSchema = z.object({
  schema: z.literal(1),
  users: z.array(z.enum(ACL_USERS)),
  phase: z.enum(ROTATION_PHASES),
  /** When the new passwords took the old ones' place: wall clock ms; null before. */
  since: z.number().nullable(),
  /** Set if the rotation revokes the access of an adopted server, whose sessions must be closed too. */
  endsAdoption: z.literal(true).optional(),
});

export type RotationRecord = z.infer<typeof rotationRecordSchema>;

/** The rotation that is under way. */
export const ROTATION_RECORD: StateRecord<RotationRecord> = {
  name: "rotation",
  schema: rotationRecordSchema,
  critical: {
    description: "how far a rotation of passwords is",
    next: "*.next and *.previous in secrets/ are the other passwords: look before you delete that file",
  },
};
