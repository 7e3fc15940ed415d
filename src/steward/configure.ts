import { withNode, requireNode, type Context } from "../operations/context.ts";
import type { NodeId } from "../topology/model.ts";
import { persistNodeConfig } from "../operations/actions/set-settings.ts";

/** Sets name value … on a running node. */
export async function setNodeConfig(ctx: Context, id: NodeId, settings: readonly string[]): Promise<void> {
  await withNode(ctx, id, async (redis) => {
    // One pair a call: CONFIG SET takes several only since 7.0.
    for (let i = 0; i + 1 < settings.length; i += 2) {
      await redis.call("CONFIG", "SET", settings[i] ?? "", settings[i + 1] ?? "");
    }
  });
}

/** Gives the application's user one more ACL rule on a running node, which writes it down. */
export async function addApplicationAclRule(ctx: Context, id: NodeId, rule: string): Promise<void> {
  const node = requireNode(ctx.topology, id);
  await withNode(ctx, node, async (redis) => {
    await redis.call("ACL", "SETUSER", ctx.topology.security.application.name, rule);
    await persistNodeConfig(redis, node);
  });
}
