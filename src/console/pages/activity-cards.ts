import { html } from "hono/html";
import type { ActivityReport } from "../../cluster/resources/node-activity-report.ts";
import { buildActivitySections } from "../../features/resource-usage/activity/activity-tables.ts";
import { createNumberCell, renderHeaderRow, renderTableRow, type Html } from "../../html/html.ts";
import { renderCard, renderDataTable } from "./components.ts";

/** Renders the cards "Main thread" and "Connections". */
export function renderActivityCards(report: ActivityReport): Html {
  const cards = buildActivitySections(report).map(({ id, title, summary, columns, rows, notes }) => {
    const toCell = (text: string, index: number) =>
      columns[index]?.isNumber ? createNumberCell(text) : text;
    const header = renderHeaderRow(...columns.map((column, index) => toCell(column.title, index)));
    const tableRows = rows.map((row) => renderTableRow(...row.map(toCell)));
    return renderCard(
      id,
      title,
      html`<p>${summary}.</p>
        ${rows.length === 0 ? null : renderDataTable(title, header, tableRows)}
        ${notes.map((note) => html`<p class="soft">${note}</p>`)}`,
    );
  });
  return html`${cards}`;
}
