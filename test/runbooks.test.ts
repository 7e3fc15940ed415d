import { posix } from "node:path";
import { describe, expect, it, test } from "vitest";
import { alertRules } from "../src/render/alert-rules.ts";
import { renderRules } from "../src/render/prometheus.ts";
import { ALERT_NAMES } from "../src/topology/alerts.ts";
import { parseTopology } from "../src/topology/load.ts";
import { callsOf } from "./commands-in-docs.ts";
import { readPage, type Code } from "./markdown.ts";
import { files, read } from "./repository.ts";

const HOME = "docs/runbooks";
const INCIDENTS = [
  "master-down",
  "no-quorum",
  "two-masters",
  "replica-will-not-sync",
  "memory-full",
  "disk-full",
  "restore",
  "lost-sentinel",
  "rotate-secrets",
  "replace-a-machine",
];
/** The sections of the pages for a person at 3 a.m., in the order in which they are needed. */
const SECTIONS = ["Symptoms", "Look", "Decide", "Do", "Over"];

const names = files
  .filter((path) => posix.dirname(path) === HOME && path.endsWith(".md"))
  .map((path) => posix.basename(path, ".md"))
  .filter((name) => name !== "README");

const pageOf = (name: string) => read(`${HOME}/${name}.md`);

function monitoringOf(text: string) {
  const { topology } = parseTopology(text, "/x/vedette.yaml", "vedette.yaml");
  if (topology.monitoring === null) throw new Error("monitoring is on by default");
  return { topology, monitoring: topology.monitoring };
}

/** The text of each section, by its heading. */
function sectionsOf(page: string): Map<string, string> {
  const [, ...parts] = page.split(/^## /m);
  return new Map(
    parts.map((part) => {
      const end = part.indexOf("\n");
      return [part.slice(0, end), part.slice(end).trim()];
    }),
  );
}

const blocksOf = (section: string): Code[] =>
  readPage(section).code.filter(({ language }) => language === "sh");

describe("runbooks", () => {
  it("there is a page for each alert and each incident, and for nothing else", () => {
    expect([...names].sort()).toEqual([...ALERT_NAMES, ...INCIDENTS].sort());
  });

  it("the index leads to each of them, and to where the usual troubles go", () => {
    const { links, headings } = readPage(read(`${HOME}/README.md`));
    expect(names.filter((name) => !links.includes(`${name}.md`))).toEqual([]);
    expect(headings.map(({ text }) => text)).toContain("Common issues");
  });

  it("every alert links to its page, also where the pages are published", () => {
    const { topology, monitoring } = monitoringOf("");
    const linked = (text: string) => [...text.matchAll(/runbook_url: (\S+)/g)].map(([, link]) => link);
    const pages = alertRules(topology, monitoring).map(({ alert }) => `${HOME}/${alert}.md`);
    expect(linked(renderRules(topology, monitoring))).toEqual(pages);
    expect(pages.filter((page) => !files.includes(page))).toEqual([]);
    const elsewhere = monitoringOf("monitoring: { runbooks: https://wiki.example.com/redis/ }");
    expect(linked(renderRules(elsewhere.topology, elsewhere.monitoring))).toContain(
      "https://wiki.example.com/redis/RedisNoMaster.md",
    );
  });

  test.each(names)("%s has what is needed, in its order", (name) => {
    const { headings } = readPage(pageOf(name));
    expect(headings.filter(({ level }) => level === 2).map(({ text }) => text)).toEqual(SECTIONS);
    const title = headings.filter(({ level }) => level === 1).map(({ text }) => text);
    expect(title).toHaveLength(1);
    if (!INCIDENTS.includes(name)) expect(title).toEqual([name]);
  });

  test.each(names)("%s has one command to look, some to type, and says when it is over", (name) => {
    const sections = sectionsOf(pageOf(name));
    const section = (title: string) => sections.get(title) ?? "";
    const look = blocksOf(section("Look"));
    expect(look.map(({ text }) => text.split("\n").length)).toEqual([1]);
    expect(callsOf("vedette", look)).toHaveLength(1);
    expect(callsOf("vedette", blocksOf(section("Do"))).length).toBeGreaterThan(0);
    expect(section("Symptoms").length).toBeGreaterThan(80);
    expect(section("Over").length).toBeGreaterThan(40);
  });

  test.each(names)("%s decides between what it has commands for", (name) => {
    const sections = sectionsOf(pageOf(name));
    const lettersOf = (text: string, pattern: RegExp) =>
      new Set([...text.matchAll(pattern)].map(([, letter]) => letter));
    const decided = lettersOf(sections.get("Decide") ?? "", /\*\*([A-F])\*\*/g);
    const commands = (sections.get("Do") ?? "").matchAll(/#.*|\*\*[A-F]\*\*/g);
    const offered = lettersOf([...commands].join("\n"), /(?<![\w.])([A-F])(?![\w.])/g);
    expect(offered).toEqual(decided);
  });

  it("no two say the same", () => {
    const sentences = names.flatMap((name) =>
      [...sectionsOf(pageOf(name))]
        .filter(([title]) => title === "Symptoms" || title === "Decide")
        .map(([title, text]) => `${title} ${text}`),
    );
    expect(new Set(sentences).size).toBe(2 * names.length);
  });
});
