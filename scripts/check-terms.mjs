// Rejects non-standard terms in code, so that names, comments and messages stay readable (see CONTRIBUTING.md).
//
// Usage: node scripts/check-terms.mjs
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";

const self = fileURLToPath(import.meta.url);
const root = join(self, "..", "..");

const CHECKED_DIRS = ["src", "test", "bench", "scripts", "assets", "chart"];
const CHECKED_FILES = ["Makefile", "Dockerfile", "vedette.yaml", "ARCHITECTURE.md", "CONTRIBUTING.md"];

/** Each banned term, as a regular expression over lowercase words, and what to write instead. */
const BANNED_TERMS = [
  ["stewards?", "supervisor"],
  ["companions?", "auxiliary service"],
  ["somebody|anybody|everybody|whoever", "the actor's name, such as the client or another user"],
  ["anew", "restart, reload or regenerate"],
  ["by now|for now", "currently or temporarily"],
  ["cut short", "interrupted"],
  ["in force", "effective"],
  ["(?:new|old) way|way of before", "the new or previous settings"],
  ["(?:shut|kept) out", "blocked"],
  ["mend(?:s|ed)?", "repair"],
  ["strangers?", "unauthenticated client or foreign listener"],
  ["rivals?|heirs?", "stale master or failover candidate"],
  ["judg(?:e|es|ed|ing|ement)", "check or evaluate"],
  ["rehears\\w+|practis\\w+", "dry run or drill"],
  ["newborn", "bootstrap"],
  ["patience", "timeout"],
].map(([terms, replacement]) => ({ pattern: new RegExp(`\\b(?:${terms})\\b`), replacement }));

/** Splits camelCase, snake_case and kebab-case, so that identifiers are checked like prose. */
function toLowercaseWords(line) {
  return line.replaceAll(/(?<=[a-z])(?=[A-Z])|[_-]/g, " ").toLowerCase();
}

function findBannedTerms(file) {
  return readFileSync(file, "utf8")
    .split("\n")
    .map(toLowercaseWords)
    .flatMap((words, index) =>
      BANNED_TERMS.flatMap(({ pattern, replacement }) => {
        const term = pattern.exec(words)?.[0];
        return term ? [`${relative(root, file)}:${index + 1}: replace "${term}" with ${replacement}`] : [];
      }),
    );
}

const problems = [
  ...CHECKED_DIRS.flatMap((dir) =>
    readdirSync(join(root, dir), { recursive: true }).map((name) => join(dir, name)),
  ),
  ...CHECKED_FILES,
]
  .map((path) => join(root, path))
  .filter((file) => file !== self && statSync(file).isFile())
  .flatMap(findBannedTerms);
for (const problem of problems) console.error(problem);
process.exitCode = problems.length === 0 ? 0 : 1;
