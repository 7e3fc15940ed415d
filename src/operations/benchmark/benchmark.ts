import { randomBytes } from "node:crypto";
import { explain, VedetteError } from "../../errors.ts";
import { askInfo, type RedisConnection } from "../../redis/client.ts";
import type { NodeId, RedisNode } from "../../topology/model.ts";
import { assertCan, namedMaster } from "../preconditions.ts";
import { cleanKeys, seedKeys } from "./bench-keys.ts";
import {
  commandOf,
  estimateBytes,
  keyspace,
  parseCsv,
  trafficBytes,
  BENCH_PREFIX,
  BENCH_TESTS,
  type BenchFigures,
  type BenchSettings,
  type BenchTest,
} from "./benchmark-plan.ts";
import { withNode, exclusively, type Context } from "../context.ts";
import { look, requireMaster } from "../look.ts";
import { assertRoom } from "../inspect/memory-headroom.ts";
import type { Program } from "../../runtimes/runtime.ts";
import { runProgram } from "../programs.ts";

export interface Benchmark {
  cluster: string;
  master: NodeId;
  settings: BenchSettings;
  results: BenchResult[];
  /** Keys of the benchmark that were deleted afterwards. */
  cleaned: number;
}

export interface BenchResult extends BenchFigures {
  node: NodeId;
  role: "master" | "replica";
  test: BenchTest;
}

/** For each command of the clean-up; also the patience with a master that was just driven to its limit: ms. */
const BUSY_DEADLINE_MS = 10_000;

/**
 * Drives the master, and for reads the replicas, with redis-benchmark.
 *
 * Writes only keys with the benchmark's own prefix, only on the master, and only when there is room for them; they
 * are deleted afterwards, also after a failure or when `signal` aborts.
 */
export async function benchmark(
  ctx: Context,
  settings: BenchSettings,
  signal: AbortSignal,
): Promise<Benchmark> {
  const doing = `benchmarking ${ctx.topology.name}`;
  const snapshot = await look(ctx);
  assertCan(ctx, snapshot, { operation: "benchmark" }, doing);
  const master = namedMaster(ctx, snapshot, doing);
  const replicas = settings.replicas
    ? ctx.topology.redis.nodes.filter((node) =>
        snapshot.nodes.some((seen) => seen.node === node.id && seen.role === "replica" && seen.link === "up"),
      )
    : [];
  if (settings.replicas && replicas.length === 0) {
    throw new VedetteError(`${doing}: no replica has a link to the master`, { next: "leave --replicas out" });
  }
  const program = await ctx.runtime.program("redis-benchmark");
  return exclusively(ctx, "benchmark", async () => {
    await withNode(ctx, master, (redis) => assertFits(redis, settings, doing), BUSY_DEADLINE_MS);
    const measured = await measureAndClean({ ctx, settings, signal, program, doing, master, replicas });
    return { cluster: ctx.topology.name, master: master.id, settings, ...measured };
  });
}

/** Keys, connections, and what the replication backlog can still take in, must fit beside what is there. */
async function assertFits(redis: RedisConnection, settings: BenchSettings, doing: string): Promise<void> {
  const fields = (await askInfo(redis, "replication")).get("replication");
  const count = (name: string) => Number(fields?.get(name) ?? 0) || 0;
  const backlog = Math.max(0, count("repl_backlog_size") - count("repl_backlog_histlen"));
  const bytes = estimateBytes(settings) + Math.min(backlog, trafficBytes(settings));
  const next = "lower --requests, --data-size or --clients, or leave the list tests (lpush, rpush) out";
  await assertRoom(redis, bytes, doing, next);
}

interface Bench {
  ctx: Context;
  settings: BenchSettings;
  signal: AbortSignal;
  program: Program;
  doing: string;
  master: RedisNode;
  replicas: RedisNode[];
}

async function measureAndClean(bench: Bench): Promise<Pick<Benchmark, "results" | "cleaned">> {
  let results: BenchResult[];
  try {
    results = await measureAll(bench);
  } catch (error) {
    await clean(bench).catch((failure: unknown) => bench.ctx.report(leftBehind(failure)));
    throw error;
  }
  return { results, cleaned: await clean(bench) };
}

async function measureAll(bench: Bench): Promise<BenchResult[]> {
  const { ctx, settings, master, replicas } = bench;
  const { tests } = settings;
  if (tests.includes("get") || replicas.length > 0)
    await withNode(ctx, master, (redis) => seedKeys(redis, settings, replicas.length), BUSY_DEADLINE_MS);
  const results = await measureNode(bench, master, "master", tests);
  for (const replica of replicas) results.push(...(await measureNode(bench, replica, "replica", ["get"])));
  return results;
}

async function measureNode(
  bench: Bench,
  node: RedisNode,
  role: BenchResult["role"],
  tests: readonly BenchTest[],
): Promise<BenchResult[]> {
  return withLogin(bench.ctx, node, async (login) => {
    const results: BenchResult[] = [];
    for (const test of tests) {
      bench.ctx.report(`${test} on ${node.id}`);
      const doing = `${bench.doing}: ${test} on ${node.id}`;
      const args = [...argumentsFor(bench, node, login), ...commandOf(test, bench.settings)];
      const figures = parseCsv(await runProgram(doing, bench.program, args, { signal: bench.signal }));
      if (figures === null) throw new VedetteError(`${doing}: redis-benchmark printed no figures`);
      results.push({ node: node.id, role, test, ...figures });
    }
    return results;
  });
}

function argumentsFor({ program, settings }: Bench, node: RedisNode, login: string[]): string[] {
  const { host, port } = program.address(node);
  const { requests, clients, pipeline } = settings;
  const load = ["-n", requests, "-c", clients, "-P", pipeline, "-r", keyspace(settings)].map(String);
  return ["-h", host, "-p", String(port), ...program.tls, ...login, ...load, "--csv"];
}

/** On whoever is master by now. */
async function clean({ ctx, doing }: Bench): Promise<number> {
  const master = await requireMaster(ctx, `${doing}: cleaning up`);
  return withNode(ctx, master, cleanKeys, BUSY_DEADLINE_MS);
}

function leftBehind(error: unknown): string {
  return `the benchmark's keys (vedette:bench:*) could not be deleted, the next benchmark will: ${explain(error)}`;
}

/** Fixed, so that the next benchmark replaces what a killed one left. */
const BENCH_USER = "vedette-benchmark";

const BENCH_COMMANDS = [...BENCH_TESTS, "auth", "hello", "select"];

/**
 * Gives redis-benchmark a login of its own. It takes passwords on its command line only, which everybody on the
 * machine can read: so it gets one that is made up for this run, opens nothing but the benchmark's own keys, and
 * is gone afterwards. `use` gets the arguments with which it logs in.
 */
async function withLogin<T>(ctx: Context, node: RedisNode, use: (login: string[]) => Promise<T>): Promise<T> {
  // Without a password there is nothing to hide: redis-benchmark goes in as everybody does.
  if (ctx.access.password === null) return use([]);
  const acl = (...args: string[]) =>
    withNode(ctx, node, (redis) => redis.call("ACL", ...args), BUSY_DEADLINE_MS);
  const password = randomBytes(24).toString("hex");
  const commands = BENCH_COMMANDS.map((command) => `+${command}`);
  await acl("SETUSER", BENCH_USER, "reset", "on", `>${password}`, `~${BENCH_PREFIX}*`, ...commands);
  try {
    return await use(["--user", BENCH_USER, "-a", password]);
  } finally {
    await acl("DELUSER", BENCH_USER).catch((error: unknown) =>
      ctx.report(`the user ${BENCH_USER} is still on ${node.id}: ${explain(error)}`),
    );
  }
}
