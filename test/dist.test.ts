import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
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
  const [script = ""] = findDistFiles(/^programs-\w+\.cjs$/);
  const text = readFileSync(script, "latin1");
  // Match esbuild's lazy module initializers. Skip the entry points, because initializing them would run
  // them.
  const modules = [...text.matchAll(/(init_\w+)=\s*__esm\(\s*\{\s*"src\/(?!bin\/)/g)];
  expect(modules.length).toBeGreaterThan(500);
  const initCalls = modules.map(([, initializer]) => `${initializer}();`).join("");
  writeFileSync(script, `${text}\n${initCalls}console.log("all");`);
  expect(runNode(vedette, "--version")).toMatch(/^all\n/);
  const chunks = findDistFiles(/^(?:index|library-\w+)\.js$/);
  expect(chunks.length).toBeGreaterThan(1);
  runNode("--input-type=module", "-e", chunks.map((file) => `import ${JSON.stringify(file)};`).join(""));
});

it("exports the same names to `require` as to `import`, without loading an ES module", () => {
  // Jest's default setup cannot load ES modules, although `require` can since Node.js 20.19.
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
  const [script = ""] = findDistFiles(/^programs-\w+\.cjs$/);
  const text = readFileSync(script, "utf8");
  // The monthly report has an arrow between the old and the new master.
  expect(/<small>\$\{\s*failover\w*\.from[^}]*\} (\S+) /.exec(text)?.[1]).toBe("\\u2192");
  expect(Buffer.byteLength(text)).toBe(text.length);
});
