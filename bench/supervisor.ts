import { systemClock } from "../src/base/clock.ts";
import { getProcessUsage } from "./process-usage.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";

const MEGABYTE = 1024 * 1024;

/** Measures the idle CPU and memory use of the supervisor with 1, 5 and 20 clusters on the host. */
export async function benchSupervisor(bench: BenchContext): Promise<Measurement[]> {
  const clusters: ManagedCluster[] = [];
  const measurements: Measurement[] = [];
  for (const count of bench.quick ? [1, 3] : [1, 5, 20]) {
    while (clusters.length < count) {
      const cluster = await ManagedCluster.create(bench.cleanup, { maxmemory: "16mb" });
      await cluster.timeCommand("up");
      clusters.push(cluster);
    }
    measurements.push(...(await measureIdleUsage(bench, "supervisor", clusters)));
  }
  await Promise.all(clusters.map((cluster) => cluster.destroy()));
  return measurements;
}

/**
 * Measures the supervisors of idle clusters over a fixed period and reports the highest memory and CPU use.
 */
export async function measureIdleUsage(
  bench: BenchContext,
  name: string,
  clusters: readonly ManagedCluster[],
): Promise<Measurement[]> {
  const [settleMs, windowMs] = bench.quick ? [2_000, 8_000] : [10_000, 40_000];
  const pids = await Promise.all(clusters.map((cluster) => cluster.getSupervisorPid()));
  await systemClock.sleep(settleMs); // exclude the supervisor's startup
  const usages = await Promise.all(pids.map((pid) => measureProcessUsage(pid, windowMs)));
  const memory = Math.max(...usages.map(({ megabytes }) => megabytes));
  const cpu = Math.max(...usages.map(({ cpuPercent }) => cpuPercent));
  const label = clusters.length === 1 ? "idle, 1 cluster" : `idle, worst of ${clusters.length} clusters`;
  bench.log(`${label}: ${memory.toFixed(1)} MB, ${cpu.toFixed(2)} % of a core`);
  return [
    createMeasurement(name, `${label}: memory`, "MB", [memory], {
      targets: [{ field: "value", bound: "most", value: 80 }],
    }),
    createMeasurement(name, `${label}: CPU`, "% of a core", [cpu], {
      targets: [{ field: "value", bound: "most", value: 1 }],
    }),
  ];
}

/** Measures a process's CPU use (% of a core) over a period, and its resident memory at the end. */
export async function measureProcessUsage(
  pid: number,
  windowMs: number,
): Promise<{ cpuPercent: number; megabytes: number }> {
  const before = requireProcessUsage(pid);
  const startedAt = performance.now();
  await systemClock.sleep(windowMs);
  const { cpuMs, rssBytes } = requireProcessUsage(pid);
  return {
    cpuPercent: (100 * (cpuMs - before.cpuMs)) / (performance.now() - startedAt),
    megabytes: rssBytes / MEGABYTE,
  };
}

function requireProcessUsage(pid: number) {
  const processUsage = getProcessUsage(pid);
  if (processUsage === null) throw new Error(`the supervisor (pid ${pid}) has exited`);
  return processUsage;
}
