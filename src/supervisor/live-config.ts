import { withNodeConnection, requireNode, type ObservingContext } from "../engine/context.ts";
import type { NodeId } from "../config/topology.ts";
import { persistNodeConfig } from "../engine/actions/node-settings.ts";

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

/** Adds an ACL rule to the application user on a running node and persists it. */
export async function addApplicationAclRule(ctx: ObservingContext, id: NodeId, rule: string): Promise<void> {
  const node = requireNode(ctx.topology, id);
  await withNodeConnection(ctx, node, async (redis) => {
    await redis.call("ACL", "SETUSER", ctx.topology.security.application.name, rule);
    await persistNodeConfig(redis, node);
  });
}
