import { execFile as execFileCallback } from "node:child_process";
import { posix } from "node:path";
import { promisify } from "node:util";
import { parser as promqlParser } from "@prometheus-io/lezer-promql";
import type { CommanderError } from "commander";
import { describe, expect, test } from "vitest";
import { createSilentIo } from "./support/cli.ts";
import { COMMANDS } from "../src/cli/commands.ts";
import { buildArgumentParser, splitArguments } from "../src/cli/argument-parser.ts";
import { findInvocations } from "./commands-in-docs.ts";
import { parseMarkdownPage, type CodeSnippet, type MarkdownPage } from "./markdown.ts";
import { repoFiles, readRepoFile, repoRoot } from "./repo-files.ts";

const execFile = promisify(execFileCallback);
const pages = new Map(
  repoFiles
    .filter((path) => path.endsWith(".md"))
    .map((path) => [path, parseMarkdownPage(readRepoFile(path))]),
);
const documents = [...pages.keys()];
const getPage = (path: string): MarkdownPage => {
  const parsed = pages.get(path);
  if (parsed === undefined) throw new Error(`${path} does not exist`);
  return parsed;
};

const isExternal = (link: string) => /^[a-z][a-z+.-]*:/i.test(link);

/** Returns the problem with a document's link into the repository, or null if the link is valid. */
function checkInternalLink(from: string, link: string): string | null {
  const [path = "", anchor] = decodeURI(link).split("#");
  const target = path === "" ? from : posix.join(posix.dirname(from), path).replace(/\/$/, "");
  const exists = repoFiles.some((file) => file === target || file.startsWith(`${target}/`));
  if (!exists) return `${link}: ${target} does not exist`;
  if (anchor === undefined || pages.get(target)?.anchors.has(anchor)) return null;
  return `${link}: ${target} has no such heading`;
}

/**
 * Returns the problem with an external link, or null if it is valid. Checks only the syntax, because tests do
 * not access the network.
 */
function checkExternalLink(link: string): string | null {
  if (!URL.canParse(link)) return `${link}: is not a valid URL`;
  const { protocol, hostname } = new URL(link);
  const isLocal = hostname === "127.0.0.1" || hostname === "localhost";
  return protocol === "https:" || (protocol === "http:" && isLocal) ? null : `${link}: is not https`;
}

/**
 * Parses the arguments with the CLI without running the command. Returns the error, or null if they are
 * valid.
 */
async function checkVedetteArgs(args: readonly string[]): Promise<string | null> {
  const parser = buildArgumentParser(createSilentIo(), [], async () => {}, false);
  return parser.parseAsync(splitArguments(args).args, { from: "user" }).then(
    () => null,
    // The parser also reports --help and --version as errors.
    ({ exitCode, message }: CommanderError) =>
      exitCode === 0 ? null : `vedette ${args.join(" ")}: ${message}`,
  );
}

/** The usage strings of the commands as reference tables show them, such as `start <node>`. */
const usages = new Set(COMMANDS.map(({ usage }) => usage));

async function findInvalidCommands(code: MarkdownPage["code"]): Promise<string[]> {
  const isUsage = ({ language, text }: CodeSnippet) =>
    language === null && usages.has(text.replace("vedette ", ""));
  const calls = findInvocations(
    "vedette",
    code.filter((snippet) => !isUsage(snippet)),
  );
  return omitNulls(
    await Promise.all(calls.filter(([first = "COMMAND"]) => first !== "COMMAND").map(checkVedetteArgs)),
  );
}

/**
 * Dry-runs make with these arguments. Returns the error, or null if both make and the Vedette commands that
 * it prints are valid.
 */
async function checkMakeArgs(args: readonly string[]): Promise<string | null> {
  const command = `make ${args.join(" ")}`;
  const variables = args.flatMap((word) => /^([A-Z][A-Z0-9_]*)=/.exec(word)?.[1] ?? []);
  const unknown = variables.filter((name) => !readRepoFile("Makefile").includes(name));
  if (unknown.length > 0) return `${command}: the Makefile does not use ${unknown.join(", ")}`;
  const { MAKEFLAGS: _flags, MFLAGS: _old, MAKELEVEL: _level, ...env } = process.env;
  try {
    const { stdout } = await execFile("make", ["-n", "--no-print-directory", ...args], {
      cwd: repoRoot,
      env,
    });
    return (await findInvalidCommands([{ language: "sh", text: stdout }])).at(0) ?? null;
  } catch (error) {
    return `${command}: ${error instanceof Error ? error.message : String(error)}`;
  }
}

async function findInvalidTargets(code: MarkdownPage["code"]): Promise<string[]> {
  const calls = new Map(findInvocations("make", code).map((args) => [args.join(" "), args]));
  return omitNulls(await Promise.all([...calls.values()].map(checkMakeArgs)));
}

function isValidPromql(query: string): boolean {
  let hasError = false;
  promqlParser.parse(query).iterate({ enter: ({ type }) => void (hasError ||= type.isError) });
  return !hasError;
}

const omitNulls = (results: readonly (string | null)[]) => results.filter((each) => each !== null);
const createInlineCode = (text: string) => ({ language: null, text });
const createShellBlock = (text: string) => ({ language: "sh", text });

test("finds every test title that a document cites in the linked test file", () => {
  const citations = documents.flatMap((from) =>
    [...readRepoFile(from).matchAll(/\[([^\]]+)\]\((?:\.\.\/)+(test\/[\w/-]+\.test\.ts)\)/g)].map(
      ([, title = "", path = ""]) =>
        readRepoFile(path).includes(title) ? null : `${from}: ${path} has no "${title}"`,
    ),
  );
  expect(citations.length).toBeGreaterThan(5);
  expect(omitNulls(citations)).toEqual([]);
});

describe("documentation checks", () => {
  test("extracts links and heading anchors as GitHub does", () => {
    const { links, anchors } = parseMarkdownPage(
      "# Why `three`?\n## A-b *c*\n## A-b c\n[a](b.md#c) `[x](y)` <https://z> ![i](d/e.png)\n\n| [t](t.md) |\n|-|\n\n[q]\n\n[q]: f.md",
    );
    expect(links).toEqual(["b.md#c", "https://z", "d/e.png", "t.md", "f.md"]);
    expect([...anchors]).toEqual(["why-three", "a-b-c", "a-b-c-1"]);
  });

  test("detects broken and malformed links", () => {
    expect(
      checkInternalLink("docs/reference/findings.md", "../guides/maintenance.md#rolling-restart"),
    ).toBeNull();
    expect(checkInternalLink("docs/reference/findings.md", "../../config")).toBeNull();
    expect(checkInternalLink("docs/reference/findings.md", "../guides/maintenance.md#rolling")).toMatch(
      /no such heading/,
    );
    expect(checkInternalLink("README.md", "#no-such")).toMatch(/no such heading/);
    expect(checkInternalLink("README.md", "operations.md")).toMatch(/operations.md does not exist/);
    expect([checkExternalLink("https://redis.io/docs/"), checkExternalLink("http://127.0.0.1:9092")]).toEqual(
      [null, null],
    );
    expect([checkExternalLink("http://redis.io"), checkExternalLink("https://")]).not.toContain(null);
  });

  test("extracts commands and ignores output and comments", () => {
    const output = { language: "text", text: "$ vedette acl\nvedette nonsense" };
    const lines =
      "cd x && A=1 vedette up --yes > log  # vedette no\nsudo vedette logs -n 5 \\\n  redis-master | less";
    expect(
      findInvocations("vedette", [createShellBlock(lines), output, createInlineCode("vedette")]),
    ).toEqual([["up", "--yes"], ["logs", "-n", "5", "redis-master"], ["acl"], []]);
  });

  test("detects invalid commands, options and arguments", async () => {
    expect(
      await findInvalidCommands([
        createInlineCode("vedette status"),
        createInlineCode("vedette start <node>"),
        createInlineCode("vedette connect-slave-1 -- KEYS '*'"),
        createInlineCode("make up"),
      ]),
    ).toEqual([]);
    expect(
      await findInvalidCommands([createInlineCode("vedette sattus"), createInlineCode("vedette config")]),
    ).toHaveLength(2);
    expect(
      await findInvalidCommands([
        createShellBlock("vedette status --wacht\nvedette start\nvedette status a b"),
      ]),
    ).toHaveLength(3);
  });

  test("detects unknown make targets and variables, and invalid commands in their recipes", async () => {
    const good = "make up RUNTIME=docker\nmake connect-slave-2\nmake logs ARGS='--lines 5'";
    expect(await findInvalidTargets([createShellBlock(good)])).toEqual([]);
    expect(
      await findInvalidTargets([
        createShellBlock("make no-such\nmake up NO_SUCH=1\nmake status ARGS=--wacht"),
      ]),
    ).toHaveLength(3);
  });
});

describe("documents", () => {
  test("finds the Markdown files", () => expect(documents.length).toBeGreaterThan(5));

  test.each(documents)("finds only valid links in %s", (path) => {
    const links = [...new Set(getPage(path).links)];
    expect(
      links.flatMap(
        (link) => (isExternal(link) ? checkExternalLink(link) : checkInternalLink(path, link)) ?? [],
      ),
    ).toEqual([]);
  });

  test.each(documents)("finds only valid Vedette commands in %s", async (path) => {
    expect(await findInvalidCommands(getPage(path).code)).toEqual([]);
  });

  test.each(documents)("finds only valid make targets in %s", async (path) => {
    expect(await findInvalidTargets(getPage(path).code)).toEqual([]);
  });

  test("finds only valid PromQL queries", () => {
    const queries = [...pages.values()]
      .flatMap(({ code }) => code.filter(({ language }) => language === "promql"))
      .flatMap(({ text }) => text.split("\n\n"));
    expect(queries.length).toBeGreaterThan(0);
    expect(queries.filter((query) => !isValidPromql(query))).toEqual([]);
  });
});

describe("references in Vedette's messages", () => {
  /** Matches `vedette NAME … --option` in source text, up to the next punctuation mark. */
  const commandPattern = /vedette ([a-z][a-z-]*)((?: (?!-- )[^;,`"\n()|:]*?)?)(?=[;,`"\n()|:]|$| -- )/g;
  const listOptions = (first: string) =>
    COMMANDS.filter(({ usage }) => usage.split(" ")[0] === first)
      .flatMap((spec) => spec.options ?? [])
      .map(([flags]) => flags)
      .join(" ");

  /** Returns the invocations in a text that use an unknown command or option. */
  const findUnknownCommands = (text: string) =>
    [...text.matchAll(commandPattern)].flatMap(([call, first = "", rest = ""]) => {
      const isKnownCommand =
        COMMANDS.some(({ usage }) => usage.split(" ")[0] === first) || first === "complete";
      const usedOptions = [...rest.matchAll(/--[a-z-]+/g)].map(([option]) => option);
      const known = `${listOptions(first)} --yes --runtime --file --exclude-host`;
      return isKnownCommand && usedOptions.every((option) => known.split(/[ ,]+/).includes(option))
        ? []
        : [call];
    });

  test("detects unknown commands and options in text", () => {
    expect(findUnknownCommands("`vedette status --watch`, then vedette logs redis-master")).toEqual([]);
    expect(findUnknownCommands("vedette sattus; vedette slowlog --slow shows them")).toEqual([
      "vedette sattus",
      "vedette slowlog --slow shows them",
    ]);
  });

  const sources = repoFiles.filter((path) => /^src\/.*(?<!\.test)\.ts$/.test(path));

  test("mentions only commands and options that exist", () => {
    const invalid = sources.flatMap((path) =>
      findUnknownCommands(readRepoFile(path).replaceAll("the vedette package", "")).map(
        (call) => `${path}: ${call}`,
      ),
    );
    expect(invalid).toEqual([]);
  });

  test("mentions only documents and headings that exist", () => {
    const links = new Set(
      sources.flatMap((path) => readRepoFile(path).match(/\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g) ?? []),
    );
    expect(links.size).toBeGreaterThan(5);
    expect([...links].flatMap((link) => checkInternalLink("README.md", link) ?? [])).toEqual([]);
  });
});

test("no document advises trusting the generated CA in a browser, because it has no name constraints", () => {
  const sentences = documents
    .filter((path) => path !== "CHANGELOG.md")
    .flatMap((path) => readRepoFile(path).split(/(?<=\.\**)\s+|\n\n/));
  const advice = sentences.filter((each) => /browser/.test(each) && /ca\.crt|authority/.test(each));
  expect(advice.filter((each) => !each.includes("Do not import"))).toEqual([]);
});
