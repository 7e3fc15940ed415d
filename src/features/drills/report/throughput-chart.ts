import { html } from "hono/html";
import type { DrillThroughput, DrillWriteMetrics } from "../drill-results.ts";
import {
  CHART_WIDTH,
  roundUpToNiceNumber,
  roundToTenth,
  renderTimeGrid,
  timeToX,
  type TimeAxis,
} from "../../../html/chart-axis.ts";
import type { Html } from "../../../html/html.ts";
import { renderChartLegend } from "../../history/role-chart.ts";

const TOP = 26;
const ACKNOWLEDGED_HEIGHT = 120;
const FAILED_HEIGHT = 46;
const BASELINE_Y = TOP + ACKNOWLEDGED_HEIGHT;
const HEIGHT = BASELINE_Y + FAILED_HEIGHT + 24;
/** Write gaps shorter than this are insignificant and are not shaded. */
const MIN_SHADED_GAP_MS = 150;

/**
 * Renders a drill's write throughput as an SVG chart. Acknowledged writes per second, including those lost
 * later, are above the baseline, and failed attempts are below it. The longest write gap is shaded.
 */
export function renderThroughputChart(
  throughput: DrillThroughput,
  writes: DrillWriteMetrics,
  axis: TimeAxis,
): Html {
  const perSecond = 1_000 / throughput.bucketMs;
  const maxAcknowledged = roundUpToNiceNumber(Math.max(1, ...throughput.acknowledged) * perSecond);
  const maxFailed = roundUpToNiceNumber(Math.max(1, ...throughput.failed) * perSecond);
  const { gapMs, gapFromMs } = writes;
  const shaded =
    gapMs === null || gapFromMs === null || gapMs < MIN_SHADED_GAP_MS
      ? null
      : renderWriteGap(axis, gapFromMs, gapFromMs + gapMs);
  const faultX = timeToX(axis, 0);
  const acknowledgedToY = (count: number) =>
    BASELINE_Y - (count * perSecond * ACKNOWLEDGED_HEIGHT) / maxAcknowledged;
  const hasLostWrites = throughput.lost.some((count) => count > 0);
  return html`<svg
      class="chart"
      viewBox="0 0 ${CHART_WIDTH} ${HEIGHT}"
      role="img"
      aria-label="Writes over time"
    >
      ${renderTimeGrid(axis, TOP, BASELINE_Y + FAILED_HEIGHT)} ${shaded}
      <path
        class="acknowledged"
        d="${buildStepAreaPath(throughput, throughput.acknowledged, axis, acknowledgedToY)}"
      />
      ${hasLostWrites ? html`<path class="lost" d="${buildStepAreaPath(throughput, throughput.lost, axis, acknowledgedToY)}" />` : null}
      <path
        class="failed"
        d="${buildStepAreaPath(throughput, throughput.failed, axis, (n) => BASELINE_Y + (n * perSecond * FAILED_HEIGHT) / maxFailed)}"
      />
      <line
        class="base"
        x1="${axis.left}"
        x2="${axis.left + axis.width}"
        y1="${BASELINE_Y}"
        y2="${BASELINE_Y}"
      />
      <line class="fault" x1="${faultX}" x2="${faultX}" y1="${TOP - 6}" y2="${BASELINE_Y + FAILED_HEIGHT}" />
      <text class="label" x="0" y="${TOP + 8}">acknowledged</text>
      <text class="label soft" x="0" y="${TOP + 24}">writes per second</text>
      <text class="tick" x="${axis.left - 6}" y="${TOP + 5}" text-anchor="end">${maxAcknowledged}</text>
      <text class="tick" x="${axis.left - 6}" y="${BASELINE_Y + 4}" text-anchor="end">0</text>
      <text class="label" x="0" y="${BASELINE_Y + 26}">rejected, failed</text>
      <text class="tick" x="${axis.left - 6}" y="${BASELINE_Y + FAILED_HEIGHT}" text-anchor="end">
        ${maxFailed}
      </text>
    </svg>
    ${hasLostWrites ? LEGEND : null}`;
}

const LEGEND = renderChartLegend([
  ["acknowledged", "acknowledged and retained"],
  ["lost", "acknowledged but lost"],
]);

function renderWriteGap(axis: TimeAxis, fromMs: number, toMs: number): Html {
  const from = timeToX(axis, fromMs);
  const to = timeToX(axis, toMs);
  const text = `no writes for ${((toMs - fromMs) / 1_000).toFixed(2)} s`;
  // Clamp the label's position. Otherwise the label of a narrow gap near the edge would extend beyond the
  // chart.
  const middle = Math.min(Math.max((from + to) / 2, axis.left + 60), axis.left + axis.width - 60);
  return html`<rect
      class="gap"
      x="${from}"
      y="${TOP}"
      width="${Math.max(1, roundToTenth(to - from))}"
      height="${ACKNOWLEDGED_HEIGHT}"
    />
    <text class="gap-label" x="${roundToTenth(middle)}" y="${TOP - 8}" text-anchor="middle">${text}</text>`;
}

/** Builds the SVG path of a filled step chart, with one step per bucket. */
function buildStepAreaPath(
  { fromMs, bucketMs }: DrillThroughput,
  counts: readonly number[],
  axis: TimeAxis,
  countToY: (count: number) => number,
): string {
  const points = counts.map((count, i) => {
    const from = timeToX(axis, fromMs + i * bucketMs);
    const to = timeToX(axis, fromMs + (i + 1) * bucketMs);
    return `L${from} ${roundToTenth(countToY(count))}L${to} ${roundToTenth(countToY(count))}`;
  });
  const end = timeToX(axis, fromMs + counts.length * bucketMs);
  return `M${timeToX(axis, fromMs)} ${BASELINE_Y}${points.join("")}L${end} ${BASELINE_Y}Z`;
}
