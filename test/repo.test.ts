import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { TEST_START_ORDER } from "./order.ts";
import { repoFiles, makeTargets, readRepoFile, repoRoot } from "./repository.ts";
import {
  checkFileLength,
  checkImportLayers,
  isPureFile,
  checkLazyImports,
  checkNoBarrel,
  checkNoDefaultExport,
  checkNoFixedSleep,
  checkNoDirectOutput,
  checkNoModuleMock,
  listStartupPackages,
  parseSource,
  checkNoJsonBuilderInCli,
  checkPurity,
  checkOperationLayers,
  checkNoDirectStateWrites,
  type ParsedSource,
  checkNoPromptInCli,
} from "./source-rules.ts";

const sources = repoFiles
  .filter((path) => /^(src|test|bench)\/.*\.ts$/.test(path))
  .map((path) => parseSource(path, readRepoFile(path)));
const isTest = ({ path }: ParsedSource) => path.endsWith(".test.ts") || !path.startsWith("src/");
const productSources = sources.filter((source) => !isTest(source));
// The worker goes on with other files, and would collect its garbage among these trees until the end.
afterAll(() => void (sources.length = productSources.length = 0));

describe("the rules see what they forbid", () => {
  const violations: [string, (source: ParsedSource) => string[], string, string][] = [
    ["an upward import", checkImportLayers, "src/redis/a.ts", 'import { x } from "../cluster/observe.ts";'],
    [
      "a verb that knows Kubernetes",
      checkImportLayers,
      "src/operations/a.ts",
      'import { x } from "../runtimes/kubernetes/deploy.ts";',
    ],
    [
      "a sibling import",
      checkImportLayers,
      "src/cluster/a.ts",
      'import { x } from "../runtimes/runtime.ts";',
    ],
    [
      "a lazy upward import",
      checkImportLayers,
      "src/render/a.ts",
      'const x = await import("../cli/main.ts");',
    ],
    ["an upward re-export", checkImportLayers, "src/topology/a.ts", 'export { x } from "../render/a.ts";'],
    [
      "a chosen runtime",
      checkImportLayers,
      "src/steward/a.ts",
      'import { x } from "../runtimes/local/local.ts";',
    ],
    ["an unknown part", checkImportLayers, "src/helpers/a.ts", ""],
    ["I/O in a pure file", checkPurity, "src/render/a.ts", 'import { readFile } from "node:fs/promises";'],
    ["a clock in a pure file", checkPurity, "src/topology/a.ts", "const now = Date.now();"],
    ["today in a pure file", checkPurity, "src/cluster/findings.ts", "const now = new Date();"],
    ["the environment in a pure file", checkPurity, "src/cluster/can.ts", "const home = process.env;"],
    [
      "an impure import of ours",
      checkPurity,
      "src/operations/plans/plan-up.ts",
      'import { x } from "../../redis/client.ts";',
    ],
    [
      "a verb in a plan",
      checkOperationLayers,
      "src/operations/plans/a.ts",
      'import type { X } from "../switchover.ts";',
    ],
    [
      "a room on the same floor",
      checkOperationLayers,
      "src/operations/logs/a.ts",
      'import { x } from "../inspect/a.ts";',
    ],
    ["an unknown room", checkOperationLayers, "src/operations/things/a.ts", ""],
    ["a default export", checkNoDefaultExport, "src/cli/a.ts", "export default function a() {}"],
    [
      "a barrel",
      checkNoBarrel,
      "src/redis/all.ts",
      'export * from "./info.ts";\nexport { a } from "./client.ts";',
    ],
    ["a long file", checkFileLength, "src/cli/a.ts", "x;\n".repeat(501)],
    ["a sleep", checkNoFixedSleep, "test/a.ts", "await clock.sleep(2 * 1_000);"],
    ["another way out", checkNoDirectOutput, "src/cli/commands/a.ts", "process.stdout.write(theirs);"],
    ["a way out by its stream", checkNoDirectOutput, "src/cli/a.ts", "show({ output: process.stderr });"],
    [
      "a question of a command's own",
      checkNoPromptInCli,
      "src/cli/commands/a.ts",
      "if (!(await confirmAction(io, yes, question, name))) return 1;",
    ],
    [
      "an answer of a printer's own",
      checkNoJsonBuilderInCli,
      "src/cli/print/a.ts",
      "export function aJson() {}",
    ],
    [
      "an answer that a command shapes",
      checkNoJsonBuilderInCli,
      "src/cli/commands/a.ts",
      "printJson(io, { names: all.map(({ id }) => id) });",
    ],
    [
      "a file in the state directory, past the store",
      checkNoDirectStateWrites,
      "src/operations/a.ts",
      'import { readFileSync, writeFileSync } from "node:fs"; writeFileSync(`${topology.stateDir}/a`, "");',
    ],
    ["the console", checkNoDirectOutput, "src/steward/a.ts", "console.log(theirs);"],
    ["a replaced module", checkNoModuleMock, "test/a.test.ts", 'vi.mock("./b.ts", () => ({}));'],
    [
      "a timer used as a sleep",
      checkNoFixedSleep,
      "test/a.ts",
      "await new Promise((done) => setTimeout(done, 100));",
    ],
  ];
  test.each(violations)("%s", (_, rule, path, text) => {
    expect(rule(parseSource(path, text))).toHaveLength(1);
  });

  const allowedCases: [string, (source: ParsedSource) => string[], string, string][] = [
    ["a downward import", checkImportLayers, "src/cli/a.ts", 'import { x } from "../topology/model.ts";'],
    [
      "the snapshot's types in a runtime",
      checkImportLayers,
      "src/runtimes/a.ts",
      'import type { S } from "../cluster/snapshot.ts";',
    ],
    [
      "a runtime's type in cluster",
      checkImportLayers,
      "src/cluster/a.ts",
      'import { type R } from "../runtimes/runtime.ts";',
    ],
    ["a type of an impure file", checkPurity, "src/render/a.ts", 'import type { Redis } from "ioredis";'],
    ["a date from a number", checkPurity, "src/render/a.ts", "new Date(at).toISOString();"],
    [
      "a file that also re-exports",
      checkNoBarrel,
      "src/redis/a.ts",
      'export { b } from "./b.ts";\nexport const a = 1;',
    ],
    ["a look at the terminal", checkNoDirectOutput, "src/cli/a.ts", "const wide = process.stdout.columns;"],
    ["a polling interval", checkNoFixedSleep, "src/steward/a.ts", "await clock.sleep(50);"],
    [
      "an explained sleep",
      checkNoFixedSleep,
      "test/a.ts",
      "// allow-sleep: nothing must happen in this window\nawait sleep(900);",
    ],
  ];
  test.each(allowedCases)("and allow %s", (_, rule, path, text) => {
    expect(rule(parseSource(path, text))).toEqual([]);
  });
});

describe("sources", () => {
  test("are found", () => {
    expect(productSources.length).toBeGreaterThan(4);
    expect(productSources.some(({ path }) => isPureFile(path))).toBe(true);
  });
  test("import downward only", () => expect(productSources.flatMap(checkImportLayers)).toEqual([]));
  test("of operations import from the rooms below theirs only", () =>
    expect(productSources.flatMap(checkOperationLayers)).toEqual([]));
  test("load only files of ours lazily", () => expect(productSources.flatMap(checkLazyImports)).toEqual([]));
  // Every command once read Grafana's megabyte at its start, for the name of a port.
  test.each(["cli/commands/status", "cli/commands/up", "cli/steward-main", "cli/guide-main", "index"])(
    "leave the large packages to whoever needs them: %s",
    (entry) => {
      const large = /^(?:@grafana|@aws-sdk|@peculiar|age-encryption|ws$)/;
      const packages = listStartupPackages(productSources, `src/${entry}.ts`);
      expect(packages).toContain("ioredis");
      expect(packages.filter((name) => large.test(name))).toEqual([]);
    },
  );
  test("that judge or render are pure", () => expect(productSources.flatMap(checkPurity)).toEqual([]));
  test("have named exports only", () => expect(sources.flatMap(checkNoDefaultExport)).toEqual([]));
  test("have no barrels", () => expect(sources.flatMap(checkNoBarrel)).toEqual([]));
  test("are of one subject", () => expect(productSources.flatMap(checkFileLength)).toEqual([]));
  test("wait on conditions", () => expect(sources.flatMap(checkNoFixedSleep)).toEqual([]));
  test("say nothing past what cleans it", () =>
    expect(productSources.flatMap(checkNoDirectOutput)).toEqual([]));
  test("ask what a verb proposes", () => expect(productSources.flatMap(checkNoPromptInCli)).toEqual([]));
  test("answer programs as any face could", () =>
    expect(productSources.flatMap(checkNoJsonBuilderInCli)).toEqual([]));
  test("leave the state directory to the runtimes", () =>
    expect(productSources.flatMap(checkNoDirectStateWrites)).toEqual([]));
  test("are tested as they are", () => expect(sources.flatMap(checkNoModuleMock)).toEqual([]));
});

test("the live tests that begin first are there", () => {
  expect(TEST_START_ORDER.filter((path) => !repoFiles.includes(path))).toEqual([]);
  expect(new Set(TEST_START_ORDER).size).toBe(TEST_START_ORDER.length);
});

describe("the Makefile", () => {
  // Every command that the first README promised, in its order, and what Vedette runs for it.
  const documentedTargets: [string, string][] = [
    ["up", "up"],
    ["down", "down"],
    ["restart", "restart"],
    ["clean", "clean"],
    ["status", "status"],
    ["health", "health"],
    ["sentinel-status", "sentinel-status"],
    ["info", "info"],
    ["logs", "logs --follow"],
    ["connect-master", "connect-master"],
    ...[1, 2, 3].map((n): [string, string] => [`connect-slave-${n}`, `connect redis-slave-${n}`]),
    ...[1, 2, 3].map((n): [string, string] => [`connect-sentinel-${n}`, `connect redis-sentinel-${n}`]),
    ["test-replication", "test-replication"],
    ["test-failover", "test-failover"],
    ["benchmark", "benchmark"],
    ["backup", "backup"],
    ["flush-all", "flush-all"],
  ];
  const dryRunMake = (...args: string[]) => {
    // npm exports NODE, a make above us its flags: neither is part of what is tested.
    const { MAKEFLAGS: _flags, MFLAGS: _old, MAKELEVEL: _level, ...env } = process.env;
    const output = execFileSync("make", ["-n", "--no-print-directory", ...args], {
      cwd: repoRoot,
      env,
      encoding: "utf8",
    });
    return output.trimEnd().split("\n");
  };

  test.each(documentedTargets)("make %s", (target, command) => {
    const terminalSuffix = / \|\| \{ code=.*$/; // what a screen does about make's own error line
    expect(dryRunMake(target).map((line) => line.replace(terminalSuffix, ""))).toEqual([
      "scripts/bootstrap.sh runtime",
      ...(target === "up" ? ["scripts/bootstrap.sh monitoring"] : []),
      `node dist/vedette.js ${command}`,
    ]);
  });

  test("fails in scripts with a screen that says that the cluster is not well", () => {
    const bin = mkdtempSync(join(tmpdir(), "vedette-make-"));
    try {
      writeFileSync(join(bin, "node"), "#!/bin/sh\nexit 1\n", { mode: 0o755 });
      const env = { ...process.env, PATH: `${bin}:${process.env["PATH"]}` };
      const { status, stderr } = spawnSync("make", ["-o", "ready", "status"], {
        cwd: repoRoot,
        env,
        encoding: "utf8",
      });
      expect([status, stderr]).toEqual([2, expect.stringMatching(/status\] Error 1/)]);
    } finally {
      rmSync(bin, { recursive: true });
    }
  });

  test("hands FILE, NODE, YES, RUNTIME and ARGS on, quoted", () => {
    const line = dryRunMake(
      "restart",
      "FILE=it's mine.yaml",
      "NODE=redis-slave-1",
      "YES=1",
      "RUNTIME=local",
      "ARGS=--json",
    );
    expect(line.at(-1)).toBe(
      `node dist/vedette.js restart 'redis-slave-1' -f 'it'\\''s mine.yaml' --runtime 'local' --yes --json`,
    );
  });

  test("takes its variables from the command line only", () => {
    const env = { ...process.env, NODE: "/usr/bin/node", YES: "1", MAKEFLAGS: "" };
    const output = execFileSync("make", ["-n", "clean", "logs"], { cwd: repoRoot, env, encoding: "utf8" });
    expect(output).not.toMatch(/--yes|usr.bin/);
  });

  test("`make` lists every target", () => {
    const { MAKEFLAGS: _flags, ...env } = process.env;
    const help = execFileSync("make", ["--no-print-directory"], { cwd: repoRoot, env, encoding: "utf8" });
    const listed = new Set([...help.matchAll(/^ {2}(\S+) {2,}\S/gm)].map(([, name]) => name));
    expect(listed).toEqual(new Set([...makeTargets].map((name) => name.replace("%", "1..3"))));
    expect(listed.size).toBeGreaterThan(30);
  });
});

test("ARCHITECTURE.md names files that exist", () => {
  const mentions = [...readRepoFile("ARCHITECTURE.md").matchAll(/`([\w./-]+\.(?:ts|sh|json))(?::\w+)?`/g)];
  const isRepoFile = (name: string) => repoFiles.some((path) => `/${path}`.endsWith(`/${name}`));
  expect(mentions.length).toBeGreaterThan(50);
  const stateFilePattern = /^(cluster|adopted|package|vedette|restore|rotation|plans\/|run\/)/;
  expect(
    mentions.flatMap(([, name = ""]) => (isRepoFile(name) || stateFilePattern.test(name) ? [] : [name])),
  ).toEqual([]);
});

describe("every file", () => {
  const binary = /\.(png|gif|ico|rdb|gz|tgz|woff2)$/;
  const textFiles = repoFiles.filter((path) => !binary.test(path) && path !== "test/repo.test.ts");

  test.each([
    ["a path of somebody's machine", /(?:^|[\s"'`(=:])\/(?:work|Users|root)\/\w/],
    [
      "the host of a package registry",
      /https?:\/\/[^\s"'/]*(?:registry|npmjs|artifactory|verdaccio|pypi)[^\s"'/]*\//,
    ],
    ["an unfinished place", /\b(?:TODO|FIXME|XXX)\b/],
  ])("is free of %s", (_, pattern) => {
    const found = textFiles.flatMap((path) =>
      readRepoFile(path)
        .split("\n")
        .flatMap((line, index) =>
          pattern.test(line) ? [`${path}:${index + 1}: ${line.trim().slice(0, 80)}`] : [],
        ),
    );
    expect(found).toEqual([]);
  });
});
