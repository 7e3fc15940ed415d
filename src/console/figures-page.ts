import { html } from "hono/html";
import prettyMs from "pretty-ms";
import { fullAfterMs } from "../cluster/memory-trend.ts";
import type { Topology } from "../topology/model.ts";
import { lineChart } from "./line-chart.ts";
import { number, row, table, type Html } from "./html.ts";
import type { Seen } from "./watch.ts";
import { HOUR_MS } from "../topology/units.ts";
import type { SlowSum } from "../operations/examine/clients.ts";

/** Of slow commands. */
const MOST = 10;

/** The panels that one looks at first, and what fills the memory. */
export function figures({ redis }: Topology, { snapshot, figures: read }: Seen): Html {
  const latest = read();
  const heading = html`<h1 class="title">The last hour in figures</h1>`;
  if (latest === null)
    return html`${heading}
      <p class="soft">The figures are being read.</p>`;
  if ("failed" in latest)
    return html`${heading}
      <p class="note">The figures cannot be read: ${latest.failed}.</p>`;
  const { graphs, why, slow } = latest.value;
  const nodes = redis.nodes.map(({ id }) => id);
  // Drawn up to the last figure, so that nothing moves between two of them.
  const times = graphs.flatMap(({ lines }) => lines.map(({ points }) => points.at(-1)?.[0] ?? 0));
  const to = Math.max(...times) || snapshot.observedAt;
  const shares = graphs.find(({ title }) => title === "Memory of maxmemory")?.lines ?? [];
  const full = shares.flatMap(({ name, points }) => {
    const ms = fullAfterMs(points);
    return ms === null ? [] : [{ name, ms }];
  });
  return html`${heading}
    ${why === null ? null : html`<p class="note">${why}. <code>vedette up</code> starts what is missing.</p>`}
    ${graphs.length === 0 ? null : html`<div class="graphs card">${graphs.map((graph) => lineChart(graph, nodes, to - HOUR_MS, to))}</div>`}
    <section class="card">
      <h2>What fills the memory, and what holds up</h2>
      ${full.map(
        ({ name, ms }) =>
          html`<p class="note">
            If it goes on like this, the memory of ${name} is full in
            ${prettyMs(ms, { compact: true, verbose: true })}: then keys are evicted or writes refused, as
            <code>maxmemory-policy</code> says.
          </p>`,
      )}
      ${full.length === 0 && shares.length > 0 ? html`<p>No node's memory grows towards its limit.</p>` : null}
      <p>
        <a href="/memory">Which keys take the memory?</a> A sample of some thousand is looked at for that.
      </p>
      ${slow.length === 0 ? html`<p>No command was slow in the last hour.</p>` : null}
      ${slow.length === 0 ? null : html`<h3>Slow commands of the last hour</h3>`}
      ${table(slow.slice(0, MOST).map(slowRow))}
    </section>`;
}

function slowRow({ node, command, count, totalMs, longestMs }: SlowSum): Html {
  const often = count === 1 ? "once" : `${count} times`;
  const amounts = [often, `${prettyMs(totalMs)} in all`, `${prettyMs(longestMs)} at most`];
  return row(command, node, ...amounts.map(number));
}
