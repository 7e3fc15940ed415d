import { execFile as execFileCallback } from "node:child_process";
import { posix } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { createSilentIo } from "./kit/cli.ts";
import { COMMANDS } from "../src/cli/commands.ts";
import { runCli } from "../src/cli/main.ts";
import { findInvocations } from "./commands-in-docs.ts";
import { parseMarkdownPage, type CodeSnippet, type MarkdownPage } from "./markdown.ts";
import { repoFiles, makeTargets, readRepoFile, repoRoot } from "./repository.ts";

const execFile = promisify(execFileCallback);
const pages = new Map(
  repoFiles
    .filter((path) => path.endsWith(".md"))
    .map((path) => [path, parseMarkdownPage(readRepoFile(path))]),
);
const documents = [...pages.keys()];
const getPage = (path: string): MarkdownPage => {
  const parsed = pages.get(path);
  if (parsed === undefined) throw new Error(`there is no ${path}`);
  return parsed;
};

const isExternal = (link: string) => /^[a-z][a-z+.-]*:/i.test(link);

/** The problem with a link of a document to the repository; null when there is none. */
function checkInternalLink(from: string, link: string): string | null {
  const [path = "", anchor] = decodeURI(link).split("#");
  const target = path === "" ? from : posix.join(posix.dirname(from), path).replace(/\/$/, "");
  const exists = repoFiles.some((file) => file === target || file.startsWith(`${target}/`));
  if (!exists) return `${link}: there is no ${target}`;
  if (anchor === undefined || pages.get(target)?.anchors.has(anchor)) return null;
  return `${link}: ${target} has no such heading`;
}

/** The problem with a link to elsewhere, by its form alone: a test asks no other machine. */
function checkExternalLink(link: string): string | null {
  if (!URL.canParse(link)) return `${link}: is no URL`;
  const { protocol, hostname } = new URL(link);
  const isLocal = hostname === "127.0.0.1" || hostname === "localhost";
  return protocol === "https:" || (protocol === "http:" && isLocal) ? null : `${link}: is not https`;
}

/** The command line's refusal of these words, whose command is not run; null when it takes them. */
async function checkVedetteArgs(args: readonly string[]): Promise<string | null> {
  let output = "";
  const io = {
    ...createSilentIo(),
    log: (text: string) => void (output += text),
  };
  return (await runCli(args, io)) === 0 ? null : `vedette ${args.join(" ")}: ${output}`;
}

/** As the tables write commands, with their arguments: `start <node>`. */
const usages = new Set(COMMANDS.map(({ usage }) => usage));

async function findInvalidCommands(code: MarkdownPage["code"]): Promise<string[]> {
  const isUsage = ({ language, text }: CodeSnippet) =>
    language === null && usages.has(text.replace("vedette ", ""));
  const calls = findInvocations(
    "vedette",
    code.filter((snippet) => !isUsage(snippet)),
  );
  return omitNulls(await Promise.all(calls.filter((args) => args.length > 0).map(checkVedetteArgs)));
}

/** The refusal by make of these words, whose commands it only prints; null when it and Vedette take them. */
async function checkMakeArgs(args: readonly string[]): Promise<string | null> {
  const command = `make ${args.join(" ")}`;
  const variables = args.flatMap((word) => /^([A-Z][A-Z0-9_]*)=/.exec(word)?.[1] ?? []);
  const unknown = variables.filter((name) => !readRepoFile("Makefile").includes(name));
  if (unknown.length > 0) return `${command}: the Makefile knows no ${unknown.join(", ")}`;
  const { MAKEFLAGS: _flags, MFLAGS: _old, MAKELEVEL: _level, ...env } = process.env;
  try {
    const { stdout } = await execFile("make", ["-n", "--no-print-directory", ...args], {
      cwd: repoRoot,
      env,
    });
    const text = stdout.replaceAll("node dist/vedette.js", "vedette");
    return (await findInvalidCommands([{ language: "sh", text }])).at(0) ?? null;
  } catch (error) {
    return `${command}: ${error instanceof Error ? error.message : String(error)}`;
  }
}

async function findInvalidTargets(code: MarkdownPage["code"]): Promise<string[]> {
  const calls = new Map(findInvocations("make", code).map((args) => [args.join(" "), args]));
  return omitNulls(await Promise.all([...calls.values()].map(checkMakeArgs)));
}

const omitNulls = (results: readonly (string | null)[]) => results.filter((each) => each !== null);
const createInlineCode = (text: string) => ({ language: null, text });
const createShellBlock = (text: string) => ({ language: "sh", text });

// The command line is the real one; only what a command does is taken out of it.
beforeAll(() => {
  for (const spec of COMMANDS) vi.spyOn(spec, "load").mockResolvedValue(async () => 0);
});
afterAll(() => void vi.restoreAllMocks());

test("who names a test finds it under that name", () => {
  const citations = documents.flatMap((from) =>
    [...readRepoFile(from).matchAll(/\[([^\]]+)\]\(\.\.\/(test\/[\w/-]+\.test\.ts)\)/g)].map(
      ([, title = "", path = ""]) =>
        readRepoFile(path).includes(title) ? null : `${from}: ${path} has no "${title}"`,
    ),
  );
  expect(citations.length).toBeGreaterThan(30);
  expect(omitNulls(citations)).toEqual([]);
});

describe("the checks see", () => {
  test("links and headings as GitHub does", () => {
    const { links, anchors } = parseMarkdownPage(
      "# Why `three`?\n## A-b *c*\n## A-b c\n[a](b.md#c) `[x](y)` <https://z> ![i](d/e.png)\n\n| [t](t.md) |\n|-|\n\n[q]\n\n[q]: f.md",
    );
    expect(links).toEqual(["b.md#c", "https://z", "d/e.png", "t.md", "f.md"]);
    expect([...anchors]).toEqual(["why-three", "a-b-c", "a-b-c-1"]);
  });

  test("a link to nowhere", () => {
    expect(checkInternalLink("docs/findings.md", "operations.md#forget-what-is-gone")).toBeNull();
    expect(checkInternalLink("docs/findings.md", "../config")).toBeNull();
    expect(checkInternalLink("docs/findings.md", "operations.md#forget")).toMatch(/no such heading/);
    expect(checkInternalLink("README.md", "#no-such")).toMatch(/no such heading/);
    expect(checkInternalLink("README.md", "operations.md")).toMatch(/there is no operations.md/);
    expect([checkExternalLink("https://redis.io/docs/"), checkExternalLink("http://127.0.0.1:9092")]).toEqual(
      [null, null],
    );
    expect([checkExternalLink("http://redis.io"), checkExternalLink("https://")]).not.toContain(null);
  });

  test("what is typed, and not what is told", () => {
    const output = { language: "text", text: "$ vedette ps\nvedette nonsense" };
    const lines =
      "cd x && A=1 vedette up --yes > log  # vedette no\nsudo vedette logs -n 5 \\\n  redis-master | less";
    expect(
      findInvocations("vedette", [createShellBlock(lines), output, createInlineCode("vedette")]),
    ).toEqual([["up", "--yes"], ["logs", "-n", "5", "redis-master"], ["ps"], []]);
  });

  test("commands that do not exist", async () => {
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

  test("targets that do not exist, and what they run", async () => {
    const good =
      "make up RUNTIME=docker\nmake connect-slave-2\nmake pause ARGS='--for 30m --reason \"new kernel\"'";
    expect(await findInvalidTargets([createShellBlock(good)])).toEqual([]);
    expect(
      await findInvalidTargets([
        createShellBlock("make no-such\nmake up NO_SUCH=1\nmake status ARGS=--wacht"),
      ]),
    ).toHaveLength(3);
  });
});

describe("documents", () => {
  test("are found", () => expect(documents.length).toBeGreaterThan(5));

  test.each(documents)("%s links to what exists", (path) => {
    const links = [...new Set(getPage(path).links)];
    expect(
      links.flatMap(
        (link) => (isExternal(link) ? checkExternalLink(link) : checkInternalLink(path, link)) ?? [],
      ),
    ).toEqual([]);
  });

  test.each(documents)("%s has commands that Vedette takes", async (path) => {
    expect(await findInvalidCommands(getPage(path).code)).toEqual([]);
  });

  test.each(documents)("%s has targets that make takes", async (path) => {
    expect(await findInvalidTargets(getPage(path).code)).toEqual([]);
  });

  test("README.md has every target that runs a cluster", () => {
    const documented = findInvocations("make", getPage("README.md").code).map(([target = ""]) => target);
    const lines = readRepoFile("Makefile").split("\n");
    const operationTargets = [...makeTargets].filter(
      (name) => !lines.some((line) => line.startsWith(`${name}:`) && / ## Development: /.test(line)),
    );
    expect(operationTargets.length).toBeGreaterThan(25);
    expect(
      operationTargets.filter((name) => !documented.some((each) => each.startsWith(name.replace("%", "")))),
    ).toEqual([]);
  });

  test("README.md has every command, as the command line knows it", () => {
    const documented = new Set(getPage("README.md").code.map(({ text }) => text));
    expect(COMMANDS.length).toBeGreaterThan(25);
    expect(COMMANDS.map(({ usage }) => `vedette ${usage}`).filter((usage) => !documented.has(usage))).toEqual(
      [],
    );
  });
});

describe("what Vedette says", () => {
  /** `vedette NAME … --option` in its texts, up to where the sentence goes on. */
  const commandPattern = /vedette ([a-z][a-z-]*)((?: (?!-- )[^;,`"\n()|:]*?)?)(?=[;,`"\n()|:]|$| -- )/g;
  const listOptions = (first: string) =>
    COMMANDS.filter(({ usage }) => usage.split(" ")[0] === first)
      .flatMap((spec) => spec.options ?? [])
      .map(([flags]) => flags)
      .join(" ");

  /** Names and options that the command line does not have. */
  const findUnknownCommands = (text: string) =>
    [...text.matchAll(commandPattern)].flatMap(([call, first = "", rest = ""]) => {
      const isKnownCommand =
        COMMANDS.some(({ usage }) => usage.split(" ")[0] === first) || first === "complete";
      const usedOptions = [...rest.matchAll(/--[a-z-]+/g)].map(([option]) => option);
      const known = `${listOptions(first)} --yes --runtime --file`;
      return isKnownCommand && usedOptions.every((option) => known.split(/[ ,]+/).includes(option))
        ? []
        : [call];
    });

  test("is looked through for commands", () => {
    expect(findUnknownCommands("`vedette status --watch`, then vedette logs redis-master")).toEqual([]);
    expect(findUnknownCommands("vedette sattus; vedette monitor --slow shows them")).toEqual([
      "vedette sattus",
      "vedette monitor --slow shows them",
    ]);
  });

  const sources = repoFiles.filter((path) => /^src\/.*(?<!\.test)\.ts$/.test(path));

  test("names commands that exist", () => {
    const invalid = sources.flatMap((path) =>
      findUnknownCommands(readRepoFile(path).replaceAll("the vedette package", "")).map(
        (call) => `${path}: ${call}`,
      ),
    );
    expect(invalid).toEqual([]);
  });

  test("names documents that exist", () => {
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
