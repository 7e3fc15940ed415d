import { html } from "hono/html";
import prettyBytes from "pretty-bytes";
import type { Prefixes } from "../operations/examine/key-sample.ts";
import { number, plainPage, row, table, type Html } from "./html.ts";

/** The pages that do not follow the cluster. */

/** Which keys take the memory, as a sample tells. */
export function memory({ node, sampled, prefixes }: Prefixes): Html {
  const all = prefixes.reduce((sum, { bytes }) => sum + bytes, 0);
  const rows = prefixes.map(({ prefix, keys, bytes }) => {
    const figures = [`${Math.round((bytes / all) * 100)} %`, `about ${prettyBytes(bytes)}`, `${keys} keys`];
    return row(prefix === null ? "others" : html`<code>${prefix}*</code>`, ...figures.map(number));
  });
  return html`<section class="card">
    <h1 class="title">What takes the memory</h1>
    ${prefixes.length === 0 ? html`<p>There are no keys.</p>` : null} ${table(rows)}
    <p class="soft">
      By how names begin, up to the first colon, from a sample of ${sampled} keys of ${node}. Beginnings that
      few keys share are not named. <code>vedette metrics --prefixes</code> tells the same.
    </p>
    <p><a href="/figures">Back to the figures</a></p>
  </section>`;
}

/** The page on what a finding means, and what to do; null for a code that is no finding. @param all docs/findings.md */
export function findingPage(all: string, code: string): Html | null {
  if (!/^[A-Z_]+$/.test(code)) return null;
  const [, section] = all.split(`\n### ${code}\n`);
  const text = section?.split(/\n##/)[0]?.trim();
  return text === undefined ? null : plainPage(code, html`${text.split(/\n{2,}/).map(paragraph)}`);
}

function paragraph(text: string): Html {
  const plain = text.replaceAll(/\[([^\]]+)\]\([^)]*\)/g, "$1").replace(/^_(\w+)_/, "$1");
  return html`<p>
    ${plain.split("`").map((part, at) => (at % 2 === 0 ? part : html`<code>${part}</code>`))}
  </p>`;
}
