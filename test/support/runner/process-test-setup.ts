import { join, relative } from "node:path";
import { afterAll, expect } from "vitest";
import { watchCpuAsCommand } from "./cpu-watch.ts";
import { collectClusterLogs } from "./kept-logs.ts";

// Vitest runs this file before each test file. In the gate, a worker also runs unit tests, which must not be affected.

const PROCESS_TESTS = /^test\/(?:integration|attack|docker|hosts|kubernetes|soak)\//;

/** The library does not watch for CPU starvation, so its tests run with the fixed timeouts. */
const LIBRARY_TESTS = "test/integration/clients/library.test.ts";

const PROJECT_DIR = join(import.meta.dirname, "../../..");
const file = relative(PROJECT_DIR, expect.getState().testPath ?? "");

// A test that timed out during an in-process command has left this worker in its cluster's deleted directory.
process.chdir(PROJECT_DIR);

if (PROCESS_TESTS.test(file)) {
  if (file !== LIBRARY_TESTS) afterAll(watchCpuAsCommand());

  // This hook is registered first, so it runs after the hooks that destroy the file's clusters.
  const keepLogsOfFailures = collectClusterLogs();
  // oxlint-disable-next-line no-empty-pattern -- Vitest requires a destructuring pattern here
  afterAll(({}, suite) => {
    for (const message of keepLogsOfFailures(suite)) console.error(message);
  });
}
