import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { pollUntil } from "../src/base/clock.ts";
import { withNodeConnection } from "../src/engine/context.ts";
import { STANDBY_PROGRESS_RECORD } from "../src/state/standby-records.ts";
import { DATABASES } from "../test/workload/actions.ts";
import type { WorkloadShape } from "../test/workload/application.ts";
import { requireMaster, withServer } from "../test/workload/cluster-access.ts";
import { getLocalAccess } from "../test/workload/read-access.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import { createMeasurement, type Measurement, type MeasurementTarget } from "./measurement.ts";
import { BUCKET, startMinio } from "./minio.ts";
import { PRODUCTION_YAML } from "./production-settings.ts";
import { startWorkload, type WorkloadSetup } from "./workload.ts";

const BYTES_PER_MB = 1024 * 1024;
const SMALL_BYTES = 100 * BYTES_PER_MB;
const SAMPLE_INTERVAL_MS = 250;
const TIME_KEY = "bench:time";

const atMost = (value: number, field: MeasurementTarget["field"] = "value"): MeasurementTarget => ({
  field,
  bound: "most",
  value,
});

/** Measures a standby of the realistic workload, and one with little data and five times the write rate. */
export async function benchStandby(bench: BenchContext): Promise<Measurement[]> {
  const endpoint = await startMinio(bench);
  if (endpoint === null) return [];
  const { fillBytes, bytesPerSecond } = bench.workload;
  const busy = { fillBytes: Math.min(fillBytes, SMALL_BYTES), bytesPerSecond: 5 * bytesPerSecond };
  return [
    ...(await measureStandby(bench, endpoint, "busy", { ...bench.workload, ...busy })),
    ...(await measureStandby(bench, endpoint, "shop", bench.workload)),
  ];
}

async function measureStandby(
  bench: BenchContext,
  endpoint: string,
  name: string,
  shape: WorkloadShape,
): Promise<Measurement[]> {
  const s3 = `{ url: "s3://${BUCKET}/${name}", endpoint: "${endpoint}" }`;
  const yaml = `${PRODUCTION_YAML}backup: { pointInTime: true, s3: ${s3}, cacheDatabases: [${DATABASES.page}] }\n`;
  const createSite = (more: string): Promise<ManagedCluster> =>
    ManagedCluster.create(bench.cleanup, { maxmemory: "0" }, yaml + more, 1);
  const source = await startWorkload(bench, shape, `${yaml}name: ${name}\n`);
  // Both sites share this machine, where a standby that starts under load may never catch up.
  await source.clients.stop();
  await source.cluster.runCommand("backup", "archive");
  const standby = await createSite(`name: standby\nstandby: { of: ${name} }\n`);
  bench.log(`the standby has caught up after ${Math.round(await standby.timeCommand("up"))} ms`);
  await standby.runCommand("health", "--wait", "10m");

  source.clients.start();
  const { lags, archiveLags, writtenMb } = await sampleLag(bench, source, standby);
  const feederMb = await readFeederPeakMb(standby);
  bench.log(`longest lag: ${Math.max(...lags)} ms; feeder: ${Math.round(feederMb)} MB`);
  await source.clients.stop();
  await source.cluster.runCommand("down");
  // After the loss of a site, the standby has the time in which the archive falls silent.
  await pollUntil(async () => (await standby.observe()).standby?.progress?.archive?.isFinal, {
    timeoutMs: 60_000,
    intervalMs: SAMPLE_INTERVAL_MS,
  });
  const promoteMs = await timeFirstWrite(standby, "promote", "--yes");
  await standby.destroy();
  const replacement = await createSite("name: replacement\n");
  const restore = ["restore", "--to-time", "latest", "--from-cluster", name, "--yes"];
  const restoreMs = await timeFirstWrite(replacement, ...restore);
  await replacement.destroy();
  bench.log(`promote: ${Math.round(promoteMs)} ms; restore: ${Math.round(restoreMs)} ms`);

  const size = `${shape.fillBytes / BYTES_PER_MB} MB`;
  const rate = `${(writtenMb / (bench.workloadMs / 1000)).toFixed(1)} MB/s`;
  return [
    createMeasurement("standby", `longest lag with ${size} at ${rate}`, "ms", [Math.max(...lags)], {
      baseline: { label: "the lag of the source's archive", samples: [Math.max(...archiveLags)] },
      targets: [atMost(2 * standby.topology.backup.archiveIntervalMs)],
    }),
    createMeasurement("standby", `peak memory of the feeder with ${size}`, "MB", [feederMb], {
      targets: [atMost(150)],
    }),
    createMeasurement("standby", `from promote to the first write with ${size}`, "ms", [promoteMs], {
      baseline: { label: "a restore into a new cluster", samples: [restoreMs] },
      // A restore of little data is quick too.
      targets: [atMost(5_000), ...(shape.fillBytes > SMALL_BYTES ? [atMost(0.1, "ratio")] : [])],
    }),
  ];
}

/** Writes the time at the source, and samples how old that key is on the standby's slowest node, and the archive's end, in ms. */
async function sampleLag(
  { workloadMs, cleanup }: BenchContext,
  { access }: WorkloadSetup,
  standby: ManagedCluster,
): Promise<{ lags: number[]; archiveLags: number[]; writtenMb: number }> {
  const ctx = standby.createContext();
  const readTime = (node: string): Promise<unknown> =>
    withNodeConnection(ctx, node, (redis) => redis.call("GET", TIME_KEY), 30_000);
  return withServer(access, await requireMaster(access), async (redis) => {
    const readOffset = async (): Promise<number> =>
      Number(/^master_repl_offset:(\d+)/m.exec(await redis.info("replication"))?.[1]);
    const [startedAt, firstOffset] = [Date.now(), await readOffset()];
    const [lags, archiveLags]: [number[], number[]] = [[], []];
    while (Date.now() - startedAt < workloadMs) {
      await redis.set(TIME_KEY, Date.now());
      const times = await Promise.all(ctx.topology.redis.nodes.map(({ id }) => readTime(id)));
      lags.push(Date.now() - Math.min(...times.map((time) => Number(time ?? startedAt))));
      const progress = await ctx.runtime.store.read(STANDBY_PROGRESS_RECORD);
      archiveLags.push(Date.now() - Math.max(startedAt, progress?.archive?.until ?? 0));
      await delay(SAMPLE_INTERVAL_MS, undefined, { signal: cleanup.interrupted }); // allow-sleep: the sampling interval
    }
    return { lags, archiveLags, writtenMb: ((await readOffset()) - firstOffset) / BYTES_PER_MB };
  });
}

/** Returns the most memory that the feeder has used, including while it caught up with the whole archive. */
async function readFeederPeakMb(standby: ManagedCluster): Promise<number> {
  const pid = await standby.getSupervisorPid();
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ");
  const feeder = children.find((child) =>
    readFileSync(`/proc/${child}/cmdline`, "utf8").includes("feed-standby"),
  );
  return Number(/^VmHWM:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${feeder}/status`, "utf8"))?.[1]) / 1024;
}

/** Runs a command, and returns the time until a client that asks the Sentinels has written, in ms. */
async function timeFirstWrite(cluster: ManagedCluster, ...args: string[]): Promise<number> {
  const access = getLocalAccess(cluster.createContext());
  const write = async (): Promise<unknown> =>
    withServer(access, await requireMaster(access), (redis) => redis.set(TIME_KEY, Date.now()));
  const startedAt = performance.now();
  const failure = new AbortController();
  const command = cluster.runCommand(...args).catch((error: unknown) => failure.abort(error));
  while ((await write().catch(() => null)) === null) await delay(50, undefined, { signal: failure.signal }); // allow-sleep: a client's retry interval
  const ms = performance.now() - startedAt;
  await command;
  failure.signal.throwIfAborted();
  return ms;
}
