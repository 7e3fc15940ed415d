import { DefaultReporter, type TestCase, type TestModule, type TestModuleState } from "vitest/node";

/** A passing file that takes longer than this (ms) gets a line, as a sign of progress. */
const PROGRESS_THRESHOLD_MS = 10_000;

/** Vitest's default reporter without the lines for passing tests and for fast files that pass. */
export class QuietReporter extends DefaultReporter {
  protected override printTestModule(module: TestModule): void {
    if (!module.ok() || module.diagnostic().duration >= PROGRESS_THRESHOLD_MS) super.printTestModule(module);
  }

  protected override printTestCase(moduleState: TestModuleState, test: TestCase): void {
    if (!test.ok()) super.printTestCase(moduleState, test);
  }
}
