import { until } from "../../../clock.ts";
import type { SentinelSeen, Snapshot } from "../../../cluster/snapshot.ts";
import { isFull } from "../../../cluster/trouble.ts";
import { explain, VedetteError } from "../../../errors.ts";
import { requireNode, withNode, connectNode, type Context } from "../../context.ts";
import { parseEvent } from "../../../redis/events.ts";
import { parseAddress, parseMaster } from "../../../redis/sentinel-replies.ts";
import type { ClusterNode, NodeId, RedisNode } from "../../../topology/model.ts";
import { RoleWatch, COMMAND_DEADLINE_MS, spread } from "./spread.ts";
import type { RedisConnection } from "../../../redis/client.ts";

/** The outcome of a hastened failover: times are ms since it was asked for. */
export interface Promotion {
  promoted: NodeId;
  epoch: number;
  /** When the Sentinel was asked: wall clock ms. */
  askedAt: number;
  durationsMs: { asked: number; promoted: number; spread: number };
}

/** The parts that a switchover adds to a failover. */
interface Planned {
  /** Throws when it is too late; nothing is waited for between it and the request. */
  assertInTime(): void;
  /** Done in the moment of the promotion, while others are told. */
  alongside(promoted: RedisNode): Promise<void>;
}

/** A promotion takes four of Sentinel's ticks, some 0.2 s; after this long it is left to Sentinel: ms. */
const PROMOTION_DEADLINE_MS = 3_000;

/** When a master ends all its clients may ask the Sentinels at once, and fill them for some milliseconds: ms. */
const CROWD_MS = 500;

/**
 * Asks one Sentinel for a failover, and, as soon as the replica it chose answers as master, carries that decision to
 * the other Sentinels and replicas.
 *
 * The decision is Sentinel's: its choice, its epoch. What is spread is the very hello message that it would send
 * itself 0.8 s later, after its next INFO poll (a literal 1000 ms in sentinelSendPeriodicCommands). Throws when the
 * Sentinel refuses, has seen more than in `now`, or nobody was promoted; then nothing was changed and Sentinel goes on at its own pace.
 */
export async function requestFailover(
  ctx: Context,
  sentinel: NodeId,
  now: Snapshot,
  planned?: Planned,
): Promise<Promotion> {
  const begun = ctx.clock.monotonic();
  const askedAt = ctx.clock.now();
  const since = () => Math.round(ctx.clock.monotonic() - begun);
  const leader = requireNode(ctx.topology, sentinel);
  const replicas = ctx.topology.redis.nodes.filter((node) =>
    now.nodes.some((seen) => seen.node === node.id && seen.state === "up" && seen.role === "replica"),
  );
  const news = await retryWhileFull(ctx, () => listenForEpoch(ctx, leader));
  try {
    const id = await retryWhileFull(ctx, () => askForFailover(ctx, leader, now, planned));
    const asked = since();
    const promoted = await whoeverIsPromoted(ctx, replicas);
    const promotedAt = since();
    const epoch = news.epoch();
    if (epoch === null) throw new VedetteError(`${sentinel} told no epoch for the failover that it began`);
    const others = replicas.filter((node) => node.id !== promoted.id);
    const telling = ctx.topology.failover.spread
      ? spread(ctx, { leader, id, epoch, promoted, others })
      : Promise.resolve();
    await Promise.all([planned?.alongside(promoted), telling]);
    const durationsMs = { asked, promoted: promotedAt, spread: since() };
    return { promoted: promoted.id, epoch, askedAt, durationsMs };
  } finally {
    news.close();
  }
}

/** Asks again for a while where a Sentinel turned us away before it heard the question. */
async function retryWhileFull<T>(ctx: Context, ask: () => Promise<T>): Promise<T> {
  let refusal: unknown = null;
  const attempt = async () => {
    try {
      return { answer: await ask() };
    } catch (error) {
      if (!isFull({ reason: explain(error) })) throw error;
      refusal = error;
      return null;
    }
  };
  const found = await until(attempt, { deadlineMs: CROWD_MS, everyMs: 10, clock: ctx.clock });
  if (found === null) throw refusal;
  return found.answer;
}

/** The leader's own epoch is in none of its replies before the switch; it tells it when the failover begins. */
async function listenForEpoch(ctx: Context, leader: ClusterNode) {
  const redis = await connectNode(ctx, leader, COMMAND_DEADLINE_MS);
  let epoch: number | null = null;
  try {
    await redis.subscribe("+new-epoch", (message, channel) => {
      const event = parseEvent(channel, message);
      if (event.kind === "epoch") epoch = event.epoch;
    });
  } catch (error) {
    redis.close();
    throw error;
  }
  return { epoch: () => epoch, close: () => redis.close() };
}

/** The leader's run id, once it has accepted. */
async function askForFailover(
  ctx: Context,
  leader: ClusterNode,
  now: Snapshot,
  planned?: Planned,
): Promise<string> {
  const { name } = ctx.topology;
  const before = now.sentinels.find(({ node }) => node === leader.id);
  const ask = async (redis: RedisConnection) => {
    const replies = await redis.callAll([
      ["SENTINEL", "MYID"],
      ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name],
      ["SENTINEL", "MASTER", name],
    ]);
    for (const reply of replies) if (reply instanceof Error) throw reply;
    const [id, address, master] = replies;
    const change = changeSince(before, address, master);
    if (change !== null)
      throw new VedetteError(`asking ${leader.id} for a failover: ${change} by now`, {
        next: "vedette status",
      });
    planned?.assertInTime();
    await redis.call("SENTINEL", "FAILOVER", name);
    return String(id);
  };
  return withNode(ctx, leader, ask, COMMAND_DEADLINE_MS);
}

/**
 * The request names no server and waits for no vote. Whoever was held up since he looked would have a successor replaced that is well, or
 * begin a failover beside one that another Sentinel leads.
 */
function changeSince(before: SentinelSeen | undefined, address: unknown, master: unknown): string | null {
  const named = parseAddress(address);
  if (named?.host !== before?.master?.host || named?.port !== before?.master?.port)
    return "it names another master";
  const isNewlyDown = parseMaster(master)?.flags.includes("s_down") && !before?.flags.includes("s_down");
  return isNewlyDown ? "it takes the master for down itself" : null;
}

/** Watches the replicas' own roles: Sentinel would notice only at its next poll. */
async function whoeverIsPromoted(ctx: Context, replicas: readonly RedisNode[]): Promise<RedisNode> {
  const watches = replicas.map((node) => new RoleWatch(ctx, node));
  try {
    const found = await until(
      async () => {
        const masters = await Promise.all(watches.map((watch) => watch.isMaster()));
        return replicas.find((_, i) => masters[i]) ?? null;
      },
      { deadlineMs: PROMOTION_DEADLINE_MS, everyMs: 5, clock: ctx.clock },
    );
    if (found !== null) return found;
    throw new VedetteError(`waiting for a promotion: nobody is master after ${PROMOTION_DEADLINE_MS} ms`);
  } finally {
    for (const watch of watches) watch.close();
  }
}
