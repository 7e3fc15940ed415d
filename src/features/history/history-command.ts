import { UsageError } from "../../base/errors.ts";
import { formatList } from "../../cluster/cluster-view.ts";
import { readFailovers, findUnparsableSentinelLogs } from "./read-failovers.ts";
import { isMasterChange } from "./failover-correlation.ts";
import type { Invocation } from "../../terminal/command.ts";
import { openPasswordOptionalContext } from "../../terminal/open-context.ts";
import { renderFailoverHistory, renderHistoryTable } from "./render-history.ts";
import {
  mergeHistoryEntries,
  formatHistoryJson,
  filterNotableEvents,
  extractFailovers,
} from "./history-entries.ts";
import { runEventsCommand } from "./events-command.ts";
import { parseHistoryRange } from "./history-range.ts";

/**
 * Implements `vedette history`: prints past failovers, restarts and operations, or the individual events with
 * `--events` or `--follow`.
 */
export async function runHistoryCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  if (options.events === true || options.follow === true) {
    if (options.failovers === true)
      throw new UsageError("--failovers cannot be combined with --events or --follow");
    return runEventsCommand(invocation);
  }
  const range = parseHistoryRange(options, Date.now());
  const ctx = openPasswordOptionalContext(io, options);
  const events = await ctx.runtime.store.readHistory();
  const failovers = await readFailovers(ctx, events, range.since);
  const unreadable = failovers.length === 0 ? await findUnparsableSentinelLogs(ctx) : [];
  if (unreadable.length > 0)
    io.log(
      `some failovers may not be listed: the logs of ${formatList(unreadable)} are in an unrecognized format`,
    );
  const relevant = options.json ? events : filterNotableEvents(ctx.topology, events);
  const others = options.failovers ? [] : relevant.filter((event) => !isMasterChange(event));
  const entries = mergeHistoryEntries(failovers, others, range.since).slice(-range.count);
  if (options.json) io.out(formatHistoryJson(ctx.topology.name, entries));
  else if (options.failovers) io.out(renderFailoverHistory(extractFailovers(entries), io.colors));
  else io.out(renderHistoryTable(entries, io.colors));
  return 0;
}
