import { dirname } from "node:path";
import { getErrorCode, listErrorChain, VedetteError } from "../../../base/errors.ts";
import { advise, vedette, type Advice } from "../../../base/remedy.ts";
import { writeStreamToFile } from "../../../base/stream-to-file.ts";
import type { BackupCompression } from "../../../config/settings/backup-settings.ts";
import { decodeBackupStream, parseEncodingSuffix, WrongAgeKeyError } from "../encoding/backup-encoding.ts";
import { ChecksumStream, computeStreamSha256, pipeWithCleanup } from "../encoding/checksum-stream.ts";
import type { BackupManifest } from "../backup-manifest.ts";
import { assertLocalFreeSpace } from "../free-space.ts";
import { isStoreError, StoreFileMissingError, type BackupStore } from "../store/backup-store.ts";

/** A stored file is missing, no longer matches its manifest, or cannot be decoded. */
export class DamagedBackupError extends VedetteError {}

interface FetchStoredFileRequest {
  store: BackupStore;
  identities: readonly string[];
  action: string;
  signal: AbortSignal;
  onBytes?: (done: number) => void;
}

/** What a manifest records about a file. The encoding defaults to the one that its name indicates. */
interface ExpectedFile {
  file: string;
  bytes: number;
  sha256: string;
  /** The size after decoding. No more is written, because a few kilobytes can decompress to more than any disk holds. */
  plainBytes: number;
  plainSha256?: string;
  compression?: BackupCompression;
  encryption?: "age" | null;
}

export interface FetchRdbRequest extends FetchStoredFileRequest {
  manifest: BackupManifest;
}

const DAMAGED_BACKUP_ADVICE = advise`choose another backup (${vedette`backup list`}) because this one is corrupted, and check the disk that stores it`;

/** Checks the free space, and then downloads and decodes a backup's RDB file. Throws like `fetchStoredFile`. */
export async function fetchRdb(request: FetchRdbRequest, to: string): Promise<void> {
  const { manifest, action } = request;
  await assertLocalFreeSpace(dirname(to), manifest.rdb.bytes, action);
  const expected = { ...manifest, plainBytes: manifest.rdb.bytes, plainSha256: manifest.rdb.sha256 };
  await fetchStoredFile(request, expected, { path: to, next: DAMAGED_BACKUP_ADVICE });
}

/**
 * Downloads and decodes a file of a backup or the archive to a local path.
 *
 * @param target a new file, or with `start` a position in an existing one; `next` is the advice for a damaged file
 * @throws {DamagedBackupError} only if the stored bytes prove it, and never for an error of the store or the local disk
 * @throws {WrongAgeKeyError} if there is no identity, or if the file is intact and no identity matches
 */
export async function fetchStoredFile(
  { store, identities, action, signal, onBytes }: FetchStoredFileRequest,
  expected: ExpectedFile,
  { path, start, next }: { path: string; start?: number; next?: Advice },
): Promise<void> {
  const { file, bytes, sha256, plainBytes, plainSha256 } = expected;
  const description = `${file} in ${store.location}`;
  const createDamageError = (problem: string): Error =>
    new DamagedBackupError(`${action}: ${description} ${problem}`, { next });
  const mismatch = "does not match the checksum in its manifest";
  const stored = new ChecksumStream(onBytes, bytes);
  const plain = new ChecksumStream(() => {}, plainBytes);
  try {
    const source = pipeWithCleanup(await store.open(file), stored);
    const decoded = await decodeBackupStream(
      source,
      { ...parseEncodingSuffix(file), ...expected },
      identities,
    );
    await writeStreamToFile(pipeWithCleanup(decoded, plain), path, {
      flags: start === undefined ? "wx" : "r+",
      start,
      signal,
    });
  } catch (cause) {
    signal.throwIfAborted();
    if (isStoreError(cause)) throw cause;
    if (cause instanceof StoreFileMissingError) throw createDamageError("is missing");
    if (cause instanceof WrongAgeKeyError) {
      // An altered header matches no identity either.
      const isAltered =
        identities.length > 0 &&
        (await computeStreamSha256(await store.open(file), bytes, signal)) !== sha256;
      throw isAltered ? createDamageError(mismatch) : cause;
    }
    const message = `${action}: reading ${description}`;
    throw isCorruptDataError(cause)
      ? new DamagedBackupError(message, { cause, next })
      : new VedetteError(message, { cause });
  } finally {
    stored.destroy();
  }
  if (stored.bytes !== bytes)
    throw createDamageError(`has ${stored.bytes} bytes, but its manifest records ${bytes}`);
  const isPlainIntact = plain.bytes === plainBytes && (plainSha256 ?? plain.sha256()) === plain.sha256();
  if (stored.sha256() !== sha256 || !isPlainIntact) throw createDamageError(mismatch);
}

/** Returns true if gunzip, age or a size limit has rejected the data. An error with any other code comes from the local disk. */
function isCorruptDataError(error: unknown): boolean {
  const code = getErrorCode(listErrorChain(error).at(-1));
  return code === null || code.startsWith("Z_");
}
