import { html } from "hono/html";
import prettyMs from "pretty-ms";
import { adaptRemedy } from "../../cluster/advice/adapt-remedy.ts";
import { renderRemedy, renderInlineCode } from "../remedy-html.ts";
import { advise, APPLY_CONFIG, CONFIG_FILE, setting } from "../../base/remedy.ts";
import { formatDateAndSecond, formatLocalOffset } from "../../base/time-format.ts";
import { HOUR_MS } from "../../base/units.ts";
import { getLocalUtcOffset } from "../../terminal/time-options.ts";
import { forecastMsUntilFull, getMasterMemory, isNearlyFull } from "../../cluster/resources/memory-usage.ts";
import type { Topology } from "../../config/topology.ts";
import { renderRoleChart } from "../../features/history/role-chart.ts";
import { type GraphSeries, type MetricGraph } from "../../features/monitoring/metric-graphs.ts";
import { describeMemoryUsage } from "../../features/resource-usage/memory/memory-report.ts";
import { createWallClockAxis, PHONE_CHART_SIZE } from "../../html/chart-axis.ts";
import { createNumberCell, renderHeaderRow, renderTableRow, type Html } from "../../html/html.ts";
import type { RecentMetrics } from "../background-data.ts";
import { formatMetricValue, LINE_DASHES, type ChartData } from "../browser/chart-data.ts";
import { getRolesAndOutages } from "../timeline.ts";
import {
  linkNodes,
  parseTimeRange,
  renderCard,
  renderDataTable,
  renderLoaded,
  renderRangeLinks,
  type PageInput,
} from "./components.ts";

const MAX_SLOW_COMMAND_ROWS = 10;
/** A chart with more lines than this omits the lines that are always 0. */
const HIDE_ZERO_LINES_ABOVE = 4;

/** Renders the charts of a time range, the roles of the nodes, a memory forecast and slow commands. */
export function renderMetricsPage(input: PageInput): Html {
  const { topology, view, params } = input;
  const range = parseTimeRange(params, "1h");
  const isBeyondSamples = (topology.monitoring?.prometheus ?? null) === null && range.ms > HOUR_MS;
  const rangeMs = isBeyondSamples ? HOUR_MS : range.ms;
  const renderMetrics = (metrics: RecentMetrics) =>
    html`${metrics.prometheusError === null ? null : html`<p class="note">The charts need Prometheus: ${renderInlineCode(metrics.prometheusError)}.</p>`}
      ${renderCharts(topology, metrics.graphs, rangeMs)} ${renderRolesCard(input, rangeMs)}
      <div class="columns" id="summaries">
        ${renderMemoryCard(input)} ${renderSlowCommandsCard(topology, metrics)}
      </div>`;
  return html`<div class="heading">
      <h1>Metrics</h1>
      <span class="soft"
        >Times are in UTC${formatLocalOffset(view.snapshot.observedAt)}. Drag across a chart to zoom.</span
      >
      ${renderRangeLinks(range)}
    </div>
    ${isBeyondSamples ? html`<p class="note">Without Prometheus, the console keeps only the last hour; to see more, ${renderRemedy(adaptRemedy(topology, advise`set ${setting("monitoring", "on")} in ${CONFIG_FILE} and run ${APPLY_CONFIG}`, false))}, or on Kubernetes use your own Grafana.</p>` : null}
    ${renderLoaded("the metrics", view.getMetrics(rangeMs), renderMetrics)}`;
}

function renderCharts({ redis }: Topology, graphs: readonly MetricGraph[], rangeMs: number): Html {
  // All charts share their times, and end at the latest sample so that they do not shift between samples.
  const sampleTimes = new Set(
    graphs.flatMap(({ series }) => series.flatMap(({ points }) => points.map(([ms]) => ms))),
  );
  const fromMs = Math.max(...sampleTimes) - rangeMs;
  const times = [...sampleTimes.add(fromMs)].filter((ms) => ms >= fromMs).toSorted((a, b) => a - b);
  const nodes = redis.nodes.map(({ id }) => id);
  return html`<div class="columns" id="charts">
    ${graphs.map((graph) => renderChart(graph, toChartData(graph, nodes, times)))}
  </div>`;
}

/**
 * Aligns the series of a graph to `times` (Unix ms).
 * @param nodes the node IDs, in the same order for all charts, so that a node has the same line style in each
 */
function toChartData(
  { series, unit, max }: MetricGraph,
  nodes: readonly string[],
  times: readonly number[],
): ChartData {
  const hasPositiveValue = ({ points }: GraphSeries) => points.some(([, value]) => value > 0);
  const lines =
    series.length > HIDE_ZERO_LINES_ABOVE && series.some(hasPositiveValue)
      ? series.filter(hasPositiveValue)
      : series;
  return {
    unit,
    max: max ?? null,
    times: times.map((ms) => Math.round(ms / 1_000)),
    series: lines.map(({ name, points }, index) => {
      const valueByTime = new Map(points);
      const values = times.map((ms) => valueByTime.get(ms) ?? NaN);
      return {
        name,
        style: (nodes.includes(name) ? nodes.indexOf(name) : index) % LINE_DASHES.length,
        values: values.map((value) => (Number.isFinite(value) ? Number(value.toPrecision(4)) : null)),
      };
    }),
  };
}

/** Renders the element that `browser/charts.ts` draws, and a legend with the latest values. */
export function renderChart(
  { title, description }: Pick<MetricGraph, "title" | "description">,
  chart: ChartData,
): Html {
  const hasValues = chart.series.some(({ values }) => values.some((value) => value !== null));
  const legend = chart.series.map(
    ({ name, style, values }) =>
      html`<li>
        <svg viewBox="0 0 18 8" aria-hidden="true">
          <path
            d="M0 4H18"
            stroke="var(--series-${style})"
            stroke-width="3"
            stroke-dasharray="${LINE_DASHES[style]?.join(" ") || "none"}"
          />
        </svg>
        ${name} <b>${formatMetricValue(values.at(-1), chart.unit)}</b>
      </li>`,
  );
  return html`<figure class="card" data-key="${title}">
    <figcaption title="${description}">${title}</figcaption>
    ${
      hasValues
        ? html`<metric-chart
              data-utc-offset="${getLocalUtcOffset((chart.times.at(-1) ?? 0) * 1_000)}"
              data-chart="${JSON.stringify(chart)}"
            ></metric-chart>
            <ul class="legend">
              ${legend}
            </ul>`
        : html`<p class="soft">No data in this time range.</p>`
    }
  </figure>`;
}

/** The role chart ends at a multiple of this, so that it is not resent with every observation. */
const ROLE_CHART_STEP_MS = 10_000;

function renderRolesCard({ view }: PageInput, rangeMs: number): Html {
  const to = Math.floor(view.snapshot.observedAt / ROLE_CHART_STEP_MS) * ROLE_CHART_STEP_MS;
  const from = to - rangeMs;
  const series = [...getRolesAndOutages(view, from).roles].map(([node, periods]) => ({ node, periods }));
  return renderCard(
    "roles",
    "Node roles",
    html`<div class="scroll roomy">${renderRoleChart(series, createWallClockAxis(from, to), [])}</div>
      <div class="phone">
        ${renderRoleChart(series, createWallClockAxis(from, to, PHONE_CHART_SIZE), [])}
      </div>`,
  );
}

function renderMemoryCard({ view: { snapshot } }: PageInput): Html {
  const memory = getMasterMemory(snapshot);
  const msUntilFull = forecastMsUntilFull(snapshot);
  const master = memory && { ...memory, secondsUntilFull: msUntilFull && msUntilFull / 1000 };
  const isAlarming = memory === null || isNearlyFull(memory) || msUntilFull !== null;
  return renderCard(
    "memory",
    "Memory",
    html`<p class="${isAlarming ? "note" : ""}">Now, ${describeMemoryUsage({ master })}.</p>
      <p><a href="/memory">Show what uses the memory</a>.</p>`,
  );
}

function renderSlowCommandsCard(topology: Topology, { slowCommands, slowLogGaps }: RecentMetrics): Html {
  const header = renderHeaderRow("Command", "Node", ...["Count", "Total", "Longest"].map(createNumberCell));
  const rows = slowCommands
    .slice(0, MAX_SLOW_COMMAND_ROWS)
    .map(({ node, command, count, totalMs, longestMs }) =>
      renderTableRow(
        command,
        linkNodes(topology, node),
        ...[count, prettyMs(totalMs), prettyMs(longestMs)].map(createNumberCell),
      ),
    );
  const notes = slowLogGaps.map(({ node, since }) =>
    since === null
      ? html`<p class="note">
          The slow commands of ${node} are unknown, because it did not return its slow log.
        </p>`
      : html`<p class="note">
          The counts of ${node} are incomplete: they cover only the newest entries of its slow log, since
          ${formatDateAndSecond(since)}.
        </p>`,
  );
  const none = notes.length === 0 ? html`<p>None.</p>` : null;
  return renderCard(
    "slow-commands",
    "Slow commands in the last hour",
    html`${rows.length === 0 ? none : renderDataTable("Slow commands", header, rows)} ${notes}`,
  );
}
