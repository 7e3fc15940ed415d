import { fstatSync } from "node:fs";
import type { NodeId } from "../../../config/topology.ts";
import { getErrorCode } from "../../../base/errors.ts";
import { parseLogLine, type LogLine } from "./log-lines.ts";
import { withOpenFile, readBytesAt } from "../../../base/file-reads.ts";

const CHUNK_BYTES = 64 * 1024;
const NEWLINE = 10;
/** The most that one call reads and returns. A client can flood a data node's log with `redis.log`. */
const MAX_READ_BYTES = 16 * 1024 * 1024;
const MAX_READ_LINES = 100_000;
/** The line that stands for the part of a log that exceeds these limits. */
export const OMITTED_LINES_NOTICE = "[earlier lines omitted: the log exceeds the size limit of one read]";
/** Number of polls for which the read offset of a missing file is kept. */
const OFFSET_RETENTION_POLLS = 8;

/**
 * Reads a node's log files: first the last lines, then the lines appended later.
 *
 * Files are tracked by inode instead of name, so rotation neither repeats nor loses lines, even if a process
 * still writes to the renamed file. A read that exceeds the limits returns `OMITTED_LINES_NOTICE` and the newest lines.
 */
export class LogReader {
  private readonly offsets = new Map<string, { offset: number; poll: number }>();
  private pollCount = 0;
  private lastTime: number | null = null;

  constructor(
    readonly node: NodeId,
    /** Lists the node's log files, oldest first; empty if it has no log yet. */
    private readonly listFiles: () => Promise<string[]>,
    /** The most that one call reads. The supervisor and the console need a lower limit, because of their small heaps. */
    private readonly maxBytes = MAX_READ_BYTES,
  ) {}

  /** Returns the last `count` lines. `LogReader.readNewLines` then continues after them. */
  async tail(count: number): Promise<LogLine[]> {
    return this.parse(await this.tailText(count));
  }

  /** Returns the lines completed since the last call. */
  async readNewLines(): Promise<LogLine[]> {
    return this.parse(await this.readNewText());
  }

  /** Like `LogReader.tail`, but does not parse the lines. */
  async tailText(count: number): Promise<string[]> {
    const collector = new LineCollector(count, this.maxBytes);
    for (const file of (await this.listFiles()).toReversed()) {
      this.withLog(file, (fd, key, size) => {
        this.offsets.set(key, { offset: collector.collect(fd, 0, size), poll: 0 });
      });
    }
    return collector.getLines();
  }

  /** Like `LogReader.readNewLines`, but does not parse the lines. */
  async readNewText(): Promise<string[]> {
    const collector = new LineCollector(Infinity, this.maxBytes);
    const poll = (this.pollCount += 1);
    let known = 0;
    for (const file of (await this.listFiles()).toReversed()) {
      this.withLog(file, (fd, key, size) => {
        // An unknown file that is older than a known one is its rotated copy, and takes over its offset.
        known = this.offsets.get(key)?.offset ?? known;
        const from = known > size ? 0 : known; // the file was truncated
        this.offsets.set(key, { offset: collector.collect(fd, from, size), poll });
      });
    }
    // Keep offsets for a few polls: a file renamed between listing and opening is missing from one poll.
    for (const [key, { poll: last }] of this.offsets)
      if (last < poll - OFFSET_RETENTION_POLLS) this.offsets.delete(key);
    return collector.getLines();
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

/** Collects the last lines of a log from its files, newest file first, within the limits of one read. */
class LineCollector {
  /** Newest first. */
  private readonly lines: string[] = [];
  private isCut = false;

  constructor(
    private readonly count: number,
    private remainingBytes: number,
  ) {}

  /** Adds the complete lines between two offsets, and returns the offset after the last of them. */
  collect(fd: number, from: number, size: number): number {
    const end = findEndOfLastLine(fd, from, size);
    if (this.isCut || this.lines.length >= this.count) return end;
    const start = Math.max(from, end - this.remainingBytes);
    this.remainingBytes -= end - start;
    for (const block of readLineBlocksBackward(fd, start, end, start === from)) {
      for (const line of block.toString("utf8").split("\n").toReversed()) {
        this.isCut = this.lines.length === MAX_READ_LINES;
        if (this.isCut || this.lines.push(line.replace(/\r$/, "")) >= this.count) return end;
      }
    }
    this.isCut = start > from;
    return end;
  }

  getLines(): string[] {
    return [...(this.isCut ? [OMITTED_LINES_NOTICE] : []), ...this.lines.toReversed()];
  }
}

/**
 * Returns the offset after the last newline between two offsets; the rest is still being written. Returns `from` if the
 * last 16 MB contain none.
 */
export function findEndOfLastLine(fd: number, from: number, size: number): number {
  for (let end = size; end > Math.max(from, size - MAX_READ_BYTES); end -= CHUNK_BYTES) {
    const start = Math.max(from, end - CHUNK_BYTES);
    const index = readBytesAt(fd, start, end - start).lastIndexOf(NEWLINE);
    if (index >= 0) return start + index + 1;
  }
  return from;
}

/**
 * Yields the lines between two offsets in blocks of at most 128 KB, newest block first. A block has no final newline.
 * Of a line that is longer than 64 KB, only the beginning may be kept.
 *
 * @param end the offset after a newline
 * @param isLineStart false if `start` may be inside a line, which is then dropped
 */
export function* readLineBlocksBackward(
  fd: number,
  start: number,
  end: number,
  isLineStart: boolean,
): Generator<Buffer> {
  let firstLine = Buffer.alloc(0);
  for (let to = end - 1; to > start; to -= CHUNK_BYTES) {
    const from = Math.max(start, to - CHUNK_BYTES);
    const bytes = Buffer.concat([readBytesAt(fd, from, to - from), firstLine]);
    const newline = bytes.indexOf(NEWLINE);
    if (newline >= 0) yield bytes.subarray(newline + 1);
    firstLine = bytes.subarray(0, Math.min(newline < 0 ? bytes.length : newline, CHUNK_BYTES));
  }
  if (isLineStart && end > start) yield firstLine;
}
