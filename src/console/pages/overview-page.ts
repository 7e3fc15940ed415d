import { html } from "hono/html";
import { renderRemedy } from "../remedy-html.ts";
import { vedette } from "../../base/remedy.ts";
import { formatDateAndMinute } from "../../base/time-format.ts";
import { describeFailoverForecast } from "../../cluster/failover/failover-candidates.ts";
import { describeActiveSchedule } from "../../cluster/failover/switchover-schedule.ts";
import { findLongestGap, formatSpanDuration } from "../../features/history/write-gaps.ts";
import { roundUpToNiceNumber } from "../../html/chart-axis.ts";
import { renderTile, type Html } from "../../html/html.ts";
import { getLoadedValue } from "../background-data.ts";
import { renderClusterDiagram } from "../cluster-diagram.ts";
import type { ConsolePageModel } from "../cluster-watcher.ts";
import { renderBrand } from "../masthead.ts";
import { getRolesAndOutages, renderTimeline } from "../timeline.ts";
import { renderDataSafetyCard } from "./backups-page.ts";
import { parseTimeRange, renderCard, renderRangeLinks, type PageInput } from "./components.ts";
import { renderAdviceCard, renderProblemsCard } from "./findings.ts";
import { listOpenIncidents, summarizeIncidents } from "../../cluster/incident.ts";
import { getExpectations } from "../../cluster/expectations.ts";

/** Renders the overview: what needs action, the topology, the recent history, clients and data safety. The last three concern writes and backups, so they need a master. */
export function renderOverviewPage(input: PageInput): Html {
  const { view, params } = input;
  const range = parseTimeRange(params, "1h");
  const state = html`${renderProblemsCard(input, view.findings)} ${renderIncidentsCard(view)}
  ${renderScheduleCard(view)} ${renderCard("topology", "Topology", renderPicture(input, true))}`;
  if (!getExpectations(view.snapshot).master) return html`${state} ${renderAdviceCard(input, view.findings)}`;
  return html`${state}
    <section class="card" id="timeline">
      <div class="heading">
        <h2>${range.label}</h2>
        <a href="/events?range=${range.name}">All events</a>
        ${renderRangeLinks(range)}
      </div>
      ${renderTimeline(input, range)}
    </section>
    ${renderClientsCard(view)} ${renderDataSafetyCard(input)} ${renderAdviceCard(input, view.findings)}`;
}

/** Renders the page for a wall display, which is readable from a distance. */
export function renderWallPage(input: PageInput): Html {
  return html`${renderPicture(input, false)}
    <div class="wall-footer">${renderBrand(input.topology.name)} <a href="/">All pages</a></div>`;
}

/** Renders the line that counts the open incidents, if there are any. */
function renderIncidentsCard({ snapshot }: ConsolePageModel): Html | null {
  const open = listOpenIncidents(snapshot);
  if (open.length === 0) return null;
  const line = html`<p>${summarizeIncidents(open)}. <a href="/incidents">All incidents</a></p>`;
  return renderCard("incidents", "Incidents", line);
}

/** Renders the scheduled switchover, if there is one. */
function renderScheduleCard({ snapshot }: ConsolePageModel): Html | null {
  const text = describeActiveSchedule(snapshot);
  if (text === null) return null;
  const cancelHint = html`<p class="soft">
    To cancel it, run ${renderRemedy(vedette`switchover --cancel`)}.
  </p>`;
  return renderCard(
    "scheduled-switchover",
    "Scheduled switchover",
    html`<p>${text.replace(/^s/, "S")}.</p>
      ${snapshot.switchoverSchedule?.state === "pending" ? cancelHint : null}`,
  );
}

const STANDBY_OUTLOOK = html`The standby has no master and no failover until you run
${renderRemedy(vedette`promote`)}.`;

/** Renders the cluster diagram and the forecast of what happens if the master fails. */
function renderPicture({ topology, view }: PageInput, hasLinks: boolean): Html {
  if (view.isExpired) return html`<p class="outlook">The state of the nodes is unknown.</p>`;
  return html`<div class="picture">
    <p class="outlook">
      ${getExpectations(view.snapshot).master ? describeFailoverForecast(topology, view.snapshot) : STANDBY_OUTLOOK}
    </p>
    ${renderClusterDiagram(topology, view, hasLinks)}
  </div>`;
}

/** The maximum number of clients that are listed for writing to a replica. */
const MAX_LISTED_CLIENTS = 5;

/**
 * Renders the card on client service: write latency, today's longest write outage, rejected
 * commands and connections.
 */
function renderClientsCard(view: ConsolePageModel): Html {
  const { snapshot, writeLatencyMs } = view;
  const midnight = new Date(snapshot.observedAt).setHours(0, 0, 0, 0);
  const gap = findLongestGap(getRolesAndOutages(view, midnight).gaps);
  const { rejections = [], misdirected = [], since } = getLoadedValue(view.clients) ?? {};
  const count = rejections.reduce((sum, each) => sum + each.count, 0);
  const [topRejection] = rejections;
  const period = since === undefined ? "" : ` since ${formatDateAndMinute(since)}`;
  const mostly = topRejection === undefined ? "" : `, mostly ${topRejection.reason} on ${topRejection.node}`;
  const connected = snapshot.nodes.reduce((sum, { clients }) => sum + (clients ?? 0), 0);
  return html`<section class="card" id="clients">
    <h2>Clients</h2>
    <div class="tiles">
      ${renderTile(formatWriteLatency(writeLatencyMs), "write latency")}
      ${renderTile(gap === null ? "none" : formatSpanDuration(gap), "longest write outage today")}
      ${renderTile(since === undefined ? "unknown" : `${count}`, `commands rejected${period}${mostly}`, count > 0 ? " bad" : "")}
      ${renderTile(`${connected}`, "connections to data nodes, including those from Sentinels and replicas")}
    </div>
    ${misdirected
      .slice(0, MAX_LISTED_CLIENTS)
      .map(
        ({ node, client, command }) =>
          html`<p class="note">
            ${client} sends writes (${command}) to the replica ${node}, which rejects them. The client must
            discover the master through Sentinel and reconnect on READONLY errors. See
            ${renderRemedy(vedette`connect-info`)}.
          </p>`,
      )}
    ${misdirected.length > MAX_LISTED_CLIENTS ? html`<p class="soft">Other clients that write to a replica: ${misdirected.length - MAX_LISTED_CLIENTS}.</p>` : null}
  </section>`;
}

/**
 * Formats write latency as a round upper bound. A more precise value would change every second and add no
 * information.
 */
function formatWriteLatency(ms: number | null): string {
  return ms === null ? "unknown" : `under ${roundUpToNiceNumber(Math.max(5, ms))} ms`;
}
