import { systemClock, pollUntil } from "../src/base/clock.ts";
import { listConvergenceIssues } from "../src/cluster/availability/convergence.ts";
import { queryNode } from "../src/engine/context.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { StickyLoad } from "../test/support/load/sticky-load.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import { getInstalledServer } from "./unmanaged-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { PRODUCTION_YAML } from "./production-settings.ts";

const CLIENT_COUNT = 4;
/**
 * Timeout for the cluster to become healthy, in ms. Without the supervisor, Sentinel takes about 11 s to
 * demote an old master that is still running.
 */
const HEALTHY_TIMEOUT_MS = 120_000;
/** Limits the SENTINEL FAILOVER runs: each takes about 30 s, and every one loses writes. */
const MAX_BASELINE_RUNS = 5;

export interface SwitchoverRun {
  pausedMs: number;
  gapMs: number;
  /** The longest write gap during the warm-up, which the clients and the host cause on their own. */
  idleGapMs: number;
  acknowledged: number;
  lost: number;
}

/**
 * Compares `vedette switchover` with a plain SENTINEL FAILOVER, as the Redis documentation describes it,
 * under write load and with production settings. On Valkey 9 and later, also compares it with SENTINEL FAILOVER … COORDINATED.
 */
export async function benchSwitchover(bench: BenchContext): Promise<Measurement[]> {
  const switchoverRuns = await measureRuns(bench, "switchover", bench.runs, ["up"], runSwitchover);
  const baselineRunCount = Math.min(bench.runs, MAX_BASELINE_RUNS);
  const baselineRuns = await measureRuns(
    bench,
    "SENTINEL FAILOVER",
    baselineRunCount,
    ["up", "--no-supervisor"],
    (cluster) => runSentinelFailover(cluster),
  );
  const toBaseline = (samples: number[]) => ({ label: "SENTINEL FAILOVER", samples });
  const getSamples = (runs: readonly SwitchoverRun[], key: keyof SwitchoverRun) =>
    runs.map((run) => run[key]);
  return [
    createMeasurement("switchover", "writes paused", "ms", getSamples(switchoverRuns, "pausedMs"), {
      targets: [{ field: "value", bound: "most", value: 300 }],
    }),
    createMeasurement("switchover", "longest write gap", "ms", getSamples(switchoverRuns, "gapMs"), {
      baseline: toBaseline(getSamples(baselineRuns, "gapMs")),
    }),
    ...(await compareWithCoordinatedFailover(bench, switchoverRuns)),
    createMeasurement(
      "switchover",
      "longest write gap without a switchover",
      "ms",
      getSamples(switchoverRuns, "idleGapMs"),
    ),
    createMeasurement(
      "switchover",
      `acknowledged writes lost, worst of ${switchoverRuns.length}`,
      "writes",
      [getMaxLost(switchoverRuns)],
      {
        baseline: toBaseline([getMaxLost(baselineRuns)]),
        targets: [{ field: "value", bound: "most", value: 0 }],
      },
    ),
    createMeasurement(
      "switchover",
      "acknowledged writes per run",
      "writes",
      getSamples(switchoverRuns, "acknowledged"),
      {
        baseline: toBaseline(getSamples(baselineRuns, "acknowledged")),
      },
    ),
  ];
}

/** Measures a coordinated failover without Vedette. Returns no measurements if the server lacks that command. */
async function compareWithCoordinatedFailover(
  bench: BenchContext,
  switchoverRuns: readonly SwitchoverRun[],
): Promise<Measurement[]> {
  const { product, version } = getInstalledServer();
  if (product !== "Valkey" || Number.parseInt(version, 10) < 9) return [];
  const label = "SENTINEL FAILOVER COORDINATED";
  const runs = await measureRuns(bench, label, bench.runs, ["up", "--no-supervisor"], (cluster) =>
    runSentinelFailover(cluster, "COORDINATED"),
  );
  const getGaps = (each: readonly SwitchoverRun[]) => each.map(({ gapMs }) => gapMs);
  return [
    createMeasurement("switchover", "longest write gap", "ms", getGaps(switchoverRuns), {
      baseline: { label, samples: getGaps(runs) },
      targets: [
        { field: "value", bound: "most", value: 50 },
        { field: "ratio", bound: "most", value: 0.1 },
      ],
    }),
  ];
}

function getMaxLost(runs: readonly SwitchoverRun[]): number {
  return Math.max(...runs.map(({ lost }) => lost));
}

async function measureRuns(
  bench: BenchContext,
  name: string,
  count: number,
  upArgs: string[],
  moveMaster: (cluster: ManagedCluster) => Promise<number>,
): Promise<SwitchoverRun[]> {
  const cluster = await ManagedCluster.create(bench.cleanup, {}, PRODUCTION_YAML);
  await cluster.timeCommand(...upArgs);
  const runs: SwitchoverRun[] = [];
  while (runs.length < count) runs.push(await measureSwitchover(bench, cluster, name, moveMaster));
  await cluster.destroy();
  return runs;
}

/** Moves the master of a stable cluster once, while clients write. */
export async function measureSwitchover(
  bench: BenchContext,
  cluster: ManagedCluster,
  name: string,
  moveMaster: (cluster: ManagedCluster) => Promise<number>,
): Promise<SwitchoverRun> {
  await waitUntilStable(cluster);
  const load = new StickyLoad(
    cluster.topology,
    `${performance.now()}:`,
    cluster.createContext().access,
  ).start(CLIENT_COUNT);
  const stopLoad = bench.cleanup.defer(() => load.stop());
  await load.waitForWrites();
  const connectedAt = performance.now();
  await load.waitForWrites();
  const idleGapMs = load.getLongestGapMs(connectedAt);
  const moving = moveMaster(cluster);
  const startedAt = performance.now(); // after the spawn of a command, which blocks the clients
  const pausedMs = await moving;
  await load.waitForWrites();
  await stopLoad();
  const lost = await load.countLostWrites();
  const gapMs = load.getLongestGapMs(startedAt);
  bench.log(`${name}: gap ${Math.round(gapMs)} ms, ${lost} of ${load.acknowledged.length} lost`);
  return { pausedMs, gapMs, idleGapMs, acknowledged: load.acknowledged.length, lost };
}

/**
 * Waits until the cluster has been healthy for four Sentinel hello periods, so that the next switchover can
 * start.
 */
export async function waitUntilStable(cluster: ManagedCluster): Promise<void> {
  const { topology } = cluster;
  const stableMs = 4 * topology.sentinel.periods.publish;
  let healthySince = systemClock.monotonic();
  const result = await pollUntil(
    async () => {
      const isHealthy = listConvergenceIssues(topology, await cluster.observe()).length === 0;
      if (!isHealthy) healthySince = systemClock.monotonic();
      return systemClock.monotonic() - healthySince >= stableMs;
    },
    { timeoutMs: HEALTHY_TIMEOUT_MS, intervalMs: 100 },
  );
  if (result === null) throw new Error(`the cluster in ${cluster.dir} did not become healthy`);
}

/** Runs `vedette switchover`, and returns how long it paused writes, in ms. */
export async function runSwitchover(cluster: ManagedCluster): Promise<number> {
  const { pausedMs } = JSON.parse(await cluster.runCommand("switchover", "--yes", "--json")) as {
    pausedMs: number;
  };
  return pausedMs;
}

/**
 * Sends SENTINEL FAILOVER and waits until every Sentinel reports a new master and the old master replicates
 * from it. Returns 0, because Vedette pauses no writes.
 */
async function runSentinelFailover(cluster: ManagedCluster, ...options: string[]): Promise<number> {
  const { topology } = cluster;
  const oldMaster = (await cluster.observe()).master?.node;
  await queryNode(
    cluster.createContext(),
    topology.sentinel.nodes[0],
    "SENTINEL",
    "FAILOVER",
    topology.name,
    ...options,
  );
  const isComplete = async () => {
    const snapshot = await cluster.observe();
    return snapshot.master?.node !== oldMaster && listConvergenceIssues(topology, snapshot).length === 0;
  };
  await pollUntil(isComplete, { timeoutMs: HEALTHY_TIMEOUT_MS, intervalMs: 100 });
  return 0;
}
