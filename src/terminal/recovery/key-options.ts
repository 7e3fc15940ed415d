import { UsageError } from "../../base/errors.ts";
import type { CliOptions } from "../options.ts";

/** Returns the numbers in `--db`, or undefined without that option. */
export function parseDatabases({ db }: CliOptions): number[] | undefined {
  if (db === undefined || /^\d+(,\d+)*$/.test(db)) return db?.split(",").map(Number);
  throw new UsageError(`reading --db ${db}: the value must be database numbers, separated by commas`, {
    next: "use a value such as --db 1 or --db 0,2",
  });
}

/** Returns the values of `--keys`, or undefined without that option. */
export function parsePatterns({ keys }: CliOptions): string[] | undefined {
  if (keys?.includes("") !== true) return keys;
  throw new UsageError("reading --keys: the pattern is empty", {
    next: "pass a pattern in quotes, such as --keys 'user:*'",
  });
}

/** Returns the options that select keys, for a command that Vedette prints. */
export function formatKeyOptions(patterns: readonly string[], databases: readonly number[] | null): string[] {
  return [
    ...patterns.flatMap((pattern) => ["--keys", pattern]),
    ...(databases === null ? [] : ["--db", databases.join(",")]),
  ];
}
