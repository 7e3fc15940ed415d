import * as z from "zod";
import { tryOrNull } from "../../../base/errors.ts";
import type { NodeId } from "../../../config/topology.ts";

/** A parsed line from the log of a node or the supervisor. */
export interface LogLine {
  /** The name of the node or service. */
  node: NodeId;
  /**
   * Unix time in ms. A line without a timestamp (such as a stack trace) inherits the previous line's time;
   * null if there is none.
   */
  time: number | null;
  pid: number | null;
  /** The role of the process when it wrote the line. A `child` is a forked process. */
  role: "master" | "replica" | "sentinel" | "child" | null;
  level: "debug" | "verbose" | "notice" | "warning" | null;
  message: string;
  /** Set on the line in which the supervisor or the console says why it exits. */
  isFatal?: true;
  /** False if the line has no timestamp and therefore continues the previous line. */
  hasTimestamp: boolean;
}

type ParsedFields = Omit<LogLine, "node" | "hasTimestamp">;

const ROLES = new Map<string, LogLine["role"]>([
  ["M", "master"],
  ["S", "replica"],
  ["X", "sentinel"],
  ["C", "child"],
]);

const LEVELS = new Map<string, LogLine["level"]>([
  [".", "debug"],
  ["-", "verbose"],
  ["*", "notice"],
  ["#", "warning"],
]);

/** Maps Valkey's logfmt role and level names (`serverLogRaw`) to the Redis symbols. */
const LOGFMT_SYMBOLS = new Map<string, string>([
  ["primary", "M"],
  ["replica", "S"],
  ["sentinel", "X"],
  ["RDB/AOF", "C"],
  ["debug", "."],
  ["info", "-"],
  ["notice", "*"],
  ["warning", "#"],
]);

/** The month names in a Redis timestamp. */
export const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

const REDIS_LINE =
  /^(\d{1,10}):([A-Z]) (\d{1,2} \w{3} \d{4} \d\d:\d\d:\d\d\.\d{3}|\d{4}-\d\d-\d\dT\S+|\d{13}) ([.\-*#]) (.*)$/;
/** Matches a line in Valkey's `log-format logfmt`. */
const LOGFMT_LINE = /^pid=(\d{1,10}) role=(\S+) timestamp="([^"]+)" level=(\w+) message="(.*)"$/;
const SCRIPT_LINE = /^(\d{1,2} \w{3} \d{4} \d\d:\d\d:\d\d) vedette\[[^\]]*\]: (.*)$/;
/** Matches `TIME LEVEL [FIELDS] MESSAGE`. Earlier versions wrote only the time and the message. */
const VEDETTE_LINE =
  /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z) (?:(INFO|WARN|ERROR|FATAL) \[(?:[^\]"]|"(?:[^"\\]|\\.)*")*\] )?(.*)$/;

const jsonEntrySchema = z.object({ time: z.string(), level: z.string(), msg: z.string() });

/** Longer lines are truncated to this many characters. Redis limits its own messages to 1024 (`LOG_MAX_LEN`). */
export const MAX_LINE_LENGTH = 4096;

/** The range of plausible timestamps (Unix ms). */
const [MIN_TIME, MAX_TIME] = [0, Date.UTC(2200, 0)];

/**
 * Parses one log line. Never throws: a line in an unknown format (a crash report, a child's output) or with an
 * impossible timestamp becomes the message as is.
 *
 * A client can write any line to a data node's log with `redis.log`, so no field of the result is authentic.
 */
export function parseLogLine(node: NodeId, line: string, previousTime: number | null): LogLine {
  const text = truncateLine(decodeJsonLogLine(line));
  const parsed = parseRedisLine(text) ?? parseScriptLine(text) ?? parseVedetteLine(text);
  if (parsed?.time != null && parsed.time >= MIN_TIME && parsed.time < MAX_TIME)
    return { node, ...parsed, hasTimestamp: true };
  return { node, time: previousTime, pid: null, role: null, level: null, message: text, hasTimestamp: false };
}

function truncateLine(line: string): string {
  // Copy the text, because a substring would keep the whole line in memory.
  return line.length <= MAX_LINE_LENGTH
    ? line
    : `${Buffer.from(line.slice(0, MAX_LINE_LENGTH)).toString()} …`;
}

/** Parses a line such as `4242:M 23 Nov 2026 09:02:05.123 * Ready to accept connections`. */
function parseRedisLine(text: string): ParsedFields | null {
  const [, pid, role = "", stamp = "", level = "", message = ""] =
    REDIS_LINE.exec(text) ?? LOGFMT_LINE.exec(text) ?? [];
  const time = parseTimestamp(stamp);
  if (pid === undefined || time === null) return null;
  return {
    time,
    pid: Number(pid),
    role: ROLES.get(LOGFMT_SYMBOLS.get(role) ?? role) ?? null,
    level: LEVELS.get(LOGFMT_SYMBOLS.get(level) ?? level) ?? null,
    message,
  };
}

/**
 * Parses a timestamp in any of Valkey's `log-timestamp-format` values: `legacy` (the Redis format), `iso8601`
 * or `milliseconds`.
 */
function parseTimestamp(stamp: string): number | null {
  if (/^\d+$/.test(stamp)) return Number(stamp);
  const absolute = stamp.includes("T") ? Date.parse(stamp) : NaN;
  return Number.isNaN(absolute) ? parseLocalTime(stamp) : absolute;
}

/** Parses a start script line such as `23 Nov 2026 09:02:05 vedette[redis-slave-1]: [waiting] …`. */
function parseScriptLine(text: string): ParsedFields | null {
  const [, stamp, message = ""] = SCRIPT_LINE.exec(text) ?? [];
  const time = parseLocalTime(stamp ?? "");
  return time === null ? null : { time, pid: null, role: null, level: "notice", message };
}

/** Parses a line of the supervisor or the console, in the text format of `terminal/process-logger.ts`. */
function parseVedetteLine(line: string): ParsedFields | null {
  const [, stamp, level = "INFO", message = ""] = VEDETTE_LINE.exec(line) ?? [];
  if (stamp === undefined) return null;
  const fields = { time: Date.parse(stamp), pid: null, role: null, message };
  if (level === "FATAL") return { ...fields, level: "warning", isFatal: true };
  return { ...fields, level: level === "INFO" ? "notice" : "warning" };
}

/**
 * Converts a JSON entry of the supervisor or the console to the text format, whose message is not escaped. Omits
 * the other fields. Returns any other line unchanged, including a JSON line of the history file.
 */
export function decodeJsonLogLine(line: string): string {
  const entry = line.startsWith('{"level":"')
    ? jsonEntrySchema.safeParse(tryOrNull((): unknown => JSON.parse(line))).data
    : undefined;
  return entry === undefined ? line : `${entry.time} ${entry.level.toUpperCase()} [] ${entry.msg}`;
}

/** Parses a Redis timestamp, which is in the local time zone of this host. */
function parseLocalTime(stamp: string): number | null {
  const [day, name, year, clock = ""] = stamp.split(" ");
  const month = MONTHS.indexOf(name ?? "");
  const [hours, minutes, seconds] = clock.split(":");
  if (month < 0 || seconds === undefined) return null;
  const [wholeSeconds, ms = "0"] = seconds.split(".");
  return new Date(
    Number(year),
    month,
    Number(day),
    Number(hours),
    Number(minutes),
    Number(wholeSeconds),
    Number(ms),
  ).getTime();
}

/**
 * Merges the log lines of several nodes by time. Preserves each node's order, even if its clock was set back
 * or a timestamp has no milliseconds.
 */
export function mergeLogsByTime(nodes: readonly (readonly LogLine[])[]): LogLine[] {
  return nodes
    .flatMap((lines) => {
      let latest = -Infinity;
      return lines.map((line) => ({ line, at: (latest = Math.max(latest, line.time ?? -Infinity)) }));
    })
    .sort((a, b) => (a.at === b.at ? 0 : a.at - b.at))
    .map(({ line }) => line);
}
