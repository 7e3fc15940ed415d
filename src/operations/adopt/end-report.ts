import { explain, VedetteError } from "../../errors.ts";

/** What the end of an adoption has to report. */
export interface EndReport {
  /** State that could not be restored or secured. The command fails. */
  problems: string[];
  warnings: string[];
}

/** Returns one line for each warning and problem. */
export function formatEndReport({ problems, warnings }: EndReport): string[] {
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
export function appendEndReport(error: unknown, report: EndReport): unknown {
  const lines = formatEndReport(report);
  if (lines.length === 0) return error;
  const next = error instanceof VedetteError ? error.next : null;
  return new VedetteError([explain(error), ...lines].join("\n  "), { cause: error, next });
}
