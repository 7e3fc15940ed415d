import { execFileSync, spawnSync } from "node:child_process";
import {
  appendFileSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { copyPackageTo } from "./support/cli.ts";

let dir: string;
let vedette: string;
let dist: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "vedette-dist-"));
  vedette = copyPackageTo(dir);
  dist = dirname(vedette);
});
afterEach(() => rmSync(dir, { recursive: true }));

const findDistFiles = (pattern: RegExp) =>
  readdirSync(dist).flatMap((each) => (pattern.test(each) ? [join(dist, each)] : []));
const runNode = (...args: string[]) =>
  execFileSync(process.execPath, args, { encoding: "utf8", stdio: "pipe" });

it("loads every module of the built bundles, which most other tests do not use", () => {
  // Chunks are named after a hash or a module. Skip those of the programs, because loading them would run them.
  const programs = JSON.stringify(readdirSync(dist).map((name) => `./${name}`));
  const loadAll = `console.log(Object.keys(PROGRAM.chunks).filter((name) => !${programs}.includes(name)).map(requireChunk).length);`;
  appendFileSync(vedette, loadAll);
  const chunkCount = /^\d+$/m.exec(runNode(vedette, "--version"))?.[0];
  expect(Number(chunkCount)).toBeGreaterThan(100);
  const chunks = findDistFiles(/^(?:index|library-\w+)\.mjs$/);
  expect(chunks.length).toBeGreaterThan(1);
  runNode("--input-type=module", "-e", chunks.map((file) => `import ${JSON.stringify(file)};`).join(""));
});

/** Runs the CLI after a preload script, in a directory without a cluster. */
function runWithPreload(script: string, args: readonly string[]) {
  const preload = join(dir, "preload.cjs");
  writeFileSync(preload, script);
  return spawnSync(process.execPath, ["-r", preload, vedette, ...args], { cwd: dir, encoding: "utf8" });
}

it("loads a command's code after dist/ has been deleted under the running process", () => {
  const deleteBeforeFirstChunk = `const vm = require("node:vm"), { compileFunction } = vm;
    vm.compileFunction = (...args) => {
      require("node:fs").rmSync(${JSON.stringify(dist)}, { recursive: true, force: true });
      return compileFunction(...args);
    };`;
  const { stdout, stderr } = runWithPreload(deleteBeforeFirstChunk, ["config", "show"]);
  expect(existsSync(dist)).toBe(false);
  expect(stdout, stderr).toContain("redis.port");
});

it.each([
  { command: "--help", maxKb: 200 },
  { command: "status --help", maxKb: 200 },
  { command: "complete -- st", maxKb: 160 },
  { command: "complete -- status --", maxKb: 160 },
  { command: "complete -- start redis", maxKb: 750 },
])("loads at most $maxKb KB of code for `vedette $command`", ({ command, maxKb }) => {
  const countCompiledBytes = `const vm = require("node:vm"), { compileFunction } = vm;
    let bytes = 0;
    vm.compileFunction = (source, ...args) => ((bytes += source.length), compileFunction(source, ...args));
    process.on("exit", () => console.error(bytes));`;
  const { status, stdout, stderr } = runWithPreload(countCompiledBytes, command.split(" "));
  expect({ status, stdout }).toEqual({ status: 0, stdout: expect.stringMatching(/status|--json|redis-/) });
  expect(Number(stderr)).toBeGreaterThan(0);
  // Above the limit, a static import has probably pulled in a package or the configuration schema.
  expect(Number(stderr) / 1000).toBeLessThan(maxKb);
});

it("fails if a program runs out of work before it has finished", () => {
  const neverFinish = `require("node:vm").compileFunction = () => (chunk) => (chunk.exports.ended = new Promise(() => {}));`;
  expect(runWithPreload(neverFinish, []).status).toBe(13);
});

it("exports the same names to `require` as to `import`, without loading an ES module", () => {
  // Jest's default setup cannot load ES modules, although `require` can.
  const listExports = (expression: string) =>
    execFileSync(
      process.execPath,
      [
        "--no-experimental-require-module",
        "-e",
        `Promise.resolve(${expression}).then((library) => console.log(Object.keys(library).sort().join()))`,
      ],
      { cwd: dirname(dist), encoding: "utf8" },
    );
  const required = listExports('require("vedette")');
  expect(required).toContain("startCluster");
  expect(required).toBe(listExports('import("vedette")'));
});

it("writes nothing to the installation directory when a command runs", () => {
  const before = readdirSync(dist);
  expect(runNode(vedette, "--version")).toMatch(/^\d+\.\d+\.\d+/);
  expect(readdirSync(dist)).toEqual(before);
});

it("escapes the non-ASCII text of `html` templates instead of replacing it", () => {
  const text = readFileSync(findDistFiles(/^programs-/)[0]!, "utf8");
  // The monthly report has an arrow between the old and the new master.
  expect(/<small>\$\{\s*failover\w*\.from[^}]*\} (\S+) /.exec(text)?.[1]).toBe("\\u2192");
  expect(Buffer.byteLength(text)).toBe(text.length);
});
