import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { formatSummary, selectRetries, summarize, type Outcome, type Run } from "../scripts/test-report.mjs";

const LIVE_FILE = "test/integration/a.test.ts";
const TIMEOUT = { name: "WaitTimeoutError", message: "the cluster did not converge:\nlogs", line: 12 };
const LOST_WRITE = { name: "AssertionError", message: "expected [ 7 ] to equal []", line: 20 };

function createOutcome(test: string | null, errors: Outcome["errors"] = [], file = LIVE_FILE): Outcome {
  return { file, test, status: errors.length > 0 ? "failed" : "passed", errors };
}

function createRun(...outcomes: Outcome[]): Run {
  return { outcomes, exitCode: outcomes.some(({ status }) => status === "failed") ? 1 : 0 };
}

const getSummaryLines = (first: Run, retry: Run | null = null) => formatSummary(summarize(first, retry));

describe("selectRetries", () => {
  it("selects an integration test file whose only errors are wait timeouts", () => {
    expect(
      selectRetries(
        createRun(createOutcome("a", [TIMEOUT]), createOutcome(null, [TIMEOUT]), createOutcome("b")),
      ),
    ).toEqual([LIVE_FILE]);
  });

  it.each<[string, Outcome[]]>([
    ["a failed assertion", [createOutcome("a", [LOST_WRITE])]],
    ["a failed assertion and a timeout in one test", [createOutcome("a", [TIMEOUT, LOST_WRITE])]],
    [
      "a failed assertion in another test of the file",
      [createOutcome("a", [TIMEOUT]), createOutcome("b", [LOST_WRITE])],
    ],
    ["a failure without an error", [{ ...createOutcome("a"), status: "failed" }]],
    ["a timeout in a unit test", [createOutcome("a", [TIMEOUT], "src/a.test.ts")]],
    [
      "timeouts in many files",
      Array.from({ length: 9 }, (_, n) => createOutcome("a", [TIMEOUT], `test/integration/${n}.test.ts`)),
    ],
  ])("selects nothing after %s", (_, outcomes) => {
    expect(selectRetries(createRun(...outcomes))).toEqual([]);
  });
});

describe("the summary", () => {
  it("is one line when nothing failed", () => {
    const skipped: Outcome = { ...createOutcome("b"), status: "skipped" };
    expect(getSummaryLines(createRun(createOutcome("a"), createOutcome("a"), skipped))).toEqual([
      "2 passed, 0 failed, 1 skipped",
    ]);
  });

  it("lists a timeout whose retry passed", () => {
    expect(getSummaryLines(createRun(createOutcome("a", [TIMEOUT])), createRun(createOutcome("a")))).toEqual([
      `RETRIED ${LIVE_FILE}:12: a: WaitTimeoutError: the cluster did not converge:`,
      "1 passed, 0 failed, 0 skipped",
    ]);
  });

  it.each<[string, Run, Run | null, RegExp]>([
    [
      "an assertion fails and then passes",
      createRun(createOutcome("a", [LOST_WRITE])),
      createRun(createOutcome("a")),
      /:20: a: Assert/,
    ],
    [
      "a test passes and then fails in the retry of its file",
      createRun(createOutcome("a", [TIMEOUT]), createOutcome("b")),
      createRun(createOutcome("a"), createOutcome("b", [LOST_WRITE])),
      /b: Assert/,
    ],
    [
      "a test times out twice",
      createRun(createOutcome("a", [TIMEOUT])),
      createRun(createOutcome("a", [TIMEOUT])),
      /did not converge/,
    ],
    [
      "the retry leaves out the file",
      createRun(createOutcome("a", [TIMEOUT])),
      createRun(),
      /did not converge/,
    ],
    [
      "Vitest fails outside a test",
      { ...createRun(createOutcome("a")), exitCode: 1 },
      null,
      /outside a test/,
    ],
    ["Vitest writes no report", { outcomes: null, exitCode: 1 }, null, /without a report/],
    ["no test runs", createRun(), null, /no test ran/],
  ])("counts a failure when %s", (_, first, retry, reason) => {
    const lines = getSummaryLines(first, retry);
    expect(lines.at(-2)).toMatch(/^FAILED /);
    expect(lines.at(-2)).toMatch(reason);
    expect(lines.at(-1)).toMatch(/, 1 failed, 0 skipped$/);
  });
});

it("scripts/test.mjs retries a wait timeout, but not an assertion that would pass the second time", () => {
  const root = mkdtempSync(join(tmpdir(), "vedette-gate-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, "test/integration"), { recursive: true });
  const writeTest = (name: string, body: string) =>
    writeFileSync(
      join(root, `test/integration/${name}.test.ts`),
      `import { existsSync, writeFileSync } from "node:fs";
      import { WaitTimeoutError } from ${JSON.stringify(resolve("test/support/wait-timeout.ts"))};
      const marker = ${JSON.stringify(join(root, name))};
      const isFirstRun = !existsSync(marker);
      writeFileSync(marker, "");
      ${body}`,
    );
  const timeOut = 'if (isFirstRun) throw new WaitTimeoutError("late");';
  writeTest("setup", `describe("s", () => { beforeAll(() => { ${timeOut} }); it("a", () => {}); });`);
  writeTest("lost", 'it("b", () => expect(isFirstRun).toBe(false));');
  writeTest(
    "cleanup",
    `describe("s", () => { afterAll(() => expect(isFirstRun).toBe(false)); it("c", () => { ${timeOut} }); });`,
  );
  const config = { test: { projects: [{ test: { name: "all", globals: true } }] } };
  writeFileSync(join(root, "vitest.config.mjs"), `export default ${JSON.stringify(config)};`);

  const { status, stdout } = spawnSync(process.execPath, ["scripts/test.mjs", `--root=${root}`], {
    encoding: "utf8",
    env: { ...process.env, TEST_SUMMARY_FILE: "" },
  });

  expect(status).toBe(1);
  expect(stdout.match(/^(?:RETRIED|FAILED) [^:]+/gm)?.toSorted()).toEqual([
    "FAILED test/integration/cleanup.test.ts",
    "FAILED test/integration/cleanup.test.ts",
    "FAILED test/integration/lost.test.ts",
    "RETRIED test/integration/setup.test.ts",
  ]);
  expect(stdout).toMatch(/\n1 passed, 3 failed, 0 skipped\n$/);
});
