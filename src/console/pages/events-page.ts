import { html } from "hono/html";
import prettyMs from "pretty-ms";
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
import type { Html } from "../../html/html.ts";
import { getLoadedValue } from "../background-data.ts";
import {
  formatTimestamp,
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

const KIND_TONES: Partial<Record<string, BadgeTone>> = {
  failover: "warn",
  pause: "warn",
  switchover: "accent",
  "node-down": "bad",
  "crash-loop": "bad",
  "lost-writes": "bad",
  "node-up": "good",
};

/** Returns the color of an event kind. Most kinds end in a word that says whether something broke or recovered. */
function getKindTone(kind: string): BadgeTone {
  if (/-(?:failed|lost|stopped|unresponsive)$/.test(kind)) return "bad";
  return KIND_TONES[kind] ?? (/-(?:responsive|restored|resumed)$/.test(kind) ? "good" : "neutral");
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
  const toOption = (value: string) => [value, value] as const;
  return html`<div class="heading"><h1>Events</h1></div>
    <form class="filters" id="filters" action="/events">
      ${renderSelect("Kind", "kind", kind, [["", "All kinds"], ...[...kinds].toSorted().map(toOption)])}
      ${renderSelect("Node", "node", node, [["", "All nodes"], ...nodes.map(toOption)])}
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
      ${entries.length === 0 ? html`<p class="soft">No events match; choose a longer time range or remove a filter.</p>` : renderEventList(topology, entries, MAX_EVENT_ROWS)}
    </section>`;
}

/** Returns the failovers and notable events, newest first. */
export function listHistoryEntries({ topology, view }: PageInput): HistoryEntry[] {
  const failovers = getLoadedValue(view.failovers);
  // Without the reconstructed failovers, show the events from which they would be reconstructed.
  const events = filterNotableEvents(topology, view.history).filter(
    (event) => failovers === null || !isMasterChange(event),
  );
  return mergeHistoryEntries(failovers ?? [], events, -Infinity).toReversed();
}

const getKind = (entry: HistoryEntry): string =>
  "failover" in entry ? entry.failover.kind : entry.event.kind;

function involvesNode(entry: HistoryEntry, id: NodeId): boolean {
  if ("event" in entry) return [entry.event.node, entry.event.from, entry.event.to].includes(id);
  return [entry.failover.from, entry.failover.to, entry.failover.leader].includes(id);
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

/** Renders the first `maxRows` entries. A failover opens as a step-by-step timeline. */
export function renderEventList(topology: Topology, entries: readonly HistoryEntry[], maxRows: number): Html {
  const items = entries.slice(0, maxRows).map((entry) => {
    const { kind, nodes, details, epoch } = formatHistoryRow(entry);
    // A failover's start time can change when more log lines become available.
    const key = "failover" in entry && epoch !== "" ? `epoch ${epoch}` : `${entry.time} ${kind} ${nodes}`;
    return html`<li class="event" data-key="${key}">
      <time>${formatTimestamp(entry.time)}</time>
      <span>${renderBadge(getKindTone(kind), kind)}</span>
      <span>${linkNodes(topology, nodes)}</span>
      ${"failover" in entry ? renderFailover(topology, entry.failover) : html`<span>${linkNodes(topology, details)}</span>`}
    </li>`;
  });
  const omittedCount = entries.length - items.length;
  return html`<ul class="rows" data-key="events">
      ${items}
    </ul>
    ${omittedCount > 0 ? html`<p class="soft">Run <code>vedette history --lines all</code> to see ${omittedCount} more.</p>` : null}`;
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
