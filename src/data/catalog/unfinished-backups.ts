import { isAbsolute } from "node:path";
import { Readable } from "node:stream";
import { classifyError } from "../../base/errors.ts";
import { withTaskLock, type Context } from "../../engine/context.ts";
import type { BackupOrigin } from "../../state/backup-origin.ts";
import {
  getFileStem,
  isStoreNameTaken,
  type BackupStore,
  type BackupStoreWriteOptions,
} from "../store/backup-store.ts";
import type { BackupRepository } from "./backup-catalog.ts";
import { formatOriginName } from "./backup-ownership.ts";

// A data file gets its manifest only after verification. Without a manifest, it may also be another cluster's running backup,
// or a good one that has lost its manifest. In a directory, a backup therefore claims its data file with the empty file
// `unfinished-ORIGIN.FILE`, and pruning deletes only what its own cluster has claimed.

const MARKER_PREFIX = "unfinished-";

const getMarkerName = ({ id }: BackupOrigin, file: string): string => `${MARKER_PREFIX}${id}.${file}`;

/** Records that a backup is about to write `file`. Does nothing in a bucket. */
export async function claimBackupFile(
  store: BackupStore,
  origin: BackupOrigin | null,
  file: string,
  options: BackupStoreWriteOptions,
): Promise<void> {
  if (origin !== null && isAbsolute(store.location))
    await store.create(getMarkerName(origin, file), Readable.from([]), options);
}

/** Deletes the marker of `claimBackupFile`. Never throws, because pruning deletes a marker that is left over. */
export async function releaseBackupFile(
  store: BackupStore,
  origin: BackupOrigin | null,
  file: string,
): Promise<void> {
  if (origin !== null && isAbsolute(store.location))
    await store.delete(getMarkerName(origin, file)).catch(() => {});
}

/** Returns those of the data files that no running or killed backup has claimed. */
export async function selectUnclaimedFiles(store: BackupStore, files: readonly string[]): Promise<string[]> {
  const markers = files.length > 0 && isAbsolute(store.location) ? await store.list(MARKER_PREFIX) : [];
  return files.filter((file) => !markers.some(({ name }) => name.endsWith(`.${file}`)));
}

/** Deletes the temporary files and the data files that this cluster's killed backups have left. Does nothing while a backup runs. */
export async function deleteUnfinishedBackups(
  ctx: Context,
  { store, owner }: BackupRepository,
): Promise<void> {
  const { origin, cluster } = owner;
  if (origin === null || !isAbsolute(store.location)) return;
  const ownPrefix = getMarkerName(origin, "");
  // The lock would make a backup fail that starts meanwhile, so take it only if needed.
  if ((await store.list(ownPrefix)).length === 0) return;
  const deleteFiles = async (): Promise<void> => {
    await store.prepare(formatOriginName({ cluster, origin }));
    const markers = (await store.list(MARKER_PREFIX)).map(({ name }) => name);
    for (const marker of markers.filter((name) => name.startsWith(`${ownPrefix}dump-`))) {
      const file = marker.slice(ownPrefix.length);
      const isInUse =
        markers.some((other) => other !== marker && other.endsWith(`.${file}`)) ||
        (await isStoreNameTaken(store, `${getFileStem(file)}.json`));
      // An unreachable host may have the manifest, or a temporary file.
      if ((await store.isListingComplete?.()) === false) return;
      if (!isInUse) await store.delete(file);
      await store.delete(marker);
      if (!isInUse) ctx.report(`deleted the files of the unfinished backup ${getFileStem(file)}`);
    }
  };
  // On hosts, the lock does not reach a backup on the other side of a partition.
  if ((await store.isListingComplete?.()) === false) return;
  if (await ctx.runtime.store.isLocked("backup")) return;
  await withTaskLock(ctx, "backup", deleteFiles).catch((error: unknown) => {
    if (classifyError(error) !== "LEASE_HELD") throw error; // a backup runs on another host
  });
}
