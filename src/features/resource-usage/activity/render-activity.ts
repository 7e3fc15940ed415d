import type { ActivityReport } from "../../../cluster/resources/node-activity-report.ts";
import type { Colors } from "../../../terminal/colors.ts";
import { alignRight, renderTable, TERMINAL_WIDTH, wrapText } from "../../../terminal/table.ts";
import { buildActivitySections } from "./activity-tables.ts";

/** Renders the sections "Main thread" and "Connections" as lines, with an empty line between them. */
export function renderActivity(
  report: ActivityReport,
  colors: Colors,
  maxRows = Infinity,
  width = TERMINAL_WIDTH,
): string[] {
  return buildActivitySections(report).flatMap(({ title, summary, columns, rows, notes }, index) => {
    const headers = columns.map((each) => (each.isNumber ? alignRight : String)(each.title.toUpperCase()));
    return [
      ...(index === 0 ? [] : [""]),
      `${colors.bold(title)}: ${summary}`,
      ...(rows.length === 0 ? [] : renderTable(headers, rows.slice(0, maxRows))),
      ...notes.flatMap((note) => wrapText(note, width)).map((line) => colors.dim(line)),
    ];
  });
}
