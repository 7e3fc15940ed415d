import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { NO_CREDENTIALS, type ConnectionCredentials } from "../src/redis/access.ts";
import { connect } from "../src/redis/connection.ts";
import { renderRedisConf } from "../src/render/redis/redis-conf.ts";
import { UnmanagedCluster, measureTimeUntil, type UnmanagedServer } from "./unmanaged-cluster.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";

const VALUE_BYTES = 64;
const KEYSPACE_SIZE = 100_000;
/**
 * Rounds per requested run. Many short rounds average out CPU scheduling, which can favor one server for a
 * second or two.
 */
const ROUNDS_PER_RUN = 5;
export const THROUGHPUT_CASES = [
  { test: "set", pipeline: 1 },
  { test: "get", pipeline: 1 },
  { test: "set", pipeline: 16 },
  { test: "get", pipeline: 16 },
] as const;

type ThroughputCase = (typeof THROUGHPUT_CASES)[number];

/** A server to benchmark, with its access settings. */
export interface BenchServer {
  port: number;
  access: ConnectionCredentials;
  /** The redis-benchmark arguments for these access settings. */
  args: string[];
}

/**
 * Compares the throughput of a managed master with an unmanaged one that has the same configuration file and
 * number of replicas.
 */
export async function benchThroughput(bench: BenchContext): Promise<Measurement[]> {
  const cluster = await ManagedCluster.create(bench.cleanup);
  await cluster.timeCommand("up");
  return compareThroughput(bench, "throughput", cluster, true);
}

/**
 * Measures the throughput of a managed cluster against an unmanaged copy.
 * @param includeStandalone also measure an unmanaged server without replicas, to show the cost of replication
 */
export async function compareThroughput(
  bench: BenchContext,
  name: string,
  cluster: ManagedCluster,
  includeStandalone: boolean,
): Promise<Measurement[]> {
  const twin = await ManagedCluster.create(bench.cleanup); // never started; only provides ports and configuration
  const unmanaged = await startUnmanagedMaster(bench, twin, twin.topology.redis.nodes.length);
  const standaloneConfig = includeStandalone ? await ManagedCluster.create(bench.cleanup) : null;
  const standalone =
    standaloneConfig === null ? null : await startUnmanagedMaster(bench, standaloneConfig, 1);
  const measurements: Measurement[] = [];
  for (const testCase of THROUGHPUT_CASES) {
    const ports = [cluster.masterPort, unmanaged.port, ...(standalone === null ? [] : [standalone.port])];
    const servers = ports.map((port): BenchServer => ({ port, access: NO_CREDENTIALS, args: [] }));
    const [managedRates = [], unmanagedRates = [], standaloneRates] = await sampleThroughput(
      bench,
      testCase,
      servers,
    );
    const label = `${testCase.test.toUpperCase()}, ${testCase.pipeline === 1 ? "not pipelined" : `pipeline depth ${testCase.pipeline}`}`;
    const baseline = { label: "plain Redis, 3 replicas", samples: unmanagedRates };
    const targets = [{ field: "ratio", bound: "least", value: 0.97 } as const];
    measurements.push(createMeasurement(name, label, "requests/s", managedRates, { baseline, targets }));
    if (standaloneRates !== undefined) {
      const samples = standaloneRates;
      measurements.push(
        createMeasurement(name, label, "requests/s", managedRates, {
          baseline: { label: "plain Redis, no replicas", samples },
        }),
      );
    }
    bench.log(
      `${label}: ${(measurements.at(includeStandalone ? -2 : -1)?.ratio ?? NaN).toFixed(3)} times the throughput of plain Redis`,
    );
  }
  for (const server of [unmanaged, standalone]) await server?.stop();
  return measurements;
}

interface UnmanagedMaster {
  port: number;
  stop: () => Promise<void>;
}

async function startUnmanagedMaster(
  bench: BenchContext,
  { topology, dir }: ManagedCluster,
  count: number,
): Promise<UnmanagedMaster> {
  const servers = topology.redis.nodes.slice(0, count).map((node): UnmanagedServer => ({
    id: node.id,
    dir: node.dataDir,
    conf: `${renderRedisConf(topology, node, { paths: "absolute" })}\nlogfile ${join(dir, `${node.id}.log`)}\n`,
    sentinel: false,
  }));
  const cluster = new UnmanagedCluster(bench.cleanup, servers);
  cluster.start();
  const { port } = topology.redis.nodes[0];
  const areReplicasLinked = async () => {
    const { nodes } = await cluster.observe(topology);
    return nodes[0]?.state === "up" && nodes[0].connectedReplicas === count - 1;
  };
  if ((await measureTimeUntil(60_000, areReplicasLinked)) === null)
    throw new Error(`the unmanaged server on port ${port} does not have ${count - 1} connected replicas`);
  return { port, stop: () => cluster.stop("SIGKILL") };
}

/**
 * Returns requests-per-second samples for each server. The order changes every round, so that no server
 * benefits from its position.
 */
export async function sampleThroughput(
  bench: BenchContext,
  testCase: ThroughputCase,
  servers: readonly BenchServer[],
): Promise<number[][]> {
  const samples = servers.map((): number[] => []);
  for (let round = -1; round < bench.runs * ROUNDS_PER_RUN; round++) {
    const order = servers.map((_, index) => (index + Math.max(0, round)) % servers.length);
    if (round % 2 === 1) order.reverse();
    for (const index of order) {
      const server = servers[index];
      if (server === undefined) continue;
      const rate = await runRedisBenchmark(bench, testCase, server);
      if (round >= 0) samples[index]?.push(rate); // round -1 warms up and fills the keyspace
    }
  }
  return samples;
}

async function runRedisBenchmark(
  bench: BenchContext,
  { test, pipeline }: ThroughputCase,
  server: BenchServer,
): Promise<number> {
  await waitUntilServerIdle(server);
  const requests = (pipeline === 1 ? 50_000 : 400_000) / (bench.quick ? 10 : 1);
  const options = {
    "-p": server.port,
    "-c": 50,
    "-n": requests,
    "-P": pipeline,
    "-d": VALUE_BYTES,
    "-r": KEYSPACE_SIZE,
    "-t": test,
  };
  const args = [
    "-h",
    "127.0.0.1",
    ...Object.entries(options).flatMap(([flag, value]) => [flag, String(value)]),
    ...server.args,
    "--csv",
  ];
  const { stdout } = await promisify(execFile)("redis-benchmark", args);
  const rate = Number(/^"(?:SET|GET)","([\d.]+)"/m.exec(stdout)?.[1]);
  if (Number.isNaN(rate)) throw new Error(`unexpected redis-benchmark output:\n${stdout}`);
  return rate;
}

/**
 * Waits until the replicas have caught up and no AOF rewrite or RDB save is running, because those would slow
 * the next measurement.
 */
export async function waitUntilServerIdle({
  port,
  access,
}: Pick<BenchServer, "port" | "access">): Promise<void> {
  const redis = await connect({ host: "127.0.0.1", port, ...access, timeoutMs: 5_000 });
  try {
    const isIdle = async () => {
      const info = String(await redis.call("INFO"));
      const offset = /^master_repl_offset:(\d+)/m.exec(info)?.[1];
      const behind = [...info.matchAll(/^slave\d+:.*offset=(\d+)/gm)].some(
        ([, replicaOffset]) => replicaOffset !== offset,
      );
      return !behind && !/^(aof_rewrite_in_progress|rdb_bgsave_in_progress):1/m.test(info);
    };
    if ((await measureTimeUntil(120_000, isIdle)) === null)
      throw new Error(`the server on port ${port} did not become idle`);
  } finally {
    redis.close();
  }
}
