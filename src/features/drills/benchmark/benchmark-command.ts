import { runBenchmark } from "./benchmark.ts";
import { parseBenchmarkSettings } from "./benchmark-plan.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { createInterruptAbortSignal, printJson } from "../../../terminal/io.ts";
import { openContext } from "../../../terminal/open-context.ts";
import { renderBenchmarkResults } from "./render-benchmark.ts";

/** Implements `vedette benchmark`: runs redis-benchmark against the cluster and prints the results. */
export async function runBenchmarkCommand({ io, options }: Invocation): Promise<number> {
  const settings = parseBenchmarkSettings({ ...options, replicas: options.replicas === true });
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
