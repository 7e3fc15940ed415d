import { html } from "hono/html";
import { formatBytes } from "../../base/units.ts";
import { shortenName } from "../../base/untrusted-names.ts";
import { formatCount } from "../../cluster/resources/memory-culprits.ts";
import {
  describeCensus,
  describeMemoryUsage,
  formatGrowth,
  formatShare,
  listMemoryParts,
  type MemoryReport,
} from "../../features/resource-usage/memory/memory-report.ts";
import type { TopReport } from "../../features/resource-usage/top-report.ts";
import { createNumberCell, renderHeaderRow, renderTableRow, type Html } from "../../html/html.ts";
import { renderInlineCode, renderRemedy } from "../remedy-html.ts";
import { renderActivityCards } from "./activity-cards.ts";
import { buildCensusChart } from "./census-chart.ts";
import { linkNodes, renderCard, renderDataTable, renderLoaded, type PageInput } from "./components.ts";
import { renderChart } from "./metrics-page.ts";

const capitalize = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);

/** Renders what `vedette top` shows, and the growth of the largest groups of keys. */
export function renderMemoryPage(input: PageInput): Html {
  const render = (top: TopReport) => {
    const { memory: report, activity, activityError } = top;
    const title = "Size at each key census";
    return html`<div class="columns" id="overview">
        ${renderSummaryCard(input, report)}
        ${renderChart({ title, description: "The largest groups of keys in the last week" }, buildCensusChart(top))}
      </div>
      ${renderGroupsCard(input, report)} ${renderLargeKeysCard(report)}
      ${activity === null ? html`<p class="note">Could not measure the load: ${activityError}.</p>` : renderActivityCards(activity)}`;
  };
  return html`<div class="heading"><h1>Memory and load</h1></div>
    ${renderLoaded("the usage", input.view.getTop(), render)}`;
}

function renderSummaryCard({ topology }: PageInput, report: MemoryReport): Html {
  const { master, cure } = report;
  const rows = (master === null ? [] : listMemoryParts(master)).map(({ label, bytes }) =>
    renderTableRow(
      capitalize(label),
      ...[formatBytes(bytes), formatShare(bytes, master?.usedBytes ?? 0)].map(createNumberCell),
    ),
  );
  const header = renderHeaderRow("Part", ...["Size", "Share"].map(createNumberCell));
  const usage = describeMemoryUsage(report);
  return renderCard(
    "memory",
    "Memory",
    html`<p>${master === null ? capitalize(usage) : linkNodes(topology, usage)}.</p>
      ${
        master === null || cure === null
          ? null
          : html`<p class="note">${renderInlineCode(master.cause)}.</p>
              <p><b>What to do:</b> ${renderRemedy(cure.remedy)}.</p>`
      }
      ${master === null ? null : renderDataTable("Parts of the memory", header, rows)}`,
  );
}

function renderGroupsCard({ view }: PageInput, report: MemoryReport): Html {
  const { groups, censusAdvice } = report;
  const rows = groups.map(({ pattern, database, type, keys, bytes, bytesWithoutTtl, growthBytes }) =>
    renderTableRow(
      html`<code>${pattern}</code>`,
      ...[formatBytes(bytes), formatGrowth(growthBytes), formatCount(keys)].map(createNumberCell),
      ...[formatShare(bytesWithoutTtl, bytes), database].map(createNumberCell),
      type,
    ),
  );
  const numbers = ["Size", "Growth", "Count", "No TTL", "DB"].map(createNumberCell);
  const census = capitalize(describeCensus(report, view.snapshot.observedAt));
  return renderCard(
    "groups",
    "Largest groups of keys",
    html`${
      censusAdvice === null
        ? html`<p class="soft">${census}.</p>`
        : html`<p class="note">${census}; ${renderRemedy(censusAdvice.remedy)}.</p>`
    }
    ${rows.length === 0 ? null : renderDataTable("Groups of keys", renderHeaderRow("Pattern", ...numbers, "Type"), rows)}`,
  );
}

function renderLargeKeysCard({ largeKeys }: MemoryReport): Html | null {
  if (largeKeys.length === 0) return null;
  const rows = largeKeys.map(({ name, database, type, bytes, hasTtl, growthBytes }) =>
    renderTableRow(
      html`<code>${shortenName(name)}</code>`,
      ...[formatBytes(bytes), formatGrowth(growthBytes), hasTtl ? "yes" : "no", database].map(
        createNumberCell,
      ),
      type,
    ),
  );
  const header = renderHeaderRow("Key", ...["Size", "Growth", "TTL", "DB"].map(createNumberCell), "Type");
  return renderCard("large-keys", "Largest keys", renderDataTable("Largest keys", header, rows));
}
