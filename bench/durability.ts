import { Redis } from "ioredis";
import { systemClock } from "../src/base/clock.ts";
import { confirmedWrites } from "../src/client/confirmed-writes.ts";
import { sentinelConnector } from "../src/client/connector/sentinel-connector.ts";
import { DURABILITY_LEVELS, type Durability } from "../src/config/settings/durability.ts";
import { measureTimeUntil } from "./unmanaged-cluster.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { WriteLoad, type WriteFunction } from "./write-load.ts";
import { ManagedCluster, REDIS_NODE_COUNT } from "./managed-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";

const FAULTS = ["kill", "hang", "partition"] as const;
type Fault = (typeof FAULTS)[number];

const RECOVERY_TIMEOUT_MS = 40_000;
const WARM_UP_MS = 1_500;
/** How long the old master stays partitioned after a new master was elected, in ms. */
const PARTITION_HOLD_MS = 6_000;
const THROUGHPUT_WINDOW_MS = 2_000;
const THROUGHPUT_ROUNDS = 3;
const WRITERS = 8;
const PASSWORD = "cut-off";

interface FaultOutcome {
  gapMs: number;
  lost: number;
}

/** Measures lost writes, the longest write gap and write throughput for each durability mode. */
export async function benchDurability(bench: BenchContext): Promise<Measurement[]> {
  const measurements: Measurement[] = [];
  const outcomes = new Map<string, FaultOutcome[]>();
  for (let run = 0; run < bench.runs; run++) {
    for (const mode of DURABILITY_LEVELS) {
      for (const fault of FAULTS) {
        const outcome = await measureFault(bench, mode, fault);
        const key = `${mode}, ${fault}`;
        outcomes.set(key, [...(outcomes.get(key) ?? []), outcome]);
        bench.log(`${key}: lost ${outcome.lost}, gap ${Math.round(outcome.gapMs)} ms`);
      }
    }
  }
  for (const [label, runs] of outcomes) {
    const getSamples = (key: keyof FaultOutcome) => runs.map((outcome) => outcome[key]);
    measurements.push(
      createMeasurement("durability", `${label}: acknowledged writes lost`, "writes", getSamples("lost")),
    );
    measurements.push(
      createMeasurement("durability", `${label}: longest write gap`, "ms", getSamples("gapMs")),
    );
  }
  const fenceDelays: number[] = [];
  for (let run = 0; run < bench.runs; run++) fenceDelays.push(await measureFenceDelay(bench));
  measurements.push(
    createMeasurement(
      "durability",
      "fenced, all replicas unreachable: time until writes are rejected",
      "ms",
      fenceDelays,
    ),
  );
  return [...measurements, ...(await measureThroughputByMode(bench))];
}

/**
 * Measures writes per second in each durability mode, alternating between three clusters that run
 * concurrently.
 */
async function measureThroughputByMode(bench: BenchContext): Promise<Measurement[]> {
  const variants: { mode: Durability; redis: Redis; write: WriteFunction; samples: number[] }[] = [];
  try {
    for (const mode of DURABILITY_LEVELS) {
      const redis = connectViaSentinel(await startBenchCluster(bench, mode));
      variants.push({ mode, redis, write: createWriteFunction(redis, mode), samples: [] });
    }
    for (let run = -1; run < bench.runs * THROUGHPUT_ROUNDS; run++) {
      for (const { write, samples } of variants) {
        const writesPerSecond = await measureWriteRate(
          write,
          bench.quick ? THROUGHPUT_WINDOW_MS / 4 : THROUGHPUT_WINDOW_MS,
        );
        if (run >= 0) samples.push(writesPerSecond); // run -1 is the warm-up
      }
      variants.push(...variants.splice(0, 1)); // rotate the order so that no mode benefits from its position
    }
  } finally {
    for (const { redis } of variants) redis.disconnect();
  }
  const samples = variants.find(({ mode }) => mode === "async")?.samples ?? [];
  return variants.map((variant) =>
    createMeasurement("durability", `${variant.mode}: ${WRITERS} writers`, "requests/s", variant.samples, {
      baseline: { label: "async", samples },
    }),
  );
}

async function startBenchCluster(
  bench: BenchContext,
  mode: Durability,
  extraConfig = "",
): Promise<ManagedCluster> {
  const cluster = await ManagedCluster.create(bench.cleanup, {}, `durability: ${mode}\n${extraConfig}`);
  await cluster.timeCommand("up");
  return cluster;
}

function connectViaSentinel({ topology }: ManagedCluster): Redis {
  const sentinels = topology.sentinel.nodes.map(({ host, port }) => ({ host, port }));
  const redis = new Redis(sentinelConnector({ sentinels, name: topology.name }));
  redis.on("error", () => {}); // errors are counted when a write fails
  return redis;
}

async function measureFault(bench: BenchContext, mode: Durability, fault: Fault): Promise<FaultOutcome> {
  const cluster = await startBenchCluster(bench, mode);
  const redis = connectViaSentinel(cluster);
  try {
    const load = new WriteLoad("follows", createWriteFunction(redis, mode));
    // allow-sleep: the warm-up before the fault is a fixed period, not a condition
    await systemClock.sleep(WARM_UP_MS);
    load.resetGap();
    const partitionedLoads =
      fault === "partition" ? await partitionMaster(cluster, mode) : await failMaster(cluster, fault);
    const loads = [load, ...partitionedLoads];
    await cluster.waitForRecovery(loads, fault === "hang" ? "writing" : "settled", RECOVERY_TIMEOUT_MS);
    for (const writer of loads) await writer.stop();
    const port = await cluster.queryMasterPort();
    const lost = await Promise.all(loads.map((writer) => writer.countLostWrites(port)));
    return { gapMs: load.getLongestGapMs(), lost: lost.reduce((a, b) => a + b, 0) };
  } finally {
    redis.disconnect();
    await cluster.destroy();
  }
}

function createWriteFunction(redis: Redis, mode: Durability): WriteFunction {
  if (mode !== "confirmed") return async (key, value) => (await redis.set(key, value)) === "OK";
  const confirm = confirmedWrites(redis, { replicas: REDIS_NODE_COUNT - 1, timeoutMs: 500 });
  return async (key, value) => (await confirm((commands) => commands.set(key, value))).outcome === "ok";
}

async function failMaster(cluster: ManagedCluster, fault: "kill" | "hang"): Promise<WriteLoad[]> {
  await cluster.injectFault(cluster.topology.redis.nodes[0].id, fault);
  await cluster.waitForNewMaster(cluster.masterPort, RECOVERY_TIMEOUT_MS);
  return [];
}

/**
 * Simulates a network partition of the master. Sets a password that locks out the replicas, the Sentinels and
 * other clients, while one authenticated client keeps writing. After the failover, removes the password so
 * that Sentinel demotes the old master.
 */
async function partitionMaster(cluster: ManagedCluster, mode: Durability): Promise<WriteLoad[]> {
  const port = cluster.masterPort;
  const partitionedClient = new Redis({
    host: "127.0.0.1",
    port,
    maxRetriesPerRequest: 0,
    enableOfflineQueue: false,
  });
  partitionedClient.on("error", () => {});
  await new Promise((resolve) => partitionedClient.once("ready", resolve));
  // Use a separate admin connection, because WAIT can block the writing client for a long time.
  const admin = new Redis({ host: "127.0.0.1", port });
  await admin.config("SET", "requirepass", PASSWORD);
  await Promise.all([partitionedClient.auth(PASSWORD), admin.auth(PASSWORD)]);
  const keptClientIds = await Promise.all([partitionedClient.client("ID"), admin.client("ID")]);
  await killOtherClients(admin, keptClientIds);
  const load = new WriteLoad("inside", createWriteFunction(partitionedClient, mode));
  await cluster.waitForNewMaster(port, RECOVERY_TIMEOUT_MS);
  // allow-sleep: the partition lasts a fixed time
  await systemClock.sleep(PARTITION_HOLD_MS);
  await admin.config("SET", "requirepass", "");
  admin.disconnect();
  partitionedClient.once("close", () => partitionedClient.disconnect());
  return [load];
}

/**
 * Kills all connections to the server (replicas, Sentinels and clients) except those with the given client
 * IDs.
 */
async function killOtherClients(admin: Redis, keptIds: readonly number[]): Promise<void> {
  const list = String(await admin.client("LIST"));
  for (const [, id] of list.matchAll(/^id=(\d+) /gm)) {
    if (!keptIds.includes(Number(id))) await admin.client("KILL", "ID", Number(id));
  }
}

/**
 * Measures how long (ms) a master in `fenced` mode keeps accepting writes after its replicas stop responding
 * with their connections still open, as in a network outage.
 */
async function measureFenceDelay(bench: BenchContext): Promise<number> {
  const cluster = await startBenchCluster(bench, "fenced", "failover: { onCrash: off }\n");
  const [master, ...replicas] = cluster.topology.redis.nodes;
  const redis = new Redis({ host: "127.0.0.1", port: master.port });
  redis.on("error", () => {});
  const load = new WriteLoad("silent", createWriteFunction(redis, "fenced"));
  try {
    // allow-sleep: the warm-up before the fault is a fixed period, not a condition
    await systemClock.sleep(WARM_UP_MS);
    const startedAt = performance.now();
    for (const { id } of replicas) await cluster.injectFault(id, "hang");
    const isRefusingWrites = async () => load.errors > 10 && load.getMsSinceLastAck() > 100;
    if ((await measureTimeUntil(RECOVERY_TIMEOUT_MS, isRefusingWrites)) === null)
      throw new Error("the master never started rejecting writes");
    bench.log(
      `fenced, all replicas unreachable: writes rejected after ${Math.round(performance.now() - startedAt - load.getMsSinceLastAck())} ms`,
    );
    return performance.now() - startedAt - load.getMsSinceLastAck();
  } finally {
    await load.stop();
    redis.disconnect();
    await cluster.destroy();
  }
}

/** Runs concurrent writers in a closed loop and returns the number of acknowledged writes per second. */
async function measureWriteRate(write: WriteFunction, durationMs: number): Promise<number> {
  const end = performance.now() + durationMs;
  let written = 0;
  const runWriter = async (id: number) => {
    for (let n = 0; performance.now() < end; n++) if (await write(`speed:${id}:${n % 1000}`, n)) written++;
  };
  await Promise.all(Array.from({ length: WRITERS }, (_, id) => runWriter(id)));
  return (1000 * written) / durationMs;
}
