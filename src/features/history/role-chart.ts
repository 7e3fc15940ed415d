import { html } from "hono/html";
import type { StatePeriod, TimelineRole } from "./role-timeline.ts";
import {
  truncateMiddle,
  roundToTenth,
  renderTimeGrid,
  timeToX,
  type TimeAxis,
} from "../../html/chart-axis.ts";
import type { Html } from "../../html/html.ts";
import type { WriteGap } from "./write-gaps.ts";
import type { DrillNodeState } from "./role-timeline.ts";

const TOP = 8;
const ROW_HEIGHT = 26;
const BAR_HEIGHT = 16;
/** The approximate width of one character of a row label, in SVG units. */
const LABEL_CHAR_WIDTH = 7.5;

/**
 * The state that a bar represents: a node's role, a write outage (`gap`) or an action on the cluster
 * (`event`).
 */
type BarState = DrillNodeState | TimelineRole | "gap" | "event";

const STATE_LABELS: Record<BarState, string> = {
  master: "master",
  "rejecting-writes": "master, rejecting writes",
  replica: "replica",
  "link-down": "replica, link down",
  watching: "Sentinel monitoring",
  loading: "loading data",
  locked: "authentication failed",
  unreachable: "unreachable",
  unresponsive: "running, but not responding",
  down: "down",
  stopped: "cluster stopped on request",
  unknown: "unknown (not monitored)",
  gap: "write outage",
  event: "operation",
};

export interface RoleChartSeries {
  node: string;
  /** The bars of the row. `tooltip` overrides the state's default tooltip text. */
  periods: readonly (StatePeriod<BarState> & { tooltip?: string })[];
}

/** Creates the chart series that shows when and why clients could not write. */
export function createWriteOutageSeries(gaps: readonly WriteGap[]): RoleChartSeries {
  return { node: "clients", periods: gaps.map((gap) => ({ ...gap, state: "gap", tooltip: gap.reason })) };
}

/**
 * Renders each node's role over time as an SVG chart, with one row per node and one color per role.
 * @param markerTimes the times at which a vertical marker crosses all rows
 */
export function renderRoleChart(
  seriesList: readonly RoleChartSeries[],
  axis: TimeAxis,
  markerTimes: readonly number[],
): Html {
  const bottom = TOP + seriesList.length * ROW_HEIGHT;
  const markerXs = markerTimes.map((ms) => timeToX(axis, ms));
  return html`<svg
      class="chart"
      viewBox="0 0 ${axis.totalWidth} ${bottom + 24}"
      role="img"
      aria-label="Roles over time"
    >
      ${renderTimeGrid(axis, TOP, bottom)}
      ${seriesList.map((series, index) => renderSeriesRow(series, axis, TOP + index * ROW_HEIGHT))}
      ${markerXs.map((markerX) => html`<line class="fault" x1="${markerX}" x2="${markerX}" y1="${TOP}" y2="${bottom}" />`)}
    </svg>
    ${renderRoleLegend(seriesList)}`;
}

function renderSeriesRow({ node, periods }: RoleChartSeries, axis: TimeAxis, y: number): Html {
  const bars = periods
    .filter(({ toMs, fromMs }) => toMs >= axis.fromMs && fromMs <= axis.toMs)
    .map(({ fromMs, toMs, state, tooltip = STATE_LABELS[state] }) => {
      const from = timeToX(axis, fromMs);
      const width = Math.max(
        state === "gap" || state === "event" ? 3 : 1,
        roundToTenth(timeToX(axis, toMs) - from),
      );
      const when =
        fromMs === toMs ? axis.formatTime(fromMs) : `${axis.formatTime(fromMs)} to ${axis.formatTime(toMs)}`;
      return html`<rect
        class="lane ${state}"
        x="${from}"
        y="${y + 4}"
        width="${width}"
        height="${BAR_HEIGHT}"
        rx="2"
        ><title>${node}: ${tooltip}, ${when}</title></rect
      >`;
    });
  return html`<text class="label" x="0" y="${y + 17}"
      ><title>${node}</title>${truncateMiddle(node, Math.floor(axis.left / LABEL_CHAR_WIDTH))}</text
    >${bars}`;
}

function renderRoleLegend(seriesList: readonly RoleChartSeries[]): Html {
  const used = new Set<string>(
    seriesList.flatMap((series) => series.periods.map((interval) => interval.state)),
  );
  const entries = Object.entries(STATE_LABELS).filter(([state]) => used.has(state));
  return renderChartLegend(entries.map(([state, name]) => [`lane ${state}`, name]));
}

/** Renders a chart legend from pairs of a CSS class and a label. */
export function renderChartLegend(entries: readonly (readonly [style: string, name: string])[]): Html {
  const items = entries.map(
    ([style, name]) =>
      html`<li>
        <svg viewBox="0 0 14 14"><rect class="${style}" width="14" height="14" rx="2" /></svg>${name}
      </li>`,
  );
  return html`<ul class="legend">
    ${items}
  </ul>`;
}
