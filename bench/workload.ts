import { setTimeout as delay } from "node:timers/promises";
import { listMissingSeconds, parseArchiveSpans } from "../test/faults/checker/archive-rule.ts";
import { DATABASES } from "../test/workload/actions.ts";
import type { WorkloadShape } from "../test/workload/application.ts";
import { requireMaster, withServer, type ClusterAccess } from "../test/workload/cluster-access.ts";
import { isAcknowledged } from "../test/workload/data-model.ts";
import { getLocalAccess } from "../test/workload/read-access.ts";
import { RecordingClients } from "../test/workload/recording-clients.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { PRODUCTION_YAML } from "./production-settings.ts";

const CLUSTER_YAML = `${PRODUCTION_YAML}backup: { pointInTime: true, cacheDatabases: [${DATABASES.page}] }\n`;
const BYTES_PER_MB = 1024 * 1024;
/** The baseline has the same clients, on an almost empty cluster with an idle cache. */
const BASELINE = { label: "an empty cluster", fillBytes: 0, bytesPerSecond: 0 };
/** How long the clients write before and after a change of master. */
const MARGIN_MS = 3_000;
const RECOVERY_TIMEOUT_MS = 600_000;

export interface WorkloadSetup {
  cluster: ManagedCluster;
  access: ClusterAccess;
  clients: RecordingClients;
}

/**
 * Runs the realistic workload with production settings. Measures how much of that time the archive can restore, how
 * much it stores, and for how long a switchover and a crash stop the writes.
 */
export async function benchWorkload(bench: BenchContext): Promise<Measurement[]> {
  const { workload, workloadMs } = bench;
  const empty = await startWorkload(bench, { ...workload, ...BASELINE });
  const baseline = await measureGaps(bench, empty);
  await stopWorkload(empty);

  const busy = await startWorkload(bench, workload);
  const archive = await measureArchive(busy, workloadMs);
  const gaps = await measureGaps(bench, busy);
  await stopWorkload(busy);

  const compareGaps = (label: string, kind: keyof typeof gaps) =>
    createMeasurement("workload", label, "ms", gaps[kind], {
      baseline: { label: BASELINE.label, samples: baseline[kind] },
    });
  const compare = (label: string, unit: Measurement["unit"], value: number, other: [string, number]) =>
    createMeasurement("workload", label, unit, [value], {
      baseline: { label: other[0], samples: [other[1]] },
    });
  const writtenMb = archive.writtenBytes / BYTES_PER_MB;
  return [
    compare("write rate", "MB/s", writtenMb / (workloadMs / 1000), [
      "requested",
      workload.bytesPerSecond / BYTES_PER_MB,
    ]),
    compare("restorable seconds", "total", archive.restorableSeconds, ["all seconds", archive.seconds]),
    compare("growth of the archive", "MB", archive.storedBytes / BYTES_PER_MB, ["written", writtenMb]),
    compareGaps("time without writes in a switchover", "switchover"),
    compareGaps("time without writes after a crash", "crash"),
  ];
}

/** Starts a cluster with two replicas, fills it, and starts the clients. */
export async function startWorkload(
  bench: BenchContext,
  shape: WorkloadShape,
  yaml = CLUSTER_YAML,
): Promise<WorkloadSetup> {
  const cluster = await ManagedCluster.create(bench.cleanup, { maxmemory: "0" }, yaml, 2);
  await cluster.timeCommand("up");
  const access = getLocalAccess(cluster.createContext());
  const clients = new RecordingClients(access, shape);
  bench.cleanup.defer(() => clients.stop());
  bench.log(`filling the cluster with ${shape.fillBytes / BYTES_PER_MB} MB`);
  await clients.fillServer(await requireMaster(access));
  clients.start();
  await clients.waitForWrite();
  return { cluster, access, clients };
}

export async function stopWorkload({ cluster, clients }: WorkloadSetup): Promise<void> {
  await clients.stop();
  await cluster.destroy();
}

async function measureArchive({ cluster, access }: WorkloadSetup, durationMs: number) {
  const readProgress = async () => {
    await cluster.runCommand("backup", "archive");
    const listing = await cluster.runCommand("backup", "list", "--json");
    const { archive } = JSON.parse(listing) as { archive: { bytes: number } };
    return { storedBytes: archive.bytes, spans: parseArchiveSpans(listing) };
  };
  const readOffset = async () => {
    const master = await requireMaster(access);
    const info = await withServer(access, master, (redis) => redis.info("replication"));
    return Number(/^master_repl_offset:(\d+)/m.exec(info)?.[1]);
  };
  const before = await readProgress();
  const [from, firstOffset] = [Date.now(), await readOffset()];
  await delay(durationMs);
  const [period, lastOffset] = [{ from, until: Date.now() }, await readOffset()];
  await delay(MARGIN_MS); // a later timestamp closes the last second
  const after = await readProgress();
  const seconds = listMissingSeconds(period, []).length;
  return {
    seconds,
    restorableSeconds: seconds - listMissingSeconds(period, after.spans).length,
    storedBytes: after.storedBytes - before.storedBytes,
    writtenBytes: lastOffset - firstOffset,
  };
}

/** Returns the longest time between two acknowledged writes around `disrupt`, in ms. */
export async function measureWriteGap(
  { cluster, clients }: WorkloadSetup,
  disrupt: () => Promise<unknown>,
): Promise<number> {
  await cluster.waitForRecovery([], "settled", RECOVERY_TIMEOUT_MS);
  const first = clients.writes.length;
  await delay(MARGIN_MS);
  await disrupt();
  await clients.waitForWrite(RECOVERY_TIMEOUT_MS);
  await delay(MARGIN_MS);
  const acknowledged = clients.writes.slice(first).filter(isAcknowledged);
  const times = acknowledged.map(({ endedAt }) => endedAt).toSorted((a, b) => a - b);
  return times.reduce((longest, time, index) => Math.max(longest, time - (times[index - 1] ?? time)), 0);
}

/** Returns the time without writes in each switchover and each crash, in ms. */
async function measureGaps(bench: BenchContext, setup: WorkloadSetup) {
  const { cluster, access } = setup;
  const killMaster = async () => cluster.kill((await requireMaster(access)).id);
  const gaps = { switchover: [] as number[], crash: [] as number[] };
  for (let run = 0; run < bench.runs; run++) {
    gaps.switchover.push(await measureWriteGap(setup, () => cluster.runCommand("switchover", "--yes")));
    gaps.crash.push(await measureWriteGap(setup, killMaster));
    bench.log(`switchover ${gaps.switchover.at(-1)} ms, crash ${gaps.crash.at(-1)} ms`);
  }
  return gaps;
}
