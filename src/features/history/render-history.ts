import {
  describeFailoverDetails,
  buildFailoverTimeline,
  type ReconstructedFailover,
} from "./failover-history.ts";
import { formatHistoryRow, type HistoryEntry } from "./history-entries.ts";
import type { Colors } from "../../terminal/colors.ts";
import { renderTable, wrapText, TERMINAL_WIDTH } from "../../terminal/table.ts";
import { escapeControlChars, formatPreciseTimestamp } from "../../terminal/text-format.ts";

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
