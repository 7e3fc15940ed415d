import { html, raw } from "hono/html";
import prettyMs from "pretty-ms";
import { formatHourMinute, formatTimeWithDay } from "../base/time-format.ts";
import { HOUR_MS, pluralize } from "../base/units.ts";
import { describeLostWrites } from "../cluster/checks/lost-writes-checks.ts";
import { getReportedMasterIdOrAddress } from "../cluster/cluster-view.ts";
import { describeFailoverForecast } from "../cluster/failover-candidates.ts";
import type { Finding } from "../cluster/finding.ts";
import { describeMissingConfigFile, mentionsConfigFile } from "../config/config-file-note.ts";
import type { Topology } from "../config/topology.ts";
import type { RecoveryPointSummary } from "../features/backup/catalog/backup-coverage.ts";
import { findLastRestoreDrillTime } from "../features/diagnostics/doctor/last-verified.ts";
import { formatWriteAvailability } from "../cluster/availability.ts";
import { findLongestGap, formatSpanDuration } from "../features/history/write-gaps.ts";
import { roundUpToNiceNumber } from "../html/chart-axis.ts";
import {
  LIVE_UPDATE_SCRIPT_TAG,
  STALE_NOTICE,
  renderHtmlDocument,
  type Html,
  renderTile,
} from "../html/html.ts";
import { getLoadedValue } from "./background-data.ts";
import { renderClusterDiagram } from "./cluster-diagram.ts";
import type { ConsolePageModel } from "./cluster-watcher.ts";
import { JOB_MENU_HTML, renderJobLink } from "./job-pages.ts";
import { renderMetricsPage } from "./metrics-page.ts";
import { renderTimeline, getRolesAndOutages } from "./timeline.ts";

const SEVERITY_CLASSES = { error: "bad", warning: "poor", info: "plain" } as const;

type PageRenderer = (topology: Topology, view: ConsolePageModel) => Html;

/**
 * The renderers of the pages with live updates, by name. A page's path is `/<name>`, except for `all`, which
 * is served at `/`.
 */
export const LIVE_PAGES = new Map<string, PageRenderer>([
  ["all", renderOverviewPage],
  ["metrics", (topology, view) => html`${renderMetricsPage(topology, view)} ${renderFooter(view)}`],
  ["day", createTimelinePage("Last 24 hours", 24 * HOUR_MS)],
  ["month", createTimelinePage("Last 31 days", 31 * 24 * HOUR_MS)],
  ["wall", renderWallPage],
]);

const NAV_LINKS = {
  all: "Overview",
  metrics: "Metrics",
  day: "Day",
  month: "Month",
  report: "Report",
  wall: "Wall",
};

/**
 * Returns the renderer of the live page with the given name, or of the overview page if the name is unknown.
 */
export const getPageRenderer = (name: string): PageRenderer => LIVE_PAGES.get(name) ?? renderOverviewPage;

/**
 * Renders a complete console page. The changing content is in the `#now` element, which `live.js` updates.
 * Without JavaScript the page still works but does not update.
 * @param name the page name; only pages in `LIVE_PAGES` receive live updates
 * @param canRunJobs false for a read-only session
 */
export function renderConsolePage(title: string, name: string, content: Html, canRunJobs = true): Html {
  return renderHtmlDocument(
    title,
    html`<main id="now" data-from="/live/${name}">${content}</main>
      ${STALE_NOTICE}`,
    LIVE_PAGES.has(name) ? LIVE_UPDATE_SCRIPT_TAG : null,
  );
}

/** Renders the top bar: the cluster name, the page links and the job menu. */
function renderNavBar(cluster: string, currentPage: string, canRunJobs: boolean): Html {
  const links = Object.entries(NAV_LINKS).map(
    ([name, label]) =>
      html`<a href="/${name === "all" ? "" : name}" ${name === currentPage ? raw('aria-current="page"') : ""}
        >${label}</a
      >`,
  );
  return html`<header class="bar">
    <strong>${cluster}</strong>
    <nav class="pages" aria-label="Pages">${links}</nav>
    ${canRunJobs ? JOB_MENU_HTML : null}
  </header>`;
}

/**
 * Renders the headline: whether clients can write, followed by the master and when it was promoted, or by the
 * reason why writes fail.
 */
function renderHeadline({ snapshot, writes, history, findings }: ConsolePageModel): Html {
  const { ok, reason } = writes;
  const stoppedFinding = findings.find(({ code }) => code === "NOT_STARTED" || code === "ALL_DOWN");
  const writeStatusText = formatWriteAvailability(writes, snapshot.observedAt);
  const master = getReportedMasterIdOrAddress(snapshot);
  const since = history.findLast(
    ({ kind, to }) => (kind === "failover" || kind === "switchover") && to === master,
  )?.time;
  const masterText =
    master === null
      ? "no master"
      : `master ${master}${since === undefined ? "" : ` since ${formatTimeWithDay(since, snapshot.observedAt)}`}`;
  const subtitle = ok === true ? masterText : (stoppedFinding?.message ?? reason);
  return html`<h1 class="${ok === true ? "good" : ok === null ? "poor" : "bad"}">
    ${writeStatusText.charAt(0).toUpperCase()}${writeStatusText.slice(1)}<small>${subtitle}</small>
  </h1>`;
}

/** Renders the cluster diagram and the forecast of what happens if the master fails. */
function renderDiagramSection(topology: Topology, { snapshot, unresponsive }: ConsolePageModel): Html {
  return html`<section class="picture">
    <p class="outlook">${describeFailoverForecast(topology, snapshot)}</p>
    ${renderClusterDiagram(topology, snapshot, unresponsive)}
  </section>`;
}

/** Renders the page for a wall display, which is readable from a distance. */
function renderWallPage(topology: Topology, view: ConsolePageModel): Html {
  return html`${renderHeadline(view)} ${renderDiagramSection(topology, view)}`;
}

function renderOverviewPage(topology: Topology, view: ConsolePageModel): Html {
  const { snapshot, findings } = view;
  const problems = findings.filter(({ severity }) => severity !== "info");
  const infos = findings.filter(({ severity }) => severity === "info");
  // On a phone the sections are stacked, so findings that need action come first.
  const parts = [renderFindingsCard(topology, problems, infos), renderDiagramSection(topology, view)];
  return html`${renderHeadline(view)}
    <div class="${findings.length === 0 ? "" : "board"}">
      ${problems.length > 0 ? parts : parts.toReversed()}
    </div>
    <section class="card">
      <h2>Last hour</h2>
      ${renderTimeline(topology, view, snapshot.observedAt - HOUR_MS, 5)}
    </section>
    ${renderClientsCard(view)} ${renderDataSafetyCard(view)} ${renderFooter(view)}`;
}

function renderFindingsCard(
  topology: Topology,
  problems: readonly Finding[],
  infos: readonly Finding[],
): Html | null {
  const note = [...problems, ...infos].some(({ action }) => mentionsConfigFile(action))
    ? describeMissingConfigFile(topology.file)
    : null;
  const renderList = (items: readonly Finding[]) =>
    html`<ul class="findings">
      ${items.map(renderFindingItem)}
    </ul>`;
  const renderCard = (title: string, visible: readonly Finding[], collapsed: Html | null) =>
    html`<section class="card tasks">
      <h2>${title}</h2>
      ${renderList(visible)} ${collapsed}
      ${note === null ? null : html`<p class="note">Note: ${highlightCommands(note)}</p>`}
    </section>`;
  if (problems.length === 0)
    return infos.length === 0 ? null : renderCard("Informational findings", infos, null);
  const collapsedInfos = html`<details>
    <summary>Informational findings (${infos.length})</summary>
    ${renderList(infos)}
  </details>`;
  return renderCard("Action required", problems, infos.length === 0 ? null : collapsedInfos);
}

function renderFindingItem({ code, severity, message, action }: Finding): Html {
  return html`<li class="${SEVERITY_CLASSES[severity]}">
    ${severity === "info" ? null : html`<strong class="severity">${severity}</strong>`} ${message}
    <p>${highlightCommands(action)}</p>
    ${renderJobLink(action)} <a class="code" href="/finding/${code}">${code}</a>
  </li>`;
}

/**
 * Matches a `vedette` command within a sentence, so that it can be rendered as code that one click selects.
 */
const COMMAND_PATTERN =
  /(vedette (?:backup (?:archive|release)|certs renew|sentinel reset|drill [a-z]+|[a-z]+(?:-[a-z]+)*)(?: --[\w-]+| [a-z]+-[\w-]+)*)/;

function highlightCommands(action: string): Html {
  return html`${action
    .replaceAll("`", "")
    .split(COMMAND_PATTERN)
    .map((part, index) => (index % 2 === 0 ? part : html`<code>${part}</code>`))}`;
}

function createTimelinePage(title: string, durationMs: number): PageRenderer {
  return (topology, view) =>
    html`<section class="card">
        <h1 class="title">${title}</h1>
        ${renderTimeline(topology, view, view.snapshot.observedAt - durationMs, 100)}
      </section>
      ${renderFooter(view)}`;
}

/** Renders the footer with the time of the observation. */
const renderFooter = ({ snapshot }: ConsolePageModel): Html =>
  html`<footer>As of ${formatHourMinute(snapshot.observedAt)}</footer>`;

/** The maximum number of clients that are listed for writing to a replica. */
const MAX_LISTED_CLIENTS = 5;

/**
 * Renders the dashboard card on client service: write latency, today's longest write outage, rejected
 * commands and connections.
 */
function renderClientsCard(view: ConsolePageModel): Html {
  const { snapshot, writeLatencyMs } = view;
  const midnight = new Date(snapshot.observedAt).setHours(0, 0, 0, 0);
  const gap = findLongestGap(getRolesAndOutages(view, midnight).gaps);
  const { rejections = [], misdirected = [] } = getLoadedValue(view.clients) ?? {};
  const count = rejections.reduce((sum, each) => sum + each.count, 0);
  const [topRejection] = rejections;
  const connected = snapshot.nodes.reduce((sum, { clients }) => sum + (clients ?? 0), 0);
  return html`<section class="card">
    <h2>Clients</h2>
    <div class="tiles">
      ${renderTile(formatWriteLatency(writeLatencyMs), "write latency")}
      ${renderTile(gap === null ? "none" : formatSpanDuration(gap), "longest write outage today")}
      ${renderTile(`${count}`, topRejection === undefined ? "commands rejected in the last hour" : `commands rejected in the last hour, mostly ${topRejection.reason} on ${topRejection.node}`, count > 0 ? " bad" : "")}
      ${renderTile(`${connected}`, "connections to data nodes, including those from Sentinels and replicas")}
    </div>
    ${misdirected.slice(0, MAX_LISTED_CLIENTS).map(
      ({ node, client, command }) =>
        html`<p class="note">
          ${client} sends writes (${command}) to the replica ${node}, which rejects them. The client must
          discover the master through Sentinel and reconnect on READONLY errors. See
          <code>vedette connect-info</code>.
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
  return ms === null ? "none" : `under ${roundUpToNiceNumber(Math.max(5, ms))} ms`;
}

/**
 * Renders the dashboard card on data safety: backups, the last restore drill, and writes that a failover has
 * lost.
 */
function renderDataSafetyCard({ snapshot, history, backups }: ConsolePageModel): Html {
  const { observedAt: now, lostWrites = [], unreadableLostWrites = [] } = snapshot;
  const lostWriteRecordCount = lostWrites.length + unreadableLostWrites.length;
  const formatAge = (time: number | null, fallback: string) =>
    time === null ? fallback : `${prettyMs(Math.max(0, now - time), { compact: true, verbose: true })} ago`;
  const restoreVerifiedAt = findLastRestoreDrillTime(history);
  const backupSummary = getLoadedValue(backups);
  return html`<section class="card">
    <h2>Data safety</h2>
    <div class="tiles">
      ${backupSummary === null ? null : renderTile(formatAge(backupSummary.newestVerified, "none"), "last verified backup", backupSummary.newestVerified === null ? " bad" : "", true)}
      ${backupSummary === null ? null : renderTile(backupSummary.oldestVerified === null ? "none" : formatTimeWithDay(backupSummary.oldestVerified, now), describeRecoveryWindow(backupSummary, now), "", true)}
      ${renderTile(formatAge(restoreVerifiedAt, "never"), "last successful restore drill", "", true)}
      ${renderTile(["none", "once"][lostWriteRecordCount] ?? `${lostWriteRecordCount} times`, "writes lost in a failover and not yet replayed", lostWriteRecordCount > 0 ? " bad" : "", true)}
    </div>
    ${backups === null ? html`<p class="soft">Loading the list of backups.</p>` : null}
    ${backups !== null && "error" in backups ? html`<p class="note">Could not list the backups: ${backups.error}. Run <code>vedette backup list</code> to try again.</p>` : null}
    ${backupSummary !== null && backupSummary.newestVerified === null ? html`<p class="note">There is no verified backup, and replicas do not protect against accidental deletion. Run <code>vedette backup</code> to create and verify a backup, and set <code>backup.schedule</code> in vedette.yaml for nightly backups.</p>` : null}
    ${backupSummary !== null && backupSummary.unreadable > 0 ? html`<p class="note">${pluralize(backupSummary.unreadable, "backup")} cannot be read. Run <code>vedette backup list</code> for details.</p>` : null}
    ${restoreVerifiedAt === null ? html`<p class="soft">No restore drill has passed yet. Run <code>vedette drill restore --sandbox</code> to test a restore on a copy of the cluster.</p>` : null}
    ${lostWrites.map((lost) => html`<p class="note">${describeLostWrites(lost)}: <code>vedette lost-writes ${lost.id}</code></p>`)}
    ${unreadableLostWrites.map(({ id, node }) => html`<p class="note">The record of writes lost on ${node} cannot be read. Run <code>vedette lost-writes ${id}</code> for details.</p>`)}
  </section>`;
}

function describeRecoveryWindow({ recoveryWindow }: RecoveryPointSummary, now: number): string {
  if (recoveryWindow === null) return "oldest verified backup";
  return `oldest verified backup; point-in-time recovery from ${formatTimeWithDay(recoveryWindow.from, now)} to ${formatTimeWithDay(recoveryWindow.until, now)}`;
}
