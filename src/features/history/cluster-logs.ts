import { closeSync, fstatSync, openSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import { UsageError, VedetteError, getErrorCode } from "../../base/errors.ts";
import { findNode, type NodeId, type Topology } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { mergeLogsByTime, parseLogLine, type LogLine } from "../../runtimes/shared/logs/log-lines.ts";
import {
  findEndOfLastLine,
  LogReader,
  readLineBlocksBackward,
} from "../../runtimes/shared/logs/log-reader.ts";
import { listLogSources } from "../../runtimes/shared/logs/log-sources.ts";

/** How often followed logs are checked for new lines. */
const POLL_INTERVAL_MS = 250;

/**
 * Returns the requested log names, or all of them if none was requested. On plain hosts, `supervisor` and `agent`
 * select those of all hosts.
 * @throws {UsageError} for an unknown name; the error lists the valid names
 */
export function selectLogs(topology: Topology, requested: readonly NodeId[]): NodeId[] {
  const sources = listLogSources(topology);
  const names = sources.map(({ id }) => id);
  const expand = (name: string) =>
    sources.flatMap(({ id, fileName }) => (id === name || fileName === name ? id : []));
  const unknown = requested.find((name) => expand(name).length === 0);
  if (unknown !== undefined) {
    throw new UsageError(`reading the log of ${unknown}: cluster ${topology.name} has no such node`, {
      next: `choose one of: ${names.join(", ")}`,
    });
  }
  return requested.length === 0 ? names : [...new Set(requested.flatMap(expand))];
}

/** Creates a reader for each of the named logs. */
export function openLogs(ctx: Context, names: readonly NodeId[]): LogReader[] {
  return names.map((name) => new LogReader(name, () => ctx.runtime.logs.listFiles(name)));
}

/** Merges the logs by time and returns the last `count` lines. */
export async function tailMergedLogs(readers: readonly LogReader[], count: number): Promise<LogLine[]> {
  const merged = mergeLogsByTime(await Promise.all(readers.map((reader) => reader.tail(count))));
  return count > 0 ? merged.slice(-count) : [];
}

/** Delivers new log lines until `signal` aborts. The lines of each poll are merged by time. */
export async function followLogs(
  ctx: Context,
  readers: readonly LogReader[],
  signal: AbortSignal,
  onLines: (lines: LogLine[]) => void,
): Promise<void> {
  while (!signal.aborted) {
    const lines = mergeLogsByTime(await Promise.all(readers.map((reader) => reader.readNewLines())));
    if (lines.length > 0) onLines(lines);
    await ctx.clock.sleep(POLL_INTERVAL_MS, signal);
  }
}

const QUARTER_HOUR_MS = 15 * 60_000;
/** The largest difference between any two time zones. */
const MAX_TIME_ZONE_DIFF_MS = 26 * 3_600_000;
/**
 * Allowed difference between the timestamp of the last line and the file's modification time. The start
 * script logs whole seconds only.
 */
const MTIME_TOLERANCE_MS = 2_000;

/**
 * The limits of a search in one node's log. A client can fill a data node's log with matching lines, and the console
 * has a heap of 64 MB. A failover adds about 20 matches to a Sentinel's log, and 5 to a data node's.
 */
const MAX_SEARCH_BYTES = 128 * 1024 * 1024;
const MAX_MATCHES = { sentinel: 20_000, redis: 2_000 };
/** Longer lines are not events, so a search ignores them. */
const MAX_MATCH_LENGTH = 1024;

/**
 * Returns the newest lines that match a pattern in the logs of the given nodes, including rotated files. Lines are
 * grouped by node, in log order. Omits lines without a timestamp.
 * @param pattern must not be anchored, because it is also tested against blocks of lines
 * @param since skips files last modified before this time (Unix ms)
 */
export async function searchLogs(
  ctx: Context,
  nodes: readonly NodeId[],
  pattern: RegExp,
  since = -Infinity,
): Promise<LogLine[]> {
  const linesByNode: LogLine[][] = [];
  for (const node of nodes) {
    const kind = findNode(ctx.topology, node)?.kind ?? "redis";
    const search: LogSearch = {
      node,
      pattern,
      since,
      matches: [],
      maxMatches: MAX_MATCHES[kind],
      remainingBytes: MAX_SEARCH_BYTES,
    };
    for (const file of (await ctx.runtime.logs.listFiles(node)).toReversed()) {
      await searchLogFile(file, search).catch((error: unknown) => {
        // A missing file was rotated after it was listed.
        if (getErrorCode(error) !== "ENOENT") throw new VedetteError(`reading ${file}`, { cause: error });
      });
    }
    linesByNode.push(search.matches.toReversed());
  }
  return linesByNode.flat();
}

interface LogSearch {
  node: NodeId;
  pattern: RegExp;
  since: number;
  /** Newest first. */
  matches: LogLine[];
  maxMatches: number;
  remainingBytes: number;
}

async function searchLogFile(file: string, search: LogSearch): Promise<void> {
  const { node, pattern, matches, maxMatches } = search;
  const fd = openSync(file, "r");
  try {
    const { size, mtimeMs } = fstatSync(fd);
    if (mtimeMs < search.since) return;
    const end = findEndOfLastLine(fd, 0, size);
    const start = Math.max(0, end - search.remainingBytes);
    search.remainingBytes -= end - start;
    let shift: number | null = null;
    for (const block of readLineBlocksBackward(fd, start, end, start === 0)) {
      await setImmediate(); // keep the console responsive
      const text = block.toString();
      shift ??= inferTimeZoneShiftMs(findLastTimestamp(node, text), mtimeMs);
      for (const candidate of pattern.test(text) ? text.split("\n").toReversed() : []) {
        if (matches.length >= maxMatches) return;
        if (candidate.length > MAX_MATCH_LENGTH || !pattern.test(candidate)) continue;
        // Copy the line. A substring would keep the entire block in memory.
        const line = parseLogLine(node, Buffer.from(candidate).toString(), null);
        if (line.time !== null) matches.push({ ...line, time: line.time + shift });
      }
    }
  } finally {
    closeSync(fd);
  }
}

function findLastTimestamp(node: NodeId, text: string): number | null {
  const line = text.split("\n").findLast((each) => parseLogLine(node, each, null).hasTimestamp);
  return parseLogLine(node, line ?? "", null).time;
}

/**
 * Returns the correction, in ms, to add to the timestamps of a log whose process uses a different time zone
 * (cron, systemd, `TZ=`).
 *
 * Redis logs local time without a zone. The last line was written at the file's modification time, so the
 * difference between the two reveals the zone. A difference that is not a valid zone offset, as with a copied
 * file, gives 0.
 */
export function inferTimeZoneShiftMs(lastLineAt: number | null, modifiedAt: number): number {
  if (lastLineAt === null) return 0;
  const shift = Math.round((modifiedAt - lastLineAt) / QUARTER_HOUR_MS) * QUARTER_HOUR_MS;
  const isZoneOffset = Math.abs(modifiedAt - lastLineAt - shift) <= MTIME_TOLERANCE_MS;
  return isZoneOffset && Math.abs(shift) <= MAX_TIME_ZONE_DIFF_MS ? shift : 0;
}

/** One line of `vedette logs --json`. */
export interface LogLineJson extends Pick<LogLine, "node" | "pid" | "role" | "level" | "message"> {
  /** A line without a timestamp gets that of the previous line. */
  time: string | null;
}

/** Formats a log line as one line of JSON, for log shippers. */
export function formatLogLineJson({ node, time, pid, role, level, message }: LogLine): string {
  const timestamp = time === null ? null : new Date(time).toISOString();
  return JSON.stringify({ time: timestamp, node, pid, role, level, message } satisfies LogLineJson);
}
