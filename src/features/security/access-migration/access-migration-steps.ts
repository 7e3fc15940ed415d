import { pollUntil } from "../../../base/clock.ts";
import { VedetteError } from "../../../base/errors.ts";
import { queryInfo, type RedisArgument, type RedisConnection } from "../../../redis/connection.ts";
import { getReplicationInfo } from "../../../redis/info.ts";
import { ConnectionPool } from "../../../redis/connection-pool.ts";
import type { ConfChange } from "../../../render/redis/conf-merge.ts";
import type { RuntimeAccessMigrator } from "../../../runtimes/runtime.ts";
import {
  ACCESS_MIGRATION_RECORD,
  LEGACY_ACCESS_RECORD,
  listLegacyUsers,
  describeAccessSettings,
  type LegacyAccess,
} from "../../../state/legacy-access-record.ts";
import { isAccessChange } from "../../../runtimes/shared/node-config/access-settings.ts";
import type { NodeId, RedisNode } from "../../../config/topology.ts";
import {
  toContextForRunningNodes,
  requireNode,
  withNodeConnection,
  connectNode,
  SLOW_QUERY_TIMEOUT_MS,
  type Context,
} from "../../../engine/context.ts";
import type { StepOf } from "../../../engine/steps.ts";
import { persistNodeConfig, buildSetUserCommand } from "../../../engine/actions/node-settings.ts";
import { assertNoErrorReply } from "../../../engine/actions/promotion/pending-demotion.ts";
import { joinDirectiveValues } from "../../../engine/actions/reconfigure.ts";
import { listDesiredAclUsers } from "./legacy-access-steps.ts";

type Command = [string, ...RedisArgument[]];

/**
 * How long a replica may take to reconnect to its master. It continues with a partial resync (`PSYNC`), so
 * the data size does not matter.
 */
const RECONNECT_TIMEOUT_MS = 30_000;

/** The Redis defaults of access settings, used when a directive was removed from the configuration. */
const ACCESS_SETTING_DEFAULTS: Record<string, string> = {
  "tls-port": "0",
  "tls-replication": "no",
  requirepass: "",
  masterauth: "",
  masteruser: "",
  "replica-announce-ip": "",
  "replica-announce-port": "0",
};

/**
 * Stops the Sentinels temporarily and applies the configured ports, users and TLS settings to the running
 * data nodes. Connected clients stay connected.
 *
 * Connections to the first batch are opened beforehand, because TLS handshakes took a third of the Sentinels'
 * downtime. Later batches are not connected early, because another node still listens on their new address.
 */
export async function migrateNodeAccess(ctx: Context, step: StepOf<"migrate-access">): Promise<void> {
  const oldConnections = new Map<NodeId, RedisConnection>();
  const connections = new ConnectionPool();
  const getOldConnection = async (id: NodeId) => {
    const connection = oldConnections.get(id) ?? (await connectBeforeMigration(ctx, id));
    oldConnections.set(id, connection);
    return connection;
  };
  try {
    await awaitAllOrThrow((step.batches[0] ?? []).map(getOldConnection));
    await awaitAllOrThrow(
      step.stoppedNodes.map((id) => ctx.runtime.control.stop(id, "restart", step.timeoutMs)),
    );
    ctx.report(`${step.stoppedNodes.join(", ")} stopped temporarily`);
    for (const ids of step.batches)
      await awaitAllOrThrow(
        ids.map(async (id) => applyAccessSettings({ ...ctx, connections }, id, await getOldConnection(id))),
      );
    await reconnectReplicas({ ...ctx, connections }, step.batches.flat());
  } finally {
    for (const connection of oldConnections.values()) connection.close();
    connections.close();
  }
}

/** Like `Promise.all`, but waits for all promises to settle before it throws. */
async function awaitAllOrThrow(work: readonly Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(work);
  await Promise.all(work);
}

async function applyAccessSettings(ctx: Context, id: NodeId, oldConnection: RedisConnection): Promise<void> {
  const node = requireNode(ctx.topology, id);
  const changes = await listAccessChanges(ctx, id);
  await requireAccessMigrator(ctx).begin(id);
  const kept = listLegacyUsers(await ctx.runtime.store.read(LEGACY_ACCESS_RECORD), node.kind);
  const removedUsers = listRemovedUsers(changes).filter((name) => !kept.some(([user]) => user === name));
  await runTransaction(oldConnection, [
    ...(await buildUserCommands(ctx, changes)),
    ...buildConfigSetCommands(changes),
    ...kept.map(buildSetUserCommand),
  ]);
  // Connect to the new address, which verifies that it works before other nodes are pointed at it.
  await withNodeConnection(ctx, node, async (connection) => {
    if (removedUsers.length > 0) await connection.call("ACL", "DELUSER", ...removedUsers);
    await persistNodeConfig(connection, node);
  });
  if (changes.length > 0)
    ctx.report(`${id} is listening on ${node.host}:${node.port} with the new access settings`);
}

/**
 * Reconnects the replicas to the master one at a time, so that the master never loses all of them at once. No
 * Sentinel is running, so the node that reports the master role keeps it.
 */
async function reconnectReplicas(ctx: Context, nodes: readonly NodeId[]): Promise<void> {
  const roles = await Promise.all(
    nodes.map(async (id) => [id, (await withNodeConnection(ctx, id, queryReplicationInfo)).role] as const),
  );
  const [master, secondMaster] = roles.flatMap(([id, role]) => (role === "master" ? [id] : []));
  if (master === undefined || secondMaster !== undefined)
    throw new VedetteError(
      `identifying the master: ${secondMaster === undefined ? "no node reports the master role" : `both ${master} and ${secondMaster} report the master role`}`,
      { next: "run `vedette restart --all-at-once` so that all nodes get their role from the Sentinels" },
    );
  for (const [id, role] of roles) if (role !== "master") await reconnectReplica(ctx, id, master);
}

async function queryReplicationInfo(redis: RedisConnection) {
  return getReplicationInfo(await queryInfo(redis, "replication"));
}

async function reconnectReplica(ctx: Context, id: NodeId, master: NodeId): Promise<void> {
  const [node, { host, port }] = [requireNode(ctx.topology, id), requireNode(ctx.topology, master)];
  await withNodeConnection(ctx, node, async (redis) => {
    await runTransaction(redis, [
      // `REPLICAOF` does nothing if the address is unchanged. The old link would then remain, or wait a
      // minute for a master that no longer uses TLS. So point the replica at itself first.
      ["REPLICAOF", node.host, node.port],
      ["REPLICAOF", host, port],
      ["CONFIG", "REWRITE"],
    ]);
    const isLinked = async () => {
      const info = await queryReplicationInfo(redis);
      return info.linkUp === true && info.masterPort === port;
    };
    if (await pollUntil(isLinked, { timeoutMs: RECONNECT_TIMEOUT_MS, intervalMs: 5, clock: ctx.clock }))
      return;
    throw new VedetteError(`${id} could not reconnect to ${master} at ${host}:${port}`, {
      next: `check \`vedette logs ${id}\`, then run \`vedette up\` to resume`,
    });
  });
}

/**
 * Runs commands in one `MULTI`/`EXEC` transaction, so that no client sees an intermediate state. Throws the
 * first error reply.
 */
async function runTransaction(redis: RedisConnection, commands: readonly Command[]): Promise<void> {
  const replies = await redis.callPipelined([["MULTI"], ...commands, ["EXEC"]]);
  const results = replies.at(-1);
  assertNoErrorReply([...replies, ...(Array.isArray(results) ? (results as unknown[]) : [])]);
}

/**
 * Starts an access migration: prepares the runtime, and records the legacy access and the target settings.
 */
export async function beginAccessMigration(ctx: Context, legacyAccess: LegacyAccess | null): Promise<void> {
  const { store } = ctx.runtime;
  await requireAccessMigrator(ctx).prefetch(await listRunningDataNodes(ctx));
  await store.write(LEGACY_ACCESS_RECORD, legacyAccess);
  await store.write(ACCESS_MIGRATION_RECORD, { to: describeAccessSettings(ctx.topology) });
}

/**
 * Completes an access migration by recording the applied settings for each node's next start. If the command
 * is killed before this, the next run applies them again, which is harmless.
 */
export async function finishAccessMigration(ctx: Context): Promise<void> {
  // Sequentially, because this is not urgent and parallel work would delay concurrent health checks.
  for (const id of await listRunningDataNodes(ctx))
    await requireAccessMigrator(ctx).markApplied(id, await listAccessChanges(ctx, id));
  await ctx.runtime.store.write(ACCESS_MIGRATION_RECORD, null);
}

/** Returns the IDs of the running data nodes. */
async function listRunningDataNodes({ runtime, topology }: Context): Promise<NodeId[]> {
  const processes = await runtime.nodes.inspect();
  const isRunning = ({ id }: RedisNode) =>
    processes.some(({ node, state }) => node === id && state === "running");
  return topology.redis.nodes.filter(isRunning).map(({ id }) => id);
}

/**
 * Returns the runtime's access migration support, and throws if the runtime cannot change addresses on
 * running nodes.
 */
export function requireAccessMigrator({ runtime, topology }: Context): RuntimeAccessMigrator {
  if (runtime.accessMigration !== null) return runtime.accessMigration;
  throw new VedetteError(
    `the ${topology.runtime} runtime cannot change the addresses or access settings of ${topology.name} while the nodes run`,
  );
}

async function listAccessChanges(ctx: Context, id: NodeId): Promise<ConfChange[]> {
  return (await requireAccessMigrator(ctx).getPendingMigration(id)).changes.filter(isAccessChange);
}

async function connectBeforeMigration(ctx: Context, id: NodeId): Promise<RedisConnection> {
  const open = (accessCtx: Context) =>
    connectNode(accessCtx, requireNode(accessCtx.topology, id), SLOW_QUERY_TIMEOUT_MS);
  try {
    return await open(
      toContextForRunningNodes(
        ctx,
        (await requireAccessMigrator(ctx).getPendingMigration(id)).effectiveAccess,
      ),
    );
  } catch (error) {
    // After an interrupted migration, the node may already have the new settings.
    return open(ctx).catch(() => {
      throw error;
    });
  }
}

/**
 * Returns the commands that set the users if authentication changes. They run first, so that the node never
 * accepts everyone or rejects everyone.
 */
async function buildUserCommands(ctx: Context, changes: readonly ConfChange[]): Promise<Command[]> {
  if (!changes.some(({ name }) => name.startsWith("user ") || name === "requirepass")) return [];
  return (await listDesiredAclUsers(ctx, "redis")).map(buildSetUserCommand);
}

/**
 * Builds a single `CONFIG SET`, so that the node applies all settings or none. Ports are closed before others
 * are opened.
 */
function buildConfigSetCommands(changes: readonly ConfChange[]): Command[] {
  const pairs = changes.flatMap(({ name, to }): [string, string][] => {
    const value = to.length === 0 ? ACCESS_SETTING_DEFAULTS[name] : joinDirectiveValues(name, to);
    return name.startsWith("user ") || value === undefined ? [] : [[name, value]];
  });
  const closesPort = ([name, value]: [string, string]) => name.endsWith("port") && value === "0";
  const inOrder = [...pairs.filter(closesPort), ...pairs.filter((pair) => !closesPort(pair))];
  return inOrder.length === 0 ? [] : [["CONFIG", "SET", ...inOrder.flat()]];
}

function listRemovedUsers(changes: readonly ConfChange[]): string[] {
  return changes.flatMap(({ name, to }) => {
    const [, user] = /^user (\S+)$/.exec(name) ?? [];
    return user === undefined || user === "default" || to.length > 0 ? [] : [user];
  });
}
