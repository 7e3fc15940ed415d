import { systemClock, type Clock } from "../clock.ts";
import type { OperationKind } from "../cluster/snapshot.ts";
import { UsageError } from "../errors.ts";
import type { ConnectionCredentials } from "../redis/access.ts";
import { connect, withConnection, type RedisConnection, type RedisArgument } from "../redis/client.ts";
import { ConnectionPool } from "../redis/pool.ts";
import type { Lease, ExclusiveTask } from "../runtimes/cluster-store.ts";
import { EXTERNAL_MASTER_RECORD } from "../runtimes/notes.ts";
import type { Runtime } from "../runtimes/runtime.ts";
import { getUserAccess, type Secrets } from "../runtimes/secrets.ts";
import { listAuxServices } from "../topology/companions.ts";
import {
  getConnectTarget,
  findNode,
  mapNodes,
  type ClusterNode,
  type ServerEndpoint,
  type NodeId,
  type Topology,
} from "../topology/model.ts";
import type { AclUser } from "../topology/users.ts";
import type { HistoryEvent } from "../runtimes/history.ts";
import type { EffectiveAccess } from "../runtimes/way-in.ts";

/** The context that every operation works with. */
export interface Context {
  topology: Topology;
  runtime: Runtime;
  /** How Vedette itself gets in. */
  access: ConnectionCredentials;
  /** The same for another user, who may do less. */
  getAccess: (user: AclUser) => ConnectionCredentials;
  /** The credentials that nodes are to accept, and those that they are to present themselves. */
  secrets: Secrets;
  clock: Clock;
  /** Where progress goes: one sentence a call. */
  report: (line: string) => void;
  /** For those who look again and again. */
  pool?: ConnectionPool;
  /** Connections that `withNode` uses in place of new ones: see `withLines`. */
  lines?: ConnectionPool;
  /** The way in which the topology file differs, where `topology` is as the cluster runs. */
  unapplied?: string;
  /** This process lets all others on the machine go first. */
  givesWay?: boolean;
}

/** How long one question to one node may take before the node counts as not answering: ms. */
export const QUERY_TIMEOUT_MS = 1_000;
/** The same where the first answer is known to take longer. */
export const SLOW_QUERY_TIMEOUT_MS = 3 * QUERY_TIMEOUT_MS;

export function createContext(
  topology: Topology,
  runtime: Runtime,
  secrets: Secrets,
  report: (line: string) => void = () => {},
): Context {
  const resolveUserAccess = (user: AclUser) => getUserAccess(topology, secrets, user);
  return {
    topology,
    runtime,
    access: resolveUserAccess("operator"),
    getAccess: resolveUserAccess,
    secrets,
    clock: systemClock,
    report,
  };
}

/**
 * The steward keeps its connections; a command begins with as many TLS handshakes as there are nodes, all at once. One that gives way on a
 * busy machine is late itself, and took all nodes for silent: ms.
 */
export function getQueryTimeoutMs({ access, pool, givesWay = false }: Context): number {
  return givesWay || (access.tls !== null && pool === undefined) ? SLOW_QUERY_TIMEOUT_MS : QUERY_TIMEOUT_MS;
}

/** A connection to a node that the caller keeps, and has to close. */
export function connectNode(
  { access }: Pick<Context, "access">,
  node: ServerEndpoint,
  timeoutMs: number,
): Promise<RedisConnection> {
  return connect({ ...getConnectTarget(node), ...access, timeoutMs });
}

/** Opens a connection to a node, or the node of that name, hands it to `use`, and closes it whatever happens. */
export async function withNode<T>(
  ctx: Context,
  node: ServerEndpoint | NodeId,
  use: (redis: RedisConnection) => Promise<T>,
  timeoutMs: number = getQueryTimeoutMs(ctx),
): Promise<T> {
  const target = typeof node === "string" ? requireNode(ctx.topology, node) : node;
  const options = { ...getConnectTarget(target), ...ctx.access, timeoutMs };
  if (ctx.lines !== undefined) return use((await ctx.lines.get(options)).connection);
  return withConnection(options, use);
}

/** One command to one node, and its reply. */
export function queryNode(
  ctx: Context,
  node: ServerEndpoint | NodeId,
  command: string,
  ...args: RedisArgument[]
): Promise<unknown> {
  return withNode(ctx, node, (redis) => redis.call(command, ...args));
}

/**
 * Connects to these nodes first, for work during which clients wait: TLS handshakes were half of it. Each call on such a connection has
 * `deadlineMs`. A node that is not reached now is tried again when it is needed.
 */
export async function withPooledConnections<T>(
  ctx: Context,
  nodes: readonly ServerEndpoint[],
  work: (ctx: Context) => Promise<T>,
  timeoutMs?: number,
): Promise<T> {
  const connections = new ConnectionPool();
  try {
    await Promise.allSettled(
      nodes.map((node) => withNode({ ...ctx, lines: connections }, node, async () => {}, timeoutMs)),
    );
    return await work({ ...ctx, lines: connections });
  } finally {
    connections.close();
  }
}

/** With a server that is adopted, which may run as another user of this machine than the nodes: he may be told passwords, too. */
export async function withExternalMasterOwner(ctx: Context): Promise<Context> {
  const { owners } = ctx.access;
  const owner = (await ctx.runtime.store.read(EXTERNAL_MASTER_RECORD))?.owner ?? null;
  if (owner === null || owners === undefined) return ctx;
  return { ...ctx, access: { ...ctx.access, owners: [...owners, owner] } };
}

/** The node of that name, or a refusal that lists the names there are. */
export function requireNode(topology: Topology, id: NodeId): ClusterNode {
  const node = findNode(topology, id);
  if (node !== null) return node;
  const names = [...topology.redis.nodes, ...topology.sentinel.nodes].map((each) => each.id).join(", ");
  if (listAuxServices(topology).some((auxService) => auxService.id === id))
    throw new UsageError(`looking for node ${id}: it stands beside the cluster, and is none of its nodes`, {
      next: `the steward restarts it when it ends; vedette up takes over what has changed; vedette logs ${id}`,
    });
  throw new UsageError(`looking for node ${id}: cluster ${topology.name} has none of that name`, {
    next: `its nodes are ${names}`,
  });
}

/** Adds to the history what has happened just now. */
export function appendHistory({ runtime, clock }: Context, event: Omit<HistoryEvent, "time">): Promise<void> {
  return runtime.store.appendEvent({ time: clock.now(), ...event });
}

/** Runs `work` while holding the cluster's operation lease. `signal` ends the waiting for it, not the work. */
export async function withLease<T>(
  ctx: Context,
  name: string,
  kind: OperationKind,
  work: (lease: Lease) => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  const onWait = (holder: string) => ctx.report(`waiting for ${holder} ...`);
  const lease = await ctx.runtime.acquireLease(name, kind, { onWait, ...(signal && { signal }) });
  try {
    return await work(lease);
  } finally {
    await lease.release();
  }
}

/** Runs `work` in the one place of a work that goes on beside operations; throws naming who has it. */
export async function withTaskLock<T>(
  { runtime }: Context,
  name: ExclusiveTask,
  work: () => Promise<T>,
): Promise<T> {
  const lock = await runtime.store.acquireLock(name);
  try {
    return await work();
  } finally {
    await lock.release();
  }
}

/**
 * The same cluster at the addresses, and with the way in, with which its nodes run: the topology file may have been edited since.
 * For whoever has to ask a running node before it is stopped.
 */
export async function loadEffectiveContext(ctx: Context): Promise<Context> {
  return toEffectiveContext(ctx, await ctx.runtime.getEffectiveAccess());
}

/** The same by what the runtime has told before. */
export function toEffectiveContext(ctx: Context, effective: EffectiveAccess | null): Context {
  if (effective === null) return ctx;
  const topology = mapNodes(ctx.topology, (node) => ({ ...node, ...effective.nodes.get(node.id) }));
  return { ...ctx, access: effective.access, topology };
}
