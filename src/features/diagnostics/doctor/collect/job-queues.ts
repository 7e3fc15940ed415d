import { queryInfo, type RedisConnection } from "../../../../redis/connection.ts";
import { getKeyspaceInfo } from "../../../../redis/info.ts";

/** The keys that show a framework with its default prefix. One key of every group must exist. */
const MARKER_KEYS: Record<string, string[][]> = {
  Celery: [["_kombu.binding.celery", "_kombu.binding.celery.pidbox", "_kombu.binding.celeryev"]],
  RQ: [["rq:queues", "rq:workers"]],
  // Sidekiq has no prefix, and any application could have one of these keys.
  Sidekiq: [
    ["queues", "schedule", "processes"],
    ["stat:processed", "queue:default"],
  ],
};

const MAX_DATABASES = 16;
/** The search for BullMQ visits about 100,000 keys in total. Each call takes about a millisecond. */
const SCAN_BUDGET = { calls: 100, keysPerCall: 1_000 };

/** Returns the sorted names of the job queue frameworks that have keys on a node. Reads no values. */
export async function findJobQueues(redis: RedisConnection): Promise<string[]> {
  const databases = Object.keys(getKeyspaceInfo(await queryInfo(redis, "keyspace"))).slice(0, MAX_DATABASES);
  const found = new Set<string>();
  try {
    for (const database of databases) {
      await redis.call("SELECT", database.slice(2));
      for (const [framework, groups] of Object.entries(MARKER_KEYS)) {
        const counts = await redis.callPipelined(groups.map((keys) => ["EXISTS", ...keys] as const));
        if (counts.every((count) => Number(count) > 0)) found.add(framework);
      }
      if (await hasBullMqQueue(redis, SCAN_BUDGET.calls / databases.length)) found.add("BullMQ");
    }
  } finally {
    await redis.call("SELECT", 0);
  }
  return [...found].toSorted();
}

/** BullMQ has no fixed key. Each key of a queue starts with `bull:NAME:`, and leads to its `meta` key. */
async function hasBullMqQueue(redis: RedisConnection, maxCalls: number): Promise<boolean> {
  let cursor = "0";
  for (let calls = 0; calls < maxCalls; calls++) {
    const reply = await redis.call("SCAN", cursor, "MATCH", "bull:*:*", "COUNT", SCAN_BUDGET.keysPerCall);
    const [next, keys] = reply as [string, string[]];
    const metaKeys = new Set(keys.map((key) => `bull:${key.split(":")[1]}:meta`));
    if (metaKeys.size > 0 && Number(await redis.call("EXISTS", ...metaKeys)) > 0) return true;
    if (next === "0") break;
    cursor = next;
  }
  return false;
}
