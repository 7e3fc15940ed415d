import { monthReport } from "../../console/month-report.ts";
import { UsageError } from "../../errors.ts";
import { look } from "../../operations/look.ts";
import { judgeMonth, monthJson, monthOf, monthSpan } from "../../operations/history/month.ts";
import { readFailovers } from "../../operations/history/read-failovers.ts";
import type { Invocation } from "../command.ts";
import { json, writeNamed } from "../io.ts";
import { openAnyway } from "../open.ts";
import { printMonth } from "../print/month.ts";

export async function run({ io, args, options }: Invocation): Promise<number> {
  const month = args[0] ?? monthOf(Date.now());
  const span = monthSpan(month);
  if (span === null)
    throw new UsageError(`reading ${month}: a month is written 2026-12, and none means this one`);
  const ctx = openAnyway(io, options);
  const [snapshot, history] = [await look(ctx), await ctx.runtime.store.history()];
  const failovers = await readFailovers(ctx, history, span.fromMs);
  const judged = judgeMonth(snapshot, history, failovers, span);
  if (options.output !== undefined) writeNamed(io, options.output, await monthReport(judged));
  if (options.json) json(io, monthJson(judged));
  else if (options.output === undefined) io.out(printMonth(judged));
  return 0;
}
