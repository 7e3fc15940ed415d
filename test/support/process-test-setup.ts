import { join, relative } from "node:path";
import { afterAll, expect } from "vitest";
import { watchCpuAsCommand } from "./cpu-watch.ts";

// Vitest runs this file before each test file. In the gate, a worker also runs unit tests, which must not be affected.

const PROCESS_TESTS = /^test\/(?:integration|attack|docker|hosts|kubernetes|soak)\//;

/** The library does not watch for CPU starvation, so its tests run with the fixed timeouts. */
const LIBRARY_TESTS = "test/integration/clients/library.test.ts";

const file = relative(join(import.meta.dirname, "../.."), expect.getState().testPath ?? "");

if (PROCESS_TESTS.test(file)) {
  if (file !== LIBRARY_TESTS) afterAll(watchCpuAsCommand());
}
