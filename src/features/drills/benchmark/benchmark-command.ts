import prettyBytes from "pretty-bytes";
import type { Colors } from "../../../terminal/colors.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { createInterruptAbortSignal, printJson } from "../../../terminal/io.ts";
import { openContext } from "../../../terminal/open-context.ts";
import { renderTable, alignRight } from "../../../terminal/table.ts";
import { parseBenchmarkSettings } from "./benchmark-plan.ts";
import { runBenchmark, type BenchmarkReport } from "./benchmark.ts";

/** Implements `vedette benchmark`: runs redis-benchmark against the cluster and prints the results. */
export async function runBenchmarkCommand({ io, options }: Invocation): Promise<number> {
  const settings = parseBenchmarkSettings({ ...options, replicas: options.readReplicas === true });
  const ctx = openContext(io, options);
  const result = await runBenchmark(
    ctx,
    settings,
    createInterruptAbortSignal(io, `benchmarking ${ctx.topology.name}`),
  );
  if (options.json) printJson(io, { schema: 1, ...result });
  else io.out(renderBenchmarkResults(result, io.colors));
  return 0;
}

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
    ...[result.p50Ms, result.p95Ms, result.p99Ms, result.maxMs].map((ms) => ms.toFixed(3)),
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
