import { createHash } from "node:crypto";
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { inspect } from "node:util";
import { getSelectedServer, type CurrentServer } from "../support/servers/current-servers.ts";
import { formatAnswerCounts, type CheckedAnswer } from "./checker/loss-report.ts";
import { RULES, type Violation } from "./checker/write-rules.ts";

// Runs the trials of any mode, and records their results. test/faults/README.md documents the variables.

export interface TrialContext {
  /** Adds a line to the trial's timeline. */
  log: (line: string) => void;
  /** Adds Vedette's answer about lost writes to the statistics of the run. */
  recordAnswer: (answer: CheckedAnswer) => void;
  /** The directory for the cluster's logs. It is deleted unless the trial fails. */
  artifactDir: string;
}

export interface Trial {
  /** Names everything that a replay needs, including the server and the seed. */
  id: string;
  /** Returns the violated rules, or "not reached" if no rule is violated and the fault was never injected. */
  run(context: TrialContext): Promise<Violation[] | "not reached">;
}

export interface TrialResult {
  id: string;
  outcome: "passed" | "failed" | "not reached";
  violations: Violation[];
  /** One for each check, such as a round of overlapping faults. */
  answers: CheckedAnswer[];
  seconds: number;
  /** The directory with the timeline and the logs of a failed trial. */
  artifactDir?: string;
}

export interface RunOptions {
  /** A trial that has passed according to this directory does not run again. */
  resultsDir: string;
  /** Returns true if `FAULTS_ONLY` is part of this ID, or matches it as a regular expression. */
  isSelected: (id: string) => boolean;
  /** Runs part `index` of `count`, counted from 1. */
  shard: { index: number; count: number };
  /** No trial starts after this time, or once a trial has broken one of these rules. */
  minutes: number;
  stopAtRules: string[];
  seed: number;
  /** Null selects the server on `PATH`. */
  server: CurrentServer | null;
  /** The number of trials that run at once. */
  concurrency: number;
}

const RESULTS_FILE = "results.jsonl";
const VARIABLES = ["RESULTS", "ONLY", "SEED", "SHARD", "MINUTES", "STOP_AT", "OPERATIONS", "JOBS"].map(
  (name) => `FAULTS_${name}`,
);

function assertKnownNames(names: string[], known: readonly string[]): void {
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined) throw new Error(`"${unknown}" is not one of ${known.join(", ")}`);
}

/** Reads `TEST_SERVER` and the `FAULTS_*` variables. Throws if one is invalid. */
export function readRunOptions(env = process.env): RunOptions {
  const variables = Object.keys(env).filter((name) => name.startsWith("FAULTS_"));
  assertKnownNames(variables, VARIABLES);
  const stopAtRules = env["FAULTS_STOP_AT"]?.match(/[^\s,]+/g) ?? [];
  assertKnownNames(stopAtRules, RULES);
  const readNumber = (name: string, fallback: number) => {
    const value = Number(env[name] || fallback);
    if (!(value > 0)) throw new Error(`${name} must be a positive number, not "${env[name]}"`);
    return value;
  };
  const [index = 0, count = 0] = (env["FAULTS_SHARD"] || "1/1").split("/").map(Number);
  if (!(index >= 1 && index <= count)) throw new Error("FAULTS_SHARD must have the form 2/5");
  const server = getSelectedServer(env);
  const pattern = new RegExp(env["FAULTS_ONLY"] ?? "");
  return {
    isSelected: (id) => id.includes(env["FAULTS_ONLY"] ?? "") || pattern.test(id),
    shard: { index, count },
    minutes: readNumber("FAULTS_MINUTES", Infinity),
    stopAtRules,
    seed: readNumber("FAULTS_SEED", 1),
    server,
    concurrency: readNumber("FAULTS_JOBS", 3),
    resultsDir: resolve(env["FAULTS_RESULTS"] || mkdtempSync(join(tmpdir(), "vedette-faults-"))),
  };
}

/** Returns a 32-bit hash that is the same on every machine. */
export function hashText(text: string): number {
  return createHash("sha256").update(text).digest().readUInt32BE();
}

/** Prints at once. Vitest would group `console.log` calls under a header each. */
export function printLine(line: string): void {
  process.stdout.write(`${line}\n`);
}

/**
 * Runs the selected trials that have not passed yet, prints their progress, and returns the failed ones.
 * @throws if the options select no trial
 */
export async function runTrials(trials: readonly Trial[], options: RunOptions): Promise<TrialResult[]> {
  const { resultsDir, isSelected, shard } = options;
  const file = join(resultsDir, RESULTS_FILE);
  mkdirSync(resultsDir, { recursive: true });
  const selected = trials.filter(
    ({ id }) => isSelected(id) && hashText(id) % shard.count === shard.index - 1,
  );
  if (selected.length === 0)
    throw new Error("no trial is selected: check FAULTS_ONLY, FAULTS_SEED, TEST_SERVER and FAULTS_SHARD");
  const passedIds = readPassedIds(resultsDir);
  const pending = selected.filter(({ id }) => !passedIds.has(id));
  const total = pending.length;
  printLine(
    `${total} trials to run, ${selected.length - total} passed earlier; to resume, repeat the command with FAULTS_RESULTS=${resultsDir}`,
  );

  const results: TrialResult[] = [];
  const list = (outcome: TrialResult["outcome"]) => results.filter((each) => each.outcome === outcome);
  const deadline = Date.now() + options.minutes * 60_000;
  const isReasonToStop = ({ violations }: TrialResult) =>
    violations.some(({ rule }) => options.stopAtRules.includes(rule));
  const work = async () => {
    while (pending.length > 0 && Date.now() < deadline && !results.some(isReasonToStop)) {
      const result = await runTrial(pending.shift()!, resultsDir);
      results.push(result);
      appendFileSync(file, `${JSON.stringify(result)}\n`);
      printLine(`[${results.length}/${total}] ${formatResult(result)}`);
    }
  };
  await Promise.all(Array.from({ length: options.concurrency }, work));
  printLine(
    `${list("passed").length} passed, ${list("failed").length} failed, ${list("not reached").length} not reached, ${pending.length} not run`,
  );
  for (const line of formatAnswerCounts(results.flatMap(({ answers }) => answers))) printLine(line);
  return list("failed");
}

/** Runs one trial. If it fails, its timeline and logs stay in a new directory in `resultsDir`. */
export async function runTrial(trial: Trial, resultsDir: string): Promise<TrialResult> {
  const { id } = trial;
  const artifactDir = mkdtempSync(join(resultsDir, "trial-"));
  const timeline = join(artifactDir, "timeline.txt");
  writeFileSync(timeline, `${id}\n`);
  const log = (line: string) => appendFileSync(timeline, `${new Date().toISOString()} ${line}\n`);
  const startedAt = Date.now();
  const answers: CheckedAnswer[] = [];
  const verdict = await trial
    .run({
      log,
      artifactDir,
      recordAnswer: (answer) => void answers.push(answer),
    })
    .catch((error: Error): Violation[] => [{ rule: "harness", detail: inspect(error) }]);
  const common = {
    id,
    answers,
    seconds: Math.round((Date.now() - startedAt) / 1000),
  };
  if (verdict === "not reached" || verdict.length === 0) {
    rmSync(artifactDir, { recursive: true, force: true });
    return { ...common, outcome: verdict === "not reached" ? verdict : "passed", violations: [] };
  }
  for (const { rule, detail } of verdict) log(`VIOLATION ${rule}: ${detail}`);
  return { ...common, outcome: "failed", violations: verdict, artifactDir };
}

/** Returns the results of all runs that have used a directory, oldest first. */
export function readResults(resultsDir: string): TrialResult[] {
  const file = join(resultsDir, RESULTS_FILE);
  const lines = existsSync(file) ? readFileSync(file, "utf8").split("\n").slice(0, -1) : [];
  return lines.map((line) => JSON.parse(line) as TrialResult);
}

/** Returns the IDs of the trials whose latest result in a directory is a pass. */
export function readPassedIds(resultsDir: string): Set<string> {
  const latest = new Map(readResults(resultsDir).map(({ id, outcome }) => [id, outcome]));
  return new Set([...latest.keys()].filter((id) => latest.get(id) === "passed"));
}

function formatResult({ id, outcome, violations, seconds, artifactDir }: TrialResult): string {
  const details = violations.map(({ rule, detail }) => `\n    ${rule}: ${detail}`).join("");
  const location = artifactDir === undefined ? "" : `\n    timeline and logs: ${artifactDir}`;
  return `${outcome} in ${seconds} s: ${id}${details}${location}`;
}
