import prettyMs from "pretty-ms";

/** Formats a duration given in ms, to the second and with at most two units. */
export function formatAge(ms: number): string {
  return prettyMs(Math.max(0, ms), { secondsDecimalDigits: 0, unitCount: 2 });
}

/** Formats a duration in its largest unit, such as `3 hours`. */
export const formatRoughDuration = (ms: number): string =>
  prettyMs(Math.max(1_000, ms), { compact: true, verbose: true });
