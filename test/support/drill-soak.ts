import { findScenarioSkipReason, type DrillScenario } from "../../src/features/drills/drill-scenario.ts";
import { runDrill } from "../../src/features/drills/run-drill.ts";
import type { DrillRunResult } from "../../src/features/drills/drill-results.ts";
import { DRILL_SCENARIOS } from "../../src/features/drills/drill-scenarios.ts";
import { getMinReplicasToWrite } from "../../src/config/settings/durability.ts";
import { LiveCluster } from "./live-cluster.ts";
import { createSeededRandom } from "./seeded-random.ts";

/** The result of a drill soak test. */
export interface DrillSoakResult {
  /** The number of runs of each scenario. */
  runs: Record<string, number>;
  acknowledged: number;
  /**
   * The number of lost acknowledged writes per scenario. Only scenarios that declare possible write loss may
   * lose any.
   */
  lost: Record<string, number>;
}

/**
 * Sentinel timing that is fast enough for hundreds of faults and still passes the validation of down-after
 * against the ping period, and of the ping period against the INFO period.
 */
const FAST_SENTINEL_YAML =
  "sentinel: { port: SENTINELS, downAfter: 1500ms, failoverTimeout: 5s, periods: { info: 500ms, publish: 300ms } }";

/**
 * Runs `faults` randomly selected drills in sequence on one cluster with a supervisor. The same `seed`
 * selects the same scenarios.
 *
 * @throws at the first drill that fails its checks, does not leave exactly one master, or loses a write that
 *   was acknowledged under `durability: confirmed`
 */
export async function runDrillSoak(options: {
  seed: number;
  faults: number;
  durability: "async" | "confirmed";
  log: (line: string) => void;
}): Promise<DrillSoakResult> {
  const { seed, faults, durability, log } = options;
  const random = createSeededRandom(seed);
  const cluster = await LiveCluster.create(
    `redis: { port: BASE }\n${FAST_SENTINEL_YAML}\ndurability: ${durability}\nsupervisor: { restarts: 1000, window: 60s }`,
  );
  const pickedIds: string[] = [];
  const result: DrillSoakResult = { runs: {}, acknowledged: 0, lost: {} };
  try {
    await cluster.up({ supervisor: true });
    const environment = { hasSupervisor: true, hasSmallDisk: false, isDisposable: false };
    const runnable = DRILL_SCENARIOS.filter(
      (candidate) => findScenarioSkipReason(candidate, cluster.topology, environment) === null,
    );
    for (let index = 0; index < faults; index++) {
      const scenario = runnable[Math.floor(random() * runnable.length)];
      if (scenario === undefined) throw new Error("no scenario can be run");
      pickedIds.push(scenario.id);
      const run = await runAndVerifyDrill(cluster, scenario, index);
      recordRun(result, run);
      log(`${index + 1}/${faults} ${durability} ${scenario.id}: ${describeRun(run)}`);
    }
    return result;
  } catch (error) {
    throw new Error(
      `replay with SOAK_SEED=${seed}; drills so far: ${pickedIds.join(", ")}\n${cluster.collectLogs()}`,
      {
        cause: error,
      },
    );
  } finally {
    await cluster.destroy();
  }
}

async function runAndVerifyDrill(
  cluster: LiveCluster,
  scenario: DrillScenario,
  index: number,
): Promise<DrillRunResult> {
  const { durability, redis } = cluster.topology;
  await cluster.waitForConvergence();
  const requiredReplicas =
    durability === "confirmed" ? getMinReplicasToWrite(durability, redis.nodes.length - 1) : 0;
  const signal = new AbortController().signal;
  const run = await runDrill(cluster.ctx, { scenario, run: index, requiredReplicas }, () => {}, signal);
  const failed = run.checks.filter((check) => check.ok === false);
  if (!run.ok) throw new Error(`${scenario.id} failed: ${JSON.stringify(failed)}; ${run.missing.join("; ")}`);
  if (durability === "confirmed" && run.writes.lost !== 0)
    throw new Error(`${scenario.id} lost ${run.writes.lost} confirmed writes`);
  const { nodes } = await cluster.waitForConvergence();
  const masters = nodes.filter(({ role }) => role === "master");
  if (masters.length !== 1) throw new Error(`${scenario.id} left ${masters.length} masters`);
  return run;
}

function recordRun(result: DrillSoakResult, { scenario, writes }: DrillRunResult): void {
  result.runs[scenario] = (result.runs[scenario] ?? 0) + 1;
  result.acknowledged += writes.acknowledged;
  if (writes.lost) result.lost[scenario] = (result.lost[scenario] ?? 0) + writes.lost;
}

function describeRun({ before, after, writes, durationMs, promoted }: DrillRunResult): string {
  const outcome = promoted.length === 0 ? "no promotion" : `${before.master} → ${after.master}`;
  return `${outcome}, gap ${Math.round(writes.gapMs ?? 0)} ms, ${writes.lost} of ${writes.acknowledged} lost, ${durationMs} ms`;
}
