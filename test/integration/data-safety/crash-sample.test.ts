import { tmpdir } from "node:os";
import { expect, it } from "vitest";
import { createCrashTrial } from "../../faults/crash-points/crash-trial.ts";
import type { FaultName } from "../../faults/crash-points/inject-faults.ts";
import { SCENARIOS } from "../../faults/crash-points/scenarios.ts";
import { runTrial } from "../../faults/trial-results.ts";

// A fixed sample of the trials of `make test-faults`. With this seed, the first one also kills the supervisor.
it.for<[string, FaultName, string]>([
  ["switchover", "kill-command", "SENTINEL FAILOVER on a Sentinel #1"],
  ["restore", "crash-host", "step set-aside redis-master #1"],
  ["reinit", "lose-master-disk", "step set-aside redis-slave-1 #1"],
])("keeps the data and recovers from %s with %s after %s", async ([name, fault, point]) => {
  const scenario = SCENARIOS.find((each) => each.name === name)!;
  const trial = createCrashTrial({ scenario, crash: { fault, point }, server: null, seed: 4 });
  const { outcome, violations, artifactDir } = await runTrial(trial, tmpdir());
  expect({ outcome, violations }, artifactDir).toEqual({ outcome: "passed", violations: [] });
});
