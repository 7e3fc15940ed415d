import { fstatSync } from "node:fs";
import type { NodeId } from "../../config/topology.ts";
import { getErrorCode } from "../../base/errors.ts";
import { parseLogLine, type LogLine } from "./log-lines.ts";
import { withOpenFile, readBytesAt } from "../../base/file-reads.ts";

const CHUNK_BYTES = 64 * 1024;
const NEWLINE = 10;
/** Number of polls for which the read offset of a missing file is kept. */
const OFFSET_RETENTION_POLLS = 8;

/**
 * Reads a node's log files: first the last lines, then the lines appended later.
 *
 * Files are tracked by inode instead of name, so rotation neither repeats nor loses lines, even if a process
 * still writes to the renamed file.
 */
export class LogReader {
  private readonly offsets = new Map<string, { offset: number; poll: number }>();
  private pollCount = 0;
  private lastTime: number | null = null;

  constructor(
    readonly node: NodeId,
    /** Lists the node's log files, oldest first; empty if it has no log yet. */
    private readonly listFiles: () => Promise<string[]>,
  ) {}

  /** Returns the last `count` lines. `LogReader.readNewLines` then continues after them. */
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

  /** Returns the lines completed since the last call. */
  async readNewLines(): Promise<LogLine[]> {
    const texts: string[] = [];
    const poll = (this.pollCount += 1);
    let known = 0;
    for (const file of (await this.listFiles()).toReversed()) {
      this.withLog(file, (fd, key, size) => {
        // An unknown file that is older than a known one is its rotated copy, and takes over its offset.
        known = this.offsets.get(key)?.offset ?? known;
        const from = known > size ? 0 : known; // the file was truncated
        const { lines, end } = readLinesFrom(fd, from, size);
        texts.unshift(...lines);
        this.offsets.set(key, { offset: end, poll });
      });
    }
    // Keep offsets for a few polls: a file renamed between listing and opening is missing from one poll.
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
        // Include the birth time, because a new log may reuse the inode of a deleted one.
        use(fd, `${dev}:${ino}:${birthtimeMs}`, size);
      });
    } catch (error) {
      // rotated since it was listed; the next poll finds it under its new name
      if (getErrorCode(error) === "ENOENT") return;
      throw error;
    }
  }
}

/**
 * Reads the complete lines starting at offset `from`. `end` is the offset after the last newline; the rest is
 * still being written.
 */
function readLinesFrom(fd: number, from: number, size: number): { lines: string[]; end: number } {
  const bytes = readBytesAt(fd, from, size - from);
  const end = bytes.lastIndexOf(NEWLINE) + 1;
  return { lines: splitLines(bytes.subarray(0, end)), end: from + end };
}

/** Reads the last `count` complete lines, backward from the end because the log may be large. */
function readLastLines(fd: number, size: number, count: number): { lines: string[]; end: number } {
  let bytes = Buffer.alloc(0);
  let from = size;
  // One extra newline is needed to find the start of the first line.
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
