import { posix } from "node:path";
import { describe, expect, it, test } from "vitest";
import GithubSlugger from "github-slugger";
import { ALERT_RUNBOOKS } from "../src/render/monitoring/alert-runbooks.ts";
import { TEST_ALERT_NAME } from "../src/render/monitoring/alertmanager-config.ts";
import { renderPrometheusRules } from "../src/render/monitoring/prometheus-config.ts";
import { ALERT_NAMES } from "../src/config/settings/alert-defaults.ts";
import { parseTopology } from "../src/config/load-topology.ts";
import { findInvocations } from "./commands-in-docs.ts";
import { parseMarkdownPage } from "./markdown.ts";
import { repoFiles, readRepoFile } from "./repo-files.ts";

const RUNBOOK_DIR = "docs/runbooks";
const ALL_ALERTS = [...ALERT_NAMES, TEST_ALERT_NAME] as const;
/** The sections of every runbook, in the order in which an on-call engineer needs them. */
const SECTIONS = ["Diagnosis", "Mitigation", "Verification"];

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

/** Returns the text from the heading with this anchor to the next heading; without an anchor, the opening lines. */
function findLinkedText(page: string, anchor: string | undefined): string | undefined {
  const parts = page.split(/^#{2,} /m);
  if (anchor === undefined) return parts[0];
  const slugger = new GithubSlugger();
  return parts.slice(1).find((part) => slugger.slug(part.slice(0, part.indexOf("\n"))) === anchor);
}

describe("runbooks", () => {
  test.each(ALL_ALERTS)("%s leads to a page and a heading that name it", (alert) => {
    const [file, anchor] = ALERT_RUNBOOKS[alert].split("#");
    const page = readRepoFile(`${RUNBOOK_DIR}/${file}`);
    expect(findLinkedText(page, undefined)).toContain(`\`${alert}\``);
    expect(findLinkedText(page, anchor)).toContain(`\`${alert}\``);
  });

  test.each(runbookNames)("%s opens with exactly the alerts that lead to it", (name) => {
    const named = findLinkedText(readRunbook(name), undefined)?.match(/(?<=`)(?:Redis|Vedette)\w+(?=`)/g);
    const leading = ALL_ALERTS.filter((alert) => ALERT_RUNBOOKS[alert].startsWith(`${name}.md`));
    expect(new Set(named)).toEqual(new Set(leading));
  });

  it("links to every runbook from the index", () => {
    const { links } = parseMarkdownPage(readRepoFile(`${RUNBOOK_DIR}/README.md`));
    expect(runbookNames.filter((name) => !links.includes(`${name}.md`))).toEqual([]);
  });

  it.each([
    ["", "http://127.0.0.1:9092/user/runbooks/PATH"],
    ["monitoring: { runbooks: https://wiki.example.com/redis/ }", "https://wiki.example.com/redis/PATH"],
    ["monitoring: { prometheus: off }", "{{ $externalURL }}/alerts?search=NAME"],
  ])("gives every alert an absolute runbook URL with the configuration '%s'", (text, url) => {
    const { topology, monitoring } = parseMonitoredTopology(text);
    const matches = renderPrometheusRules(topology, monitoring).matchAll(/runbook_url: "?([^"\n]+)/g);
    expect([...matches].map(([, link]) => link)).toEqual(
      ALL_ALERTS.map((name) => url.replace("NAME", name).replace("PATH", ALERT_RUNBOOKS[name])),
    );
  });

  it.each(["docs/runbooks", "https://wiki.example.com/?page=redis", "https://example.com/{{"])(
    "rejects the base URL %s",
    (url) =>
      expect(() => parseMonitoredTopology(`monitoring: { runbooks: "${url}" }`)).toThrow(
        "monitoring.runbooks",
      ),
  );

  test.each(runbookNames)("%s has one title and the required sections in order", (name) => {
    const { headings } = parseMarkdownPage(readRunbook(name));
    expect(headings.filter(({ level }) => level === 2).map(({ text }) => text)).toEqual(SECTIONS);
    expect(headings.filter(({ level }) => level === 1)).toHaveLength(1);
  });

  test.each(runbookNames)("%s has a vedette command under Diagnosis", (name) => {
    const { code } = parseMarkdownPage(parseSections(readRunbook(name)).get("Diagnosis") ?? "");
    const shellBlocks = code.filter(({ language }) => language === "sh");
    expect(findInvocations("vedette", shellBlocks)).not.toEqual([]);
  });
});
