import { pollUntil } from "../src/base/clock.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import { fillWithMixedData } from "./mixed-data.ts";
import type { BenchContext } from "./cleanup-stack.ts";

const FAILOVER_TIMEOUT_MS = 60_000;
const HEALTHY_TIMEOUT_MS = 300_000;
const GIGABYTE = 1024 ** 3;

interface FailoverRun {
  /**
   * The time from the master's crash (`FailoverRun.crashMs`) or freeze (`FailoverRun.hangMs`) until the
   * Sentinels report a new master, in ms.
   */
  crashMs: number;
  hangMs: number;
  /** The time from resuming the frozen master until it is a replica, in ms. */
  demotionMs: number;
}

/**
 * Measures how a large data set affects a failover, and the time until a resumed old master is a replica.
 */
export async function benchLostWrites(bench: BenchContext): Promise<Measurement[]> {
  const large = await ManagedCluster.create(bench.cleanup, { maxmemory: "3gb" });
  const small = await ManagedCluster.create(bench.cleanup, { maxmemory: "3gb" });
  await small.timeCommand("up");
  await large.timeCommand("up");
  bench.log("writing 1 GB");
  await fillWithMixedData(large.masterPort, bench.quick ? GIGABYTE / 16 : GIGABYTE);
  const runs = { large: [] as FailoverRun[], small: [] as FailoverRun[] };
  for (let run = 0; run < bench.runs; run++) {
    runs.small.push(await measureRun(small));
    runs.large.push(await measureRun(large));
  }
  await Promise.all([large.destroy(), small.destroy()]);
  const summarize = (label: string, key: keyof FailoverRun, maxMs?: number) =>
    createMeasurement(
      "lost-writes",
      label,
      "ms",
      runs.large.map((result) => result[key]),
      {
        baseline: { label: "almost no data", samples: runs.small.map((result) => result[key]) },
        ...(maxMs !== undefined && { targets: [{ field: "value", bound: "most", value: maxMs }] }),
      },
    );
  return [
    summarize("1 GB of data: time to demote a resumed master", "demotionMs", 200),
    summarize("1 GB of data: failover time after a crash", "crashMs"),
    summarize("1 GB of data: failover time after a freeze", "hangMs"),
  ];
}

async function measureRun(cluster: ManagedCluster): Promise<FailoverRun> {
  const crashed = await waitForHealthyMaster(cluster);
  const crashMs = await measureDuration(async () => {
    await cluster.injectFault(crashed.id, "kill");
    await cluster.waitForNewMaster(crashed.port, FAILOVER_TIMEOUT_MS);
  });
  const frozen = await waitForHealthyMaster(cluster);
  const hangMs = await measureDuration(async () => {
    await cluster.injectFault(frozen.id, "hang");
    await cluster.waitForNewMaster(frozen.port, FAILOVER_TIMEOUT_MS);
  });
  const isReplica = async () =>
    String(await cluster.call(frozen.port, "ROLE").catch(() => "")).startsWith("slave");
  const demotionMs = await measureDuration(async () => {
    await cluster.injectFault(frozen.id, "continue");
    if (!(await pollUntil(isReplica, { timeoutMs: FAILOVER_TIMEOUT_MS, intervalMs: 2 })))
      throw new Error(`${frozen.id} did not become a replica`);
  });
  return { crashMs, hangMs, demotionMs };
}

/** Waits until the cluster is healthy and returns its master node. */
async function waitForHealthyMaster(cluster: ManagedCluster) {
  await cluster.waitForRecovery([], "settled", HEALTHY_TIMEOUT_MS);
  const { master } = await cluster.observe();
  const node = cluster.topology.redis.nodes.find(({ id }) => id === master?.node);
  if (node === undefined) throw new Error("the Sentinels report no master");
  return node;
}

async function measureDuration(work: () => Promise<void>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return performance.now() - startedAt;
}
