import { stretchTimeout } from "../base/cpu-starvation.ts";
import { systemClock, type Clock } from "../base/clock.ts";
import { IdleTimeout } from "../base/idle-timeout.ts";
import type { ObserveOptions } from "../cluster/status/batch-query.ts";
import type { OperationKind } from "../cluster/snapshot.ts";
import { UsageError } from "../base/errors.ts";
import { advise, APPLY_CONFIG, vedette } from "../base/remedy.ts";
import type { ConnectionCredentials } from "../redis/access.ts";
import {
  connectOrResume,
  withConnection,
  type RedisConnection,
  type RedisArgument,
} from "../redis/connection.ts";
import { ConnectionPool } from "../redis/connection-pool.ts";
import type { Lease, ExclusiveTask } from "../state/cluster-store.ts";
import { EXTERNAL_MASTER_RECORD } from "../state/adoption-records.ts";
import type { ObservingRuntime, Runtime } from "../runtimes/runtime.ts";
import { getUserConnectionCredentials, type Secrets } from "../runtimes/interface/credentials.ts";
import { listAuxServices } from "../config/aux-services.ts";
import {
  getConnectTarget,
  findNode,
  mapNodes,
  type ClusterNode,
  type ServerEndpoint,
  type NodeId,
  type Topology,
} from "../config/topology.ts";
import type { AclUser } from "../config/acl-users.ts";
import type { HistoryEvent } from "../state/history-file.ts";
import type { Reporter } from "../base/reporter.ts";
import { RUNTIME_TRAITS } from "../config/runtime-traits.ts";
import { RESUME_LEASE_NAME } from "../cluster/failover/failover-pause.ts";
import { assertRecordsIntact, nullIfDamaged } from "./damaged-records.ts";
import { migrateState } from "./migrate-state.ts";

/**
 * The dependencies of code that also runs in the watch-only supervisor: topology, runtime, credentials, clock
 * and progress reporting.
 */
export interface ObservingContext {
  topology: Topology;
  runtime: ObservingRuntime;
  /** The credentials and TLS settings with which Vedette connects to nodes. */
  access: ConnectionCredentials;
  /** Returns the credentials and TLS settings of another Redis user, which may have fewer permissions. */
  getAccess: (user: AclUser) => ConnectionCredentials;
  /** The credentials that nodes are configured to accept and to present to each other. */
  secrets: Secrets;
  clock: Clock;
  /** Reports progress and failures, one sentence per call. */
  report: Reporter;
  /** A connection pool for callers that observe the cluster repeatedly. */
  pool?: ConnectionPool;
  /** Open connections that `withNodeConnection` reuses instead of connecting; see `withPooledConnections`. */
  connections?: ConnectionPool;
  /**
   * Describes how the configuration file differs from the running cluster. Set only if `topology` reflects
   * the running cluster instead of the file.
   */
  unapplied?: string;
  /** True if this process runs at low CPU priority. */
  isLowPriority?: boolean;
  /** Shortens observations while nodes hang; see `withIdleTimeout`. */
  idleTimeoutMs?: number;
}

/** The dependencies shared by all operations, which need a runtime that controls the nodes. */
export interface Context extends ObservingContext {
  runtime: Runtime;
}

/** Returns true unless the runtime can only observe the nodes. */
export function canControlNodes(ctx: ObservingContext): ctx is Context {
  return ctx.runtime.control !== null;
}

/** The timeout of one query to one node, after which the node counts as unreachable. */
export const QUERY_TIMEOUT_MS = 1_000;
/** The query timeout for cases in which the first reply is known to be slow. */
export const SLOW_QUERY_TIMEOUT_MS = 3 * QUERY_TIMEOUT_MS;

/** Creates an operation context that connects as the `operator` user and uses the system clock. */
export function createContext<R extends ObservingRuntime>(
  topology: Topology,
  runtime: R,
  secrets: Secrets,
  report: Reporter = () => {},
): Omit<ObservingContext, "runtime"> & { runtime: R } {
  const resolveUserAccess = (user: AclUser) => getUserConnectionCredentials(topology, secrets, user);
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
 * Returns the query timeout for this context, in ms.
 *
 * The longer timeout applies in two cases. With TLS and no connection pool, a command starts one handshake
 * per node at once, whereas the supervisor keeps its connections. A low-priority process on a busy host is
 * slow itself and would consider all nodes unreachable.
 */
export function getQueryTimeoutMs({ access, pool, isLowPriority = false }: ObservingContext): number {
  const isSlow = isLowPriority || (access.tls !== null && pool === undefined);
  return stretchTimeout(isSlow ? SLOW_QUERY_TIMEOUT_MS : QUERY_TIMEOUT_MS);
}

/** How long `withIdleTimeout` waits, in ms. With the process start, a command then takes under 2 s. */
const REPORT_IDLE_TIMEOUT_MS = 1_300;

/**
 * Returns a context whose observations end soon if nodes hang, but take up to `SLOW_QUERY_TIMEOUT_MS` on a
 * host that is only slow. Use it for commands that only report; a command that acts on a snapshot must wait
 * longer before it considers a node unreachable.
 */
export function withIdleTimeout<C extends ObservingContext>(ctx: C): C {
  return { ...ctx, idleTimeoutMs: REPORT_IDLE_TIMEOUT_MS };
}

/** Returns the options for one round of concurrent queries. An idle timeout starts with this call. */
export function createObserveOptions(
  ctx: ObservingContext,
  timeoutMs = getQueryTimeoutMs(ctx),
): ObserveOptions {
  const { access, clock, pool, idleTimeoutMs } = ctx;
  if (idleTimeoutMs === undefined) return { access, clock, timeoutMs, ...(pool && { pool }) };
  return {
    access,
    clock,
    timeoutMs: stretchTimeout(SLOW_QUERY_TIMEOUT_MS),
    idleTimeout: new IdleTimeout(stretchTimeout(idleTimeoutMs)),
  };
}

/** Opens a connection to a node. The caller must close it. */
export function connectNode(
  { access }: Pick<Context, "access">,
  node: ServerEndpoint,
  timeoutMs: number,
): Promise<RedisConnection> {
  return connectOrResume({ ...getConnectTarget(node), ...access, timeoutMs });
}

/**
 * Calls `use` with a connection to a node, given by address or by name. The connection is always closed
 * afterwards, unless it comes from `withPooledConnections`.
 */
export async function withNodeConnection<T>(
  ctx: ObservingContext,
  node: ServerEndpoint | NodeId,
  use: (redis: RedisConnection) => Promise<T>,
  timeoutMs: number = getQueryTimeoutMs(ctx),
): Promise<T> {
  const target = typeof node === "string" ? requireNode(ctx.topology, node) : node;
  const options = { ...getConnectTarget(target), ...ctx.access, timeoutMs };
  if (ctx.connections !== undefined) return use((await ctx.connections.get(options)).connection);
  return withConnection(options, use, connectOrResume);
}

/** Sends one command to a node and returns the reply. */
export function queryNode(
  ctx: ObservingContext,
  node: ServerEndpoint | NodeId,
  command: string,
  ...args: RedisArgument[]
): Promise<unknown> {
  return withNodeConnection(ctx, node, (redis) => redis.call(command, ...args));
}

/**
 * Connects to the nodes in advance and runs `work` with a context that reuses those connections.
 *
 * Use it for work that blocks clients, where TLS handshakes took half of the time. A node that is unreachable
 * now is tried again on first use.
 * @param timeoutMs the timeout of each command on these connections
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
      nodes.map((node) => withNodeConnection({ ...ctx, connections }, node, async () => {}, timeoutMs)),
    );
    return await work({ ...ctx, connections });
  } finally {
    connections.close();
  }
}

/**
 * Returns a context that also trusts the OS user of the external master that is being adopted. That server
 * may run as a different user than the nodes, and passwords are sent only to trusted users' processes.
 */
export async function trustExternalMasterOsUser<C extends ObservingContext>(ctx: C): Promise<C> {
  const { trustedUids } = ctx.access;
  const owner = (await ctx.runtime.store.read(EXTERNAL_MASTER_RECORD).catch(nullIfDamaged))?.owner ?? null;
  if (owner === null || trustedUids === undefined) return ctx;
  return { ...ctx, access: { ...ctx.access, trustedUids: [...trustedUids, owner] } };
}

/**
 * Returns the node with the given name.
 * @throws {UsageError} if there is no such node; the error lists the valid names
 */
export function requireNode(topology: Topology, id: NodeId): ClusterNode {
  const node = findNode(topology, id);
  if (node !== null) return node;
  const names = [...topology.redis.nodes, ...topology.sentinel.nodes].map((each) => each.id).join(", ");
  if (listAuxServices(topology).some((auxService) => auxService.id === id))
    throw new UsageError(
      `looking up node ${id}: ${id} is an auxiliary service, not a data node or Sentinel`,
      {
        next: advise`run ${APPLY_CONFIG} to apply configuration changes, or ${vedette`logs ${id}`} to see its log; the supervisor restarts the service if it exits`,
      },
    );
  throw new UsageError(`looking up node ${id}: cluster ${topology.name} has no node with that name`, {
    next: `use one of these nodes: ${names}`,
  });
}

/** Appends an event to the cluster's history, with the current time. */
export function appendHistory(
  { runtime, clock }: ObservingContext,
  event: Omit<HistoryEvent, "time">,
): Promise<void> {
  return runtime.store.appendEvent({ time: clock.now(), ...event });
}

/**
 * Runs `work` while holding the cluster's operation lease. `signal` aborts only the wait for the lease, not
 * the work. First checks the state records and migrates them, unless the operation only repairs, stops or ends a pause.
 */
export async function withLease<T>(
  ctx: ObservingContext,
  name: string,
  kind: OperationKind,
  work: (lease: Lease) => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  const onWait = (holder: string) => ctx.report(`waiting for ${holder} ...`);
  const lease = await ctx.runtime.stateDirectory.acquireLease(name, kind, {
    onWait,
    ...(signal && { signal }),
  });
  try {
    if (kind !== "repair" && kind !== "stop" && name !== RESUME_LEASE_NAME) {
      await assertRecordsIntact(ctx.runtime.store);
      await migrateState(ctx);
    }
    return await work(lease);
  } finally {
    await lease.release();
  }
}

/**
 * Runs `work` under the repair lease, which on plain hosts covers only this host's processes. Does nothing if the
 * lease is unavailable, usually because an operation has just started; the supervisor retries.
 */
export async function tryWithRepairLease(
  { runtime }: ObservingContext,
  name: string,
  work: () => Promise<void>,
): Promise<void> {
  const lease = await runtime.stateDirectory.acquireLease(name, "repair").catch(() => null);
  if (lease === null) return;
  try {
    await work();
  } finally {
    await lease.release();
  }
}

/**
 * Returns the kind of lease with which the supervisor completes an operation. On plain hosts, only a repair gets the
 * lease while a host is unreachable, and that may be the host on which the operation ran.
 */
export function getRecoveryLeaseKind({ runtime }: Topology): OperationKind {
  return RUNTIME_TRAITS[runtime].hasHostAgents ? "repair" : "change";
}

/**
 * Runs `work`, which changes only cluster records. On plain hosts, that requires the lease. The other runtimes take
 * none, so that the change is also possible during an operation.
 *
 * @param kind `repair` for the supervisor, which only concludes a record; see `getRecoveryLeaseKind`
 */
export async function withRecordLease<T>(
  { topology, runtime, report }: ObservingContext,
  name: string,
  kind: "change" | "repair",
  work: () => Promise<T>,
): Promise<T> {
  if (!RUNTIME_TRAITS[topology.runtime].hasHostAgents) return work();
  const onWait = (holder: string) => (kind === "repair" ? undefined : report(`waiting for ${holder} ...`));
  const lease = await runtime.store.acquireLease(name, kind, { onWait });
  try {
    return await work();
  } finally {
    await lease.release();
  }
}

/**
 * Runs `work` while holding the lock for a task that may run concurrently with operations. Throws an error
 * that names the holder if the lock is taken.
 */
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
 * Returns a context with the addresses and access settings that the running nodes actually use. The
 * configuration file may have been edited since they started, so use this to query a node before stopping it.
 */
export async function loadContextForRunningNodes(ctx: Context): Promise<Context> {
  const effective = await ctx.runtime.effectiveConfig.getAccess();
  if (effective === null) return ctx;
  const topology = mapNodes(ctx.topology, (node) => ({ ...node, ...effective.nodes.get(node.id) }));
  return { ...ctx, access: effective.access, topology };
}
