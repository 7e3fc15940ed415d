import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestProject } from "vitest/node";
import { putSelectedServerOnPath } from "../servers/current-servers.ts";
import { checkSkippedTests } from "./skipped-tests.ts";
import { acquireTestLock, LOCK_HELD_VARIABLE } from "./test-lock.ts";

/**
 * Waits for any other test run on this machine, prepares the environment that the test workers inherit, and returns
 * Vitest's teardown function.
 */
export async function setup({ vitest }: TestProject): Promise<() => void> {
  // The unit tests start no cluster, so they can run next to another run.
  const needsLock = !process.env[LOCK_HELD_VARIABLE] && vitest.projects.some(({ name }) => name !== "unit");
  const releaseLock = needsLock ? await acquireTestLock((message) => vitest.logger.log(message)) : null;
  process.env[LOCK_HELD_VARIABLE] = "1";
  putSelectedServerOnPath();
  // Tests share the cache of config dry runs, and leave nothing in the home directory.
  const cacheDir = mkdtempSync(join(tmpdir(), "vedette-test-cache-"));
  process.env["XDG_CACHE_HOME"] = cacheDir;
  // Tests expect the messages for direct CLI use, even under make.
  delete process.env["VEDETTE_PROGRAM"];
  // Helm, promtool and Docker are short-lived Go programs that spend a fifth of their time on garbage collection.
  process.env["GOGC"] ??= "300";
  return () => {
    releaseLock?.();
    rmSync(cacheDir, { recursive: true, force: true });
    // This check is not in the reporter, because `--reporter` would replace it.
    if (!process.exitCode) checkSkippedTests(vitest);
  };
}
