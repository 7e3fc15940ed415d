import { html } from "hono/html";
import prettyBytes from "pretty-bytes";
import prettyMs from "pretty-ms";
import { HOUR_MS } from "../base/units.ts";
import { estimateMsUntilMemoryFull } from "../cluster/memory-trend.ts";
import type { Topology } from "../config/topology.ts";
import type { SlowCommandSummary } from "../features/diagnostics/doctor/collect/client-activity.ts";
import type { MetricGraph, GraphSeries } from "../features/monitoring/metric-graphs.ts";
import {
  createWallClockAxis,
  truncateMiddle,
  roundUpToNiceNumber,
  roundToTenth,
  renderTimeGrid,
  timeToX,
  type TimeAxis,
} from "../html/chart-axis.ts";
import { createNumberCell, renderTableRow, renderHtmlTable, type Html } from "../html/html.ts";
import type { ConsolePageModel } from "./cluster-watcher.ts";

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

const WIDTH = 440;
const LEFT = 58;
const TOP = 10;
const BOTTOM = 130;
/**
 * The number of line styles in the stylesheet. Each has its own color and dash pattern, for color-blind
 * users.
 */
const LINE_STYLE_COUNT = 9;
/** A chart with more lines than this omits the lines that are always 0. */
const HIDE_ZERO_LINES_ABOVE = 4;
/** The maximum length of a line's name in the legend, in characters. */
const MAX_LEGEND_LABEL_LENGTH = 26;

/**
 * Renders a metric graph as an SVG line chart with a legend.
 * @param nodes the node IDs, in the same order for all charts, so that a node has the same line style in each
 */
function renderLineChart(graph: MetricGraph, nodes: readonly string[], fromMs: number, toMs: number): Html {
  const { title, description, unit } = graph;
  const hasPositiveValue = ({ points }: GraphSeries) => points.some(([, value]) => value > 0);
  const lines =
    graph.series.length > HIDE_ZERO_LINES_ABOVE ? graph.series.filter(hasPositiveValue) : graph.series;
  const values = lines.flatMap(({ points }) => points.map(([, value]) => value)).filter(Number.isFinite);
  const maxValue = graph.max ?? roundUpToNiceNumber(Math.max(unit === "bytes" ? 1_000 : 1, ...values));
  const axis: TimeAxis = {
    ...createWallClockAxis(fromMs, toMs),
    left: LEFT,
    width: WIDTH - LEFT - 14,
    totalWidth: WIDTH,
  };
  const valueToY = (value: number) =>
    roundToTenth(BOTTOM - (Math.min(value, maxValue) * (BOTTOM - TOP)) / maxValue);
  const getLineClass = ({ name }: GraphSeries, index: number) => {
    const nodeIndex = nodes.findIndex((id) => name === id || name.startsWith(`${id} `));
    return `line${(nodeIndex === -1 ? index : nodeIndex) % LINE_STYLE_COUNT}`;
  };
  return html`<figure>
    <figcaption title="${description}">${title}</figcaption>
    ${
      values.length === 0
        ? html`<p class="soft">${graph.series.length === 0 ? "No data yet." : "No values to show."}</p>`
        : html`<svg class="lines" viewBox="0 0 ${WIDTH} ${BOTTOM + 22}" role="img" aria-label="${title}">
            ${renderTimeGrid(axis, TOP, BOTTOM)}
            ${[0, maxValue / 2, maxValue].map(
              (value) =>
                html`<line
                    class="grid"
                    x1="${LEFT}"
                    x2="${WIDTH - 14}"
                    y1="${valueToY(value)}"
                    y2="${valueToY(value)}"
                  />
                  <text class="tick" x="${LEFT - 6}" y="${valueToY(value) + 4}" text-anchor="end">
                    ${formatMetricValue(value, unit)}
                  </text>`,
            )}
            ${lines.map((line, index) => html`<path class="${getLineClass(line, index)}" d="${buildSvgPath(line, axis, valueToY)}" />`)}
          </svg>`
    }
    <ul class="legend">
      ${lines.map(
        (line, index) =>
          html`<li>
            <svg viewBox="0 0 22 8"><path class="${getLineClass(line, index)}" d="M0 4H22" /></svg
            ><span title="${line.name}">${truncateMiddle(line.name, MAX_LEGEND_LABEL_LENGTH)}</span>
            <b>${formatMetricValue(line.points.at(-1)?.[1] ?? NaN, unit)}</b>
          </li>`,
      )}
    </ul>
  </figure>`;
}

/**
 * Builds the SVG path of a line. Missing values leave a gap, and points inside a flat segment are omitted.
 */
function buildSvgPath({ points }: GraphSeries, axis: TimeAxis, valueToY: (value: number) => number): string {
  const coordinates = points.map(([ms, value]) =>
    Number.isFinite(value) ? { at: timeToX(axis, ms), y: valueToY(value) } : null,
  );
  return coordinates
    .map((point, i) => {
      const [before, after] = [coordinates[i - 1] ?? null, coordinates[i + 1] ?? null];
      if (point === null || (before?.y === point.y && after?.y === point.y)) return "";
      return `${before === null ? "M" : "L"}${point.at} ${point.y}${before === null && after === null ? "h1" : ""}`;
    })
    .join("");
}

/** Formats a value according to its Grafana unit. */
function formatMetricValue(value: number, unit: string): string {
  if (!Number.isFinite(value)) return "–";
  if (unit === "bytes") return prettyBytes(Math.round(value));
  if (unit === "Bps") return `${prettyBytes(Math.round(value))}/s`;
  if (unit === "percentunit") return `${Math.round(value * 100)} %`;
  const short = prettyBytes(Math.round(value * 10) / 10).replace(/ ?B$/, "");
  return unit === "ops" ? `${short}/s` : short;
}
