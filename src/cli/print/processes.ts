import type { ProcessRow } from "../../operations/inspect/processes.ts";
import type { Colours } from "./colours.ts";
import { age } from "./text.ts";
import { table, wrap, WIDTH, right, orDash } from "./table.ts";
import { showBytes } from "../../topology/units.ts";

export function printProcesses(rows: readonly ProcessRow[], now: number, colours: Colours): string {
  const figures = ["UPTIME", "RSS", "CPU"].map(right);
  const columns = ["NODE", "KIND", right("PID"), "STATE", "SHOULD BE", ...figures];
  const cells = rows.map((row) => [
    row.node,
    row.kind,
    orDash(row.pid),
    stateCell(row, colours),
    row.wanted ? "up" : "down",
    row.startedAt === null || row.pid === null ? "-" : age(now - row.startedAt),
    orDash(row.rssBytes, showBytes),
    orDash(row.cpuMs, age),
  ]);
  const reasons = rows.flatMap(({ node, state, reason }) =>
    reason === null || state === "running" ? [] : wrap(`${node}: ${reason}`, WIDTH),
  );
  return [...table(columns, cells), ...(reasons.length > 0 ? ["", ...reasons] : []), ""].join("\n");
}

function stateCell({ state, wanted, gaveUp }: ProcessRow, colours: Colours): string {
  if (gaveUp) return colours.red("failing");
  if (state === "running") return colours.green(state);
  if (state === "waiting") return colours.yellow(state);
  return wanted ? colours.red(state) : state;
}
