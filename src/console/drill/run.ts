import { html } from "hono/html";
import type { Check, DrillEvent, DrillRun } from "../../operations/drill/record.ts";
import { amount, figureRows } from "../../operations/drill/figures.ts";
import { sinceFault } from "../axis.ts";
import { roleChart } from "../role-chart.ts";
import { eventTable, headings, number, row, styled, table, tile, type Html } from "../html.ts";
import { throughputChart } from "./throughput.ts";

/** Everything about one run: figures, charts, story, checks. */
export function runReport(told: Told, run: DrillRun): Html {
  const { fromMs, bucketMs, acknowledged, lost, failed } = run.throughput;
  // The last bucket is not full, and would look like a drop.
  const whole = (counts: number[]) => counts.slice(0, -1);
  const full = {
    ...run.throughput,
    acknowledged: whole(acknowledged),
    lost: whole(lost),
    failed: whole(failed),
  };
  const axis = sinceFault(fromMs, fromMs + bucketMs * full.acknowledged.length);
  return html`${tiles(run)} ${run.caveat === null ? null : html`<p class="note">${run.caveat}</p>`}
    <h3>What clients saw</h3>
    <div class="scroll">${throughputChart(full, run.writes, axis)}</div>
    <h3>Who was what</h3>
    <div class="scroll">${roleChart(run.lanes, axis, [0])}</div>
    ${timeline(told, run)}
    <h3>Verdict</h3>
    ${checkTable(run.checks)}
    <h3>Figures</h3>
    ${figureTable(run)}
    <h3>Every node at the end</h3>
    ${nodeTable(run)}`;
}

function tiles(run: DrillRun): Html {
  const { writes, marks, promoted, checks } = run;
  const bad = (id: Check["id"]) => (checks.some((each) => each.id === id && each.ok === false) ? " bad" : "");
  const gap = writes.gapMs === null ? "no end" : amount("writeGapMs", writes.gapMs);
  const whole = marks.backMs === null ? "not yet" : amount("backMs", marks.backMs);
  return html`<div class="tiles">
    ${tile(gap, "longest time without an acknowledged write", bad("writeGap"))}
    ${tile(`${writes.lost ?? "?"}`, `of ${writes.acknowledged} acknowledged writes lost`, bad("lostWrites"))}
    ${tile(promoted.join(", ") || "nobody", "promoted by the Sentinels", bad("promotions"), true)}
    ${tile(whole, "until the cluster was whole again", bad("whole"))}
  </div>`;
}

function checkTable(checks: readonly Check[]): Html {
  const rows = checks.map(({ ok, what, measured, expected }) => {
    const [style, mark] = ok === null ? ["told", "·"] : ok ? ["good", "✓"] : ["bad", "✗"];
    return row(styled(`mark ${style}`, mark), what, styled("expected", expected), number(measured));
  });
  return table(headings("", "", "Expected", number("Measured")), rows);
}

function figureTable(run: DrillRun): Html {
  const { writes, reads, before, after } = run;
  const failed = Object.entries(writes.failed).map(([reason, count]) => `${count} ${reason}`);
  return table(
    figureRows(run).map(([name, value]) => row(name, number(value))),
    row("config epoch", number(`${before.epoch ?? "?"} → ${after.epoch ?? "?"}`)),
    row(`writes acknowledged to ${writes.writers} clients`, number(writes.acknowledged)),
    row("attempts that failed since the fault", number(failed.join(", ") || "none")),
    row("reads of the newest write, stale ones", number(`${reads.reads}, ${reads.stale}`)),
    row("reads without an answer", number(reads.unanswered)),
  );
}

function nodeTable({ nodes, before }: DrillRun): Html {
  const rows = nodes.map(({ node, role, link, missing }) => {
    const was = node === before.master ? "master" : "replica";
    return row(node, was, role ?? "no answer", link ?? "–", number(missing ?? "?"));
  });
  return table(headings("Node", "Was", "Is", "Link", number("Acknowledged writes it lacks")), rows);
}

/** An event as a sentence without its node. */
export type Told = (event: DrillEvent) => string;

/** The Sentinel events that belong to the story of a failover; the first Sentinel to report one is enough. */
const TURNING_POINTS = [
  "+sdown",
  "+odown",
  "+elected-leader",
  "+selected-slave",
  "+promoted-slave",
  "+switch-master",
  "-failover-abort-no-good-slave",
  "-failover-abort-not-elected",
];

/** The turning points at once, and everything that was noted on demand. */
function timeline(told: Told, { events }: DrillRun): Html {
  return html`<h3>What happened</h3>
    ${eventList(told, turningPoints(events))}
    <details>
      <summary>Every event (${events.length})</summary>
      ${eventList(told, events)}
    </details>`;
}

export function turningPoints(events: readonly DrillEvent[]): DrillEvent[] {
  const told = new Set<string>();
  return events.filter((event) => {
    if (event.kind === "state") return event.text === "master";
    if (event.kind !== "sentinel") return true;
    const channel = event.channel ?? "";
    const subject = `${channel} ${event.text.split(" ").slice(0, 2).join(" ")}`;
    if (!TURNING_POINTS.includes(channel) || told.has(subject)) return false;
    told.add(subject);
    return true;
  });
}

function eventList(told: Told, events: readonly DrillEvent[]): Html {
  const rows = events.map(
    (event) =>
      html`<tr class="${tone(event)}">
        <td class="when">${when(event.ms)}</td>
        <td class="who">${event.node ?? ""}</td>
        <td>${told(event)}</td>
      </tr>`,
  );
  return eventTable(rows);
}

function tone({ kind, text }: DrillEvent): string {
  if (kind === "fault" || kind === "heal") return kind;
  if (kind === "client") return text.startsWith("no write") ? "fault" : "good";
  return kind === "state" ? "good" : "";
}

function when(ms: number): string {
  return `${ms < 0 ? "−" : "+"}${(Math.abs(ms) / 1_000).toFixed(2)} s`;
}
