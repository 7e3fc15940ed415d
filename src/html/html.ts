import { readFileSync } from "node:fs";
import { tryGetContext } from "hono/context-storage";
import { html, raw } from "hono/html";
import { getProgramName } from "../base/program-name.ts";
import { resolvePackageFile } from "../runtimes/control-plane/package-files.ts";

/** An HTML fragment that is safe to insert into a page. Only `html` templates create one. */
export type Html = ReturnType<typeof html>;

/**
 * Renders a tile with a value and a label below it.
 * @param style extra CSS classes with a leading space; " bad" marks a problem
 * @param isName uses a smaller font, for a long text value
 */
export function renderTile(value: string, label: string, style = "", isName = false): Html {
  return html`<div class="tile${style}">
    <b class="${isName ? "name" : ""}">${value}</b><span>${label}</span>
  </div>`;
}

/** The content of a table cell. */
type CellContent = string | number | Html;

/** The content of a table cell together with the cell's CSS class. */
class StyledCell {
  constructor(
    readonly style: string,
    readonly content: CellContent,
  ) {}
}

/** Creates a table cell with the given CSS class. */
export const createStyledCell = (style: string, content: CellContent) => new StyledCell(style, content);
/** Creates a right-aligned table cell for a number. */
export const createNumberCell = (content: CellContent) => createStyledCell("number", content);

/** Renders a table row of data cells. */
export function renderTableRow(...cells: readonly (CellContent | StyledCell)[]): Html {
  const renderCell = (cell: CellContent | StyledCell) =>
    cell instanceof StyledCell
      ? html`<td class="${cell.style}">${cell.content}</td>`
      : html`<td>${cell}</td>`;
  return html`<tr>
    ${cells.map(renderCell)}
  </tr>`;
}

/** Renders a table row of header cells. */
export function renderHeaderRow(...cells: readonly (CellContent | StyledCell)[]): Html {
  const renderCell = (cell: CellContent | StyledCell) =>
    cell instanceof StyledCell
      ? html`<th class="${cell.style}">${cell.content}</th>`
      : html`<th>${cell}</th>`;
  return html`<tr>
    ${cells.map(renderCell)}
  </tr>`;
}

/** Renders an HTML table that scrolls horizontally if it is too wide. */
export function renderHtmlTable(...rows: readonly (Html | Html[])[]): Html {
  return html`<div class="scroll">
    <table>
      ${rows}
    </table>
  </div>`;
}

/**
 * Renders a table of events whose rows start with a timestamp. On a phone, the cells of a row are stacked.
 */
export function renderEventTable(rows: readonly Html[]): Html {
  return html`<div class="scroll">
    <table class="events">
      ${rows}
    </table>
  </div>`;
}

/** Returns the stylesheet that the console and the standalone reports share. */
export function readBaseCss(): string {
  return readFileSync(resolvePackageFile("assets/base.css"), "utf8");
}

/**
 * Renders a self-contained HTML document to save, print or send. It has no scripts and loads no external
 * fonts or images.
 */
export async function renderStandalonePage(title: string, body: Html, footer: string): Promise<string> {
  const page = html`<!doctype html>
    <html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta name="viewport" content="width=device-width, initial-scale=1" />
        <meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'" />
        <title>${title}</title>
        ${raw(`<style>${readBaseCss()}</style>`)}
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

/** The parts of the console's layout that depend on the request. */
interface ConsoleFrame {
  cluster: string;
  /** The bar with the navigation, or null on a page without one. */
  masthead: Html | null;
}

declare module "hono" {
  interface ContextVariableMap {
    /** Set by the console's middleware, so that every page has the same frame. */
    frame?: ConsoleFrame;
  }
}

/**
 * Renders the HTML document of a console page, in the frame of the current request.
 * @param body the content below the navigation, including the `<main>` element
 * @param head additional `<head>` content for this page
 */
export function renderHtmlDocument(title: string, body: Html, head: Html | null = null): Html {
  const frame = tryGetContext()?.get("frame");
  return html`<!doctype html>
    <html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta name="viewport" content="width=device-width" />
        <title>${[title, frame?.cluster, "Vedette"].filter(Boolean).join(" · ")}</title>
        <link rel="stylesheet" href="/style.css" />
        ${head}
      </head>
      <body>
        ${frame?.masthead} ${body}
      </body>
    </html>`;
}

/**
 * The script that keeps the `#now` element current, and shows the `#lost` element while the console does not
 * respond.
 */
export const LIVE_UPDATE_SCRIPT_TAG: Html = html`<script src="/live.js" defer></script>`;

/** Renders the notice that a page shows while the console does not respond. */
export const renderStaleNotice = (program = getProgramName()): Html =>
  html`<p id="lost" role="status" hidden>
    This page is stale: the console is not responding. Run <code>${program} status</code> to check the
    cluster.
  </p>`;

/** Renders a console page for a form or a message, whose content does not change. Such a page may need no login. */
export function renderStaticConsolePage(title: string, content: Html, head: Html | null = null): Html {
  return renderHtmlDocument(
    title,
    html`<main class="plain-page">
        <h1>${title}</h1>
        ${content}
      </main>
      ${renderStaleNotice("vedette")}`,
    html`${LIVE_UPDATE_SCRIPT_TAG}${head}`,
  );
}
