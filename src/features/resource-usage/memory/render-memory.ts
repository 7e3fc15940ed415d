import { formatAdvice } from "../../../base/program-name.ts";
import type { SuggestedAction } from "../../../base/remedy.ts";
import { formatBytes } from "../../../base/units.ts";
import { shortenName } from "../../../base/untrusted-names.ts";
import { formatCount } from "../../../cluster/resources/memory-culprits.ts";
import type { Colors } from "../../../terminal/colors.ts";
import { alignRight, renderTable, wrapText, type Column } from "../../../terminal/table.ts";
import {
  describeCensus,
  describeMemoryUsage,
  formatGrowth,
  formatShare,
  listMemoryParts,
  type MemoryReport,
} from "./memory-report.ts";

const MAX_NAME_COLUMN_WIDTH = 50;

/** Renders the memory section of `vedette top` as lines. Text is wrapped at `width` columns. */
export function renderMemoryReport(
  report: MemoryReport,
  now: number,
  colors: Colors,
  width: number,
): string[] {
  const { master, cure, censusAdvice } = report;
  const wrap = (text: string) => wrapText(text, width - 2).map((line) => `  ${line}`);
  const renderAdvice = (advice: SuggestedAction | null) =>
    advice === null ? [] : wrap(`→ ${formatAdvice(advice.remedy)}`).map((line) => colors.cyan(line));
  // No-break spaces keep each part on one line.
  const parts = (master === null ? [] : listMemoryParts(master)).map(({ label, bytes }) =>
    `${label} ${formatBytes(bytes)}`.replaceAll(" ", "\u00a0"),
  );
  const colorCensus = censusAdvice === null ? colors.dim : colors.yellow;
  return [
    `${colors.bold("Memory")}: ${describeMemoryUsage(report)}`,
    ...(master === null || cure === null ? [] : wrap(master.cause).map((line) => colors.yellow(line))),
    ...renderAdvice(cure),
    ...(master === null ? [] : wrap(parts.join(", ")).map((line) => line.replaceAll("\u00a0", " "))),
    ...[renderGroups(report), renderLargeKeys(report)].flatMap((table) =>
      table.length > 1 ? ["", ...table] : [],
    ),
    "",
    ...wrap(describeCensus(report, now)).map((line) => colorCensus(line)),
    ...renderAdvice(censusAdvice),
  ];
}

function renderGroups({ groups }: MemoryReport): string[] {
  const rows = groups.map(({ pattern, database, type, keys, bytes, bytesWithoutTtl, growthBytes }) => [
    pattern,
    String(database),
    type,
    formatCount(keys),
    formatBytes(bytes),
    formatShare(bytesWithoutTtl, bytes),
    formatGrowth(growthBytes),
  ]);
  const numbers = ["COUNT", "SIZE", "NO TTL", "GROWTH"].map(alignRight);
  return renderNamedRows(["KEY PATTERN", alignRight("DB"), "TYPE", ...numbers], rows);
}

function renderLargeKeys({ largeKeys }: MemoryReport): string[] {
  const rows = largeKeys.map(({ name, database, type, bytes, hasTtl, growthBytes }) => [
    shortenName(name),
    String(database),
    type,
    formatBytes(bytes),
    hasTtl ? "yes" : "no",
    formatGrowth(growthBytes),
  ]);
  return renderNamedRows(
    ["LARGEST KEY", alignRight("DB"), "TYPE", alignRight("SIZE"), "TTL", alignRight("GROWTH")],
    rows,
  );
}

/** Renders a table whose first column is a name. A long name gets a line of its own, so that it stays complete. */
function renderNamedRows(
  headers: readonly (string | Column)[],
  rows: readonly (readonly string[])[],
): string[] {
  const isLong = (name = "") => name.length > MAX_NAME_COLUMN_WIDTH;
  const [header = "", ...lines] = renderTable(
    headers,
    rows.map((row) => (isLong(row[0]) ? row.with(0, "") : row)),
  );
  return [
    header,
    ...lines.flatMap((line, index) => [...(rows[index]?.slice(0, 1).filter(isLong) ?? []), line]),
  ];
}
