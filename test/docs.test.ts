import { execFile as execFileCallback } from "node:child_process";
import { posix } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { silentIo } from "./kit/cli.ts";
import { COMMANDS } from "../src/cli/commands.ts";
import { main } from "../src/cli/main.ts";
import { callsOf } from "./commands-in-docs.ts";
import { readPage, type Code, type Page } from "./markdown.ts";
import { files, makeTargets, read, root } from "./repository.ts";

const execFile = promisify(execFileCallback);
const pages = new Map(
  files.filter((path) => path.endsWith(".md")).map((path) => [path, readPage(read(path))]),
);
const documents = [...pages.keys()];
const page = (path: string): Page => {
  const found = pages.get(path);
  if (found === undefined) throw new Error(`there is no ${path}`);
  return found;
};

const isExternal = (link: string) => /^[a-z][a-z+.-]*:/i.test(link);

/** The problem with a link of a document to the repository; null when there is none. */
function broken(from: string, link: string): string | null {
  const [path = "", anchor] = decodeURI(link).split("#");
  const target = path === "" ? from : posix.join(posix.dirname(from), path).replace(/\/$/, "");
  const exists = files.some((file) => file === target || file.startsWith(`${target}/`));
  if (!exists) return `${link}: there is no ${target}`;
  if (anchor === undefined || pages.get(target)?.anchors.has(anchor)) return null;
  return `${link}: ${target} has no such heading`;
}

/** The problem with a link to elsewhere, by its form alone: a test asks no other machine. */
function malformed(link: string): string | null {
  if (!URL.canParse(link)) return `${link}: is no URL`;
  const { protocol, hostname } = new URL(link);
  const here = hostname === "127.0.0.1" || hostname === "localhost";
  return protocol === "https:" || (protocol === "http:" && here) ? null : `${link}: is not https`;
}

/** The command line's refusal of these words, whose command is not run; null when it takes them. */
async function refusedByVedette(words: readonly string[]): Promise<string | null> {
  let said = "";
  const io = {
    ...silentIo(),
    note: (text: string) => void (said += text),
  };
  return (await main(words, io)) === 0 ? null : `vedette ${words.join(" ")}: ${said}`;
}

/** As the tables write commands, with their arguments: `start <node>`. */
const usages = new Set(COMMANDS.map(({ usage }) => usage));

async function wrongCommands(code: Page["code"]): Promise<string[]> {
  const isUsage = ({ language, text }: Code) => language === null && usages.has(text.replace("vedette ", ""));
  const calls = callsOf(
    "vedette",
    code.filter((each) => !isUsage(each)),
  );
  return found(await Promise.all(calls.filter((words) => words.length > 0).map(refusedByVedette)));
}

/** The refusal by make of these words, whose commands it only prints; null when it and Vedette take them. */
async function refusedByMake(words: readonly string[]): Promise<string | null> {
  const said = `make ${words.join(" ")}`;
  const variables = words.flatMap((word) => /^([A-Z][A-Z0-9_]*)=/.exec(word)?.[1] ?? []);
  const unknown = variables.filter((name) => !read("Makefile").includes(name));
  if (unknown.length > 0) return `${said}: the Makefile knows no ${unknown.join(", ")}`;
  const { MAKEFLAGS: _flags, MFLAGS: _old, MAKELEVEL: _level, ...env } = process.env;
  try {
    const { stdout } = await execFile("make", ["-n", "--no-print-directory", ...words], { cwd: root, env });
    const text = stdout.replaceAll("node dist/vedette.js", "vedette");
    return (await wrongCommands([{ language: "sh", text }])).at(0) ?? null;
  } catch (error) {
    return `${said}: ${error instanceof Error ? error.message : String(error)}`;
  }
}

async function wrongTargets(code: Page["code"]): Promise<string[]> {
  const calls = new Map(callsOf("make", code).map((words) => [words.join(" "), words]));
  return found(await Promise.all([...calls.values()].map(refusedByMake)));
}

const found = (all: readonly (string | null)[]) => all.filter((each) => each !== null);
const inline = (text: string) => ({ language: null, text });
const shell = (text: string) => ({ language: "sh", text });

// The command line is the real one; only what a command does is taken out of it.
beforeAll(() => {
  for (const spec of COMMANDS) vi.spyOn(spec, "load").mockResolvedValue(async () => 0);
});
afterAll(() => void vi.restoreAllMocks());

test("who names a test finds it under that name", () => {
  const named = documents.flatMap((from) =>
    [...read(from).matchAll(/\[([^\]]+)\]\(\.\.\/(test\/[\w/-]+\.test\.ts)\)/g)].map(
      ([, title = "", path = ""]) =>
        read(path).includes(title) ? null : `${from}: ${path} has no "${title}"`,
    ),
  );
  expect(named.length).toBeGreaterThan(30);
  expect(found(named)).toEqual([]);
});

describe("the checks see", () => {
  test("links and headings as GitHub does", () => {
    const { links, anchors } = readPage(
      "# Why `three`?\n## A-b *c*\n## A-b c\n[a](b.md#c) `[x](y)` <https://z> ![i](d/e.png)\n\n| [t](t.md) |\n|-|\n\n[q]\n\n[q]: f.md",
    );
    expect(links).toEqual(["b.md#c", "https://z", "d/e.png", "t.md", "f.md"]);
    expect([...anchors]).toEqual(["why-three", "a-b-c", "a-b-c-1"]);
  });

  test("a link to nowhere", () => {
    expect(broken("docs/findings.md", "operations.md#forget-what-is-gone")).toBeNull();
    expect(broken("docs/findings.md", "../config")).toBeNull();
    expect(broken("docs/findings.md", "operations.md#forget")).toMatch(/no such heading/);
    expect(broken("README.md", "#no-such")).toMatch(/no such heading/);
    expect(broken("README.md", "operations.md")).toMatch(/there is no operations.md/);
    expect([malformed("https://redis.io/docs/"), malformed("http://127.0.0.1:9092")]).toEqual([null, null]);
    expect([malformed("http://redis.io"), malformed("https://")]).not.toContain(null);
  });

  test("what is typed, and not what is told", () => {
    const output = { language: "text", text: "$ vedette ps\nvedette nonsense" };
    const lines =
      "cd x && A=1 vedette up --yes > log  # vedette no\nsudo vedette logs -n 5 \\\n  redis-master | less";
    expect(callsOf("vedette", [shell(lines), output, inline("vedette")])).toEqual([
      ["up", "--yes"],
      ["logs", "-n", "5", "redis-master"],
      ["ps"],
      [],
    ]);
  });

  test("commands that do not exist", async () => {
    expect(
      await wrongCommands([
        inline("vedette status"),
        inline("vedette start <node>"),
        inline("vedette connect-slave-1 -- KEYS '*'"),
        inline("make up"),
      ]),
    ).toEqual([]);
    expect(await wrongCommands([inline("vedette sattus"), inline("vedette config")])).toHaveLength(2);
    expect(
      await wrongCommands([shell("vedette status --wacht\nvedette start\nvedette status a b")]),
    ).toHaveLength(3);
  });

  test("targets that do not exist, and what they run", async () => {
    const good =
      "make up RUNTIME=docker\nmake connect-slave-2\nmake pause ARGS='--for 30m --reason \"new kernel\"'";
    expect(await wrongTargets([shell(good)])).toEqual([]);
    expect(
      await wrongTargets([shell("make no-such\nmake up NO_SUCH=1\nmake status ARGS=--wacht")]),
    ).toHaveLength(3);
  });
});

describe("documents", () => {
  test("are found", () => expect(documents.length).toBeGreaterThan(5));

  test.each(documents)("%s links to what exists", (path) => {
    const links = [...new Set(page(path).links)];
    expect(links.flatMap((link) => (isExternal(link) ? malformed(link) : broken(path, link)) ?? [])).toEqual(
      [],
    );
  });

  test.each(documents)("%s has commands that Vedette takes", async (path) => {
    expect(await wrongCommands(page(path).code)).toEqual([]);
  });

  test.each(documents)("%s has targets that make takes", async (path) => {
    expect(await wrongTargets(page(path).code)).toEqual([]);
  });

  test("README.md has every target that runs a cluster", () => {
    const told = callsOf("make", page("README.md").code).map(([target = ""]) => target);
    const lines = read("Makefile").split("\n");
    const runs = [...makeTargets].filter(
      (name) => !lines.some((line) => line.startsWith(`${name}:`) && / ## Development: /.test(line)),
    );
    expect(runs.length).toBeGreaterThan(25);
    expect(runs.filter((name) => !told.some((each) => each.startsWith(name.replace("%", ""))))).toEqual([]);
  });

  test("README.md has every command, as the command line knows it", () => {
    const told = new Set(page("README.md").code.map(({ text }) => text));
    expect(COMMANDS.length).toBeGreaterThan(25);
    expect(COMMANDS.map(({ usage }) => `vedette ${usage}`).filter((usage) => !told.has(usage))).toEqual([]);
  });
});

describe("what Vedette says", () => {
  /** `vedette NAME … --option` in its texts, up to where the sentence goes on. */
  const said = /vedette ([a-z][a-z-]*)((?: (?!-- )[^;,`"\n()|:]*?)?)(?=[;,`"\n()|:]|$| -- )/g;
  const options = (first: string) =>
    COMMANDS.filter(({ usage }) => usage.split(" ")[0] === first)
      .flatMap((spec) => spec.options ?? [])
      .map(([flags]) => flags)
      .join(" ");

  /** Names and options that the command line does not have. */
  const unknown = (text: string) =>
    [...text.matchAll(said)].flatMap(([call, first = "", rest = ""]) => {
      const named = COMMANDS.some(({ usage }) => usage.split(" ")[0] === first) || first === "complete";
      const wanted = [...rest.matchAll(/--[a-z-]+/g)].map(([option]) => option);
      const known = `${options(first)} --yes --runtime --file`;
      return named && wanted.every((option) => known.split(/[ ,]+/).includes(option)) ? [] : [call];
    });

  test("is looked through for commands", () => {
    expect(unknown("`vedette status --watch`, then vedette logs redis-master")).toEqual([]);
    expect(unknown("vedette sattus; vedette monitor --slow shows them")).toEqual([
      "vedette sattus",
      "vedette monitor --slow shows them",
    ]);
  });

  const sources = files.filter((path) => /^src\/.*(?<!\.test)\.ts$/.test(path));

  test("names commands that exist", () => {
    const wrong = sources.flatMap((path) =>
      unknown(read(path).replaceAll("the vedette package", "")).map((call) => `${path}: ${call}`),
    );
    expect(wrong).toEqual([]);
  });

  test("names documents that exist", () => {
    const named = new Set(
      sources.flatMap((path) => read(path).match(/\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g) ?? []),
    );
    expect(named.size).toBeGreaterThan(5);
    expect([...named].flatMap((link) => broken("README.md", link) ?? [])).toEqual([]);
  });
});

test("no document advises trusting the generated CA in a browser, because it has no name constraints", () => {
  const sentences = documents
    .filter((path) => path !== "CHANGELOG.md")
    .flatMap((path) => read(path).split(/(?<=\.\**)\s+|\n\n/));
  const advice = sentences.filter((each) => /browser/.test(each) && /ca\.crt|authority/.test(each));
  expect(advice.filter((each) => !each.includes("Do not import"))).toEqual([]);
});
