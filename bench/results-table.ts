import {
  meetsTargets,
  type Measurement,
  type MeasurementTarget,
  type MeasurementUnit,
} from "./measurement.ts";

const HEADER = ["Benchmark", "Measurement", "Vedette", "Baseline", "Ratio", "Target", "Met"];

/** Renders the measurements as a Markdown table or as plain text for a terminal. */
export function renderResultsTable(measurements: readonly Measurement[], markdown: boolean): string {
  const rows = [HEADER, ...measurements.map(toTableRow)];
  const widths = HEADER.map((_, column) => Math.max(...rows.map((cells) => cells[column]?.length ?? 0)));
  const padCells = (cells: readonly string[]) =>
    cells.map((cell, column) => cell.padEnd(widths[column] ?? 0));
  const [header = [], ...body] = rows.map(padCells);
  const rule = widths.map((width) => "-".repeat(width));
  const joinCells = (cells: readonly string[]) =>
    markdown ? `| ${cells.join(" | ")} |` : cells.join("  ").trimEnd();
  return [header, rule, ...body].map(joinCells).join("\n");
}

function toTableRow(measurement: Measurement): string[] {
  const { bench, label, unit, value, baseline, ratio, targets } = measurement;
  const isMet = meetsTargets(measurement);
  return [
    bench,
    label,
    formatAmount(value, unit),
    baseline === null ? "" : `${formatAmount(baseline.value, unit)} (${baseline.label})`,
    ratio === null || !Number.isFinite(ratio) ? "" : ratio.toFixed(2),
    targets.map((target) => formatTarget(target, unit)).join(", "),
    isMet === null ? "" : isMet ? "yes" : "NO",
  ];
}

function formatTarget({ field, bound, value }: MeasurementTarget, unit: MeasurementUnit): string {
  return `${bound === "most" ? "≤" : "≥"} ${field === "ratio" ? `${value}×` : formatAmount(value, unit)}`;
}

function formatAmount(value: number, unit: MeasurementUnit): string {
  const isInteger = ["ms", "requests/s", "writes", "runs", "total", "series"].includes(unit);
  const isSmall = unit === "ms" && value < 10;
  const digits = isSmall ? 2 : isInteger ? 0 : unit === "MB" || unit === "MB/s" ? 1 : 2;
  return `${value.toFixed(digits)} ${unit}`;
}
