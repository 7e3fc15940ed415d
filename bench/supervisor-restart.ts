import { createMeasurement, type Measurement } from "./measurement.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { measureIdleUsage } from "./supervisor.ts";
import { compareThroughput } from "./throughput.ts";

/**
 * Repeats the main benchmarks after the supervisor was killed with SIGKILL and a new supervisor adopted the
 * nodes.
 */
export async function benchSupervisorRestart(bench: BenchContext): Promise<Measurement[]> {
  const cluster = await ManagedCluster.create(bench.cleanup);
  await cluster.timeCommand("up");
  const times: number[] = [];
  for (let run = 0; run < bench.runs; run++) times.push(await cluster.replaceSupervisor());
  const restartTime = createMeasurement(
    "supervisor-restart",
    "up after kill -9 of the supervisor",
    "ms",
    times,
  );
  const idleUsage = await measureIdleUsage(bench, "supervisor-restart", [cluster]);
  const throughputResults = await compareThroughput(bench, "supervisor-restart", cluster, false);
  await cluster.destroy();
  return [restartTime, ...idleUsage, ...throughputResults];
}
