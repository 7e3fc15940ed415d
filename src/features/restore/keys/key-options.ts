import { UsageError } from "../../../base/errors.ts";
import type { CliOptions } from "../../../terminal/options.ts";

/** Returns the numbers in `--db`, or undefined without that option. */
export function parseDatabases({ db }: CliOptions): number[] | undefined {
  if (db === undefined || /^\d+(,\d+)*$/.test(db)) return db?.split(",").map(Number);
  throw new UsageError(`reading --db ${db}: the value must be database numbers, separated by commas`, {
    next: "use a value such as --db 1 or --db 0,2",
  });
}
