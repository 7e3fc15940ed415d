import type { ProcessRow } from "./process-list.ts";
import type { Colors } from "../../../terminal/colors.ts";
import { formatAge } from "../../../terminal/text-format.ts";
import { renderTable, wrapText, TERMINAL_WIDTH, alignRight, formatOrDash } from "../../../terminal/table.ts";
import { formatBytes } from "../../../base/units.ts";

/**
 * Renders `vedette ps`: a table of processes with their actual and desired state, followed by the reason for
 * each one that is not running.
 */
export function renderProcessTable(rows: readonly ProcessRow[], now: number, colors: Colors): string {
  const usageColumns = ["UPTIME", "RSS", "CPU"].map(alignRight);
  const columns = ["NODE", "KIND", alignRight("PID"), "STATE", "SHOULD BE", ...usageColumns];
  const cells = rows.map((row) => [
    row.node,
    row.kind,
    formatOrDash(row.pid),
    formatProcessState(row, colors),
    row.shouldRun ? "up" : "down",
    row.startedAt === null || row.pid === null ? "-" : formatAge(now - row.startedAt),
    formatOrDash(row.rssBytes, formatBytes),
    formatOrDash(row.cpuMs, formatAge),
  ]);
  const reasons = rows.flatMap(({ node, state, reason }) =>
    reason === null || state === "running" ? [] : wrapText(`${node}: ${reason}`, TERMINAL_WIDTH),
  );
  return [...renderTable(columns, cells), ...(reasons.length > 0 ? ["", ...reasons] : []), ""].join("\n");
}

function formatProcessState({ state, shouldRun, isInBackoff }: ProcessRow, colors: Colors): string {
  if (isInBackoff) return colors.red("failing");
  if (state === "running") return colors.green(state);
  if (state === "waiting") return colors.yellow(state);
  return shouldRun ? colors.red(state) : state;
}
