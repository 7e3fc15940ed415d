import { systemClock, type Clock } from "../clock.ts";
import type { OperationKind } from "../cluster/snapshot.ts";
import { UsageError } from "../errors.ts";
import type { Access } from "../redis/access.ts";
import { connect, withConnection, type RedisConnection, type RedisArgument } from "../redis/client.ts";
import { ConnectionPool } from "../redis/pool.ts";
import type { Lease, SideWork } from "../runtimes/cluster-store.ts";
import { GUEST } from "../runtimes/notes.ts";
import type { Runtime } from "../runtimes/runtime.ts";
import { accessOf, type Secrets } from "../runtimes/secrets.ts";
import { companions } from "../topology/companions.ts";
import {
  dial,
  findNode,
  mapNodes,
  type ClusterNode,
  type Dialled,
  type NodeId,
  type Topology,
} from "../topology/model.ts";
import type { User } from "../topology/users.ts";
import type { HistoryEvent } from "../runtimes/history.ts";
import type { InForce } from "../runtimes/way-in.ts";

/** The context that every operation works with. */
export interface Context {
  topology: Topology;
  runtime: Runtime;
  /** How Vedette itself gets in. */
  access: Access;
  /** The same for another user, who may do less. */
  accessOf: (user: User) => Access;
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
export const ASK_DEADLINE_MS = 1_000;
/** The same where the first answer is known to take longer. */
export const PATIENT_MS = 3 * ASK_DEADLINE_MS;

export function context(
  topology: Topology,
  runtime: Runtime,
  secrets: Secrets,
  report: (line: string) => void = () => {},
): Context {
  const of = (user: User) => accessOf(topology, secrets, user);
  return { topology, runtime, access: of("operator"), accessOf: of, secrets, clock: systemClock, report };
}

/**
 * The steward keeps its connections; a command begins with as many TLS handshakes as there are nodes, all at once. One that gives way on a
 * busy machine is late itself, and took all nodes for silent: ms.
 */
export function askWithinMs({ access, pool, givesWay = false }: Context): number {
  return givesWay || (access.tls !== null && pool === undefined) ? PATIENT_MS : ASK_DEADLINE_MS;
}

/** A connection to a node that the caller keeps, and has to close. */
export function connectNode(
  { access }: Pick<Context, "access">,
  node: Dialled,
  deadlineMs: number,
): Promise<RedisConnection> {
  return connect({ ...dial(node), ...access, deadlineMs });
}

/** Opens a connection to a node, or the node of that name, hands it to `use`, and closes it whatever happens. */
export async function withNode<T>(
  ctx: Context,
  node: Dialled | NodeId,
  use: (redis: RedisConnection) => Promise<T>,
  deadlineMs: number = askWithinMs(ctx),
): Promise<T> {
  const dialled = typeof node === "string" ? requireNode(ctx.topology, node) : node;
  const options = { ...dial(dialled), ...ctx.access, deadlineMs };
  if (ctx.lines !== undefined) return use((await ctx.lines.get(options)).connection);
  return withConnection(options, use);
}

/** One command to one node, and its reply. */
export function askNode(
  ctx: Context,
  node: Dialled | NodeId,
  command: string,
  ...args: RedisArgument[]
): Promise<unknown> {
  return withNode(ctx, node, (redis) => redis.call(command, ...args));
}

/**
 * Connects to these nodes first, for work during which clients wait: TLS handshakes were half of it. Each call on such a connection has
 * `deadlineMs`. A node that is not reached now is tried again when it is needed.
 */
export async function withLines<T>(
  ctx: Context,
  nodes: readonly Dialled[],
  work: (ctx: Context) => Promise<T>,
  deadlineMs?: number,
): Promise<T> {
  const lines = new ConnectionPool();
  try {
    await Promise.allSettled(
      nodes.map((node) => withNode({ ...ctx, lines }, node, async () => {}, deadlineMs)),
    );
    return await work({ ...ctx, lines });
  } finally {
    lines.close();
  }
}

/** With a server that is adopted, which may run as another user of this machine than the nodes: he may be told passwords, too. */
export async function withGuest(ctx: Context): Promise<Context> {
  const { owners } = ctx.access;
  const owner = (await ctx.runtime.store.read(GUEST))?.owner ?? null;
  if (owner === null || owners === undefined) return ctx;
  return { ...ctx, access: { ...ctx.access, owners: [...owners, owner] } };
}

/** The node of that name, or a refusal that lists the names there are. */
export function requireNode(topology: Topology, id: NodeId): ClusterNode {
  const node = findNode(topology, id);
  if (node !== null) return node;
  const names = [...topology.redis.nodes, ...topology.sentinel.nodes].map((each) => each.id).join(", ");
  if (companions(topology).some((companion) => companion.id === id))
    throw new UsageError(`looking for node ${id}: it stands beside the cluster, and is none of its nodes`, {
      next: `the steward restarts it when it ends; vedette up takes over what has changed; vedette logs ${id}`,
    });
  throw new UsageError(`looking for node ${id}: cluster ${topology.name} has none of that name`, {
    next: `its nodes are ${names}`,
  });
}

/** Adds to the history what has happened just now. */
export function tellHistory({ runtime, clock }: Context, event: Omit<HistoryEvent, "time">): Promise<void> {
  return runtime.store.tell({ time: clock.now(), ...event });
}

/** Runs `work` while holding the cluster's operation lease. `signal` ends the waiting for it, not the work. */
export async function underLease<T>(
  ctx: Context,
  name: string,
  kind: OperationKind,
  work: (lease: Lease) => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  const onWait = (holder: string) => ctx.report(`waiting for ${holder} ...`);
  const lease = await ctx.runtime.lease(name, kind, { onWait, ...(signal && { signal }) });
  try {
    return await work(lease);
  } finally {
    await lease.release();
  }
}

/** Runs `work` in the one place of a work that goes on beside operations; throws naming who has it. */
export async function exclusively<T>(
  { runtime }: Context,
  name: SideWork,
  work: () => Promise<T>,
): Promise<T> {
  const claim = await runtime.store.exclusive(name);
  try {
    return await work();
  } finally {
    await claim.release();
  }
}

/**
 * The same cluster at the addresses, and with the way in, with which its nodes run: the topology file may have been edited since.
 * For whoever has to ask a running node before it is stopped.
 */
export async function asItRuns(ctx: Context): Promise<Context> {
  return asInForce(ctx, await ctx.runtime.inForce());
}

/** The same by what the runtime has told before. */
export function asInForce(ctx: Context, inForce: InForce | null): Context {
  if (inForce === null) return ctx;
  const topology = mapNodes(ctx.topology, (node) => ({ ...node, ...inForce.nodes.get(node.id) }));
  return { ...ctx, access: inForce.access, topology };
}
