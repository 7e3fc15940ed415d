import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { createCrashTrial } from "./crash-points/crash-trial.ts";
import { listFaults } from "./crash-points/inject-faults.ts";
import type { Scenario } from "./crash-points/scenario.ts";
import { SCENARIOS } from "./crash-points/scenarios.ts";
import {
  hashText,
  printLine,
  readPassedIds,
  readRunOptions,
  runTrial,
  runTrials,
  type RunOptions,
  type Trial,
} from "./trial-results.ts";

/** Returns the scenarios that `FAULTS_OPERATIONS` names, or all of them. */
function selectScenarios({ server }: RunOptions): readonly Scenario[] {
  const available = SCENARIOS.filter(({ needsInstalledServer }) => server === null || !needsInstalledServer);
  const names = process.env["FAULTS_OPERATIONS"]?.match(/[^\s,]+/g) ?? available.map(({ name }) => name);
  return names.map((name) => {
    const scenario = available.find((each) => each.name === name);
    if (scenario !== undefined) return scenario;
    throw new Error(
      `FAULTS_OPERATIONS: "${name}" is not one of ${available.map((each) => each.name).join(", ")}`,
    );
  });
}

/** Lists the crash points of an undisturbed run. A resumed run uses the saved list. */
async function listCrashPoints(
  scenario: Scenario,
  { resultsDir, server, seed }: RunOptions,
): Promise<string[]> {
  const dir = join(resultsDir, "points", server?.name ?? "default");
  const file = join(dir, `${scenario.name}.txt`);
  if (existsSync(file)) return readFileSync(file, "utf8").trimEnd().split("\n");
  mkdirSync(dir, { recursive: true });
  printLine(`${scenario.name}: recording its crash points in ${file}`);
  const points: string[] = [];
  const onPoint = (name: string) => void points.push(name);
  const result = await runTrial(
    createCrashTrial({ scenario, crash: null, server, seed, onPoint }),
    resultsDir,
  );
  expect.soft(result.violations, `${result.id}; see ${result.artifactDir}`).toEqual([]);
  if (result.outcome !== "passed") return [];
  expect(points, scenario.name).not.toEqual([]);
  writeFileSync(file, `${points.join("\n")}\n`);
  return points;
}

it("keeps the data and recovers after each fault at each crash point", async () => {
  const options = readRunOptions();
  const scenarios = selectScenarios(options);
  const { server, seed } = options;
  // Each pass gives every point one fault, so a run that ends after the first pass has covered all points.
  const passes: Trial[][] = [];
  const passedIds = readPassedIds(options.resultsDir);
  for (const scenario of scenarios) {
    const points = await listCrashPoints(scenario, options);
    printLine(`${scenario.name}: ${points.length} crash points`);
    for (const [position, point] of points.entries()) {
      const trials = listFaults(scenario, position + seed)
        .map((fault) => createCrashTrial({ scenario, crash: { fault, point }, server, seed }))
        // Earlier results fill the first passes, so a resumed run starts with the points that have none.
        .toSorted((a, b) => Number(passedIds.has(b.id)) - Number(passedIds.has(a.id)));
      for (const [pass, trial] of trials.entries()) (passes[pass] ??= []).push(trial);
    }
  }
  // The hash mixes the operations.
  const ordered = passes.flatMap((trials) => trials.toSorted((a, b) => hashText(a.id) - hashText(b.id)));
  const failures = await runTrials(ordered, options);
  expect(failures.map(({ id }) => id)).toEqual([]);
});
