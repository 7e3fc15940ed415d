// Renders the installed documentation, so that an alert's runbook opens as a page. Imported on first use.
import { existsSync } from "node:fs";
import { join, posix } from "node:path";
import GithubSlugger from "github-slugger";
import { html, raw } from "hono/html";
import { Marked, type RendererObject, type Token } from "marked";
import { tryReadText } from "../base/file-reads.ts";
import { getProgramName } from "../base/program-name.ts";
import { LIVE_UPDATE_SCRIPT_TAG, renderHtmlDocument, renderStaleNotice, type Html } from "../html/html.ts";
import { getPackageDocsDir } from "../runtimes/control-plane/package-files.ts";

/** A page below `docs/`. The pattern allows no `..`. */
const DOC_PATH_PATTERN = /^(?:[\w-]+\/)*[\w-]+\.md$/;

/** Renders a page such as `runbooks/node-down.md`. Returns null if it is not installed. */
export function renderDocPage(path: string): Html | null {
  const markdown = DOC_PATH_PATTERN.test(path) ? tryReadText(join(getPackageDocsDir(), path)) : null;
  if (markdown === null) return null;
  const content = new Marked({ renderer: createRenderer(path), walkTokens: useProgramName }).parse(markdown, {
    async: false,
  });
  return renderHtmlDocument(
    /^# (.+)/m.exec(markdown)?.[1] ?? path,
    html`<main class="plain-page document">${raw(content)}</main>
      ${renderStaleNotice()}`,
    LIVE_UPDATE_SCRIPT_TAG,
  );
}

/** Starts the commands as in the user's shell, such as `./vedette`. */
function useProgramName(token: Token): void {
  if (token.type === "code" || token.type === "codespan")
    token.text = String(token.text).replaceAll(/^vedette(?= )/gm, () => getProgramName());
}

function createRenderer(path: string): RendererObject {
  const slugger = new GithubSlugger();
  return {
    html: () => "",
    image: () => "",
    heading({ depth, text, tokens }) {
      return `<h${depth} id="${slugger.slug(text)}">${this.parser.parseInline(tokens)}</h${depth}>`;
    },
    // A link to a page that is not installed becomes text. `false` selects the default rendering.
    link({ href, tokens }) {
      return isReachable(path, href) ? false : this.parser.parseInline(tokens);
    },
  };
}

function isReachable(from: string, href: string): boolean {
  if (/^(?:#|https?:\/\/)/.test(href)) return true;
  const target = posix.join(posix.dirname(from), href.replace(/#.*/, ""));
  return DOC_PATH_PATTERN.test(target) && existsSync(join(getPackageDocsDir(), target));
}
