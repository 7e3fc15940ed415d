import { systemClock } from "../../src/clock.ts";
import { connect, type RedisConnection } from "../../src/redis/client.ts";
import { getConnectTarget } from "../../src/topology/model.ts";
import type { LiveCluster } from "./live-cluster.ts";

/**
 * Sends commands to a node over one connection while `meanwhile` runs, one after the other.
 *
 * @param restMs between two, where their number does not matter: without it they take a whole processor
 */
export async function withBackgroundLoad<T>(
  { topology }: LiveCluster,
  id: string,
  sendCommands: (redis: RedisConnection, n: number) => Promise<unknown>,
  action: () => Promise<T>,
  pauseMs = 0,
): Promise<T> {
  const node = topology.redis.nodes.find((candidate) => candidate.id === id);
  if (node === undefined) throw new Error(`no node ${id}`);
  const redis = await connect({ ...getConnectTarget(node), timeoutMs: 10_000 });
  const stop = new AbortController();
  const loop = (async () => {
    for (let n = 1; !stop.signal.aborted; n += 1) {
      await sendCommands(redis, n);
      if (pauseMs > 0) await systemClock.sleep(pauseMs);
    }
  })();
  try {
    return await action();
  } finally {
    stop.abort();
    await loop;
    redis.close();
  }
}
