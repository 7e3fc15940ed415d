import { inSafeOrder } from "../../cluster/eviction.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { NodeId } from "../../topology/model.ts";
import { requireNode, withNode, askNode, type Context } from "../context.ts";
import { persist } from "./persist.ts";
import { authLines } from "../../runtimes/auth-lines.ts";
import { NO_SCRIPTS } from "../../runtimes/for-now.ts";
import { SCRIPTS_REFUSED } from "../../runtimes/notes.ts";

/** Sets what a running node should have, and writes it down: what its file has lost would be lost again at its next start. */
export async function setConfig(
  ctx: Context,
  id: NodeId,
  wanted: readonly (readonly [name: string, value: string])[],
): Promise<void> {
  const settings = inSafeOrder(wanted, (setting) => setting.join(" "));
  const node = requireNode(ctx.topology, id);
  const refused = new Map<string, string>();
  await withNode(ctx, node, async (redis) => {
    const answers = await redis.callAll(settings.map((setting) => ["CONFIG", "SET", ...setting] as const));
    settings.forEach(([name], at) => {
      if (answers[at] instanceof RedisError) refused.set(name, answers[at].message);
    });
    if (refused.size < settings.length) await persist(redis, node);
  });
  const done = settings.map(([name]) => name).filter((name) => !refused.has(name));
  if (done.length > 0) ctx.report(`${id}: ${done.join(", ")} set`);
  for (const [name, why] of refused) ctx.report(`${id}: ${name} not set: ${why}`);
}

/** Of the master, or its own where it tells others to find it. A Sentinel writes it down by itself. */
export async function setSentinel(ctx: Context, id: NodeId, option: string, value: string): Promise<void> {
  const target = option.startsWith("announce-") ? ["CONFIG", "SET"] : ["SET", ctx.topology.name];
  await askNode(ctx, id, "SENTINEL", ...target, option, value);
  ctx.report(`${id}: ${option} is ${value}`);
}

/** Gives the users of the topology at one node what they have by it, and leaves all others alone. Who is connected stays. */
export async function setUsers(ctx: Context, id: NodeId): Promise<void> {
  const node = requireNode(ctx.topology, id);
  const lines = authLines(ctx.topology, node, ctx.secrets).filter(({ name }) => name === "user");
  await withNode(ctx, node, async (redis) => {
    for (const { args } of lines) {
      const [user = "", ...rules] = args;
      await redis.call("ACL", "SETUSER", user, "reset", ...rules);
    }
    if (node.kind === "redis" && (await ctx.runtime.store.read(SCRIPTS_REFUSED)) !== null)
      await redis.call("ACL", "SETUSER", ctx.topology.security.application.name, NO_SCRIPTS);
    await persist(redis, node);
  });
  ctx.report(`${id}: its users are as vedette.yaml says`);
}
