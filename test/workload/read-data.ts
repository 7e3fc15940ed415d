import type { Redis } from "ioredis";
import {
  DATABASES,
  getExpiry,
  getKeyPrefix,
  getQueueEntry,
  padValue,
  QUEUE_KEY,
  VALUE_BYTES,
} from "./actions.ts";
import { withServer, type ClusterAccess, type Server } from "./cluster-access.ts";
import type { StoredData } from "./data-model.ts";

/** The key that holds the label of the data set. A restore replaces it together with the data. */
export const DATA_SET_KEY = "data-set";

/**
 * The replies to one batch stay below 64 kB. If more accumulate while a TLS socket is full, Redis 7.0 can retry its write with
 * fewer bytes (connTLSWritev). OpenSSL rejects that as "bad length", and Redis closes the connection with only a verbose log line.
 */
const BATCH_KEYS = { pages: 25, others: 150 };

export interface NodeData extends StoredData {
  dataSet: string | null;
  /** The number of keys that do not belong to the workload. */
  otherKeyCount: number;
}

type Entry = [key: string, value: string];

/**
 * Reads the workload's keys from a node. A value with damaged padding, a wrong TTL or a missing field is returned as a
 * description that matches no value of the model. Throws if the node does not answer.
 */
export function readData(cluster: ClusterAccess, node: Server): Promise<NodeData> {
  return withServer(cluster, node, async (redis) => {
    const readFrom = Date.now();
    const dataSet = await redis.get(DATA_SET_KEY);
    const values = new Map<string, string>();
    let otherKeyCount = 0;
    for (const database of new Set(Object.values(DATABASES))) {
      await redis.select(database);
      const allKeys = await redis.keys("*");
      const keys = allKeys.filter((key) => DATABASES[getKeyPrefix(key)!] === database);
      otherKeyCount += allKeys.length - keys.length;
      const batchKeys = BATCH_KEYS[database === DATABASES.page ? "pages" : "others"];
      for (let first = 0; first < keys.length; first += batchKeys) {
        const reads = keys.slice(first, first + batchKeys).map((key) => readKey(redis, key));
        for (const [key, value] of (await Promise.all(reads)).flat()) values.set(key, value);
      }
    }
    return { dataSet, values, otherKeyCount, readFrom, readUntil: Date.now() };
  });
}

async function readKey(redis: Redis, key: string): Promise<Entry[]> {
  if (key === QUEUE_KEY) return countQueueEntries(await redis.lrange(key, 0, -1));
  const prefix = getKeyPrefix(key);
  if (prefix === "job") {
    const { payload, status } = await redis.hgetall(key);
    const isIntact = payload === padValue(key, "", VALUE_BYTES.job);
    return [[key, `${status}${isIntact ? "" : " without its payload"}`]];
  }
  const [stored, expiry] = await Promise.all([
    redis.get(key),
    prefix === "session" ? redis.pexpiretime(key) : null,
  ]);
  if (stored === null || expiry === -2) return []; // it has just expired
  if (prefix !== "session" && prefix !== "page") return [[key, stored]];
  const value = stored.slice(0, stored.indexOf("|"));
  if (stored !== padValue(key, value, VALUE_BYTES[prefix])) return [[key, `${value} with other padding`]];
  return [[key, expiry === null || expiry === getExpiry(value) ? value : `${value} with expiry ${expiry}`]];
}

function countQueueEntries(jobs: readonly string[]): Entry[] {
  const counts = new Map<string, number>();
  for (const job of jobs) counts.set(job, (counts.get(job) ?? 0) + 1);
  return [...counts].map(([job, count]) => [getQueueEntry(job), String(count)]);
}
