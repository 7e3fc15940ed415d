import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { TEST_START_ORDER } from "./test/order.ts";

const isProcessTest = (file: string) => /(?:^|\/)test\/(?:live|docker)\/[^/]+$/.test(file);

/** Unit tests first, for they tell most soonest; of each kind those of `FIRST`, and then the others. */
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

// `isolate: false` has modules read once a worker and not once a file; so no test may replace a module.

/** A worker waits often, and V8 would collect its small heap each time. */
const execArgv = ["--no-memory-reducer", "--initial-old-space-size=512"];

/** Tag a test with `EXTENDED` from test/kit/seldom.ts, or a whole file with a `@module-tag` comment. */
const tags = [
  { name: "extended", description: "Slow; runs only with ALL=1.", skip: process.env["TEST_ALL"] !== "1" },
];

/**
 * Tests of real processes on a busy machine. scripts/test.mjs retries a file after a wait timeout.
 * Four workers keep two cores busy; more only delay the servers until commands time out. Every wait is on a condition, so
 * timeouts can be generous.
 */
const liveOptions = {
  tags,
  isolate: false,
  execArgv,
  maxWorkers: 4,
  testTimeout: 240_000,
  hookTimeout: 240_000,
  sequence: { groupOrder: 1 },
};

/** The attacks, and the tests of processes and containers that hold since they were attacked. */
const ATTACK_TESTS = [
  "test/attack/**/*.test.ts",
  "test/live/rights.test.ts",
  "test/live/password.test.ts",
  "test/live/alertmanager.test.ts",
  "test/docker/secured.test.ts",
];

const UNIT_TESTS = ["src/**/*.test.ts", "test/*.test.ts"];
const LIVE_TESTS = "test/live/**/*.test.ts";
const DOCKER_TESTS = "test/docker/**/*.test.ts";

export default defineConfig({
  test: {
    sequence: { sequencer: UnitFirstSequencer },
    projects: [
      // `make test`: the next three in one. Each project has the sources translated and read anew, by workers of its own.
      { test: { ...liveOptions, name: "all", include: [...UNIT_TESTS, LIVE_TESTS, DOCKER_TESTS] } },
      {
        test: {
          name: "unit",
          include: UNIT_TESTS,
          isolate: false,
          maxWorkers: 2,
          testTimeout: 60_000,
          sequence: { groupOrder: 0 },
        },
      },
      { test: { ...liveOptions, name: "live", include: [LIVE_TESTS] } },
      // Each file has a Docker engine of its own.
      { test: { ...liveOptions, name: "docker", include: [DOCKER_TESTS] } },
      {
        // With `make test-kubernetes`, where kubectl reaches one.
        test: {
          ...liveOptions,
          name: "kubernetes",
          include: ["test/kubernetes/**/*.test.ts"],
          fileParallelism: false, // a machine that one stops is everybody's
          testTimeout: 600_000,
          hookTimeout: 600_000,
          sequence: { groupOrder: 4 },
        },
      },
      // With `make attack`, and with `make soak`.
      {
        test: {
          ...liveOptions,
          name: "attack",
          include: ATTACK_TESTS,
          maxWorkers: 1,
          sequence: { groupOrder: 2 },
        },
      },
      {
        // Long; only `make soak` asks for it.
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
