import { listed } from "../../cluster/view.ts";
import { readFailovers, unreadableLogs } from "../../operations/history/read-failovers.ts";
import { isMove } from "../../operations/history/failover-sources.ts";
import type { Invocation } from "../command.ts";
import { openAnyway } from "../open.ts";
import { printFailovers, printHistory } from "../print/history.ts";
import { happenings, historyJson, worthReading, failoversOf } from "../../operations/history/happenings.ts";
import { readSpan } from "../span.ts";

export async function run({ io, options }: Invocation): Promise<number> {
  const span = readSpan(options, Date.now());
  const ctx = openAnyway(io, options);
  const events = await ctx.runtime.store.history();
  const failovers = await readFailovers(ctx, events, span.since);
  const unread = failovers.length === 0 ? await unreadableLogs(ctx) : [];
  if (unread.length > 0)
    io.note(`failovers may be missing: the logs of ${listed(unread)} are in a form that cannot be read`);
  const told = options.json ? events : worthReading(ctx.topology, events);
  const others = options.failovers ? [] : told.filter((event) => !isMove(event));
  const shown = happenings(failovers, others, span.since).slice(-span.count);
  if (options.json) io.out(historyJson(ctx.topology.name, shown));
  else if (options.failovers) io.out(printFailovers(failoversOf(shown), io.colours));
  else io.out(printHistory(shown, io.colours));
  return 0;
}
