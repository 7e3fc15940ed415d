import { spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { buildWithDefect, listSeededDefects } from "./seeded-defects/seeded-defects.ts";
import { readResults } from "./trial-results.ts";

it.for(listSeededDefects())("detects the seeded defect $name", async ({ file, rules, mode, env }) => {
  const cwd = buildWithDefect(file);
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
