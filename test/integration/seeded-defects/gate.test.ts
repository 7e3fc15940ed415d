import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import type { JsonTestResults } from "vitest/node";
import {
  buildWithDefect,
  listSeededDefects,
  type SeededDefect,
} from "../../faults/seeded-defects/seeded-defects.ts";
import { WAIT_TIMEOUT_PREFIX } from "../../support/wait-timeout.ts";

/** Runs the gate's test for a defect in the checkout `cwd`, and returns its exit code and the errors of failed tests. */
async function runGateTest(cwd: string, { file, title }: SeededDefect["gateTest"]) {
  const args = ["run", "--project=gate", "--reporter=json", "--outputFile=results.json"];
  const vitest = spawn("node_modules/.bin/vitest", [...args, file, "-t", title], {
    cwd,
    env: Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("VITEST"))),
    stdio: "ignore",
  });
  const [code] = (await once(vitest, "exit")) as [number | null];
  const { testResults } = JSON.parse(readFileSync(join(cwd, "results.json"), "utf8")) as JsonTestResults;
  const failures = testResults
    .flatMap(({ assertionResults }) => assertionResults)
    .flatMap(({ status, failureMessages }) => (status === "failed" ? (failureMessages ?? []) : []));
  return { code, failures };
}

// The whole gate would fail for trivial reasons, such as a patch that no longer applies. So each patch names a test.
it.for(listSeededDefects())(
  "fails a test of the gate only with the defect $name",
  async ({ file, gateTest }) => {
    const cwd = buildWithDefect(file);
    onTestFinished(() => rmSync(cwd, { recursive: true }));
    const { failures } = await runGateTest(cwd, gateTest);
    // A busy host can cause a wait timeout, so that does not count.
    const detections = failures.filter((message) => !message.includes(WAIT_TIMEOUT_PREFIX));
    expect(detections, `the failures of ${gateTest.file} > ${gateTest.title}`).not.toEqual([]);

    execFileSync("git", ["apply", "--reverse", file], { cwd });
    execFileSync(process.execPath, ["scripts/build.mjs"], { cwd, stdio: "pipe" });
    expect(await runGateTest(cwd, gateTest), "without the defect").toEqual({ code: 0, failures: [] });
  },
);
