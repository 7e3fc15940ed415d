import { lostSentence } from "../../cluster/judge/lost-writes.ts";
import type { PutBack } from "../../operations/lost-writes/put-back.ts";
import type { LostWrites } from "../../runtimes/lost-writes.ts";
import { table } from "./table.ts";
import type { Colours } from "./colours.ts";
import { partsOf } from "../../operations/lost-writes/key-states.ts";
import type { ShownEntry } from "../../operations/lost-writes/kept-commands.ts";

/** A column that is wider makes the others hard to read. */
const WIDEST = 60;
/** Names of keys that are told before "and N more". */
const MOST_KEYS = 10;

/** `vedette lost-writes`. Values are shown only when they were asked for: a terminal may be seen by others. */
export function printLostWrites(shown: readonly ShownEntry[], values: boolean, colours: Colours): string {
  if (shown.length === 0) return "no failover has dropped a write that is not put back or deleted";
  const blocks = shown.map(({ entry, commands }) => {
    const rows = commands.map(({ time, db, command, keys, words }) => [
      clock(time),
      db === 0 ? short(command) : `${short(command)} (db ${db})`,
      short(keys.join(" ") || "-"),
      ...(values ? [short(words.slice(1).join(" "))] : []),
    ]);
    const columns = ["TIME", "COMMAND", "KEY", ...(values ? ["ARGUMENTS"] : [])];
    const more = (entry.commands ?? 0) - commands.length;
    return [
      colours.bold(entry.id),
      `  ${sentence(entry)}`,
      `  why: ${entry.cause}`,
      `  what helps: ${entry.advice}`,
      ...(entry.doubtful > 0
        ? [`  ${entry.to} may have got the first ${entry.doubtful} of them all the same`]
        : []),
      ...(entry.missing === null ? [] : [`  not all are kept: ${entry.missing}`]),
      ...(rows.length === 0 ? [] : table(columns, rows).map((line) => `  ${line}`)),
      ...(more > 0 ? [`  and ${more} more: vedette lost-writes ${entry.id}`] : []),
    ].join("\n");
  });
  const next =
    "vedette lost-writes --apply puts back what nobody has written to since; --forget deletes them";
  return `${blocks.join("\n\n")}\n\n${next}`;
}

function sentence(lost: LostWrites): string {
  const { from, until } = lost;
  const when = from === until ? `at ${clock(until)}` : `from between ${clock(from)} and ${clock(until)}`;
  return `${lostSentence(lost)}, ${when}`;
}

/** The writes that `--apply` will put back, or has put back. */
export function printPutBack(all: readonly (readonly [LostWrites, PutBack])[], done: boolean): string {
  if (all.length === 0) return "there are no lost writes";
  const lines = all.flatMap(([{ id }, { back, left, changed, unsupported }]) => [
    `${id}: ${back} writes ${done ? "are back" : "can be put back"}${left > 0 ? `, ${left} stay kept` : ""}`,
    ...(changed.length > 0 ? [`  written to since, or perhaps: ${named(changed)}`] : []),
    ...(unsupported.length > 0
      ? [`  never applied, nor the rest of their transaction: ${formatCommandNames(unsupported)}`]
      : []),
  ]);
  return lines.join("\n");
}

/** Formats command names from a lost-writes file, which can contain terminal control characters. */
export function formatCommandNames(names: readonly string[]): string {
  return names.map((name) => short(name.toUpperCase())).join(", ");
}

function named(keys: readonly string[]): string {
  const names = keys.slice(0, MOST_KEYS).map((id) => {
    const { db, key } = partsOf(id);
    return db === 0 ? short(key.toString()) : `${short(key.toString())} (db ${db})`;
  });
  const more = keys.length - names.length;
  return names.join(", ") + (more > 0 ? ` and ${more} more` : "");
}

/** In local time, as `history` prints it and `restore --to-time` reads it. Swedes write it as ISO does. */
function clock(time: number | null): string {
  return time === null ? "-" : new Date(time).toLocaleString("sv-SE");
}

/** One line, without what would steer a terminal. */
function short(text: string): string {
  const plain = text.replaceAll(/\p{C}/gu, "?");
  return plain.length > WIDEST ? `${plain.slice(0, WIDEST - 1)}…` : plain;
}
