import type { RedisNode } from "../../../../config/topology.ts";
import { queryNode, type Context } from "../../../../engine/context.ts";
import { parseInfoMetrics } from "../../../../engine/parse-diagnostics.ts";
import type { RedisConnection } from "../../../../redis/connection.ts";

/** Exists since Redis 7.4 and Valkey 8. Older servers do up to 1,000 handshakes before they answer any client. */
const ACCEPT_LIMIT_SETTING = "max-new-tls-connections-per-cycle";
/** Fewer clients need less than the shortest down-after, even at 10 ms each. */
const MIN_CLIENTS = 100;
const SAMPLE_COUNT = 5;

/**
 * Returns the CPU time that a new TLS connection costs a node, in ms. Returns null if the node cannot be flooded with
 * handshakes. It opens one connection at a time and takes the cheapest, because the node's other work counts too.
 *
 * @param redis an open connection to the node
 * @throws {RedisError} if the node does not reply
 */
export async function measureHandshakeMs(
  ctx: Context,
  node: RedisNode,
  redis: RedisConnection,
  { settings, clients }: { settings: Record<string, string>; clients: number },
): Promise<number | null> {
  if (ctx.access.tls === null || ACCEPT_LIMIT_SETTING in settings || clients < MIN_CLIENTS) return null;
  const readCpuMs = async () => {
    const metrics = parseInfoMetrics(String(await redis.call("INFO", "cpu")));
    return 1000 * ((metrics["used_cpu_user"] ?? NaN) + (metrics["used_cpu_sys"] ?? NaN));
  };
  const samples: number[] = [];
  while (samples.length < SAMPLE_COUNT) {
    const before = await readCpuMs();
    await queryNode(ctx, node, "PING");
    samples.push((await readCpuMs()) - before);
  }
  const cheapest = Math.min(...samples);
  return Number.isFinite(cheapest) ? cheapest : null;
}
