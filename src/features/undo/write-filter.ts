import { UsageError } from "../../base/errors.ts";
import { advise, vedette, type Advice } from "../../base/remedy.ts";
import type { RedisCommandTable } from "../../redis/command-table.ts";
import { matchesKeyPattern } from "../../redis/key-pattern.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { parseTimeArgument } from "../../terminal/time-options.ts";
import { formatArchiveTime, type RecoveryWindow } from "../archive/archive-chain.ts";
import { parseDatabases } from "../restore/keys/key-options.ts";
import type { ArchivedWrite, KeyRef } from "./archived-writes.ts";

/** Selects writes by their second, from `from` up to and including `until` (Unix ms), and by their keys and commands. */
export interface WriteFilter extends RecoveryWindow {
  pattern: Buffer;
  /** Null selects all. */
  databases: readonly number[] | null;
  /** Lowercase names. Null selects all. */
  commands: readonly string[] | null;
}

/**
 * Reads a period, and the options `--keys`, `--db` and `--command`.
 *
 * @param period its start and its end, each a time or a duration before `now`
 * @throws {UsageError} for an invalid value, or a period that is reversed or begins in the future
 */
export function parseWriteFilter(
  period: readonly [string, string],
  options: CliOptions,
  now: number,
): WriteFilter {
  const parseSecond = (text: string): number => {
    const time = parseTimeArgument(text, now);
    if (time !== null) return Math.floor(time / 1000) * 1000;
    throw new UsageError(
      `reading the time ${JSON.stringify(text)}: the value must be a time (2026-01-31T12:00:03Z; local time if it has no zone) or a duration (10m for 10 minutes ago)`,
    );
  };
  const [from, until] = [parseSecond(period[0]), parseSecond(period[1])];
  if (from > now) throw createFutureError(from, now);
  if (from > until)
    throw new UsageError(
      `reading the period: it ends at ${formatArchiveTime(until)}, before its start at ${formatArchiveTime(from)}`,
      {
        next: "put the earlier time first",
      },
    );
  const { keys = "*", command } = options;
  if (keys === "")
    throw new UsageError("reading --keys: the pattern is empty", {
      next: "pass a pattern in quotes, such as --keys 'user:*'",
    });
  const commands = command?.split(",").map((name) => name.trim().toLowerCase()) ?? null;
  return { from, until, pattern: Buffer.from(keys), databases: parseDatabases(options) ?? null, commands };
}

/** Returns the error for a time that has not come yet, which usually has the wrong zone. */
export function createFutureError(time: number, now: number): UsageError {
  return new UsageError(
    `reading the period: ${formatArchiveTime(time)} is in the future; it is ${formatArchiveTime(now)} now`,
    {
      next: "check the time and its zone",
    },
  );
}

/** Throws a `UsageError` if `--command` names a command that the server does not have. */
export function assertKnownCommands(filter: WriteFilter, table: RedisCommandTable): void {
  const unknown = filter.commands?.find((name) => !table.has(name));
  if (unknown === undefined) return;
  throw new UsageError(`reading --command: the server has no command ${JSON.stringify(unknown)}`, {
    next: advise`pass names from ${vedette`backup writes --since ${formatArchiveTime(filter.from)}`}, separated by commas`,
  });
}

/** Returns true if a write's time and command are selected. The name of a command selects all of its subcommands. */
export function matchesTimeAndCommand(
  { from, until, commands }: WriteFilter,
  { time, name }: ArchivedWrite,
): boolean {
  return from <= time && time <= until && (commands?.includes(name.split("|")[0] ?? "") ?? true);
}

export function matchesDatabase({ databases }: WriteFilter, db: number): boolean {
  return databases?.includes(db) ?? true;
}

export function matchesKey(filter: WriteFilter, { db, name }: KeyRef): boolean {
  return matchesDatabase(filter, db) && matchesKeyPattern(filter.pattern, name);
}

/**
 * Returns the `vedette restore --keys` command to suggest when an undo is not possible.
 *
 * @param time the time in the archive to restore from (Unix ms), or null to suggest a backup
 */
export function formatKeyRestore({ pattern, databases }: WriteFilter, time: number | null): Advice {
  const keys = ["--keys", String(pattern), ...(databases === null ? [] : ["--db", databases.join(",")])];
  return time === null
    ? advise`${vedette`restore ID ${keys}`} with an earlier backup from ${vedette`backup list`}`
    : advise`${vedette`restore --to-time ${formatArchiveTime(time)} ${keys}`}`;
}
