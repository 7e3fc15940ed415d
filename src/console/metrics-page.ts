import { html } from "hono/html";
import prettyMs from "pretty-ms";
import { estimateMsUntilMemoryFull } from "../cluster/memory-trend.ts";
import type { Topology } from "../config/topology.ts";
import { renderLineChart } from "./line-chart.ts";
import { createNumberCell, renderTableRow, renderHtmlTable, type Html } from "../html/html.ts";
import type { ConsoleView } from "./cluster-watcher.ts";
import { HOUR_MS } from "../base/units.ts";
import type { SlowCommandSummary } from "../features/diagnostics/doctor/collect/client-activity.ts";

const MAX_SLOW_COMMAND_ROWS = 10;

/**
 * Renders the metrics page: the main graphs of the last hour, a forecast of when memory will be full, and
 * slow commands.
 */
export function renderMetricsPage(
  { redis }: Topology,
  { snapshot, getMetrics: loadMetrics }: ConsoleView,
): Html {
  const latest = loadMetrics();
  const heading = html`<h1 class="title">The last hour in figures</h1>`;
  if (latest === null)
    return html`${heading}
      <p class="soft">The figures are being read.</p>`;
  if ("error" in latest)
    return html`${heading}
      <p class="note">The figures cannot be read: ${latest.error}.</p>`;
  const { graphs, prometheusError, slowCommands } = latest.value;
  const nodes = redis.nodes.map(({ id }) => id);
  // End the axis at the latest sample, so that the graphs do not shift between samples.
  const lastSampleTimes = graphs.flatMap(({ series }) => series.map(({ points }) => points.at(-1)?.[0] ?? 0));
  const toMs = Math.max(...lastSampleTimes) || snapshot.observedAt;
  const memoryUsageSeries = graphs.find(({ title }) => title === "Memory of maxmemory")?.series ?? [];
  const memoryForecasts = memoryUsageSeries.flatMap(({ name, points }) => {
    const ms = estimateMsUntilMemoryFull(points);
    return ms === null ? [] : [{ name, ms }];
  });
  return html`${heading}
    ${prometheusError === null ? null : html`<p class="note">${prometheusError}. <code>vedette up</code> starts what is missing.</p>`}
    ${graphs.length === 0 ? null : html`<div class="graphs card">${graphs.map((graph) => renderLineChart(graph, nodes, toMs - HOUR_MS, toMs))}</div>`}
    <section class="card">
      <h2>What fills the memory, and what holds up</h2>
      ${memoryForecasts.map(
        ({ name, ms }) =>
          html`<p class="note">
            If it goes on like this, the memory of ${name} is full in
            ${prettyMs(ms, { compact: true, verbose: true })}: then keys are evicted or writes refused, as
            <code>maxmemory-policy</code> says.
          </p>`,
      )}
      ${memoryForecasts.length === 0 && memoryUsageSeries.length > 0 ? html`<p>No node's memory grows towards its limit.</p>` : null}
      <p>
        <a href="/memory">Which keys take the memory?</a> A sample of some thousand is looked at for that.
      </p>
      ${slowCommands.length === 0 ? html`<p>No command was slow in the last hour.</p>` : null}
      ${slowCommands.length === 0 ? null : html`<h3>Slow commands of the last hour</h3>`}
      ${renderHtmlTable(slowCommands.slice(0, MAX_SLOW_COMMAND_ROWS).map(renderSlowCommandRow))}
    </section>`;
}

function renderSlowCommandRow({ node, command, count, totalMs, longestMs }: SlowCommandSummary): Html {
  const countText = count === 1 ? "once" : `${count} times`;
  const amounts = [countText, `${prettyMs(totalMs)} in all`, `${prettyMs(longestMs)} at most`];
  return renderTableRow(command, node, ...amounts.map(createNumberCell));
}
