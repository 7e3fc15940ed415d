// Builds the Markdown files in docs/ into a website. The files are written for a repository browser, so this
// configuration adapts their links and anchors.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { slug } from "github-slugger";
import { defineConfig } from "vitepress";

const siteDir = fileURLToPath(new URL("..", import.meta.url));
const repoDir = join(siteDir, "..");
const docsDir = join(repoDir, "docs");
/** The decision records are for contributors, so the site treats them like files outside docs/. */
const isInManual = (path) => !/^(?:\.\.|decisions)(?:\/|$)/.test(path);

const readPage = (page) => readFileSync(join(docsDir, page), "utf8");
const toIndexPage = (path) => path.replace(/(^|\/)README\.md(?=#|$)/, "$1index.md");

/** Creates the sidebar entry of a page. The entry of a README.md contains the other pages of its directory. */
function createSidebarItem(text, page) {
  const item = { text, link: `/${toIndexPage(page)}` };
  if (!page.endsWith("/README.md")) return item;
  const items = readdirSync(join(docsDir, dirname(page)))
    .filter((name) => name.endsWith(".md") && name !== "README.md")
    .map((name) => `${dirname(page)}/${name}`)
    .map((child) => createSidebarItem(/^# (.+)/m.exec(readPage(child))[1].replaceAll("`", ""), child))
    .toSorted((a, b) => a.text.localeCompare(b.text));
  return { ...item, items, collapsed: true };
}

/** Creates the sidebar from the headings and lists of docs/README.md. */
function createSidebar() {
  const [, ...sections] = readPage("README.md").split(/^## /m);
  return sections.map((section) => ({
    text: section.split("\n")[0],
    collapsed: false,
    items: [...section.matchAll(/^- \[(.+?)\]\((\w.*?)\)/gm)].map(([, text, page]) =>
      createSidebarItem(text, page),
    ),
  }));
}

/**
 * Points README.md links at the index pages. Replaces each link that leaves the manual with its text and the
 * file's path, because the site does not contain that file.
 *
 * @throws if a link that leaves the manual is dead; VitePress checks the other links
 */
function adaptLinks(tokens, pagePath, escapeHtml) {
  for (const [index, open] of tokens.entries()) {
    const href = open.type === "link_open" ? open.attrGet("href") : null;
    if (href === null || /^(?:[a-z]+:|#)/.test(href)) continue;
    const target = resolve(dirname(pagePath), href.split("#")[0]);
    if (isInManual(relative(docsDir, target))) {
      open.attrSet("href", toIndexPage(href));
      continue;
    }
    if (!existsSync(target)) throw new Error(`${pagePath} has a dead link: ${href}`);
    const close = tokens.slice(index).find(({ type }) => type === "link_close");
    const note = ` (<code>${escapeHtml(relative(repoDir, target))}</code> in the repository)`;
    Object.assign(open, { type: "html_inline", content: "" });
    Object.assign(close, { type: "html_inline", content: note });
  }
}

export default defineConfig({
  title: "Vedette",
  description: "Deploy, operate and test highly available Redis with Sentinel",
  srcDir: docsDir,
  srcExclude: ["decisions/**"],
  outDir: "dist",
  cacheDir: "node_modules/.cache",
  rewrites: toIndexPage,
  ignoreDeadLinks: "localhostLinks",
  markdown: {
    anchor: { slugify: (heading) => slug(heading) },
    attrs: { disable: true }, // braces are text, as in a repository browser
    config(md) {
      md.core.ruler.push("adapt-links", ({ tokens, env }) => {
        for (const { children } of tokens) adaptLinks(children ?? [], env.path, md.utils.escapeHtml);
      });
      // The highlighter has no PromQL grammar, and would warn about each block.
      md.core.ruler.push("plain-promql", ({ tokens }) => {
        for (const token of tokens) if (token.info === "promql") token.info = "text";
      });
      // Without v-pre, Vue would evaluate {{ }} in inline code.
      md.renderer.rules.code_inline = (tokens, index) =>
        `<code v-pre>${md.utils.escapeHtml(tokens[index].content)}</code>`;
    },
  },
  themeConfig: {
    search: { provider: "local", options: { detailedView: true } },
    sidebar: createSidebar(),
    outline: [2, 3],
  },
  vite: {
    build: { chunkSizeWarningLimit: 2_000 }, // kB; the search index is one chunk
    plugins: [
      {
        // The compiled pages import Vue, which is installed in site/ and cannot be found from docs/.
        name: "resolve-vue-from-site",
        enforce: "pre",
        resolveId(id, importer) {
          const isVueImport = /^vue(?:\/|$)/.test(id) && importer?.startsWith(docsDir);
          return isVueImport ? this.resolve(id, join(siteDir, "package.json")) : null;
        },
      },
    ],
  },
});
