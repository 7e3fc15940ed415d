import { html } from "hono/html";
import type { DrillSuite, ScenarioResult } from "../../operations/drill/suite.ts";
import { headings, number, row, sheet, styled, table, type Html } from "../html.ts";
import { stamp } from "../times.ts";
import { runReport, type Told } from "./run.ts";
import { rangeRows, medianOf } from "../../operations/drill/figures.ts";

/** A drill's report, of the same record that `--json` prints. */
export function drillReport(suite: DrillSuite, told: Told, version: string): Promise<string> {
  const { cluster, scenarios } = suite;
  const several = scenarios.length > 1;
  const shown = scenarios.filter((each) => each.runs.length > 0 || each.failed !== null);
  return sheet(
    `${cluster}: drill report`,
    html`${header(suite)} ${several ? overview(suite) : null}
    ${shown.map((each) => section(each, told, several))}`,
    `Made by Vedette ${version}. Times on the charts are seconds since the first fault.`,
  );
}

function header({ cluster, ok, startedAt, scenarios, sandbox, through, slo }: DrillSuite): Html {
  const ran = scenarios.filter((each) => each.ok !== null);
  const passed = ran.filter((each) => each.ok).length;
  const what =
    scenarios.length === 1 ? "" : `${ran.length} practised ${ran.length === 1 ? "failure" : "failures"} · `;
  const verdict = ran.length > 1 ? `${passed} of ${ran.length} passed` : ok ? "Passed" : "Failed";
  return html`<header>
    <div>
      <p class="over">
        Drill
        report${through === "proxy" ? ", through the proxy" : ""}${sandbox ? ", on a throw-away copy of the cluster" : ""}
      </p>
      <h1>${cluster}</h1>
      <p class="meta">
        ${what}${stamp(startedAt)} · write gap at most ${slo.writeGapMs / 1_000} s, lost writes at most
        ${slo.lostWrites}
      </p>
    </div>
    <span class="badge large ${ok ? "good" : "bad"}">${verdict}</span>
  </header>`;
}

const OVERVIEW_HEADINGS = headings(
  "Failure",
  "Verdict",
  number("Write gap"),
  number("Lost"),
  styled("wide", "Promoted"),
  number("Whole after"),
);

function overview({ scenarios }: DrillSuite): Html {
  const rows = scenarios.map((each) => {
    const name = each.runs.length > 0 ? html`<a href="#${each.id}">${each.title}</a>` : html`${each.title}`;
    const why = each.failed ?? each.skipped ?? unjudgedLoss(each);
    const promoted = [...new Set(each.runs.flatMap((run) => run.promoted))].join(", ");
    return row(
      html`${name}${why === null ? null : html`<small>${why}</small>`}`,
      badge(each),
      number(medianOf("writeGapMs", each.summary) ?? "–"),
      number(medianOf("lost", each.summary) ?? "–"),
      styled("wide", promoted || "–"),
      number(medianOf("backMs", each.summary) ?? "–"),
    );
  });
  return html`<section class="card">
    <div class="top"><h2>Overview</h2></div>
    ${scenarios.some((each) => each.runs.length > 1) ? html`<p class="soft">Figures are medians.</p>` : null}
    ${table(OVERVIEW_HEADINGS, rows)}
  </section>`;
}

/** A passed drill with lost writes must say why that is no failure. */
function unjudgedLoss({ runs }: ScenarioResult): string | null {
  const checks = runs.filter((run) => run.writes.lost !== 0).flatMap((run) => run.checks);
  const told = checks.find((check) => check.id === "lostWrites" && check.ok === null);
  return told === undefined ? null : `lost writes are ${told.expected}`;
}

function section(result: ScenarioResult, told: Told, several: boolean): Html {
  const [first, ...others] = result.runs;
  return html`<section class="card" id="${result.id}">
    <div class="top">
      <div>
        <p class="over"><code>${result.id}</code></p>
        <h2>${result.title}</h2>
      </div>
      ${several ? badge(result) : null}
    </div>
    <p>${result.shows}</p>
    ${result.failed === null ? null : html`<p class="note">${result.failed}</p>`}
    ${result.runs.length > 1 ? medians(result) : null} ${first === undefined ? null : runReport(told, first)}
    ${others.map(
      (run, at) =>
        html`<details>
          <summary>Run ${at + 2} of ${result.runs.length}</summary>
          ${runReport(told, run)}
        </details>`,
    )}
  </section>`;
}

function medians({ summary, runs }: ScenarioResult): Html {
  const rows = rangeRows(summary).map(({ name, amounts }) => row(name, ...amounts.map(number)));
  return html`<h3>${runs.length} runs</h3>
    ${table(headings("", number("Median"), number("Least"), number("Most")), rows)}`;
}

function badge({ ok, skipped }: ScenarioResult): Html {
  if (ok === null && skipped !== null) return html`<span class="badge">skipped</span>`;
  return ok ? html`<span class="badge good">passed</span>` : html`<span class="badge bad">failed</span>`;
}
