import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { listConvergenceIssues } from "../src/cluster/convergence.ts";
import { UnmanagedCluster, buildStockServers, measureTimeUntil } from "./unmanaged-cluster.ts";
import { createMeasurement, type Measurement, type MeasurementTarget } from "./measurement.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";

/**
 * The longest time recorded for a startup, in ms; slower runs count as this value. The unmanaged cluster may
 * wait for several Sentinel INFO periods.
 */
const STARTUP_TIMEOUT_MS = 60_000;
const KEY_COUNT = 10_000;

const PHASES = ["up, new cluster", "down", "up, with data"] as const;
type PhaseDurations = Record<(typeof PHASES)[number], number>;

/**
 * Measures `up` and `down` against an unmanaged cluster. Startup is complete when all replication links are
 * up and all Sentinels know every replica and agree on the master.
 */
export async function benchUpAndDown(bench: BenchContext): Promise<Measurement[]> {
  const managedRuns: PhaseDurations[] = [];
  const unmanagedRuns: PhaseDurations[] = [];
  for (let run = 0; run < bench.runs; run++) {
    managedRuns.push(await measureManagedRun(bench));
    unmanagedRuns.push(await measureUnmanagedRun(bench));
    bench.log(
      `run ${run + 1}: ${formatDurations(managedRuns.at(-1))} | manual setup: ${formatDurations(unmanagedRuns.at(-1))}`,
    );
  }
  return PHASES.map((phase) => {
    const targets: MeasurementTarget[] =
      phase === "down" ? [] : [{ field: "value", bound: "most", value: 5_000 }];
    const baseline = {
      label: "manual setup, default settings",
      samples: unmanagedRuns.map((times) => times[phase]),
    };
    return createMeasurement(
      "up",
      phase,
      "ms",
      managedRuns.map((times) => times[phase]),
      { baseline, targets },
    );
  });
}

async function measureManagedRun(bench: BenchContext): Promise<PhaseDurations> {
  const cluster = await ManagedCluster.create(bench.cleanup);
  const firstStartMs = await cluster.timeCommand("up");
  await writeTestKeys(cluster.masterPort);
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
  await writeTestKeys(topology.redis.nodes[0].port);
  const startedAt = performance.now();
  await cluster.stop();
  const stopMs = performance.now() - startedAt;
  const secondStartMs = await start();
  await cluster.stop("SIGKILL");
  return { "up, new cluster": firstStartMs, down: stopMs, "up, with data": secondStartMs };
}

async function writeTestKeys(port: number): Promise<void> {
  const args = [
    "-h",
    "127.0.0.1",
    "-p",
    String(port),
    "-n",
    String(KEY_COUNT),
    "-r",
    String(KEY_COUNT),
    "-d",
    "64",
    "-t",
    "set",
    "-q",
  ];
  await promisify(execFile)("redis-benchmark", args);
}

function formatDurations(times: PhaseDurations | undefined): string {
  return PHASES.map((phase) => `${phase} ${((times?.[phase] ?? NaN) / 1000).toFixed(1)} s`).join(", ");
}
