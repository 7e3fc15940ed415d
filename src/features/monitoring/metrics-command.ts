import { analyzeKeyPrefixes } from "./key-sample.ts";
import { collectMetricsSummary } from "./key-metrics.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson } from "../../terminal/io.ts";
import { openContext } from "../../terminal/open-context.ts";
import { renderMetricsSummary, renderKeyPrefixes } from "./render-metrics.ts";

/**
 * Implements `vedette metrics`: prints key metrics, or memory use by key prefix with `--prefixes`. Without
 * `--prefixes`, returns 1 if no node replies.
 */
export async function runMetricsCommand({ io, options }: Invocation): Promise<number> {
  const ctx = openContext(io, options, (line) => io.log(line));
  if (options.prefixes === true) {
    const prefixUsage = await analyzeKeyPrefixes(ctx);
    if (options.json) printJson(io, { schema: 1, cluster: ctx.topology.name, ...prefixUsage });
    else io.out(renderKeyPrefixes(prefixUsage, io.colors));
    return 0;
  }
  const metrics = await collectMetricsSummary(ctx);
  if (options.json) printJson(io, { schema: 1, cluster: ctx.topology.name, ...metrics });
  else io.out(renderMetricsSummary(metrics, io.colors));
  return metrics.nodes.some(({ role }) => role !== null) ? 0 : 1;
}
