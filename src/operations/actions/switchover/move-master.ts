import { until } from "../../../clock.ts";
import { can } from "../../../cluster/can.ts";
import { isGuest } from "../../../cluster/guest.ts";
import { masterName } from "../../../cluster/view.ts";
import type { Address, Snapshot } from "../../../cluster/snapshot.ts";
import { VedetteError } from "../../../errors.ts";
import { accessAt } from "../../../redis/access.ts";
import { connect, askInfo, type RedisConnection } from "../../../redis/client.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import { parseInfo, persistenceInfo, replicationInfo, serverInfo } from "../../../redis/info.ts";
import { PING_PERIOD, SUSPENDED_PING_PERIOD } from "../../../runtimes/for-now.ts";
import { START_FENCE } from "../../../topology/durability.ts";
import { dialAt, findNode, type ClusterNode, type NodeId, type RedisNode } from "../../../topology/model.ts";
import { withoutOwnOperation } from "../../preconditions.ts";
import { candidatesFor } from "../../history/promotion-choice.ts";
import { requireNode, withLines, withNode, type Context } from "../../context.ts";
import { glance, look } from "../../look.ts";
import { behindProxy } from "../../inspect/proxied.ts";
import { requestFailover } from "../promotion/request-failover.ts";
import { COMMAND_DEADLINE_MS as TELL_MS } from "../promotion/spread.ts";
import { fenceAgainstDetachment, guardPause } from "./switchover-settings.ts";
import { change, ownSwitchover, SWITCHOVER, type Moved } from "./switchover-record.ts";
import type { StepOf } from "../../steps.ts";
import { proxyRuns } from "../companions.ts";
import { renewErrorBaseline } from "../replication-errors.ts";

type Move = StepOf<"move-master">;

/** One command to one node on an idle connection: ms. */
const COMMAND_DEADLINE_MS = 1_000;
/** The failover may still be under way when we are gone; the old master must not start as master so long: ms. */
const HOLD_MS = 60_000;
const AGREEMENT_DEADLINE_MS = 5_000;
/** Some checks of the proxy: ms. */
const PROXY_MS = 3_000;
/** Should we end meanwhile, a steward tells the old master whom to follow, or a Sentinel does some 10 s later: ms. */
const HELD_MS = 30_000;

/**
 * The critical part of a switchover: stops writes, waits until the candidate has every byte, asks a Sentinel for the
 * failover, and demotes the old master in the moment of the promotion.
 *
 * Whatever happens here or to us: Redis ends the pause by itself, and from the moment the promoted replica leaves it the
 * old master refuses writes (min-replicas-to-write). Throws without having put anything back: see conclude-switchover.ts.
 */
export async function moveMaster(ctx: Context, move: Move): Promise<void> {
  const now = withoutOwnOperation(await look(ctx));
  assertUnmoved(ctx, now, move);
  const to = requireRedis(ctx, move.to);
  if (findNode(ctx.topology, move.from) !== null)
    await ctx.runtime.hold(move.from, ctx.clock.now() + HOLD_MS, "the master is being switched over");
  const at = dialAt(ctx.topology, now.master);
  const access = isGuest(now, now.master) ? ctx.access : accessAt(ctx.topology, now.master, ctx.access);
  const open = () => connect({ ...at, ...access, deadlineMs: COMMAND_DEADLINE_MS });
  const line = await open();
  try {
    if (isGuest(now, now.master)) await renewErrorBaseline(ctx, line);
    await suspendMinReplicas(ctx, to);
    await fenceAgainstDetachment(ctx, move.from, line);
    const isProxied = await proxyRuns(ctx);
    // A PING to its replicas that the promoted one never got would cost a full copy.
    if (isProxied) await change(ctx, move.from, PING_PERIOD, SUSPENDED_PING_PERIOD);
    const moving = { ...move, line, open, to, now, isProxied };
    const moveAndSee = async (ready: Context) => {
      const moved = await pauseAndMove(ready, moving);
      await ctx.runtime.store.write(SWITCHOVER, { ...(await ownSwitchover(ctx)), moved });
      await agreed(ready, move.from);
      if (moved.promoted === to.id) await untilFollowed(ready, to);
    };
    await withLines(ctx, toBeTold(ctx, now), moveAndSee, TELL_MS);
  } finally {
    line.close();
  }
}

/** The last look before writes are stopped: what was planned must still be so. */
function assertUnmoved(
  ctx: Context,
  now: Snapshot,
  { from, to }: Move,
): asserts now is Snapshot & { master: Address } {
  const doing = `switching over ${ctx.topology.name}`;
  if (masterName(now) !== from) {
    throw new VedetteError(`${doing}: the master was ${from} and is now ${masterName(now) ?? "nobody"}`);
  }
  const refusal = can(ctx.topology, now, { operation: "switchover", to, lastMoveAt: null });
  if (refusal !== null) throw new VedetteError(`${doing}: ${refusal.reason}`, { next: refusal.next });
}

function requireRedis(ctx: Context, id: NodeId): RedisNode {
  const node = requireNode(ctx.topology, id);
  if (node.kind === "redis") return node;
  throw new VedetteError(`switching over ${ctx.topology.name}: ${id} is a Sentinel`);
}

function toBeTold({ topology }: Context, { nodes, sentinels }: Snapshot): ClusterNode[] {
  const answering = [...sentinels.filter(({ up }) => up), ...nodes.filter(({ role }) => role === "replica")];
  return answering.flatMap(({ node }) => findNode(topology, node) ?? []);
}

interface Moving extends Omit<Move, "to"> {
  line: RedisConnection;
  /** Another one like `line`. */
  open: () => Promise<RedisConnection>;
  isProxied: boolean;
  to: RedisNode;
  now: Snapshot;
}

async function pauseAndMove(ctx: Context, moving: Moving): Promise<Moved> {
  const { line, open, to, now, from, pauseMs, isProxied } = moving;
  const begun = ctx.clock.monotonic();
  const since = () => Math.round((ctx.clock.monotonic() - begun) * 10) / 10;
  const [paused, replication, persistence] = await line.callAll([
    ["CLIENT", "PAUSE", String(pauseMs), "WRITE"],
    ["INFO", "replication"],
    ["INFO", "persistence"],
  ]);
  if (paused !== "OK") throw paused;
  const stopped = written(replication, persistence);
  await caughtUp(ctx, to, stopped.offset, pauseMs);
  const caughtUpMs = since();
  const sentinel = lastSentinel(now);
  await ctx.runtime.store.write(SWITCHOVER, { ...(await ownSwitchover(ctx)), asked: sentinel });
  const late = new AbortController();
  const pause = { from, pauseMs, endsAt: begun + pauseMs };
  const { assertInTime, over } = guardPause(ctx.clock, pause, () => fence(ctx, from), late.signal);
  let demotion = { at: since(), written: stopped };
  const demoteFor = async (chosen: RedisNode) => {
    const at = since();
    try {
      if (isProxied) {
        late.abort();
        await untilProxyMoved(ctx, line);
      }
      demotion = { written: await demote(line, chosen), at };
    } catch (error) {
      // A Sentinel was quicker: it tells the old master whom to follow, and ends its clients, us too (sentinelSendSlaveOf).
      if (!(error instanceof RedisError) || error.kind !== "closed") throw error;
      const anew = await open();
      demotion = { written: await demote(anew, chosen).finally(() => anew.close()), at };
    }
  };
  const planned = { alongside: demoteFor, assertInTime };
  try {
    const { promoted, epoch, askedAt, durationsMs } = await requestFailover(ctx, sentinel, now, planned);
    const lost = unwritten(stopped, demotion.written) ? 0 : null;
    return {
      promoted,
      epoch,
      askedAt,
      candidates: candidatesFor(from, now, now),
      pausedMs: demotion.at,
      offset: stopped.offset,
      demotedAt: demotion.written.offset,
      lost,
      durationsMs: { caughtUp: caughtUpMs, ...durationsMs },
    };
  } finally {
    late.abort();
    await over;
  }
}

/** Safe start's own fence, so that the steward lifts it should we be gone. */
async function fence(ctx: Context, from: string): Promise<void> {
  await change(ctx, from, "min-replicas-to-write", String(START_FENCE));
  ctx.report(`${from} refuses writes until the Sentinels have decided: the promotion is late`);
}

interface Written {
  offset: number;
  /** Changes of the data set since the last save. */
  changes: number | null;
}

function written(replication: unknown, persistence: unknown): Written {
  const { masterOffset } = replicationInfo(parseInfo(String(replication)));
  const { changesSinceSave } = persistenceInfo(parseInfo(String(persistence)));
  if (masterOffset === null) throw new VedetteError("reading the master's replication offset: it tells none");
  return { offset: masterOffset, changes: changesSinceSave };
}

/** The stream also carries PINGs: an offset that has grown is no write if no key has changed. */
function unwritten(before: Written, after: Written): boolean {
  return after.offset === before.offset || (before.changes !== null && after.changes === before.changes);
}

/** Waits until the candidate has processed every byte that the master had when writes stopped. */
async function caughtUp(ctx: Context, to: RedisNode, offset: number, pauseMs: number): Promise<void> {
  const deadlineMs = Math.floor(pauseMs * 0.4);
  const has = async (redis: RedisConnection) => {
    const info = String(await redis.callWithin(deadlineMs, "INFO", "replication"));
    const { replicaOffset, linkUp } = replicationInfo(parseInfo(info));
    return linkUp === true && replicaOffset !== null && replicaOffset >= offset;
  };
  const reached = await withNode(
    ctx,
    to,
    (redis) => until(() => has(redis), { deadlineMs, everyMs: 1, clock: ctx.clock }),
    deadlineMs,
  ).catch(() => null); // one that does not answer has not reached it, either
  if (reached !== null) return;
  throw new VedetteError(
    `waiting for ${to.id}: it did not reach the master's offset ${offset} within ${deadlineMs} ms`,
    {
      next: "vedette status shows how far each replica is behind; try again when it is quieter",
    },
  );
}

/** Clients ask the Sentinels in order: the one that is busy with the failover should be the last they meet. */
function lastSentinel({ sentinels }: Snapshot): NodeId {
  const last = sentinels.findLast((each) => each.up);
  if (last === undefined) throw new VedetteError("asking for a failover: no Sentinel answers");
  return last.node;
}

/** Its clients are sent away rather than left with a read-only node; those that were paused have written nothing. */
async function demote(line: RedisConnection, { host, port }: RedisNode): Promise<Written> {
  const [replication, persistence, followed] = await line.callAll([
    ["INFO", "replication"],
    ["INFO", "persistence"],
    ["REPLICAOF", host, String(port)],
    ["CLIENT", "KILL", "TYPE", "normal"],
    ["CLIENT", "UNPAUSE"],
  ]);
  if (followed instanceof Error) throw followed;
  return written(replication, persistence);
}

/**
 * The proxy leads clients to the old master until its next checks, and one that follows already would tell them READONLY, at which many
 * clients end: a write that is paused is refused all the same. So until then it stays what it is, writes wait (its fence would refuse
 * them, too), and whoever has come is sent away again and again: those that ask Sentinels find the new one at once.
 */
async function untilProxyMoved(ctx: Context, line: RedisConnection): Promise<void> {
  const { runId } = serverInfo(await askInfo(line, "server"));
  await line.call("CLIENT", "PAUSE", String(HELD_MS), "WRITE");
  await line.call("CONFIG", "SET", "min-replicas-to-write", "0"); // what it was has been noted with the fence
  const moved = async () => {
    await line.call("CLIENT", "KILL", "TYPE", "normal");
    const found = await behindProxy(ctx);
    return found !== null && found.runId !== runId;
  };
  await until(moved, { deadlineMs: PROXY_MS, everyMs: 50, clock: ctx.clock });
}

/** Until a majority names another master the old one could still be started as master, but for the hold. */
async function agreed(ctx: Context, from: string): Promise<void> {
  const moved = async () => ![null, undefined, from].includes((await glance(ctx, ctx.lines)).master?.node);
  const deadlineMs = AGREEMENT_DEADLINE_MS;
  if ((await until(moved, { deadlineMs, everyMs: 20, clock: ctx.clock })) !== null) return;
  throw new VedetteError(
    `waiting for the Sentinels: no majority names another master than ${from} after ${deadlineMs / 1000} s`,
  );
}

// `min-replicas-to-write` on the node that is about to be master. Its clients come within milliseconds of the promotion, the
// other replicas some milliseconds later: all writes between would be refused.

/** Suspends the rule. Restored with the switchover's other settings, whoever ends it. */
async function suspendMinReplicas(ctx: Context, { id, minReplicas }: RedisNode): Promise<void> {
  if (minReplicas.toWrite > 0) await change(ctx, id, "min-replicas-to-write", "0");
}

/**
 * Waits until the rule can be restored without a write being refused. No longer than it would have let writes pass after
 * the replicas were lost: what it promises holds all the time.
 */
async function untilFollowed(ctx: Context, { id, minReplicas }: RedisNode): Promise<void> {
  const { toWrite, maxLag } = minReplicas;
  if (toWrite === 0) return;
  const followed = async () => {
    const seen = (await glance(ctx, ctx.lines)).nodes.find(({ node }) => node === id);
    return (seen?.connectedReplicas ?? 0) >= toWrite;
  };
  await until(followed, { deadlineMs: maxLag * 1_000, everyMs: 20, clock: ctx.clock });
}
