import { existsSync } from "node:fs";
import { Readable } from "node:stream";
import { VedetteError } from "../../../base/errors.ts";
import { advise, setting } from "../../../base/remedy.ts";
import { readIdentityFile } from "../../../base/identity-file.ts";
import type { BackupCompression } from "../../../config/settings/backup-settings.ts";
import { POD_IDENTITY_FILE } from "../../../render/kubernetes/pod-paths.ts";
import type { Topology } from "../../../config/topology.ts";
import { COMPRESSIONS } from "./compression.ts";
import { COMPRESSION_SUFFIXES } from "./encoded-name.ts";

/** The compression and encryption of a backup's data. */
export interface BackupEncoding {
  compression: BackupCompression;
  /** The age recipients (`age1…`); empty if the data is not encrypted. */
  recipients: readonly string[];
}

interface StoredFileEncoding {
  file: string;
  compression: BackupCompression;
  encryption: "age" | null;
}

/** Returns true if the data is compressed or encrypted. */
export function isCompressedOrEncrypted({ compression, recipients }: BackupEncoding): boolean {
  return compression !== "none" || recipients.length > 0;
}

/** Returns the file name suffix for an encoding, such as `.gz.age`. */
export function getEncodingSuffix({ compression, recipients }: BackupEncoding): string {
  return `${COMPRESSION_SUFFIXES[compression]}${recipients.length > 0 ? ".age" : ""}`;
}

/** Compresses and encrypts an RDB stream for storage. An error in any step fails the call or its stream. */
export async function encodeBackupStream(
  rdb: Readable,
  { compression, recipients }: BackupEncoding,
): Promise<Readable> {
  const compressed = COMPRESSIONS[compression].compress(rdb);
  if (recipients.length === 0) return compressed;
  deferErrorToReader(rdb);
  const { encryptWithAge } = await import("./age-encryption.ts");
  return fromWeb(await encryptWithAge(recipients, toWeb(compressed)));
}

/**
 * Decrypts and decompresses a stored stream.
 *
 * @throws {WrongAgeKeyError} if no identity matches. An altered header has the same effect; `fetchStoredFile` tells them apart.
 */
export async function decodeBackupStream(
  stored: Readable,
  from: StoredFileEncoding,
  identities: readonly string[],
): Promise<Readable> {
  const decrypted = from.encryption === null ? stored : await decrypt(stored, from.file, identities);
  return COMPRESSIONS[from.compression].decompress(decrypted);
}

/**
 * Reads the age identities from `file`, or by default from `backup.identityFile` or the Secret that is mounted in the
 * supervisor's pod. The file has one identity per line; comments are ignored.
 */
export function readAgeIdentities({ backup, kubernetes }: Topology, file: string | null = null): string[] {
  const isMounted = kubernetes.identitySecret !== null && existsSync(POD_IDENTITY_FILE);
  const path = file ?? backup.identityFile ?? (isMounted ? POD_IDENTITY_FILE : null);
  if (path === null) return [];
  try {
    return readIdentityFile(path);
  } catch (cause) {
    const next = cause instanceof VedetteError ? cause.remedy : null;
    throw new VedetteError(`reading the age identities in ${path}`, { cause, next });
  }
}

const IDENTITY_ADVICE = advise`pass the file that contains the age identity (AGE-SECRET-KEY-…) with --identity, or set ${setting("backup.identityFile")}`;

/** No age identity was given, or none of them can decrypt a file. This is not damage. */
export class WrongAgeKeyError extends VedetteError {}

/** Creates the error for an encrypted backup when no age identity was given. */
export function createMissingAgeIdentityError(action: string): VedetteError {
  return new WrongAgeKeyError(`${action}: the backup is encrypted`, { next: IDENTITY_ADVICE });
}

async function decrypt(stored: Readable, file: string, identities: readonly string[]): Promise<Readable> {
  deferErrorToReader(stored);
  if (identities.length === 0) throw createMissingAgeIdentityError(`decrypting ${file}`);
  const { decryptWithAge } = await import("./age-encryption.ts");
  try {
    const plain = await decryptWithAge(identities, toWeb(stored));
    if (plain !== null) return fromWeb(plain);
  } catch (cause) {
    stored.destroy();
    throw new VedetteError(`decrypting ${file}`, {
      cause,
      next: cause instanceof VedetteError ? cause.remedy : null,
    });
  }
  stored.destroy();
  throw new WrongAgeKeyError(
    `decrypting ${file}: wrong key: no age identity matches a recipient of the file`,
    {
      next: advise`if ${setting("backup.recipients")} has changed since, use the key of that time; ${IDENTITY_ADVICE}`,
    },
  );
}

/** Keeps a stream that fails while the age library loads from crashing the process. Its reader gets the error. */
function deferErrorToReader(stream: Readable): void {
  stream.on("error", () => {});
}

function toWeb(stream: Readable): ReadableStream<Uint8Array> {
  // `Readable.toWeb` would turn a destroyed stream into an empty one that ends without an error.
  if (stream.destroyed) throw stream.errored ?? new Error("the stream closed before it was read");
  return Readable.toWeb(stream) as ReadableStream<Uint8Array>;
}

function fromWeb(stream: ReadableStream<Uint8Array>): Readable {
  return Readable.fromWeb(stream as Parameters<typeof Readable.fromWeb>[0]);
}
