import { sortConfigSetsToAvoidEviction } from "../../cluster/resources/eviction.ts";
import { getActiveFailoverPause } from "../../cluster/failover/failover-pause.ts";
import { describeError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { parseRedisConf } from "../../config/conf-parser.ts";
import type { ConfChange } from "../../render/redis/conf-merge.ts";
import type { ClusterNode, NodeId } from "../../config/topology.ts";
import { isSensitiveDirective } from "../../config/reserved-directives.ts";
import { requireNode, withNodeConnection, type Context } from "../context.ts";
import { persistNodeConfig, replaceAclUser } from "./node-settings.ts";
import { saveBeforeDisablingAof } from "./persist-before-stop.ts";
import { FAILOVER_PAUSE_RECORD } from "../../state/state-records.ts";

/** The directives that `SENTINEL SET` can change on a running Sentinel, mapped to their option names. */
const SENTINEL_SET_OPTIONS = new Map([
  ["sentinel quorum", "quorum"],
  ["sentinel down-after-milliseconds", "down-after-milliseconds"],
  ["sentinel failover-timeout", "failover-timeout"],
  ["sentinel parallel-syncs", "parallel-syncs"],
  ["sentinel notification-script", "notification-script"],
  ["sentinel client-reconfig-script", "client-reconfig-script"],
]);

/** The server's defaults for each client class (clientBufferLimitsDefaults in config.c). */
const DEFAULT_BUFFER_LIMITS = { normal: "0 0 0", replica: "256mb 64mb 60", pubsub: "32mb 8mb 60" };

/** The result of applying one configuration change to one node. */
export interface ConfigChangeResult {
  node: NodeId;
  change: ConfChange;
  /** The reason why the change requires a restart, or null if it is already in effect. */
  restartReason: string | null;
}

/** Applies pending configuration changes to running nodes, and reports those that require a restart. */
export async function reconfigureNodes(ctx: Context, nodes: readonly NodeId[]): Promise<void> {
  const results: ConfigChangeResult[] = [];
  try {
    for (const id of nodes) await reconfigureNode(ctx, id, results);
  } finally {
    const shouldReport = (result: ConfigChangeResult) =>
      result.restartReason !== null || !isDerived(ctx, result);
    for (const line of formatConfigChangeResults(results.filter(shouldReport))) ctx.report(line);
  }
}

async function reconfigureNode(ctx: Context, id: NodeId, results: ConfigChangeResult[]): Promise<void> {
  const node = requireNode(ctx.topology, id);
  const changes = await ctx.runtime.config.getPendingChanges(id);
  const applied: ConfChange[] = [];
  const paused =
    getActiveFailoverPause(await ctx.runtime.store.read(FAILOVER_PAUSE_RECORD), ctx.clock.now()) !== null;
  await withNodeConnection(ctx, node, async (redis) => {
    // The next start loads only the RDB file from then on, which may be hours old or missing.
    if (node.kind === "redis" && !node.appendOnly && changes.some(({ name }) => name === "appendonly"))
      await saveBeforeDisablingAof(ctx, redis, id);
    for (const change of sortConfigSetsToAvoidEviction(
      changes,
      ({ name, to }) => `${name} ${to.join(" ")}`,
    )) {
      const restartReason = await applyChangeLive(ctx, node, redis, change, paused);
      results.push({ node: id, change, restartReason });
      if (restartReason === null) applied.push(change);
    }
    // Persist even if some changes need a restart. The next start must use the applied settings, above all
    // the location of the data.
    if (applied.length > 0) await persistNodeConfig(redis, node);
  });
  if (applied.length === changes.length) await ctx.runtime.config.markApplied(id);
  // Record a partial result too. Otherwise, reverting `vedette.yaml` would look like no change, and the node
  // would keep these values.
  else if (applied.length > 0) await ctx.runtime.config.markApplied(id, applied);
}

/** Returns true if the changed directive is derived from another setting rather than set by the user. */
function isDerived({ topology }: Context, { node, change }: ConfigChangeResult): boolean {
  const { directives } = requireNode(topology, node);
  return directives.find(({ name }) => name === change.name)?.origin.from === "derived";
}

/** Applies one change to a running node. Returns null on success, or the reason why it was not applied. */
async function applyChangeLive(
  ctx: Context,
  node: ClusterNode,
  redis: RedisConnection,
  change: ConfChange,
  paused: boolean,
): Promise<string | null> {
  if (change.name.startsWith("user ")) return applyUserChange(ctx, node, redis, change);
  if (change.name === "loadmodule") return "Redis loads modules only at startup";
  const lines = [...listBufferLimitResets(change), ...change.to];
  if (lines.length === 0) return "Redis cannot unset a setting at runtime";
  const value = joinDirectiveValues(change.name, lines);
  const option = SENTINEL_SET_OPTIONS.get(change.name);
  if (node.kind === "sentinel" && option === undefined) return "Sentinel reads this setting only at startup";
  try {
    if (option === undefined) await redis.call("CONFIG", "SET", change.name, value);
    // A pause overrides `down-after-milliseconds`; the new value takes effect when the pause ends.
    else if (option !== "down-after-milliseconds" || !paused)
      await redis.call("SENTINEL", "SET", ctx.topology.name, option, value.split(" ").at(-1) ?? "");
    return null;
  } catch (error) {
    const message = describeError(error);
    // Redis 7 reports the setting as immutable, Redis 6.2 as unsupported.
    // allow-text-match: an error reply of Redis
    return /immutable|Unsupported CONFIG/.test(message)
      ? "Redis reads this setting only at startup"
      : message;
  }
}

/**
 * Returns lines that reset the client classes of the previous `client-output-buffer-limit`. CONFIG SET keeps the limit of a class that
 * the value omits, and the last entry of a class wins (updateClientOutputBufferLimit in config.c).
 */
function listBufferLimitResets({ name, from }: ConfChange): string[] {
  if (name !== "client-output-buffer-limit") return [];
  const previous = joinDirectiveValues(name, from).toLowerCase().replaceAll("slave", "replica");
  return Object.entries(DEFAULT_BUFFER_LIMITS)
    .filter(([clientClass]) => previous.includes(clientClass))
    .map(([clientClass, limits]) => `${name} ${clientClass} ${limits}`);
}

/** Updates or deletes an ACL user. Returns null on success, or the error message. */
async function applyUserChange(
  ctx: Context,
  node: ClusterNode,
  redis: RedisConnection,
  { name, to }: ConfChange,
): Promise<string | null> {
  const [line] = parseRedisConf(to.join("\n"));
  try {
    if (line === undefined) await redis.call("ACL", "DELUSER", name.slice("user ".length));
    else await replaceAclUser(ctx, node, redis, line.args);
    return null;
  } catch (error) {
    return describeError(error);
  }
}

/**
 * Formats one line per distinct change, regardless of the number of nodes: `maxmemory 256mb → 300mb on 4
 * nodes, no interruption`.
 */
export function formatConfigChangeResults(results: readonly ConfigChangeResult[]): string[] {
  const groups = new Map<string, { nodes: NodeId[]; change: ConfChange; restartReason: string | null }>();
  for (const { node, change, restartReason } of results) {
    const key = `${formatChange(change)}\n${restartReason}`;
    groups.getOrInsert(key, { nodes: [], change, restartReason }).nodes.push(node);
  }
  return [...groups.values()].map(({ nodes, change, restartReason }) => {
    const [first = "", ...others] = nodes;
    const summary = `${formatChange(change)} on ${others.length === 0 ? first : `${nodes.length} nodes`}`;
    if (restartReason === null) return `${summary}, ${describeInterruption(change)}`;
    const restart = others.length === 0 ? vedette`restart ${first}` : vedette`restart`;
    return `${summary} requires a restart (${restartReason}); run ${formatAdvice(restart)}`;
  });
}

/** Describes how an applied change affects clients; see `applyUserChange`. */
function describeInterruption({ name, from, to }: ConfChange): string {
  if (!name.startsWith("user ") || from.length === 0) return "no interruption";
  return to.length === 0
    ? "its connections were closed"
    : "its connections were closed if a password was revoked";
}

/** Formats a configuration change for display, without passwords or their hashes. */
function formatChange(change: ConfChange): string {
  const { name, from, to } = change;
  if (name.split(" ").some((word) => isSensitiveDirective(word)))
    return `${name} ${to.length === 0 ? "removed" : "changed"}`;
  // In a Sentinel directive, the last argument is the value; the master name precedes it.
  const formatValue = (lines: readonly string[]) =>
    name.startsWith("sentinel ") ? (lines.at(-1)?.split(" ").at(-1) ?? "") : joinDirectiveValues(name, lines);
  const before = from.length === 0 ? "" : `${formatValue(from)} → `;
  return `${name} ${before}${to.length === 0 ? "not set" : formatValue(to)}`;
}

/**
 * Joins the lines of a directive into one `CONFIG SET` value: `save 3600 1` and `save 300 100` become
 * `3600 1 300 100`.
 */
function joinDirectiveValues(name: string, lines: readonly string[]): string {
  const skip = name.startsWith("sentinel ") ? 1 : 0;
  return parseRedisConf(lines.join("\n"))
    .flatMap((line) => line.args.slice(skip))
    .join(" ");
}
