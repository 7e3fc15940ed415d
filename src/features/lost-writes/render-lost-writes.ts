import { describeLostWrites } from "../../cluster/checks/lost-writes-checks.ts";
import type { LostWritesReplayResult } from "./replay-lost-writes.ts";
import type { LostWrites } from "../../state/lost-writes-store.ts";
import { renderTable } from "../../terminal/table.ts";
import type { Colors } from "../../terminal/colors.ts";
import { parseKeyId } from "./key-states.ts";
import type { LostWritesListing } from "./stored-commands.ts";
import { pluralize } from "../../base/units.ts";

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
  if (entries.length === 0) return "no lost writes to replay or delete";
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
      `  cause: ${entry.cause}`,
      `  advice: ${entry.advice}`,
      ...(entry.uncertainCount > 0
        ? [`  ${entry.to} may already have received the first ${entry.uncertainCount} of these writes`]
        : []),
      ...(entry.incompleteReason === null ? [] : [`  not all writes were saved: ${entry.incompleteReason}`]),
      ...(rows.length === 0 ? [] : renderTable(columns, rows).map((line) => `  ${line}`)),
      ...(hiddenCount > 0
        ? [`  and ${hiddenCount} more; run \`vedette lost-writes ${entry.id}\` to list them`]
        : []),
    ].join("\n");
  });
  const next =
    "run `vedette lost-writes --apply` to replay the writes whose keys are unchanged since the failover,\nor `vedette lost-writes --delete` to delete the saved writes";
  return `${blocks.join("\n\n")}\n\n${next}`;
}

function formatLostWritesSummary(lost: LostWrites): string {
  const { from, until } = lost;
  const when =
    from === until
      ? `at ${formatLocalTime(until)}`
      : `between ${formatLocalTime(from)} and ${formatLocalTime(until)}`;
  return `${describeLostWrites(lost)}, ${when}`;
}

/**
 * Renders the writes that `vedette lost-writes --apply` can reapply or has reapplied, and those that it
 * skips.
 */
export function renderLostWritesReplayReport(
  reports: readonly (readonly [LostWrites, LostWritesReplayResult])[],
  done: boolean,
): string {
  if (reports.length === 0) return "no lost writes to replay";
  const lines = reports.flatMap(([{ id }, { replayed, skipped, changedKeys, unsupported }]) => [
    `${id}: ${pluralize(replayed, "write")} ${done ? "replayed" : "can be replayed"}${skipped > 0 ? `, ${skipped} skipped (still saved)` : ""}`,
    ...(changedKeys.length > 0
      ? [`  keys that were or may have been modified since the failover: ${formatKeyList(changedKeys)}`]
      : []),
    ...(unsupported.length > 0
      ? [
          `  commands that are never replayed (their entire transaction is skipped): ${formatCommandNames(unsupported)}`,
        ]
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
