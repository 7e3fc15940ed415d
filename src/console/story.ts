import { html } from "hono/html";
import prettyMs from "pretty-ms";
import { isMove } from "../operations/history/failover-sources.ts";
import { factsOf, stepsOf, type Failover } from "../operations/history/failovers.ts";
import { gapsInWords, writeGaps, outages } from "../operations/history/gaps.ts";
import { happenings, inWords, worthReading, type Happening } from "../operations/history/happenings.ts";
import { lanes, stops } from "../operations/history/lanes.ts";
import type { Topology } from "../topology/model.ts";
import { byClock, ON_PHONE } from "./axis.ts";
import { valueOf } from "./beside.ts";
import { clientsLane, roleChart, type Lane } from "./role-chart.ts";
import { eventTable, row, styled, type Html } from "./html.ts";
import { clock, day } from "./times.ts";
import type { Seen } from "./watch.ts";

/** Of the drawing, from left to right. */
const STEPS = 360;
/** Clocks are put right by less all the time: ms. */
const CLOCK_MS = 60_000;

/**
 * The cluster's story since a moment (wall clock ms): what each node was, when nobody took writes, and who did what.
 *
 * @param most so many lines, the newest ones
 */
export function story(topology: Topology, seen: Seen, since: number, most: number): Html {
  const { snapshot, history } = seen;
  const now = snapshot.observedAt;
  // Drawn to the end of a step that nobody sees: otherwise all would move each second, and be sent to all who watch.
  const step = (now - since) / STEPS;
  const [from, to] = [since, now].map((time) => Math.ceil(time / step) * step) as [number, number];
  const begins = Math.min(...history.map(({ time }) => time));
  if (history.length === 0) return html`<p class="soft">Nothing has happened yet.</p>`;
  const setBack = clockNote(history.filter(({ time }) => time > now + CLOCK_MS).length);
  if (begins > now) return html`${setBack}`;
  const failovers = valueOf(seen.failovers) ?? [];
  const { roles, gaps } = rolesSince(seen, since);
  const told = worthReading(topology, history).filter((event) => !isMove(event));
  const shown = happenings(failovers, told, since).filter(({ time }) => time <= now);
  const all: Lane[] = [
    ...(gaps.length === 0 ? [] : [clientsLane(gaps)]),
    ...[...roles].map(([node, stretches]) => ({
      node,
      stretches: stretches.map((each) => (each.toMs === now ? { ...each, toMs: to } : each)),
    })),
    { node: "done", stretches: shown.flatMap(mark) },
  ];
  const moves = failovers.filter(({ time }) => time >= since).map(({ time }) => time);
  return html`${setBack}
    <p>
      ${begins > since ? `The history begins at ${day(begins)} ${clock(begins)}. ` : ""}${gapsInWords(gaps)}
    </p>
    <div class="scroll roomy">${roleChart(all, byClock(from, to), moves)}</div>
    <div class="phone">${roleChart(all, byClock(from, to, ON_PHONE), moves)}</div>
    ${happened(shown.toReversed(), most, now)}`;
}

/** @param count entries that lie ahead of the clock */
function clockNote(count: number): Html | null {
  if (count === 0) return null;
  return html`<p class="note">
    This machine's clock was set back, and ${count === 1 ? "one entry" : `${count} entries`} of the history
    ${count === 1 ? "lies" : "lie"} ahead of it: see with <code>date</code> whether it is right now.
    <code>vedette history</code> has them all.
  </p>`;
}

/** The role of each node since a moment (wall clock ms), and when clients could not write. */
export function rolesSince({ snapshot, history, failovers }: Seen, since: number) {
  const { observedAt: now, steward } = snapshot;
  const roles = lanes(snapshot, history, since);
  const seen = outages(history, steward.running ? now : null);
  return { roles, gaps: writeGaps(roles, valueOf(failovers) ?? [], stops(history, now), seen) };
}

/** The mark for somebody's action; what nodes did can be seen in their lanes. */
function mark(happening: Happening): Lane["stretches"] {
  const { time } = happening;
  if ("failover" in happening || ["node-down", "node-up", "steward"].includes(happening.event.kind))
    return [];
  const { what, where, why } = inWords(happening);
  const told = [what, where, why].filter((each) => each !== "").join(" ");
  return [{ fromMs: time, toMs: time, state: "event", told }];
}

function happened(shown: readonly Happening[], most: number, now: number): Html {
  if (shown.length === 0) return html`<p class="soft">Nothing happened in this time.</p>`;
  const isToday = (time: number) => new Date(time).toDateString() === new Date(now).toDateString();
  const rows = shown.slice(0, most).map((happening) => {
    const { time } = happening;
    const { what, where, why } = inWords(happening);
    return row(
      styled("when", `${isToday(time) ? "" : `${day(time)} `}${clock(time)}`),
      styled("who", html`${what}<small>${where}</small>`),
      "failover" in happening ? stepByStep(happening.failover) : why,
    );
  });
  const left = shown.length - rows.length;
  return html`${eventTable(rows)}
  ${left > 0 ? html`<p class="soft">${left} more: <code>vedette history</code></p>` : null}`;
}

/** Why, why that replica, and when what happened. */
function stepByStep(failover: Failover): Html {
  const steps = stepsOf(failover).map(({ ms, text }) => `${prettyMs(Math.max(0, ms))} ${text}`);
  return html`${factsOf(failover).map(([what, text], at) =>
      at === 0 ? text : html`<small>${what}: ${text}</small>`,
    )}<small>${steps.join(" → ")}</small>`;
}
