import type { HealthCheck } from "../../cluster/health.ts";
import type { Colors } from "./colours.ts";

/** `vedette health`: one line a check, `ok` or `FAIL` first, never wrapped, for scripts and for eyes. */
export function renderHealthChecks(checks: readonly HealthCheck[], colors: Colors): string {
  const width = Math.max(0, ...checks.map(({ check }) => check.length));
  return checks
    .map(({ check, ok, detail }) => {
      const status = ok ? colors.green("ok  ") : colors.red("FAIL");
      return `${status}  ${check.padEnd(width)}  ${detail}\n`;
    })
    .join("");
}
