import { html, raw } from "hono/html";
import { BASE_CSS } from "./assets.ts";

/** A piece of HTML that is safe to put into a page: only `html` templates make one. */
export type Html = ReturnType<typeof html>;

/** A figure, and below it what it is. @param style " bad" where it is; `isName`: a long word */
export function renderTile(value: string, label: string, style = "", isName = false): Html {
  return html`<div class="tile${style}">
    <b class="${isName ? "name" : ""}">${value}</b><span>${label}</span>
  </div>`;
}

/** The content of a table cell. */
type CellContent = string | number | Html;

/** Content with the class of its cell. */
class StyledCell {
  constructor(
    readonly style: string,
    readonly content: CellContent,
  ) {}
}

export const createStyledCell = (style: string, content: CellContent) => new StyledCell(style, content);
export const createNumberCell = (content: CellContent) => createStyledCell("number", content);

export function renderTableRow(...cells: readonly (CellContent | StyledCell)[]): Html {
  const renderCell = (cell: CellContent | StyledCell) =>
    cell instanceof StyledCell
      ? html`<td class="${cell.style}">${cell.content}</td>`
      : html`<td>${cell}</td>`;
  return html`<tr>
    ${cells.map(renderCell)}
  </tr>`;
}

export function renderHeaderRow(...cells: readonly (CellContent | StyledCell)[]): Html {
  const renderCell = (cell: CellContent | StyledCell) =>
    cell instanceof StyledCell
      ? html`<th class="${cell.style}">${cell.content}</th>`
      : html`<th>${cell}</th>`;
  return html`<tr>
    ${cells.map(renderCell)}
  </tr>`;
}

/** Where it is too wide it is scrolled sideways. */
export function renderHtmlTable(...rows: readonly (Html | Html[])[]): Html {
  return html`<div class="scroll">
    <table>
      ${rows}
    </table>
  </div>`;
}

/** One whose rows begin with a time. On a phone their cells are below each other. */
export function renderEventTable(rows: readonly Html[]): Html {
  return html`<div class="scroll">
    <table class="events">
      ${rows}
    </table>
  </div>`;
}

/** A page as one file that needs nothing else, to keep, print or send: no script, no font, no picture from elsewhere. */
export async function renderStandalonePage(title: string, body: Html, footer: string): Promise<string> {
  const page = html`<!doctype html>
    <html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta name="viewport" content="width=device-width, initial-scale=1" />
        <meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'" />
        <title>${title}</title>
        ${raw(`<style>${BASE_CSS}</style>`)}
      </head>
      <body>
        <main>
          ${body}
          <footer>${footer}</footer>
        </main>
      </body>
    </html> `;
  return String(await page);
}

/** A page of the console. @param body with its element; `head`: what this page alone has there */
export function renderHtmlDocument(title: string, body: Html, head: Html | null = null): Html {
  return html`<!doctype html>
    <html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta name="viewport" content="width=device-width" />
        <title>${title}</title>
        <link rel="stylesheet" href="/style.css" />
        ${head}
      </head>
      ${body}
    </html>`;
}

/** Has a page follow what it shows: live.js puts news in the place of `now`. */
export const LIVE_UPDATE_SCRIPT_TAG: Html = html`<script src="/live.js" defer></script>`;

/** A page that asks or tells something, and does not follow the cluster. */
export function renderPlainPage(title: string, content: Html, head: Html | null = null): Html {
  return renderHtmlDocument(
    title,
    html`<body>
      <main class="plain-page">
        <h1 class="plain">${title}</h1>
        ${content}
        <p><a href="/">Back to the cluster</a></p>
      </main>
    </body>`,
    head,
  );
}
