import prettyBytes from "pretty-bytes";
import type { BenchmarkReport } from "./benchmark.ts";
import { renderTable, alignRight } from "../../../terminal/table.ts";
import type { Colors } from "../../../terminal/colors.ts";

/** Renders `vedette benchmark` as a table with one row per test and node. */
export function renderBenchmarkResults(
  { results, settings, deletedKeys }: BenchmarkReport,
  colors: Colors,
): string {
  const { requests, clients, dataSize, pipeline } = settings;
  const rows = results.map((result) => [
    result.node,
    result.role,
    result.test,
    Math.round(result.requestsPerSecond).toLocaleString("en-US"),
    ...[result.p50Ms, result.p95Ms, result.p99Ms, result.maxMs].map((ms) => ms?.toFixed(3) ?? "-"),
  ]);
  const titles = ["REQUESTS/S", "P50 MS", "P95 MS", "P99 MS", "MAX MS"];
  return [
    ...renderTable(["NODE", "ROLE", "TEST", ...titles.map(alignRight)], rows),
    "",
    colors.dim(
      `${requests.toLocaleString("en-US")} requests per test, ${clients} clients, ${prettyBytes(dataSize)} values, pipeline depth ${pipeline}; ${deletedKeys} benchmark keys deleted`,
    ),
    "",
  ].join("\n");
}
