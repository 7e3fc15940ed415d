import { describeError, VedetteError } from "../../base/errors.ts";

/** The problems and warnings to report when an adoption is finished or rolled back. */
export interface AdoptionWarningsAndProblems {
  /** Anything that could not be restored or secured, with the command to run. Any entry makes the exit code 1. */
  problems: string[];
  /** Removed users, and passwords to rotate. */
  warnings: string[];
}

/** Formats an adoption report as one line for each warning and problem. */
export function formatAdoptionWarnings({ problems, warnings }: AdoptionWarningsAndProblems): string[] {
  return [
    ...warnings.map((warning) => `warning: ${warning}`),
    ...problems.map((problem) => `action required: ${problem}`),
  ];
}

/**
 * Adds an adoption report to the error of a failed command, which prints no result. `ctx.report` cannot be
 * used instead, because `--json` discards its output.
 * @returns `error` itself if the report is empty
 */
export function appendAdoptionWarningsToError(error: unknown, report: AdoptionWarningsAndProblems): unknown {
  const lines = formatAdoptionWarnings(report);
  if (lines.length === 0) return error;
  const next = error instanceof VedetteError ? error.remedy : null;
  return new VedetteError([describeError(error), ...lines].join("\n  "), { cause: error, next });
}
