import type { OrderSeen } from "../runtimes/order-files.ts";
import { html } from "hono/html";
import { allNodes, type Topology } from "../topology/model.ts";
import { kindOf, orderLink, ORDERS, type Given, type OrderName, type Proposed } from "./orders.ts";
import { FOLLOWS, htmlPage, plainPage, type Html } from "./html.ts";
import { stamp } from "./times.ts";

/** For the pages that show the cluster: what can be ordered. The browser itself opens and closes it. */
export const orderMenu: Html = html`<button popovertarget="orders">Orders</button>
  <nav class="orders" id="orders" popover aria-label="Orders">
    ${Object.entries(ORDERS).map(
      ([name, { title, about }]) =>
        html`<a href="/order/${name}"><b>${title}</b> <small>${about}</small></a>`,
    )}
    <a href="/orders"><b>What was ordered</b> <small>And how it ended.</small></a>
  </nav>`;

/** For a finding whose command can be ordered here: the way to it. */
export function orderThis(action: string): Html | null {
  const link = orderLink(action);
  return link === null ? null : html`<a class="do" href="${link}">See what it does</a>`;
}

/** The data that every form has: who sees it, and what was given so far. */
export interface Asked {
  name: OrderName;
  given: Given;
  /** Of this visitor's forms. */
  token: string;
}

export function orderForm(topology: Topology, asked: Asked, problems: readonly string[] = []): Html {
  const { title, about, asks } = kindOf(asked.name);
  const fields = { to: whom, node: which, for: howLong, reason: why };
  return plainPage(
    `${title}: ${topology.name}`,
    html`<p>${about}</p>
      ${refused(problems)}
      <form method="post" action="/order/${asked.name}">
        <input type="hidden" name="token" value="${asked.token}" />
        ${asks.map((field) => fields[field](topology, asked))}
        <button>See what it does</button>
      </form>`,
  );
}

/** The steps, what they cost, and the button that has it done. `shown` comes back with it. */
export function proposal(
  topology: Topology,
  { name, given, token }: Asked,
  { words, question }: Proposed,
  shown: string,
  problems: readonly string[] = [],
): Html {
  return plainPage(
    `${kindOf(name).title}: ${topology.name}`,
    html`${refused(problems)}
      <pre tabindex="0">${words.trim()}</pre>
      <form method="post" action="/order/${name}">
        <input type="hidden" name="token" value="${token}" />
        <input type="hidden" name="shown" value="${shown}" />
        ${Object.entries(given).map(([field, value]) => html`<input type="hidden" name="${field}" value="${value}" />`)}
        ${question === null ? null : html`<p class="question">${question.text}</p>`}
        ${
          question !== null && question.answer !== "yes"
            ? html`<label
                >Type the cluster's name, ${topology.name}, to go on
                <input name="sure" required autocomplete="off"
              /></label>`
            : html`<input type="hidden" name="sure" value="${topology.name}" />`
        }
        <button>Do it</button>
      </form>`,
  );
}

const STATES = {
  running: ["plain", "Under way"],
  done: ["good", "Done"],
  failed: ["bad", "Failed"],
  cut: ["bad", "Cut short"],
} as const;

/** The part of an order's page that changes while it is carried out. */
export function progress({ state, words, by, reason, at, said }: OrderSeen): Html {
  const [tone, title] = STATES[state];
  return html`<h1 class="${tone}">${title}<small>${typed(words)}</small></h1>
    <p>${stamp(at)}, for ${by}${because(reason)}</p>
    <pre tabindex="0">${said.replaceAll(/^ {2}/gm, "").trim() || "It has not said anything yet."}</pre>
    ${
      state === "cut"
        ? html`<p>
            Its command was killed. <code>vedette status</code> tells how things stand; the next command puts
            right what it left.
          </p>`
        : null
    }`;
}

export function orderPage(order: OrderSeen): Html {
  return htmlPage(
    typed(order.words),
    html`<body>
      <main id="now" class="plain-page" data-from="/live/order/${order.id}">${progress(order)}</main>
      <nav class="plain-page" aria-label="Elsewhere">
        <a href="/">Back to the cluster</a> · <a href="/orders">What was ordered</a>
      </nav>
      <p id="lost" hidden>This page gets no news any more. The order goes on without it.</p>
    </body>`,
    html`${FOLLOWS}<noscript
        >${order.state === "running" ? html`<meta http-equiv="refresh" content="2" />` : null}</noscript
      >`,
  );
}

export function orderList({ name }: Topology, orders: readonly OrderSeen[]): Html {
  const row = ({ id, words, by, reason, at, state }: OrderSeen) =>
    html`<li>
      <a href="/orders/${id}">${typed(words)}</a>: ${STATES[state][1].toLowerCase()}<br />
      <span class="code">${stamp(at)}, for ${by}${because(reason)}</span>
    </li>`;
  return plainPage(
    `Orders: ${name}`,
    html`${
        orders.length === 0
          ? html`<p>Nothing yet.</p>`
          : html`<ul>
              ${orders.map(row)}
            </ul>`
      }
      <form method="post" action="/logout"><button>Log out</button></form>`,
  );
}

/** As one types it, but for the reason, which stands beside it. */
const typed = (words: readonly string[]) =>
  `vedette ${words.filter((word) => !word.startsWith("--reason=")).join(" ")}`;

const because = (reason: string) => (reason === "" ? "" : `: ${reason}`);

function refused(problems: readonly string[]): Html | null {
  return problems.length === 0 ? null : html`<p class="refused" role="alert">${problems.join("\n")}</p>`;
}

function choice(label: string, name: string, first: string, options: readonly string[], given = ""): Html {
  return html`<label>
    ${label}
    <select name="${name}">
      <option value="">${first}</option>
      ${options.map((each) => html`<option ${each === given ? "selected" : ""}>${each}</option>`)}
    </select>
  </label>`;
}

function whom({ redis }: Topology, { given }: Asked): Html {
  const nodes = redis.nodes.map(({ id }) => id);
  return choice("Who takes over", "to", "the best replica", nodes, given.to);
}

function which(topology: Topology, { name, given }: Asked): Html {
  const nodes = allNodes(topology).map(({ id }) => id);
  return choice(
    "Which node",
    "node",
    name === "restart" ? "all, one after the other" : "choose",
    nodes,
    given.node,
  );
}

function howLong(_: Topology, { given }: Asked): Html {
  return html`<label>For how long <input name="for" value="${given.for ?? "30m"}" required /></label>`;
}

function why(_: Topology, { given }: Asked): Html {
  return html`<label
    >Why, for the history <input name="reason" value="${given.reason ?? ""}" maxlength="200"
  /></label>`;
}
