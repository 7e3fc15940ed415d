const NEWLINE = 0x0a;
const ARRAY_PREFIX = 0x2a; // *
const BULK_STRING_PREFIX = 0x24; // $
const ANNOTATION_PREFIX = 0x23; // #
/** A line of the format holds a number; whatever is longer is none. */
const MAX_LINE_BYTES = 1_024;

/** One command of an append-only file, or of a replication stream, which has the same form. */
export interface ScannedCommand {
  /** Of each word the first bytes: no more than was asked for. */
  words: Buffer[];
  /** Of the whole command: bytes from the beginning of what was read. */
  start: number;
  end: number;
  /** Of the last annotation before it: seconds; null where nothing tells. */
  time: number | null;
  /** The database that was selected last, by this command or one before it; null while none was. */
  db: number | null;
}

export function getCommandName({ words: [name] }: Pick<ScannedCommand, "words">): string {
  return name?.toString("latin1").toLowerCase() ?? "";
}

/** The listener that is told of each command, and how much of each of the command's words it gets: bytes. */
export interface AofCommandListener {
  maxArgBytes: number;
  onCommand(command: ScannedCommand): void;
}

/**
 * Reads an append-only file as it comes by: how far its last whole command goes, and the times in it.
 *
 * What looks like an annotation within a value is none, so lengths are followed as Redis does (aof.c,
 * loadSingleAppendOnlyFile). Payload is skipped, but for what a listener asks for.
 */
export class AofScanner {
  /** Bytes up to the end of the last whole command or annotation. */
  completeBytes = 0;
  /** Of the first and last annotation: seconds. */
  firstTime: number | null = null;
  lastTime: number | null = null;
  /** False if a command precedes the first annotation. Such a command has the last time of the bytes before these. */
  startsWithTime = false;
  /** Why the rest cannot be read; null while it can. */
  parseError: string | null = null;

  private bytesRead = 0;
  private line: Buffer = Buffer.alloc(0);
  /** Of a value and its line end: bytes still to be skipped. */
  private remainingBytes = 0;
  /** Values of the present command still to come. */
  private remainingArgs = 0;
  private argv: Buffer[] = [];
  private argChunks: Buffer[] = [];
  private start = 0;
  private db: number | null = null;

  constructor(private readonly listener: AofCommandListener | null = null) {}

  push(chunk: Buffer): void {
    let position = 0;
    while (position < chunk.length && this.parseError === null) {
      if (this.remainingBytes > 0) {
        const part = Math.min(this.remainingBytes, chunk.length - position);
        if (this.listener !== null)
          this.bufferArgBytes(chunk.subarray(position, position + part), this.listener.maxArgBytes);
        this.remainingBytes -= part;
        position += part;
        this.bytesRead += part;
        if (this.remainingBytes === 0) this.finishArg();
      } else position += this.readLine(chunk, position);
    }
  }

  private readLine(chunk: Buffer, position: number): number {
    const end = chunk.indexOf(NEWLINE, position);
    const part = chunk.subarray(position, end === -1 ? chunk.length : end + 1);
    this.bytesRead += part.length;
    this.line = this.line.length === 0 ? part : Buffer.concat([this.line, part]);
    if (this.line.length > MAX_LINE_BYTES) this.parseError = "a line without an end";
    else if (end !== -1) {
      this.parseLine(this.line);
      this.line = Buffer.alloc(0);
    } else this.line = Buffer.from(this.line); // the chunk itself may be used again
    return part.length;
  }

  private parseLine(line: Buffer): void {
    const text = line.toString("latin1").trimEnd();
    const number = Number(text.slice(1));
    if (this.remainingArgs > 0) {
      if (line[0] === BULK_STRING_PREFIX && Number.isInteger(number) && number >= 0)
        this.remainingBytes = number + 2;
      else this.parseError = `${JSON.stringify(text.slice(0, 40))} where the length of a value belongs`;
    } else if (line[0] === ARRAY_PREFIX && Number.isInteger(number) && number > 0) {
      this.remainingArgs = number;
      this.start = this.bytesRead - line.length;
      this.argv = [];
    } else if (line[0] === ANNOTATION_PREFIX) this.parseAnnotation(text);
    else this.parseError = `${JSON.stringify(text.slice(0, 40))} where a command belongs`;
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

  /** `part` comes from a word and the end of its line, of both of which `skip` is left. */
  private bufferArgBytes(part: Buffer, maxBytes: number): void {
    const bufferedBytes = this.argChunks.reduce((sum, { length }) => sum + length, 0);
    const bytesToCopy = Math.min(maxBytes - bufferedBytes, part.length, this.remainingBytes - 2);
    if (bytesToCopy > 0) this.argChunks.push(part.subarray(0, bytesToCopy));
  }

  private finishArg(): void {
    if (this.listener !== null) this.argv.push(Buffer.concat(this.argChunks));
    this.argChunks = [];
    this.remainingArgs -= 1;
    if (this.remainingArgs > 0) return;
    this.completeBytes = this.bytesRead;
    const { argv, start } = this;
    if (getCommandName({ words: argv }) === "select") this.db = Number(argv[1]);
    this.listener?.onCommand({ words: argv, start, end: this.bytesRead, time: this.lastTime, db: this.db });
  }
}

/**
 * Returns the byte offset of the first command that is later than `second` (Unix time), or null if there is none.
 *
 * `redis-check-aof --truncate-to-timestamp` cannot replace this: Valkey 9.1's version does not recognize its own RDB base.
 *
 * @throws if the bytes before that command are not in the format of an append-only file
 */
export async function findFirstCommandAfter(
  chunks: AsyncIterable<Buffer>,
  second: number,
): Promise<number | null> {
  let offset: number | null = null;
  const scanner = new AofScanner({
    maxArgBytes: 0,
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

/** Redis' list of its append-only files: which of them make up the data set. */
export interface AofFiles {
  /** Null before the first one was written. */
  base: string | null;
  /** In the order in which they are read. */
  increments: string[];
}

/**
 * Reads a manifest (aof.c, aofLoadManifestFromFile): lines of `file NAME seq N type T`, where T is `b` for the base, `i`
 * for an increment, `h` for history, which is about to be deleted. Null for anything else.
 */
export function parseAofManifest(text: string): AofFiles | null {
  const files: AofFiles = { base: null, increments: [] };
  for (const line of text.split("\n").map((each) => each.trim())) {
    if (line === "" || line.startsWith("#")) continue;
    const [, quoted, plain, type] =
      /^file (?:"([^"]*)"|(\S+)) seq \d+ type ([bhi])(?: .*)?$/.exec(line) ?? [];
    const name = quoted ?? plain;
    if (name === undefined || name.includes("/")) return null;
    if (type === "b") files.base = name;
    if (type === "i") files.increments.push(name);
  }
  return files;
}
