import { UsageError } from "../../errors.ts";
import { logJson, chooseLogs, follow, lastOf, openLogs } from "../../operations/logs/logs.ts";
import type { LogLine } from "../../runtimes/logs/log-lines.ts";
import type { Invocation } from "../command.ts";
import { openAnyway } from "../open.ts";
import { logPrinter } from "../print/logs.ts";
import { untilInterrupted } from "../io.ts";

const DEFAULT_LINES = 50;

export async function run({ io, args, options }: Invocation): Promise<number> {
  const count = lineCount(options.lines);
  const ctx = openAnyway(io, options);
  const names = chooseLogs(ctx.topology, args);
  const readers = openLogs(ctx, names);
  const print = options.json ? logJson : logPrinter(names, io.colours);
  const show = (lines: readonly LogLine[]) => {
    if (lines.length > 0) io.out(lines.map((line) => print(line)).join("\n"));
  };
  // Before the first line: whoever has read enough with it may interrupt at once.
  const interrupted = options.follow ? untilInterrupted() : null;
  const lines = await lastOf(readers, count);
  show(lines);
  if (interrupted !== null) await follow(ctx, readers, interrupted, show);
  else if (lines.length === 0 && count > 0)
    io.note(`nothing has been logged yet in ${ctx.topology.stateDir}/log`);
  return 0;
}

function lineCount(text: string | undefined): number {
  if (text === undefined) return DEFAULT_LINES;
  if (text === "all") return Number.MAX_SAFE_INTEGER;
  if (/^\d{1,9}$/.test(text)) return Number(text);
  throw new UsageError(`reading --lines ${text}: it takes a number of lines, or \`all\``);
}
