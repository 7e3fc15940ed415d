import { html } from "hono/html";
import prettyMs from "pretty-ms";
import { isMasterChange } from "../features/history/failover-correlation.ts";
import {
  describeFailoverDetails,
  buildFailoverTimeline,
  type ReconstructedFailover,
} from "../features/history/failover-history.ts";
import { getAvailabilityPeriods } from "../features/history/availability-periods.ts";
import { describeWriteGaps, listWriteGaps, sumAvailability } from "../features/history/write-gaps.ts";
import {
  mergeHistoryEntries,
  formatHistoryRow,
  filterNotableEvents,
  type HistoryEntry,
} from "../features/history/history-entries.ts";
import { buildRoleTimelines } from "../features/history/role-timeline.ts";
import type { Topology } from "../config/topology.ts";
import { createWallClockAxis, PHONE_CHART_SIZE } from "../html/chart-axis.ts";
import { getLoadedValue } from "./background-data.ts";
import {
  createWriteOutageSeries,
  renderRoleChart,
  type RoleChartSeries,
} from "../features/history/role-chart.ts";
import { renderEventTable, renderTableRow, createStyledCell, type Html } from "../html/html.ts";
import { formatHourMinute, formatDayMonth } from "../base/time-format.ts";
import type { ConsolePageModel } from "./cluster-watcher.ts";

/** The horizontal resolution of the timeline chart: the number of time steps across its width. */
const TIME_STEP_COUNT = 360;
/**
 * A history entry must be this far in the future to trigger a clock warning. Smaller clock corrections are
 * routine.
 */
const CLOCK_SKEW_TOLERANCE_MS = 60_000;

/**
 * Renders the cluster's timeline: each node's role, write outages and history entries.
 * @param since the start of the timeline (Unix time in ms)
 * @param maxRows the maximum number of history entries to list, newest first
 */
export function renderTimeline(
  topology: Topology,
  view: ConsolePageModel,
  since: number,
  maxRows: number,
): Html {
  const { snapshot, history } = view;
  const now = snapshot.observedAt;
  // Round the range up to an imperceptibly small step. Otherwise the chart would shift every second and be
  // resent to every open page.
  const step = (now - since) / TIME_STEP_COUNT;
  const [from, to] = [since, now].map((time) => Math.ceil(time / step) * step) as [number, number];
  const historyStart = Math.min(...history.map(({ time }) => time));
  if (history.length === 0) return html`<p class="soft">No events yet.</p>`;
  const clockWarning = renderClockWarning(
    history.filter(({ time }) => time > now + CLOCK_SKEW_TOLERANCE_MS).length,
  );
  if (historyStart > now) return html`${clockWarning}`;
  const failovers = getLoadedValue(view.failovers) ?? [];
  const { roles, gaps, unknownMs } = getRolesAndOutages(view, since);
  const notableEvents = filterNotableEvents(topology, history).filter((event) => !isMasterChange(event));
  const entries = mergeHistoryEntries(failovers, notableEvents, since).filter(({ time }) => time <= now);
  const seriesList: RoleChartSeries[] = [
    ...(gaps.length === 0 ? [] : [createWriteOutageSeries(gaps)]),
    ...[...roles].map(([node, stretches]) => ({
      node,
      periods: stretches.map((interval) => (interval.toMs === now ? { ...interval, toMs: to } : interval)),
    })),
    { node: "actions", periods: entries.flatMap(toActionMarkers) },
  ];
  const failoverTimes = failovers.filter(({ time }) => time >= since).map(({ time }) => time);
  return html`${clockWarning}
    <p>
      ${historyStart > since ? `The history starts on ${formatDayMonth(historyStart)} ${formatHourMinute(historyStart)}. ` : ""}${describeWriteGaps(gaps)}
      ${unknownMs === 0 ? "" : `Writes were not monitored for ${prettyMs(unknownMs, { compact: true })}.`}
    </p>
    <div class="scroll roomy">
      ${renderRoleChart(seriesList, createWallClockAxis(from, to), failoverTimes)}
    </div>
    <div class="phone">
      ${renderRoleChart(seriesList, createWallClockAxis(from, to, PHONE_CHART_SIZE), failoverTimes)}
    </div>
    ${renderHistoryTable(entries.toReversed(), maxRows, now)}`;
}

/**
 * Renders a warning that the host's clock was set back, or returns null if `count` is 0.
 * @param count the number of history entries with a timestamp in the future
 */
function renderClockWarning(count: number): Html | null {
  if (count === 0) return null;
  return html`<p class="note">
    This host's clock was set back: ${count === 1 ? "one history entry" : `${count} history entries`}
    ${count === 1 ? "is" : "are"} in the future. Run <code>date</code> to check the clock.
    <code>vedette history</code> shows all entries.
  </p>`;
}

/** Returns each node's roles, the write outages and the unmonitored time (ms) since the given time (Unix ms). */
export function getRolesAndOutages({ snapshot, history }: ConsolePageModel, since: number) {
  const periods = getAvailabilityPeriods(snapshot, history, { fromMs: since, toMs: snapshot.observedAt });
  return {
    roles: buildRoleTimelines(snapshot, history, since),
    gaps: listWriteGaps(periods),
    unknownMs: sumAvailability(periods).unknownMs,
  };
}

/**
 * Returns the chart marker for a user action. Failovers and node or supervisor events get none, because the
 * node rows already show them.
 */
function toActionMarkers(entry: HistoryEntry): RoleChartSeries["periods"] {
  const { time } = entry;
  if (
    "failover" in entry ||
    entry.event.periods !== undefined ||
    ["node-down", "node-up", "supervisor"].includes(entry.event.kind)
  )
    return [];
  const { kind, nodes, details } = formatHistoryRow(entry);
  const tooltip = [kind, nodes, details].filter((part) => part !== "").join(" ");
  return [{ fromMs: time, toMs: time, state: "event", tooltip }];
}

function renderHistoryTable(entries: readonly HistoryEntry[], maxRows: number, now: number): Html {
  if (entries.length === 0) return html`<p class="soft">No events in this period.</p>`;
  const isToday = (time: number) => new Date(time).toDateString() === new Date(now).toDateString();
  const rows = entries.slice(0, maxRows).map((entry) => {
    const { time } = entry;
    const { kind, nodes, details } = formatHistoryRow(entry);
    return renderTableRow(
      createStyledCell("when", `${isToday(time) ? "" : `${formatDayMonth(time)} `}${formatHourMinute(time)}`),
      createStyledCell("who", html`${kind}<small>${nodes}</small>`),
      "failover" in entry ? renderFailoverDetails(entry.failover) : details,
    );
  });
  const omittedCount = entries.length - rows.length;
  return html`${renderEventTable(rows)}
  ${omittedCount > 0 ? html`<p class="soft">${omittedCount} more: <code>vedette history</code></p>` : null}`;
}

/** Renders the details of a failover: its cause, why the replica was chosen, and the time of each phase. */
function renderFailoverDetails(failover: ReconstructedFailover): Html {
  const steps = buildFailoverTimeline(failover).map(({ ms, text }) => `${prettyMs(Math.max(0, ms))} ${text}`);
  return html`${describeFailoverDetails(failover).map(([label, text], index) =>
      index === 0 ? text : html`<small>${label}: ${text}</small>`,
    )}<small>${steps.join(" → ")}</small>`;
}
