// The summary at the end of a test run, made of vitest's JSON report.
import { relative } from "node:path";
import { stripVTControlCharacters } from "node:util";

/** Longer first lines are cut: what was compared is further up, in full. */
const LINE_LENGTH = 200;

/**
 * Of a run, `{report, exitCode}`, and of the second one of the files in which something had failed; null where nothing was tried again.
 *
 * `failures` are tests, files and hooks that failed for good, `secondTries` what passed in one of both runs; each
 * `{file, test, line, error}`, with the first line of the first error.
 */
export function summarize(first, second, root) {
  const outcomes = new Map();
  const outside = [];
  for (const run of [first, second]) {
    if (run === null) continue;
    if (run.report === null) outside.push(entry("", null, "vitest ended without a report: see above"));
    const told = outcomesOf(run.report, root);
    if (run.exitCode !== 0 && run.report !== null && !told.some(({ status }) => status === "failed"))
      outside.push(entry("", null, "vitest failed outside a test: see above"));
    const times = new Map(); // two tests of a file may have one name
    for (const outcome of told) {
      const name = `${outcome.file}\n${outcome.test}`;
      times.set(name, (times.get(name) ?? 0) + 1);
      const key = `${name}\n${times.get(name)}`;
      outcomes.set(key, better(outcomes.get(key), outcome));
    }
  }
  const all = [...outcomes.values()];
  const tests = all.filter(({ test }) => test !== null);
  const passed = tests.filter(({ status }) => status === "passed").length;
  const failures = [...all.filter(({ status }) => status === "failed").map(toldOf), ...outside];
  if (failures.length === 0 && passed === 0) failures.push(entry("", null, "no test ran"));
  return {
    passed,
    failed: failures.length,
    skipped: tests.filter(({ status }) => status !== "passed" && status !== "failed").length,
    failures,
    secondTries: all.filter(({ status, error }) => status === "passed" && error !== null).map(toldOf),
  };
}

/** Absolute paths of the files in which something failed. */
export function failedFiles(report) {
  return (report?.testResults ?? []).filter(({ status }) => status === "failed").map(({ name }) => name);
}

/** One for each test, and one, without a test's name, for each file that could not be loaded or whose own hooks failed. */
function outcomesOf(report, root) {
  return (report?.testResults ?? []).flatMap((each) => {
    const file = relative(root, each.name);
    const tests = each.assertionResults.map(({ fullName, status, failureMessages }) => {
      return { file, test: fullName, status, error: failureMessages?.[0] ?? null };
    });
    const broken = each.status === "failed" && !tests.some(({ status }) => status === "failed");
    return [
      ...tests,
      { file, test: null, status: broken ? "failed" : "passed", error: broken ? each.message : null },
    ];
  });
}

/** Of two runs the one that passed, with what the other one had to complain of. */
function better(known, outcome) {
  if (known === undefined) return outcome;
  const error = known.error ?? outcome.error;
  const best = ["passed", "failed"].find((status) => known.status === status || outcome.status === status);
  return { ...known, status: best ?? known.status, error };
}

function toldOf({ file, test, error }) {
  return entry(file, test, error);
}

function entry(file, test, message) {
  const text = stripVTControlCharacters(message ?? "");
  const line = /\.test\.ts:(\d+)/.exec(text)?.[1];
  const error = (text.split("\n")[0] ?? "").slice(0, LINE_LENGTH);
  return { file, test, line: line === undefined ? null : Number(line), error };
}

/** One line: where, which test, what was wrong. */
export function sentence({ file, test, line, error }) {
  const place = [file, line].filter(Boolean).join(":");
  return [place, test, error].filter(Boolean).join(": ");
}

/** The last lines of a run. The very last is for machines: `N passed, N failed, N skipped`. */
export function closingLines({ passed, failed, skipped, failures, secondTries }) {
  const tried = secondTries.map((each) => `  ${sentence(each)}`);
  return [
    ...(tried.length > 0 ? ["needed a second try:", ...tried] : []),
    ...failures.map((each) => `FAILED ${sentence(each)}`),
    `${passed} passed, ${failed} failed, ${skipped} skipped`,
  ];
}
