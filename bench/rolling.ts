import { dirname, join } from "node:path";
import { NO_CREDENTIALS } from "../src/redis/access.ts";
import { requireBinary } from "../src/runtimes/control-plane/processes/binaries.ts";
import { installFakeNextVersion } from "../test/support/servers/fake-next-version.ts";
import { StandaloneServer } from "../test/support/servers/standalone-server.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import { fillWithMixedData } from "./mixed-data.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { StickyLoad } from "../test/support/load/sticky-load.ts";
import { waitUntilServerIdle } from "./throughput.ts";
import { PRODUCTION_YAML } from "./production-settings.ts";

const CLIENT_COUNT = 4;
const GIGABYTE = 2 ** 30;

interface OperationRun {
  durationMs: number;
  gapMs: number;
  lost: number;
}

/**
 * Measures rolling operations with production settings while clients write. The baseline for each is a restart of all nodes at once.
 */
export async function benchRollingOperations(bench: BenchContext): Promise<Measurement[]> {
  const adoptionRuns = await measureAdoption(bench);
  const cluster = await ManagedCluster.create(bench.cleanup, { maxmemory: "0" }, PRODUCTION_YAML);
  await cluster.timeCommand("up");
  const emptyClusterRuns = await repeatRuns(bench, () => measureUnderLoad(bench, cluster, ["restart"]));
  await fillWithMixedData(
    await cluster.queryMasterPort(),
    getDataBytes(bench),
    cluster.createContext().access,
  );
  const rollingRuns = {
    "switchover from an adopted server": adoptionRuns,
    "restart of all nodes": await repeatRuns(bench, () => measureUnderLoad(bench, cluster, ["restart"])),
    upgrade: await measureUpgrades(bench, cluster),
  };
  const allAtOnceRuns = await repeatRuns(bench, () =>
    measureUnderLoad(bench, cluster, ["restart", "--all-at-once"]),
  );
  await cluster.destroy();
  const getSamples = (key: keyof OperationRun, runs: OperationRun[]) => runs.map((run) => run[key]);
  const toBaseline = (samples: number[]) => ({ label: "--all-at-once", samples });
  const getMaxLost = (runs: OperationRun[]) => [Math.max(...getSamples("lost", runs))];
  return [
    ...Object.entries(rollingRuns).map(([label, runs]) =>
      createMeasurement("rolling", `${label}: longest write gap`, "ms", getSamples("gapMs", runs), {
        baseline: toBaseline(getSamples("gapMs", allAtOnceRuns)),
        targets: [{ field: "value", bound: "most", value: 500 }],
      }),
    ),
    createMeasurement(
      "rolling",
      "restart of all nodes",
      "ms",
      getSamples("durationMs", rollingRuns["restart of all nodes"]),
      {
        baseline: toBaseline(getSamples("durationMs", allAtOnceRuns)),
      },
    ),
    createMeasurement(
      "rolling",
      "restart of all nodes, empty cluster",
      "ms",
      getSamples("durationMs", emptyClusterRuns),
      {
        targets: [{ field: "value", bound: "most", value: 30_000 }],
      },
    ),
    createMeasurement(
      "rolling",
      "acknowledged writes lost, worst case",
      "writes",
      getMaxLost(Object.values(rollingRuns).flat()),
      {
        baseline: toBaseline(getMaxLost(allAtOnceRuns)),
        targets: [{ field: "value", bound: "most", value: 0 }],
      },
    ),
  ];
}

async function repeatRuns(
  { runs }: BenchContext,
  measureRun: (run: number) => Promise<OperationRun>,
): Promise<OperationRun[]> {
  const results: OperationRun[] = [];
  for (let run = 0; run < runs; run++) results.push(await measureRun(run));
  return results;
}

const getDataBytes = ({ quick }: BenchContext) => (quick ? GIGABYTE / 16 : GIGABYTE);

/** Measures switchovers from an adopted server. That server has neither a password nor TLS, so the cluster has none. */
async function measureAdoption(bench: BenchContext): Promise<OperationRun[]> {
  const cluster = await ManagedCluster.create(bench.cleanup, { maxmemory: "0" });
  await cluster.timeCommand("up");
  const externalMaster = await StandaloneServer.start(null, ["--maxmemory", "0"]);
  const stop = bench.cleanup.defer(() => externalMaster.stop());
  await fillWithMixedData(externalMaster.port, getDataBytes(bench));
  const results = await repeatRuns(bench, async (run) => {
    await cluster.waitForRecovery([], "settled", 120_000);
    await cluster.timeCommand("adopt", run === 0 ? externalMaster.name : "--rollback", "--yes");
    for (const { port } of cluster.topology.redis.nodes)
      await waitUntilServerIdle({ port, access: NO_CREDENTIALS });
    return measureUnderLoad(bench, cluster, ["switchover"]);
  });
  await stop();
  await cluster.destroy();
  return results;
}

async function measureUpgrades(bench: BenchContext, cluster: ManagedCluster): Promise<OperationRun[]> {
  const [installed, next] = [dirname(requireBinary("redis-server", process.env)), join(cluster.dir, "next")];
  installFakeNextVersion(next);
  return repeatRuns(bench, (run) =>
    measureUnderLoad(bench, cluster, ["upgrade", "--target", run % 2 === 0 ? next : installed]),
  );
}

/**
 * Runs a command while clients write, and measures its duration, the longest write gap and the lost writes.
 */
async function measureUnderLoad(
  bench: BenchContext,
  cluster: ManagedCluster,
  command: string[],
): Promise<OperationRun> {
  await cluster.waitForRecovery([], "settled", 120_000);
  const load = new StickyLoad(
    cluster.topology,
    `${performance.now()}:`,
    cluster.createContext().access,
  ).start(CLIENT_COUNT);
  const stopLoad = bench.cleanup.defer(() => load.stop());
  await load.waitForWrites();
  const startedAt = performance.now();
  const durationMs = await cluster.timeCommand(...command, "--yes");
  await load.waitForWrites();
  await stopLoad();
  const run = { durationMs, gapMs: load.getLongestGapMs(startedAt), lost: await load.countLostWrites() };
  bench.log(
    `${command.join(" ")}: ${Math.round(durationMs)} ms, gap ${Math.round(run.gapMs)} ms, ${run.lost} lost`,
  );
  return run;
}
