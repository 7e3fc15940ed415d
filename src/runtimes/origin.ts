import * as z from "zod";
import { toSingleLine } from "../errors.ts";

/** Whose a backup is. A name tells nothing: every directory without a `vedette.yaml` has a `mymaster`. */
export const BackupOrigin = z.object({
  /** Of the cluster's state directory, made once; it moves with the directory. It stands in commands that we advise people to type. */
  id: z.string().regex(/^[\w-]{1,64}$/),
  /** For people: where the cluster was when this was written. */
  host: z.string().transform(toSingleLine),
  directory: z.string().transform(toSingleLine),
});
export type BackupOrigin = z.infer<typeof BackupOrigin>;

export interface ClusterOrigin extends BackupOrigin {
  /** False for a copy of another cluster's directory: its history tells of what the original did. */
  remembers: boolean;
}

/** Backups of another cluster that a person has given to this one. */
export const AdoptedOrigin = z.object({
  cluster: z.string(),
  /** Null: those that do not say whose they are, as none did once. */
  id: z.string().nullable(),
  /** When: wall clock ms. What is made later without saying whose it is may be anybody's again. */
  at: z.number(),
});
export type AdoptedOrigin = z.infer<typeof AdoptedOrigin>;
