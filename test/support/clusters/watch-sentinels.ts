import type { Context } from "../../../src/engine/context.ts";
import {
  subscribeToSentinel,
  type ReceivedSentinelEvent,
} from "../../../src/engine/sentinel-subscription.ts";
import { getSentinelMajority } from "../../../src/config/topology.ts";
import { WaitTimeoutError } from "../wait-timeout.ts";

/**
 * Subscribes to the events of all Sentinels and returns a function that unsubscribes. Throws unless a
 * majority of the Sentinels is reachable.
 */
export async function watchSentinels(
  ctx: Context,
  onEvent: (event: ReceivedSentinelEvent) => void,
): Promise<() => void> {
  const opened = await Promise.allSettled(
    ctx.topology.sentinel.nodes.map((node) => subscribeToSentinel(ctx, node, onEvent)),
  );
  const connections = opened.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  const stop = () => {
    for (const redis of connections) redis.close();
  };
  if (connections.length >= getSentinelMajority(ctx.topology)) return stop;
  stop();
  throw new WaitTimeoutError(`only ${connections.length} of ${opened.length} Sentinels are reachable`);
}
