import { UsageError } from "../../base/errors.ts";
import { advise, vedette, type Advice } from "../../base/remedy.ts";
import type { RedisCommandTable } from "../../redis/command-table.ts";
import { matchesKeyPattern } from "../../redis/key-pattern.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { parseTimeArgument } from "../../terminal/time-options.ts";
import { formatArchiveTime, type RecoveryWindow } from "../../data/archive/format/archive-chain.ts";
import { formatKeyOptions, parseDatabases, parsePatterns } from "../../terminal/recovery/key-options.ts";
import type { ArchivedWrite } from "./archived-writes.ts";
import { getCommandWord } from "../../data/commands/command-kinds.ts";
import type { KeyRef } from "../../data/commands/command-keys.ts";

/** Selects writes by their second, and by their keys and commands. `from` and `until` (Unix ms) enclose all periods. */
export interface WriteFilter extends RecoveryWindow {
  /** Each one includes its first and its last second. */
  periods: readonly RecoveryWindow[];
  patterns: readonly Buffer[];
  /** Null selects all. */
  databases: readonly number[] | null;
  /** Lowercase names. Null selects all. */
  commands: readonly string[] | null;
}

/** The parts of a filter as the user gives them. */
export interface WriteSelection extends Pick<WriteFilter, "periods" | "databases" | "commands"> {
  patterns: readonly string[];
}

export function createWriteFilter({ periods, patterns, databases, commands }: WriteSelection): WriteFilter {
  return {
    from: Math.min(...periods.map(({ from }) => from)),
    until: Math.max(...periods.map(({ until }) => until)),
    periods: periods.toSorted((a, b) => a.from - b.from),
    patterns: patterns.map((pattern) => Buffer.from(pattern)),
    databases,
    commands,
  };
}

export function toWriteSelection({ periods, patterns, databases, commands }: WriteFilter): WriteSelection {
  return { periods, patterns: patterns.map(String), databases, commands };
}

/**
 * Reads periods, and the options `--keys`, `--db` and `--command`.
 *
 * @param periods the start and the end of each, as a time or a duration before `now`
 * @throws {UsageError} for an invalid value, or a period that is reversed or begins in the future
 */
export function parseWriteFilter(
  periods: readonly (readonly [string, string])[],
  options: CliOptions,
  now: number,
): WriteFilter {
  return createWriteFilter({
    periods: periods.map((period) => parsePeriod(period, now)),
    patterns: parsePatterns(options) ?? ["*"],
    databases: parseDatabases(options) ?? null,
    commands: options.command?.split(",").map((name) => name.trim().toLowerCase()) ?? null,
  });
}

function parsePeriod([start, end]: readonly [string, string], now: number): RecoveryWindow {
  const parseSecond = (text: string, edge: "start" | "end"): number => {
    const time = parseTimeArgument(text, now, edge);
    if (time !== null) return Math.floor(time / 1000) * 1000;
    throw new UsageError(
      `reading the time ${JSON.stringify(text)}: the value must be a time (2026-01-31T12:00:03Z; local time if it has no zone) or a duration (10m for 10 minutes ago)`,
    );
  };
  const [from, until] = [parseSecond(start, "start"), parseSecond(end, "end")];
  if (from > now) throw createFutureError(from, now);
  if (from <= until) return { from, until };
  throw new UsageError(
    `reading the period: it ends at ${formatArchiveTime(until)}, before its start at ${formatArchiveTime(from)}`,
    { next: "put the earlier time first" },
  );
}

/** Formats a period as an argument of `restore --undo`. */
export const formatPeriod = ({ from, until }: RecoveryWindow): string =>
  `${formatArchiveTime(from)}..${formatArchiveTime(until)}`;

/** Returns the arguments of `restore --undo` for a selection. */
export function formatSelection({ periods, patterns, databases, commands }: WriteSelection): string[] {
  return [
    ...periods.map(formatPeriod),
    ...formatKeyOptions(patterns, databases),
    ...(commands === null ? [] : ["--command", commands.join(",")]),
  ];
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
  { periods, commands }: WriteFilter,
  { time, name }: ArchivedWrite,
): boolean {
  return (
    periods.some(({ from, until }) => from <= time && time <= until) &&
    (commands?.includes(getCommandWord(name)) ?? true)
  );
}

export function matchesDatabase({ databases }: WriteFilter, db: number): boolean {
  return databases?.includes(db) ?? true;
}

export function matchesKey(filter: WriteFilter, { db, name }: KeyRef): boolean {
  return matchesDatabase(filter, db) && filter.patterns.some((pattern) => matchesKeyPattern(pattern, name));
}

/**
 * Returns the `vedette restore --keys` command to suggest when an undo is not possible.
 *
 * @param time the time in the archive to restore from (Unix ms), or null to suggest a backup
 */
export function formatKeyRestore({ patterns, databases }: WriteFilter, time: number | null): Advice {
  const keys = formatKeyOptions(patterns.map(String), databases);
  return time === null
    ? advise`${vedette`restore ID ${keys}`} with an earlier backup from ${vedette`backup list`}`
    : advise`${vedette`restore --to-time ${formatArchiveTime(time)} ${keys}`}`;
}
