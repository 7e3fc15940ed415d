// Keeps a copy of keys within the master's memory, and at the pace of its replicas.
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import { formatBytes } from "../../base/units.ts";
import { queryInfo, type RedisConnection } from "../../redis/connection.ts";
import { getReplicationInfo } from "../../redis/info.ts";
import { RedisError } from "../../redis/redis-error.ts";
import { parseKeyCounts } from "../catalog/key-counts.ts";
import { readMasterMemory } from "./key-batches.ts";
import { countFittingKeys, type KeySize } from "./memory-policy.ts";

/** Why a copy ended early. */
export interface CopyStop {
  cause: "memory" | "failover" | "interrupted" | "error";
  message: string;
}

/** How long the copy waits for a replica to acknowledge a batch, in ms. */
const REPLICATION_TIMEOUT_MS = 30_000;
/** How long the copy waits for the other replicas at its end, in ms. */
const FINAL_WAIT_MS = 5_000;

class MasterFullError extends VedetteError {}

export function describeStop(error: unknown, signal: AbortSignal): CopyStop {
  const isFull = error instanceof MasterFullError || (error instanceof RedisError && error.reply === "OOM");
  return signal.aborted
    ? { cause: "interrupted", message: "the command was interrupted" }
    : { cause: isFull ? "memory" : "error", message: describeError(error) };
}

/** Returns how many of the keys fit into the master now. */
export async function countRoom(
  master: RedisConnection,
  db: number,
  keys: readonly KeySize[],
): Promise<number> {
  const counts = parseKeyCounts(await queryInfo(master, "keyspace"));
  const database = { keys: counts.keys[`db${db}`] ?? 0, expires: counts.expires[`db${db}`] ?? 0 };
  return countFittingKeys(await readMasterMemory(master), database, keys);
}

/** Like `countRoom`, but throws if not even the first key fits. */
export async function requireRoom(
  master: RedisConnection,
  db: number,
  keys: readonly KeySize[],
): Promise<number> {
  const count = await countRoom(master, db, keys);
  if (count > 0) return count;
  throw await createMasterFullError(master, keys[0]?.memoryBytes ?? 0);
}

/** Returns the error for a key of `bytes` that does not fit into the master. */
export async function createMasterFullError(master: RedisConnection, bytes: number): Promise<Error> {
  const { usedBytes, maxBytes } = await readMasterMemory(master);
  return new MasterFullError(
    `the master uses ${formatBytes(usedBytes)} of its maxmemory of ${formatBytes(maxBytes)}, which leaves no room for the next key (${formatBytes(bytes)})`,
  );
}

export async function countOnlineReplicas(master: RedisConnection): Promise<number> {
  const { replicas } = getReplicationInfo(await queryInfo(master, "replication"));
  return replicas.filter(({ state }) => state === "online").length;
}

/** Waiting after each batch limits the replication buffers, and notices a master that is cut off from its replicas. */
export async function waitForOneReplica(master: RedisConnection): Promise<void> {
  if ((await waitForReplicas(master, 1, stretchTimeout(REPLICATION_TIMEOUT_MS))) === 0)
    throw new VedetteError("no replica has acknowledged the last keys, so a failover would lose them");
}

/** Waits briefly for all replicas at the end of a copy. */
export async function waitForAllReplicas(master: RedisConnection, count: number): Promise<void> {
  await waitForReplicas(master, count, FINAL_WAIT_MS);
}

/** Returns the number of replicas that have acknowledged this connection's writes. */
async function waitForReplicas(master: RedisConnection, count: number, timeoutMs: number): Promise<number> {
  return Number(
    await master.callWithTimeout(
      timeoutMs + stretchTimeout(FINAL_WAIT_MS),
      "WAIT",
      count,
      Math.ceil(timeoutMs),
    ),
  );
}
