import { benchmark } from "../../operations/benchmark/benchmark.ts";
import { readSettings } from "../../operations/benchmark/benchmark-plan.ts";
import type { Invocation } from "../command.ts";
import { interruptible, json } from "../io.ts";
import { open } from "../open.ts";
import { printBenchmark } from "../print/benchmark.ts";

export async function run({ io, options }: Invocation): Promise<number> {
  const settings = readSettings({ ...options, replicas: options.replicas === true });
  const ctx = open(io, options);
  const result = await benchmark(ctx, settings, interruptible(io, `benchmarking ${ctx.topology.name}`));
  if (options.json) json(io, { schema: 1, ...result });
  else io.out(printBenchmark(result, io.colours));
  return 0;
}
