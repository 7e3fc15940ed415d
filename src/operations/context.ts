import { systemClock, type Clock } from "../clock.ts";
import { observe } from "../cluster/observe.ts";
import { pauseInForce } from "../cluster/pause.ts";
import { foreignNodes } from "../cluster/foreign.ts";
import { READS } from "../cluster/redis-seen.ts";
import type {
  OperationKind,
  PauseSeen,
  RedisSeen,
  RuntimeFacts,
  SentinelSeen,
  Snapshot,
} from "../cluster/snapshot.ts";
import type { RestoreSeen, RotationSeen } from "../cluster/upkeep-seen.ts";
import { whyNoMaster } from "../cluster/view.ts";
import { explain, UsageError, VedetteError } from "../errors.ts";
import type { Access } from "../redis/access.ts";
import { connect, type RedisConnection } from "../redis/client.ts";
import { ConnectionPool } from "../redis/pool.ts";
import { readLostWrites } from "../runtimes/lost-writes.ts";
import { readOldWay } from "../runtimes/old-way.ts";
import { ROTATION } from "../runtimes/rotation-record.ts";
import type { Lease } from "../runtimes/cluster-store.ts";
import type { Runtime } from "../runtimes/runtime.ts";
import { accessOf, type Secrets } from "../runtimes/secrets.ts";
import { companions } from "../topology/companions.ts";
import {
  dial,
  findNode,
  type ClusterNode,
  type Dialled,
  type NodeId,
  type Topology,
} from "../topology/model.ts";
import type { User } from "../topology/users.ts";
import { withComplaints } from "./reasons.ts";
import {
  ARCHIVE,
  DISMISSED,
  GUEST,
  KEYS,
  PAUSE,
  scheduled,
  SCRIPTS_REFUSED,
  UNDELIVERED,
} from "../runtimes/notes.ts";
import { RESTORE } from "../runtimes/restore-record.ts";

/** What every operation works with. */
export interface Context {
  topology: Topology;
  runtime: Runtime;
  /** How Vedette itself gets in. */
  access: Access;
  /** The same for another user, who may do less. */
  accessOf: (user: User) => Access;
  /** What nodes are to let in, and what they are to say themselves. */
  secrets: Secrets;
  clock: Clock;
  /** Where progress goes: one sentence a call. */
  report: (line: string) => void;
  /** For those who look again and again. */
  pool?: ConnectionPool;
  /** Connections that `withNode` uses in place of new ones: see `withLines`. */
  lines?: ConnectionPool;
  /** What the topology file has otherwise, where `topology` is as the cluster runs. */
  unapplied?: string;
}

/** How long one question to one node may take before the node counts as not answering: ms. */
export const ASK_DEADLINE_MS = 1_000;
const PATIENT_MS = 3 * ASK_DEADLINE_MS;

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
 * Looks at the whole cluster once. Never throws for what is dead. Of a process that answers in a node's place, and is not
 * this cluster's, it tells whose it is and nothing else.
 *
 * @param pool keeps connections for the next look: opening them is half of what one costs
 */
export async function look(ctx: Context, pool = ctx.pool): Promise<Snapshot> {
  return withComplaints(ctx.runtime, await glance(ctx, pool));
}

/** As `look`, without what nodes have written in their logs, which may be far away: for what clients wait for. */
export async function glance(ctx: Context, pool = ctx.pool): Promise<Snapshot> {
  const first = await lookOnce(ctx, pool);
  const seen = isMute(first, pool) ? await lookOnce(ctx, pool, PATIENT_MS) : first;
  const snapshot = await withProgress(ctx, seen);
  // A node that was started between the look at its process and its answer seems to be somebody else's.
  return foreignNodes(snapshot).length === 0 ? snapshot : withOwners(ctx, await lookOnce(ctx, pool));
}

/**
 * Sentinels run, and so few answer that nobody names a master: on a busy machine that passes within a second or two, and no command
 * should be refused for it. Who looks again and again sees it pass. Nodes that are on their way to TLS may never answer who asks as before.
 */
function isMute({ master, sentinels, elsewhere }: Snapshot, pool: ConnectionPool | undefined): boolean {
  return (
    pool === undefined &&
    master === null &&
    elsewhere === null &&
    sentinels.some(({ pid, up }) => pid !== null && !up)
  );
}

/** A node that is too busy with its data to answer does not hang. */
async function withProgress(ctx: Context, snapshot: Snapshot): Promise<Snapshot> {
  const silent = ({ state, pid, progress }: RedisSeen) =>
    pid !== null && progress === null && (state === "unreachable" || state === "loading");
  if (!snapshot.nodes.some(silent)) return snapshot;
  const told = async (seen: RedisSeen): Promise<RedisSeen> => {
    const progress = silent(seen) ? await ctx.runtime.progress(seen.node) : null;
    if (progress === null) return seen;
    return progress.work === "load" ? { ...seen, progress, ...READS } : { ...seen, progress };
  };
  return { ...snapshot, nodes: await Promise.all(snapshot.nodes.map(told)) };
}

async function withOwners(ctx: Context, snapshot: Snapshot): Promise<Snapshot> {
  const named = async <T extends RedisSeen | SentinelSeen>(seen: T): Promise<T> => {
    if (seen.foreign === null) return seen;
    const foreign = await ctx.runtime.portOwner(seen.node);
    return { ...seen, foreign, reason: `${seen.host}:${seen.port} is answered by ${foreign}` };
  };
  const [nodes, sentinels] = await Promise.all([
    Promise.all(snapshot.nodes.map(named)),
    Promise.all(snapshot.sentinels.map(named)),
  ]);
  return { ...snapshot, nodes, sentinels };
}

async function lookOnce(
  ctx: Context,
  pool: ConnectionPool | undefined,
  deadlineMs = askWithinMs(ctx),
): Promise<Snapshot> {
  const { access, clock } = ctx;
  const facts = await factsOf(ctx);
  return observe(ctx.topology, facts, {
    access,
    clock,
    deadlineMs,
    ...(pool && { pool }),
  });
}

async function factsOf(ctx: Context): Promise<RuntimeFacts> {
  const { runtime } = ctx;
  return allByName({
    processes: runtime.inspect(),
    companions: runtime.companions.inspect(),
    steward: runtime.steward(),
    operation: runtime.store.operation(),
    pause: pauseNow(ctx),
    elsewhere: ctx.unapplied === undefined ? runtime.addressDrift() : Promise.resolve(null),
    unapplied: Promise.resolve(ctx.unapplied ?? null),
    restore: restoreSeen(ctx),
    rotation: rotationSeen(ctx),
    scriptsRefused: runtime.store.read(SCRIPTS_REFUSED),
    guest: runtime.store.read(GUEST),
    oldWay: readOldWay(runtime.store),
    lostWrites: Promise.resolve(readLostWrites(ctx.topology)),
    backup: runtime.store.read(scheduled("backup")),
    prune: runtime.store.read(scheduled("prune")),
    drill: runtime.store.read(scheduled("drill")),
    archive: runtime.store.read(ARCHIVE),
    keysKept: runtime.store.read(KEYS),
    undelivered: runtime.store.read(UNDELIVERED),
    dismissed: runtime.store.read(DISMISSED),
  });
}

async function pauseNow({ runtime, clock }: Context): Promise<PauseSeen | null> {
  return pauseInForce(await runtime.store.read(PAUSE), clock.now());
}

/** As Promise.all, by name. */
async function allByName<T extends Record<string, Promise<unknown>>>(
  asked: T,
): Promise<{ [K in keyof T]: Awaited<T[K]> }> {
  const answers = await Promise.all(
    Object.entries(asked).map(async ([name, answer]) => [name, await answer]),
  );
  return Object.fromEntries(answers) as { [K in keyof T]: Awaited<T[K]> };
}

async function restoreSeen({ runtime }: Context): Promise<RestoreSeen | null> {
  try {
    const record = await runtime.store.read(RESTORE);
    return record === null ? null : { what: record.what, whole: record.phase === "done" };
  } catch (error) {
    return { what: `something: ${explain(error)}`, whole: false };
  }
}

/** One whose record cannot be read is told by `rotate finish`. */
async function rotationSeen({ runtime }: Context): Promise<RotationSeen | null> {
  try {
    return await runtime.store.read(ROTATION);
  } catch {
    return { users: [], since: null };
  }
}

/** The steward keeps its connections; a command begins with as many TLS handshakes as there are nodes, all at once: ms. */
function askWithinMs({ access, pool }: Context): number {
  return access.tls === null || pool !== undefined ? ASK_DEADLINE_MS : PATIENT_MS;
}

/** Opens a connection to a node, hands it to `use`, and closes it whatever happens. */
export async function withNode<T>(
  ctx: Context,
  node: Dialled,
  use: (redis: RedisConnection) => Promise<T>,
  deadlineMs: number = askWithinMs(ctx),
): Promise<T> {
  const options = { ...dial(node), ...ctx.access, deadlineMs };
  if (ctx.lines !== undefined) return use((await ctx.lines.get(options)).connection);
  const redis = await connect(options);
  try {
    return await use(redis);
  } finally {
    redis.close();
  }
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

/** The node that a majority of the Sentinels names, or a refusal. */
export async function requireMaster(ctx: Context, doing: string): Promise<ClusterNode> {
  const snapshot = await look(ctx);
  const id = snapshot.master?.node ?? null;
  if (id !== null) return requireNode(ctx.topology, id);
  throw new VedetteError(`${doing}: cluster ${ctx.topology.name} has no master: ${whyNoMaster(snapshot)}`, {
    next: "type `vedette status` to see why",
  });
}

/** Runs `work` while holding the cluster's operation lease. `signal` ends the waiting for it, not the work. */
export async function underLease<T>(
  ctx: Context,
  name: string,
  kind: OperationKind,
  work: (lease: Lease) => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  const onWait = (holder: string) => ctx.report(`waiting for the steward, which is at work: ${holder} ...`);
  const lease = await ctx.runtime.lease(name, kind, { onWait, ...(signal && { signal }) });
  try {
    return await work(lease);
  } finally {
    await lease.release();
  }
}
