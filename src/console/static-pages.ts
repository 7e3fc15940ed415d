import { html } from "hono/html";
import { renderInlineCode } from "./remedy-html.ts";
import { formatBytes } from "../base/units.ts";
import { FINDINGS, isFindingCode } from "../cluster/finding-codes/finding-table.ts";
import type { KeyPrefixReport } from "../features/monitoring/key-sample.ts";
import {
  createNumberCell,
  renderHeaderRow,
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
    const cells = [`${Math.round((bytes / totalBytes) * 100)} %`, `about ${formatBytes(bytes)}`, keys];
    return renderTableRow(
      prefix === null ? "others" : html`<code>${prefix}*</code>`,
      ...cells.map(createNumberCell),
    );
  });
  const header = renderHeaderRow("Prefix", ...["Share", "Memory", "Keys"].map(createNumberCell));
  return renderStaticConsolePage(
    "Memory usage by key prefix",
    html` ${prefixes.length === 0 ? html`<p>There are no keys.</p>` : renderHtmlTable(header, rows)}
      <p class="soft">
        Keys are grouped by the prefix up to the first colon, based on a sample of ${sampled} keys from
        ${node}. Rare prefixes are not listed separately.
      </p>
      <p><a href="/metrics">Back to the metrics</a></p>`,
  );
}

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
