import { UsageError } from "../../base/errors.ts";
import { formatDateAndMinute } from "../../base/time-format.ts";
import { formatList } from "../../cluster/cluster-view.ts";
import { findInterruptedOperation } from "../../engine/step-runner.ts";
import { AVAILABILITY_HEARTBEAT_RECORD } from "../../state/state-records.ts";
import type { Colors } from "../../terminal/colors.ts";
import type { Invocation } from "../../terminal/command.ts";
import { warnAboutForeignNodes } from "../../terminal/foreign-node-warning.ts";
import { createStopAbortSignal } from "../../terminal/io.ts";
import { openPasswordOptionalContext } from "../../terminal/open-context.ts";
import { renderTable, wrapText, TERMINAL_WIDTH } from "../../terminal/table.ts";
import { formatPreciseTimestamp } from "../../terminal/text-format.ts";
import { escapeControlChars } from "../../base/control-characters.ts";
import { getAvailabilityPeriods, type AvailabilityPeriods } from "./availability-periods.ts";
import { formatEventJson, type ClusterEvent } from "./cluster-event.ts";
import { ClusterEventStream } from "./event-stream.ts";
import { isMasterChange } from "./failover-correlation.ts";
import {
  describeFailoverDetails,
  buildFailoverTimeline,
  type ReconstructedFailover,
} from "./failover-history.ts";
import {
  mergeHistoryEntries,
  formatHistoryJson,
  filterNotableEvents,
  extractFailovers,
  formatHistoryRow,
  type HistoryEntry,
} from "./history-entries.ts";
import { parseHistoryRange } from "./history-range.ts";
import { dropSupersededProgress } from "../../engine/operation-progress.ts";
import { readFailovers, findUnparsableSentinelLogs } from "./read-failovers.ts";
import { createEventFormatter, createEventNoiseFilter } from "./render-events.ts";
import { fetchSentinelVoterIds } from "../../engine/sentinel-subscription.ts";
import { warnAboutUnreachableHosts } from "../../engine/unreachable-hosts.ts";
import { describeAvailabilityTotals, sumAvailability } from "./write-gaps.ts";
import { runIncidentsCommand } from "../incidents/incidents-command.ts";

/**
 * Implements `vedette history`: prints past failovers, restarts and operations, or the individual events with
 * `--events` or `--follow`.
 */
export async function runHistoryCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  if (options.incidents === true) return runIncidentsCommand(invocation);
  if (options.events === true || options.follow === true) {
    if (options.failovers === true)
      throw new UsageError("--failovers cannot be combined with --events or --follow");
    return runEventsCommand(invocation);
  }
  const range = parseHistoryRange(options, Date.now());
  const ctx = openPasswordOptionalContext(io, options);
  // This comes first, because later reads may reuse the records that an earlier one has fetched from other hosts.
  const interrupted = await findInterruptedOperation(ctx.runtime.store);
  await warnAboutUnreachableHosts(ctx, (line) => io.log(line));
  const status = {
    availabilityHeartbeat: await ctx.runtime.store.read(AVAILABILITY_HEARTBEAT_RECORD),
    supervisor: await ctx.runtime.supervisor.getStatus(),
    observedAt: ctx.clock.now(),
  };
  const events = await ctx.runtime.store.readHistory();
  const periods = getAvailabilityPeriods(status, events, { fromMs: range.since, toMs: Infinity });
  const failovers = await readFailovers(ctx, events, range.since);
  const unreadable = failovers.length === 0 ? await findUnparsableSentinelLogs(ctx) : [];
  if (unreadable.length > 0)
    io.log(
      `some failovers may not be listed: the logs of ${formatList(unreadable)} are in an unrecognized format`,
    );
  const all = interrupted === null ? events : [...events, interrupted];
  const relevant = options.json ? dropSupersededProgress(all) : filterNotableEvents(ctx.topology, all);
  const others = options.failovers ? [] : relevant.filter((event) => !isMasterChange(event));
  const entries = mergeHistoryEntries(failovers, others, range.since).slice(-range.count);
  if (options.json) io.out(formatHistoryJson(ctx.topology.name, entries, periods));
  else if (options.failovers) io.out(renderFailoverHistory(extractFailovers(entries), io.colors));
  else io.out(renderHistoryTable(entries, io.colors) + renderAvailabilityTotals(periods));
  return 0;
}

/**
 * Implements `vedette history --events`: prints past Sentinel and node events in time order, and new ones with
 * `--follow`.
 */
async function runEventsCommand({ io, options }: Invocation): Promise<number> {
  const follow = options.follow === true;
  const { count, since } = parseHistoryRange(options, Date.now());
  const ctx = openPasswordOptionalContext(io, options);
  await warnAboutForeignNodes(io, ctx);
  await warnAboutUnreachableHosts(ctx, (line) => io.log(line));
  const signal = follow ? createStopAbortSignal() : null;
  const stream = new ClusterEventStream(ctx);
  const names = { topology: ctx.topology, voters: await fetchSentinelVoterIds(ctx) };
  const format = options.json ? formatEventJson : createEventFormatter(names, io.colors);
  const isRelevant = options.json ? () => true : createEventNoiseFilter();
  const printEvent = (event: ClusterEvent) => io.out(format(event));
  const past = await stream.readRecent(count, (event) => isRelevant(event) && event.time >= since);
  past.forEach(printEvent);
  if (signal !== null) {
    if (!options.json) io.log("waiting for new events; press Ctrl-C to stop");
    await stream.follow(signal, (event) => {
      if (isRelevant(event)) printEvent(event);
    });
  } else if (past.length === 0 && !options.json) io.log("no events found");
  return 0;
}

/** Renders `vedette history` as a table with one row per entry, oldest first. */
export function renderHistoryTable(entries: readonly HistoryEntry[], colors: Colors): string {
  if (entries.length === 0) return "no history entries found\n";
  const columns = ["TIME", "EVENT", "NODE", "EPOCH", "DETAILS"];
  const rows = entries.map((entry) => {
    const { kind, nodes, epoch, details: reason } = formatHistoryRow(entry);
    const label = "failover" in entry ? colors.bold(kind) : kind === "crash-loop" ? colors.red(kind) : kind;
    return [formatPreciseTimestamp(entry.time), label, nodes, epoch, escapeControlChars(reason)];
  });
  return `${renderTable(columns, rows).join("\n")}\n`;
}

/** Renders the totals below the history table, or nothing if the history does not reach into the range. */
function renderAvailabilityTotals(periods: AvailabilityPeriods): string {
  const { fromMs, toMs } = periods.span;
  if (fromMs === toMs) return "";
  const rows = describeAvailabilityTotals(sumAvailability(periods));
  const width = Math.max(...rows.map(([label]) => label.length));
  const lines = rows.map(([label, duration]) => `  ${label.padEnd(width)}  ${duration}\n`);
  return `\nTime since ${formatDateAndMinute(fromMs)}:\n${lines.join("")}`;
}

/**
 * Renders `vedette history --failovers` with one block per failover, oldest first. Omits details that are
 * unknown.
 */
export function renderFailoverHistory(failovers: readonly ReconstructedFailover[], colors: Colors): string {
  if (failovers.length === 0) return "no failovers or switchovers found\n";
  return `${failovers.map((failover) => renderFailoverBlock(failover, colors)).join("\n\n")}\n`;
}

function renderFailoverBlock(failover: ReconstructedFailover, colors: Colors): string {
  const { kind, time, from, to, epoch } = failover;
  const heading = colors.bold(`${kind} ${from ?? "?"} → ${to ?? "?"}`);
  const details = [
    ...describeFailoverDetails(failover).flatMap(([label, text]) => renderDetail(label, text)),
    ...buildFailoverTimeline(failover).map(
      ({ ms, text }) => `  ${`${Math.round(ms)}`.padStart(8)} ms  ${text}`,
    ),
    ...renderDetail("sources", failover.sources.join(", ")),
  ];
  return [
    `${formatPreciseTimestamp(time)}  ${heading}${epoch === null ? "" : `, epoch ${epoch}`}`,
    ...details.map((line) => escapeControlChars(line)),
  ].join("\n");
}

const LABEL_WIDTH = 12;

function renderDetail(label: string, text: string): string[] {
  if (text === "") return [];
  const [first = "", ...continuation] = wrapText(text, TERMINAL_WIDTH - LABEL_WIDTH);
  return [
    `  ${label.padEnd(LABEL_WIDTH - 2)}${first}`,
    ...continuation.map((line) => " ".repeat(LABEL_WIDTH) + line),
  ];
}
