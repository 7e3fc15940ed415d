import type { HealthCheck } from "./health-checks.ts";
import type { Colors } from "../../../terminal/colors.ts";

/**
 * Renders `vedette health` with one line per check. Each line starts with `ok` or `FAIL` and is never
 * wrapped, so that scripts can parse it.
 */
export function renderHealthChecks(checks: readonly HealthCheck[], colors: Colors): string {
  const width = Math.max(0, ...checks.map(({ check }) => check.length));
  return checks
    .map(({ check, ok, detail }) => {
      const status = ok ? colors.green("ok  ") : colors.red("FAIL");
      return `${status}  ${check.padEnd(width)}  ${detail}\n`;
    })
    .join("");
}
