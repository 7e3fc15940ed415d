import { html } from "hono/html";
import type { DrillCheck, DrillEvent, DrillRunResult } from "../drill-results.ts";
import { formatDrillMetric, listDrillMetricRows } from "../drill-metrics.ts";
import { createFaultRelativeAxis } from "../../../html/chart-axis.ts";
import { renderRoleChart } from "../../history/role-chart.ts";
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
import { renderThroughputChart } from "./throughput-chart.ts";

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

function getEventClass({ kind, text }: DrillEvent): string {
  if (kind === "fault" || kind === "heal") return kind;
  if (kind === "client") return text.startsWith("no write") ? "fault" : "good";
  return kind === "state" ? "good" : "";
}

function formatEventOffset(ms: number): string {
  return `${ms < 0 ? "−" : "+"}${(Math.abs(ms) / 1_000).toFixed(2)} s`;
}
