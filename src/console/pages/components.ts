// The input of a live page, and the elements that several pages share.
import { html, raw } from "hono/html";
import { renderInlineCode } from "../remedy-html.ts";
import { DAY_MS, HOUR_MS } from "../../base/units.ts";
import { listUnreachableHosts } from "../../cluster/status/host-status.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { findNode, listAllNodes, type NodeId, type Topology } from "../../config/topology.ts";
import type { Html } from "../../html/html.ts";
import type { LoadResult } from "../background-cache.ts";
import type { ConsolePageModel } from "../cluster-watcher.ts";

export interface PageInput {
  topology: Topology;
  view: ConsolePageModel;
  /** The path and query parameters. They are untrusted. */
  params: Record<string, string | undefined>;
  /** False for a read-only session. */
  canRunJobs: boolean;
}

/** An invalid path or query parameter. The page shows `advice` instead of its content. */
export class PageInputError extends Error {
  constructor(
    readonly status: 400 | 404,
    readonly title: string,
    readonly advice: Html,
  ) {
    super(title);
  }
}

export interface TimeRange {
  /** The value of the `range` parameter. */
  name: string;
  label: string;
  ms: number;
}

export const TIME_RANGES: readonly TimeRange[] = [
  { name: "15m", label: "Last 15 minutes", ms: HOUR_MS / 4 },
  { name: "1h", label: "Last hour", ms: HOUR_MS },
  { name: "6h", label: "Last 6 hours", ms: 6 * HOUR_MS },
  { name: "24h", label: "Last 24 hours", ms: DAY_MS },
  { name: "7d", label: "Last 7 days", ms: 7 * DAY_MS },
  { name: "31d", label: "Last 31 days", ms: 31 * DAY_MS },
];

/**
 * Returns the time range that the `range` parameter selects.
 * @throws {PageInputError} if it is not one of `TIME_RANGES`
 */
export function parseTimeRange({ range }: PageInput["params"], defaultName: string): TimeRange {
  const found = TIME_RANGES.find(({ name }) => name === (range || defaultName));
  if (found !== undefined) return found;
  const links = TIME_RANGES.map(
    ({ name }, index) => html`${index === 0 ? "" : ", "}<a href="?range=${name}">${name}</a>`,
  );
  throw new PageInputError(
    400,
    "Invalid time range",
    html`"${range}" is not a time range; choose one of ${links}.`,
  );
}

/** Renders the links that select a page's time range. */
export function renderRangeLinks(current: TimeRange): Html {
  const links = TIME_RANGES.map(
    ({ name, label }) =>
      html`<a
        href="?range=${name}"
        title="${label}"
        ${name === current.name ? raw('aria-current="true"') : ""}
        >${name}</a
      >`,
  );
  return html`<nav class="ranges end" aria-label="Time range">${links}</nav>`;
}

/** Returns the URL of a node's page. */
export const getNodeUrl = (id: NodeId): string => `/nodes/${encodeURIComponent(id)}`;

/** Renders a message in which each name of a data node or Sentinel links to its page. */
export function linkNodes(topology: Topology, text: string): Html {
  const ids = new Set(listAllNodes(topology).map(({ id }) => id));
  const link = (word: string) => (ids.has(word) ? html`<a href="${getNodeUrl(word)}">${word}</a>` : word);
  return renderInlineCode(text, (prose) => html`${prose.split(/([\w-]+(?:\.[\w-]+)*)/).map(link)}`);
}

export type BadgeTone = "good" | "warn" | "bad" | "accent" | "neutral";

export const renderBadge = (tone: BadgeTone, text: string): Html =>
  html`<span class="badge ${tone}">${text}</span>`;

/** Renders a card. Its `id` keeps it in place when a live update adds or removes another card. */
export function renderCard(id: string, title: string, content: Html): Html {
  return html`<section class="card" id="${id}">
    <h2>${title}</h2>
    ${content}
  </section>`;
}

/** Renders labeled values, and omits those that are null. */
export function renderFacts(facts: readonly (readonly [label: string, value: string | Html | null])[]): Html {
  const items = facts.map(([label, value]) =>
    value === null
      ? null
      : html`<dt data-key="${label}">${label}</dt>
          <dd data-key="${label}">${typeof value === "string" ? renderInlineCode(value) : value}</dd>`,
  );
  return html`<dl class="facts">${items}</dl>`;
}

/** Renders a table that scrolls horizontally if it is too wide. `label` names it for screen readers. */
export function renderDataTable(label: string, header: Html, rows: readonly Html[]): Html {
  return html`<div class="scroll" role="region" aria-label="${label}" tabindex="0">
    <table class="data-table">
      <thead>
        ${header}
      </thead>
      <tbody>
        ${rows}
      </tbody>
    </table>
  </div>`;
}

/**
 * Renders data that is loaded in the background, or one sentence while it is loading or if the load failed.
 * @param subject names the data, such as "the alerts"
 */
export function renderLoaded<T>(subject: string, latest: LoadResult<T>, render: (value: T) => Html): Html {
  if (latest === null) return html`<p class="soft">Loading ${subject}.</p>`;
  if ("value" in latest) return render(latest.value);
  return html`<p class="note">Could not load ${subject}: ${renderInlineCode(latest.error)}.</p>`;
}

/** Returns the name of a node's plain host, with a note if that host does not respond. Null with other runtimes. */
export function describeNodeHost(topology: Topology, snapshot: Snapshot, id: NodeId): string | null {
  const name = findNode(topology, id)?.hostName;
  if (name === undefined) return null;
  const condition = listUnreachableHosts(snapshot).find((host) => host.name === name)?.condition;
  if (condition === undefined) return name;
  return `${name} (${condition === "agent-down" ? "agent down" : "host unreachable"})`;
}
