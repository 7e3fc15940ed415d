const NEWLINE = 0x0a;
const COMMAND = 0x2a; // *
const TEXT = 0x24; // $
const ANNOTATION = 0x23; // #
/** A line of the format holds a number; whatever is longer is none. */
const LONGEST_LINE = 1_024;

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

export function nameOf({ words: [name] }: Pick<ScannedCommand, "words">): string {
  return name?.toString("latin1").toLowerCase() ?? "";
}

/** The listener that is told of each command, and how much of each of the command's words it gets: bytes. */
export interface Listener {
  keep: number;
  command(found: ScannedCommand): void;
}

/**
 * Reads an append-only file as it comes by: how far its last whole command goes, and the times in it.
 *
 * What looks like an annotation within a value is none, so lengths are followed as Redis does (aof.c,
 * loadSingleAppendOnlyFile). Payload is skipped, but for what a listener asks for.
 */
export class AofScan {
  /** Bytes up to the end of the last whole command or annotation. */
  whole = 0;
  /** Of the first and last annotation: seconds. */
  firstTime: number | null = null;
  lastTime: number | null = null;
  /** False if a command precedes the first annotation. Such a command has the last time of the bytes before these. */
  startsWithTime = false;
  /** Why the rest cannot be read; null while it can. */
  damage: string | null = null;

  private seen = 0;
  private line: Buffer = Buffer.alloc(0);
  /** Of a value and its line end: bytes still to be skipped. */
  private skip = 0;
  /** Values of the present command still to come. */
  private values = 0;
  private words: Buffer[] = [];
  private word: Buffer[] = [];
  private start = 0;
  private db: number | null = null;

  constructor(private readonly listener: Listener | null = null) {}

  push(chunk: Buffer): void {
    let at = 0;
    while (at < chunk.length && this.damage === null) {
      if (this.skip > 0) {
        const part = Math.min(this.skip, chunk.length - at);
        if (this.listener !== null) this.keepOf(chunk.subarray(at, at + part), this.listener.keep);
        this.skip -= part;
        at += part;
        this.seen += part;
        if (this.skip === 0) this.valueEnds();
      } else at += this.readLine(chunk, at);
    }
  }

  private readLine(chunk: Buffer, at: number): number {
    const end = chunk.indexOf(NEWLINE, at);
    const part = chunk.subarray(at, end === -1 ? chunk.length : end + 1);
    this.seen += part.length;
    this.line = this.line.length === 0 ? part : Buffer.concat([this.line, part]);
    if (this.line.length > LONGEST_LINE) this.damage = "a line without an end";
    else if (end !== -1) {
      this.lineEnds(this.line);
      this.line = Buffer.alloc(0);
    } else this.line = Buffer.from(this.line); // the chunk itself may be used again
    return part.length;
  }

  private lineEnds(line: Buffer): void {
    const text = line.toString("latin1").trimEnd();
    const number = Number(text.slice(1));
    if (this.values > 0) {
      if (line[0] === TEXT && Number.isInteger(number) && number >= 0) this.skip = number + 2;
      else this.damage = `${JSON.stringify(text.slice(0, 40))} where the length of a value belongs`;
    } else if (line[0] === COMMAND && Number.isInteger(number) && number > 0) {
      this.values = number;
      this.start = this.seen - line.length;
      this.words = [];
    } else if (line[0] === ANNOTATION) this.annotation(text);
    else this.damage = `${JSON.stringify(text.slice(0, 40))} where a command belongs`;
  }

  private annotation(text: string): void {
    const time = /^#TS:(\d+)$/.exec(text)?.[1];
    if (time !== undefined) {
      if (this.whole === 0) this.startsWithTime = true;
      this.firstTime ??= Number(time);
      this.lastTime = Number(time);
    }
    this.whole = this.seen;
  }

  /** `part` comes from a word and the end of its line, of both of which `skip` is left. */
  private keepOf(part: Buffer, keep: number): void {
    const kept = this.word.reduce((sum, { length }) => sum + length, 0);
    const wanted = Math.min(keep - kept, part.length, this.skip - 2);
    if (wanted > 0) this.word.push(part.subarray(0, wanted));
  }

  private valueEnds(): void {
    if (this.listener !== null) this.words.push(Buffer.concat(this.word));
    this.word = [];
    this.values -= 1;
    if (this.values > 0) return;
    this.whole = this.seen;
    const { words, start } = this;
    if (nameOf({ words }) === "select") this.db = Number(words[1]);
    this.listener?.command({ words, start, end: this.seen, time: this.lastTime, db: this.db });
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
  const scan = new AofScan({
    keep: 0,
    command: ({ time, start }) => {
      if (time !== null && time > second) offset ??= start;
    },
  });
  for await (const chunk of chunks) {
    scan.push(chunk);
    if (offset !== null) break;
    if (scan.damage !== null) throw new Error(scan.damage);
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
