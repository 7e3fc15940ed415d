import { dirname } from "node:path";
import { writeStreamToFile } from "../../../base/stream-to-file.ts";
import { getErrorCode, VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import type { BackupManifest } from "../backup-manifest.ts";
import { ChecksumStream, pipeWithCleanup } from "../encoding/checksum-stream.ts";
import { decodeBackupStream } from "../encoding/backup-encoding.ts";
import { assertLocalFreeSpace } from "../free-space.ts";
import type { BackupStore } from "../store/backup-store.ts";

export interface FetchRdbRequest {
  store: BackupStore;
  manifest: BackupManifest;
  identities: readonly string[];
  action: string;
  signal: AbortSignal;
  onBytes?: (done: number) => void;
}

/** A stored backup no longer matches its manifest or cannot be decoded. */
export class DamagedBackupError extends VedetteError {}

const DAMAGED_BACKUP_ADVICE = advise`choose another backup (${vedette`backup list`}) because this one is corrupted, and check the disk that stores it`;

/**
 * Downloads and decodes a backup's RDB file to a local path.
 *
 * Checks free space first and writes at most the size in the manifest, because a file of a few kilobytes can
 * decompress to more than any disk holds.
 * @throws `DamagedBackupError` if the size or checksum differs from the manifest, or the data is corrupt
 */
export async function fetchRdb(request: FetchRdbRequest, to: string): Promise<void> {
  const { store, manifest, identities, action, signal, onBytes } = request;
  await assertLocalFreeSpace(dirname(to), manifest.rdb.bytes, action);
  const stored = new ChecksumStream(onBytes, manifest.bytes);
  const plain = new ChecksumStream(() => {}, manifest.rdb.bytes);
  const source = pipeWithCleanup(await store.open(manifest.file), stored);
  const description = `${manifest.file} in ${store.location}`;
  try {
    const rdb = pipeWithCleanup(await decodeBackupStream(source, manifest, identities), plain);
    await writeStreamToFile(rdb, to, { flags: "wx", signal });
  } catch (cause) {
    signal.throwIfAborted();
    if (cause instanceof VedetteError) throw cause;
    const message = `${action}: reading ${description}`;
    throw isCorruptDataError(cause)
      ? new DamagedBackupError(message, { cause, next: DAMAGED_BACKUP_ADVICE })
      : new VedetteError(message, { cause });
  }
  if (stored.bytes !== manifest.bytes)
    throw new DamagedBackupError(
      `${action}: ${description} has ${stored.bytes} bytes, but its manifest records ${manifest.bytes}`,
      { next: DAMAGED_BACKUP_ADVICE },
    );
  if (stored.sha256() !== manifest.sha256 || plain.sha256() !== manifest.rdb.sha256)
    throw new DamagedBackupError(`${action}: ${description} does not match the checksum in its manifest`, {
      next: DAMAGED_BACKUP_ADVICE,
    });
}

/**
 * Returns true if gunzip or age has rejected the data. An error with any other code comes from the disk or
 * the network.
 */
function isCorruptDataError(error: unknown): boolean {
  const code = getErrorCode(error);
  return code === null || code.startsWith("Z_");
}
