import { posix } from "node:path";
import prettyMs from "pretty-ms";
import { describe, expect, it, test } from "vitest";
import { TEST_ALERT_NAME } from "../src/render/monitoring/alertmanager-config.ts";
import { renderPrometheusRules } from "../src/render/monitoring/prometheus-config.ts";
import { ALERT_DEFAULTS, ALERT_NAMES } from "../src/config/settings/alert-defaults.ts";
import { parseTopology } from "../src/config/load-topology.ts";
import { findInvocations } from "./commands-in-docs.ts";
import { parseMarkdownPage } from "./markdown.ts";
import { repoFiles, readRepoFile } from "./repo-files.ts";

const RUNBOOK_DIR = "docs/runbooks";
const INCIDENTS = [
  "master-down",
  "no-quorum",
  "split-brain",
  "replica-not-syncing",
  "memory-full",
  "overload",
  "disk-full",
  "missing-disk",
  "restore",
  "lost-sentinel",
  "rotate-secrets",
  "replace-a-host",
];
/** The sections of every runbook, in the order in which an on-call engineer needs them. */
const SECTIONS = ["Meaning", "Impact", "Diagnosis", "Mitigation", "Verification"];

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

describe("runbooks", () => {
  it("has exactly one page for each alert and each incident", () => {
    expect([...runbookNames].sort()).toEqual([...ALERT_NAMES, TEST_ALERT_NAME, ...INCIDENTS].sort());
  });

  it("links to every runbook from the index", () => {
    const { links } = parseMarkdownPage(readRepoFile(`${RUNBOOK_DIR}/README.md`));
    expect(runbookNames.filter((name) => !links.includes(`${name}.md`))).toEqual([]);
  });

  it.each([
    ["", "http://127.0.0.1:9092/user/runbooks/NAME.md"],
    ["monitoring: { runbooks: https://wiki.example.com/redis/ }", "https://wiki.example.com/redis/NAME.md"],
    ["monitoring: { prometheus: off }", "{{ $externalURL }}/alerts?search=NAME"],
  ])("gives every alert an absolute runbook URL with the configuration '%s'", (text, url) => {
    const { topology, monitoring } = parseMonitoredTopology(text);
    const matches = renderPrometheusRules(topology, monitoring).matchAll(/runbook_url: "?([^"\n]+)/g);
    expect([...matches].map(([, link]) => link)).toEqual(
      [...ALERT_NAMES, TEST_ALERT_NAME].map((name) => url.replace("NAME", name)),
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
    const title = headings.filter(({ level }) => level === 1).map(({ text }) => text);
    expect(title).toHaveLength(1);
    if (!INCIDENTS.includes(name)) expect(title).toEqual([name]);
  });

  test.each(runbookNames)("%s has a vedette command under Diagnosis", (name) => {
    const { code } = parseMarkdownPage(parseSections(readRunbook(name)).get("Diagnosis") ?? "");
    const shellBlocks = code.filter(({ language }) => language === "sh");
    expect(findInvocations("vedette", shellBlocks)).not.toEqual([]);
  });

  test.each(ALERT_NAMES)("%s states the alert's default severity and delay", (name) => {
    const { severity, forMs } = ALERT_DEFAULTS[name];
    const delay = forMs === 0 ? "immediately" : `after ${prettyMs(forMs, { verbose: true })}`;
    expect(readRunbook(name)).toContain(`Severity: ${severity}. Fires ${delay}.`);
  });
});
