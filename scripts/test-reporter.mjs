// A Vitest reporter that writes the outcomes of a run to TEST_OUTCOMES_FILE, for scripts/test.mjs. Vitest's own JSON reporter omits
// the class of an error and the errors of suite hooks, and the retry decision needs both.
import { writeFileSync } from "node:fs";

function describeError({ name = "Error", message = "", stack = "" }) {
  const line = /\.test\.ts:(\d+)/.exec(stack)?.[1];
  return { name, message, line: line === undefined ? null : Number(line) };
}

function listOutcomes(module) {
  const file = module.relativeModuleId;
  const tests = [...module.children.allTests()].map((test) => {
    const { state, errors = [] } = test.result();
    return { file, test: test.fullName, status: state, errors: errors.map(describeError) };
  });
  const errors = [module, ...module.children.allSuites()].flatMap((suite) => suite.errors());
  if (errors.length === 0) return tests;
  return [...tests, { file, test: null, status: "failed", errors: errors.map(describeError) }];
}

// oxlint-disable-next-line import/no-default-export -- Vitest requires it
export default class OutcomeReporter {
  onTestRunEnd(modules, unhandledErrors) {
    const outcomes = modules.flatMap(listOutcomes);
    if (unhandledErrors.length > 0)
      outcomes.push({ file: "", test: null, status: "failed", errors: unhandledErrors.map(describeError) });
    writeFileSync(process.env.TEST_OUTCOMES_FILE, JSON.stringify(outcomes));
  }
}
