import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { FIRST } from "./order.ts";
import { files, makeTargets, read, root } from "./repository.ts";
import {
  fileLength,
  importDirections,
  isPure,
  lazyImportsAreOurs,
  noBarrel,
  noDefaultExport,
  noFixedSleep,
  noOtherWayOut,
  noReplacedModule,
  packagesAtStart,
  parse,
  operationsAnswer,
  purity,
  roomDirections,
  runtimesWriteState,
  type Source,
  verbsAsk,
} from "./source-rules.ts";

const sources = files
  .filter((path) => /^(src|test|bench)\/.*\.ts$/.test(path))
  .map((path) => parse(path, read(path)));
const isTest = ({ path }: Source) => path.endsWith(".test.ts") || !path.startsWith("src/");
const product = sources.filter((source) => !isTest(source));
// The worker goes on with other files, and would collect its garbage among these trees until the end.
afterAll(() => void (sources.length = product.length = 0));

describe("the rules see what they forbid", () => {
  const cases: [string, (source: Source) => string[], string, string][] = [
    ["an upward import", importDirections, "src/redis/a.ts", 'import { x } from "../cluster/observe.ts";'],
    [
      "a verb that knows Kubernetes",
      importDirections,
      "src/operations/a.ts",
      'import { x } from "../runtimes/kubernetes/deploy.ts";',
    ],
    ["a sibling import", importDirections, "src/cluster/a.ts", 'import { x } from "../runtimes/runtime.ts";'],
    [
      "a lazy upward import",
      importDirections,
      "src/render/a.ts",
      'const x = await import("../cli/main.ts");',
    ],
    ["an upward re-export", importDirections, "src/topology/a.ts", 'export { x } from "../render/a.ts";'],
    [
      "a chosen runtime",
      importDirections,
      "src/steward/a.ts",
      'import { x } from "../runtimes/local/local.ts";',
    ],
    ["an unknown part", importDirections, "src/helpers/a.ts", ""],
    ["I/O in a pure file", purity, "src/render/a.ts", 'import { readFile } from "node:fs/promises";'],
    ["a clock in a pure file", purity, "src/topology/a.ts", "const now = Date.now();"],
    ["today in a pure file", purity, "src/cluster/findings.ts", "const now = new Date();"],
    ["the environment in a pure file", purity, "src/cluster/can.ts", "const home = process.env;"],
    [
      "an impure import of ours",
      purity,
      "src/operations/plans/plan-up.ts",
      'import { x } from "../../redis/client.ts";',
    ],
    [
      "a verb in a plan",
      roomDirections,
      "src/operations/plans/a.ts",
      'import type { X } from "../switchover.ts";',
    ],
    [
      "a room on the same floor",
      roomDirections,
      "src/operations/logs/a.ts",
      'import { x } from "../inspect/a.ts";',
    ],
    ["an unknown room", roomDirections, "src/operations/things/a.ts", ""],
    ["a default export", noDefaultExport, "src/cli/a.ts", "export default function a() {}"],
    [
      "a barrel",
      noBarrel,
      "src/redis/all.ts",
      'export * from "./info.ts";\nexport { a } from "./client.ts";',
    ],
    ["a long file", fileLength, "src/cli/a.ts", "x;\n".repeat(501)],
    ["a sleep", noFixedSleep, "test/a.ts", "await clock.sleep(2 * 1_000);"],
    ["another way out", noOtherWayOut, "src/cli/commands/a.ts", "process.stdout.write(theirs);"],
    ["a way out by its stream", noOtherWayOut, "src/cli/a.ts", "show({ output: process.stderr });"],
    [
      "a question of a command's own",
      verbsAsk,
      "src/cli/commands/a.ts",
      "if (!(await agreed(io, yes, question, name))) return 1;",
    ],
    ["an answer of a printer's own", operationsAnswer, "src/cli/print/a.ts", "export function aJson() {}"],
    [
      "an answer that a command shapes",
      operationsAnswer,
      "src/cli/commands/a.ts",
      "json(io, { names: all.map(({ id }) => id) });",
    ],
    [
      "a file in the state directory, past the store",
      runtimesWriteState,
      "src/operations/a.ts",
      'import { readFileSync, writeFileSync } from "node:fs"; writeFileSync(`${topology.stateDir}/a`, "");',
    ],
    ["the console", noOtherWayOut, "src/steward/a.ts", "console.log(theirs);"],
    ["a replaced module", noReplacedModule, "test/a.test.ts", 'vi.mock("./b.ts", () => ({}));'],
    [
      "a timer used as a sleep",
      noFixedSleep,
      "test/a.ts",
      "await new Promise((done) => setTimeout(done, 100));",
    ],
  ];
  test.each(cases)("%s", (_, rule, path, text) => {
    expect(rule(parse(path, text))).toHaveLength(1);
  });

  const fine: [string, (source: Source) => string[], string, string][] = [
    ["a downward import", importDirections, "src/cli/a.ts", 'import { x } from "../topology/model.ts";'],
    [
      "the snapshot's types in a runtime",
      importDirections,
      "src/runtimes/a.ts",
      'import type { S } from "../cluster/snapshot.ts";',
    ],
    [
      "a runtime's type in cluster",
      importDirections,
      "src/cluster/a.ts",
      'import { type R } from "../runtimes/runtime.ts";',
    ],
    ["a type of an impure file", purity, "src/render/a.ts", 'import type { Redis } from "ioredis";'],
    ["a date from a number", purity, "src/render/a.ts", "new Date(at).toISOString();"],
    [
      "a file that also re-exports",
      noBarrel,
      "src/redis/a.ts",
      'export { b } from "./b.ts";\nexport const a = 1;',
    ],
    ["a look at the terminal", noOtherWayOut, "src/cli/a.ts", "const wide = process.stdout.columns;"],
    ["a polling interval", noFixedSleep, "src/steward/a.ts", "await clock.sleep(50);"],
    [
      "an explained sleep",
      noFixedSleep,
      "test/a.ts",
      "// allow-sleep: nothing must happen in this window\nawait sleep(900);",
    ],
  ];
  test.each(fine)("and allow %s", (_, rule, path, text) => {
    expect(rule(parse(path, text))).toEqual([]);
  });
});

describe("sources", () => {
  test("are found", () => {
    expect(product.length).toBeGreaterThan(4);
    expect(product.some(({ path }) => isPure(path))).toBe(true);
  });
  test("import downward only", () => expect(product.flatMap(importDirections)).toEqual([]));
  test("of operations import from the rooms below theirs only", () =>
    expect(product.flatMap(roomDirections)).toEqual([]));
  test("load only files of ours lazily", () => expect(product.flatMap(lazyImportsAreOurs)).toEqual([]));
  // Every command once read Grafana's megabyte at its start, for the name of a port.
  test.each(["cli/commands/status", "cli/commands/up", "cli/steward-main", "cli/guide-main", "index"])(
    "leave the large packages to whoever needs them: %s",
    (entry) => {
      const large = /^(?:@grafana|@aws-sdk|@peculiar|age-encryption|ws$)/;
      const packages = packagesAtStart(product, `src/${entry}.ts`);
      expect(packages).toContain("ioredis");
      expect(packages.filter((name) => large.test(name))).toEqual([]);
    },
  );
  test("that judge or render are pure", () => expect(product.flatMap(purity)).toEqual([]));
  test("have named exports only", () => expect(sources.flatMap(noDefaultExport)).toEqual([]));
  test("have no barrels", () => expect(sources.flatMap(noBarrel)).toEqual([]));
  test("are of one subject", () => expect(product.flatMap(fileLength)).toEqual([]));
  test("wait on conditions", () => expect(sources.flatMap(noFixedSleep)).toEqual([]));
  test("say nothing past what cleans it", () => expect(product.flatMap(noOtherWayOut)).toEqual([]));
  test("ask what a verb proposes", () => expect(product.flatMap(verbsAsk)).toEqual([]));
  test("answer programs as any face could", () => expect(product.flatMap(operationsAnswer)).toEqual([]));
  test("leave the state directory to the runtimes", () =>
    expect(product.flatMap(runtimesWriteState)).toEqual([]));
  test("are tested as they are", () => expect(sources.flatMap(noReplacedModule)).toEqual([]));
});

test("the live tests that begin first are there", () => {
  expect(FIRST.filter((path) => !files.includes(path))).toEqual([]);
  expect(new Set(FIRST).size).toBe(FIRST.length);
});

describe("the Makefile", () => {
  // Every command that the first README promised, in its order, and what Vedette runs for it.
  const promised: [string, string][] = [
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
  const dryRun = (...args: string[]) => {
    // npm exports NODE, a make above us its flags: neither is part of what is tested.
    const { MAKEFLAGS: _flags, MFLAGS: _old, MAKELEVEL: _level, ...env } = process.env;
    const output = execFileSync("make", ["-n", "--no-print-directory", ...args], {
      cwd: root,
      env,
      encoding: "utf8",
    });
    return output.trimEnd().split("\n");
  };

  test.each(promised)("make %s", (target, command) => {
    const atTerminal = / \|\| \{ code=.*$/; // what a screen does about make's own error line
    expect(dryRun(target).map((line) => line.replace(atTerminal, ""))).toEqual([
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
        cwd: root,
        env,
        encoding: "utf8",
      });
      expect([status, stderr]).toEqual([2, expect.stringMatching(/status\] Error 1/)]);
    } finally {
      rmSync(bin, { recursive: true });
    }
  });

  test("hands FILE, NODE, YES, RUNTIME and ARGS on, quoted", () => {
    const line = dryRun(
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
    const output = execFileSync("make", ["-n", "clean", "logs"], { cwd: root, env, encoding: "utf8" });
    expect(output).not.toMatch(/--yes|usr.bin/);
  });

  test("`make` lists every target", () => {
    const { MAKEFLAGS: _flags, ...env } = process.env;
    const help = execFileSync("make", ["--no-print-directory"], { cwd: root, env, encoding: "utf8" });
    const listed = new Set([...help.matchAll(/^ {2}(\S+) {2,}\S/gm)].map(([, name]) => name));
    expect(listed).toEqual(new Set([...makeTargets].map((name) => name.replace("%", "1..3"))));
    expect(listed.size).toBeGreaterThan(30);
  });
});

test("ARCHITECTURE.md names files that exist", () => {
  const named = [...read("ARCHITECTURE.md").matchAll(/`([\w./-]+\.(?:ts|sh|json))(?::\w+)?`/g)];
  const known = (name: string) => files.some((path) => `/${path}`.endsWith(`/${name}`));
  expect(named.length).toBeGreaterThan(50);
  const state = /^(cluster|adopted|package|vedette|restore|rotation|plans\/|run\/)/;
  expect(named.flatMap(([, name = ""]) => (known(name) || state.test(name) ? [] : [name]))).toEqual([]);
});

describe("every file", () => {
  const binary = /\.(png|gif|ico|rdb|gz|tgz|woff2)$/;
  const texts = files.filter((path) => !binary.test(path) && path !== "test/repo.test.ts");

  test.each([
    ["a path of somebody's machine", /(?:^|[\s"'`(=:])\/(?:work|Users|root)\/\w/],
    [
      "the host of a package registry",
      /https?:\/\/[^\s"'/]*(?:registry|npmjs|artifactory|verdaccio|pypi)[^\s"'/]*\//,
    ],
    ["an unfinished place", /\b(?:TODO|FIXME|XXX)\b/],
  ])("is free of %s", (_, pattern) => {
    const found = texts.flatMap((path) =>
      read(path)
        .split("\n")
        .flatMap((line, index) =>
          pattern.test(line) ? [`${path}:${index + 1}: ${line.trim().slice(0, 80)}`] : [],
        ),
    );
    expect(found).toEqual([]);
  });
});
