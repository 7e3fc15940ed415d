import { Readable } from "node:stream";
import { createGunzip, gzip } from "node:zlib";
import { availableParallelism } from "node:os";
import { promisify } from "node:util";
import { readFileSync } from "node:fs";
import { VedetteError } from "../../../errors.ts";
import type { BackupCompression } from "../../../topology/backup.ts";
import { STREAM_CHUNK_BYTES, pipeWithCleanup } from "./meter.ts";
import type { Topology } from "../../../topology/model.ts";

/** Before the last line of a header (age-encryption.org/v1). */
const HEADER_END = "\n--- ";
/** Of some hundred bytes for each recipient: bytes. */
const MAX_HEADER_BYTES = 1024 * 1024;

/** How the data of a backup is stored. */
export interface BackupEncoding {
  compression: BackupCompression;
  /** age recipients (`age1…`); none: not encrypted. */
  recipients: readonly string[];
}

export function isCompressedOrEncrypted({ compression, recipients }: BackupEncoding): boolean {
  return compression !== "none" || recipients.length > 0;
}

/** Nothing, `.gz`, `.gz.age`: what follows the name of what is packed. */
export function getEncodingSuffix({ compression, recipients }: BackupEncoding): string {
  return `${compression === "gzip" ? ".gz" : ""}${recipients.length > 0 ? ".age" : ""}`;
}

/** The stages between an RDB and what is stored; an error of any of them ends the last one. */
export async function encodeBackupStream(
  rdb: Readable,
  { compression, recipients }: BackupEncoding,
): Promise<Readable> {
  const compressed = compression === "gzip" ? Readable.from(gzipBlocks(rdb), { objectMode: false }) : rdb;
  if (recipients.length === 0) return compressed;
  const { encryptWithAge } = await import("./age.ts");
  return fromWeb(await encryptWithAge(recipients, toWeb(compressed)));
}

/** The way back. Throws VedetteError for an identity that does not fit. */
export async function decodeBackupStream(
  stored: Readable,
  from: { compression: BackupCompression; encryption: "age" | null; file: string },
  identities: readonly string[],
): Promise<Readable> {
  const decrypted = from.encryption === null ? stored : await decrypt(stored, from.file, identities);
  return from.compression === "gzip"
    ? pipeWithCleanup(decrypted, createGunzip({ chunkSize: STREAM_CHUNK_BYTES }))
    : decrypted;
}

/** The identities of the topology's file, which holds one a line, and comments. */
export function readAgeIdentities({ backup }: Topology, file: string | null = null): string[] {
  const path = file ?? backup.identityFile;
  if (path === null) return [];
  try {
    return readFileSync(path, "utf8")
      .split("\n")
      .map((line) => line.trim())
      .filter((line) => line.startsWith("AGE-SECRET-KEY-"));
  } catch (cause) {
    throw new VedetteError(`reading the age identities in ${path}`, { cause });
  }
}

const IDENTITY_ADVICE =
  "set backup.identityFile to the file with the age identity (AGE-SECRET-KEY-…), or name it with --identity";

export function createMissingIdentityError(action: string): VedetteError {
  return new VedetteError(`${action}: it is encrypted`, { next: IDENTITY_ADVICE });
}

async function decrypt(stored: Readable, file: string, identities: readonly string[]): Promise<Readable> {
  if (identities.length === 0) throw createMissingIdentityError(`opening ${file}`);
  const { decryptWithAge } = await import("./age.ts");
  try {
    const limited = Readable.from(limitHeaderSize(stored), { objectMode: false });
    return fromWeb(await decryptWithAge(identities, toWeb(limited)));
  } catch (cause) {
    stored.destroy();
    throw new VedetteError(`opening ${file}: none of the identities fits, or the file is damaged`, {
      cause,
      next: IDENTITY_ADVICE,
    });
  }
}

/** The data after the header of age is read as it comes, but the library holds the header until it ends, however long it is. */
async function* limitHeaderSize(stored: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let header: Buffer | null = Buffer.alloc(0);
  for await (const chunk of stored) {
    if (header === null) {
      yield chunk;
      continue;
    }
    header = Buffer.concat([header, chunk]);
    if (header.includes(HEADER_END)) {
      yield header;
      header = null;
    } else if (header.length > MAX_HEADER_BYTES) throw new Error("it does not begin as age does");
  }
  if (header !== null) yield header;
}

function toWeb(stream: Readable): ReadableStream<Uint8Array> {
  return Readable.toWeb(stream) as ReadableStream<Uint8Array>;
}

function fromWeb(stream: ReadableStream<Uint8Array>): Readable {
  return Readable.fromWeb(stream as Parameters<typeof Readable.fromWeb>[0]);
}

const compress = promisify(gzip);

/** More saves some percent and costs several times as much: Redis compresses long strings itself. */
const GZIP_LEVEL = 1;
const GZIP_BLOCK_BYTES = 4 * 1024 * 1024;
/** More would hold up to twice as many megabytes each, and a disk is no faster. */
const MAX_PARALLEL_BLOCKS = 4;

/**
 * Compresses blocks beside one another, one for each core but one, which is left to the nodes: a core packs slower than a node saves. What comes out
 * is one gzip member after the other, which `gunzip` reads as one file (RFC 1952, 2.2).
 */
async function* gzipBlocks(source: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const concurrency = Math.max(1, Math.min(availableParallelism() - 1, MAX_PARALLEL_BLOCKS));
  const queue: Promise<Buffer>[] = [];
  for await (const block of splitIntoBlocks(source)) {
    const compressed = compress(block, { level: GZIP_LEVEL });
    compressed.catch(() => {}); // told when its turn comes
    queue.push(compressed);
    const first = queue.length < concurrency ? undefined : queue.shift();
    if (first !== undefined) yield await first;
  }
  for (const pending of queue) yield await pending;
}

/** Of nothing one empty block: an empty file is no gzip file. */
async function* splitIntoBlocks(source: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let pieces: Buffer[] = [];
  let size = 0;
  let hasYielded = false;
  for await (const chunk of source) {
    pieces.push(chunk);
    size += chunk.length;
    if (size < GZIP_BLOCK_BYTES) continue;
    yield Buffer.concat(pieces);
    [pieces, size, hasYielded] = [[], 0, true];
  }
  if (size > 0 || !hasYielded) yield Buffer.concat(pieces);
}
