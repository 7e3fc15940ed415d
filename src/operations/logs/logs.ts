import { readFile, stat } from "node:fs/promises";
import { VedetteError, errorCode } from "../../errors.ts";
import { allNodes, type NodeId, type Topology } from "../../topology/model.ts";
import { companions } from "../../topology/companions.ts";
import type { Context } from "../context.ts";
import { mergeByTime, parseLogLine, type LogLine } from "../../runtimes/logs/log-lines.ts";
import { LogReader } from "../../runtimes/logs/log-reader.ts";

/** The steward has a log like a node's. */
const STEWARD: NodeId = "steward";

/** How often logs are looked at while they are followed: ms. */
const LOOK_EVERY_MS = 250;

/** Everything that has a log: all nodes, what watches them, and the steward. */
export function logNames(topology: Topology): NodeId[] {
  return [...[...allNodes(topology), ...companions(topology)].map(({ id }) => id), STEWARD];
}

/** The names asked for, all of them when none was, or a refusal that lists those there are. */
export function chooseLogs(topology: Topology, asked: readonly NodeId[]): NodeId[] {
  const names = logNames(topology);
  const unknown = asked.find((name) => !names.includes(name));
  if (unknown !== undefined) {
    throw new VedetteError(`looking for the log of ${unknown}: cluster ${topology.name} has no such node`, {
      next: `there are logs of ${names.join(", ")}`,
    });
  }
  return asked.length === 0 ? names : [...new Set(asked)];
}

export function openLogs(ctx: Context, names: readonly NodeId[]): LogReader[] {
  return names.map((name) => new LogReader(name, () => ctx.runtime.logFiles(name)));
}

/** The last `count` lines of all these logs together, merged by time. */
export async function lastOf(readers: readonly LogReader[], count: number): Promise<LogLine[]> {
  const merged = mergeByTime(await Promise.all(readers.map((reader) => reader.tail(count))));
  return count > 0 ? merged.slice(-count) : [];
}

/** Hands on what is written from now on, merged by time within each look, until `signal` aborts. */
export async function follow(
  ctx: Context,
  readers: readonly LogReader[],
  signal: AbortSignal,
  use: (lines: LogLine[]) => void,
): Promise<void> {
  while (!signal.aborted) {
    const lines = mergeByTime(await Promise.all(readers.map((reader) => reader.fresh())));
    if (lines.length > 0) use(lines);
    await ctx.clock.sleep(LOOK_EVERY_MS, signal);
  }
}

const QUARTER_MS = 15 * 60_000;
/** No two places on earth have clocks further apart: ms. */
const MOST_APART_MS = 26 * 3_600_000;
/** Between a line and the file's last write: ms. The start script's lines have whole seconds only. */
const WRITTEN_MS = 2_000;

/**
 * The lines of these nodes' logs, rotated ones too, that match; each node's in its own order. Files last written
 * before `since` (wall clock ms) are left out.
 */
export async function readLines(
  ctx: Context,
  nodes: readonly NodeId[],
  wanted: RegExp,
  since = -Infinity,
): Promise<LogLine[]> {
  const lines: LogLine[] = [];
  for (const node of nodes) {
    // One file at a time: a log may have 10 MB, and there may be dozens.
    for (const file of await ctx.runtime.logFiles(node)) {
      const found = await matching(node, file, wanted, since);
      for (const line of found) lines.push(line);
    }
  }
  return lines;
}

async function matching(node: NodeId, file: string, wanted: RegExp, since: number): Promise<LogLine[]> {
  let text: string;
  let writtenAt: number;
  try {
    writtenAt = (await stat(file)).mtimeMs;
    if (writtenAt < since) return [];
    text = await readFile(file, "utf8");
  } catch (error) {
    if (errorCode(error) === "ENOENT") return []; // rotated away since it was listed
    throw new VedetteError(`reading ${file}`, { cause: error });
  }
  // A line that is still being written is for the next look.
  const all = text.slice(0, text.lastIndexOf("\n") + 1).split("\n");
  const last = parseLogLine(node, all.findLast((line) => parseLogLine(node, line, null).stamped) ?? "", null);
  const shift = clockShift(last.time, writtenAt);
  return (
    all
      .filter((line) => wanted.test(line))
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
export function clockShift(lastLine: number | null, writtenAt: number): number {
  if (lastLine === null) return 0;
  const shift = Math.round((writtenAt - lastLine) / QUARTER_MS) * QUARTER_MS;
  const exact = Math.abs(writtenAt - lastLine - shift) <= WRITTEN_MS;
  return exact && Math.abs(shift) <= MOST_APART_MS ? shift : 0;
}

/** One object a line, for log shippers. */
export function logJson({ node, time, pid, role, level, message }: LogLine): string {
  const at = time === null ? null : new Date(time).toISOString();
  return JSON.stringify({ time: at, node, pid, role, level, message });
}
