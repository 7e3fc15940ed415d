import { html } from "hono/html";
import { describeFailoverDetails, type FailoverRecord } from "./failover-history.ts";
import {
  getFailoverGapMs,
  describeWriteGaps,
  formatSpanDuration,
  findLongestGap,
  type WriteGap,
} from "./write-gaps.ts";
import { formatAvailability, type MonthlyReport } from "./monthly-report.ts";
import { createWallClockAxis } from "../../html/chart-axis.ts";
import { createWriteOutageSeries, renderRoleChart } from "./role-chart.ts";
import {
  renderEventTable,
  renderTableRow,
  renderStandalonePage,
  createStyledCell,
  renderTile,
  type Html,
} from "../../html/html.ts";
import { formatDateAndMinute } from "../../base/time-format.ts";

/** Renders the monthly availability report as a standalone HTML page to print or send. */
export function renderMonthlyReport(month: MonthlyReport): Promise<string> {
  const { cluster, span, coveredSpan, availability, gaps, roles } = month;
  const monthName = new Date(span.fromMs).toLocaleDateString("en-GB", { month: "long", year: "numeric" });
  const coversFullMonth = coveredSpan.fromMs <= span.fromMs && coveredSpan.toMs >= span.toMs;
  const series = [
    createWriteOutageSeries(gaps),
    ...[...roles].map(([node, stretches]) => ({ node, periods: stretches })),
  ];
  const failoverRows = month.failovers.map((failover) => renderFailoverRow(failover, gaps));
  const drillRows = month.drills.map(renderDrillRow);
  return renderStandalonePage(
    `${cluster}, ${monthName}`,
    html`<header>
        <div>
          <p class="over">Redis cluster, ${monthName}</p>
          <h1>${cluster}</h1>
          ${coversFullMonth || availability === null ? null : html`<p class="meta">Known from ${formatDateAndMinute(coveredSpan.fromMs)} to ${formatDateAndMinute(coveredSpan.toMs)}</p>`}
        </div>
        ${availability === null ? null : html`<span class="badge large">${formatAvailability(availability)} available</span>`}
      </header>
      ${
        availability === null
          ? html`<section class="card">
              <p>
                Nothing is known of the cluster in this month: its history begins later, or it did not run.
              </p>
            </section>`
          : html`<section class="card">
              ${renderSummaryTiles(month)}
              <p>${describeWriteGaps(gaps)}</p>
              <div class="scroll">
                ${renderRoleChart(series, createWallClockAxis(span.fromMs, span.toMs), [])}
              </div>
            </section>`
      }
      ${renderEventCard("Moves of the master", failoverRows)} ${renderEventCard("Drills", drillRows)}`,
    "Made by Vedette from the cluster's own history. Times in which it was stopped by name count for nothing. A gap was measured, or seen by Vedette's supervisor, which looks every two seconds: shorter ones that nobody measured are not in it.",
  );
}

function renderFailoverRow(failover: FailoverRecord, gaps: readonly WriteGap[]): Html {
  const ms = getOutageMs(failover, gaps);
  return renderTableRow(
    createStyledCell("when", formatDateAndMinute(failover.time)),
    html`${failover.kind}<small>${failover.from ?? "?"} → ${failover.to ?? "?"}</small>`,
    describeFailoverDetails(failover)[0]?.[1] ?? "",
    ms === null ? "–" : `no writes for ${formatSpanDuration({ fromMs: 0, toMs: ms })}`,
  );
}

function renderDrillRow({ time, summary, ok }: MonthlyReport["drills"][number]): Html {
  const badge = html`<span class="badge ${ok ? "good" : "bad"}">${ok ? "passed" : "failed"}</span>`;
  return renderTableRow(createStyledCell("when", formatDateAndMinute(time)), badge, summary);
}

/**
 * Returns the duration in ms of the entire write outage around a failover. The failover itself may be only
 * its last part.
 */
function getOutageMs(failover: FailoverRecord, gaps: readonly WriteGap[]): number | null {
  const outage = gaps.find(({ fromMs, toMs }) => fromMs <= failover.time && toMs >= failover.time);
  return outage === undefined ? getFailoverGapMs(failover) : outage.toMs - outage.fromMs;
}

function renderSummaryTiles({ gaps, failovers, drills, backups, lostWrites }: MonthlyReport): Html {
  const longestGap = findLongestGap(gaps);
  const unplanned = failovers.filter(({ kind }) => kind === "failover").length;
  const passed = drills.filter(({ ok }) => ok).length;
  return html`<div class="tiles">
    ${renderTile(longestGap === null ? "none" : formatSpanDuration(longestGap), "longest time without writes")}
    ${renderTile(`${unplanned}`, `failovers; planned moves of the master: ${failovers.length - unplanned}${lostWrites === 0 ? "" : `; writes dropped ${lostWrites} times`}`)}
    ${renderTile(drills.length === 0 ? "none" : `${passed} of ${drills.length}`, drills.length === 0 ? "drills were run" : "drills passed", passed < drills.length ? " bad" : "")}
    ${renderTile(backups.created === 0 ? "no" : `${backups.verified} of ${backups.created}`, backups.created === 0 ? "backup was made" : "backups loaded and found whole", backups.verified < backups.created || backups.created === 0 ? " bad" : "")}
  </div>`;
}

function renderEventCard(title: string, rows: readonly Html[]): Html | null {
  if (rows.length === 0) return null;
  return html`<section class="card">
    <h2>${title}</h2>
    ${renderEventTable(rows)}
  </section>`;
}
