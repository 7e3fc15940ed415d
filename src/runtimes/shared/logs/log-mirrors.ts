import { appendFileSync, mkdtempSync, rmSync, statSync, truncateSync, utimesSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { VedetteError } from "../../../base/errors.ts";
import { isPlainFileName } from "../../../base/paths.ts";
import type { NodeId } from "../../../config/topology.ts";
import { MONTHS } from "./log-lines.ts";

interface Mirror {
  file: string;
  /** Timestamp of the last mirrored line: an ISO date with nanoseconds. */
  lastTimestamp: string;
}

/**
 * Reads a container's log from `since` (an ISO date, or "" for the whole log), with each line prefixed by its
 * timestamp. Returns null if the container does not exist.
 */
type ReadLog = (node: NodeId, container: string, since: string) => Promise<string | null>;

/** The most that one read of a container's log may return. A client can flood a data node's log with `redis.log`. */
export const CONTAINER_LOG_LIMITS = { lines: 20_000, bytes: 3 * 1024 * 1024 };

/** A mirror that has grown beyond this size starts again with the next lines. */
const MAX_MIRROR_BYTES = 64 * 1024 * 1024;

/** The directories to delete at exit. They share one listener, because a process can open many runtimes. */
const createdDirs: string[] = [];

function deleteCreatedDirs(): void {
  for (const dir of createdDirs) rmSync(dir, { recursive: true, force: true });
}

/** A temporary directory for copies of logs. It is created on first use, and deleted when this process exits. */
export class MirrorDirectory {
  private dir: string | null = null;

  /** @throws {VedetteError} unless the name is a plain file name; parts of it come from other hosts */
  getPath(fileName: string): string {
    if (!isPlainFileName(fileName))
      throw new VedetteError(`copying a log: ${JSON.stringify(fileName)} is not a valid file name`);
    if (this.dir === null) {
      this.dir = mkdtempSync(join(tmpdir(), "vedette-logs-"));
      if (createdDirs.length === 0) process.once("exit", deleteCreatedDirs);
      createdDirs.push(this.dir);
    }
    return join(this.dir, fileName);
  }
}

/**
 * Mirrors container logs to temporary files for log readers. The files are deleted when this process exits.
 */
export class ContainerLogMirrors {
  private readonly dir = new MirrorDirectory();
  private readonly mirrors = new Map<string, Mirror>();

  constructor(private readonly read: ReadLog) {}

  /**
   * Updates the mirror of a container's log and returns its path in a list; empty if the container does not
   * exist.
   */
  async getLogFiles(node: NodeId, container: string | null): Promise<string[]> {
    const file = container === null ? null : await this.update(node, container);
    return file === null ? [] : [file];
  }

  private async update(node: NodeId, container: string): Promise<string | null> {
    const mirror = this.getOrCreateMirror(node, container);
    const output = await this.read(node, container, mirror.lastTimestamp);
    if (output === null) return null;
    const lines = parseLogLinesAfter(output, mirror.lastTimestamp);
    if (lines.length === 0) return mirror.file;
    if (statSync(mirror.file).size > MAX_MIRROR_BYTES) truncateSync(mirror.file);
    appendFileSync(mirror.file, lines.map(({ text }) => `${text}\n`).join(""));
    mirror.lastTimestamp = lines.at(-1)?.stamp ?? mirror.lastTimestamp;
    const written = new Date(mirror.lastTimestamp);
    utimesSync(mirror.file, written, written); // readers skip logs last modified before the time they search for
    return mirror.file;
  }

  private getOrCreateMirror(node: NodeId, container: string): Mirror {
    const known = this.mirrors.get(container);
    if (known !== undefined) return known;
    const mirror = {
      file: this.dir.getPath(`${node}.${container.slice(0, 12)}.log`),
      lastTimestamp: "",
    };
    appendFileSync(mirror.file, "", { mode: 0o600 });
    this.mirrors.set(container, mirror);
    return mirror;
  }
}

interface TimestampedLine {
  stamp: string;
  text: string;
}

/**
 * Parses lines such as `2026-11-26T09:02:05.123456789Z text` and returns those later than `last`. Exported
 * for tests.
 */
export function parseLogLinesAfter(log: string, last: string): TimestampedLine[] {
  return log.split("\n").flatMap((line) => {
    const separator = line.indexOf(" ");
    const stamp = line.slice(0, separator);
    return separator < 0 || stamp <= last || Number.isNaN(Date.parse(stamp))
      ? []
      : [{ stamp, text: toLocalTime(line.slice(separator + 1)) }];
  });
}

const REDIS_LINE = /^(\d+:[A-Z] )(\d{1,2} \w{3} \d{4} \d\d:\d\d:\d\d(?:\.\d{3})?)( [.\-*#] .*)$/;
const VALKEY_LINE = /^(pid=\d+ role=\S+ timestamp=")(\d{1,2} \w{3} \d{4} \d\d:\d\d:\d\d(?:\.\d{3})?)(".*)$/;
const SCRIPT_LINE = /^()(\d{1,2} \w{3} \d{4} \d\d:\d\d:\d\d)( vedette\[.*)$/;

/**
 * Converts a line's timestamp to local time. Containers log in UTC, but log readers assume the host's time
 * zone.
 */
function toLocalTime(text: string): string {
  const [, before, time = "", after] =
    REDIS_LINE.exec(text) ?? VALKEY_LINE.exec(text) ?? SCRIPT_LINE.exec(text) ?? [];
  const date = new Date(`${time} UTC`);
  if (before === undefined || Number.isNaN(date.getTime())) return text;
  const pad2 = (n: number) => String(n).padStart(2, "0");
  const month = MONTHS[date.getMonth()] ?? "";
  const clock = [date.getHours(), date.getMinutes(), date.getSeconds()].map(pad2).join(":");
  const ms = time.includes(".") ? `.${String(date.getMilliseconds()).padStart(3, "0")}` : "";
  return `${before}${pad2(date.getDate())} ${month} ${date.getFullYear()} ${clock}${ms}${after}`;
}
