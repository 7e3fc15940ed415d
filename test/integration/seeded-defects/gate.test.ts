import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import type { JsonTestResults } from "vitest/node";
import { buildWithDefect, listSeededDefects } from "../../faults/seeded-defects/seeded-defects.ts";
import { WAIT_TIMEOUT_PREFIX } from "../../support/wait-timeout.ts";

// The whole gate would fail for trivial reasons, such as a patch that no longer applies. So each patch names a test.
it.for(listSeededDefects())("fails a test of the gate with the defect $name", async ({ file, gateTest }) => {
  const cwd = buildWithDefect(file);
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const args = ["run", "--project=gate", "--reporter=json", "--outputFile=results.json"];
  const vitest = spawn("node_modules/.bin/vitest", [...args, gateTest.file, "-t", gateTest.title], {
    cwd,
    env: Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("VITEST"))),
    stdio: "ignore",
  });
  await once(vitest, "exit");

  const { testResults } = JSON.parse(readFileSync(join(cwd, "results.json"), "utf8")) as JsonTestResults;
  const failures = testResults
    .flatMap(({ assertionResults }) => assertionResults)
    .flatMap(({ status, failureMessages }) => (status === "failed" ? (failureMessages ?? []) : []))
    .filter((message) => !message.includes(WAIT_TIMEOUT_PREFIX)); // a busy host causes these too
  expect(failures, `the failures of ${gateTest.file} > ${gateTest.title}`).not.toEqual([]);
});
