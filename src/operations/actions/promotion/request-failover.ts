import { pollUntil } from "../../../clock.ts";
import type { SentinelStatus, Snapshot } from "../../../cluster/snapshot.ts";
import { isAtMaxClients } from "../../../cluster/trouble.ts";
import { describeError, VedetteError } from "../../../errors.ts";
import { requireNode, withNode, connectNode, type Context } from "../../context.ts";
import { parseSentinelEvent } from "../../../redis/events.ts";
import { parseMasterAddress, parseSentinelMaster } from "../../../redis/sentinel-replies.ts";
import type { ClusterNode, NodeId, RedisNode } from "../../../topology/model.ts";
import { RolePoller, FAILOVER_COMMAND_TIMEOUT_MS, propagateFailover } from "./spread.ts";
import type { RedisConnection } from "../../../redis/client.ts";

/** The outcome of a hastened failover: times are ms since it was asked for. */
export interface PromotionResult {
  promoted: NodeId;
  epoch: number;
  /** When the Sentinel was asked: wall clock ms. */
  askedAt: number;
  durationsMs: { asked: number; promoted: number; spread: number };
}

/** The parts that a switchover adds to a failover. */
interface SwitchoverHooks {
  /** Throws when it is too late; nothing is waited for between it and the request. */
  assertInTime(): void;
  /** Done in the moment of the promotion, while others are told. */
  onPromoted(promoted: RedisNode): Promise<void>;
}

/** A promotion takes four of Sentinel's ticks, some 0.2 s; after this long it is left to Sentinel: ms. */
const PROMOTION_TIMEOUT_MS = 3_000;

/** When a master ends all its clients may ask the Sentinels at once, and fill them for some milliseconds: ms. */
const MAX_CLIENTS_RETRY_MS = 500;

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
  snapshot: Snapshot,
  hooks?: SwitchoverHooks,
): Promise<PromotionResult> {
  const startedAt = ctx.clock.monotonic();
  const requestedAt = ctx.clock.now();
  const getElapsedMs = () => Math.round(ctx.clock.monotonic() - startedAt);
  const leader = requireNode(ctx.topology, sentinel);
  const replicas = ctx.topology.redis.nodes.filter((node) =>
    snapshot.nodes.some(
      (status) => status.node === node.id && status.state === "up" && status.role === "replica",
    ),
  );
  const epochListener = await retryWhileFull(ctx, () => listenForEpoch(ctx, leader));
  try {
    const id = await retryWhileFull(ctx, () => sendFailoverCommand(ctx, leader, snapshot, hooks));
    const requestedAfterMs = getElapsedMs();
    const promoted = await waitForPromotedReplica(ctx, replicas);
    const promotedAfterMs = getElapsedMs();
    const epoch = epochListener.epoch();
    if (epoch === null) throw new VedetteError(`${sentinel} told no epoch for the failover that it began`);
    const others = replicas.filter((node) => node.id !== promoted.id);
    const propagation = ctx.topology.failover.spread
      ? propagateFailover(ctx, { leader, leaderRunId: id, epoch, promoted, otherReplicas: others })
      : Promise.resolve();
    await Promise.all([hooks?.onPromoted(promoted), propagation]);
    const durationsMs = { asked: requestedAfterMs, promoted: promotedAfterMs, spread: getElapsedMs() };
    return { promoted: promoted.id, epoch, askedAt: requestedAt, durationsMs };
  } finally {
    epochListener.close();
  }
}

/** Asks again for a while where a Sentinel turned us away before it heard the question. */
async function retryWhileFull<T>(ctx: Context, query: () => Promise<T>): Promise<T> {
  let refusal: unknown = null;
  const attempt = async () => {
    try {
      return { answer: await query() };
    } catch (error) {
      if (!isAtMaxClients({ reason: describeError(error) })) throw error;
      refusal = error;
      return null;
    }
  };
  const result = await pollUntil(attempt, {
    timeoutMs: MAX_CLIENTS_RETRY_MS,
    intervalMs: 10,
    clock: ctx.clock,
  });
  if (result === null) throw refusal;
  return result.answer;
}

/** The leader's own epoch is in none of its replies before the switch; it tells it when the failover begins. */
async function listenForEpoch(ctx: Context, leader: ClusterNode) {
  const redis = await connectNode(ctx, leader, FAILOVER_COMMAND_TIMEOUT_MS);
  let epoch: number | null = null;
  try {
    await redis.subscribe("+new-epoch", (message, channel) => {
      const event = parseSentinelEvent(channel, message);
      if (event.kind === "epoch") epoch = event.epoch;
    });
  } catch (error) {
    redis.close();
    throw error;
  }
  return { epoch: () => epoch, close: () => redis.close() };
}

/** The leader's run id, once it has accepted. */
async function sendFailoverCommand(
  ctx: Context,
  leader: ClusterNode,
  snapshot: Snapshot,
  hooks?: SwitchoverHooks,
): Promise<string> {
  const { name } = ctx.topology;
  const before = snapshot.sentinels.find(({ node }) => node === leader.id);
  const checkAndSend = async (redis: RedisConnection) => {
    const replies = await redis.callPipelined([
      ["SENTINEL", "MYID"],
      ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name],
      ["SENTINEL", "MASTER", name],
    ]);
    for (const reply of replies) if (reply instanceof Error) throw reply;
    const [id, address, master] = replies;
    const change = describeViewChange(before, address, master);
    if (change !== null)
      throw new VedetteError(`asking ${leader.id} for a failover: ${change} by now`, {
        next: "vedette status",
      });
    hooks?.assertInTime();
    await redis.call("SENTINEL", "FAILOVER", name);
    return String(id);
  };
  return withNode(ctx, leader, checkAndSend, FAILOVER_COMMAND_TIMEOUT_MS);
}

/**
 * The request names no server and waits for no vote. Whoever was held up since he looked would have a successor replaced that is well, or
 * begin a failover beside one that another Sentinel leads.
 */
function describeViewChange(
  before: SentinelStatus | undefined,
  address: unknown,
  master: unknown,
): string | null {
  const reportedMaster = parseMasterAddress(address);
  if (reportedMaster?.host !== before?.master?.host || reportedMaster?.port !== before?.master?.port)
    return "it names another master";
  const isNewlyDown =
    parseSentinelMaster(master)?.flags.includes("s_down") && !before?.flags.includes("s_down");
  return isNewlyDown ? "it takes the master for down itself" : null;
}

/** Watches the replicas' own roles: Sentinel would notice only at its next poll. */
async function waitForPromotedReplica(ctx: Context, replicas: readonly RedisNode[]): Promise<RedisNode> {
  const watches = replicas.map((node) => new RolePoller(ctx, node));
  try {
    const found = await pollUntil(
      async () => {
        const masters = await Promise.all(watches.map((watch) => watch.isMaster()));
        return replicas.find((_, i) => masters[i]) ?? null;
      },
      { timeoutMs: PROMOTION_TIMEOUT_MS, intervalMs: 5, clock: ctx.clock },
    );
    if (found !== null) return found;
    throw new VedetteError(`waiting for a promotion: nobody is master after ${PROMOTION_TIMEOUT_MS} ms`);
  } finally {
    for (const watch of watches) watch.close();
  }
}
