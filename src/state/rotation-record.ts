import * as z from "zod";
import { ACL_USERS } from "../config/acl-users.ts";
import type { StateRecord } from "./cluster-store.ts";
import { advise, vedette } from "../base/remedy.ts";

/**
 * The phases of a password rotation. Each phase is recorded before its work starts.
 *
 * - `accept`: nodes and Sentinels accept the new passwords in addition to the old ones
 * - `use`: the new passwords become current, and all Vedette components switch to them
 * - `retire`: the old passwords are removed as soon as no client needs them
 */
export const PASSWORD_ROTATION_PHASES = ["accept", "use", "retire"] as const;

const rotationRecordSchema = z.object({
  schema: z.literal(1),
  users: z.array(z.enum(ACL_USERS)),
  phase: z.enum(PASSWORD_ROTATION_PHASES),
  /** When the new passwords became current (Unix ms), or null until then. */
  since: z.number().nullable(),
  /** Set if the rotation revokes the access of an adopted server, whose users must be removed too. */
  endsAdoption: z.literal(true).optional(),
});

export type PasswordRotationRecord = z.infer<typeof rotationRecordSchema>;

/** The password rotation that is in progress. */
export const PASSWORD_ROTATION_RECORD: StateRecord<PasswordRotationRecord> = {
  name: "rotation",
  scope: "cluster",
  schema: rotationRecordSchema,
  ifDamaged: {
    description: "the progress of a password rotation",
    next: advise`first give all clients the passwords that ${vedette`connect-info`} shows; then delete that file and run ${vedette`up`}, which revokes the previous ones`,
  },
};
