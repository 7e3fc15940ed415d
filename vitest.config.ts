import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { QuietReporter } from "./test/support/runner/quiet-reporter.ts";
import { SEPARATE_SUITES, TEST_AREAS, type TestArea } from "./test/test-areas.ts";
import { TEST_START_ORDER } from "./test/test-order.ts";

const isProcessTest = (file: string) => /(?:^|\/)test\/(?:integration|docker)\//.test(file);

/**
 * Orders test files. The areas run in the order of test/areas.json. Within an area, the unit tests come first, because
 * they give the fastest feedback. Within each kind, the files in `TEST_START_ORDER` run before the others.
 */
class UnitFirstSequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const getAreaRank = ({ project }: TestSpecification) => Object.keys(TEST_AREAS).indexOf(project.name);
    const getFileRank = ({ moduleId }: TestSpecification) => {
      const index = TEST_START_ORDER.findIndex((name) => moduleId.endsWith(name));
      if (index !== -1) return index;
      return isProcessTest(moduleId)
        ? TEST_START_ORDER.length
        : TEST_START_ORDER.findIndex(isProcessTest) - 0.5;
    };
    return (await super.sort(files)).toSorted(
      (a, b) => getAreaRank(a) - getAreaRank(b) || getFileRank(a) - getFileRank(b),
    );
  }
}

// `isolate: false` loads modules once per worker instead of once per file, so tests must not mock modules.

/**
 * V8 flags for test workers. A worker is often idle, and by default V8 would garbage-collect its small heap
 * each time.
 */
const execArgv = ["--no-memory-reducer", "--initial-old-space-size=512"];

/** A stall on a busy host can exceed the default `expect.poll` timeout of 1 s. */
const expect = { poll: { timeout: 10_000 } };

/**
 * Options for tests that run real processes on a busy host.
 * Four workers keep two cores busy; more only delay the servers until commands time out. Every wait is on a
 * condition, so timeouts can be generous.
 */
const processTestOptions = {
  expect,
  isolate: false,
  execArgv,
  maxWorkers: 4,
  testTimeout: 240_000,
  hookTimeout: 240_000,
  setupFiles: ["test/support/runner/process-test-setup.ts"],
  sequence: { groupOrder: 1 },
};

/** Returns the project that runs one area of `make test-all`. */
function defineAreaProject([name, { include, exclude = [], workers, server, setupFile }]: [
  string,
  TestArea,
]) {
  return {
    test: {
      ...processTestOptions,
      name,
      include,
      exclude,
      // The projects of one group must have the same number of workers.
      ...(workers !== undefined && { maxWorkers: workers, sequence: { groupOrder: 10 - workers } }),
      ...(server !== undefined && {
        env: { TEST_SERVER: server },
        setupFiles: [...processTestOptions.setupFiles, "test/support/runner/select-server.ts"],
      }),
      ...(setupFile !== undefined && { setupFiles: [...processTestOptions.setupFiles, setupFile] }),
    },
  };
}

export default defineConfig({
  test: {
    globalSetup: "test/support/runner/global-setup.ts",
    reporters: [new QuietReporter()],
    sequence: { sequencer: UnitFirstSequencer },
    projects: [
      ...Object.entries(TEST_AREAS).map(defineAreaProject),
      {
        // Run by `make test-unit`. The gate includes these tests.
        test: {
          name: "unit",
          expect,
          include: TEST_AREAS.gate.include,
          exclude: [...(TEST_AREAS.gate.exclude ?? []), "test/integration/**"],
          isolate: false,
          maxWorkers: 2,
          testTimeout: 60_000,
          sequence: { groupOrder: 0 },
        },
      },
      {
        // Run by `make test-kubernetes`. Requires a Kubernetes cluster that kubectl can reach.
        test: {
          ...processTestOptions,
          name: "kubernetes",
          include: [SEPARATE_SUITES.kubernetes],
          fileParallelism: false, // a test may stop a Kubernetes node that all files share
          testTimeout: 600_000,
          hookTimeout: 600_000,
          sequence: { groupOrder: 4 },
        },
      },
      {
        // Run by `make test-hosts`. Requires Linux hosts; see test/README.md.
        test: {
          ...processTestOptions,
          name: "hosts",
          include: [SEPARATE_SUITES.hosts],
          fileParallelism: false, // all files share the hosts
          testTimeout: 600_000,
          hookTimeout: 600_000,
          sequence: { groupOrder: 5 },
        },
      },
      {
        // Run by `make test-faults`. Each file is one mode of the fault harness.
        test: {
          name: "faults",
          include: [SEPARATE_SUITES.faults],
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
          include: [SEPARATE_SUITES.soak],
          setupFiles: processTestOptions.setupFiles,
          fileParallelism: false,
          testTimeout: 0,
          hookTimeout: 120_000,
          sequence: { groupOrder: 3 },
        },
      },
    ],
  },
});
