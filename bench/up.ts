import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { listConvergenceIssues } from "../src/cluster/availability/convergence.ts";
import { UnmanagedCluster, buildStockServers, measureTimeUntil } from "./unmanaged-cluster.ts";
import { createMeasurement, type Measurement, type MeasurementTarget } from "./measurement.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { DEFAULTS_YAML } from "./production-settings.ts";

/**
 * The longest time recorded for a startup, in ms; slower runs count as this value. The unmanaged cluster may
 * wait for several Sentinel INFO periods.
 */
const STARTUP_TIMEOUT_MS = 60_000;
const WRITE_KEYS_COMMAND = ["EVAL", "for i = 1, 10000 do redis.call('SET', i, string.rep('x', 64)) end", "0"];

const PHASES = ["up, new cluster", "down", "up, with data"] as const;
type PhaseDurations = Record<(typeof PHASES)[number], number>;

/**
 * Measures `up` and `down` against an unmanaged cluster. Startup is complete when all replication links are
 * up and all Sentinels know every replica and agree on the master.
 */
export async function benchUpAndDown(bench: BenchContext): Promise<Measurement[]> {
  const managedRuns: PhaseDurations[] = [];
  const cacheRuns: PhaseDurations[] = [];
  const unmanagedRuns: PhaseDurations[] = [];
  for (let run = 0; run < bench.runs; run++) {
    managedRuns.push(await measureManagedRun(bench, DEFAULTS_YAML));
    cacheRuns.push(await measureManagedRun(bench, ""));
    unmanagedRuns.push(await measureUnmanagedRun(bench));
    bench.log(
      `run ${run + 1}: ${formatDurations(managedRuns.at(-1))} | manual setup: ${formatDurations(unmanagedRuns.at(-1))}`,
    );
  }
  return PHASES.flatMap((phase) => {
    const getSamples = (runs: PhaseDurations[]) => runs.map((times) => times[phase]);
    const compare = (name: string, label: string, runs: PhaseDurations[], target: MeasurementTarget) =>
      createMeasurement("up", name, "ms", getSamples(managedRuns), {
        baseline: { label, samples: getSamples(runs) },
        targets: phase === "down" ? [] : [target],
      });
    return [
      compare(phase, "manual setup, default settings", unmanagedRuns, {
        field: "value",
        bound: "most",
        value: 5_000,
      }),
      compare(`${phase}, default settings`, "a cache without a password", cacheRuns, {
        field: "ratio",
        bound: "most",
        value: 1.2,
      }),
    ];
  });
}

async function measureManagedRun(bench: BenchContext, yaml: string): Promise<PhaseDurations> {
  const cluster = await ManagedCluster.create(bench.cleanup, {}, yaml);
  const firstStartMs = await cluster.timeCommand("up");
  await cluster.timeCommand("connect-master", "--", ...WRITE_KEYS_COMMAND);
  const stopMs = await cluster.timeCommand("down");
  const secondStartMs = await cluster.timeCommand("up");
  await cluster.destroy();
  return { "up, new cluster": firstStartMs, down: stopMs, "up, with data": secondStartMs };
}

async function measureUnmanagedRun(bench: BenchContext): Promise<PhaseDurations> {
  const { topology, dir } = await ManagedCluster.create(bench.cleanup); // never started; only provides ports
  const cluster = new UnmanagedCluster(bench.cleanup, buildStockServers(topology, join(dir, "by-hand")));
  const start = async () => {
    cluster.start();
    const isHealthy = async () =>
      listConvergenceIssues(topology, await cluster.observe(topology)).length === 0;
    return (await measureTimeUntil(STARTUP_TIMEOUT_MS, isHealthy)) ?? STARTUP_TIMEOUT_MS;
  };
  const firstStartMs = await start();
  await promisify(execFile)("redis-cli", ["-p", String(topology.redis.nodes[0].port), ...WRITE_KEYS_COMMAND]);
  const startedAt = performance.now();
  await cluster.stop();
  const stopMs = performance.now() - startedAt;
  const secondStartMs = await start();
  await cluster.stop("SIGKILL");
  return { "up, new cluster": firstStartMs, down: stopMs, "up, with data": secondStartMs };
}

function formatDurations(times: PhaseDurations | undefined): string {
  return PHASES.map((phase) => `${phase} ${((times?.[phase] ?? NaN) / 1000).toFixed(1)} s`).join(", ");
}
