import { withNodeConnection, type ObservingContext } from "../engine/context.ts";
import type { NodeId } from "../config/topology.ts";

/** Applies settings to a running node with CONFIG SET. `settings` alternates names and values. */
export async function setNodeConfig(
  ctx: ObservingContext,
  id: NodeId,
  settings: readonly string[],
): Promise<void> {
  await withNodeConnection(ctx, id, async (redis) => {
    // Send one pair per call, because CONFIG SET accepts several only since Redis 7.0.
    for (let i = 0; i + 1 < settings.length; i += 2) {
      await redis.call("CONFIG", "SET", settings[i] ?? "", settings[i + 1] ?? "");
    }
  });
}
