import { html } from "hono/html";
import type { DrillSuite, ScenarioResult } from "../drill-suite.ts";
import {
  renderHeaderRow,
  createNumberCell,
  renderTableRow,
  renderStandalonePage,
  createStyledCell,
  renderHtmlTable,
  type Html,
} from "../../../html/html.ts";
import { formatDateAndMinute } from "../../../base/time-format.ts";
import { renderDrillRunSection, type DrillEventDescriber } from "./drill-run-section.ts";
import { listMetricRangeRows, formatMetricMedian } from "../drill-metrics.ts";

/** Renders a standalone HTML drill report from the same result that `--json` prints. */
export function renderDrillReportPage(
  suite: DrillSuite,
  describeEvent: DrillEventDescriber,
  version: string,
): Promise<string> {
  const { cluster, scenarios } = suite;
  const hasManyScenarios = scenarios.length > 1;
  const shown = scenarios.filter((scenario) => scenario.runs.length > 0 || scenario.failed !== null);
  return renderStandalonePage(
    `${cluster}: drill report`,
    html`${renderHeader(suite)} ${hasManyScenarios ? renderOverview(suite) : null}
    ${shown.map((scenario) => renderScenario(scenario, describeEvent, hasManyScenarios))}`,
    `Made by Vedette ${version}. Times on the charts are seconds since the first fault.`,
  );
}

function renderHeader({ cluster, ok, startedAt, scenarios, sandbox, through, slo }: DrillSuite): Html {
  const ran = scenarios.filter((scenario) => scenario.ok !== null);
  const passed = ran.filter((scenario) => scenario.ok).length;
  const countText =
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
        ${countText}${formatDateAndMinute(startedAt)} · write gap at most ${slo.writeGapMs / 1_000} s, lost
        writes at most ${slo.lostWrites}
      </p>
    </div>
    <span class="badge large ${ok ? "good" : "bad"}">${verdict}</span>
  </header>`;
}

const OVERVIEW_HEADINGS = renderHeaderRow(
  "Failure",
  "Verdict",
  createNumberCell("Write gap"),
  createNumberCell("Lost"),
  createStyledCell("wide", "Promoted"),
  createNumberCell("Whole after"),
);

function renderOverview({ scenarios }: DrillSuite): Html {
  const rows = scenarios.map((scenario) => {
    const name =
      scenario.runs.length > 0
        ? html`<a href="#${scenario.id}">${scenario.title}</a>`
        : html`${scenario.title}`;
    const remark = scenario.failed ?? scenario.skipped ?? explainToleratedLoss(scenario);
    const promoted = [...new Set(scenario.runs.flatMap((run) => run.promoted))].join(", ");
    return renderTableRow(
      html`${name}${remark === null ? null : html`<small>${remark}</small>`}`,
      renderVerdictBadge(scenario),
      createNumberCell(formatMetricMedian("writeGapMs", scenario.summary) ?? "–"),
      createNumberCell(formatMetricMedian("lost", scenario.summary) ?? "–"),
      createStyledCell("wide", promoted || "–"),
      createNumberCell(formatMetricMedian("rejoinedMs", scenario.summary) ?? "–"),
    );
  });
  return html`<section class="card">
    <div class="top"><h2>Overview</h2></div>
    ${scenarios.some((scenario) => scenario.runs.length > 1) ? html`<p class="soft">Figures are medians.</p>` : null}
    ${renderHtmlTable(OVERVIEW_HEADINGS, rows)}
  </section>`;
}

/**
 * Returns an explanation if a scenario lost writes that its checks tolerate, so that a passed drill does not
 * hide the loss. Returns null otherwise.
 */
function explainToleratedLoss({ runs }: ScenarioResult): string | null {
  const checks = runs.filter((run) => run.writes.lost !== 0).flatMap((run) => run.checks);
  const skippedCheck = checks.find((check) => check.id === "lostWrites" && check.ok === null);
  return skippedCheck === undefined ? null : `lost writes are ${skippedCheck.expected}`;
}

function renderScenario(
  result: ScenarioResult,
  describeEvent: DrillEventDescriber,
  hasManyScenarios: boolean,
): Html {
  const [first, ...others] = result.runs;
  return html`<section class="card" id="${result.id}">
    <div class="top">
      <div>
        <p class="over"><code>${result.id}</code></p>
        <h2>${result.title}</h2>
      </div>
      ${hasManyScenarios ? renderVerdictBadge(result) : null}
    </div>
    <p>${result.description}</p>
    ${result.failed === null ? null : html`<p class="note">${result.failed}</p>`}
    ${result.runs.length > 1 ? renderRunStatistics(result) : null}
    ${first === undefined ? null : renderDrillRunSection(describeEvent, first)}
    ${others.map(
      (run, index) =>
        html`<details>
          <summary>Run ${index + 2} of ${result.runs.length}</summary>
          ${renderDrillRunSection(describeEvent, run)}
        </details>`,
    )}
  </section>`;
}

function renderRunStatistics({ summary, runs }: ScenarioResult): Html {
  const rows = listMetricRangeRows(summary).map(({ name, values }) =>
    renderTableRow(name, ...values.map(createNumberCell)),
  );
  return html`<h3>${runs.length} runs</h3>
    ${renderHtmlTable(renderHeaderRow("", createNumberCell("Median"), createNumberCell("Least"), createNumberCell("Most")), rows)}`;
}

function renderVerdictBadge({ ok, skipped }: ScenarioResult): Html {
  if (ok === null && skipped !== null) return html`<span class="badge">skipped</span>`;
  return ok ? html`<span class="badge good">passed</span>` : html`<span class="badge bad">failed</span>`;
}
