import { open, stat } from "node:fs/promises";
import { getErrorCode } from "../../../base/errors.ts";
import { toNamePattern } from "../../../base/untrusted-names.ts";
import { toUnicodeEscape } from "../../../base/control-characters.ts";
import { findNode, type NodeId } from "../../../config/topology.ts";
import { inferTimeZoneShiftMs } from "../../history/cluster-logs.ts";
import type { Context } from "../../../engine/context.ts";
import { decodeJsonLogLine, parseLogLine } from "../../../runtimes/shared/logs/log-lines.ts";
import {
  toMissingBundleFileResult,
  toCollectedBundleFiles,
  type CollectedBundleFiles,
} from "./bundle-file.ts";
import { pluralize, formatBytes } from "../../../base/units.ts";

/**
 * How much of each log is included by default, in bytes. With `--since`, `MAX_TAIL_BYTES` applies instead.
 */
const DEFAULT_TAIL_BYTES = 1024 ** 2;
const MAX_TAIL_BYTES = 8 * 1024 ** 2;

/**
 * Collects the tail of one log for the support bundle.
 * @param since the earliest time to include (wall-clock ms), or -Infinity for the default tail
 */
export async function collectLogFile(ctx: Context, id: NodeId, since: number): Promise<CollectedBundleFiles> {
  const name = `logs/${id}.log`;
  const files = await ctx.runtime.logs.listFiles(id);
  if (files.length === 0) return toMissingBundleFileResult(name, "no log file was found");
  const maxBytes = since === -Infinity ? DEFAULT_TAIL_BYTES : MAX_TAIL_BYTES;
  const { bytes, isTruncated, modifiedAt } = await readLogTail(files, maxBytes);
  const lines = bytes.toString("latin1").split("\n");
  if (lines.at(-1) === "") lines.pop();
  const isServer = findNode(ctx.topology, id) !== null;
  const lastTimestampedLine = lines.findLast((line) => parseLogLine(id, line, null).hasTimestamp) ?? "";
  const clockOffsetMs =
    modifiedAt === null
      ? 0
      : inferTimeZoneShiftMs(parseLogLine(id, lastTimestampedLine, null).time, modifiedAt);
  const { text, omittedLines } = sanitizeLog(lines, { node: id, isServer }, since, clockOffsetMs);
  const omitted = [
    ...(isTruncated ? [`truncated to the last ${formatBytes(maxBytes)}`] : []),
    ...(omittedLines > 0 ? [`omitted ${pluralize(omittedLines, "line")} that may contain user data`] : []),
  ].join(", ");
  const part = { name, description: `log of ${id}`, content: Buffer.from(text, "latin1") };
  return toCollectedBundleFiles(omitted === "" ? part : { ...part, omitted });
}

interface LogTail {
  bytes: Buffer;
  /** True if the log has earlier content that is not included. */
  isTruncated: boolean;
  /** The modification time of the newest file (wall-clock ms). */
  modifiedAt: number | null;
}

/**
 * Reads the last `maxBytes` of a rotated log, starting at a line boundary. `files` must be ordered oldest
 * first.
 */
export async function readLogTail(files: readonly string[], maxBytes: number): Promise<LogTail> {
  const chunks: Buffer[] = [];
  let remainingBytes = maxBytes;
  let isTruncated = false;
  let modifiedAt: number | null = null;
  for (const file of files.toReversed()) {
    const tail: LogTail | null = isTruncated ? null : await readFileTail(file, remainingBytes);
    if (tail === null) continue;
    modifiedAt ??= tail.modifiedAt;
    chunks.unshift(tail.bytes);
    remainingBytes -= tail.bytes.length;
    isTruncated = tail.isTruncated;
  }
  return { bytes: Buffer.concat(chunks), isTruncated, modifiedAt };
}

/**
 * Reads the last `maxBytes` of a file, starting at a line boundary. Returns null if log rotation has removed
 * the file since it was listed.
 */
async function readFileTail(
  file: string,
  maxBytes: number,
): Promise<(LogTail & { modifiedAt: number }) | null> {
  try {
    const { size, mtimeMs } = await stat(file);
    await using handle = await open(file, "r");
    const offset = Math.max(0, size - maxBytes);
    const { buffer, bytesRead } = await handle.read(Buffer.alloc(size - offset), 0, size - offset, offset);
    const bytes = buffer.subarray(0, bytesRead);
    // Drop a partial first line: it could contain part of a secret, which redaction would not recognize.
    const completeLines = offset === 0 ? bytes : bytes.subarray(bytes.indexOf(10) + 1 || bytes.length);
    return { bytes: completeLines, isTruncated: offset > 0, modifiedAt: mtimeMs };
  } catch (error) {
    if (getErrorCode(error) === "ENOENT") return null;
    throw error;
  }
}

/** Log lines without a timestamp that are known to contain no user data, such as startup errors. */
const SAFE_LINE_PATTERNS = [
  /^\*\*\* FATAL CONFIG FILE ERROR/,
  /^Reading the configuration file/,
  /^>>> '/,
  /^(?:Bad directive|Unrecognized|Invalid|argument must|Missing|Failed|Can't|Unknown|wrong number)/i,
  /^\S*(?:sh|node-start\.sh|aux-service-start\.sh|redis-server): /,
  /^=== REDIS BUG REPORT/,
  /^------ .* ------$/,
];

/** The sections of a Redis crash report that describe the server and contain no client data. */
const SAFE_SECTION_HEADER =
  /^------ (?:STACK TRACE|INFO OUTPUT|MODULES INFO OUTPUT|CONFIG DEBUG OUTPUT|FAST MEMORY TEST)/;
const SECTION_HEADER = /^------ .* ------$/;

/**
 * Patterns for timestamped log lines that quote client data. The first group is kept, and the rest of the
 * match is removed.
 */
const CLIENT_DATA_PATTERNS = [
  /(client->argv\[\d+\]: ).*/,
  /(Object raw string content: ).*/,
  /(Query buffer during protocol error: ).*/,
  /(argv\[\d+\]: ).*/,
  /(key ').*(?=' found in DB)/,
  /(Key '?).*?(?='? (?:expired|not found|does not exist))/,
  /(Possible SECURITY ATTACK detected.*? data: ).*/,
  /(after processing the command ').*?(?=')/,
];

/**
 * Redis limits its own messages to 1024 bytes (`LOG_MAX_LEN`), so a longer line comes from a client. Omitting it also
 * bounds the time that the patterns above take.
 */
const MAX_SERVER_LINE_LENGTH = 1200;

interface SanitizedLog {
  text: string;
  /** The number of lines that were dropped because they may contain user data. */
  omittedLines: number;
}

/**
 * Returns the recent lines of a log without user data. Redis and Sentinel log fragments of client input in
 * crash reports and error messages; other logs are only filtered by time. JSON entries are converted to text,
 * because redaction would not recognize a secret that JSON has escaped.
 *
 * @param since starts at the first line with this time or later (wall-clock ms)
 * @param clockOffsetMs is added to each line's timestamp before the comparison (ms)
 */
export function sanitizeLog(
  lines: readonly string[],
  { node, isServer }: { node: NodeId; isServer: boolean },
  since: number,
  clockOffsetMs = 0,
): SanitizedLog {
  const recent = lines.slice(findFirstLineSince(lines, node, since, clockOffsetMs));
  return isServer
    ? removeUserData(recent, node)
    : { text: recent.map(decodeJsonLogLine).map(appendNewline).join(""), omittedLines: 0 };
}

function findFirstLineSince(
  lines: readonly string[],
  node: string,
  since: number,
  clockOffsetMs: number,
): number {
  if (since === -Infinity) return 0;
  const index = lines.findIndex((line) => (parseLineTime(node, line) ?? -Infinity) + clockOffsetMs >= since);
  return index === -1 ? lines.length : index;
}

/**
 * Returns the timestamp of a log line (wall-clock ms), or null if it has none. Also understands the Go
 * formats `time=2026-11-27T19:05:00.123Z`, `ts=` and `t=`.
 */
function parseLineTime(node: string, line: string): number | null {
  const parsedTime = parseLogLine(node, line, null).time;
  if (parsedTime !== null) return parsedTime;
  const stamp = /^(?:ts|time|t)="?(\d{4}-\d\d-\d\dT[^\s"]+)/.exec(line)?.[1];
  const time = Date.parse(stamp ?? "");
  return Number.isNaN(time) ? null : time;
}

function removeUserData(lines: readonly string[], node: string): SanitizedLog {
  const kept: string[] = [];
  let inSafeSection = false;
  let omittedLines = 0;
  for (const line of lines) {
    if (line.length > MAX_SERVER_LINE_LENGTH) {
      omittedLines += 1;
      continue;
    }
    const { hasTimestamp } = parseLogLine(node, line, null);
    if (hasTimestamp || SECTION_HEADER.test(line))
      inSafeSection = !hasTimestamp && SAFE_SECTION_HEADER.test(line);
    if (hasTimestamp) kept.push(maskClientData(line));
    else if (inSafeSection || SAFE_LINE_PATTERNS.some((pattern) => pattern.test(line))) kept.push(line);
    else omittedLines += line.trim() === "" ? 0 : 1;
  }
  return { text: kept.map(escapeTerminalControls).map(appendNewline).join(""), omittedLines };
}

function maskClientData(line: string): string {
  const pattern = CLIENT_DATA_PATTERNS.find((each) => each.test(line));
  const masked = pattern === undefined ? line : line.replace(pattern, "$1[omitted]");
  // Redis describes a client as in CLIENT LIST, for example when it closes the connection.
  return masked.replace(/(?<= fd=-?\d+ name=)\S+/g, toNamePattern);
}

/** Escapes control characters other than tabs and a final CR. The line may be UTF-8 that was read as Latin-1. */
function escapeTerminalControls(line: string): string {
  return line.replaceAll(/\u00c2[\u0080-\u009f]|(?![\t\u0080-\u009f]|\r$)\p{Cc}/gu, (match) =>
    toUnicodeEscape(match.slice(-1)),
  );
}

function appendNewline(line: string): string {
  return `${line}\n`;
}
