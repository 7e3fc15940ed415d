import { html } from "hono/html";
import { factsOf, type Failover } from "../operations/history/failovers.ts";
import { gapMs, gapsInWords, lengthInWords, longest, type Gap } from "../operations/history/gaps.ts";
import { percentOf, type Month } from "../operations/history/month.ts";
import { byClock } from "./axis.ts";
import { clientsLane, roleChart } from "./role-chart.ts";
import { eventTable, row, sheet, styled, tile, type Html } from "./html.ts";
import { stamp } from "./times.ts";

/** A month on one page, to print or to send. */
export function monthReport(month: Month): Promise<string> {
  const { cluster, span, known, availability, gaps, roles } = month;
  const name = new Date(span.fromMs).toLocaleDateString("en-GB", { month: "long", year: "numeric" });
  const isWhole = known.fromMs <= span.fromMs && known.toMs >= span.toMs;
  const lanes = [clientsLane(gaps), ...[...roles].map(([node, stretches]) => ({ node, stretches }))];
  const moves = month.failovers.map((failover) => moveRow(failover, gaps));
  const drills = month.drills.map(drillRow);
  return sheet(
    `${cluster}, ${name}`,
    html`<header>
        <div>
          <p class="over">Redis cluster, ${name}</p>
          <h1>${cluster}</h1>
          ${isWhole || availability === null ? null : html`<p class="meta">Known from ${stamp(known.fromMs)} to ${stamp(known.toMs)}</p>`}
        </div>
        ${availability === null ? null : html`<span class="badge large">${percentOf(availability)} available</span>`}
      </header>
      ${
        availability === null
          ? html`<section class="card">
              <p>
                Nothing is known of the cluster in this month: its history begins later, or it did not run.
              </p>
            </section>`
          : html`<section class="card">
              ${tiles(month)}
              <p>${gapsInWords(gaps)}</p>
              <div class="scroll">${roleChart(lanes, byClock(span.fromMs, span.toMs), [])}</div>
            </section>`
      }
      ${card("Moves of the master", moves)} ${card("Drills", drills)}`,
    "Made by Vedette from the cluster's own history. Times in which it was stopped by name count for nothing. A gap was measured, or seen by Vedette's supervisor (steward), which looks every two seconds: shorter ones that nobody measured are not in it.",
  );
}

function moveRow(failover: Failover, gaps: readonly Gap[]): Html {
  const ms = waitedMs(failover, gaps);
  return row(
    styled("when", stamp(failover.time)),
    html`${failover.kind}<small>${failover.from ?? "?"} → ${failover.to ?? "?"}</small>`,
    factsOf(failover)[0]?.[1] ?? "",
    ms === null ? "–" : `no writes for ${lengthInWords({ fromMs: 0, toMs: ms })}`,
  );
}

function drillRow({ time, what, ok }: Month["drills"][number]): Html {
  const badge = html`<span class="badge ${ok ? "good" : "bad"}">${ok ? "passed" : "failed"}</span>`;
  return row(styled("when", stamp(time)), badge, what);
}

/** All that clients waited, of which the move itself may be the last part: ms. */
function waitedMs(failover: Failover, gaps: readonly Gap[]): number | null {
  const whole = gaps.find(({ fromMs, toMs }) => fromMs <= failover.time && toMs >= failover.time);
  return whole === undefined ? gapMs(failover) : whole.toMs - whole.fromMs;
}

function tiles({ gaps, failovers, drills, backups, lostWrites }: Month): Html {
  const worst = longest(gaps);
  const unplanned = failovers.filter(({ kind }) => kind === "failover").length;
  const passed = drills.filter(({ ok }) => ok).length;
  return html`<div class="tiles">
    ${tile(worst === null ? "none" : lengthInWords(worst), "longest time without writes")}
    ${tile(`${unplanned}`, `failovers; planned moves of the master: ${failovers.length - unplanned}${lostWrites === 0 ? "" : `; writes dropped ${lostWrites} times`}`)}
    ${tile(drills.length === 0 ? "none" : `${passed} of ${drills.length}`, drills.length === 0 ? "drills were run" : "drills passed", passed < drills.length ? " bad" : "")}
    ${tile(backups.made === 0 ? "no" : `${backups.good} of ${backups.made}`, backups.made === 0 ? "backup was made" : "backups loaded and found whole", backups.good < backups.made || backups.made === 0 ? " bad" : "")}
  </div>`;
}

function card(title: string, rows: readonly Html[]): Html | null {
  if (rows.length === 0) return null;
  return html`<section class="card">
    <h2>${title}</h2>
    ${eventTable(rows)}
  </section>`;
}
