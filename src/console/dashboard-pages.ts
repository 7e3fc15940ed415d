import { html, raw } from "hono/html";
import type { Finding } from "../cluster/finding.ts";
import { getReportedMasterIdOrAddress } from "../cluster/cluster-view.ts";
import { formatWriteAvailability } from "../features/diagnostics/status/write-availability.ts";
import { describeMissingConfigFile, mentionsConfigFile } from "../config/config-file-note.ts";
import type { Topology } from "../config/topology.ts";
import { renderClientsCard, renderDataSafetyCard } from "./dashboard-cards.ts";
import { renderClusterDiagram } from "./cluster-diagram.ts";
import { describeFailoverForecast } from "../cluster/failover-candidates.ts";
import { renderMetricsPage } from "./metrics-page.ts";
import { LIVE_UPDATE_SCRIPT_TAG, renderHtmlDocument, type Html } from "../html/html.ts";
import { JOB_MENU_HTML, renderJobLink } from "./job-pages.ts";
import { renderTimeline } from "./timeline.ts";
import { formatHourMinute, formatTimeWithDay } from "../base/time-format.ts";
import type { ConsolePageModel } from "./cluster-watcher.ts";
import { HOUR_MS } from "../base/units.ts";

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
    html`<body class="console ${name} ${canRunJobs ? "" : "viewer"}">
      ${name === "wall" ? null : renderNavBar(title, name, canRunJobs)}
      <main id="now" data-from="/live/${name}">${content}</main>
      <p id="lost" hidden>
        Connection lost. This page shows the last known state. Run <code>vedette status</code> to check the
        cluster, or <code>vedette console</code> to reopen the console.
      </p>
    </body>`,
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
