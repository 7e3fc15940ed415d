import type { TestCase, Vitest } from "vitest/node";

/**
 * Prints a line for each test of a finished run that was skipped. Fails the run if no test ran, or if the gate
 * skipped a test. Some tests of the gate need Linux, so on other systems their lines are enough.
 */
export function checkSkippedTests({ state, logger }: Vitest): void {
  const tests = state
    .getTestModules()
    .flatMap((module) => [...module.children.allTests()])
    .filter(isSelected);
  const skipped = tests.filter((test) => test.result().state === "skipped");
  const fail = (message: string) => {
    logger.error(message);
    process.exitCode = 1;
  };
  for (const test of skipped) logger.log(`not run: ${formatTest(test)}`);
  if (skipped.length === tests.length) fail("No test ran.");
  else if (process.platform === "linux" && skipped.some(({ project }) => project.name === "gate"))
    fail('The gate must not skip a test. Move it to another area (see "Test areas" in test/README.md).');
}

/** Vitest reports a test that `-t` excludes as skipped. It matches the titles of the suites and the test. */
function isSelected({ fullName, project }: TestCase): boolean {
  const { testNamePattern } = project.vitest.config;
  return testNamePattern === undefined || testNamePattern.test(fullName);
}

function formatTest(test: TestCase): string {
  const result = test.result();
  const note = result.state === "skipped" && result.note ? ` (${result.note})` : "";
  return `${test.module.relativeModuleId} > ${test.fullName}${note}`;
}
