import { posix } from "node:path";
import { describe, expect, it, test } from "vitest";
import { buildAlertRules } from "../src/render/monitoring/alert-rules.ts";
import { renderPrometheusRules } from "../src/render/monitoring/prometheus-config.ts";
import { ALERT_NAMES } from "../src/config/settings/alert-defaults.ts";
import { parseTopology } from "../src/config/load-topology.ts";
import { findInvocations } from "./commands-in-docs.ts";
import { parseMarkdownPage, type CodeSnippet } from "./markdown.ts";
import { repoFiles, readRepoFile } from "./repo-files.ts";

const RUNBOOK_DIR = "docs/runbooks";
const INCIDENTS = [
  "master-down",
  "no-quorum",
  "split-brain",
  "replica-not-syncing",
  "memory-full",
  "disk-full",
  "restore",
  "lost-sentinel",
  "rotate-secrets",
  "replace-a-host",
];
/** The sections of every runbook, in the order in which an on-call engineer needs them. */
const SECTIONS = ["Symptoms", "Look", "Decide", "Do", "Over"];

const runbookNames = repoFiles
  .filter((path) => posix.dirname(path) === RUNBOOK_DIR && path.endsWith(".md"))
  .map((path) => posix.basename(path, ".md"))
  .filter((name) => name !== "README");

const readRunbook = (name: string) => readRepoFile(`${RUNBOOK_DIR}/${name}.md`);

function parseMonitoredTopology(text: string) {
  const { topology } = parseTopology(text, "/x/vedette.yaml", "vedette.yaml");
  if (topology.monitoring === null) throw new Error("expected monitoring to be enabled by default");
  return { topology, monitoring: topology.monitoring };
}

/** Returns the text of each section of a page, keyed by its heading. */
function parseSections(page: string): Map<string, string> {
  const [, ...parts] = page.split(/^## /m);
  return new Map(
    parts.map((part) => {
      const end = part.indexOf("\n");
      return [part.slice(0, end), part.slice(end).trim()];
    }),
  );
}

const listShellBlocks = (section: string): CodeSnippet[] =>
  parseMarkdownPage(section).code.filter(({ language }) => language === "sh");

describe("runbooks", () => {
  it("has exactly one page for each alert and each incident", () => {
    expect([...runbookNames].sort()).toEqual([...ALERT_NAMES, ...INCIDENTS].sort());
  });

  it('links to every runbook from the index, which also has a "Common issues" section', () => {
    const { links, headings } = parseMarkdownPage(readRepoFile(`${RUNBOOK_DIR}/README.md`));
    expect(runbookNames.filter((name) => !links.includes(`${name}.md`))).toEqual([]);
    expect(headings.map(({ text }) => text)).toContain("Common issues");
  });

  it("links every alert to its runbook, including under a custom base URL", () => {
    const { topology, monitoring } = parseMonitoredTopology("");
    const listRunbookUrls = (text: string) =>
      [...text.matchAll(/runbook_url: (\S+)/g)].map(([, link]) => link);
    const pages = buildAlertRules(topology, monitoring).map(({ alert }) => `${RUNBOOK_DIR}/${alert}.md`);
    expect(listRunbookUrls(renderPrometheusRules(topology, monitoring))).toEqual(pages);
    expect(pages.filter((page) => !repoFiles.includes(page))).toEqual([]);
    const customUrl = parseMonitoredTopology("monitoring: { runbooks: https://wiki.example.com/redis/ }");
    expect(listRunbookUrls(renderPrometheusRules(customUrl.topology, customUrl.monitoring))).toContain(
      "https://wiki.example.com/redis/RedisNoMaster.md",
    );
  });

  test.each(runbookNames)("%s has one title and the required sections in order", (name) => {
    const { headings } = parseMarkdownPage(readRunbook(name));
    expect(headings.filter(({ level }) => level === 2).map(({ text }) => text)).toEqual(SECTIONS);
    const title = headings.filter(({ level }) => level === 1).map(({ text }) => text);
    expect(title).toHaveLength(1);
    if (!INCIDENTS.includes(name)) expect(title).toEqual([name]);
  });

  test.each(runbookNames)(
    "%s has symptoms, one diagnostic command, remediation commands and a resolution check",
    (name) => {
      const sections = parseSections(readRunbook(name));
      const getSection = (title: string) => sections.get(title) ?? "";
      const diagnosticBlocks = listShellBlocks(getSection("Look"));
      expect(diagnosticBlocks.map(({ text }) => text.split("\n").length)).toEqual([1]);
      expect(findInvocations("vedette", diagnosticBlocks)).toHaveLength(1);
      expect(findInvocations("vedette", listShellBlocks(getSection("Do"))).length).toBeGreaterThan(0);
      expect(getSection("Symptoms").length).toBeGreaterThan(80);
      expect(getSection("Over").length).toBeGreaterThan(40);
    },
  );

  test.each(runbookNames)("%s has commands for exactly the options in its Decide section", (name) => {
    const sections = parseSections(readRunbook(name));
    const collectLetters = (text: string, pattern: RegExp) =>
      new Set([...text.matchAll(pattern)].map(([, letter]) => letter));
    const decided = collectLetters(sections.get("Decide") ?? "", /\*\*([A-F])\*\*/g);
    const commands = (sections.get("Do") ?? "").matchAll(/#.*|\*\*[A-F]\*\*/g);
    const offered = collectLetters([...commands].join("\n"), /(?<![\w.])([A-F])(?![\w.])/g);
    expect(offered).toEqual(decided);
  });

  it("has no two runbooks with the same Symptoms or Decide section", () => {
    const sentences = runbookNames.flatMap((name) =>
      [...parseSections(readRunbook(name))]
        .filter(([title]) => title === "Symptoms" || title === "Decide")
        .map(([title, text]) => `${title} ${text}`),
    );
    expect(new Set(sentences).size).toBe(2 * runbookNames.length);
  });
});
