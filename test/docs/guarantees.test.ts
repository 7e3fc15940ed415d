import { posix } from "node:path";
import { marked, type Token, type Tokens } from "marked";
import { expect, it } from "vitest";
import { RULES } from "../faults/checker/write-rules.ts";
import { readRepoFile, repoFiles } from "../repo-files.ts";

const PAGE = "docs/concepts/guarantees.md";
const EVIDENCE = "test/guarantees.md";

/** Returns the tokens below each heading of the level `depth`, up to the next such heading. */
function splitSections(tokens: readonly Token[], depth: number): Map<string, Token[]> {
  const sections = new Map<string, Token[]>();
  let section: Token[] = [];
  for (const token of tokens) {
    if (token.type === "heading" && token.depth === depth) {
      section = [];
      sections.set(token.text, section);
    } else section.push(token);
  }
  return sections;
}

const readSections = (path: string) => splitSections(marked.lexer(readRepoFile(path)), 2);

/** Returns whether a test file contains `title`. In a parameterized title, `%s` stands for another string of that file. */
function hasTestTitle(source: string, title: string): boolean {
  if (source.includes(`"${title}"`)) return true;
  return [...source.matchAll(/"([^"\n]*)%s([^"\n]*)"/g)].some(
    ([, prefix = "", suffix = ""]) =>
      title.startsWith(prefix) &&
      title.endsWith(suffix) &&
      source.includes(`"${title.slice(prefix.length, title.length - suffix.length)}"`),
  );
}

/** Returns the problems of a cell that must name tests as `[LABEL](FILE "TITLE")`, or rules of the fault harness as code. */
function checkEvidence(cell: string): string[] {
  const tests = [...cell.matchAll(/\[[^\]]+\]\(([^ )]+)(?: "([^"]+)")?\)/g)];
  const ruleList = /\bRules? ([^;]+)/.exec(cell)?.[1] ?? "";
  const rules = [...ruleList.matchAll(/`([^`]+)`/g)].map(([, rule = ""]) => rule);
  if (tests.length + rules.length === 0) return [`no test or rule in "${cell}"`];
  return [
    ...rules.filter((rule) => !RULES.some((each) => each === rule)).map((rule) => `no rule ${rule}`),
    ...tests.flatMap(([, link = "", title]) => {
      const file = posix.join(posix.dirname(EVIDENCE), link);
      if (!file.endsWith(".test.ts") || !repoFiles.includes(file)) return [`no test file ${file}`];
      if (title === undefined) return [`no test title in the link to ${file}`];
      return hasTestTitle(readRepoFile(file), title) ? [] : [`no test "${title}" in ${file}`];
    }),
  ];
}

it("has a section of evidence for each failure in the guarantees, and for no other", () => {
  const failures = splitSections(readSections(PAGE).get("What each failure can lose") ?? [], 3);
  expect(failures.size).toBeGreaterThan(5);
  expect([...readSections(EVIDENCE).keys()]).toEqual([...failures.keys()]);
});

it.each([...readSections(EVIDENCE)])(
  "names an existing test or harness rule in every row of: %s",
  (_, tokens) => {
    const rows = tokens
      .filter((token): token is Tokens.Table => token.type === "table")
      .flatMap((table) => table.rows);
    expect(rows).not.toEqual([]);
    expect(rows.flatMap((row) => checkEvidence(row.at(-1)!.text))).toEqual([]);
  },
);

it.each([
  ["Obvious", "no test or rule"],
  ["Rules `lost-write` and `no-such`", "no rule no-such"],
  ["[a title](no-such.test.ts)", "no test file"],
  ["[switchover](integration/core/switchover.test.ts)", "no test title"],
  ['[switchover](integration/core/switchover.test.ts "promotes each node")', 'no test "promotes each node"'],
  [
    '[drill](integration/drills/drill.test.ts "produces the expected outcome for the no-such scenario")',
    'no test "produces',
  ],
])("rejects the evidence %s", (cell, problem) => {
  expect(checkEvidence(cell)).toEqual([expect.stringContaining(problem)]);
});
