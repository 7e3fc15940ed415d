import { html, raw } from "hono/html";
import type { Finding } from "../cluster/finding.ts";
import { masterName } from "../cluster/view.ts";
import { writesWords } from "../operations/inspect/writes.ts";
import type { Topology } from "../topology/model.ts";
import { clientsCard, safetyCard } from "./cards.ts";
import { clusterDrawing } from "./drawings.ts";
import { outlook } from "../cluster/outlook.ts";
import { figures } from "./figures-page.ts";
import { FOLLOWS, htmlPage, type Html } from "./html.ts";
import { orderMenu, orderThis } from "./order-pages.ts";
import { story } from "./story.ts";
import { clock, moment } from "./times.ts";
import type { Seen } from "./watch.ts";
import { HOUR_MS } from "../topology/units.ts";

const TONES = { error: "bad", warning: "poor", info: "plain" } as const;

type Drawing = (topology: Topology, seen: Seen) => Html;

/** Every page that follows the cluster. Its address is `/` and its name, but for `all`, which is `/`. */
export const PAGES = new Map<string, Drawing>([
  ["all", everything],
  ["figures", (topology, seen) => html`${figures(topology, seen)} ${end(seen)}`],
  ["day", past("The last day", 24 * HOUR_MS)],
  ["month", past("The last month", 31 * 24 * HOUR_MS)],
  ["wall", wall],
]);

const LINKS = {
  all: "Now",
  figures: "Figures",
  day: "Day",
  month: "Month",
  report: "Report",
  wall: "Wall",
};

export const pageOf = (name: string): Drawing => PAGES.get(name) ?? everything;

/**
 * The whole page. What changes is in `now`, which live.js replaces; without it the page is as good, and stands still.
 *
 * @param name one of PAGES follows the cluster, others stand still
 * @param mayAct false for somebody who was let in to look and no more
 */
export function page(title: string, name: string, now: Html, mayAct = true): Html {
  return htmlPage(
    title,
    html`<body class="console ${name} ${mayAct ? "" : "looker"}">
      ${name === "wall" ? null : bar(title, name, mayAct)}
      <main id="now" data-from="/live/${name}">${now}</main>
      <p id="lost" hidden>
        No news any more: this is what was last known. <code>vedette status</code> in a terminal says how the
        cluster is, and <code>vedette console</code> brings this page back.
      </p>
    </body>`,
    PAGES.has(name) ? FOLLOWS : null,
  );
}

/** Of which cluster it is, where else to look, and what can be done. */
function bar(cluster: string, own: string, mayAct: boolean): Html {
  const links = Object.entries(LINKS).map(
    ([name, words]) =>
      html`<a href="/${name === "all" ? "" : name}" ${name === own ? raw('aria-current="page"') : ""}
        >${words}</a
      >`,
  );
  return html`<header class="bar">
    <strong>${cluster}</strong>
    <nav class="pages" aria-label="Pages">${links}</nav>
    ${mayAct ? orderMenu : null}
  </header>`;
}

/** Whether clients can write, and who is master since when, or why not. */
function sentence({ snapshot, writes, history, findings }: Seen): Html {
  const { ok, reason } = writes;
  const off = findings.find(({ code }) => code === "NOT_STARTED" || code === "ALL_DOWN");
  const words = writesWords(writes, snapshot.observedAt);
  const master = masterName(snapshot);
  const since = history.findLast(
    ({ kind, to }) => (kind === "failover" || kind === "switchover") && to === master,
  )?.time;
  const who =
    master === null
      ? "no master"
      : `master ${master}${since === undefined ? "" : ` since ${moment(since, snapshot.observedAt)}`}`;
  const more = ok === true ? who : (off?.message ?? reason);
  return html`<h1 class="${ok === true ? "good" : ok === null ? "poor" : "bad"}">
    ${words.charAt(0).toUpperCase()}${words.slice(1)}<small>${more}</small>
  </h1>`;
}

/** The picture of which node copies which, and of what would happen next. */
function picture(topology: Topology, { snapshot, late }: Seen): Html {
  return html`<section class="picture">
    <p class="outlook">${outlook(topology, snapshot)}</p>
    ${clusterDrawing(topology, snapshot, late)}
  </section>`;
}

/** The view that can be read across the room. */
function wall(topology: Topology, seen: Seen): Html {
  return html`${sentence(seen)} ${picture(topology, seen)}`;
}

function everything(topology: Topology, seen: Seen): Html {
  const { snapshot, findings } = seen;
  const todo = findings.filter(({ severity }) => severity !== "info");
  const notes = findings.filter(({ severity }) => severity === "info");
  // On a phone one is below the other, and what is to be done comes first.
  const parts = [findingsCard(todo, notes), picture(topology, seen)];
  return html`${sentence(seen)}
    <div class="${findings.length === 0 ? "" : "board"}">${todo.length > 0 ? parts : parts.toReversed()}</div>
    <section class="card">
      <h2>The last hour</h2>
      ${story(topology, seen, snapshot.observedAt - HOUR_MS, 5)}
    </section>
    ${clientsCard(seen)} ${safetyCard(seen)} ${end(seen)}`;
}

function findingsCard(todo: readonly Finding[], notes: readonly Finding[]): Html | null {
  const list = (all: readonly Finding[]) =>
    html`<ul class="findings">
      ${all.map(item)}
    </ul>`;
  const card = (title: string, first: readonly Finding[], more: Html | null) =>
    html`<section class="card tasks">
      <h2>${title}</h2>
      ${list(first)} ${more}
    </section>`;
  if (todo.length === 0) return notes.length === 0 ? null : card("Good to know", notes, null);
  const more = html`<details>
    <summary>${notes.length} more to know</summary>
    ${list(notes)}
  </details>`;
  return card("What to do", todo, notes.length === 0 ? null : more);
}

function item({ code, severity, message, action }: Finding): Html {
  return html`<li class="${TONES[severity]}">
    ${severity === "info" ? null : html`<strong class="severity">${severity}</strong>`} ${message}
    <p>${withCommands(action)}</p>
    ${orderThis(action)} <a class="code" href="/finding/${code}">${code}</a>
  </li>`;
}

/** A command, up to where the sentence about it goes on. One click selects it. */
const COMMAND =
  /(vedette (?:backup (?:archive|release)|certs renew|rotate finish|drill [a-z]+|[a-z]+(?:-[a-z]+)*)(?: --[\w-]+| [a-z]+-[\w-]+)*)/;

function withCommands(action: string): Html {
  return html`${action.split(COMMAND).map((part, at) => (at % 2 === 0 ? part : html`<code>${part}</code>`))}`;
}

function past(title: string, length: number): Drawing {
  return (topology, seen) =>
    html`<section class="card">
        <h1 class="title">${title}</h1>
        ${story(topology, seen, seen.snapshot.observedAt - length, 100)}
      </section>
      ${end(seen)}`;
}

/** Of when it is. */
const end = ({ snapshot }: Seen): Html => html`<footer>As of ${clock(snapshot.observedAt)}</footer>`;
