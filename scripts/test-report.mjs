// Decides which test files to retry, and summarizes a run. The input comes from scripts/test-reporter.mjs.
import { stripVTControlCharacters } from "node:util";

/** The summary truncates error messages; Vitest has printed them in full. */
const MAX_ERROR_LENGTH = 200;

/** Only tests that start real processes can time out because the host is busy. */
const RETRYABLE_FILES = /^test\/(integration|docker|attack)\//;
/** Timeouts in more files than this point to a defect, not to a busy host. */
const MAX_RETRIED_FILES = 8;

const isFailed = ({ status }) => status === "failed";
const isWaitTimeout = ({ name }) => name === "WaitTimeoutError";

/** Returns the files in which every error is a `WaitTimeoutError` (test/support/wait-timeout.ts). */
export function selectRetries({ outcomes }) {
  const failed = (outcomes ?? []).filter(isFailed);
  const hasOnlyTimeouts = (file) =>
    failed.every(
      (each) => each.file !== file || (each.errors.length > 0 && each.errors.every(isWaitTimeout)),
    );
  const files = [...new Set(failed.map(({ file }) => file))].filter(
    (file) => RETRYABLE_FILES.test(file) && hasOnlyTimeouts(file),
  );
  return files.length > MAX_RETRIED_FILES ? [] : files;
}

/**
 * Counts the tests of a run. For the files that `selectRetries` chose, the retry replaces the first result.
 *
 * @param retry the run of those files, or null if there was none
 */
export function summarize(first, retry) {
  const repeated = new Set(retry?.outcomes?.map(({ file }) => file));
  const retried = new Set(selectRetries(first).filter((file) => repeated.has(file)));
  const initial = first.outcomes ?? [];
  const outcomes = [...initial.filter(({ file }) => !retried.has(file)), ...(retry?.outcomes ?? [])];
  const passed = outcomes.filter(({ status }) => status === "passed").length;
  const failures = [
    ...outcomes.filter(isFailed).map(describeFailure),
    ...[first, retry].flatMap((run) => (run === null ? [] : findRunnerFailures(run))),
  ];
  if (failures.length === 0 && passed === 0)
    failures.push(createRunnerFailure("no test ran (extended tests need ALL=1)"));
  return {
    passed,
    failed: failures.length,
    skipped: outcomes.filter(({ status }) => status !== "passed" && status !== "failed").length,
    failures,
    timeouts: initial.filter((each) => isFailed(each) && retried.has(each.file)).map(describeFailure),
  };
}

function findRunnerFailures({ outcomes, exitCode }) {
  if (outcomes === null) return [createRunnerFailure("vitest exited without a report: see above")];
  if (exitCode !== 0 && !outcomes.some(isFailed))
    return [createRunnerFailure("vitest failed outside a test: see above")];
  return [];
}

function createRunnerFailure(error) {
  return { file: "", test: null, line: null, error };
}

function describeFailure({ file, test, errors }) {
  const { name, message, line } = errors.find((each) => !isWaitTimeout(each)) ??
    errors[0] ?? { name: "Error", message: "see above", line: null };
  const [firstLine] = stripVTControlCharacters(`${name}: ${message}`).split("\n");
  return { file, test, line, error: firstLine.slice(0, MAX_ERROR_LENGTH) };
}

/** Formats a failure as `file:line: test: error`. */
export function formatFailure({ file, test, line, error }) {
  const location = [file, line].filter(Boolean).join(":");
  return [location, test, error].filter(Boolean).join(": ");
}

/** Formats the end of a run. The last line is machine-readable: `N passed, N failed, N skipped`. */
export function formatSummary({ passed, failed, skipped, failures, timeouts }) {
  return [
    ...timeouts.map((each) => `RETRIED ${formatFailure(each)}`),
    ...failures.map((each) => `FAILED ${formatFailure(each)}`),
    `${passed} passed, ${failed} failed, ${skipped} skipped`,
  ];
}
