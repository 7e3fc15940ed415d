import { pollLastValue } from "../../base/clock.ts";
import { evaluateFindings } from "../../cluster/evaluate-findings.ts";
import type { FindingCode } from "../../cluster/finding-codes/finding-table.ts";
import type { RedisNode } from "../../config/topology.ts";
import { connectNode, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { queryInfo, type RedisCommand, type RedisConnection } from "../../redis/connection.ts";
import { getMemoryInfo } from "../../redis/info.ts";
import { toReplyArray } from "../../redis/diagnostic-replies.ts";
import type { DrillCheck } from "./drill-results.ts";
import type { PlantedCause } from "./drill-scenario.ts";

const COMMAND_TIMEOUT_MS = 30_000;
/** The two minutes in which an operator should learn the cause. */
const DIAGNOSIS_TIMEOUT_MS = 120_000;

/** A misbehaving application. `revert` also undoes a `plant` that has failed halfway. */
interface ApplicationFault {
  /** For the timeline. */
  description: string;
  /** The finding that must name the cause, and what must be in its message. */
  expected: { code: FindingCode; text: RegExp; summary: string };
  plant(): Promise<void>;
  revert(): Promise<void>;
}

interface DrillHooks {
  signal: AbortSignal;
  recordEvent: (kind: "fault" | "heal", text: string) => void;
  /** The fault lasts until this resolves. */
  waitForAlert: () => Promise<void>;
}

/**
 * Makes an application misbehave until Vedette names it, and then reverts that. The diagnosis comes from the supervisor,
 * as in a real incident. Use it only in a sandbox.
 *
 * @returns the check of the diagnosis, which fails after two minutes
 */
export async function diagnosePlantedCause(
  ctx: Context,
  master: RedisNode,
  cause: PlantedCause,
  { signal, recordEvent, waitForAlert }: DrillHooks,
): Promise<DrillCheck> {
  const connections: RedisConnection[] = [];
  const connect = async () => {
    const redis = await connectNode(ctx, master, COMMAND_TIMEOUT_MS);
    connections.push(redis);
    return redis;
  };
  const fault = cause === "full-memory" ? createMemoryLeak(await connect()) : createBusyClients(connect);
  const { code, text, summary } = fault.expected;
  const readMessage = async () =>
    evaluateFindings(ctx.topology, await observeCluster(ctx)).find((each) => each.code === code)?.message ??
    "";
  try {
    recordEvent("fault", fault.description);
    await fault.plant();
    const pollOptions = { timeoutMs: DIAGNOSIS_TIMEOUT_MS, intervalMs: 500, clock: ctx.clock, signal };
    const message = await pollLastValue(readMessage, (last) => text.test(last), {
      ...pollOptions,
      stretches: true,
    });
    signal.throwIfAborted();
    const ok = text.test(message);
    if (message !== "") recordEvent("fault", `${code}: ${message}`);
    await waitForAlert();
    const measured = ok ? summary : message === "" ? `no ${code}` : "another cause";
    return { id: "diagnosis", description: `the cause that ${code} names`, expected: summary, measured, ok };
  } finally {
    await fault.revert().finally(() => connections.forEach((redis) => redis.close()));
    recordEvent("heal", "the application behaves again");
  }
}

const REPORT_PREFIX = "drill:report:";
const REPORT_BYTES = 60_000;
const SESSION_COUNT = 2_000;
/** The drill lowers `maxmemory` to the present usage plus this much (bytes), so that it needs little memory and time. */
const ROOM_BYTES = 48 * 2 ** 20;
const REPORT_COUNT = Math.ceil((2 * ROOM_BYTES) / REPORT_BYTES);
const BATCH_SIZE = 20;

/** Keys without a TTL fill the memory, next to harmless sessions. */
function createMemoryLeak(redis: RedisConnection): ApplicationFault {
  let original: string[] = [];
  const getSessionKey = (index: number) => `drill:session:${index}`;
  /** Stops when the master refuses a command. */
  const send = async (count: number, create: (index: number) => RedisCommand) => {
    for (let start = 0; start < count; start += BATCH_SIZE) {
      const batch = Array.from({ length: BATCH_SIZE }, (_, index) => create(start + index));
      if ((await redis.callPipelined(batch)).some((reply) => reply instanceof Error)) return;
    }
  };
  return {
    description: `keys named ${REPORT_PREFIX}N are written without a TTL until the memory is full`,
    expected: {
      code: "MEMORY_HIGH",
      text: new RegExp(`^[^\`]*\`${REPORT_PREFIX}\\*\``),
      summary: `${REPORT_PREFIX}*`,
    },
    async plant() {
      const { usedBytes, maxBytes } = getMemoryInfo(await queryInfo(redis, "memory"));
      const limit = Math.min(maxBytes || Infinity, (usedBytes ?? 0) + ROOM_BYTES);
      original = toReplyArray(await redis.call("CONFIG", "GET", "maxmemory", "maxmemory-policy")).map(String);
      // Eviction would delete the keys of the drill's own clients.
      await redis.call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", limit);
      await send(SESSION_COUNT, (index) => ["SET", getSessionKey(index), "s", "EX", 3_600]);
      // SETRANGE allocates the value without writing it to the AOF, whose disk is small in a sandbox.
      await send(REPORT_COUNT, (index) => ["SETRANGE", REPORT_PREFIX + index, REPORT_BYTES, "r"]);
      // Right at the limit, some writes would succeed.
      await redis.call("CONFIG", "SET", "maxmemory", Math.floor(0.95 * limit));
    },
    async revert() {
      await send(REPORT_COUNT, (index) => ["UNLINK", REPORT_PREFIX + index]);
      await send(SESSION_COUNT, (index) => ["UNLINK", getSessionKey(index)]);
      if (original.length > 0) await redis.call("CONFIG", "SET", ...original);
    },
  };
}

const CLIENT_NAME = "drill-report";
const CLIENT_COUNT = 30;
/** Computes for 2 ms on any CPU, which is below the slow log's threshold. */
const BUSY_SCRIPT =
  "local function now() local t = redis.call('TIME') return t[1] * 1e3 + t[2] / 1e3 end " +
  "local stop = now() + 2 while now() < stop do for i = 1, 10000 do end end";

/** Thirty clients with one name repeat a script of a few milliseconds. */
function createBusyClients(connect: () => Promise<RedisConnection>): ApplicationFault {
  const stop = new AbortController();
  const loops: Promise<void>[] = [];
  const repeat = async (redis: RedisConnection) => {
    while (!stop.signal.aborted) await redis.call("EVAL", BUSY_SCRIPT, 0);
  };
  return {
    description: `${CLIENT_COUNT} clients named ${CLIENT_NAME}-N repeat a script of 2 ms`,
    expected: {
      code: "MAIN_THREAD_BUSY",
      text: new RegExp(`EVAL likely comes from ${CLIENT_NAME}-\\*`),
      summary: `EVAL from ${CLIENT_NAME}-*`,
    },
    async plant() {
      const clients = await Promise.all(Array.from({ length: CLIENT_COUNT }, connect));
      await Promise.all(
        clients.map((redis, index) => redis.call("CLIENT", "SETNAME", `${CLIENT_NAME}-${index}`)),
      );
      // A client that fails only lowers the load, which the check then shows.
      loops.push(...clients.map((redis) => repeat(redis).catch(() => {})));
    },
    async revert() {
      stop.abort();
      await Promise.all(loops);
    },
  };
}
