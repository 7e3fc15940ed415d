import { spawn } from "node:child_process";
import { readFileSync, statfsSync } from "node:fs";
import { freemem, tmpdir } from "node:os";
import { join } from "node:path";
import { MAX_TIMER_MS, pollUntil, systemClock } from "../src/base/clock.ts";
import { describeError } from "../src/base/errors.ts";
import { getSwitchoverCooldownMs } from "../src/cluster/preconditions/switchover-preconditions.ts";
import { withConnection } from "../src/redis/connection.ts";
import { resolvePackageFile } from "../src/runtimes/control-plane/package-files.ts";
import { reservePorts } from "../src/runtimes/local/port-reservation.ts";
import { StickyLoad } from "../test/support/load/sticky-load.ts";
import type { BenchContext, CleanupStack } from "./cleanup-stack.ts";
import { median, type Measurement } from "./measurement.ts";
import { fillWithMixedData } from "./mixed-data.ts";
import {
  createVedetteCluster,
  DATA_NODE_COUNT,
  ScriptedCluster,
  waitUntilSettled,
  type ScaleCluster,
} from "./scale-clusters.ts";
import {
  formatConditions,
  SCALE_METRICS,
  summarizeScaleSamples,
  type ScaleMetric,
  type ScaleSample,
} from "./scale-results.ts";
import { measureProcessUsage } from "./supervisor.ts";
import { measureTimeUntil, UnmanagedCluster } from "./unmanaged-cluster.ts";

const GIGABYTE = 2 ** 30;
const FEW_CLIENTS = 10;
const MANY_CLIENTS = 5_000;
/** The number of clients that write. The others are connected but idle. */
const WRITER_COUNT = 4;

interface ScaleCase {
  /** The memory that the data uses on one node. */
  gigabytes: number;
  /** The client counts for the write gaps and the supervisor. The other operations do not depend on them. */
  clientCounts: number[];
  /**
   * How often Vedette's cluster goes through each event per run. Its short gaps vary with the phase of
   * Sentinel's timer, but each further crash costs a full resync. The baseline goes through each event once.
   */
  switchovers: number;
  crashes: number;
}

const FULL_PLAN = {
  cases: [
    { gigabytes: 0, clientCounts: [FEW_CLIENTS], switchovers: 3, crashes: 3 },
    { gigabytes: 0.1, clientCounts: [FEW_CLIENTS], switchovers: 3, crashes: 1 },
    { gigabytes: 1, clientCounts: [FEW_CLIENTS, MANY_CLIENTS], switchovers: 3, crashes: 1 },
    { gigabytes: 4, clientCounts: [FEW_CLIENTS], switchovers: 3, crashes: 1 },
  ],
  targetSizes: { restart: 1, gaps: 4 },
};
const QUICK_PLAN = {
  cases: [
    { gigabytes: 0, clientCounts: [FEW_CLIENTS], switchovers: 1, crashes: 1 },
    { gigabytes: 0.02, clientCounts: [FEW_CLIENTS, MANY_CLIENTS], switchovers: 1, crashes: 1 },
  ],
  targetSizes: { restart: 0.02, gaps: 0.02 },
};

/** Each data node and the server that verifies a backup hold the data, plus 10% for fragmentation. */
const MEMORY_PER_DATA_BYTE = (DATA_NODE_COUNT + 1) * 1.1;
/** An RDB file has about 40% of the data's size. Each node keeps up to three; the source and a backup add three. */
const DISK_PER_DATA_BYTE = (DATA_NODE_COUNT + 1) * 3 * 0.4;
const LOAD_TIMEOUT_MS = 600_000;
const CLIENT_TIMEOUT_MS = 60_000;

/**
 * Measures how failovers, operations and the supervisor grow with the amount of data and the number of clients.
 *
 * Only one cluster runs at a time, so that the largest size fits in memory. If a cluster fails, the benchmark
 * keeps its results so far and continues with the next one.
 */
export async function benchScale(bench: BenchContext): Promise<Measurement[]> {
  const { cases, targetSizes } = bench.quick ? QUICK_PLAN : FULL_PLAN;
  const samples: ScaleSample[] = [];
  const record = (sample: ScaleSample) => {
    const { label, unit } = SCALE_METRICS[sample.metric];
    samples.push(sample);
    bench.log(`${formatConditions(sample)}, ${sample.subject}: ${label}: ${sample.value.toFixed(1)} ${unit}`);
  };
  const dataCleanup = bench.cleanup.createChild();
  const dataDir = dataCleanup.createTempDir();
  for (const scaleCase of cases) {
    const { gigabytes } = scaleCase;
    const shortage = findResourceShortage(gigabytes);
    if (shortage !== null) {
      bench.log(`${gigabytes} GB is skipped: ${shortage}`);
      continue;
    }
    const data =
      gigabytes === 0
        ? null
        : await runIsolated(bench, `writing ${gigabytes} GB`, (cleanup) =>
            growDataSet(cleanup, dataDir, gigabytes),
          );
    if (data === undefined) continue;
    for (let run = 0; run < bench.runs; run++) {
      if (data !== null) {
        const value = DATA_NODE_COUNT * data.saveAndLoadMs;
        record({ subject: "save-and-load", metric: "restart", gigabytes, clients: FEW_CLIENTS, value });
      }
      for (const subject of ["vedette", "baseline"] as const) {
        await runIsolated(bench, `measuring ${subject} with ${gigabytes} GB`, async (cleanup) => {
          const [cluster, plan] =
            subject === "vedette"
              ? [await createVedetteCluster(cleanup), scaleCase]
              : [await ScriptedCluster.create(cleanup), { ...scaleCase, switchovers: 1, crashes: 1 }];
          const onValue = (metric: ScaleMetric, clients: number, value: number) =>
            record({ subject, metric, gigabytes, clients, value });
          await new ScaleRun({ ...bench, cleanup }, cluster, onValue).measureAll(plan, data);
        });
      }
    }
  }
  await dataCleanup.dispose();
  return summarizeScaleSamples(samples, targetSizes);
}

/** Returns why this host cannot run a cluster of this size, or null if it can. */
function findResourceShortage(gigabytes: number): string | null {
  const { bavail, bsize } = statfsSync(tmpdir());
  const resources = [
    { name: "memory", needed: gigabytes * MEMORY_PER_DATA_BYTE, free: freemem() / GIGABYTE },
    {
      name: `disk space in ${tmpdir()}`,
      needed: gigabytes * DISK_PER_DATA_BYTE,
      free: (bavail * bsize) / GIGABYTE,
    },
  ];
  const lacking = resources.find(({ needed, free }) => needed > free);
  if (lacking === undefined) return null;
  return `it needs ${lacking.needed.toFixed(1)} GB of ${lacking.name}, but only ${lacking.free.toFixed(1)} GB is free`;
}

/**
 * Runs one part of the benchmark, then removes its processes and files. Reports a failure and returns
 * undefined instead of throwing, unless the user has interrupted the benchmark.
 */
async function runIsolated<T>(
  bench: BenchContext,
  activity: string,
  run: (cleanup: CleanupStack) => Promise<T>,
): Promise<T | undefined> {
  const cleanup = bench.cleanup.createChild();
  const startedAt = performance.now();
  try {
    const result = await run(cleanup);
    bench.log(`${activity} took ${Math.round((performance.now() - startedAt) / 1000)} s`);
    return result;
  } catch (error) {
    if (cleanup.interrupted.aborted) throw error;
    bench.reportFailure(`${activity} failed: ${describeError(error)}`);
    return undefined;
  } finally {
    await cleanup.dispose();
  }
}

interface DataSet {
  rdb: string;
  keyCount: number;
  /** The time that one otherwise idle server needs to save the file and to load it again. */
  saveAndLoadMs: number;
}

/** Extends the RDB file in `dir`, which may hold a smaller data set, until its data uses this much memory. */
async function growDataSet(cleanup: CleanupStack, dir: string, gigabytes: number): Promise<DataSet> {
  const ports = await reservePorts(1, Date.now());
  cleanup.defer(() => ports.release());
  const port = ports.first;
  const conf = `bind 127.0.0.1\nport ${port}\nsave ""\n`;
  const server = new UnmanagedCluster(cleanup, [{ id: "source", dir, conf, sentinel: false }]);
  const call = (command: string) =>
    withConnection({ host: "127.0.0.1", port, timeoutMs: MAX_TIMER_MS }, (redis) => redis.call(command));
  const startAndLoad = async () => {
    server.start();
    const isLoaded = async () => (await call("PING").catch(() => null)) === "PONG";
    const loadMs = await measureTimeUntil(LOAD_TIMEOUT_MS, isLoaded);
    if (loadMs === null) throw new Error(`the server did not load its data in ${LOAD_TIMEOUT_MS / 1000} s`);
    return loadMs;
  };
  await startAndLoad();
  await fillWithMixedData(port, Math.round(gigabytes * GIGABYTE));
  const saveMs = await measureDuration(() => call("SAVE"));
  await server.stop("SIGKILL");
  const loadMs = await startAndLoad();
  return {
    rdb: join(dir, "dump.rdb"),
    keyCount: Number(await call("DBSIZE")),
    saveAndLoadMs: saveMs + loadMs,
  };
}

/** Takes one cluster through all measurements. */
class ScaleRun {
  /** The earliest time for the next master change (monotonic ms). */
  private cooldownEndsAt = 0;

  constructor(
    private readonly bench: BenchContext,
    private readonly cluster: ScaleCluster,
    private readonly record: (metric: ScaleMetric, clients: number, value: number) => void,
  ) {}

  /** Measures a crash last, so that the run need not wait for the resync that follows it. */
  async measureAll(plan: ScaleCase, data: DataSet | null): Promise<void> {
    await this.cluster.start();
    if (data !== null) {
      await this.measureRestoreAndBackup(data);
      await this.withClients(FEW_CLIENTS, () => this.measureRollingRestart());
    }
    for (const clients of plan.clientCounts) {
      await this.withClients(clients, async () => {
        await this.measureSupervisor(clients);
        await this.measureSwitchovers(clients, plan.switchovers);
        await this.measureCrashes(clients, plan.crashes);
      });
    }
  }

  private async measureRestoreAndBackup({ rdb, keyCount }: DataSet): Promise<void> {
    const { cluster } = this;
    const restoreMs = await measureDuration(() => cluster.restore(rdb));
    await waitUntilSettled(cluster);
    for (const { id, host, port } of cluster.topology.redis.nodes) {
      const options = { host, port, timeoutMs: CLIENT_TIMEOUT_MS };
      const found = Number(await withConnection(options, (redis) => redis.call("DBSIZE")));
      if (found < keyCount) throw new Error(`${id} has ${found} of ${keyCount} keys after the restore`);
    }
    this.record("restore", FEW_CLIENTS, restoreMs);
    this.record("backup", FEW_CLIENTS, await measureDuration(() => cluster.backUp()));
  }

  private async measureRollingRestart(): Promise<void> {
    await this.waitUntilReady(FEW_CLIENTS);
    const resyncsBefore = await this.countFullResyncs();
    const { durationMs, gapMs, lost } = await this.measureUnderLoad(() => this.cluster.restartAllNodes());
    this.record("restart", FEW_CLIENTS, durationMs);
    this.record("restartResyncs", FEW_CLIENTS, (await this.countFullResyncs()) - resyncsBefore);
    this.record("restartGap", FEW_CLIENTS, gapMs);
    this.record("restartLost", FEW_CLIENTS, lost);
  }

  private async measureSupervisor(clients: number): Promise<void> {
    const pid = await this.cluster.getSupervisorPid();
    if (pid === null) return;
    await this.waitUntilReady(clients);
    const { cpuPercent, megabytes } = await measureProcessUsage(pid, this.bench.quick ? 2_000 : 20_000);
    this.record("supervisorCpu", clients, cpuPercent);
    this.record("supervisorMemory", clients, megabytes);
  }

  private async measureSwitchovers(clients: number, count: number): Promise<void> {
    const runs = [];
    while (runs.length < count) {
      await this.waitUntilReady(clients);
      runs.push(await this.measureUnderLoad(() => this.cluster.switchOver()));
    }
    this.record("switchoverGap", clients, median(runs.map(({ gapMs }) => gapMs)));
    this.record("switchoverLost", clients, Math.max(...runs.map(({ lost }) => lost)));
  }

  private async measureCrashes(clients: number, count: number): Promise<void> {
    const gapsMs = [];
    while (gapsMs.length < count) {
      await this.waitUntilReady(clients);
      const { master } = await this.cluster.observe();
      gapsMs.push((await this.measureUnderLoad(() => this.cluster.kill(master?.node ?? ""))).gapMs);
    }
    this.record("crashGap", clients, median(gapsMs));
  }

  /** Runs an action that changes the master while clients write. */
  private async measureUnderLoad(
    action: () => Promise<void>,
  ): Promise<{ durationMs: number; gapMs: number; lost: number }> {
    const { topology } = this.cluster;
    const load = new StickyLoad(topology, `${performance.now()}:`).start(WRITER_COUNT);
    const stopLoad = this.bench.cleanup.defer(() => load.stop());
    await load.waitForWrites();
    const running = measureDuration(action);
    const startedAt = performance.now(); // after the spawn of a command, which blocks the clients
    const durationMs = await running;
    await load.waitForWrites();
    this.cooldownEndsAt = performance.now() + getSwitchoverCooldownMs(topology);
    await stopLoad();
    return { durationMs, gapMs: load.getLongestGapMs(startedAt), lost: await load.countLostWrites() };
  }

  /** Waits until the cluster has recovered from the previous measurement and the idle clients are connected. */
  private async waitUntilReady(clients: number): Promise<void> {
    const { cluster } = this;
    cluster.startKilledNodes();
    await systemClock.sleep(Math.max(0, this.cooldownEndsAt - performance.now()));
    await waitUntilSettled(cluster);
    const areConnected = async () =>
      (await cluster.observe()).nodes.some(
        (node) => node.role === "master" && (node.clients ?? 0) >= clients - WRITER_COUNT,
      );
    if (!(await pollUntil(areConnected, { timeoutMs: CLIENT_TIMEOUT_MS, intervalMs: 250 })))
      throw new Error(`${clients} clients could not connect; check the open file limit (\`ulimit -Hn\`)`);
  }

  private async withClients(clients: number, measure: () => Promise<void>): Promise<void> {
    const { name, sentinel } = this.cluster.topology;
    const args = [clients - WRITER_COUNT, name, sentinel.nodes[0].port].map(String);
    const child = spawn(process.execPath, [resolvePackageFile("bench/idle-clients.mjs"), ...args], {
      stdio: ["pipe", "ignore", "inherit"],
    });
    const stop = this.bench.cleanup.defer(() => void child.kill());
    await measure();
    await stop();
  }

  /** Counts the full resyncs in the logs, because `sync_full` in `INFO` does not survive a restart. */
  private async countFullResyncs(): Promise<number> {
    const { cluster } = this;
    const files = await Promise.all(cluster.topology.redis.nodes.map(({ id }) => cluster.listLogFiles(id)));
    const logs = files.flat().map((file) => readFileSync(file, "utf8"));
    const count = logs.join("").split("<-> REPLICA sync: Finished with success").length - 1;
    // The replicas have synchronized at least once, so the server must use another message.
    if (count === 0) throw new Error("counting full resyncs: the logs do not mention the initial ones");
    return count;
  }
}

async function measureDuration(action: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await action();
  return performance.now() - startedAt;
}
