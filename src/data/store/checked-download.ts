import { addAbortSignal, type Readable } from "node:stream";
import { VedetteError } from "../../base/errors.ts";
import type { Advice } from "../../base/remedy.ts";
import { writeStreamToFile } from "../../base/stream-to-file.ts";
import type { BackupCompression } from "../../config/settings/backup-settings.ts";
import { decodeBackupStream, WrongAgeKeyError } from "./encoding/backup-encoding.ts";
import { ChecksumStream, computeStreamSha256, pipeWithCleanup } from "./encoding/checksum-stream.ts";
import { isStoreError, StoreFileMissingError, type BackupStore } from "./backup-store.ts";
import { parseEncodedName } from "./encoding/encoded-name.ts";
import { isCorruptDataError } from "./encoding/compression.ts";

/** A stored file is missing, no longer matches its manifest, or cannot be decoded. */
export class DamagedBackupError extends VedetteError {}

/** The kind of damage in which the store certainly lacks the file. */
export class MissingBackupFileError extends DamagedBackupError {}

export interface FetchStoredFileRequest {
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

/**
 * Downloads and decodes a file of a backup or the archive to a local path.
 *
 * @param target a new file, or with `start` a position in an existing one; `next` is the advice for a damaged file
 * @throws {DamagedBackupError} only if the stored bytes prove it, and never for an error of the store or the local disk
 * @throws {WrongAgeKeyError} if there is no identity, or if the file is intact and no identity matches
 */
export async function fetchStoredFile(
  request: FetchStoredFileRequest,
  expected: ExpectedFile,
  { path, start, next }: { path: string; start?: number; next?: Advice },
): Promise<void> {
  const download = new CheckedDownload(request, expected, next);
  const flags = start === undefined ? "wx" : "r+";
  try {
    await writeStreamToFile(await download.open(), path, { flags, start, signal: request.signal });
  } catch (cause) {
    throw await download.explain(cause);
  } finally {
    download.close();
  }
  download.assertIntact();
}

/** Yields the decoded content of a stored file. Throws like `fetchStoredFile`; for a wrong checksum, after the last chunk. */
export async function* readStoredFile(
  request: FetchStoredFileRequest & { next?: Advice },
  expected: ExpectedFile,
): AsyncGenerator<Buffer> {
  const download = new CheckedDownload(request, expected, request.next);
  try {
    yield* addAbortSignal(request.signal, await download.open()) as AsyncIterable<Buffer>;
  } catch (cause) {
    throw await download.explain(cause);
  } finally {
    download.close();
  }
  download.assertIntact();
}

const CHECKSUM_MISMATCH = "does not match the checksum in its manifest";

/** Decodes a stored file, and compares it with its manifest. */
class CheckedDownload {
  private readonly stored: ChecksumStream;
  private readonly plain: ChecksumStream;

  constructor(
    private readonly request: FetchStoredFileRequest,
    private readonly expected: ExpectedFile,
    private readonly next?: Advice,
  ) {
    this.stored = new ChecksumStream(request.onBytes, expected.bytes);
    this.plain = new ChecksumStream(() => {}, expected.plainBytes, expected.plainSha256 !== undefined);
  }

  async open(): Promise<Readable> {
    const { expected, request } = this;
    const source = pipeWithCleanup(await request.store.open(expected.file), this.stored);
    const encoding = { ...parseEncodedName(expected.file), ...expected };
    return pipeWithCleanup(await decodeBackupStream(source, encoding, request.identities), this.plain);
  }

  close(): void {
    this.stored.destroy();
  }

  /** Returns the error to throw for a failed download. */
  async explain(cause: unknown): Promise<unknown> {
    const { store, identities, action, signal } = this.request;
    const { file, bytes, sha256 } = this.expected;
    signal.throwIfAborted();
    if (isStoreError(cause)) return cause;
    if (cause instanceof StoreFileMissingError)
      return this.createDamageError("is missing", MissingBackupFileError);
    if (cause instanceof WrongAgeKeyError) {
      // An altered header matches no identity either.
      const isAltered =
        identities.length > 0 &&
        (await computeStreamSha256(await store.open(file), bytes, signal)) !== sha256;
      return isAltered ? this.createDamageError(CHECKSUM_MISMATCH) : cause;
    }
    const message = `${action}: reading ${file} in ${store.location}`;
    return isCorruptDataError(cause)
      ? new DamagedBackupError(message, { cause, next: this.next })
      : new VedetteError(message, { cause });
  }

  assertIntact(): void {
    const { stored, plain } = this;
    const { bytes, sha256, plainBytes, plainSha256 } = this.expected;
    if (stored.bytes !== bytes)
      throw this.createDamageError(`has ${stored.bytes} bytes, but its manifest records ${bytes}`);
    const isPlainIntact =
      plain.bytes === plainBytes && (plainSha256 === undefined || plainSha256 === plain.sha256());
    if (stored.sha256() !== sha256 || !isPlainIntact) throw this.createDamageError(CHECKSUM_MISMATCH);
  }

  private createDamageError(problem: string, Kind = DamagedBackupError): Error {
    const { store, action } = this.request;
    const message = `${action}: ${this.expected.file} in ${store.location} ${problem}`;
    return new Kind(message, { next: this.next });
  }
}
