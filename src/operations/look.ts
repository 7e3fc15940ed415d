import { foreignNodes } from "../cluster/foreign.ts";
import { observe } from "../cluster/observe.ts";
import { pauseInForce } from "../cluster/pause.ts";
import { READS } from "../cluster/redis-seen.ts";
import type { PauseSeen, RedisSeen, RuntimeFacts, SentinelSeen, Snapshot } from "../cluster/snapshot.ts";
import type { RestoreSeen, RotationSeen } from "../cluster/upkeep-seen.ts";
import { whyNoMaster } from "../cluster/view.ts";
import { explain, VedetteError } from "../errors.ts";
import type { ConnectionPool } from "../redis/pool.ts";
import { surveyLostWrites } from "../runtimes/lost-writes.ts";
import {
  APPLICATION_OVERLOAD,
  ARCHIVE,
  DISMISSED,
  GUEST,
  KEYS,
  PAUSE,
  scheduled,
  SCRIPTS_REFUSED,
  UNDELIVERED,
} from "../runtimes/notes.ts";
import { readOldWay } from "../runtimes/old-way.ts";
import { RESTORE } from "../runtimes/restore-record.ts";
import { ROTATION } from "../runtimes/rotation-record.ts";
import type { ClusterNode } from "../topology/model.ts";
import { askWithinMs, PATIENT_MS, requireNode, type Context } from "./context.ts";
import { withComplaints } from "./reasons.ts";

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

/** The node that a majority of the Sentinels names, or a refusal. */
export async function requireMaster(ctx: Context, doing: string): Promise<ClusterNode> {
  const snapshot = await look(ctx);
  const id = snapshot.master?.node ?? null;
  if (id !== null) return requireNode(ctx.topology, id);
  throw new VedetteError(`${doing}: cluster ${ctx.topology.name} has no master: ${whyNoMaster(snapshot)}`, {
    next: "type `vedette status` to see why",
  });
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
  const { dropped, ...facts } = await allByName({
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
    overloads: runtime.store.read(APPLICATION_OVERLOAD),
    guest: runtime.store.read(GUEST),
    oldWay: readOldWay(runtime.store),
    dropped: surveyLostWrites(runtime.store),
    backup: runtime.store.read(scheduled("backup")),
    prune: runtime.store.read(scheduled("prune")),
    drill: runtime.store.read(scheduled("drill")),
    archive: runtime.store.read(ARCHIVE),
    keysKept: runtime.store.read(KEYS),
    undelivered: runtime.store.read(UNDELIVERED),
    dismissed: runtime.store.read(DISMISSED),
  });
  return { ...facts, lostWrites: dropped.kept, lostWritesUnread: dropped.unread };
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
