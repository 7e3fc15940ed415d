// Rejects non-standard and retired terms in code and documentation (see CONTRIBUTING.md and docs/concepts/glossary.md).
//
// Usage: node scripts/check-terms.mjs [FILE...]
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";

const self = fileURLToPath(import.meta.url);
const root = join(self, "..", "..");

const CHECKED_DIRS = ["src", "test", "bench", "scripts", "assets", "chart", "docs"];
const CHECKED_FILES = [
  "Makefile",
  "Dockerfile",
  "vedette.yaml",
  ...readdirSync(root).filter((name) => name.endsWith(".md")),
];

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
  ["(?:kept|preserved) (?:files|sets?|aof sets?)|saved backlogs?", "safety copy or set-aside data"],
  ["(?:point in time|pitr) archives?", "AOF archive"],
].map(compileTerm);

/** Terms that are banned only in documents. Identifiers and file names may still contain them. */
const BANNED_DOCUMENT_TERMS = [
  ["backup (?:locations?|repositor(?:y|ies))", "backup store"],
  ["outside replicas?", "foreign replica"],
].map(compileTerm);

/** Compiles a term so that it also matches if it continues on the next line. */
function compileTerm([terms, replacement]) {
  return { pattern: new RegExp(`\\b(?:${terms.replaceAll(" ", "(?: |\\n *)")})\\b`, "g"), replacement };
}

/** Splits camelCase, snake_case and kebab-case, so that identifiers are checked like prose. */
function toLowercaseWords(text) {
  return text.replaceAll(/(?<=[a-z])(?=[A-Z])|[_-]/g, " ").toLowerCase();
}

function findBannedTerms(file) {
  const words = toLowercaseWords(readFileSync(file, "utf8"));
  const terms = file.endsWith(".md") ? [...BANNED_TERMS, ...BANNED_DOCUMENT_TERMS] : BANNED_TERMS;
  return terms.flatMap(({ pattern, replacement }) =>
    [...words.matchAll(pattern)].map(({ 0: term, index }) => {
      const line = words.slice(0, index).split("\n").length;
      return `${relative(root, file)}:${line}: replace "${term.replace(/\s+/g, " ")}" with ${replacement}`;
    }),
  );
}

function listCheckedFiles() {
  return [
    ...CHECKED_DIRS.flatMap((dir) =>
      readdirSync(join(root, dir), { recursive: true }).map((name) => join(dir, name)),
    ),
    ...CHECKED_FILES,
  ]
    .map((path) => join(root, path))
    .filter((file) => file !== self && !/\.(?:png|gif)$/.test(file) && statSync(file).isFile());
}

const namedFiles = process.argv.slice(2);
const problems = (namedFiles.length > 0 ? namedFiles : listCheckedFiles()).flatMap(findBannedTerms);
for (const problem of problems) console.error(problem);
process.exitCode = problems.length === 0 ? 0 : 1;
