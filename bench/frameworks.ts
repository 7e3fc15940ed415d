import { FRAMEWORK_DRIVERS } from "../test/support/client-examples/framework-drivers.ts";
import {
  FRAMEWORK_FAULTS,
  installFrameworks,
  renderFrameworkYaml,
  runFrameworkTrial,
  type FrameworkFault,
  type FrameworkOutcome,
} from "../test/support/client-examples/framework-trial.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { withMinimalClient } from "./client-guides.ts";
import { createMeasurement, median, type Measurement } from "./measurement.ts";

/** How much longer than the minimal client's write gap a recipe's gap may be, in ms. */
const ALLOWED_DELAY_MS: Record<FrameworkFault, number> = {
  switchover: 3_000,
  crash: 3_000,
  "frozen master": 10_000,
};

interface Run {
  outcomes: Map<string, FrameworkOutcome>;
  baselineGapMs: number;
}

/**
 * Runs the framework recipes of `connect-info` and a minimal client through the same failovers, with ACL users and
 * TLS. Measures the gaps, and counts failed, lost and repeated jobs.
 */
export async function benchFrameworks(bench: BenchContext): Promise<Measurement[]> {
  await installFrameworks();
  const measurements: Measurement[] = [];
  for (const fault of FRAMEWORK_FAULTS) {
    const runs: Run[] = [];
    for (let run = 1; run <= bench.runs; run++) {
      const result = await withMinimalClient(bench, renderFrameworkYaml(), async (cluster, baseline) => ({
        outcomes: await runFrameworkTrial(cluster, fault, baseline),
        baselineGapMs: baseline.getLongestGapMs(),
      }));
      runs.push(result);
      const gaps = [...result.outcomes].map(([name, { gapMs }]) => `${name} ${Math.round(gapMs)} ms`);
      bench.log(`${fault} ${run}: minimal ${Math.round(result.baselineGapMs)} ms, ${gaps.join(", ")}`);
      for (const [name, { hasRecovered }] of result.outcomes)
        if (!hasRecovered) bench.reportFailure(`${name} did not resume after a ${fault}`);
    }
    for (const { name } of FRAMEWORK_DRIVERS) measurements.push(...summarizeRuns(name, fault, runs));
  }
  return measurements;
}

function summarizeRuns(name: string, fault: FrameworkFault, runs: readonly Run[]): Measurement[] {
  const outcomes = runs.flatMap((run) => run.outcomes.get(name) ?? []);
  const gaps = outcomes.map(({ gapMs }) => gapMs);
  const baselineGaps = runs.map(({ baselineGapMs }) => baselineGapMs);
  const sumJobs = (label: string, count: (outcome: FrameworkOutcome) => number) =>
    createMeasurement("frameworks", `${name}, ${fault}: ${label} jobs in all runs`, "total", [
      outcomes.reduce((sum, outcome) => sum + count(outcome), 0),
    ]);
  return [
    createMeasurement("frameworks", `${name}, ${fault}: longest gap`, "ms", gaps, {
      baseline: { label: "minimal client", samples: baselineGaps },
      targets: [{ field: "value", bound: "most", value: median(baselineGaps) + ALLOWED_DELAY_MS[fault] }],
    }),
    sumJobs("failed", ({ errors }) => errors.length),
    sumJobs("lost", ({ lost }) => lost),
    sumJobs("repeated", ({ repeated }) => repeated),
  ];
}
