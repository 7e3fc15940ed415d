import { UsageError } from "../../errors.ts";

/** All keys of a benchmark begin with this; nothing else is written, and all of them are deleted afterwards. */
export const BENCHMARK_KEY_PREFIX = "vedette:bench:";

export const BENCHMARK_TESTS = ["set", "get", "incr", "lpush", "rpush", "hset", "sadd", "ping"] as const;
export type BenchmarkTest = (typeof BENCHMARK_TESTS)[number];

export interface BenchmarkSettings {
  requests: number;
  clients: number;
  /** Bytes of a value. */
  dataSize: number;
  pipeline: number;
  tests: BenchmarkTest[];
  /** Measure GET on the replicas, too. */
  replicas: boolean;
}

/** As typed: every number is text still. */
export type RawBenchmarkOptions = {
  [Name in keyof BenchmarkSettings]?: Name extends "replicas" ? boolean : string;
};

/** The value goes on redis-benchmark's command line, where Linux allows one argument 128 KiB. */
const MAX_VALUE_BYTES = 100_000;

/** Throws a UsageError that names the option and what it takes. */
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
  throw new UsageError(`reading ${option} ${text}: it takes a whole number from 1 to ${max}`);
}

function parseTestNames(text: string): BenchmarkTest[] {
  const names = text.split(",").map((name) => name.trim().toLowerCase());
  const unknown = names.filter((name) => !BENCHMARK_TESTS.some((test) => test === name));
  if (unknown.length === 0) return BENCHMARK_TESTS.filter((test) => names.includes(test));
  const quoted = unknown.map((name) => `"${name}"`).join(", ");
  throw new UsageError(`reading --tests ${text}: there is no test ${quoted}`, {
    next: `the tests are ${BENCHMARK_TESTS.join(",")}`,
  });
}

/** Different keys, fields or members that a test writes: enough to miss the CPU's caches, few enough to clean up. */
export function getBenchmarkKeyspaceSize({ requests }: BenchmarkSettings): number {
  return Math.min(requests, 10_000);
}

/** The command that redis-benchmark sends; it replaces `__rand_int__` by twelve digits below the keyspace. */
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

/** The n-th key that SET writes and GET reads, as redis-benchmark makes it from `__rand_int__`. */
export function formatBenchmarkKey(number: number): string {
  return `${BENCHMARK_KEY_PREFIX}key:${String(number).padStart(12, "0")}`;
}

/** Redis' own bookkeeping for a key with its table entry, a list element, and a field or member: bytes, generous. */
const KEY_OVERHEAD_BYTES = 150;
const ELEMENT_OVERHEAD_BYTES = 20;
const FIELD_OVERHEAD_BYTES = 120;
/** jemalloc rounds up to the next size class, at most a quarter more. */
const ALLOCATOR_ROUNDING_FACTOR = 1.25;
/** A connection's buffers before any command is in them: bytes. */
const CLIENT_BYTES = 40_000;

/** The most memory that a benchmark may take on the master: bytes. */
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

/** RESP's lengths and line ends around a command of four words: bytes. */
const RESP_OVERHEAD_BYTES = 50;

/**
 * The traffic that the master sends to its replicas meanwhile: bytes. The replication backlog takes it in until it is full, and
 * Redis counts the backlog when it decides whether to evict.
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

/** redis-benchmark's figures of one run. */
export interface BenchmarkMetrics {
  requestsPerSecond: number;
  p50Ms: number | null;
  p95Ms: number | null;
  p99Ms: number | null;
  maxMs: number | null;
}

/**
 * Reads `redis-benchmark --csv`: the last line with figures. The test's own title, which is the whole command, may
 * hold anything. Null when there is no such line. Before Redis 6.2 there are no latencies.
 */
export function parseBenchmarkCsv(text: string): BenchmarkMetrics | null {
  const lines = text.split("\n").map((line) => line.trim());
  const resultLine = lines.findLast((line) => /,"[\d.]+"$/.test(line));
  if (resultLine === undefined) return null;
  const columns = [...resultLine.matchAll(/,"([\d.]+)"/g)].map((match) => Number(match[1]));
  // rps, avg, min, p50, p95, p99, max
  const values = columns.slice(columns.length >= 7 ? -7 : -1);
  const [rps, , , p50Ms = null, p95Ms = null, p99Ms = null, maxMs = null] = values;
  if (rps === undefined || !Number.isFinite(rps)) return null;
  return { requestsPerSecond: rps, p50Ms, p95Ms, p99Ms, maxMs };
}
