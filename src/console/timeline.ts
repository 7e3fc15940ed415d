import { html } from "hono/html";
import { renderRemedy } from "./remedy-html.ts";
import { vedette } from "../base/remedy.ts";
import { getAvailabilityPeriods } from "../features/history/availability-periods.ts";
import { describeWriteGaps, listWriteGaps, sumAvailability } from "../features/history/write-gaps.ts";
import { formatHistoryRow, type HistoryEntry } from "../features/history/history-entries.ts";
import { buildRoleTimelines } from "../features/history/role-timeline.ts";
import { createWallClockAxis, PHONE_CHART_SIZE } from "../html/chart-axis.ts";
import { getLoadedValue } from "./background-data.ts";
import {
  createWriteOutageSeries,
  renderRoleChart,
  type RoleChartSeries,
} from "../features/history/role-chart.ts";
import type { Html } from "../html/html.ts";
import { formatDateAndMinute } from "../base/time-format.ts";
import type { HistoryEvent } from "../state/history-file.ts";
import type { ConsolePageModel } from "./cluster-watcher.ts";
import type { PageInput, TimeRange } from "./pages/components.ts";
import { formatRoughDuration } from "../base/durations.ts";
import { listHistoryEntries, renderEventList } from "./pages/events-page.ts";

/** The horizontal resolution of the timeline chart: the number of time steps across its width. */
const TIME_STEP_COUNT = 360;
/**
 * A history entry must be this far in the future to trigger a clock warning. Smaller clock corrections are
 * routine.
 */
const CLOCK_SKEW_TOLERANCE_MS = 60_000;

/** Enough rows to show a failover together with the routine events that follow it. */
const MAX_EVENT_ROWS = 8;

/** Renders the cluster's timeline: each node's role, write outages and the newest events. */
export function renderTimeline(input: PageInput, range: TimeRange): Html {
  const { topology, view } = input;
  const { snapshot, history } = view;
  const now = snapshot.observedAt;
  const since = now - range.ms;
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
  const { roles, gaps, totals } = getRolesAndOutages(view, since);
  const entries = listHistoryEntries(input).filter(({ time }) => time >= since && time <= now);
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
      ${historyStart > since ? `The history starts at ${formatDateAndMinute(historyStart)}. ` : ""}${describeWriteGaps(gaps)}
      ${totals.stoppedMs === 0 ? "" : `The cluster was stopped on request for ${formatRoughDuration(totals.stoppedMs)}.`}
      ${totals.unknownMs === 0 ? "" : `The state is unknown for ${formatRoughDuration(totals.unknownMs)}, in which the supervisor did not monitor writes.`}
    </p>
    <div class="scroll roomy">
      ${renderRoleChart(seriesList, createWallClockAxis(from, to), failoverTimes)}
    </div>
    <div class="phone">
      ${renderRoleChart(seriesList, createWallClockAxis(from, to, PHONE_CHART_SIZE), failoverTimes)}
    </div>
    ${entries.length === 0 ? html`<p class="soft">No events in this period.</p>` : renderEventList(topology, entries, MAX_EVENT_ROWS, `/events?range=${range.name}`)}`;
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
    ${renderRemedy(vedette`history`)} shows all entries.
  </p>`;
}

/** Returns each node's roles, the write outages and the total time in each state since the given time (Unix ms). */
export function getRolesAndOutages({ snapshot, history }: ConsolePageModel, since: number) {
  const periods = getAvailabilityPeriods(snapshot, history, { fromMs: since, toMs: snapshot.observedAt });
  return {
    roles: buildRoleTimelines(snapshot, history, since),
    gaps: listWriteGaps(periods),
    totals: sumAvailability(periods),
  };
}

const ACTION_KINDS = new Set<HistoryEvent["kind"]>([
  "operation",
  "config",
  "backup",
  "restore",
  "flush",
  "drill",
  "pause",
  "resume",
]);

/** Returns the chart marker for an action. The other rows already show failures and failovers. */
function toActionMarkers(entry: HistoryEntry): RoleChartSeries["periods"] {
  const { time } = entry;
  if ("failover" in entry || !ACTION_KINDS.has(entry.event.kind)) return [];
  const { kind, nodes, details } = formatHistoryRow(entry);
  const tooltip = [kind, nodes, details].filter((part) => part !== "").join(" ");
  return [{ fromMs: time, toMs: time, state: "event", tooltip }];
}
