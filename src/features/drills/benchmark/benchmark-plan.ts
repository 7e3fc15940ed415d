import { UsageError } from "../../../base/errors.ts";

/** The prefix of all benchmark keys. The benchmark writes no other keys, and deletes these afterwards. */
export const BENCHMARK_KEY_PREFIX = "vedette:bench:";

export const BENCHMARK_TESTS = ["set", "get", "incr", "lpush", "rpush", "hset", "sadd", "ping"] as const;
export type BenchmarkTest = (typeof BENCHMARK_TESTS)[number];

export interface BenchmarkSettings {
  /** The number of requests per test. */
  requests: number;
  /** The number of connections. */
  clients: number;
  /** The size of each value, in bytes. */
  dataSize: number;
  /** The number of commands per round trip. */
  pipeline: number;
  /** The tests, in order. */
  tests: BenchmarkTest[];
  /** Reads are also measured on the replicas. */
  replicas: boolean;
}

/** The benchmark's command-line options before parsing; numbers are still strings. */
export type RawBenchmarkOptions = {
  [Name in keyof BenchmarkSettings]?: Name extends "replicas" ? boolean : string;
};

/**
 * The maximum `--data-size`. The value is passed to `redis-benchmark` as one argument, which Linux limits to
 * 128 KiB.
 */
const MAX_VALUE_BYTES = 100_000;

/**
 * Parses the benchmark's options and applies the defaults.
 *
 * @throws UsageError that names the invalid option and its allowed values
 */
export function parseBenchmarkSettings(options: RawBenchmarkOptions): BenchmarkSettings {
  return {
    requests: parsePositiveInteger("--requests", options.requests, 100_000, 1_000_000_000),
    clients: parsePositiveInteger("--clients", options.clients, 50, 10_000),
    dataSize: parsePositiveInteger("--data-size", options.dataSize, 64, MAX_VALUE_BYTES),
    pipeline: parsePositiveInteger("--pipeline", options.pipeline, 1, 10_000),
    tests: parseTestNames(options.tests ?? "set,get"),
    replicas: options.replicas === true,
  };
}

function parsePositiveInteger(
  option: string,
  text: string | undefined,
  fallback: number,
  max: number,
): number {
  if (text === undefined) return fallback;
  const value = /^\d{1,12}$/.test(text) ? Number(text) : 0;
  if (value >= 1 && value <= max) return value;
  throw new UsageError(`reading ${option} ${text}: expected an integer from 1 to ${max}`);
}

function parseTestNames(text: string): BenchmarkTest[] {
  const names = text.split(",").map((name) => name.trim().toLowerCase());
  const unknown = names.filter((name) => !BENCHMARK_TESTS.some((test) => test === name));
  if (unknown.length === 0) return BENCHMARK_TESTS.filter((test) => names.includes(test));
  const quoted = unknown.map((name) => `"${name}"`).join(", ");
  throw new UsageError(`reading --tests ${text}: unknown test ${quoted}`, {
    next: `choose from these tests: ${BENCHMARK_TESTS.join(",")}`,
  });
}

/**
 * Returns how many distinct keys, fields or members a test writes. The number is large enough to exceed CPU
 * caches and small enough to clean up quickly.
 */
export function getBenchmarkKeyspaceSize({ requests }: BenchmarkSettings): number {
  return Math.min(requests, 10_000);
}

/**
 * Returns the command that `redis-benchmark` sends for a test. It replaces `__rand_int__` with a random
 * 12-digit number below the keyspace size.
 */
export function buildBenchmarkCommand(test: BenchmarkTest, { dataSize }: BenchmarkSettings): string[] {
  const value = "x".repeat(dataSize);
  const random = "__rand_int__";
  const commands: Record<BenchmarkTest, string[]> = {
    set: ["SET", `${BENCHMARK_KEY_PREFIX}key:${random}`, value],
    get: ["GET", `${BENCHMARK_KEY_PREFIX}key:${random}`],
    incr: ["INCR", `${BENCHMARK_KEY_PREFIX}counter:${random}`],
    lpush: ["LPUSH", `${BENCHMARK_KEY_PREFIX}left`, value],
    rpush: ["RPUSH", `${BENCHMARK_KEY_PREFIX}right`, value],
    hset: ["HSET", `${BENCHMARK_KEY_PREFIX}hash`, `field:${random}`, value],
    sadd: ["SADD", `${BENCHMARK_KEY_PREFIX}set`, `member:${random}`],
    ping: ["PING"],
  };
  return commands[test];
}

/**
 * Returns the name of the nth key that SET writes and GET reads, as `redis-benchmark` expands it from
 * `__rand_int__`.
 */
export function formatBenchmarkKey(number: number): string {
  return `${BENCHMARK_KEY_PREFIX}key:${String(number).padStart(12, "0")}`;
}

/**
 * Generous estimates of Redis's memory overhead in bytes: per key (with its hash table entry), per list
 * element, and per field or member.
 */
const KEY_OVERHEAD_BYTES = 150;
const ELEMENT_OVERHEAD_BYTES = 20;
const FIELD_OVERHEAD_BYTES = 120;
/** jemalloc rounds an allocation up to the next size class, which adds at most 25%. */
const ALLOCATOR_ROUNDING_FACTOR = 1.25;
/** The size of an idle connection's buffers, in bytes. */
const CLIENT_BYTES = 40_000;

/** Returns an upper bound for the memory that a benchmark uses on the master, in bytes. */
export function estimateBenchmarkMemory(settings: BenchmarkSettings): number {
  const { requests, clients, dataSize, pipeline, tests, replicas } = settings;
  const keys = getBenchmarkKeyspaceSize(settings);
  const value = dataSize * ALLOCATOR_ROUNDING_FACTOR;
  const written: Record<BenchmarkTest, number> = {
    set: keys * (value + KEY_OVERHEAD_BYTES),
    get: keys * (value + KEY_OVERHEAD_BYTES),
    incr: keys * KEY_OVERHEAD_BYTES,
    lpush: requests * (value + ELEMENT_OVERHEAD_BYTES),
    rpush: requests * (value + ELEMENT_OVERHEAD_BYTES),
    hset: keys * (value + FIELD_OVERHEAD_BYTES),
    sadd: keys * FIELD_OVERHEAD_BYTES,
    ping: 0,
  };
  // SET and GET share their keys.
  const all = new Set<BenchmarkTest>(replicas ? [...tests, "get"] : tests);
  if (all.has("set")) all.delete("get");
  const data = [...all].reduce((sum, test) => sum + written[test], 0);
  return Math.ceil(data + clients * (CLIENT_BYTES + 2 * pipeline * (dataSize + 100)));
}

/** The size of the RESP length prefixes and line endings of a four-argument command, in bytes. */
const RESP_OVERHEAD_BYTES = 50;

/**
 * Estimates the replication traffic of a benchmark, in bytes. This traffic fills the replication backlog,
 * which Redis counts when it decides whether to evict keys.
 */
export function estimateBenchmarkTraffic(settings: BenchmarkSettings): number {
  const writeTests = settings.tests.filter((test) => test !== "get" && test !== "ping");
  const getCommandBytes = (test: BenchmarkTest) =>
    buildBenchmarkCommand(test, settings).join("").length + RESP_OVERHEAD_BYTES;
  const seeded =
    settings.tests.includes("get") || settings.replicas
      ? getBenchmarkKeyspaceSize(settings) * getCommandBytes("set")
      : 0;
  return seeded + writeTests.reduce((sum, test) => sum + settings.requests * getCommandBytes(test), 0);
}

/** The throughput and latencies of one `redis-benchmark` run. */
export interface BenchmarkMetrics {
  requestsPerSecond: number;
  /** The median latency. */
  p50Ms: number;
  /** The 95th percentile of the latency. */
  p95Ms: number;
  /** The 99th percentile of the latency. */
  p99Ms: number;
  /** The maximum latency. */
  maxMs: number;
}

/**
 * Parses the last result line of `redis-benchmark --csv`, or returns null if there is none.
 *
 * The first column is the full command and may contain any text.
 */
export function parseBenchmarkCsv(text: string): BenchmarkMetrics | null {
  const lines = text.split("\n").map((line) => line.trim());
  const resultLine = lines.findLast((line) => /,"[\d.]+"$/.test(line));
  if (resultLine === undefined) return null;
  const columns = [...resultLine.matchAll(/,"([\d.]+)"/g)].map((match) => Number(match[1]));
  // rps, avg, min, p50, p95, p99, max
  const [rps = NaN, , , p50Ms = NaN, p95Ms = NaN, p99Ms = NaN, maxMs = NaN] = columns.slice(-7);
  if (![rps, maxMs].every(Number.isFinite)) return null;
  return { requestsPerSecond: rps, p50Ms, p95Ms, p99Ms, maxMs };
}
