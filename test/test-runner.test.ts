import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { repoRoot } from "./repo-files.ts";
import { LOCK_HELD_VARIABLE } from "./support/runner/test-lock.ts";

/** Creates a temporary directory with executable files, given as their content by relative path. */
function createCheckout(files: Record<string, string>): string {
  const dir = mkdtempSync(join(tmpdir(), "vedette-runner-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    writeFileSync(join(dir, path), content, { mode: 0o755 });
  }
  return dir;
}

function runIn(cwd: string, program: string, args: string[]) {
  const env = { PATH: process.env["PATH"], NO_COLOR: "1", [LOCK_HELD_VARIABLE]: "1" };
  const { status, stdout, stderr } = spawnSync(program, args, { cwd, env, encoding: "utf8" });
  return { status, output: stdout + stderr };
}

describe("make test and make test-all", () => {
  const AREAS = {
    gate: { description: "The gate", needs: ["shellcheck"] },
    console: { description: "The console", needs: ["chromium"] },
    chart: { description: "The chart", needs: ["helm"] },
  };

  /** Runs make with stubs that print their arguments. `missing` is a need that cannot be installed. */
  function runMake(args: string[], { lint = 0, tests = 0, missing = "nothing" } = {}) {
    const dir = createCheckout({
      "test/areas.json": JSON.stringify(AREAS),
      "scripts/bootstrap.sh": `#!/bin/sh\ncase "$*" in test*) echo "bootstrap $*" ;; *${missing}*) echo ${missing} ;; esac`,
      "scripts/lint.mjs": `console.log("lint output"); process.exitCode = ${lint};`,
      "node_modules/.bin/vitest": `#!/bin/sh\necho "vitest $*"; exit ${tests}`,
    });
    for (const file of ["Makefile", "scripts/test.mjs"]) cpSync(join(repoRoot, file), join(dir, file));
    return runIn(dir, "make", args);
  }

  it.each([
    { lint: 0, tests: 0, status: 0, summary: /gate\nTests passed, lint passed/ },
    { lint: 1, tests: 0, status: 2, summary: /lint output\nTests passed, lint FAILED/ },
    { lint: 0, tests: 1, status: 2, summary: /gate\nTests FAILED, lint passed/ },
  ])(
    "exits with $status if lint exits with $lint and Vitest with $tests",
    ({ status, summary, ...codes }) => {
      expect(runMake(["test"], codes)).toEqual({ status, output: expect.stringMatching(summary) });
    },
  );

  it("installs and runs only the named area, and passes ARGS to Vitest", () => {
    expect(runMake(["test-all", "AREA=console", "ARGS=-t login"], { lint: 1 })).toEqual({
      status: 0,
      output: expect.stringMatching(
        /^bootstrap test chromium\nvitest run --project=console -t login\nTests passed \(/,
      ),
    });
  });

  it("lists the areas if one is unknown, and installs nothing", () => {
    expect(runMake(["test-all", "AREA=console consol"])).toEqual({
      status: 2,
      output: expect.stringMatching(
        /^Unknown test area: consol\..*\n +gate +The gate\n +console .*\n +chart /,
      ),
    });
  });

  it.each([
    [["test"], "shellcheck"],
    [["test-all"], "shellcheck"],
    [["test-all", "CI=true"], "helm"],
    [["test-all", "AREA=console chart"], "helm"],
  ])("fails %j before any test runs if %s is missing", (args, missing) => {
    const { status, output } = runMake(args, { missing });
    expect([status, output]).toEqual([2, expect.stringContaining(`these packages are missing: ${missing}`)]);
    expect(output).not.toContain("vitest");
  });

  it("runs the other areas and names the one that lacks a program", () => {
    expect(runMake(["test-all"], { missing: "chromium" })).toEqual({
      status: 0,
      output: expect.stringMatching(
        /run --project=gate --project=chart\nnot run: the area console, .* chromium\n/,
      ),
    });
  });

  it.each(["ALL=1", "AREA=console"])("refers make test %s to make test-all", (variable) => {
    expect(runMake(["test", variable])).toEqual({
      status: 2,
      output: expect.stringContaining("`make test-all"),
    });
  });
});

describe("the check for skipped tests", () => {
  const globalSetup = join(repoRoot, "test/support/runner/global-setup.ts");

  function runVitest(project: string, ...args: string[]) {
    const dir = createCheckout({
      "vitest.config.mts": `export default ${JSON.stringify({ cacheDir: "cache", test: { name: project, globals: true, globalSetup } })};`,
      "a.test.js": `describe("a suite", () => {
        it("passes", () => {});
        it("mounts a disk", ({ skip }) => skip("needs root"));
      });`,
    });
    symlinkSync(join(repoRoot, "node_modules"), join(dir, "node_modules"));
    return runIn(dir, "node_modules/.bin/vitest", ["run", "--configLoader=native", ...args]);
  }

  it.each([
    ["console", 0],
    ["gate", process.platform === "linux" ? 1 : 0],
  ])("names a skipped test of the area %s, and exits with %i", (project, status) => {
    expect(runVitest(project)).toEqual({
      status,
      output: expect.stringContaining("not run: a.test.js > a suite > mounts a disk (needs root)"),
    });
  });

  it.each([
    ["suite > passes", 0],
    ["no such title", 1],
  ])("ignores the tests that -t %j excludes, and exits with %i", (title, status) => {
    expect(runVitest("gate", "-t", title)).toEqual({
      status,
      output: expect.not.stringContaining("not run"),
    });
  });
});
