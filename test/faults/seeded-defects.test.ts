import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { expect, it } from "vitest";
import { listSeededDefects } from "./seeded-defects/seeded-defects.ts";
import { readResults } from "./trial-results.ts";

const UNCOPIED = ["node_modules", "dist", "release", "backups", ".git", ".vedette"];

it.for(listSeededDefects())("detects the seeded defect $name", async ({ file, rules, mode, env }) => {
  const cwd = mkdtempSync(join(tmpdir(), "vedette-seeded-"));
  cpSync(resolve(), cwd, {
    recursive: true,
    filter: (path) => path === resolve() || !UNCOPIED.includes(basename(path)),
  });
  symlinkSync(resolve("node_modules"), join(cwd, "node_modules"));
  execFileSync("git", ["apply", file], { cwd });
  execFileSync(process.execPath, ["scripts/build.mjs"], { cwd });

  const resultsDir = join(cwd, "results");
  const inherited = Object.entries(process.env).filter(([name]) => !/^(FAULTS_|VITEST)/.test(name));
  const selection = { ...env, FAULTS_RESULTS: resultsDir, FAULTS_STOP_AT: rules.join(), FAULTS_JOBS: "1" };
  // The expected failure goes to stderr, and the progress to stdout.
  const harness = spawn("node_modules/.bin/vitest", ["run", "--project", "faults", mode], {
    cwd,
    env: { ...Object.fromEntries(inherited), ...selection },
    stdio: ["ignore", "inherit", "ignore"],
  });
  await once(harness, "exit");

  const broken = readResults(resultsDir).flatMap(({ violations }) => violations.map(({ rule }) => rule));
  expect(
    broken.some((rule) => rules.includes(rule)),
    `a trial in ${resultsDir} breaks ${rules.join(" or ")}`,
  ).toBe(true);
  rmSync(cwd, { recursive: true });
});
