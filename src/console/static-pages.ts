import { html } from "hono/html";
import prettyBytes from "pretty-bytes";
import type { KeyPrefixReport } from "../features/monitoring/key-sample.ts";
import {
  createNumberCell,
  renderStaticConsolePage,
  renderTableRow,
  renderHtmlTable,
  type Html,
} from "../html/html.ts";

/** Console pages without live updates. */

/** Renders the page that shows memory usage by key prefix, estimated from a sample of keys. */
export function renderMemoryPage({ node, sampled, prefixes }: KeyPrefixReport): Html {
  const totalBytes = prefixes.reduce((sum, { bytes }) => sum + bytes, 0);
  const rows = prefixes.map(({ prefix, keys, bytes }) => {
    const cells = [
      `${Math.round((bytes / totalBytes) * 100)} %`,
      `about ${prettyBytes(bytes)}`,
      `${keys} keys`,
    ];
    return renderTableRow(
      prefix === null ? "others" : html`<code>${prefix}*</code>`,
      ...cells.map(createNumberCell),
    );
  });
  return html`<section class="card">
    <h1 class="title">Memory usage by key prefix</h1>
    ${prefixes.length === 0 ? html`<p>There are no keys.</p>` : null} ${renderHtmlTable(rows)}
    <p class="soft">
      Keys are grouped by the prefix up to the first colon, based on a sample of ${sampled} keys from ${node}.
      Rare prefixes are not listed separately. <code>vedette metrics --prefixes</code> shows the same data.
    </p>
    <p><a href="/metrics">Back to the metrics</a></p>
  </section>`;
}

/**
 * Renders the help page that explains a finding and its remediation. Returns null for an unknown code.
 * @param markdown the content of `docs/reference/findings.md`
 */
export function renderFindingHelpPage(markdown: string, code: string): Html | null {
  if (!/^[A-Z_]+$/.test(code)) return null;
  const [, section] = markdown.split(`\n### ${code}\n`);
  const text = section?.split(/\n##/)[0]?.trim();
  return text === undefined
    ? null
    : renderStaticConsolePage(code, html`${text.split(/\n{2,}/).map(renderParagraph)}`);
}

function renderParagraph(text: string): Html {
  const plain = text.replaceAll(/\[([^\]]+)\]\([^)]*\)/g, "$1").replace(/^_(\w+)_/, "$1");
  return html`<p>
    ${plain.split("`").map((part, index) => (index % 2 === 0 ? part : html`<code>${part}</code>`))}
  </p>`;
}
