import { html } from "hono/html";
import prettyMs from "pretty-ms";
import { renderRemedy } from "../remedy-html.ts";
import { vedette } from "../../base/remedy.ts";
import { formatLongDate, formatDateAndSecond } from "../../base/time-format.ts";
import { formatUtcOffset, pluralize } from "../../base/units.ts";
import { listAllNodes, type NodeId, type Topology } from "../../config/topology.ts";
import { isMasterChange } from "../../features/history/failover-correlation.ts";
import {
  buildFailoverTimeline,
  describeFailoverDetails,
  type ReconstructedFailover,
} from "../../features/history/failover-history.ts";
import {
  filterNotableEvents,
  formatHistoryRow,
  mergeHistoryEntries,
  type HistoryEntry,
} from "../../features/history/history-entries.ts";
import { renderHeaderRow, type Html } from "../../html/html.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import { getLocalUtcOffset } from "../../terminal/time-options.ts";
import { getLoadedValue } from "../background-data.ts";
import {
  linkNodes,
  PageInputError,
  parseTimeRange,
  renderBadge,
  renderFacts,
  renderLoaded,
  TIME_RANGES,
  type BadgeTone,
  type PageInput,
} from "./components.ts";

const MAX_EVENT_ROWS = 200;

const KIND_BADGES: Record<HistoryEvent["kind"], [tone: BadgeTone, label: string]> = {
  supervisor: ["neutral", "Supervisor"],
  "node-down": ["bad", "Node down"],
  "node-up": ["good", "Node up"],
  "node-unresponsive": ["bad", "Node unresponsive"],
  "node-responsive": ["good", "Node responsive"],
  "crash-loop": ["bad", "Crash loop"],
  failover: ["warn", "Failover"],
  switchover: ["accent", "Switchover"],
  "switchover-scheduled": ["neutral", "Switchover scheduled"],
  "switchover-canceled": ["neutral", "Switchover canceled"],
  "switchover-dropped": ["warn", "Switchover dropped"],
  "switchover-failed": ["bad", "Switchover failed"],
  "lost-writes": ["bad", "Lost writes"],
  "lost-writes-unknown": ["warn", "Write loss unknown"],
  "safety-copy-deleted": ["warn", "Safety copy deleted"],
  "slow-command": ["warn", "Slow command"],
  "archive-gap": ["warn", "Archive gap"],
  "archive-damage": ["warn", "Archive damaged"],
  "missing-backups": ["warn", "Missing backups"],
  acknowledged: ["neutral", "Incident acknowledged"],
  "writes-stopped": ["bad", "Writes failing"],
  "writes-resumed": ["good", "Writes resumed"],
  "discovery-lost": ["bad", "Discovery lost"],
  "discovery-restored": ["good", "Discovery restored"],
  "protection-lost": ["warn", "Failover unavailable"],
  "protection-restored": ["good", "Failover available"],
  availability: ["neutral", "Availability"],
  drill: ["neutral", "Drill"],
  backup: ["neutral", "Backup"],
  "backup-failed": ["bad", "Backup failed"],
  "restore-started": ["warn", "Restore started"],
  restore: ["neutral", "Restore"],
  config: ["neutral", "Configuration"],
  flush: ["warn", "Flush"],
  pause: ["warn", "Failover paused"],
  resume: ["good", "Failover resumed"],
  operation: ["neutral", "Operation"],
};

/** The kind can be any text: it comes from the URL, or from a history that another version wrote. */
function getKindBadge(kind: string): [tone: BadgeTone, label: string] {
  return Object.entries(KIND_BADGES).find(([name]) => name === kind)?.[1] ?? ["neutral", kind];
}

/** Only a failure is red, and planned work is not a failure. */
function getEntryBadge(entry: HistoryEntry): [tone: BadgeTone, label: string] {
  const [tone, label] = getKindBadge(getKind(entry));
  if ("failover" in entry) return [tone, label];
  const { kind, onRequest, ok } = entry.event;
  if (kind === "node-down" && onRequest === true) return ["neutral", "Node stopped"];
  return ok === false && tone === "neutral" ? ["bad", `${label} failed`] : [tone, label];
}

/** Renders the history, filtered by the `kind`, `node` and `range` parameters. */
export function renderEventsPage(input: PageInput): Html {
  const { topology, view, params } = input;
  const { kind = "", node = "" } = params;
  const range = parseTimeRange(params, "24h");
  const nodes = listAllNodes(topology).map(({ id }) => id);
  if (node !== "" && !nodes.includes(node))
    throw new PageInputError(
      404,
      "Unknown node",
      html`The cluster has no node named "${node}"; <a href="/events">show all events</a> and select a node
        there.`,
    );
  const allEntries = listHistoryEntries(input);
  // The kinds come from the whole history, so that the choices do not depend on the other filters.
  const kinds = new Set([...allEntries.map(getKind), ...(kind === "" ? [] : [kind])]);
  const entries = allEntries.filter(
    (entry) =>
      entry.time >= view.snapshot.observedAt - range.ms &&
      (kind === "" || getKind(entry) === kind) &&
      (node === "" || involvesNode(entry, node)),
  );
  const kindOptions = [...kinds]
    .map((each) => [each, getKindBadge(each)[1]] as const)
    .toSorted(([, a], [, b]) => a.localeCompare(b));
  return html`<div class="heading"><h1>Events</h1></div>
    <form class="filters" id="filters" action="/events">
      ${renderSelect("Kind", "kind", kind, [["", "All kinds"], ...kindOptions])}
      ${renderSelect("Node", "node", node, [["", "All nodes"], ...nodes.map((id) => [id, id] as const)])}
      ${renderSelect(
        "Time range",
        "range",
        range.name,
        TIME_RANGES.map(({ name, label }) => [name, label]),
      )}
      <button>Apply</button>
    </form>
    <section class="card" id="events" aria-label="Event list">
      ${renderLoaded("the failovers", view.failovers, () => html``)}
      ${entries.length === 0 ? html`<p class="soft">No events match; choose a longer time range or remove a filter.</p>` : renderEventList(topology, entries, MAX_EVENT_ROWS, null)}
    </section>`;
}

/** Returns the failovers and notable events, newest first. */
export function listHistoryEntries({ topology, view }: PageInput): HistoryEntry[] {
  const failovers = getLoadedValue(view.failovers);
  // Without the reconstructed failovers, show the events from which they would be reconstructed.
  const { operation } = view.snapshot;
  // A switchover is recorded when it has finished. If it fails, its write outage is listed then.
  const isPending = ({ kind, time }: HistoryEvent) =>
    operation?.kind === "move-master" && time >= operation.since && kind.startsWith("writes-");
  const events = filterNotableEvents(topology, view.history).filter(
    (event) => (failovers === null || !isMasterChange(event)) && !isPending(event),
  );
  return mergeHistoryEntries(failovers ?? [], events, -Infinity).toReversed();
}

const getKind = (entry: HistoryEntry): string =>
  "failover" in entry ? entry.failover.kind : entry.event.kind;

function involvesNode(entry: HistoryEntry, id: NodeId): boolean {
  if ("failover" in entry)
    return [entry.failover.from, entry.failover.to, entry.failover.leader].includes(id);
  const { node, from, to, operation = "", remaining = [] } = entry.event;
  // The name of an operation includes its arguments, as in `stop redis-slave-1`.
  return [node, from, to, ...[operation, ...remaining].flatMap((text) => text.split(/,? /))].includes(id);
}

function renderSelect(
  label: string,
  name: string,
  selected: string,
  options: readonly (readonly [value: string, text: string])[],
): Html {
  const renderOption = ([value, text]: readonly [string, string]) =>
    html`<option value="${value}" data-key="=${value}" ${value === selected ? "selected" : ""}>
      ${text}
    </option>`;
  return html`<label
    >${label}<select name="${name}">
      ${options.map(renderOption)}
    </select></label
  >`;
}

/**
 * Renders the first `maxRows` entries, grouped by day. A failover opens as a step-by-step timeline.
 * @param moreUrl the page that lists the other entries, or null if only the CLI does
 */
export function renderEventList(
  topology: Topology,
  entries: readonly HistoryEntry[],
  maxRows: number,
  moreUrl: string | null,
): Html {
  const days = Map.groupBy(entries.slice(0, maxRows), ({ time }) => formatDayHeading(time));
  const groups = [...days].map(
    ([day, dayEntries]) =>
      html`<tbody data-key="${day}">
        <tr>
          <th colspan="4" scope="rowgroup">${day}</th>
        </tr>
        ${dayEntries.map((entry) => renderEventRow(topology, entry))}
      </tbody>`,
  );
  const omittedCount = entries.length - maxRows;
  const more =
    moreUrl === null
      ? html`Run ${renderRemedy(vedette`history --lines all`)} to see ${omittedCount} more.`
      : html`<a href="${moreUrl}">${pluralize(omittedCount, "more event")}</a>`;
  return html`<table class="event-list" data-key="events">
      <thead>
        ${renderHeaderRow("Time", "Event", "Nodes", "Details")}
      </thead>
      ${groups}
    </table>
    ${omittedCount > 0 ? html`<p class="soft">${more}</p>` : null}`;
}

/** Includes the UTC offset, so that a day on which the clocks change has a group for each offset. */
function formatDayHeading(time: number): string {
  const offset = getLocalUtcOffset(time);
  return `${formatLongDate(time)} (UTC${offset === 0 ? "" : formatUtcOffset(offset)})`;
}

function renderEventRow(topology: Topology, entry: HistoryEntry): Html {
  const { kind, nodes, details, epoch } = formatHistoryRow(entry);
  // A failover's start time can change when more log lines become available.
  const key = "failover" in entry && epoch !== "" ? `epoch ${epoch}` : `${entry.time} ${kind} ${nodes}`;
  return html`<tr class="event" data-key="${key}">
    <td><time>${formatDateAndSecond(entry.time)}</time></td>
    <td>${renderBadge(...getEntryBadge(entry))}</td>
    <td>${linkNodes(topology, nodes)}</td>
    <td>${"failover" in entry ? renderFailover(topology, entry.failover) : linkNodes(topology, details)}</td>
  </tr>`;
}

function renderFailover(topology: Topology, failover: ReconstructedFailover): Html {
  const steps = buildFailoverTimeline(failover).map(
    ({ ms, text }) =>
      html`<li><b>+${prettyMs(Math.max(0, ms))}</b><span>${linkNodes(topology, text)}</span></li>`,
  );
  return html`<details>
    <summary><span>Timeline:</span> ${failover.cause.split(";")[0]}</summary>
    <ol class="failover-steps">
      ${steps}
    </ol>
    ${renderFacts(describeFailoverDetails(failover))}
  </details>`;
}
