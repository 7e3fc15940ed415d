import { html, raw } from "hono/html";
import { STYLE } from "./assets.ts";

/** A piece of HTML that is safe to put into a page: only `html` templates make one. */
export type Html = ReturnType<typeof html>;

/** A figure, and below it what it is. @param style " bad" where it is; `isName`: a long word */
export function tile(value: string, label: string, style = "", isName = false): Html {
  return html`<div class="tile${style}">
    <b class="${isName ? "name" : ""}">${value}</b><span>${label}</span>
  </div>`;
}

/** The content of a table cell. */
type Content = string | number | Html;

/** Content with the class of its cell. */
class Styled {
  constructor(
    readonly style: string,
    readonly content: Content,
  ) {}
}

export const styled = (style: string, content: Content) => new Styled(style, content);
export const number = (content: Content) => styled("number", content);

export function row(...cells: readonly (Content | Styled)[]): Html {
  const cell = (each: Content | Styled) =>
    each instanceof Styled ? html`<td class="${each.style}">${each.content}</td>` : html`<td>${each}</td>`;
  return html`<tr>
    ${cells.map(cell)}
  </tr>`;
}

export function headings(...cells: readonly (Content | Styled)[]): Html {
  const cell = (each: Content | Styled) =>
    each instanceof Styled ? html`<th class="${each.style}">${each.content}</th>` : html`<th>${each}</th>`;
  return html`<tr>
    ${cells.map(cell)}
  </tr>`;
}

/** Where it is too wide it is scrolled sideways. */
export function table(...rows: readonly (Html | Html[])[]): Html {
  return html`<div class="scroll">
    <table>
      ${rows}
    </table>
  </div>`;
}

/** One whose rows begin with a time. On a phone their cells are below each other. */
export function eventTable(rows: readonly Html[]): Html {
  return html`<div class="scroll">
    <table class="events">
      ${rows}
    </table>
  </div>`;
}

/** A page as one file that needs nothing else, to keep, print or send: no script, no font, no picture from elsewhere. */
export async function sheet(title: string, body: Html, footer: string): Promise<string> {
  const page = html`<!doctype html>
    <html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta name="viewport" content="width=device-width, initial-scale=1" />
        <meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'" />
        <title>${title}</title>
        ${raw(`<style>${STYLE}</style>`)}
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
export function htmlPage(title: string, body: Html, head: Html | null = null): Html {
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
export const FOLLOWS: Html = html`<script src="/live.js" defer></script>`;

/** A page that asks or tells something, and does not follow the cluster. */
export function plainPage(title: string, content: Html, head: Html | null = null): Html {
  return htmlPage(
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
