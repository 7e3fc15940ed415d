import { VedetteError } from "../../../base/errors.ts";
import type { RedisConnection } from "../../../redis/connection.ts";
import {
  BENCHMARK_KEY_PREFIX,
  formatBenchmarkKey,
  getBenchmarkKeyspaceSize,
  type BenchmarkSettings,
} from "./benchmark-plan.ts";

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
export async function seedBenchmarkKeys(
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
    { next: "run `vedette status` to find the lagging replica, or omit --replicas" },
  );
}

/** Deletes the keys of this and all earlier benchmarks, and returns their number. */
export async function deleteBenchmarkKeys(redis: RedisConnection): Promise<number> {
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
