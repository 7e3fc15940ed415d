import { html } from "hono/html";
import { getProgramName } from "../base/program-name.ts";
import { renderRemedyPart, toRemedy, type Advice } from "../base/remedy.ts";
import type { Html } from "../html/html.ts";

/** Renders advice with each command and setting in its own `code` element, which one click selects. */
export function renderRemedy(advice: Advice): Html {
  const spans = toRemedy(advice).map((part) => renderRemedyPart(part, getProgramName()));
  return html`${spans.map(({ kind, text }) =>
    kind === "prose" ? renderInlineCode(text) : html`<code>${text}</code>`,
  )}`;
}

/**
 * Renders a message whose code spans are in backticks.
 * @param renderProse renders the text between the code spans
 */
export function renderInlineCode(text: string, renderProse = (prose: string): Html | string => prose): Html {
  return html`${text
    .split(/`([^`]+)`/)
    .map((part, index) => (index % 2 === 0 ? renderProse(part) : html`<code>${part}</code>`))}`;
}
