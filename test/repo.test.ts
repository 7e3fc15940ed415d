import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { checkNoCommandInText } from "./remedy-rule.ts";
import { repoFiles, makeTargets, readRepoFile, repoRoot } from "./repo-files.ts";
import {
  checkFileLength,
  checkNoBarePoll,
  isPureFile,
  checkLazyImports,
  checkNoBarrel,
  checkNoDefaultExport,
  checkNoFixedSleep,
  checkNoDirectOutput,
  checkNoHostsTest,
  checkNoModuleMock,
  checkNoRuntimeComparison,
  listStartupPackages,
  parseSource,
  checkNoJsonBuilderInCli,
  checkPurity,
  checkNoDirectStateWrites,
  type ParsedSource,
  checkNoPromptInCli,
} from "./source-rules.ts";
import { readsStandby, STANDBY_READERS } from "./standby-rule.ts";
import { checkNoTextMatch } from "./text-match-rule.ts";

const sources = repoFiles
  .filter((path) => /^(src|test|bench)\/.*\.ts$/.test(path))
  .map((path) => parseSource(path, readRepoFile(path)));
const isTest = ({ path }: ParsedSource) => path.endsWith(".test.ts") || !path.startsWith("src/");
const productSources = sources.filter((source) => !isTest(source));
// Release the syntax trees. The worker goes on to run other test files, and its garbage collector would keep
// scanning them.
afterAll(() => void (sources.length = productSources.length = 0));

describe("source rules", () => {
  const violations: [string, (source: ParsedSource) => string[], string, string][] = [
    ["I/O in a pure file", checkPurity, "src/render/a.ts", 'import { readFile } from "node:fs/promises";'],
    ["an async decision", checkPurity, "src/supervisor/a-policy.ts", "async function decideA(ctx) {}"],
    ["a decision in an impure file", checkPurity, "src/supervisor/a.ts", "function decideA() {}"],
    ["a clock in a pure file", checkPurity, "src/config/a.ts", "const now = Date.now();"],
    [
      "the current date in a pure file",
      checkPurity,
      "src/cluster/evaluate-findings.ts",
      "const now = new Date();",
    ],
    [
      "the environment in a pure file",
      checkPurity,
      "src/cluster/preconditions/check-preconditions.ts",
      "const home = process.env;",
    ],
    [
      "an import of an impure project file",
      checkPurity,
      "src/features/lifecycle/plan-up.ts",
      'import { x } from "../../redis/client.ts";',
    ],
    ["a default export", checkNoDefaultExport, "src/cli/a.ts", "export default function a() {}"],
    [
      "a barrel",
      checkNoBarrel,
      "src/redis/all.ts",
      'export * from "./info.ts";\nexport { a } from "./client.ts";',
    ],
    ["a long file", checkFileLength, "src/cli/a.ts", "x;\n".repeat(501)],
    ["a search in a reason", checkNoTextMatch, "src/a.ts", 'status.reason?.includes("is empty");'],
    ["a pattern for a message", checkNoTextMatch, "src/a.ts", '/failed/.test(message ?? "");'],
    ["a search in an error", checkNoTextMatch, "src/a.ts", 'describeError(error).startsWith("x");'],
    ["a comparison with a sentence", checkNoTextMatch, "src/a.ts", 'reason === "it is down";'],
    ["a sleep", checkNoFixedSleep, "test/a.ts", "await clock.sleep(2 * 1_000);"],
    [
      "a direct write to stdout",
      checkNoDirectOutput,
      "src/features/backup/a-command.ts",
      "process.stdout.write(theirs);",
    ],
    [
      "a direct reference to stderr",
      checkNoDirectOutput,
      "src/cli/a.ts",
      "show({ output: process.stderr });",
    ],
    [
      "a command that prompts for confirmation itself",
      checkNoPromptInCli,
      "src/features/backup/a-command.ts",
      "if (!(await confirmAction(io, yes, question, name))) return 1;",
    ],
    [
      "a JSON builder in a CLI printer",
      checkNoJsonBuilderInCli,
      "src/features/backup/render-a.ts",
      "export function aJson() {}",
    ],
    [
      "JSON output built in a command",
      checkNoJsonBuilderInCli,
      "src/features/backup/a-command.ts",
      "printJson(io, { names: all.map(({ id }) => id) });",
    ],
    [
      "a write to the state directory that bypasses the store",
      checkNoDirectStateWrites,
      "src/features/lifecycle/a.ts",
      'import { readFileSync, writeFileSync } from "node:fs"; writeFileSync(`${topology.stateDir}/a`, "");',
    ],
    ["a comparison with a runtime name", checkNoRuntimeComparison, "src/cli/a.ts", 'kind !== "docker";'],
    [
      "a search in a list of runtimes",
      checkNoRuntimeComparison,
      "src/cli/a.ts",
      '["local"].includes(topology.runtime);',
    ],
    [
      "a switch on the runtime with a default",
      checkNoRuntimeComparison,
      "src/cli/a.ts",
      'switch (runtime) { case "local": break; default: }',
    ],
    ["a count of the hosts", checkNoHostsTest, "src/cli/a.ts", "topology.hosts.length > 0;"],
    ["a comparison of the local host with null", checkNoHostsTest, "src/cli/a.ts", "localHost === null;"],
    ["the local host as a condition", checkNoHostsTest, "src/cli/a.ts", "ctx.topology.localHost ? a : b;"],
    ["a call to console.log", checkNoDirectOutput, "src/supervisor/a.ts", "console.log(theirs);"],
    [
      "a command in a string",
      checkNoCommandInText,
      "src/engine/a.ts",
      "report(`${id} exited; run vedette logs ${id}`);",
    ],
    ["an ignored poll", checkNoBarePoll, "test/a.ts", "await pollUntil(isUp, options);"],
    [
      "a poll in a bare assertion",
      checkNoBarePoll,
      "test/a.ts",
      "expect(await pollUntil(isUp, options)).not.toBeNull();",
    ],
    ["a mocked module", checkNoModuleMock, "test/a.test.ts", 'vi.mock("./b.ts", () => ({}));'],
    [
      "a timer used as a sleep",
      checkNoFixedSleep,
      "test/a.ts",
      "await new Promise((done) => setTimeout(done, 100));",
    ],
  ];
  test.each(violations)("reports %s", (_, rule, path, text) => {
    expect(rule(parseSource(path, text))).toHaveLength(1);
  });

  const allowedCases: [string, (source: ParsedSource) => string[], string, string][] = [
    ["a type of an impure file", checkPurity, "src/render/a.ts", 'import type { Redis } from "ioredis";'],
    [
      "the hosts as data",
      checkNoHostsTest,
      "src/cli/a.ts",
      "name === localHost && getMajority(hosts.length);",
    ],
    ["a date from a number", checkPurity, "src/render/a.ts", "new Date(at).toISOString();"],
    [
      "a file that also re-exports",
      checkNoBarrel,
      "src/redis/a.ts",
      'export { b } from "./b.ts";\nexport const a = 1;',
    ],
    [
      "reading the terminal width",
      checkNoDirectOutput,
      "src/cli/a.ts",
      "const wide = process.stdout.columns;",
    ],
    ["a typed cause", checkNoTextMatch, "src/a.ts", 'exit.cause === "full disk";'],
    [
      "explained foreign text",
      checkNoTextMatch,
      "src/a.ts",
      "// allow-text-match: a reply of Redis\n/busy/.test(error.message);",
    ],
    [
      "an attribution",
      checkNoCommandInText,
      "src/engine/a.ts",
      'append({ by: "vedette up", text: "stopped by vedette stop" });',
    ],
    [
      "a poll that must time out",
      checkNoBarePoll,
      "test/a.ts",
      "expect(await pollUntil(isDown, options)).toBeNull();",
    ],
    [
      "an explained poll",
      checkNoBarePoll,
      "test/a.ts",
      "// allow-poll: a slow process is killed\nif (!(await pollUntil(hasExited, options))) kill();",
    ],
    ["a polling interval", checkNoFixedSleep, "src/supervisor/a.ts", "await clock.sleep(50);"],
    [
      "an explained sleep",
      checkNoFixedSleep,
      "test/a.ts",
      "// allow-sleep: nothing must happen in this window\nawait sleep(900);",
    ],
  ];
  test.each(allowedCases)("allows %s", (_, rule, path, text) => {
    expect(rule(parseSource(path, text))).toEqual([]);
  });
});

describe("source files", () => {
  test("finds product source files, including pure ones", () => {
    expect(productSources.length).toBeGreaterThan(4);
    expect(productSources.some(({ path }) => isPureFile(path))).toBe(true);
  });
  test("uses dynamic imports only for project files and Node.js modules", () =>
    expect(productSources.flatMap(checkLazyImports)).toEqual([]));
  // Regression test: every command once loaded the 1 MB Grafana SDK at startup, only to get the name of a
  // port.
  test.each([
    "features/diagnostics/status/status-command",
    "features/lifecycle/up-command",
    "bin/supervisor",
    "bin/role-labeler",
    "index",
  ])("loads no large package at startup of %s", (entry) => {
    const large = /^(?:@grafana|@aws-sdk|@peculiar|age-encryption|ws$)/;
    const packages = listStartupPackages(productSources, `src/${entry}.ts`);
    expect(packages).toContain("ioredis");
    expect(packages.filter((name) => large.test(name))).toEqual([]);
  });
  test("keeps checks and renderers pure", () => expect(productSources.flatMap(checkPurity)).toEqual([]));
  test("uses only named exports", () => expect(sources.flatMap(checkNoDefaultExport)).toEqual([]));
  test("has no barrel files", () => expect(sources.flatMap(checkNoBarrel)).toEqual([]));
  test("keeps files within the line limit", () =>
    expect(productSources.flatMap(checkFileLength)).toEqual([]));
  test("waits on conditions instead of fixed sleeps", () =>
    expect(sources.flatMap(checkNoFixedSleep)).toEqual([]));
  test("describes each wait in a test", () =>
    expect(sources.filter(isTest).flatMap(checkNoBarePoll)).toEqual([]));
  test("writes output only through the sanitizing writers", () =>
    expect(productSources.flatMap(checkNoDirectOutput)).toEqual([]));
  test("leaves confirmation prompts to the operations", () =>
    expect(productSources.flatMap(checkNoPromptInCli)).toEqual([]));
  test("builds JSON output outside the CLI", () =>
    expect(productSources.flatMap(checkNoJsonBuilderInCli)).toEqual([]));
  test("writes to the state directory only from the runtimes", () =>
    expect(productSources.flatMap(checkNoDirectStateWrites)).toEqual([]));
  test("compares runtime names only in the runtimes", () =>
    expect(productSources.flatMap(checkNoRuntimeComparison)).toEqual([]));
  test("tests for plain hosts only in the code for them", () =>
    expect(productSources.flatMap(checkNoHostsTest)).toEqual([]));
  test("asks getExpectations instead of reading `standby`, except in the listed files", () =>
    expect(new Set(productSources.filter(readsStandby).map(({ path }) => path))).toEqual(STANDBY_READERS));
  test("reads causes from typed fields instead of text", () =>
    expect(productSources.flatMap(checkNoTextMatch)).toEqual([]));
  test("suggests commands only as remedies", () =>
    expect(productSources.flatMap(checkNoCommandInText)).toEqual([]));
  test("mocks no modules", () => expect(sources.flatMap(checkNoModuleMock)).toEqual([]));
});

describe("the Makefile", () => {
  // Every make target documented in the original README, in the same order, with the Vedette command that it
  // runs.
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
    // Drop the flags that a parent `make` exports, because they are not part of the test.
    const { MAKEFLAGS: _flags, MFLAGS: _old, MAKELEVEL: _level, ...env } = process.env;
    const output = execFileSync("make", ["-n", "--no-print-directory", ...args], {
      cwd: repoRoot,
      env,
      encoding: "utf8",
    });
    return output.trimEnd().split("\n");
  };

  test.each(documentedTargets)("runs the matching command for make %s", (target, command) => {
    // Suffix that suppresses make's own error line when a status command runs in a terminal.
    const terminalSuffix = / \|\| \{ code=.*$/;
    expect(dryRunMake(target).map((line) => line.replace(terminalSuffix, ""))).toEqual([
      `./vedette ${command}`,
    ]);
  });

  test("has no other shortcuts for commands", () => {
    const shortcuts = readRepoFile("Makefile").match(/^[\w%-]+(?=:.* ## (?!Development))/gm);
    const documented = documentedTargets.map(([target]) => target.replace(/\d$/, "%"));
    expect(new Set(shortcuts)).toEqual(new Set(documented));
  });

  test.each(["restore", "config"])("suggests the launcher for make %s", (target) => {
    const env = { ...process.env, MAKEFLAGS: "" };
    const { status, stderr } = spawnSync("make", [target, "ARGS=x"], {
      cwd: repoRoot,
      env,
      encoding: "utf8",
    });
    expect([status, stderr]).toEqual([2, expect.stringContaining(`run \`./vedette ${target} x\``)]);
  });

  test("fails outside a terminal when the status command reports an unhealthy cluster", () => {
    const bin = mkdtempSync(join(tmpdir(), "vedette-make-"));
    try {
      writeFileSync(join(bin, "vedette"), "#!/bin/sh\nexit 1\n", { mode: 0o755 });
      const env = { ...process.env, MAKEFLAGS: "" };
      const { status, stderr } = spawnSync("make", ["-f", join(repoRoot, "Makefile"), "status"], {
        cwd: bin,
        env,
        encoding: "utf8",
      });
      expect([status, stderr]).toEqual([2, expect.stringMatching(/status\] Error 1/)]);
    } finally {
      rmSync(bin, { recursive: true });
    }
  });

  test("passes FILE, YES, RUNTIME and ARGS to the CLI with shell quoting", () => {
    const line = dryRunMake("restart", "FILE=it's mine.yaml", "YES=1", "RUNTIME=local", "ARGS=--json");
    expect(line.at(-1)).toBe(`./vedette restart -f 'it'\\''s mine.yaml' --runtime 'local' --yes --json`);
  });

  test("ignores FILE and YES from the environment", () => {
    const env = { ...process.env, FILE: "/usr/bin/file", YES: "1", MAKEFLAGS: "" };
    const output = execFileSync("make", ["-n", "clean", "logs"], { cwd: repoRoot, env, encoding: "utf8" });
    expect(output).not.toMatch(/--yes|usr.bin/);
  });

  test("lists every target when run without arguments", () => {
    const { MAKEFLAGS: _flags, ...env } = process.env;
    const help = execFileSync("make", ["--no-print-directory"], { cwd: repoRoot, env, encoding: "utf8" });
    const listed = new Set([...help.matchAll(/^ {2}(\S+) {2,}\S/gm)].map(([, name]) => name));
    expect(listed).toEqual(new Set([...makeTargets].map((name) => name.replace("%", "1..3"))));
    expect(listed.size).toBeGreaterThan(20);
  });
});

describe("repository text files", () => {
  const binary = /\.(png|gif|ico|rdb|gz|tgz|woff2)$/;
  const textFiles = repoFiles.filter((path) => !binary.test(path) && path !== "test/repo.test.ts");

  test.each([
    ["an absolute path from a developer machine", /(?:^|[\s"'`(=:])\/(?:work|Users|root)\/\w/],
    [
      "the host of a package registry",
      /https?:\/\/[^\s"'/]*(?:registry|npmjs|artifactory|verdaccio|pypi)[^\s"'/]*\//,
    ],
    ["a marker for unfinished work", /\b(?:TODO|FIXME|XXX)\b/],
  ])("finds no file that contains %s", (_, pattern) => {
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
