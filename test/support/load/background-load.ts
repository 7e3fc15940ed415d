import { systemClock } from "../../../src/base/clock.ts";
import { connect, type RedisConnection } from "../../../src/redis/connection.ts";
import { getConnectTarget } from "../../../src/config/topology.ts";
import type { LiveCluster } from "../live-cluster.ts";

/**
 * Sends commands to a node sequentially over one connection for as long as `action` runs, and returns the
 * result of `action`.
 *
 * @param sendCommands sends one iteration's commands; `n` counts from 1
 * @param pauseMs pause between iterations. Set it if the command rate does not matter: without a pause the
 *   loop uses a full CPU core.
 */
export async function withBackgroundLoad<T>(
  { topology }: LiveCluster,
  id: string,
  sendCommands: (redis: RedisConnection, n: number) => Promise<unknown>,
  action: () => Promise<T>,
  pauseMs = 0,
): Promise<T> {
  const node = topology.redis.nodes.find((candidate) => candidate.id === id);
  if (node === undefined) throw new Error(`unknown node ${id}`);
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
