import type { Check, DrillRun, DrillEvent, ObservedRole } from "../../operations/drill/record.ts";
import type { Scenario } from "../../operations/drill/scenario.ts";
import type { DrillSuite, ScenarioResult } from "../../operations/drill/suite.ts";
import { figureRows, rangeRows, medianOf } from "../../operations/drill/figures.ts";
import { parseEvent } from "../../redis/events.ts";
import type { Colours } from "./colours.ts";
import { eventInWords, sentence, type EventNames } from "./events.ts";
import { right, table, WIDTH, wrap } from "./table.ts";

/** `vedette drill --list`. */
export function printScenarios(scenarios: readonly Scenario[], colours: Colours): string {
  const width = Math.max(...scenarios.map(({ id }) => id.length));
  const lines = scenarios.flatMap(({ id, title, shows }) => [
    `${colours.bold(id.padEnd(width))}  ${title}`,
    ...wrap(shows, WIDTH - width - 2).map((line) => `${" ".repeat(width)}  ${colours.dim(line)}`),
  ]);
  return `${lines.join("\n")}\n`;
}

/** The title that begins a run's timeline. */
export function printDrillTitle(
  { id, title }: Scenario,
  run: number,
  runs: number,
  colours: Colours,
): string {
  const which = runs > 1 ? `, run ${run + 1} of ${runs}` : "";
  return `\n${colours.bold(`drill ${id}${which}`)}: ${title}`;
}

/** Verdict and figures of one run. */
export function printDrillRun(run: DrillRun, colours: Colours): string {
  return [
    "",
    ...table(["WHAT", right("MEASURED")], figureRows(run)),
    "",
    ...checks(run.checks, colours),
    ...(run.caveat === null ? [] : ["", ...wrap(run.caveat, WIDTH).map((line) => colours.dim(line))]),
    "",
  ].join("\n");
}

/** The screen that a drill ends with: medians of several runs, and an overview of several scenarios. */
export function printDrillSuite(suite: DrillSuite, colours: Colours): string {
  const several = suite.scenarios.filter((each) => each.runs.length > 1);
  const medians = several.flatMap((each) => spreads(each, colours));
  const overview = suite.scenarios.length > 1 ? ["", ...overviewOf(suite, colours)] : [];
  return [...medians, ...overview, "", verdictOf(suite, colours), ""].join("\n");
}

function checks(all: readonly Check[], colours: Colours): string[] {
  return all.flatMap(({ ok, what, measured, expected }) => {
    const mark = ok === null ? colours.dim("·") : ok ? colours.green("✓") : colours.red("✗");
    const line = `${mark} ${what}: ${ok === false ? colours.red(measured) : measured}`;
    if (ok === true) return [line];
    return [line, ...wrap(expected, WIDTH - 4).map((text) => `    ${colours.dim(text)}`)];
  });
}

function spreads({ id, summary, runs }: ScenarioResult, colours: Colours): string[] {
  const rows = rangeRows(summary).map((each) => [each.name, ...each.amounts, String(each.runs)]);
  const columns = ["WHAT", right("MEDIAN"), right("LEAST"), right("MOST"), right("RUNS")];
  return ["", colours.bold(`${id}, ${runs.length} runs`), ...table(columns, rows)];
}

function overviewOf({ scenarios }: DrillSuite, colours: Colours): string[] {
  const columns = ["SCENARIO", "VERDICT", right("GAP"), right("LOST"), "PROMOTED", right("WHOLE AFTER")];
  const rows = scenarios.map((each) => [
    each.id,
    word(each, colours),
    medianOf("writeGapMs", each.summary) ?? "-",
    medianOf("lost", each.summary) ?? "-",
    [...new Set(each.runs.flatMap((run) => run.promoted))].join(" ") || "-",
    medianOf("backMs", each.summary) ?? "-",
  ]);
  const skipped = scenarios.flatMap(({ id, skipped: why, failed }) => {
    const text = failed ?? why;
    return text === null ? [] : [colours.dim(`${id}: ${text}`)];
  });
  return [...table(columns, rows), ...(skipped.length === 0 ? [] : ["", ...skipped])];
}

function word({ ok, skipped }: ScenarioResult, colours: Colours): string {
  if (skipped !== null && ok === null) return colours.dim("skipped");
  return ok ? colours.green("passed") : colours.red("FAILED");
}

function verdictOf({ scenarios, ok, cluster, slo }: DrillSuite, colours: Colours): string {
  const run = scenarios.filter((each) => each.ok !== null);
  const passed = run.filter((each) => each.ok).length;
  const against = `write gap at most ${slo.writeGapMs / 1000} s, lost writes at most ${slo.lostWrites}`;
  const text = `${cluster}: ${passed} of ${run.length} ${run.length === 1 ? "drill" : "drills"} passed (${against})`;
  return ok ? colours.green(text) : colours.red(text);
}

const STATES: Record<ObservedRole, string> = {
  master: "is master and takes writes",
  refusing: "is master and refuses writes",
  replica: "is a replica in sync",
  unlinked: "is a replica without its master",
  watching: "watches",
  loading: "reads its data",
  locked: "lets nobody in",
  silent: "does not answer",
  down: "is down",
};

/** An event of a drill as a sentence without its node. */
export function drillEventText(names: EventNames, event: DrillEvent): string {
  if (event.kind === "state") return isState(event.text) ? STATES[event.text] : event.text;
  if (event.kind !== "sentinel") return event.text;
  const channel = event.channel ?? "";
  return eventInWords(names, parseEvent(channel, event.text)) ?? `${channel} ${event.text}`;
}

/** One event on a line of its own: ms since the first fault, the node, what happened. */
export function printDrillEvent(names: EventNames, event: DrillEvent, colours: Colours): string {
  const { redis, sentinel } = names.topology;
  const width = Math.max(...[...redis.nodes, ...sentinel.nodes].map((node) => node.id.length));
  const text =
    event.kind === "sentinel"
      ? sentence(names, parseEvent(event.channel ?? "", event.text), colours)
      : paintEvent(event, drillEventText(names, event), colours);
  return `${event.ms.toFixed(0).padStart(7)} ms  ${(event.node ?? "").padEnd(width)}  ${text}`;
}

function paintEvent({ kind, text }: DrillEvent, words: string, colours: Colours): string {
  if (kind === "fault") return colours.red(colours.bold(words));
  if (kind === "heal") return colours.cyan(words);
  if (kind === "client") return text.startsWith("no write") ? colours.red(words) : colours.green(words);
  if (kind === "state") return text === "master" ? colours.green(words) : colours.dim(words);
  return words;
}

function isState(text: string): text is ObservedRole {
  return text in STATES;
}
