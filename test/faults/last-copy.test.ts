import { expect, it } from "vitest";
import { createLastCopyTrial } from "./last-copy/last-copy-trial.ts";
import { LAST_COPY_SCENARIOS } from "./last-copy/scenarios.ts";
import { readRunOptions, runTrials } from "./trial-results.ts";

it("keeps the last copy of a write after damage to a file, and through a resync", async () => {
  const options = readRunOptions();
  const trials = LAST_COPY_SCENARIOS.map((scenario) => createLastCopyTrial(scenario, options.server));
  expect(await runTrials(trials, options)).toEqual([]);
});
