import * as z from "zod";
import { toSingleLine } from "../base/errors.ts";

/**
 * Identifies the cluster that created a backup. The cluster name is not enough: every directory without a
 * `vedette.yaml` uses `mymaster`.
 */
export const BackupOrigin = z.object({
  /**
   * The ID of the cluster's state directory.
   *
   * It is generated once and moves with the directory. The format is restricted because the ID appears in commands
   * suggested to the operator.
   */
  id: z.string().regex(/^[\w-]{1,64}$/),
  /**
   * With `directory`, where the cluster ran.
   *
   * A copied state directory keeps its `id`, so `findLocationKeepReason` also compares these two fields.
   */
  host: z.string().transform(toSingleLine),
  directory: z.string().transform(toSingleLine),
  /** If the cluster began as a copy of another one, the ID of that one. */
  copyOf: z
    .string()
    .regex(/^[\w-]{1,64}$/)
    .exactOptional(),
});
export type BackupOrigin = z.infer<typeof BackupOrigin>;

export interface OwnBackupOrigin extends BackupOrigin {
  /**
   * False if the state directory is a copy of another cluster's. Its history then describes the original
   * cluster.
   */
  hasOwnHistory: boolean;
}

/** Another cluster whose backups an operator has assigned to this cluster. */
export const ImportedBackupOrigin = z.object({
  cluster: z.string(),
  /** The origin ID. Null stands for backups without an origin. */
  id: z.string().nullable(),
  /** When the backups were imported (Unix ms). */
  at: z.number(),
  /** The IDs of the imported backups and chains. An older record lacks them, and covers those that began before `at`. */
  items: z.array(z.string()).optional(),
  /** The content of that cluster's heartbeat file at the import. Absent if it had none. */
  heartbeat: z.string().optional(),
});
export type ImportedBackupOrigin = z.infer<typeof ImportedBackupOrigin>;
