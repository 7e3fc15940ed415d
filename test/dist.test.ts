import { execFileSync } from "node:child_process";
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { packageBelow } from "./kit/cli.ts";

let dir: string;
let vedette: string;
let dist: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "vedette-dist-"));
  vedette = packageBelow(dir);
  dist = dirname(vedette);
});
afterEach(() => rmSync(dir, { recursive: true }));

const named = (name: RegExp) =>
  readdirSync(dist).flatMap((each) => (name.test(each) ? [join(dist, each)] : []));
const node = (...args: string[]) => execFileSync(process.execPath, args, { encoding: "utf8", stdio: "pipe" });

it("every part of what is built can be loaded: most commands of tests run from the sources", () => {
  const [script = ""] = named(/^programs-\w+\.cjs$/);
  const text = readFileSync(script, "latin1");
  // As esbuild writes a module that is set up when it is first imported. Those of the programs themselves would run them.
  const modules = [...text.matchAll(/(init_\w+)=\s*__esm\(\s*\{\s*"src\/(?!cli\/(?:bin|\w+-main)\.ts)/g)];
  expect(modules.length).toBeGreaterThan(500);
  const all = modules.map(([, setUp]) => `${setUp}();`).join("");
  writeFileSync(
    script,
    text.replace(/return module\.exports; \}\);/, (end) => `${all}console.log("all");${end}`),
  );
  expect(node(vedette, "--version")).toMatch(/^all\n/);
  const chunks = named(/^(?:index|library-\w+)\.js$/);
  expect(chunks.length).toBeGreaterThan(1);
  node("--input-type=module", "-e", chunks.map((file) => `import ${JSON.stringify(file)};`).join(""));
});

describe("what V8 has compiled", () => {
  const VERSION = /^\d+\.\d+\.\d+/;
  /** A command that takes itself to have run for so many seconds; `before` is code that runs first. */
  const run = (seconds: number, before = "") => {
    const first = encodeURIComponent(`process.uptime = () => ${seconds}; ${before}`);
    expect(node(`--import=data:text/javascript,${first}`, vedette, "--version")).toMatch(VERSION);
  };
  const caches = () => named(/\.cache/).map((file) => ({ file, inode: statSync(file).ino }));

  it("is kept by the first command and once more by the first long one, and taken by all others", () => {
    run(0);
    const first = caches();
    expect(first).toHaveLength(1);
    run(0);
    expect(caches()).toEqual(first);
    run(60);
    const both = caches();
    expect(both).toHaveLength(2);
    run(60);
    expect(caches()).toEqual(both);
  });

  it("does not hold up the end of a program that has failed", () => {
    expect(() => node(vedette, "no-such-command")).toThrow("no-such-command");
    expect(caches()).toEqual([]);
  });

  it("is made anew when it is cut short", () => {
    run(60);
    const [cache = ""] = named(/\.cache$/);
    truncateSync(cache, 1_000);
    run(0);
    expect(statSync(cache).size).toBeGreaterThan(1_000);
  });

  it("is done without on a full disk, where nothing is left of it", () => {
    const full = `const fs = (await import("node:fs")).default, write = fs.writeFileSync;
      fs.writeFileSync = (file) => { write(file, "half"); throw new Error("ENOSPC"); };`;
    run(60, full);
    expect(caches()).toEqual([]);
  });
});
