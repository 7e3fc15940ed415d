import { readFile, stat } from "node:fs/promises";
import { UsageError, VedetteError, getErrorCode } from "../../base/errors.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { mergeLogsByTime, parseLogLine, type LogLine } from "../../runtimes/logs/log-lines.ts";
import { LogReader } from "../../runtimes/logs/log-reader.ts";
import { listLogSources } from "../../runtimes/logs/log-sources.ts";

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
 * Returns the lines that match a pattern in the logs of the given nodes, including rotated files. Lines are
 * grouped by node, in log order.
 * @param since skips files last modified before this time (Unix ms)
 */
export async function searchLogs(
  ctx: Context,
  nodes: readonly NodeId[],
  pattern: RegExp,
  since = -Infinity,
): Promise<LogLine[]> {
  const lines: LogLine[] = [];
  for (const node of nodes) {
    // Read one file at a time: there may be dozens, of up to 10 MB each.
    for (const file of await ctx.runtime.logs.listFiles(node)) {
      const matches = await searchLogFile(node, file, pattern, since);
      for (const line of matches) lines.push(line);
    }
  }
  return lines;
}

async function searchLogFile(node: NodeId, file: string, pattern: RegExp, since: number): Promise<LogLine[]> {
  let text: string;
  let modifiedAt: number;
  try {
    modifiedAt = (await stat(file)).mtimeMs;
    if (modifiedAt < since) return [];
    text = await readFile(file, "utf8");
  } catch (error) {
    if (getErrorCode(error) === "ENOENT") return []; // the file was rotated after it was listed
    throw new VedetteError(`reading ${file}`, { cause: error });
  }
  // Drop an incomplete last line, which is still being written.
  const lines = text.slice(0, text.lastIndexOf("\n") + 1).split("\n");
  const last = parseLogLine(
    node,
    lines.findLast((line) => parseLogLine(node, line, null).hasTimestamp) ?? "",
    null,
  );
  const shift = inferTimeZoneShiftMs(last.time, modifiedAt);
  return (
    lines
      .filter((line) => pattern.test(line))
      // Copy the line. A substring would keep the entire file (up to 10 MB) in memory.
      .map((line) => parseLogLine(node, Buffer.from(line).toString(), null))
      .map((line) => (line.time === null ? line : { ...line, time: line.time + shift }))
  );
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

/** Formats a log line as one line of JSON, for log shippers. */
export function formatLogLineJson({ node, time, pid, role, level, message }: LogLine): string {
  const timestamp = time === null ? null : new Date(time).toISOString();
  return JSON.stringify({ time: timestamp, node, pid, role, level, message });
}
