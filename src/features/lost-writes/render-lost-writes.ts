import { describeLostWrites } from "../../cluster/checks/lost-writes-checks.ts";
import type { ReplayResult } from "./replay-lost-writes.ts";
import type { lostWritesSchema } from "../../state/lost-writes-store.ts";
import { renderTable } from "../../terminal/table.ts";
import type { Colors } from "../../terminal/colors.ts";
import { parseKeyId } from "./key-states.ts";
import type { LostWritesListing } from "./stored-commands.ts";

/** The maximum width of a table cell, in characters. Wider cells make the other columns hard to read. */
const MAX_CELL_WIDTH = 60;
/** How many key names are listed before "and N more". */
const MAX_LISTED_KEYS = 10;

/**
 * Renders the lost writes of each failover. Values are shown only on request, because others may be able to
 * see the terminal.
 */
export function renderLostWrites(
  entries: readonly LostWritesListing[],
  showValues: boolean,
  colors: Colors,
): string {
  if (entries.length === 0) return "no failover has dropped a write that is not put back or deleted";
  const blocks = entries.map(({ entry, commands }) => {
    const rows = commands.map(({ time, db, command, keys, argv: args }) => [
      formatLocalTime(time),
      db === 0 ? toSafeCell(command) : `${toSafeCell(command)} (db ${db})`,
      toSafeCell(keys.join(" ") || "-"),
      ...(showValues ? [toSafeCell(args.slice(1).join(" "))] : []),
    ]);
    const columns = ["TIME", "COMMAND", "KEY", ...(showValues ? ["ARGUMENTS"] : [])];
    const hiddenCount = (entry.commands ?? 0) - commands.length;
    return [
      colors.bold(entry.id),
      `  ${formatLostWritesSummary(entry)}`,
      `  why: ${entry.cause}`,
      `  what helps: ${entry.advice}`,
      ...(entry.uncertainCount > 0
        ? [`  ${entry.to} may have got the first ${entry.uncertainCount} of them all the same`]
        : []),
      ...(entry.incompleteReason === null ? [] : [`  not all are kept: ${entry.incompleteReason}`]),
      ...(rows.length === 0 ? [] : renderTable(columns, rows).map((line) => `  ${line}`)),
      ...(hiddenCount > 0 ? [`  and ${hiddenCount} more: vedette lost-writes ${entry.id}`] : []),
    ].join("\n");
  });
  const next =
    "vedette lost-writes --apply puts back what nobody has written to since; --delete deletes them";
  return `${blocks.join("\n\n")}\n\n${next}`;
}

function formatLostWritesSummary(lost: lostWritesSchema): string {
  const { from, until } = lost;
  const when =
    from === until
      ? `at ${formatLocalTime(until)}`
      : `from between ${formatLocalTime(from)} and ${formatLocalTime(until)}`;
  return `${describeLostWrites(lost)}, ${when}`;
}

/**
 * Renders the writes that `vedette lost-writes --apply` can reapply or has reapplied, and those that it
 * skips.
 */
export function renderReapplyReport(
  reports: readonly (readonly [lostWritesSchema, ReplayResult])[],
  done: boolean,
): string {
  if (reports.length === 0) return "there are no lost writes";
  const lines = reports.flatMap(([{ id }, { replayed, skipped, changedKeys, unsupported }]) => [
    `${id}: ${replayed} writes ${done ? "are back" : "can be put back"}${skipped > 0 ? `, ${skipped} stay kept` : ""}`,
    ...(changedKeys.length > 0 ? [`  written to since, or perhaps: ${formatKeyList(changedKeys)}`] : []),
    ...(unsupported.length > 0
      ? [`  never applied, nor the rest of their transaction: ${formatCommandNames(unsupported)}`]
      : []),
  ]);
  return lines.join("\n");
}

/** Formats command names from a lost-writes file, which can contain terminal control characters. */
export function formatCommandNames(names: readonly string[]): string {
  return names.map((name) => toSafeCell(name.toUpperCase())).join(", ");
}

function formatKeyList(keys: readonly string[]): string {
  const names = keys.slice(0, MAX_LISTED_KEYS).map((id) => {
    const { db, key } = parseKeyId(id);
    return db === 0 ? toSafeCell(key.toString()) : `${toSafeCell(key.toString())} (db ${db})`;
  });
  const hiddenCount = keys.length - names.length;
  return names.join(", ") + (hiddenCount > 0 ? ` and ${hiddenCount} more` : "");
}

/**
 * Formats a time in the local zone, as `history` prints it and `restore --to-time` parses it. The Swedish
 * locale produces an ISO-style date.
 */
function formatLocalTime(time: number | null): string {
  return time === null ? "-" : new Date(time).toLocaleString("sv-SE");
}

/** Replaces control characters with `?` and truncates the text to the maximum cell width. */
function toSafeCell(text: string): string {
  const plain = text.replaceAll(/\p{C}/gu, "?");
  return plain.length > MAX_CELL_WIDTH ? `${plain.slice(0, MAX_CELL_WIDTH - 1)}…` : plain;
}
