import { UsageError } from "../../base/errors.ts";
import type { LogLine } from "../../runtimes/shared/logs/log-lines.ts";
import type { Colors } from "../../terminal/colors.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createStopAbortSignal } from "../../terminal/io.ts";
import { openPasswordOptionalContext } from "../../terminal/open-context.ts";
import { formatPreciseTimestamp, createNodeNameFormatter } from "../../terminal/text-format.ts";
import { escapeControlChars } from "../../base/control-characters.ts";
import { formatLogLineJson, selectLogs, followLogs, tailMergedLogs, openLogs } from "./cluster-logs.ts";
import { LogHostMonitor } from "./unreachable-host-logs.ts";

const DEFAULT_LINES = 50;

/**
 * Implements `vedette logs`: prints the nodes' logs merged by time, and new lines with `--follow`. Without `--follow`,
 * returns 1 if the host of a selected log is unreachable.
 */
export async function runLogsCommand({ io, args, options }: Invocation): Promise<number> {
  const count = parseLineCount(options.lines);
  const ctx = openPasswordOptionalContext(io, options);
  const names = selectLogs(ctx.topology, args);
  const readers = openLogs(ctx, names);
  const format = options.json ? formatLogLineJson : createLogFormatter(names, io.colors);
  const printLines = (lines: readonly LogLine[]) => {
    if (lines.length > 0) io.out(lines.map((line) => format(line)).join("\n"));
  };
  // Install the signal handlers before printing, because the reader may interrupt right after the first line.
  const interrupted = options.follow ? createStopAbortSignal() : null;
  const hosts = new LogHostMonitor(ctx, names, (line) => io.log(line));
  const [lines, isComplete] = await Promise.all([tailMergedLogs(readers, count), hosts.check()]);
  printLines(lines);
  if (interrupted !== null) {
    const printNewLines = (added: LogLine[]) => printLines(added.filter((line) => hosts.isNewLine(line)));
    // Stop watching if a log cannot be read, so that the process exits.
    const finished = new AbortController();
    await Promise.all([
      followLogs(ctx, readers, interrupted, printNewLines).finally(() => finished.abort()),
      hosts.watch(finished.signal),
    ]);
    return 0;
  }
  if (lines.length === 0 && count > 0 && isComplete)
    io.log(`no log entries found in ${ctx.topology.logs.dir ?? `${ctx.topology.stateDir}/log`}`);
  return isComplete ? 0 : 1;
}

function parseLineCount(text: string | undefined): number {
  if (text === undefined) return DEFAULT_LINES;
  if (text === "all") return Number.MAX_SAFE_INTEGER;
  if (/^\d{1,9}$/.test(text)) return Number(text);
  throw new UsageError(`reading --lines ${text}: expected a number of lines or \`all\``);
}

const ROLE_LETTERS = { master: "M", replica: "S", sentinel: "X", child: "C" } as const;
const LEVEL_SIGNS = { debug: ".", verbose: "-", notice: "*", warning: "#" } as const;
const TIMESTAMP_WIDTH = "2026-11-23 09:02:05.123+01:00".length;

/**
 * Returns a function that formats log lines of several nodes in aligned columns: the node, the local time,
 * and the role and level symbols that Redis uses. A line without a timestamp is indented as a continuation of
 * the previous line.
 */
export function createLogFormatter(names: readonly string[], colors: Colors): (line: LogLine) => string {
  const formatNode = createNodeNameFormatter(names, colors);
  return ({ node, time, role, level, message, hasTimestamp }) => {
    const timestamp =
      hasTimestamp && time !== null ? formatPreciseTimestamp(time) : "".padEnd(TIMESTAMP_WIDTH);
    const letter = role === null ? " " : ROLE_LETTERS[role];
    const sign = level === null ? " " : LEVEL_SIGNS[level];
    const text = level === "warning" ? colors.bold(escapeControlChars(message)) : escapeControlChars(message);
    return `${formatNode(node)}  ${colors.dim(timestamp)}  ${letter} ${sign} ${text}`;
  };
}
