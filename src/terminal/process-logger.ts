import { appendFileSync } from "node:fs";
import { pino } from "pino";
import { describeError, getErrorCode, toSingleLine, VedetteError } from "../base/errors.ts";
import type { Reporter } from "../base/reporter.ts";
import type { Topology } from "../config/topology.ts";
import { escapeControlChars } from "../base/control-characters.ts";

// The log of the long-running processes. `runtimes/shared/logs/log-lines.ts` parses both formats.

/** Receives one complete log line, including the newline. Must not throw on a system error. */
export type LogWriter = (line: string) => void;

/**
 * Creates the logger of a process. Entries are written synchronously, so that a killed process loses none.
 *
 * @param topology null if the configuration has not been loaded; the format is then text
 */
export function createProcessLogger(
  component: "supervisor" | "console" | "role-labeler" | "agent",
  topology: Pick<Topology, "name" | "logs"> | null,
  write: LogWriter = writeToStdout,
): Reporter {
  const format = topology?.logs.format ?? "text";
  const logger = pino(
    {
      base: { cluster: topology?.name, component },
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
      serializers: { err: serializeError },
    },
    { write: (json) => write(format === "json" ? escapeJsonLine(json) : toTextLine(json)) },
  );
  // Remove line breaks and escape control characters, so that untrusted text cannot forge entries.
  return (line, { level = "info", ...fields } = {}) =>
    logger[level](fields, escapeControlChars(toSingleLine(line)));
}

/** Writes to standard output and ignores errors, such as a full disk or a closed pipe. */
export function writeToStdout(line: string): void {
  if (process.stdout.listenerCount("error", ignoreError) === 0) process.stdout.on("error", ignoreError);
  process.stdout.write(line);
}

function ignoreError(): void {}

/**
 * Returns a writer that opens the file for every line, because rotation renames it. The writer ignores system
 * errors, such as a full disk, and never creates the directory, which `vedette clean` may have deleted.
 */
export function createFileWriter(file: string): LogWriter {
  return (line) => {
    try {
      appendFileSync(file, line, { mode: 0o600 });
    } catch (error) {
      if (getErrorCode(error) === null) throw error;
    }
  };
}

/**
 * Replaces pino's serializer, which copies every property. An ioredis error holds the arguments of its command,
 * which can be a password. Only an unexpected error has a stack.
 */
function serializeError(error: unknown) {
  const code = getErrorCode(error) ?? undefined;
  if (!(error instanceof Error)) return { code, message: describeError(error) };
  const isExpected = error instanceof VedetteError || code !== undefined;
  return {
    type: error.name,
    code,
    message: describeError(error),
    stack: isExpected ? undefined : error.stack,
  };
}

/** Escapes the characters that JSON allows but terminals and some log readers interpret, such as U+2028. */
function escapeJsonLine(json: string): string {
  const escapeCodeUnit = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  const escape = (character: string) => character.split("").map(escapeCodeUnit).join("");
  return `${json.trimEnd().replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, escape)}\n`;
}

/**
 * Converts one of pino's entries to `TIME LEVEL [key=value ...] MESSAGE`. The message is last, so that it cannot
 * forge a field. `err` is omitted, because the message describes the error.
 */
function toTextLine(json: string): string {
  const { time, level, msg, err: _, ...fields } = JSON.parse(json) as Record<string, unknown>;
  const pairs = Object.entries(fields).map(([key, value]) => `${key}=${formatTextValue(value)}`);
  const prefix = `${String(time)} ${String(level).toUpperCase()} [${pairs.join(" ")}]`;
  return `${escapeControlChars(prefix)} ${String(msg)}\n`;
}

function formatTextValue(value: unknown): string {
  const text = typeof value === "string" ? value : JSON.stringify(value);
  return /^[\w.:/-]+$/.test(text) ? text : JSON.stringify(text);
}
