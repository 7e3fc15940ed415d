// The data of a metric chart. The console renders it into the page, and `charts.ts` draws it.
import prettyBytes from "pretty-bytes";

export interface ChartData {
  /** A Grafana unit, such as `bytes` or `percentunit`. */
  unit: string;
  /** The fixed end of the value axis, or null to fit the values. */
  max: number | null;
  /** Unix times in seconds, ascending. */
  times: number[];
  /** `style` is an index into `LINE_DASHES`. A null value is a gap. */
  series: { name: string; style: number; values: (number | null)[] }[];
}

/** The dash pattern of each line style, for color-blind users. The color of style N is `--series-N`. */
export const LINE_DASHES = [[], [7, 2], [3, 2], [9, 2, 2, 2], [], [5, 5], [12, 3], [1, 2]];

const roundToThreeDigits = (value: number) => Number(value.toPrecision(3));

/** Formats a value according to its Grafana unit. */
export function formatMetricValue(value: number | null | undefined, unit: string): string {
  if (value == null) return "–";
  if (unit === "bytes") return prettyBytes(Math.round(value), { binary: true });
  if (unit === "Bps") return `${formatMetricValue(value, "bytes")}/s`;
  if (unit === "percentunit") return `${roundToThreeDigits(value * 100)} %`;
  if (unit === "s")
    return value < 0.001 ? `${roundToThreeDigits(value * 1e6)} µs` : `${roundToThreeDigits(value * 1e3)} ms`;
  const short = prettyBytes(Math.round(value * 100) / 100).replaceAll(/[ B]/g, "");
  return unit === "ops" ? `${short}/s` : short;
}
