import { execFile, spawn } from "node:child_process";
import { readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { tryOrNull } from "../src/base/errors.ts";
import { parseBackupManifest, type BackupManifest } from "../src/data/catalog/backup-manifest.ts";
import { withConnection } from "../src/redis/connection.ts";
import { resolvePackageFile } from "../src/runtimes/control-plane/package-files.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { measureLatencies, computeP99 } from "./latencies.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import { fillWithMixedData } from "./mixed-data.ts";
import type { BenchContext } from "./cleanup-stack.ts";

const MEGABYTE = 1024 * 1024;
const CLI_PATH = resolvePackageFile("dist/vedette.js");
const LATENCY_WINDOW_MS = 8_000;

/**
 * Measures the cost of a backup against `redis-cli --rdb` on the same replica, which neither compresses nor
 * verifies its copy. Both rates are reported in MB of RDB per second.
 */
export async function benchBackup(bench: BenchContext): Promise<Measurement[]> {
  const megabytes = bench.quick ? 64 : 1024;
  const cluster = await ManagedCluster.create(
    bench.cleanup,
    { maxmemory: "3gb", "auto-aof-rewrite-percentage": "0" },
    "backup: { compression: none }\n",
  );
  await cluster.timeCommand("up");
  const small = await createSmallBackup(bench, cluster);
  bench.log(`writing ${megabytes} MB`);
  await fillWithMixedData(cluster.masterPort, megabytes * MEGABYTE);
  await cluster.waitForRecovery([], "settled", 300_000);
  const runs: BackupRun[] = [];
  for (let run = 0; run < bench.runs; run++) runs.push(await measureBackupRun(cluster, run));
  const measurements = [
    ...summarizeRates(runs),
    ...summarizeCosts(runs, small),
    ...(await measureClientLatency(bench, cluster)),
  ];
  measurements.push(await measureKeyRestore(bench, cluster));
  measurements.push(...(await measureRestore(bench, cluster, runs)));
  await cluster.destroy();
  return measurements;
}

interface BackupRun {
  plain: MeasuredBackup;
  gzip: MeasuredBackup;
  copy: { ms: number; bytes: number };
}

interface MeasuredBackup {
  manifest: BackupManifest;
  peakMb: number;
}

const REPLICA = "redis-slave-1";

async function measureBackupRun(cluster: ManagedCluster, run: number): Promise<BackupRun> {
  const backupWith = {
    plain: () => createBackup(cluster, "none"),
    gzip: () => createBackup(cluster, "gzip"),
  };
  if (run % 2 === 1)
    return {
      gzip: await backupWith.gzip(),
      copy: await copyWithRedisCli(cluster),
      plain: await backupWith.plain(),
    };
  return {
    plain: await backupWith.plain(),
    copy: await copyWithRedisCli(cluster),
    gzip: await backupWith.gzip(),
  };
}

async function createBackup(cluster: ManagedCluster, compression: "none" | "gzip"): Promise<MeasuredBackup> {
  const file = join(cluster.dir, "vedette.yaml");
  const text = readFileSync(file, "utf8");
  writeFileSync(file, text.replace(/compression: \w+/, `compression: ${compression}`));
  const { out: output, peakMb } = await runWithPeakMemory(cluster.dir, [
    "backup",
    "--from",
    REPLICA,
    "--json",
  ]);
  const manifest = parseBackupManifest(output);
  if (manifest?.verified?.ok !== true) throw new Error(`the backup failed verification: ${output}`);
  return { manifest, peakMb };
}

/** Copies the replica's RDB with `redis-cli --rdb`, the usual alternative to a Vedette backup. */
async function copyWithRedisCli(cluster: ManagedCluster): Promise<{ ms: number; bytes: number }> {
  const node = cluster.topology.redis.nodes.find(({ id }) => id === REPLICA);
  const file = join(cluster.dir, "copy.rdb");
  const startedAt = performance.now();
  await promisify(execFile)("redis-cli", ["-p", String(node?.port), "--rdb", file]);
  const ms = performance.now() - startedAt;
  const { size } = statSync(file);
  rmSync(file);
  return { ms, bytes: size };
}

/** Runs a Vedette command and returns its stdout, and the peak memory of its process and of its largest child (MB). */
export async function runWithPeakMemory(
  cwd: string,
  args: string[],
): Promise<{ out: string; peakMb: number; childPeakMb: number }> {
  const child = spawn(process.execPath, [CLI_PATH, ...args], { cwd, stdio: ["ignore", "pipe", "inherit"] });
  let output = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => (output += text));
  let [peakMb, childPeakMb] = [0, 0];
  const timer = setInterval(() => {
    peakMb = Math.max(peakMb, readPeakMemoryMb(child.pid));
    childPeakMb = Math.max(childPeakMb, ...listDescendants(child.pid).map(readPeakMemoryMb));
  }, 50);
  const code = await new Promise((resolve) => child.once("close", resolve));
  clearInterval(timer);
  if (code !== 0) throw new Error(`vedette ${args.join(" ")} exited with code ${String(code)}`);
  return { out: output, peakMb, childPeakMb };
}

function listDescendants(pid: number | undefined): number[] {
  const children =
    tryOrNull(() => readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8"))?.match(/\d+/g) ?? [];
  return children.map(Number).flatMap((child) => [child, ...listDescendants(child)]);
}

function readPeakMemoryMb(pid: number | undefined): number {
  try {
    const peakKb = /^VmHWM:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
    return Number(peakKb ?? 0) / 1024;
  } catch {
    return 0; // the process has just exited
  }
}

async function createSmallBackup(bench: BenchContext, cluster: ManagedCluster): Promise<MeasuredBackup> {
  await fillWithMixedData(cluster.masterPort, (bench.quick ? 8 : 64) * MEGABYTE);
  await cluster.waitForRecovery([], "settled", 60_000);
  return createBackup(cluster, "none");
}

const toMbPerSecond = (bytes: number, ms: number) => bytes / MEGABYTE / (ms / 1000);

function summarizeRates(runs: readonly BackupRun[]): Measurement[] {
  const baseline = {
    label: "redis-cli --rdb",
    samples: runs.map(({ copy }) => toMbPerSecond(copy.bytes, copy.ms)),
  };
  const getStoreRate = ({ manifest: { rdb, durationsMs } }: MeasuredBackup) =>
    toMbPerSecond(rdb.bytes, durationsMs.snapshot + durationsMs.store);
  const getTotalRate = ({ manifest: { rdb, durationsMs } }: MeasuredBackup) =>
    toMbPerSecond(rdb.bytes, durationsMs.total);
  const summarize = (label: string, samples: number[], targets: { targets?: Measurement["targets"] } = {}) =>
    createMeasurement("backup", label, "MB/s", samples, { baseline, ...targets });
  return [
    summarize(
      "snapshot, check and store",
      runs.map(({ plain }) => getStoreRate(plain)),
      { targets: [{ field: "ratio", bound: "least", value: 0.9 }] },
    ),
    summarize(
      "snapshot, check and store, with gzip",
      runs.map(({ gzip }) => getStoreRate(gzip)),
    ),
    summarize(
      "full backup, with gzip and verification",
      runs.map(({ gzip }) => getTotalRate(gzip)),
    ),
  ];
}

function summarizeCosts(runs: readonly BackupRun[], small: MeasuredBackup): Measurement[] {
  const getVerifyMsPerGb = ({ manifest: { rdb, verified } }: MeasuredBackup) =>
    ((verified?.ms ?? NaN) / rdb.bytes) * 1024 * MEGABYTE;
  return [
    createMeasurement(
      "backup",
      "verification, per GB of RDB",
      "ms",
      runs.map(({ gzip }) => getVerifyMsPerGb(gzip)),
    ),
    createMeasurement(
      "backup",
      "peak memory of the backup process",
      "MB",
      runs.map(({ gzip }) => gzip.peakMb),
      {
        baseline: { label: "small data set", samples: runs.map(() => small.peakMb) },
        targets: [{ field: "ratio", bound: "most", value: 1.5 }],
      },
    ),
  ];
}

/**
 * Measures the p99 latency of the master's clients without a backup, during a backup, and during
 * `redis-cli --rdb`, in alternation.
 */
async function measureClientLatency(bench: BenchContext, cluster: ManagedCluster): Promise<Measurement[]> {
  const [withoutBackup, duringBackup, duringCopy]: [number[], number[], number[]] = [[], [], []];
  const ms = bench.quick ? 2_000 : LATENCY_WINDOW_MS;
  for (let run = 0; run < bench.runs; run++) {
    withoutBackup.push(
      computeP99(await measureLatencies(cluster, new Promise((resolve) => setTimeout(resolve, ms)))),
    );
    duringBackup.push(computeP99(await measureLatencies(cluster, createBackup(cluster, "gzip"))));
    duringCopy.push(computeP99(await measureLatencies(cluster, copyWithRedisCli(cluster))));
  }
  return [
    createMeasurement("backup", "p99 client latency on the master during a backup", "ms", duringBackup, {
      baseline: { label: "no backup", samples: withoutBackup },
      targets: [{ field: "ratio", bound: "most", value: 1.1 }],
    }),
    createMeasurement("backup", "p99 client latency on the master during a backup", "ms", duringBackup, {
      baseline: { label: "redis-cli --rdb", samples: duringCopy },
    }),
  ];
}

const RESTORED_KEY_COUNT = 10_000;

/** Measures a restore of selected keys against `backup verify`, which fetches and loads the same backup. */
async function measureKeyRestore(bench: BenchContext, cluster: ManagedCluster): Promise<Measurement> {
  const runForEachKey = (command: string) =>
    withConnection({ host: "127.0.0.1", port: cluster.masterPort, timeoutMs: 60_000 }, (redis) =>
      redis.call(
        "EVAL",
        `for i = 1, ${RESTORED_KEY_COUNT} do local key = 'selected:' .. i ${command} end`,
        0,
      ),
    );
  await runForEachKey("redis.call('SET', key, string.rep(redis.sha1hex(key), 25))");
  await cluster.waitForRecovery([], "settled", 60_000);
  const { id } = (await createBackup(cluster, "gzip")).manifest;
  const [loadMs, restoreMs]: [number[], number[]] = [[], []];
  for (let run = 0; run < bench.runs; run++) {
    await runForEachKey("redis.call('DEL', key)");
    const startedAt = performance.now();
    await cluster.runCommand("backup", "verify", id);
    const loadedAt = performance.now();
    const output = await cluster.runCommand("restore", id, "--keys", "selected:*", "--yes", "--json");
    loadMs.push(loadedAt - startedAt);
    restoreMs.push(performance.now() - loadedAt);
    if ((JSON.parse(output) as { created: number }).created !== RESTORED_KEY_COUNT)
      throw new Error(`the key restore did not copy ${RESTORED_KEY_COUNT} keys: ${output}`);
  }
  return createMeasurement("backup", "restore of 10,000 selected keys", "ms", restoreMs, {
    baseline: { label: "loading the backup", samples: loadMs },
    targets: [{ field: "ratio", bound: "most", value: 1.3 }],
  });
}

/** Measures a restore of the latest backup: the total time and the time without a master, per GB of RDB. */
async function measureRestore(
  bench: BenchContext,
  cluster: ManagedCluster,
  runs: readonly BackupRun[],
): Promise<Measurement[]> {
  const gigabytes = (runs[0]?.gzip.manifest.rdb.bytes ?? NaN) / 1024 / MEGABYTE;
  const totalMs: number[] = [];
  const downtimeMs: number[] = [];
  for (let run = 0; run < bench.runs; run++) {
    const startedAt = performance.now();
    const output = await cluster.runCommand("restore", "latest", "--yes", "--json");
    totalMs.push((performance.now() - startedAt) / gigabytes);
    downtimeMs.push((JSON.parse(output) as { durationMs: number }).durationMs / gigabytes);
    await cluster.runCommand("restore", "--commit", "--yes");
  }
  return [
    createMeasurement("backup", "restore, per GB of RDB", "ms", totalMs),
    createMeasurement("backup", "restore downtime including replica sync, per GB of RDB", "ms", downtimeMs),
  ];
}
