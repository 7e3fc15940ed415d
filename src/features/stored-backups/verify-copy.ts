import { withTaskLock, type Context } from "../../engine/context.ts";
import { withPrivateTempDir } from "../../runtimes/shared/node-data/work-dir.ts";
import type { BackupRepository } from "../../data/catalog/backup-catalog.ts";
import { waitForDefaultBackup } from "../../data/catalog/scheduled-backup.ts";
import { prepareRestoreSource } from "../restore/prepare-restore-source.ts";
import { DataLoadRejectedError } from "../../data/scratch/scratch-server.ts";
import type { CatalogedCopy } from "../../data/copies/copy-catalog.ts";
import type { VerifiedCopy } from "../../data/copies/copy-state.ts";
import { DamagedCopyError } from "../restore/fetch-copy.ts";

/**
 * Loads a safety copy as a restore would, and returns it with its key counts or with the damage found. It has no
 * manifest, so the result is not stored.
 *
 * @throws if it could not be loaded for another reason
 */
export async function verifySafetyCopy(
  ctx: Context,
  repository: BackupRepository,
  copy: CatalogedCopy,
  signal: AbortSignal,
): Promise<VerifiedCopy> {
  const request = {
    ctx,
    ...repository,
    source: copy.id,
    action: `verifying ${copy.id}`,
    signal,
    onBytes: () => {},
  };
  const options = { identities: [], keepExpired: false, force: false, acceptsIncomplete: true };
  await waitForDefaultBackup(ctx, signal);
  try {
    const { keys, warnings = [] } = await withTaskLock(ctx, "backup", () =>
      withPrivateTempDir(ctx.topology, "backup", (dir) =>
        prepareRestoreSource({ ...request, ...options, dir, cwd: dir }),
      ),
    );
    for (const warning of warnings) ctx.report(`warning: ${warning}`);
    return { ...copy, keys };
  } catch (error) {
    if (error instanceof DamagedCopyError) return { ...copy, damage: [...error.damage] };
    if (error instanceof DataLoadRejectedError && !signal.aborted)
      return { ...copy, damage: [error.message] };
    throw error;
  }
}
