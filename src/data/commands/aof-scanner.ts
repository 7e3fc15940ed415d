import { getTransactionPart, isTransactionOpen, type TransactionPart } from "./transactions.ts";

const NEWLINE = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const ZERO = 0x30;
const ARRAY_PREFIX = 0x2a; // *
const BULK_STRING_PREFIX = 0x24; // $
const ANNOTATION_PREFIX = 0x23; // #
/**
 * The maximum length of a header line, in bytes. A header holds only a number, so a longer line is corrupt. It must be
 * below the 1,023 bytes after which the server would start to read the next line (AOF_ANNOTATION_LINE_MAX_LEN).
 */
const MAX_LINE_BYTES = 256;
/** A number with more digits may not be a safe integer. */
const MAX_DIGITS = 15;
/** Enough for the commands that the scanner tracks itself: `SELECT` with its argument, `MULTI` and `EXEC`. */
const TRACKED_ARG_BYTES = 16;
const LOWERCASE_BIT = 0x20;

/** A command in an append-only file or in a replication stream, which has the same format. */
export interface ScannedAofCommand {
  /** The command name and arguments, each truncated to `AofCommandListener.maxArgBytes` bytes. */
  argv: Buffer[];
  /** The command's byte range, relative to the start of the scanned input. */
  start: number;
  end: number;
  /** The last timestamp annotation before the command (Unix time in seconds), or null if there is none. */
  time: number | null;
  /** The database selected by this command or an earlier one; null before the first `SELECT`. */
  db: number | null;
  part: TransactionPart;
  /** The start of the command's transaction, or else of the command. */
  unitStart: number;
  /** The chunk that ends the command, and the command's position in it. The position is -1 if it began in an earlier chunk. */
  chunk: Buffer;
  chunkOffset: number;
}

/** Returns the name of a scanned command in lowercase. */
export function getCommandName({ argv: [name] }: { argv: readonly Buffer[] }): string {
  return name?.toString("latin1").toLowerCase() ?? "";
}

/** Returns `select`, `multi`, `exec`, or else an empty string. Decoding each name would slow a scan by a tenth. */
function findTrackedName(arg: Buffer | undefined): string {
  const name = arg?.length === 6 ? "select" : arg?.length === 5 ? "multi" : arg?.length === 4 ? "exec" : "";
  for (let index = 0; index < name.length; index++)
    if (((arg?.[index] ?? 0) | LOWERCASE_BIT) !== name.charCodeAt(index)) return "";
  return name;
}

/** Receives each scanned command, with at most `maxArgBytes` bytes of each argument, or 16 if that is more. */
export interface AofCommandListener {
  /** With `Infinity`, the arguments share their memory with the scanned chunks. */
  maxArgBytes: number;
  /** The listener ignores later arguments, so they may be left out. */
  maxArgs?: number;
  onCommand(command: ScannedAofCommand): void;
}

/**
 * Scans an append-only file incrementally to find the end of its last complete command and its timestamps.
 *
 * A value can contain text that resembles an annotation, so the scanner follows the length prefixes as Redis
 * does (aof.c, loadSingleAppendOnlyFile). It skips argument data, except for the bytes that a listener
 * requests.
 */
export class AofScanner {
  /** The number of bytes up to the end of the last complete command or annotation. */
  completeBytes = 0;
  /** The first and last timestamp annotations (Unix time in seconds). */
  firstTime: number | null = null;
  lastTime: number | null = null;
  /**
   * False if a command precedes the first annotation. Such a command has the last timestamp before the
   * scanned range.
   */
  startsWithTime = false;
  /** Why the rest of the input cannot be parsed; null while the input is valid. */
  parseError: string | null = null;
  /** The database of the last `SELECT`, or null before the first one. */
  db: number | null = null;
  /** That of the last command. Set it and `db` to continue an earlier scan. */
  part: TransactionPart = "alone";

  private unitStart = 0;
  private bytesRead = 0;
  private line: Buffer = Buffer.alloc(0);
  /** The bytes that remain in the current argument, including its CRLF. */
  private remainingBytes = 0;
  /** The number of arguments that remain in the current command. */
  private remainingArgs = 0;
  private argv: Buffer[] = [];
  private argChunks: Buffer[] = [];
  private start = 0;
  /** How much of each argument of the current command to keep, or null to keep no arguments. */
  private argBytes: number | null = null;
  /** Where the line ends that `readLength` has read last. */
  private lineEnd = 0;

  constructor(private readonly listener: AofCommandListener | null = null) {}

  /** Like `completeBytes`, but without a last transaction that has no `EXEC`. */
  get committedBytes(): number {
    return isTransactionOpen(this.part) ? this.unitStart : this.completeBytes;
  }

  /** The caller may overwrite the chunk afterward, unless the listener's `maxArgBytes` is `Infinity`. */
  push(chunk: Buffer): void {
    let position = 0;
    while (position < chunk.length && this.parseError === null) {
      if (this.remainingBytes > 0) {
        const part = Math.min(this.remainingBytes, chunk.length - position);
        if (this.argBytes !== null)
          this.bufferArgBytes(chunk.subarray(position, position + part), this.argBytes);
        this.remainingBytes -= part;
        position += part;
        this.bytesRead += part;
        if (this.remainingBytes === 0) this.finishArg(chunk);
      } else position += this.readWholeCommand(chunk, position) || this.readLine(chunk, position);
    }
  }

  /** The fast path, for a well-formed command within one chunk. Returns its length, or 0 without reading anything. */
  private readWholeCommand(chunk: Buffer, start: number): number {
    if (this.remainingArgs > 0 || this.line.length > 0) return 0;
    const count = this.readLength(chunk, start, ARRAY_PREFIX);
    if (count <= 0) return 0;
    const maxBytes = this.getArgBytes(count);
    const maxArgs = this.listener?.maxArgs ?? count;
    const argv: Buffer[] = [];
    let position = this.lineEnd;
    for (let index = 0; index < count; index++) {
      const length = this.readLength(chunk, position, BULK_STRING_PREFIX);
      position = this.lineEnd + length + 2;
      if (length < 0 || position > chunk.length) return 0;
      if (maxBytes === null || index >= maxArgs) continue;
      const arg = chunk.subarray(this.lineEnd, this.lineEnd + Math.min(length, maxBytes));
      argv.push(maxBytes === Infinity ? arg : Buffer.from(arg));
    }
    this.start = this.bytesRead;
    this.bytesRead += position - start;
    this.finishCommand(argv, chunk, start);
    return position - start;
  }

  /** Reads a line such as `$12`. Returns -1 if the line is incomplete or has another form. */
  private readLength(chunk: Buffer, start: number, prefix: number): number {
    if (chunk[start] !== prefix) return -1;
    let length = 0;
    for (let position = start + 1; position <= start + MAX_DIGITS + 1; position++) {
      const byte = chunk[position] ?? 0;
      if (byte < ZERO || byte > ZERO + 9) {
        this.lineEnd = position + 2;
        return position > start + 1 && byte === CARRIAGE_RETURN && chunk[position + 1] === NEWLINE
          ? length
          : -1;
      }
      length = length * 10 + byte - ZERO;
    }
    return -1;
  }

  /** Without a listener, only a command that may be tracked needs its arguments. */
  private getArgBytes(argumentCount: number): number | null {
    if (this.listener !== null) return Math.max(this.listener.maxArgBytes, TRACKED_ARG_BYTES);
    return argumentCount <= 2 ? TRACKED_ARG_BYTES : null;
  }

  private readLine(chunk: Buffer, position: number): number {
    const end = chunk.indexOf(NEWLINE, position);
    const part = chunk.subarray(position, end === -1 ? chunk.length : end + 1);
    this.bytesRead += part.length;
    this.line = this.line.length === 0 ? part : Buffer.concat([this.line, part]);
    if (this.line.length > MAX_LINE_BYTES) this.parseError = "a header line is too long";
    else if (end !== -1) {
      this.parseLine(this.line);
      this.line = Buffer.alloc(0);
    } else this.line = Buffer.from(this.line); // Copy, because the caller may reuse the chunk.
    return part.length;
  }

  private parseLine(line: Buffer): void {
    const text = line.toString("latin1").trimEnd();
    // The server reads `1e3` as 1 and `0x10` as 0, so only plain digits are certain to mean the same here.
    const number = /^.\d+$/.test(text) ? Number(text.slice(1)) : NaN;
    if (this.remainingArgs > 0) {
      if (line[0] === BULK_STRING_PREFIX && Number.isSafeInteger(number)) this.remainingBytes = number + 2;
      else this.parseError = `expected the length of a value, found ${JSON.stringify(text.slice(0, 40))}`;
    } else if (line[0] === ARRAY_PREFIX && Number.isSafeInteger(number) && number > 0) {
      this.remainingArgs = number;
      this.argBytes = this.getArgBytes(number);
      this.start = this.bytesRead - line.length;
      this.argv = [];
    } else if (line[0] === ANNOTATION_PREFIX) this.parseAnnotation(text);
    else this.parseError = `expected a command, found ${JSON.stringify(text.slice(0, 40))}`;
  }

  private parseAnnotation(text: string): void {
    const time = /^#TS:(\d+)$/.exec(text)?.[1];
    if (time !== undefined) {
      if (this.completeBytes === 0) this.startsWithTime = true;
      this.firstTime ??= Number(time);
      this.lastTime = Number(time);
    }
    this.completeBytes = this.bytesRead;
  }

  /**
   * Buffers the start of the current argument from `part`, up to the listener's limit and without the
   * trailing CRLF.
   */
  private bufferArgBytes(part: Buffer, maxBytes: number): void {
    const bufferedBytes = this.argChunks.reduce((sum, { length }) => sum + length, 0);
    const bytesToCopy = Math.min(maxBytes - bufferedBytes, part.length, this.remainingBytes - 2);
    if (bytesToCopy <= 0) return;
    this.argChunks.push(
      maxBytes === Infinity ? part.subarray(0, bytesToCopy) : Buffer.copyBytesFrom(part, 0, bytesToCopy),
    );
  }

  private finishArg(chunk: Buffer): void {
    if (this.argBytes !== null) this.argv.push(Buffer.concat(this.argChunks));
    this.argChunks = [];
    this.remainingArgs -= 1;
    if (this.remainingArgs === 0) this.finishCommand(this.argv, chunk, -1);
  }

  private finishCommand(argv: Buffer[], chunk: Buffer, chunkOffset: number): void {
    const { start, bytesRead: end, lastTime: time } = this;
    this.completeBytes = end;
    const name = findTrackedName(argv[0]);
    if (name === "select") this.db = Number(argv[1]);
    if (name === "multi" || !isTransactionOpen(this.part)) this.unitStart = start;
    this.part = getTransactionPart(name, this.part);
    const { db, part, unitStart } = this;
    this.listener?.onCommand({ argv, start, end, time, db, part, unitStart, chunk, chunkOffset });
  }
}

/**
 * Returns the byte offset of the first command that is later than `second` (Unix time), or null if there is
 * none.
 *
 * `redis-check-aof --truncate-to-timestamp` cannot replace this: Valkey 9.1's version does not recognize its
 * own RDB base.
 * @throws if the bytes before that command are not in the format of an append-only file
 */
export async function findAofOffsetAfterTime(
  chunks: AsyncIterable<Buffer>,
  second: number,
): Promise<number | null> {
  let offset: number | null = null;
  const scanner = new AofScanner({
    maxArgBytes: 0,
    maxArgs: 0,
    onCommand: ({ time, start }) => {
      if (time !== null && time > second) offset ??= start;
    },
  });
  for await (const chunk of chunks) {
    scanner.push(chunk);
    if (offset !== null) break;
    if (scanner.parseError !== null) throw new Error(scanner.parseError);
  }
  return offset;
}
