import { monthReport } from "../../console/month-report.ts";
import { UsageError } from "../../errors.ts";
import { gapsInWords } from "../../operations/history/gaps.ts";
import {
  judgeMonth,
  monthJson,
  monthOf,
  monthSpan,
  percentOf,
  type Month,
} from "../../operations/history/month.ts";
import { readFailovers } from "../../operations/history/read-failovers.ts";
import { look } from "../../operations/look.ts";
import type { Invocation } from "../command.ts";
import { json, writeNamed } from "../io.ts";
import { openAnyway } from "../open.ts";
import { stamp } from "../../console/times.ts";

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

/** `vedette report`. */
function printMonth(month: Month): string {
  const { cluster, availability, gaps, failovers, drills, backups, lostWrites, known } = month;
  if (availability === null) return `nothing is known of ${cluster} in ${month.month}`;
  const unplanned = failovers.filter(({ kind }) => kind === "failover").length;
  return [
    `${cluster} in ${month.month}, from ${stamp(known.fromMs)} to ${stamp(known.toMs)}`,
    "",
    `available    ${percentOf(availability)}`,
    `writes       ${gapsInWords(gaps)}`,
    `moves        ${unplanned} failovers, ${failovers.length - unplanned} planned`,
    `dropped      ${lostWrites === 0 ? "no writes" : `writes, ${lostWrites} times: vedette lost-writes`}`,
    `drills       ${drills.filter(({ ok }) => ok).length} of ${drills.length} passed`,
    `backups      ${backups.good} of ${backups.made} loaded and found whole`,
  ].join("\n");
}
