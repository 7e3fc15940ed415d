import { systemClock } from "../../src/clock.ts";
import { connect, type RedisConnection } from "../../src/redis/client.ts";
import { dial } from "../../src/topology/model.ts";
import type { LiveCluster } from "./live-cluster.ts";

/**
 * Sends commands to a node over one connection while `meanwhile` runs, one after the other.
 *
 * @param restMs between two, where their number does not matter: without it they take a whole processor
 */
export async function busily<T>(
  { topology }: LiveCluster,
  id: string,
  work: (redis: RedisConnection, n: number) => Promise<unknown>,
  meanwhile: () => Promise<T>,
  restMs = 0,
): Promise<T> {
  const node = topology.redis.nodes.find((each) => each.id === id);
  if (node === undefined) throw new Error(`no node ${id}`);
  const redis = await connect({ ...dial(node), deadlineMs: 10_000 });
  const stop = new AbortController();
  const done = (async () => {
    for (let n = 1; !stop.signal.aborted; n += 1) {
      await work(redis, n);
      if (restMs > 0) await systemClock.sleep(restMs);
    }
  })();
  try {
    return await meanwhile();
  } finally {
    stop.abort();
    await done;
    redis.close();
  }
}
