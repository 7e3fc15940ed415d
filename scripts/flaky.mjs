// Finds tests that fail now and then: runs them again and again while every processor is kept busy, and ranks what
// failed, be it only at its first try.
//
// Usage: FLAKY_RUNS=5 node scripts/flaky.mjs [vitest arguments]
// Without a --project the live tests run. The exit code is 1 when a run failed, and 0 when there were only retried timeouts.
import { fork, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { formatFailure } from "./test-report.mjs";

const self = fileURLToPath(import.meta.url);
const BUSY = "--keep-busy";

/** Takes all that it can get of a processor, in pieces, so that it hears when its parent has gone. */
function keepBusy() {
  process.once("disconnect", () => process.exit());
  const work = () => {
    const end = performance.now() + 50;
    while (performance.now() < end);
    setImmediate(work);
  };
  work();
}

/** The run's own summary; null when it was ended before it could. */
function runOnce(args, directory) {
  const file = join(directory, "summary");
  rmSync(`${file}.json`, { force: true });
  spawnSync(process.execPath, [join(dirname(self), "test.mjs"), ...args], {
    stdio: "inherit",
    env: { ...process.env, TEST_SUMMARY_FILE: file },
  });
  return existsSync(`${file}.json`) ? JSON.parse(readFileSync(`${file}.json`, "utf8")) : null;
}

/** The tests that failed, the most frequent first: `{times, forGood, first}`. */
function rank(summaries) {
  const found = new Map();
  for (const { failures, timeouts } of summaries) {
    const all = [...failures.map((each) => [each, 1]), ...timeouts.map((each) => [each, 0])];
    for (const [each, forGood] of all) {
      const key = `${each.file} ${each.test}`;
      const known = found.get(key) ?? { times: 0, forGood: 0, first: each };
      found.set(key, { ...known, times: known.times + 1, forGood: known.forGood + forGood });
    }
  }
  return [...found.values()].toSorted((a, b) => b.forGood - a.forGood || b.times - a.times);
}

function main(given) {
  const runs = Number(process.env["FLAKY_RUNS"] || 5);
  if (!Number.isInteger(runs) || runs < 1) {
    console.error("FLAKY_RUNS must be a whole number above 0");
    process.exit(2);
  }
  const args = given.some((each) => each.startsWith("--project")) ? given : ["--project", "live", ...given];
  const directory = mkdtempSync(join(tmpdir(), "vedette-flaky-"));
  const busy = Array.from({ length: availableParallelism() }, () => fork(self, [BUSY]));
  const summaries = [];
  try {
    for (let run = 1; run <= runs; run++) {
      console.log(`\nrun ${run} of ${runs}, with ${busy.length} processors kept busy`);
      const summary = runOnce(args, directory);
      if (summary === null) break;
      summaries.push(summary);
    }
  } finally {
    for (const child of busy) child.kill();
    rmSync(directory, { recursive: true, force: true });
  }
  const ranked = rank(summaries);
  console.log(`\n${ranked.length || "no"} tests failed in ${summaries.length} of ${runs} runs`);
  for (const { times, forGood, first } of ranked)
    console.log(`  ${times} times, ${forGood} of them failing the run: ${formatFailure(first)}`);
  const whole = summaries.length === runs;
  process.exitCode = whole && ranked.every(({ forGood }) => forGood === 0) ? 0 : 1;
}

if (process.argv[2] === BUSY) keepBusy();
else main(process.argv.slice(2));
