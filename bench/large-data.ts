import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { getDirectiveValue } from "../src/config/topology.ts";
import { NO_CREDENTIALS } from "../src/redis/access.ts";
import { queryInfo, withConnection, type RedisConnection } from "../src/redis/connection.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { waitUntilServerIdle } from "./throughput.ts";

/** The settings of Debian's redis.conf that differ from Vedette's. */
const DEBIAN_SETTINGS = { save: "3600 1 300 100 60 10000", "lazyfree-lazy-user-del": "no" };
const BASELINE = "Debian's configuration with the AOF";

const KEYS_PER_BATCH = 20_000;
/** Writes values of 1,000 bytes that do not compress. */
const FILL_SCRIPT = `local pool = {}
for i = 1, 500 do pool[i] = redis.sha1hex(ARGV[1] .. ':' .. i) end
pool = table.concat(pool)
for i = 1, ${KEYS_PER_BATCH} do
  local at = math.random(1, 19000)
  redis.call('SET', string.format('key:%012d', ARGV[1] * ${KEYS_PER_BATCH} + i), string.sub(pool, at, at + 999))
end`;

interface LoadRun {
  rate: number;
  p99Ms: number;
  maxMs: number;
  deleteMs: number;
}

/**
 * Measures steady writes and the deletion of a large key on one node with 2 GB. The same process gets Vedette's settings and
 * Debian's in turn. A replica would only compete for the cores, because it saves on the same schedule.
 */
export async function benchLargeData(bench: BenchContext): Promise<Measurement[]> {
  const keyCount = bench.quick ? 100_000 : 2_000_000;
  const cluster = await ManagedCluster.create(
    bench.cleanup,
    { maxmemory: "0", "auto-aof-rewrite-percentage": "0" },
    "",
    0,
  );
  await cluster.timeCommand("up", "--no-supervisor");
  const [node] = cluster.topology.redis.nodes;
  const ownSettings = {
    save: node.directives.flatMap(({ name, args }) => (name === "save" ? args : [])).join(" "),
    "lazyfree-lazy-user-del": getDirectiveValue(node, "lazyfree-lazy-user-del") ?? "no",
  };
  const [own, debian]: [LoadRun[], LoadRun[]] = [[], []];
  await withConnection({ host: "127.0.0.1", port: node.port, timeoutMs: 120_000 }, async (redis) => {
    for (let batch = 0; batch * KEYS_PER_BATCH < keyCount; batch++)
      await redis.call("EVAL", FILL_SCRIPT, 0, batch);
    for (let run = 0; run < bench.runs; run++) {
      own.push(await measureLoad(bench, redis, keyCount, ownSettings));
      debian.push(await measureLoad(bench, redis, keyCount, DEBIAN_SETTINGS));
    }
  });
  await cluster.destroy();
  const compare = (label: string, unit: Measurement["unit"], field: keyof LoadRun) =>
    createMeasurement(
      "large-data",
      label,
      unit,
      own.map((run) => run[field]),
      {
        baseline: { label: BASELINE, samples: debian.map((run) => run[field]) },
      },
    );
  return [
    compare("SET", "requests/s", "rate"),
    compare("p99 latency of SET", "ms", "p99Ms"),
    compare("highest latency of SET", "ms", "maxMs"),
    compare("DEL of a large set blocks the server", "ms", "deleteMs"),
  ];
}

async function measureLoad(
  bench: BenchContext,
  redis: RedisConnection,
  keyCount: number,
  settings: Record<string, string>,
): Promise<LoadRun> {
  const { port } = redis;
  await waitUntilServerIdle({ port, access: NO_CREDENTIALS });
  const countSaves = async () =>
    Number((await queryInfo(redis, "persistence")).get("persistence")?.get("rdb_saves"));
  const savesBefore = await countSaves();
  await redis.call("CONFIG", "SET", ...Object.entries(settings).flat());
  // Lasts for about one cycle of Debian's shortest save point.
  const options = { "-p": port, "-c": 50, "-n": 2 * keyCount, "-d": 100, "-r": keyCount / 10, "-t": "set" };
  const args = [...Object.entries(options).flat().map(String), "--csv"];
  const { stdout } = await promisify(execFile)("redis-benchmark", args, {
    signal: bench.cleanup.interrupted,
  });
  // The columns are the test, the rate, and the average, lowest, p50, p95, p99 and highest latency.
  const [, rate = NaN, , , , , p99Ms = NaN, maxMs = NaN] = (/^"SET".*/m.exec(stdout)?.[0] ?? "")
    .split(",")
    .map((field) => Number(field.replaceAll('"', "")));
  bench.log(
    `save ${settings["save"]}: ${(await countSaves()) - savesBefore} saves, ${Math.round(rate)} requests per second`,
  );
  await redis.call("CONFIG", "SET", "save", "");
  await redis.call("EVAL", `for i = 1, ${keyCount} do redis.call('SADD', 'large', 'member:' .. i) end`, 0);
  const startedAt = performance.now();
  await redis.call("DEL", "large");
  return { rate, p99Ms, maxMs, deleteMs: performance.now() - startedAt };
}
