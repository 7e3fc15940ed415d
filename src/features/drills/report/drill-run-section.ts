import { html } from "hono/html";
import {
  createFaultRelativeAxis,
  CHART_WIDTH,
  roundUpToNiceNumber,
  roundToTenth,
  renderTimeGrid,
  timeToX,
  type TimeAxis,
} from "../../../html/chart-axis.ts";
import {
  renderEventTable,
  renderHeaderRow,
  createNumberCell,
  renderTableRow,
  createStyledCell,
  renderHtmlTable,
  renderTile,
  type Html,
} from "../../../html/html.ts";
import { renderRoleChart, renderChartLegend } from "../../history/role-chart.ts";
import { formatDrillMetric, listDrillMetricRows } from "../drill-metrics.ts";
import type {
  DrillCheck,
  DrillEvent,
  DrillRunResult,
  DrillThroughput,
  DrillWriteMetrics,
} from "../drill-results.ts";

/** Renders the report section for one drill run: summary tiles, charts, timeline, checks and measurements. */
export function renderDrillRunSection(describeEvent: DrillEventDescriber, run: DrillRunResult): Html {
  const { fromMs, bucketMs, acknowledged, lost, failed } = run.throughput;
  // The last bucket is incomplete and would look like a drop in throughput.
  const dropLastBucket = (counts: number[]) => counts.slice(0, -1);
  const completeBuckets = {
    ...run.throughput,
    acknowledged: dropLastBucket(acknowledged),
    lost: dropLastBucket(lost),
    failed: dropLastBucket(failed),
  };
  const axis = createFaultRelativeAxis(fromMs, fromMs + bucketMs * completeBuckets.acknowledged.length);
  return html`${renderSummaryTiles(run)}
    ${run.caveat === null ? null : html`<p class="note">${run.caveat}</p>`}
    <h3>Client writes</h3>
    <div class="scroll">${renderThroughputChart(completeBuckets, run.writes, axis)}</div>
    <h3>Node roles</h3>
    <div class="scroll">${renderRoleChart(run.roleTimelines, axis, [0])}</div>
    ${renderEventTimeline(describeEvent, run)}
    <h3>Checks</h3>
    ${renderCheckTable(run.checks)}
    <h3>Metrics</h3>
    ${renderMeasurementTable(run)}
    <h3>Nodes after the drill</h3>
    ${renderNodeTable(run)}`;
}

function renderSummaryTiles(run: DrillRunResult): Html {
  const { writes, timings, promoted, checks } = run;
  const getTileClass = (id: DrillCheck["id"]) =>
    checks.some((check) => check.id === id && check.ok === false) ? " bad" : "";
  const gap = writes.gapMs === null ? "not recovered" : formatDrillMetric("writeGapMs", writes.gapMs);
  const recoveryTime =
    timings.rejoinedMs === null ? "not recovered" : formatDrillMetric("rejoinedMs", timings.rejoinedMs);
  return html`<div class="tiles">
    ${renderTile(gap, "longest time without an acknowledged write", getTileClass("writeGap"))}
    ${renderTile(`${writes.lost ?? "?"}`, `of ${writes.acknowledged} acknowledged writes lost`, getTileClass("lostWrites"))}
    ${renderTile(promoted.join(", ") || "no replica", "promoted by the Sentinels", getTileClass("promotions"), true)}
    ${renderTile(recoveryTime, "until the cluster was healthy again", getTileClass("healthy"))}
  </div>`;
}

function renderCheckTable(checks: readonly DrillCheck[]): Html {
  const rows = checks.map(({ ok, description, measured, expected }) => {
    const [style, icon] = ok === null ? ["neutral", "·"] : ok ? ["good", "✓"] : ["bad", "✗"];
    return renderTableRow(
      createStyledCell(`mark ${style}`, icon),
      description,
      createStyledCell("expected", expected),
      createNumberCell(measured),
    );
  });
  return renderHtmlTable(renderHeaderRow("", "", "Expected", createNumberCell("Measured")), rows);
}

function renderMeasurementTable(run: DrillRunResult): Html {
  const { writes, reads, before, after } = run;
  const failed = Object.entries(writes.failed).map(([reason, count]) => `${count} ${reason}`);
  return renderHtmlTable(
    listDrillMetricRows(run).map(([name, value]) => renderTableRow(name, createNumberCell(value))),
    renderTableRow("config epoch", createNumberCell(`${before.epoch ?? "?"} → ${after.epoch ?? "?"}`)),
    renderTableRow(`acknowledged writes (${writes.writers} clients)`, createNumberCell(writes.acknowledged)),
    renderTableRow("failed write attempts after the fault", createNumberCell(failed.join(", ") || "none")),
    renderTableRow(
      "reads of the latest write (total, stale)",
      createNumberCell(`${reads.reads}, ${reads.stale}`),
    ),
    renderTableRow("reads with no reply", createNumberCell(reads.unanswered)),
  );
}

function renderNodeTable({ nodes, before }: DrillRunResult): Html {
  const rows = nodes.map(({ node, role, link, missing }) => {
    const previousRole = node === before.master ? "master" : "replica";
    return renderTableRow(
      node,
      previousRole,
      role ?? "unreachable",
      link ?? "–",
      createNumberCell(missing ?? "?"),
    );
  });
  return renderHtmlTable(
    renderHeaderRow(
      "Node",
      "Role before",
      "Role after",
      "Link",
      createNumberCell("Missing acknowledged writes"),
    ),
    rows,
  );
}

/** Describes a drill event in one sentence, without the name of its node. */
export type DrillEventDescriber = (event: DrillEvent) => string;

/**
 * The Sentinel events that mark the main phases of a failover. Only the first Sentinel's report of each is
 * shown.
 */
const KEY_SENTINEL_EVENTS = [
  "+sdown",
  "+odown",
  "+elected-leader",
  "+selected-slave",
  "+promoted-slave",
  "+switch-master",
  "-failover-abort-no-good-slave",
  "-failover-abort-not-elected",
];

/** Renders the key events of a drill run, followed by a collapsed list of all events. */
function renderEventTimeline(describeEvent: DrillEventDescriber, { events }: DrillRunResult): Html {
  return html`<h3>Timeline</h3>
    ${renderEventList(describeEvent, selectKeyDrillEvents(events))}
    <details>
      <summary>All events (${events.length})</summary>
      ${renderEventList(describeEvent, events)}
    </details>`;
}

/**
 * Returns the key events of a drill run. Omits state changes other than becoming master, minor Sentinel
 * events, and duplicate reports from several Sentinels.
 */
export function selectKeyDrillEvents(events: readonly DrillEvent[]): DrillEvent[] {
  const listed = new Set<string>();
  return events.filter((event) => {
    if (event.kind === "state") return event.text === "master";
    if (event.kind !== "sentinel") return true;
    const channel = event.channel ?? "";
    const subject = `${channel} ${event.text.split(" ").slice(0, 2).join(" ")}`;
    if (!KEY_SENTINEL_EVENTS.includes(channel) || listed.has(subject)) return false;
    listed.add(subject);
    return true;
  });
}

function renderEventList(describeEvent: DrillEventDescriber, events: readonly DrillEvent[]): Html {
  const rows = events.map(
    (event) =>
      html`<tr class="${getEventClass(event)}">
        <td class="when">${formatEventOffset(event.ms)}</td>
        <td class="who">${event.node ?? ""}</td>
        <td>${describeEvent(event)}</td>
      </tr>`,
  );
  return renderEventTable(rows);
}

function getEventClass({ kind, ok }: DrillEvent): string {
  if (kind === "fault" || kind === "heal") return kind;
  if (kind === "client") return ok === false ? "fault" : "good";
  return kind === "state" ? "good" : "";
}

function formatEventOffset(ms: number): string {
  return `${ms < 0 ? "−" : "+"}${(Math.abs(ms) / 1_000).toFixed(2)} s`;
}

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
function renderThroughputChart(throughput: DrillThroughput, writes: DrillWriteMetrics, axis: TimeAxis): Html {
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
