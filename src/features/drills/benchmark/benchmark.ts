import { randomBytes } from "node:crypto";
import { describeError, VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import type { NodeId, RedisNode } from "../../../config/topology.ts";
import { withNodeConnection, withTaskLock, type Context } from "../../../engine/context.ts";
import { assertMemoryHeadroom } from "../../../engine/memory-headroom.ts";
import { observeCluster, requireMaster } from "../../../engine/observe-cluster.ts";
import { assertOperationAllowed, requireMajorityMasterNode } from "../../../engine/preconditions.ts";
import { runBinary, withoutHostnameCheck } from "../../../engine/run-binary.ts";
import { queryInfo, type RedisConnection } from "../../../redis/connection.ts";
import type { BinaryInvocation } from "../../../runtimes/runtime.ts";
import {
  buildBenchmarkCommand,
  estimateBenchmarkMemory,
  getBenchmarkKeyspaceSize,
  parseBenchmarkCsv,
  estimateBenchmarkTraffic,
  BENCHMARK_KEY_PREFIX,
  BENCHMARK_TESTS,
  type BenchmarkMetrics,
  type BenchmarkSettings,
  type BenchmarkTest,
  formatBenchmarkKey,
} from "./benchmark-plan.ts";

export interface BenchmarkReport {
  cluster: string;
  master: NodeId;
  settings: BenchmarkSettings;
  results: BenchmarkTestResult[];
  /** The number of benchmark keys that were deleted afterwards. */
  deletedKeys: number;
}

export interface BenchmarkTestResult extends BenchmarkMetrics {
  node: NodeId;
  role: "master" | "replica";
  test: BenchmarkTest;
}

/** The timeout for setup and cleanup commands, in ms. The master may still be saturated by the benchmark. */
const BUSY_TIMEOUT_MS = 10_000;

/**
 * Runs `redis-benchmark` against the master and, if requested, read tests against the replicas.
 *
 * Writes only keys with the benchmark prefix, only on the master, and only if they fit in memory. Deletes
 * them afterwards, even after a failure or when `signal` aborts.
 */
export async function runBenchmark(
  ctx: Context,
  settings: BenchmarkSettings,
  signal: AbortSignal,
): Promise<BenchmarkReport> {
  const action = `benchmarking ${ctx.topology.name}`;
  const snapshot = await observeCluster(ctx);
  assertOperationAllowed(ctx, snapshot, { operation: "benchmark" }, action);
  const master = requireMajorityMasterNode(ctx, snapshot, action);
  const replicas = settings.replicas
    ? ctx.topology.redis.nodes.filter((node) =>
        snapshot.nodes.some(
          (status) => status.node === node.id && status.role === "replica" && status.link === "up",
        ),
      )
    : [];
  if (settings.replicas && replicas.length === 0) {
    throw new VedetteError(`${action}: no replica is connected to the master`, {
      next: "omit --read-replicas to benchmark only the master",
    });
  }
  const program = await withoutHostnameCheck(await ctx.runtime.binaries.resolve("redis-benchmark"));
  return withTaskLock(ctx, "benchmark", async () => {
    await withNodeConnection(
      ctx,
      master,
      (redis) => assertBenchmarkFits(redis, settings, action),
      BUSY_TIMEOUT_MS,
    );
    const measured = await measureAndClean({ ctx, settings, signal, program, action, master, replicas });
    return { cluster: ctx.topology.name, master: master.id, settings, ...measured };
  });
}

/**
 * Throws unless the master has enough memory for the benchmark's keys, its connections and the growth of the
 * replication backlog.
 */
async function assertBenchmarkFits(
  redis: RedisConnection,
  settings: BenchmarkSettings,
  action: string,
): Promise<void> {
  const fields = (await queryInfo(redis, "replication")).get("replication");
  const readCount = (name: string) => Number(fields?.get(name) ?? 0) || 0;
  const backlog = Math.max(0, readCount("repl_backlog_size") - readCount("repl_backlog_histlen"));
  const bytes = estimateBenchmarkMemory(settings) + Math.min(backlog, estimateBenchmarkTraffic(settings));
  const next = "lower --requests, --data-size or --clients, or omit the list tests (lpush, rpush)";
  await assertMemoryHeadroom(redis, bytes, action, next);
}

interface BenchmarkJob {
  ctx: Context;
  settings: BenchmarkSettings;
  signal: AbortSignal;
  program: BinaryInvocation;
  action: string;
  master: RedisNode;
  replicas: RedisNode[];
}

async function measureAndClean(job: BenchmarkJob): Promise<Pick<BenchmarkReport, "results" | "deletedKeys">> {
  let results: BenchmarkTestResult[];
  try {
    results = await measureAll(job);
  } catch (error) {
    await cleanUpKeys(job).catch((failure: unknown) => job.ctx.report(formatCleanupWarning(failure)));
    throw error;
  }
  return { results, deletedKeys: await cleanUpKeys(job) };
}

async function measureAll(job: BenchmarkJob): Promise<BenchmarkTestResult[]> {
  const { ctx, settings, master, replicas } = job;
  const { tests } = settings;
  if (tests.includes("get") || replicas.length > 0)
    await withNodeConnection(
      ctx,
      master,
      (redis) => seedBenchmarkKeys(redis, settings, replicas.length),
      BUSY_TIMEOUT_MS,
    );
  const results = await measureNode(job, master, "master", tests);
  for (const replica of replicas) results.push(...(await measureNode(job, replica, "replica", ["get"])));
  return results;
}

async function measureNode(
  job: BenchmarkJob,
  node: RedisNode,
  role: BenchmarkTestResult["role"],
  tests: readonly BenchmarkTest[],
): Promise<BenchmarkTestResult[]> {
  return withBenchmarkUser(job.ctx, node, async (authArgs) => {
    const results: BenchmarkTestResult[] = [];
    for (const test of tests) {
      job.ctx.report(`benchmarking ${test} on ${node.id}`);
      const action = `${job.action}: ${test} on ${node.id}`;
      const args = [...buildBenchmarkArgs(job, node, authArgs), ...buildBenchmarkCommand(test, job.settings)];
      const metrics = parseBenchmarkCsv(await runBinary(action, job.program, args, { signal: job.signal }));
      if (metrics === null) throw new VedetteError(`${action}: redis-benchmark printed no results`);
      results.push({ node: node.id, role, test, ...metrics });
    }
    return results;
  });
}

function buildBenchmarkArgs(
  { program, settings }: BenchmarkJob,
  node: RedisNode,
  authArgs: string[],
): string[] {
  const { host, port } = program.getAddress(node);
  const { requests, clients, pipeline } = settings;
  const load = ["-n", requests, "-c", clients, "-P", pipeline, "-r", getBenchmarkKeyspaceSize(settings)].map(
    String,
  );
  return ["-h", host, "-p", String(port), ...program.tlsArgs, ...authArgs, ...load, "--csv"];
}

/** Deletes the benchmark's keys on the current master, which may have changed during the run. */
async function cleanUpKeys({ ctx, action }: BenchmarkJob): Promise<number> {
  const master = await requireMaster(ctx, `${action}: cleaning up`);
  return withNodeConnection(ctx, master, deleteBenchmarkKeys, BUSY_TIMEOUT_MS);
}

function formatCleanupWarning(error: unknown): string {
  return `could not delete the benchmark keys (vedette:bench:*); the next benchmark run will delete them: ${describeError(error)}`;
}

/**
 * The benchmark's ACL user. The name is fixed, so that the next run replaces a user that a killed run left
 * behind.
 */
const BENCHMARK_USER = "vedette-benchmark";

const BENCHMARK_COMMANDS = [...BENCHMARK_TESTS, "auth", "hello", "select"];

/**
 * Creates a temporary ACL user for `redis-benchmark`, passes its authentication arguments to `use`, and then
 * deletes the user.
 *
 * `redis-benchmark` accepts a password only on its command line, which every local user can read. The user
 * therefore has a random password and access only to the benchmark's keys.
 */
async function withBenchmarkUser<T>(
  ctx: Context,
  node: RedisNode,
  use: (authArgs: string[]) => Promise<T>,
): Promise<T> {
  // Without authentication, `redis-benchmark` connects as the default user.
  if (ctx.access.password === null) return use([]);
  const runAcl = (...args: string[]) =>
    withNodeConnection(ctx, node, (redis) => redis.call("ACL", ...args), BUSY_TIMEOUT_MS);
  const password = randomBytes(24).toString("hex");
  const commands = BENCHMARK_COMMANDS.map((command) => `+${command}`);
  await runAcl(
    "SETUSER",
    BENCHMARK_USER,
    "reset",
    "on",
    `>${password}`,
    `~${BENCHMARK_KEY_PREFIX}*`,
    ...commands,
  );
  try {
    return await use(["--user", BENCHMARK_USER, "-a", password]);
  } finally {
    await runAcl("DELUSER", BENCHMARK_USER).catch((error: unknown) =>
      ctx.report(
        `could not delete the temporary ACL user ${BENCHMARK_USER} on ${node.id}: ${describeError(error)}`,
      ),
    );
  }
}

const BATCH_SIZE = 500;
const SCAN_COUNT = 1_000;
/** The timeout for one batch or `SCAN` step, in ms. A full scan may take any time, but each step is short. */
const STEP_TIMEOUT_MS = 5_000;
/** How long replicas may take to receive the keys before they are benchmarked, in ms. */
const REPLICATION_TIMEOUT_MS = 10_000;

/**
 * Writes every key that the GET test may read, so that it measures hits. Then waits until `replicas` replicas
 * have the keys.
 */
async function seedBenchmarkKeys(
  redis: RedisConnection,
  settings: BenchmarkSettings,
  replicas: number,
): Promise<void> {
  const value = "x".repeat(settings.dataSize);
  const count = getBenchmarkKeyspaceSize(settings);
  for (let from = 0; from < count; from += BATCH_SIZE) {
    const numbers = Array.from({ length: Math.min(BATCH_SIZE, count - from) }, (_, index) => from + index);
    const replies = await redis.callPipelined(
      numbers.map((number) => ["SET", formatBenchmarkKey(number), value] as const),
      STEP_TIMEOUT_MS,
    );
    const failure = replies.find((reply) => reply instanceof Error);
    if (failure !== undefined) throw new VedetteError("writing the benchmark keys", { cause: failure });
  }
  if (replicas === 0) return;
  const timeoutMs = REPLICATION_TIMEOUT_MS + STEP_TIMEOUT_MS;
  const acknowledged = Number(
    await redis.callWithTimeout(timeoutMs, "WAIT", replicas, REPLICATION_TIMEOUT_MS),
  );
  if (acknowledged >= replicas) return;
  throw new VedetteError(
    `writing the benchmark keys: only ${acknowledged} of ${replicas} replicas received them within ${REPLICATION_TIMEOUT_MS / 1000} s`,
    {
      code: "TIMEOUT",
      next: advise`run ${vedette`status`} to find the lagging replica, or omit --read-replicas`,
    },
  );
}

/** Deletes the keys of this and all earlier benchmarks, and returns their number. */
async function deleteBenchmarkKeys(redis: RedisConnection): Promise<number> {
  let cursor = "0";
  let deleted = 0;
  do {
    const scan = ["MATCH", `${BENCHMARK_KEY_PREFIX}*`, "COUNT", SCAN_COUNT] as const;
    const reply = await redis.callWithTimeout(STEP_TIMEOUT_MS, "SCAN", cursor, ...scan);
    const [next, keys] = Array.isArray(reply) ? (reply as unknown[]) : [];
    cursor = typeof next === "string" ? next : "0";
    const batch = Array.isArray(keys) ? keys.map(String) : [];
    if (batch.length > 0) deleted += Number(await redis.callWithTimeout(STEP_TIMEOUT_MS, "UNLINK", ...batch));
  } while (cursor !== "0");
  return deleted;
}
