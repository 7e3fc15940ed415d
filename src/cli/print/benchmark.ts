import prettyBytes from "pretty-bytes";
import type { Benchmark } from "../../operations/benchmark/benchmark.ts";
import { table, right } from "./table.ts";
import type { Colours } from "./colours.ts";

/** `vedette benchmark`: one line a test and node. */
export function printBenchmark({ results, settings, cleaned }: Benchmark, colours: Colours): string {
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
    ...table(["NODE", "ROLE", "TEST", ...titles.map(right)], rows),
    "",
    colours.dim(
      `${requests.toLocaleString("en-US")} requests a test, ${clients} clients, ${prettyBytes(dataSize)} values, ${pipeline} a round trip; ${cleaned} keys cleaned up`,
    ),
    "",
  ].join("\n");
}
