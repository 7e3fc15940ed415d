import { html } from "hono/html";
import { renderInlineCode } from "./remedy-html.ts";
import { FINDINGS, isFindingCode } from "../cluster/finding-codes/finding-table.ts";
import { renderStaticConsolePage, type Html } from "../html/html.ts";

/** Console pages without live updates. */

/** Renders the help page that explains a finding and its remediation. Returns null for an unknown code. */
export function renderFindingHelpPage(code: string): Html | null {
  if (!isFindingCode(code)) return null;
  const { severities, meaning, action } = FINDINGS[code];
  const paragraphs = [`Severity: ${severities.join(" or ")}.`, meaning, `What to do: ${action}`];
  return renderStaticConsolePage(code, html`${paragraphs.map(renderParagraph)}`);
}

function renderParagraph(text: string): Html {
  return html`<p>${renderInlineCode(text)}</p>`;
}
