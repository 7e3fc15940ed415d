import { UsageError } from "../base/errors.ts";
import { parseDuration } from "../base/units.ts";
import type { FlagValues } from "./flags.ts";

/** The options of all commands. A command reads only the options that it declares. */
export type CliOptions = FlagValues;

/**
 * Returns the duration of `--wait` in ms, or null if the option is absent.
 * @throws UsageError if the value is not a duration
 */
export function parseWaitOption({ wait }: CliOptions): number | null {
  const ms = wait === undefined ? null : parseDuration(wait);
  if (wait === undefined || ms !== null) return ms;
  throw new UsageError(`parsing --wait ${wait}: not a valid duration`, {
    next: "use a value such as --wait 60s",
  });
}
