import type { Context } from "../../src/operations/context.ts";
import { listen, type HeardEvent } from "../../src/operations/events/sentinel-events.ts";
import { majority } from "../../src/topology/model.ts";
import { WaitTimeoutError } from "./wait-timeout.ts";

/** Listens to everything that every Sentinel says, until the returned function is called. One may be away. */
export async function watchSentinels(
  ctx: Context,
  onEvent: (heard: HeardEvent) => void,
): Promise<() => void> {
  const opened = await Promise.allSettled(
    ctx.topology.sentinel.nodes.map((node) => listen(ctx, node, onEvent)),
  );
  const listening = opened.flatMap((each) => (each.status === "fulfilled" ? [each.value] : []));
  const stop = () => {
    for (const redis of listening) redis.close();
  };
  if (listening.length >= majority(ctx.topology)) return stop;
  stop();
  throw new WaitTimeoutError(`only ${listening.length} of ${opened.length} Sentinels can be heard`);
}
