import { inSafeOrder } from "../../cluster/eviction.ts";
import { pauseInForce } from "../../cluster/pause.ts";
import { explain } from "../../errors.ts";
import type { RedisConnection } from "../../redis/client.ts";
import { parseConf } from "../../topology/conf-lines.ts";
import type { ConfChange } from "../../render/merge-conf.ts";
import type { NodeId } from "../../topology/model.ts";
import { isSensitive } from "../../topology/owned-directives.ts";
import { requireNode, withNode, type Context } from "../context.ts";
import { persist, userCommand } from "./set-settings.ts";
import { PAUSE } from "../../runtimes/notes.ts";

/** The settings that SENTINEL SET may change on a running Sentinel. */
const SENTINEL_SET = new Map([
  ["sentinel quorum", "quorum"],
  ["sentinel down-after-milliseconds", "down-after-milliseconds"],
  ["sentinel failover-timeout", "failover-timeout"],
  ["sentinel parallel-syncs", "parallel-syncs"],
  ["sentinel notification-script", "notification-script"],
  ["sentinel client-reconfig-script", "client-reconfig-script"],
]);

/** The server's defaults for each client class (clientBufferLimitsDefaults in config.c). */
const DEFAULT_BUFFER_LIMITS = { normal: "0 0 0", replica: "256mb 64mb 60", pubsub: "32mb 8mb 60" };

/** The outcome of one change at one node. */
export interface Changed {
  node: NodeId;
  change: ConfChange;
  /** Why it waits for a restart; null when it is in force. */
  waits: string | null;
}

/** Sets what the topology changed on running nodes, and says what has to wait for their restart. */
export async function reconfigure(ctx: Context, nodes: readonly NodeId[]): Promise<void> {
  const changed: Changed[] = [];
  try {
    for (const id of nodes) await reconfigureNode(ctx, id, changed);
  } finally {
    const isTold = (each: Changed) => each.waits !== null || !isDerived(ctx, each);
    for (const line of changeLines(changed.filter(isTold))) ctx.report(line);
  }
}

async function reconfigureNode(ctx: Context, id: NodeId, changed: Changed[]): Promise<void> {
  const node = requireNode(ctx.topology, id);
  const changes = await ctx.runtime.pending(id);
  const applied: ConfChange[] = [];
  const paused = pauseInForce(await ctx.runtime.store.read(PAUSE), ctx.clock.now()) !== null;
  await withNode(ctx, node, async (redis) => {
    for (const change of inSafeOrder(changes, ({ name, to }) => `${name} ${to.join(" ")}`)) {
      const waits = await setLive(redis, node.kind, ctx.topology.name, change, paused);
      changed.push({ node: id, change, waits });
      if (waits === null) applied.push(change);
    }
    // Also when some wait: at its next start it must find what it runs with, where its data is above all.
    if (applied.length > 0) await persist(redis, node);
  });
  if (applied.length === changes.length) await ctx.runtime.markConfigApplied(id);
  // Record a partial result too. Otherwise, reverting vedette.yaml would look like no change, and the node would keep these values.
  else if (applied.length > 0) await ctx.runtime.markConfigApplied(id, applied);
}

/** Whether it only follows from a setting that somebody has changed. */
function isDerived({ topology }: Context, { node, change }: Changed): boolean {
  const { directives } = requireNode(topology, node);
  return directives.find(({ name }) => name === change.name)?.origin.from === "derived";
}

/** Null when it was set, else why it was not. */
async function setLive(
  redis: RedisConnection,
  kind: "redis" | "sentinel",
  master: string,
  change: ConfChange,
  paused: boolean,
): Promise<string | null> {
  if (change.name.startsWith("user ")) return setUser(redis, change);
  const lines = [...listBufferLimitResets(change), ...change.to];
  if (lines.length === 0) return "Redis cannot take a setting back while it runs";
  const value = valuesOf(change.name, lines);
  const option = SENTINEL_SET.get(change.name);
  if (kind === "sentinel" && option === undefined) return "Sentinel reads it at its start only";
  try {
    if (option === undefined) await redis.call("CONFIG", "SET", change.name, value);
    // A pause has its own down-after; this one comes into force when it ends.
    else if (option !== "down-after-milliseconds" || !paused)
      await redis.call("SENTINEL", "SET", master, option, value.split(" ").at(-1) ?? "");
    return null;
  } catch (error) {
    const why = explain(error);
    // Redis 7 calls it immutable, 6.2 unsupported.
    return /immutable|Unsupported CONFIG/.test(why) ? "Redis reads it at its start only" : why;
  }
}

/**
 * Returns lines that reset the client classes of the previous `client-output-buffer-limit`. CONFIG SET keeps the limit of a class that
 * the value omits, and the last entry of a class wins (updateClientOutputBufferLimit in config.c).
 */
function listBufferLimitResets({ name, from }: ConfChange): string[] {
  if (name !== "client-output-buffer-limit") return [];
  const previous = valuesOf(name, from).toLowerCase().replaceAll("slave", "replica");
  return Object.entries(DEFAULT_BUFFER_LIMITS)
    .filter(([clientClass]) => previous.includes(clientClass))
    .map(([clientClass, limits]) => `${name} ${clientClass} ${limits}`);
}

/** Null when it was set, else why it was not. Who is logged in under that name stays so. */
async function setUser(redis: RedisConnection, { name, to }: ConfChange): Promise<string | null> {
  const [line] = parseConf(to.join("\n"));
  try {
    if (line === undefined) await redis.call("ACL", "DELUSER", name.slice("user ".length));
    else await redis.call(...userCommand(line.args));
    return null;
  } catch (error) {
    return explain(error);
  }
}

/** One line for each change, however many nodes have it: `maxmemory 256mb → 300mb on 4 nodes, no interruption`. */
export function changeLines(changed: readonly Changed[]): string[] {
  const nodesOf = new Map<string, { nodes: NodeId[]; waits: string | null }>();
  for (const { node, change, waits } of changed) {
    const key = `${shown(change)}\n${waits}`;
    const same = nodesOf.get(key) ?? { nodes: [], waits };
    nodesOf.set(key, { ...same, nodes: [...same.nodes, node] });
  }
  return [...nodesOf].map(([key, { nodes, waits }]) => {
    const [first = "", ...others] = nodes;
    const what = `${key.split("\n")[0]} on ${others.length === 0 ? first : `${nodes.length} nodes`}`;
    if (waits === null) return `${what}, no interruption`;
    const restart = others.length === 0 ? `vedette restart ${first}` : "vedette restart";
    return `${what} waits for a restart (${waits}): ${restart}`;
  });
}

/** Without passwords and their hashes. */
function shown(change: ConfChange): string {
  const { name, from, to } = change;
  if (name.split(" ").some((word) => isSensitive(word)))
    return `${name} ${to.length === 0 ? "gone" : "changed"}`;
  // Of a Sentinel's the last word is the value; before it stands whose it is.
  const value = (lines: readonly string[]) =>
    name.startsWith("sentinel ") ? (lines.at(-1)?.split(" ").at(-1) ?? "") : valuesOf(name, lines);
  const before = from.length === 0 ? "" : `${value(from)} → `;
  return `${name} ${before}${to.length === 0 ? "not set" : value(to)}`;
}

/** All lines of a directive as CONFIG SET wants them: `save 3600 1` and `save 300 100` → `3600 1 300 100`. */
export function valuesOf(name: string, lines: readonly string[]): string {
  const skip = name.startsWith("sentinel ") ? 1 : 0;
  return parseConf(lines.join("\n"))
    .flatMap((line) => line.args.slice(skip))
    .join(" ");
}
