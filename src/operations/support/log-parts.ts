import { open, stat } from "node:fs/promises";
import { errorCode } from "../../errors.ts";
import { findNode, type NodeId } from "../../topology/model.ts";
import { clockShift } from "../logs/logs.ts";
import type { Context } from "../context.ts";
import { parseLogLine } from "../../runtimes/logs/log-lines.ts";
import { lacking, only, type Gathered } from "./part.ts";
import { showBytes } from "../../topology/units.ts";

/** Of each log: the end of it, or with `--since` all from then on as long as there is room. Bytes. */
const LAST_BYTES = 1024 ** 2;
const MOST_BYTES = 8 * 1024 ** 2;

/** The end of one log. @param since wall clock ms, -Infinity for the last part */
export async function logPart(ctx: Context, id: NodeId, since: number): Promise<Gathered> {
  const name = `logs/${id}.log`;
  const files = await ctx.runtime.logFiles(id);
  if (files.length === 0) return lacking(name, "there is no log of it");
  const most = since === -Infinity ? LAST_BYTES : MOST_BYTES;
  const { bytes, more, writtenAt } = await endOf(files, most);
  const lines = bytes.toString("latin1").split("\n");
  if (lines.at(-1) === "") lines.pop();
  const server = findNode(ctx.topology, id) !== null;
  const last = lines.findLast((line) => parseLogLine(id, line, null).stamped) ?? "";
  const shift = writtenAt === null ? 0 : clockShift(parseLogLine(id, last, null).time, writtenAt);
  const { text, leftOut } = logText(lines, { node: id, server }, since, shift);
  const cut = [
    ...(more ? [`only its last ${showBytes(most)}`] : []),
    ...(leftOut > 0 ? [`without ${leftOut} lines that may hold users' data`] : []),
  ].join(", ");
  const part = { name, what: `log of ${id}`, content: Buffer.from(text, "latin1") };
  return only(cut === "" ? part : { ...part, cut });
}

interface End {
  bytes: Buffer;
  /** There is more before it. */
  more: boolean;
  /** Of the newest file: wall clock ms. */
  writtenAt: number | null;
}

/** The last `most` bytes of these files together, oldest first, from the beginning of a line. */
async function endOf(files: readonly string[], most: number): Promise<End> {
  const found: Buffer[] = [];
  let room = most;
  let more = false;
  let writtenAt: number | null = null;
  for (const file of files.toReversed()) {
    const end: End | null = more ? null : await endOfFile(file, room);
    if (end === null) continue;
    writtenAt ??= end.writtenAt;
    found.unshift(end.bytes);
    room -= end.bytes.length;
    more = end.more;
  }
  return { bytes: Buffer.concat(found), more, writtenAt };
}

/** Null for one that was rotated away since it was listed. */
async function endOfFile(file: string, most: number): Promise<(End & { writtenAt: number }) | null> {
  try {
    const { size, mtimeMs } = await stat(file);
    const handle = await open(file, "r");
    try {
      const from = Math.max(0, size - most);
      const { buffer, bytesRead } = await handle.read(Buffer.alloc(size - from), 0, size - from, from);
      const bytes = buffer.subarray(0, bytesRead);
      // Half a line at its beginning might be half a secret, which nobody would know.
      const whole = from === 0 ? bytes : bytes.subarray(bytes.indexOf(10) + 1 || bytes.length);
      return { bytes: whole, more: from > 0, writtenAt: mtimeMs };
    } finally {
      await handle.close();
    }
  } catch (error) {
    if (errorCode(error) === "ENOENT") return null;
    throw error;
  }
}

/** Lines of ours and of libraries that have no time of their own and hold nothing of a user. */
const HARMLESS = [
  /^\*\*\* FATAL CONFIG FILE ERROR/,
  /^Reading the configuration file/,
  /^>>> '/,
  /^(?:Bad directive|Unrecognized|Invalid|argument must|Missing|Failed|Can't|Unknown|wrong number)/i,
  /^\S*(?:sh|node-start\.sh|companion-start\.sh|redis-server): /,
  /^=== REDIS BUG REPORT/,
  /^------ .* ------$/,
];

/** Parts of a crash report that tell of the server and not of what clients sent. */
const KEPT_SECTIONS =
  /^------ (?:STACK TRACE|INFO OUTPUT|MODULES INFO OUTPUT|CONFIG DEBUG OUTPUT|FAST MEMORY TEST)/;
const ANY_SECTION = /^------ .* ------$/;

/** In lines with a time, from which on they quote somebody. */
const QUOTES = [
  /(client->argv\[\d+\]: ).*/,
  /(Object raw string content: ).*/,
  /(Query buffer during protocol error: ).*/,
  /(argv\[\d+\]: ).*/,
  /(key ').*(?=' found in DB)/,
  /(Key '?).*?(?='? (?:expired|not found|does not exist))/,
  /(Possible SECURITY ATTACK detected.*? data: ).*/,
  /(after processing the command ').*?(?=')/,
];

interface LogText {
  text: string;
  /** Lines of which nothing is in it, because they may hold users' data. */
  leftOut: number;
}

/**
 * A log as it may be handed on: Redis and Sentinel write down pieces of what clients sent when they crash or complain.
 *
 * @param since wall clock ms: lines of an earlier time are not wanted; `shift` is added to the times that lines have
 */
export function logText(
  lines: readonly string[],
  { node, server }: { node: NodeId; server: boolean },
  since: number,
  shift = 0,
): LogText {
  const recent = lines.slice(firstSince(lines, node, since, shift));
  return server ? withoutUsersData(recent, node) : { text: recent.map(ended).join(""), leftOut: 0 };
}

function firstSince(lines: readonly string[], node: string, since: number, shift: number): number {
  if (since === -Infinity) return 0;
  const at = lines.findIndex((line) => (timeOf(node, line) ?? -Infinity) + shift >= since);
  return at === -1 ? lines.length : at;
}

/** Go programs have `time=2026-11-27T19:05:00.123Z level=…`, or `ts=`, or `t=`. */
function timeOf(node: string, line: string): number | null {
  const own = parseLogLine(node, line, null).time;
  if (own !== null) return own;
  const stamp = /^(?:ts|time|t)="?(\d{4}-\d\d-\d\dT[^\s"]+)/.exec(line)?.[1];
  const time = Date.parse(stamp ?? "");
  return Number.isNaN(time) ? null : time;
}

function withoutUsersData(lines: readonly string[], node: string): LogText {
  const out: string[] = [];
  let inside = false;
  let leftOut = 0;
  for (const line of lines) {
    const { stamped } = parseLogLine(node, line, null);
    if (stamped || ANY_SECTION.test(line)) inside = !stamped && KEPT_SECTIONS.test(line);
    if (stamped) out.push(withoutQuotes(line));
    else if (inside || HARMLESS.some((pattern) => pattern.test(line))) out.push(line);
    else leftOut += line.trim() === "" ? 0 : 1;
  }
  return { text: out.map(ended).join(""), leftOut };
}

function withoutQuotes(line: string): string {
  const pattern = QUOTES.find((each) => each.test(line));
  return pattern === undefined ? line : line.replace(pattern, "$1[left out]");
}

function ended(line: string): string {
  return `${line}\n`;
}
