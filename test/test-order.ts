/**
 * The long test files, in the order in which they start within their area. The longest come first so that no CPU is idle
 * at the end. The order affects only the total run time.
 */
export const TEST_START_ORDER = [
  "test/node-start.test.ts",
  "test/integration/core/restore.test.ts",
  "test/integration/core/safe-start.test.ts",
  "test/integration/core/switchover.test.ts",
  "test/integration/core/backup.test.ts",
  "test/integration/core/fast-failover.test.ts",
  "test/integration/core/lost-writes.test.ts",
  "test/integration/core/secured-cluster.test.ts",
  "test/integration/core/released-samples.test.ts",
  "test/integration/data-safety/outdated-files.test.ts",
  "test/integration/data-safety/restart-data-safety.test.ts",
  "test/integration/data-safety/crash-sample.test.ts",
  "test/integration/data-safety/truncated-aof.test.ts",
];
