import { readFile, stat } from "node:fs/promises";
import { VedetteError, getErrorCode } from "../../errors.ts";
import { listAllNodes, type NodeId, type Topology } from "../../topology/model.ts";
import { listAuxServices } from "../../topology/companions.ts";
import type { Context } from "../context.ts";
import { mergeLogsByTime, parseLogLine, type LogLine } from "../../runtimes/logs/log-lines.ts";
import { LogReader } from "../../runtimes/logs/log-reader.ts";

/** The steward has a log like a node's. */
const SUPERVISOR_LOG_NAME: NodeId = "steward";

/** How often logs are looked at while they are followed: ms. */
const POLL_INTERVAL_MS = 250;

/** Everything that has a log: all nodes, what watches them, and the steward. */
export function listLogNames(topology: Topology): NodeId[] {
  return [
    ...[...listAllNodes(topology), ...listAuxServices(topology)].map(({ id }) => id),
    SUPERVISOR_LOG_NAME,
  ];
}

/** The names asked for, all of them when none was, or a refusal that lists those there are. */
export function selectLogs(topology: Topology, requested: readonly NodeId[]): NodeId[] {
  const names = listLogNames(topology);
  const unknown = requested.find((name) => !names.includes(name));
  if (unknown !== undefined) {
    throw new VedetteError(`looking for the log of ${unknown}: cluster ${topology.name} has no such node`, {
      next: `there are logs of ${names.join(", ")}`,
    });
  }
  return requested.length === 0 ? names : [...new Set(requested)];
}

export function openLogs(ctx: Context, names: readonly NodeId[]): LogReader[] {
  return names.map((name) => new LogReader(name, () => ctx.runtime.listLogFiles(name)));
}

/** The last `count` lines of all these logs together, merged by time. */
export async function tailMergedLogs(readers: readonly LogReader[], count: number): Promise<LogLine[]> {
  const merged = mergeLogsByTime(await Promise.all(readers.map((reader) => reader.tail(count))));
  return count > 0 ? merged.slice(-count) : [];
}

/** Hands on what is written from now on, merged by time within each look, until `signal` aborts. */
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
/** No two places on earth have clocks further apart: ms. */
const MAX_TIME_ZONE_DIFF_MS = 26 * 3_600_000;
/** Between a line and the file's last write: ms. The start script's lines have whole seconds only. */
const MTIME_TOLERANCE_MS = 2_000;

/**
 * The lines of these nodes' logs, rotated ones too, that match; each node's in its own order. Files last written
 * before `since` (wall clock ms) are left out.
 */
export async function searchLogs(
  ctx: Context,
  nodes: readonly NodeId[],
  pattern: RegExp,
  since = -Infinity,
): Promise<LogLine[]> {
  const lines: LogLine[] = [];
  for (const node of nodes) {
    // One file at a time: a log may have 10 MB, and there may be dozens.
    for (const file of await ctx.runtime.listLogFiles(node)) {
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
    if (getErrorCode(error) === "ENOENT") return []; // rotated away since it was listed
    throw new VedetteError(`reading ${file}`, { cause: error });
  }
  // A line that is still being written is for the next look.
  const lines = text.slice(0, text.lastIndexOf("\n") + 1).split("\n");
  const last = parseLogLine(
    node,
    lines.findLast((line) => parseLogLine(node, line, null).stamped) ?? "",
    null,
  );
  const shift = inferTimeZoneShiftMs(last.time, modifiedAt);
  return (
    lines
      .filter((line) => pattern.test(line))
      // A part of a string keeps the whole in memory, here 10 MB a file: a copy does not.
      .map((line) => parseLogLine(node, Buffer.from(line).toString(), null))
      .map((line) => (line.time === null ? line : { ...line, time: line.time + shift }))
  );
}

/**
 * The shift to add to the times of a log whose process has another time zone than we (cron, systemd, `TZ=`): ms.
 *
 * Redis writes its own local time without saying which. Its last line was written when the file was, so a difference
 * that is a time zone's is one; any other says nothing (a copied file).
 */
export function inferTimeZoneShiftMs(lastLineAt: number | null, modifiedAt: number): number {
  if (lastLineAt === null) return 0;
  const shift = Math.round((modifiedAt - lastLineAt) / QUARTER_HOUR_MS) * QUARTER_HOUR_MS;
  const isZoneOffset = Math.abs(modifiedAt - lastLineAt - shift) <= MTIME_TOLERANCE_MS;
  return isZoneOffset && Math.abs(shift) <= MAX_TIME_ZONE_DIFF_MS ? shift : 0;
}

/** One object a line, for log shippers. */
export function formatLogLineJson({ node, time, pid, role, level, message }: LogLine): string {
  const timestamp = time === null ? null : new Date(time).toISOString();
  return JSON.stringify({ time: timestamp, node, pid, role, level, message });
}
