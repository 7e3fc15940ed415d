import { expect, it } from "vitest";
import { createOverloadTrial, OVERLOAD_SCENARIOS } from "./overload/overload-trial.ts";
import { readRunOptions, runTrials } from "./trial-results.ts";

it.runIf(process.getuid?.() === 0)("completes its operations on a small fraction of a core", async () => {
  const options = readRunOptions();
  const trials = OVERLOAD_SCENARIOS.map((scenario) => createOverloadTrial(scenario, options.server));
  expect(await runTrials(trials, options)).toEqual([]);
});
