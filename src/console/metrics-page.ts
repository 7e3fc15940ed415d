import { html } from "hono/html";
import prettyMs from "pretty-ms";
import { estimateMsUntilMemoryFull } from "../cluster/memory-trend.ts";
import type { Topology } from "../config/topology.ts";
import { renderLineChart } from "./line-chart.ts";
import { createNumberCell, renderTableRow, renderHtmlTable, type Html } from "../html/html.ts";
import type { ConsolePageModel } from "./cluster-watcher.ts";
import { HOUR_MS } from "../base/units.ts";
import type { SlowCommandSummary } from "../features/diagnostics/doctor/collect/client-activity.ts";

const MAX_SLOW_COMMAND_ROWS = 10;

/**
 * Renders the metrics page: the main graphs of the last hour, a forecast of when memory will be full, and
 * slow commands.
 */
export function renderMetricsPage(
  { redis }: Topology,
  { snapshot, getMetrics: loadMetrics }: ConsolePageModel,
): Html {
  const latest = loadMetrics();
  const heading = html`<h1 class="title">Metrics for the last hour</h1>`;
  if (latest === null)
    return html`${heading}
      <p class="soft">Loading metrics.</p>`;
  if ("error" in latest)
    return html`${heading}
      <p class="note">Could not load the metrics: ${latest.error}.</p>`;
  const { graphs, prometheusError, slowCommands } = latest.value;
  const nodes = redis.nodes.map(({ id }) => id);
  // End the axis at the latest sample, so that the graphs do not shift between samples.
  const lastSampleTimes = graphs.flatMap(({ series }) => series.map(({ points }) => points.at(-1)?.[0] ?? 0));
  const toMs = Math.max(...lastSampleTimes) || snapshot.observedAt;
  const memoryUsageSeries =
    graphs.find(({ title }) => title === "Memory usage (% of maxmemory)")?.series ?? [];
  const memoryForecasts = memoryUsageSeries.flatMap(({ name, points }) => {
    const ms = estimateMsUntilMemoryFull(points);
    return ms === null ? [] : [{ name, ms }];
  });
  return html`${heading}
    ${prometheusError === null ? null : html`<p class="note">${prometheusError}. Run <code>vedette up</code> to start any stopped services.</p>`}
    ${graphs.length === 0 ? null : html`<div class="graphs card">${graphs.map((graph) => renderLineChart(graph, nodes, toMs - HOUR_MS, toMs))}</div>`}
    <section class="card">
      <h2>Memory and slow commands</h2>
      ${memoryForecasts.map(
        ({ name, ms }) =>
          html`<p class="note">
            At the current rate, ${name} will reach maxmemory in
            ${prettyMs(ms, { compact: true, verbose: true })}. It will then evict keys or reject writes,
            depending on
            <code>maxmemory-policy</code>.
          </p>`,
      )}
      ${memoryForecasts.length === 0 && memoryUsageSeries.length > 0 ? html`<p>No node is on course to reach maxmemory.</p>` : null}
      <p><a href="/memory">Show memory usage by key prefix</a> (samples a few thousand keys).</p>
      ${slowCommands.length === 0 ? html`<p>No slow commands in the last hour.</p>` : null}
      ${slowCommands.length === 0 ? null : html`<h3>Slow commands in the last hour</h3>`}
      ${renderHtmlTable(slowCommands.slice(0, MAX_SLOW_COMMAND_ROWS).map(renderSlowCommandRow))}
    </section>`;
}

function renderSlowCommandRow({ node, command, count, totalMs, longestMs }: SlowCommandSummary): Html {
  const countText = count === 1 ? "once" : `${count} times`;
  const amounts = [countText, `${prettyMs(totalMs)} total`, `${prettyMs(longestMs)} max`];
  return renderTableRow(command, node, ...amounts.map(createNumberCell));
}
