import { fstatSync } from "node:fs";
import type { NodeId } from "../../topology/model.ts";
import { getErrorCode } from "../../errors.ts";
import { parseLogLine, type LogLine } from "./log-lines.ts";
import { withOpenFile, readBytesAt } from "../file-reads.ts";

const CHUNK_BYTES = 64 * 1024;
const NEWLINE = 10;
/** For how many looks a file that is gone is remembered. */
const OFFSET_RETENTION_POLLS = 8;

/**
 * Reads one node's log files: first their last lines, then whatever is written afterwards.
 *
 * A file is known by its inode and not by its name, so that a rotation (which renames) neither repeats nor
 * loses a line: what a process still writes to the file that was moved aside is read from there.
 */
export class LogReader {
  private readonly offsets = new Map<string, { offset: number; poll: number }>();
  private pollCount = 0;
  private lastTime: number | null = null;

  constructor(
    readonly node: NodeId,
    /** The node's log files, oldest first; none while it has no log. */
    private readonly listFiles: () => Promise<string[]>,
  ) {}

  /** The last `count` lines there are; from now on `fresh` gives what follows them. */
  async tail(count: number): Promise<LogLine[]> {
    const texts: string[] = [];
    for (const file of (await this.listFiles()).toReversed()) {
      this.withLog(file, (fd, key, size) => {
        const { lines, end } = readLastLines(fd, size, count - texts.length);
        texts.unshift(...lines);
        this.offsets.set(key, { offset: end, poll: 0 });
      });
    }
    return this.parse(texts);
  }

  /** Lines completed since the last call. */
  async readNewLines(): Promise<LogLine[]> {
    const texts: string[] = [];
    const poll = (this.pollCount += 1);
    for (const file of await this.listFiles()) {
      this.withLog(file, (fd, key, size) => {
        const known = this.offsets.get(key)?.offset ?? 0;
        const from = known > size ? 0 : known; // somebody emptied it
        const { lines, end } = readLinesFrom(fd, from, size);
        texts.push(...lines);
        this.offsets.set(key, { offset: end, poll });
      });
    }
    // Not at once: a file that is renamed between listing and opening is missed for one look.
    for (const [key, { poll: last }] of this.offsets)
      if (last < poll - OFFSET_RETENTION_POLLS) this.offsets.delete(key);
    return this.parse(texts);
  }

  private parse(texts: readonly string[]): LogLine[] {
    return texts.map((text) => {
      const line = parseLogLine(this.node, text, this.lastTime);
      this.lastTime = line.time;
      return line;
    });
  }

  private withLog(file: string, use: (fd: number, key: string, size: number) => void): void {
    try {
      withOpenFile(file, (fd) => {
        const { dev, ino, birthtimeMs, size } = fstatSync(fd);
        // With the birth time, since the inode of a deleted log may be the next one's.
        use(fd, `${dev}:${ino}:${birthtimeMs}`, size);
      });
    } catch (error) {
      if (getErrorCode(error) === "ENOENT") return; // rotated away since it was listed: found under its new name next time
      throw error;
    }
  }
}

/** Whole lines from `from` on. `end` is behind the last newline: the rest is still being written. */
function readLinesFrom(fd: number, from: number, size: number): { lines: string[]; end: number } {
  const bytes = readBytesAt(fd, from, size - from);
  const end = bytes.lastIndexOf(NEWLINE) + 1;
  return { lines: splitLines(bytes.subarray(0, end)), end: from + end };
}

/** The last `count` whole lines, read from the end backwards: a log may be large. */
function readLastLines(fd: number, size: number, count: number): { lines: string[]; end: number } {
  let bytes = Buffer.alloc(0);
  let from = size;
  // One newline more than lines: the one in front of the first of them.
  while (from > 0 && countNewlines(bytes) <= Math.max(count, 1)) {
    const length = Math.min(CHUNK_BYTES, from);
    from -= length;
    bytes = Buffer.concat([readBytesAt(fd, from, length), bytes]);
  }
  const end = bytes.lastIndexOf(NEWLINE) + 1;
  const lines = splitLines(bytes.subarray(0, end));
  return { lines: count > 0 ? lines.slice(-count) : [], end: from + end };
}

function countNewlines(bytes: Buffer): number {
  let count = 0;
  for (let at = bytes.indexOf(NEWLINE); at >= 0; at = bytes.indexOf(NEWLINE, at + 1)) count += 1;
  return count;
}

function splitLines(bytes: Buffer): string[] {
  return bytes.length === 0 ? [] : bytes.toString("utf8").slice(0, -1).split(/\r?\n/);
}
