import { describeError, VedetteError } from "../../errors.ts";

/** What the end of an adoption has to report. */
export interface AdoptionReport {
  /** State that could not be restored or secured. The command fails. */
  problems: string[];
  warnings: string[];
}

/** Returns one line for each warning and problem. */
export function formatAdoptionReport({ problems, warnings }: AdoptionReport): string[] {
  return [
    ...warnings.map((warning) => `warning: ${warning}`),
    ...problems.map((problem) => `action required: ${problem}`),
  ];
}

/**
 * Adds a report to the error of a failed command, which prints no result. `ctx.report` is no substitute: `--json` discards it.
 *
 * @returns `error` itself if the report is empty
 */
export function appendAdoptionReport(error: unknown, report: AdoptionReport): unknown {
  const lines = formatAdoptionReport(report);
  if (lines.length === 0) return error;
  const next = error instanceof VedetteError ? error.next : null;
  return new VedetteError([describeError(error), ...lines].join("\n  "), { cause: error, next });
}
