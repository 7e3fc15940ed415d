import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { WAIT_TIMEOUT_PREFIX } from "./test/support/wait-timeout.ts";
import { TEST_START_ORDER } from "./test/test-order.ts";

const isProcessTest = (file: string) => /(?:^|\/)test\/(?:integration|docker)\//.test(file);

/**
 * Orders test files: unit tests first, because they give the fastest feedback. Within each kind, the files in
 * `TEST_START_ORDER` run before the others.
 */
class UnitFirstSequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const getRank = ({ moduleId }: TestSpecification) => {
      const index = TEST_START_ORDER.findIndex((name) => moduleId.endsWith(name));
      if (index !== -1) return index;
      return isProcessTest(moduleId)
        ? TEST_START_ORDER.length
        : TEST_START_ORDER.findIndex(isProcessTest) - 0.5;
    };
    return (await super.sort(files)).toSorted((a, b) => getRank(a) - getRank(b));
  }
}

// `isolate: false` loads modules once per worker instead of once per file, so tests must not mock modules.

/**
 * V8 flags for test workers. A worker is often idle, and by default V8 would garbage-collect its small heap
 * each time.
 */
const execArgv = ["--no-memory-reducer", "--initial-old-space-size=512"];

/** Tag a test with `EXTENDED` from test/support/extended-tests.ts, or an entire file with a `@module-tag` comment. */
const tags = [
  { name: "extended", description: "Slow; runs only with ALL=1.", skip: process.env["TEST_ALL"] !== "1" },
];

/** A stall on a busy host can exceed the default `expect.poll` timeout of 1 s. */
const expect = { poll: { timeout: 10_000 } };

/**
 * Options for tests that run real processes on a busy host. A test is retried once after a wait timeout.
 * Four workers keep two cores busy; more only delay the servers until commands time out. Every wait is on a
 * condition, so timeouts can be generous.
 */
const processTestOptions = {
  tags,
  expect,
  isolate: false,
  execArgv,
  maxWorkers: 4,
  testTimeout: 240_000,
  hookTimeout: 240_000,
  retry: { count: 1, condition: new RegExp(`^${WAIT_TIMEOUT_PREFIX}`) },
  setupFiles: ["test/support/retry-guard.ts"],
  sequence: { groupOrder: 1 },
};

/**
 * The attack tests, plus the process and container tests that guard against vulnerabilities found by earlier
 * attacks.
 */
const ATTACK_TESTS = [
  "test/attack/**/*.test.ts",
  "test/integration/security/acl-permissions.test.ts",
  "test/integration/security/generated-password.test.ts",
  "test/integration/monitoring/alertmanager.test.ts",
  "test/docker/secured.test.ts",
];

const UNIT_TESTS = [
  "src/**/*.test.ts",
  "test/*.test.ts",
  "test/{chart,docs}/*.test.ts",
  "test/faults/*/*.test.ts",
];
const INTEGRATION_TESTS = "test/integration/**/*.test.ts";
const DOCKER_TESTS = "test/docker/**/*.test.ts";

export default defineConfig({
  test: {
    globalSetup: "test/support/global-setup.ts",
    // Vitest selects a quieter reporter in some environments, which would hide retries.
    reporters: ["default"],
    sequence: { sequencer: UnitFirstSequencer },
    projects: [
      // `make test` runs the next three projects as one, because each project starts its own workers and
      // transpiles and loads the sources again.
      {
        test: {
          ...processTestOptions,
          name: "all",
          include: [...UNIT_TESTS, INTEGRATION_TESTS, DOCKER_TESTS],
        },
      },
      {
        test: {
          name: "unit",
          tags,
          expect,
          include: UNIT_TESTS,
          isolate: false,
          maxWorkers: 2,
          testTimeout: 60_000,
          sequence: { groupOrder: 0 },
        },
      },
      { test: { ...processTestOptions, name: "integration", include: [INTEGRATION_TESTS] } },
      // Each test file gets its own Docker engine.
      { test: { ...processTestOptions, name: "docker", include: [DOCKER_TESTS] } },
      {
        // Run by `make test-kubernetes`. Requires a Kubernetes cluster that kubectl can reach.
        test: {
          ...processTestOptions,
          name: "kubernetes",
          include: ["test/kubernetes/**/*.test.ts"],
          fileParallelism: false, // a test may stop a Kubernetes node that all files share
          retry: 0,
          testTimeout: 600_000,
          hookTimeout: 600_000,
          sequence: { groupOrder: 4 },
        },
      },
      {
        // Run by `make test-hosts`. Requires Linux hosts; see CONTRIBUTING.md.
        test: {
          ...processTestOptions,
          name: "hosts",
          include: ["test/hosts/**/*.test.ts"],
          fileParallelism: false, // all files share the hosts
          retry: 0,
          testTimeout: 600_000,
          hookTimeout: 600_000,
          sequence: { groupOrder: 5 },
        },
      },
      // Run by `make attack` and `make soak`.
      {
        test: {
          ...processTestOptions,
          name: "attack",
          include: ATTACK_TESTS,
          maxWorkers: 1,
          sequence: { groupOrder: 2 },
        },
      },
      {
        // Run by `make test-faults`. Each file is one mode of the fault harness.
        test: {
          name: "faults",
          include: ["test/faults/*.test.ts"],
          fileParallelism: false,
          execArgv,
          testTimeout: 0,
          hookTimeout: 600_000,
          sequence: { groupOrder: 6 },
        },
      },
      {
        // Long-running; only `make soak` runs this project.
        test: {
          name: "soak",
          tags,
          include: ["test/soak/**/*.test.ts"],
          fileParallelism: false,
          testTimeout: 0,
          hookTimeout: 120_000,
          sequence: { groupOrder: 3 },
        },
      },
    ],
  },
});
