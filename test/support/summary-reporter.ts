import {
  DefaultReporter,
  type SerializedError,
  type TestCase,
  type TestModule,
  type TestModuleState,
  type TestRunEndReason,
} from "vitest/node";

/** A passing file that takes longer than this (ms) gets a line, as a sign of progress. */
const PROGRESS_THRESHOLD_MS = 10_000;

/**
 * Vitest's default reporter without the lines for passing tests and for fast files that pass. It ends with a line for each test that was
 * retried or did not run.
 *
 * Fails the run if no test ran, or if the gate skipped a test. Some tests of the gate need Linux, so on other systems
 * their lines are enough.
 */
export class SummaryReporter extends DefaultReporter {
  protected override printTestModule(module: TestModule): void {
    if (!module.ok() || module.diagnostic().duration >= PROGRESS_THRESHOLD_MS) super.printTestModule(module);
  }

  protected override printTestCase(moduleState: TestModuleState, test: TestCase): void {
    if (!test.ok()) super.printTestCase(moduleState, test);
  }

  override onTestRunEnd(
    modules: readonly TestModule[],
    errors: readonly SerializedError[],
    reason: TestRunEndReason,
  ): void {
    super.onTestRunEnd(modules, errors, reason);
    if (reason === "interrupted") return;
    const tests = modules.flatMap((module) => [...module.children.allTests()]).filter(isSelected);
    const skipped = tests.filter((test) => test.result().state === "skipped");
    for (const test of tests) if (test.diagnostic()?.retryCount) this.log(`retried: ${formatTest(test)}`);
    for (const test of skipped) this.log(`not run: ${formatTest(test)}`);
    if (reason === "failed") return;
    if (skipped.length === tests.length) this.fail("No test ran.");
    else if (process.platform === "linux" && skipped.some(({ project }) => project.name === "gate"))
      this.fail('The gate must not skip a test. Move it to another area (see "Tests" in CONTRIBUTING.md).');
  }

  private fail(message: string): void {
    this.error(message);
    process.exitCode = 1;
  }
}

/** Vitest reports a test that `-t` excludes as skipped. It matches the titles of the suites and the test. */
function isSelected({ fullName, project }: TestCase): boolean {
  const { testNamePattern } = project.vitest.config;
  return testNamePattern === undefined || testNamePattern.test(fullName.replaceAll(" > ", " "));
}

function formatTest(test: TestCase): string {
  const result = test.result();
  const note = result.state === "skipped" && result.note ? ` (${result.note})` : "";
  return `${test.module.relativeModuleId} > ${test.fullName}${note}`;
}
