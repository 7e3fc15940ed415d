// Finds flaky tests. Runs the tests repeatedly with all CPUs under load, and ranks the failures, including those that
// passed on retry.
//
// Usage: FLAKY_RUNS=5 node scripts/flaky.mjs [vitest arguments]
// Without --project it runs the integration tests. Exits with 1 if a run failed. Timeouts that passed on retry do not count.
import { fork, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { formatFailure } from "./test-report.mjs";

const self = fileURLToPath(import.meta.url);
const BUSY_FLAG = "--keep-busy";

/** Keeps one CPU busy. Yields every 50 ms, so that the process can exit when its parent disconnects. */
function generateCpuLoad() {
  process.once("disconnect", () => process.exit());
  const work = () => {
    const end = performance.now() + 50;
    while (performance.now() < end);
    setImmediate(work);
  };
  work();
}

/** Runs the tests once and returns the summary, or null if the run was interrupted before it wrote one. */
function runOnce(args, directory) {
  const file = join(directory, "summary");
  rmSync(`${file}.json`, { force: true });
  spawnSync(process.execPath, [join(dirname(self), "test.mjs"), ...args], {
    stdio: "inherit",
    env: { ...process.env, TEST_SUMMARY_FILE: file },
  });
  return existsSync(`${file}.json`) ? JSON.parse(readFileSync(`${file}.json`, "utf8")) : null;
}

/**
 * Returns `{count, fatalCount, first}` for each test that failed: all its failures, those that failed a run, and the
 * first failure. Sorts by `fatalCount` and then by `count`, highest first.
 */
function rankFailures(summaries) {
  const byTest = new Map();
  for (const { failures, timeouts } of summaries) {
    const all = [...failures.map((each) => [each, 1]), ...timeouts.map((each) => [each, 0])];
    for (const [each, fatalCount] of all) {
      const key = `${each.file} ${each.test}`;
      const entry = byTest.get(key) ?? { count: 0, fatalCount: 0, first: each };
      byTest.set(key, { ...entry, count: entry.count + 1, fatalCount: entry.fatalCount + fatalCount });
    }
  }
  return [...byTest.values()].toSorted((a, b) => b.fatalCount - a.fatalCount || b.count - a.count);
}

function main(cliArgs) {
  const runs = Number(process.env["FLAKY_RUNS"] || 5);
  if (!Number.isInteger(runs) || runs < 1) {
    console.error("FLAKY_RUNS must be a positive integer");
    process.exit(2);
  }
  const args = cliArgs.some((each) => each.startsWith("--project"))
    ? cliArgs
    : ["--project", "integration", ...cliArgs];
  const directory = mkdtempSync(join(tmpdir(), "vedette-flaky-"));
  const loadProcesses = Array.from({ length: availableParallelism() }, () => fork(self, [BUSY_FLAG]));
  const summaries = [];
  try {
    for (let run = 1; run <= runs; run++) {
      console.log(`\nrun ${run} of ${runs}, with ${loadProcesses.length} CPUs under load`);
      const summary = runOnce(args, directory);
      if (summary === null) break;
      summaries.push(summary);
    }
  } finally {
    for (const child of loadProcesses) child.kill();
    rmSync(directory, { recursive: true, force: true });
  }
  const ranked = rankFailures(summaries);
  console.log(`\n${ranked.length || "no"} tests failed in ${summaries.length} of ${runs} runs`);
  for (const { count, fatalCount, first } of ranked)
    console.log(`  ${count} failures, ${fatalCount} of which failed the run: ${formatFailure(first)}`);
  const allRunsFinished = summaries.length === runs;
  process.exitCode = allRunsFinished && ranked.every(({ fatalCount }) => fatalCount === 0) ? 0 : 1;
}

if (process.argv[2] === BUSY_FLAG) generateCpuLoad();
else main(process.argv.slice(2));
