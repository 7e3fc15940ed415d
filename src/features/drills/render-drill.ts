import type { DrillCheck, DrillRunResult, DrillEvent } from "./drill-results.ts";
import type { DrillScenario } from "./drill-scenario.ts";
import type { DrillSuiteResult, DrillScenarioResult } from "./drill-suite.ts";
import { listDrillMetricRows, listMetricRangeRows, formatMetricMedian } from "./drill-metrics.ts";
import { parseSentinelEvent } from "../../redis/sentinel-events.ts";
import type { Colors } from "../../terminal/colors.ts";
import {
  describeSentinelEvent,
  renderSentinelEvent,
  type EventNodeNameLookup,
} from "../history/render-events.ts";
import { alignRight, renderTable, TERMINAL_WIDTH, wrapText } from "../../terminal/table.ts";
import type { DrillNodeState } from "../history/role-timeline.ts";
import { pluralize } from "../../base/units.ts";

/** Renders the available drill scenarios for `vedette drill --list`. */
export function renderScenarioList(scenarios: readonly DrillScenario[], colors: Colors): string {
  const width = Math.max(...scenarios.map(({ id }) => id.length));
  const lines = scenarios.flatMap(({ id, title, description }) => [
    `${colors.bold(id.padEnd(width))}  ${title}`,
    ...wrapText(description, TERMINAL_WIDTH - width - 2).map(
      (line) => `${" ".repeat(width)}  ${colors.dim(line)}`,
    ),
  ]);
  return `${lines.join("\n")}\n`;
}

/** Renders the heading above the timeline of a drill run. */
export function renderDrillTitle(
  { id, title }: DrillScenario,
  run: number,
  runs: number,
  colors: Colors,
): string {
  const runLabel = runs > 1 ? `, run ${run + 1} of ${runs}` : "";
  return `\n${colors.bold(`drill ${id}${runLabel}`)}: ${title}`;
}

/** Renders the measurements and check results of one drill run. */
export function renderDrillRun(run: DrillRunResult, colors: Colors): string {
  const { before, after } = run;
  const masterChange = `master ${before.master} → ${colors.bold(after.master ?? "none")}, epoch ${before.epoch ?? "-"} → ${after.epoch ?? "-"}`;
  return [
    "",
    ...renderTable(["METRIC", alignRight("MEASURED")], listDrillMetricRows(run)),
    "",
    ...(before.master === after.master ? [] : [masterChange]),
    ...renderChecks(run.checks, colors),
    ...(run.caveat === null
      ? []
      : ["", ...wrapText(run.caveat, TERMINAL_WIDTH).map((line) => colors.dim(line))]),
    "",
  ].join("\n");
}

/**
 * Renders the final summary of a drill: medians for repeated runs, an overview if several scenarios ran, and
 * the overall result.
 */
export function renderDrillSuite(suite: DrillSuiteResult, colors: Colors): string {
  const repeated = suite.scenarios.filter((scenario) => scenario.runs.length > 1);
  const medians = repeated.flatMap((scenario) => renderRunStatistics(scenario, colors));
  const overview = suite.scenarios.length > 1 ? ["", ...renderOverview(suite, colors)] : [];
  return [...medians, ...overview, "", formatSuiteResult(suite, colors), ""].join("\n");
}

function renderChecks(results: readonly DrillCheck[], colors: Colors): string[] {
  return results.flatMap(({ ok, description, measured, expected }) => {
    const symbol = ok === null ? colors.dim("·") : ok ? colors.green("✓") : colors.red("✗");
    const line = `${symbol} ${description}: ${ok === false ? colors.red(measured) : measured}`;
    if (ok === true) return [line];
    return [line, ...wrapText(expected, TERMINAL_WIDTH - 4).map((text) => `    ${colors.dim(text)}`)];
  });
}

function renderRunStatistics({ id, summary, runs }: DrillScenarioResult, colors: Colors): string[] {
  const rows = listMetricRangeRows(summary).map((row) => [row.name, ...row.values, String(row.runs)]);
  const columns = ["METRIC", alignRight("MEDIAN"), alignRight("MIN"), alignRight("MAX"), alignRight("RUNS")];
  return ["", colors.bold(`${id}, ${runs.length} runs`), ...renderTable(columns, rows)];
}

function renderOverview({ scenarios }: DrillSuiteResult, colors: Colors): string[] {
  const columns = [
    "SCENARIO",
    "RESULT",
    alignRight("WRITE GAP"),
    alignRight("LOST"),
    "PROMOTED",
    alignRight("HEALTHY AFTER"),
  ];
  const rows = scenarios.map((scenario) => [
    scenario.id,
    formatScenarioResult(scenario, colors),
    formatMetricMedian("writeGapMs", scenario.summary) ?? "-",
    formatMetricMedian("lost", scenario.summary) ?? "-",
    [...new Set(scenario.runs.flatMap((completed) => completed.promoted))].join(" ") || "-",
    formatMetricMedian("rejoinedMs", scenario.summary) ?? "-",
  ]);
  const skipped = scenarios.flatMap(({ id, skipped: skipReason, failed }) => {
    const text = failed ?? skipReason;
    return text === null ? [] : [colors.dim(`${id}: ${text}`)];
  });
  return [...renderTable(columns, rows), ...(skipped.length === 0 ? [] : ["", ...skipped])];
}

function formatScenarioResult({ ok, skipped }: DrillScenarioResult, colors: Colors): string {
  if (skipped !== null && ok === null) return colors.dim("skipped");
  return ok ? colors.green("passed") : colors.red("FAILED");
}

function formatSuiteResult({ scenarios, ok, cluster, slo }: DrillSuiteResult, colors: Colors): string {
  const run = scenarios.filter((scenario) => scenario.ok !== null);
  const passed = run.filter((scenario) => scenario.ok).length;
  const runs = run.flatMap((scenario) => scenario.runs);
  // A restore drill, for example, passes with a longer gap, and a partition drill with any number of lost writes.
  const hasGapLimit = runs.every(({ checks }) =>
    checks.every(({ id, ok }) => id !== "writeGap" || ok !== null),
  );
  const lostCounts = runs.map(({ writes }) => writes.lost);
  const lost = lostCounts.reduce<number>((sum, count) => sum + (count ?? 0), 0);
  const facts = [
    ...(ok && hasGapLimit ? [`write gap at most ${slo.writeGapMs / 1000} s`] : []),
    ...(lostCounts.includes(null) ? [] : [`${pluralize(lost, "acknowledged write")} lost`]),
  ];
  const summary = runs.length === 0 || facts.length === 0 ? "" : ` (${facts.join(", ")})`;
  const text = `${cluster}: ${passed} of ${run.length} ${run.length === 1 ? "drill" : "drills"} passed${summary}`;
  return ok ? colors.green(text) : colors.red(text);
}

const ROLE_DESCRIPTIONS: Record<DrillNodeState, string> = {
  master: "is master and accepts writes",
  "rejecting-writes": "is master but does not accept writes",
  replica: "is a replica in sync",
  "link-down": "is a replica with its replication link down",
  watching: "is monitoring",
  loading: "is loading its data",
  locked: "rejects authentication",
  unreachable: "is not responding",
  down: "is down",
};

/** Describes a drill event in plain text, without the node's name. */
export function describeDrillEvent(names: EventNodeNameLookup, event: DrillEvent): string {
  if (event.kind === "state") return isObservedRole(event.text) ? ROLE_DESCRIPTIONS[event.text] : event.text;
  if (event.kind !== "sentinel") return event.text;
  const channel = event.channel ?? "";
  return describeSentinelEvent(names, parseSentinelEvent(channel, event.text)) ?? `${channel} ${event.text}`;
}

/** Renders a drill event as one line: the ms since the first fault, the node, and the description. */
export function renderDrillEvent(names: EventNodeNameLookup, event: DrillEvent, colors: Colors): string {
  const { redis, sentinel } = names.topology;
  const width = Math.max(...[...redis.nodes, ...sentinel.nodes].map((node) => node.id.length));
  const text =
    event.kind === "sentinel"
      ? renderSentinelEvent(names, parseSentinelEvent(event.channel ?? "", event.text), colors)
      : colorizeEvent(event, describeDrillEvent(names, event), colors);
  return `${event.ms.toFixed(0).padStart(7)} ms  ${(event.node ?? "").padEnd(width)}  ${text}`;
}

function colorizeEvent({ kind, text, ok }: DrillEvent, description: string, colors: Colors): string {
  if (kind === "fault") return colors.red(colors.bold(description));
  if (kind === "heal") return colors.cyan(description);
  if (kind === "client") return ok === false ? colors.red(description) : colors.green(description);
  if (kind === "state") return text === "master" ? colors.green(description) : colors.dim(description);
  return description;
}

function isObservedRole(text: string): text is DrillNodeState {
  return text in ROLE_DESCRIPTIONS;
}
