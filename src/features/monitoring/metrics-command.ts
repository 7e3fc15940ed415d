import prettyBytes from "pretty-bytes";
import { formatBytes } from "../../base/units.ts";
import type { Colors } from "../../terminal/colors.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson } from "../../terminal/io.ts";
import { openContext } from "../../terminal/open-context.ts";
import { renderTable, alignRight, formatOrDash } from "../../terminal/table.ts";
import { escapeControlChars } from "../../terminal/text-format.ts";
import { collectMetricsSummary, type ClusterMetricsSummary, type NodeMetricsSummary } from "./key-metrics.ts";
import { analyzeKeyPrefixes, type KeyPrefixReport } from "./key-sample.ts";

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

/**
 * Renders `vedette metrics`: a cluster summary, and each node's throughput, hit rate, memory use, lag and
 * clients.
 */
export function renderMetricsSummary(metrics: ClusterMetricsSummary, colors: Colors): string {
  const rows = metrics.nodes.map((node) => [
    node.node,
    node.role ?? "-",
    formatRate(node.commandsPerSecond),
    formatPercent(node.hitRatio),
    formatByteRate(node.inBytesPerSecond),
    formatByteRate(node.outBytesPerSecond),
    formatMemory(node),
    formatOrDash(node.lagBytes, prettyBytes),
    formatOrDash(node.clients),
  ]);
  const titles = ["COMMANDS/S", "HIT RATE", "IN", "OUT", "MEMORY", "LAG", "CLIENTS"];
  return [
    ...renderSummary(metrics, colors),
    "",
    ...renderTable(["NODE", "ROLE", ...titles.map(alignRight)], rows),
    "",
    colors.dim(describeMetricsSource(metrics)),
  ].join("\n");
}

/** Renders `vedette metrics --prefixes`: the estimated key count and memory use for each key prefix. */
function renderKeyPrefixes({ node, sampled, prefixes }: KeyPrefixReport, colors: Colors): string {
  const columns = ["PREFIX", alignRight("EST. KEYS"), alignRight("MEMORY")];
  const rows = prefixes.map(({ prefix, keys, bytes }) => [
    prefix === null ? "others" : `${escapeControlChars(prefix)}*`,
    String(keys),
    formatBytes(bytes),
  ]);
  const footer = colors.dim(`Estimated from a sample of ${sampled} keys on ${node}.`);
  return [...(rows.length === 0 ? ["no keys found"] : renderTable(columns, rows)), "", footer].join("\n");
}

function renderSummary({ totals }: ClusterMetricsSummary, colors: Colors): string[] {
  const { masters, replicas, quorum } = totals;
  const highlightFailure = (isOk: boolean, text: string) => (isOk ? text : colors.red(text));
  return [
    `commands/s  ${formatRate(totals.commandsPerSecond)}`,
    `hit rate    ${formatPercent(totals.hitRatio)}`,
    `master      ${highlightFailure(masters === 1, masters === 1 ? "up" : `${masters} found, expected 1`)}`,
    `replicas    ${replicas ?? "-"} connected`,
    `Sentinels   ${highlightFailure(quorum, quorum ? "quorum available" : "no quorum, failover is not possible")}`,
  ];
}

function describeMetricsSource({ source, windowSeconds }: ClusterMetricsSummary): string {
  const window = `rates over ${Math.round(windowSeconds)} s`;
  return source === "prometheus"
    ? `Source: Prometheus; ${window}. Command rates exclude replicated commands.`
    : `Source: the nodes; ${window}. A replica's command rate includes replicated commands.`;
}

function formatMemory({ memoryBytes, maxMemoryBytes }: NodeMetricsSummary): string {
  if (memoryBytes === null) return "-";
  const used = formatBytes(memoryBytes);
  return maxMemoryBytes ? `${used} (${formatPercent(memoryBytes / maxMemoryBytes)})` : used;
}

function formatRate(value: number | null): string {
  return value === null ? "-" : value.toFixed(value < 10 ? 1 : 0);
}

function formatPercent(value: number | null): string {
  return value === null ? "-" : `${(value * 100).toFixed(1)} %`;
}

function formatByteRate(value: number | null): string {
  return value === null ? "-" : `${prettyBytes(Math.round(value))}/s`;
}
