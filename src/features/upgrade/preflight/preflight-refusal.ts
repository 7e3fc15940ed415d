import { VedetteError } from "../../../base/errors.ts";
import { formatAdvice } from "../../../base/program-name.ts";
import type { PreflightReport } from "./preflight-report.ts";

/** The error for a migration that failed the preflight check. It carries the report. */
export class PreflightRefusal extends VedetteError {
  readonly report: PreflightReport;

  constructor(action: string, report: PreflightReport) {
    const { blockers } = report;
    const lines = blockers
      .map(({ reason, remedy }) => `\n  ${reason}\n    fix: ${formatAdvice(remedy)}`)
      .join("");
    const names = blockers.map(({ accept }) => accept);
    super(`${action}: the preflight check failed; nothing was changed${lines}`, {
      code: "REFUSED",
      next: names.includes(null)
        ? null
        : `to continue despite these risks, add --accept ${[...new Set(names)].join(",")}`,
    });
    this.report = report;
  }
}

/** Throws a `PreflightRefusal` if the report has a blocker. */
export function assertPreflightPassed(action: string, report: PreflightReport): void {
  if (report.blockers.length > 0) throw new PreflightRefusal(action, report);
}
