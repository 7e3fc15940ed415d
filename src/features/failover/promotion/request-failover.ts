import { stretchTimeout } from "../../../base/cpu-starvation.ts";
import { pollUntil } from "../../../base/clock.ts";
import type { SentinelStatus, Snapshot } from "../../../cluster/snapshot.ts";
import { VedetteError, findErrorInChain } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import {
  requireNode,
  withNodeConnection,
  connectNode,
  type ObservingContext,
} from "../../../engine/context.ts";
import { parseSentinelEvent } from "../../../redis/sentinel-events.ts";
import { parseMasterAddress, parseSentinelMaster } from "../../../redis/sentinel-replies.ts";
import type { ClusterNode, NodeId, RedisNode } from "../../../config/topology.ts";
import { RolePoller, FAILOVER_COMMAND_TIMEOUT_MS, propagateFailover } from "./propagate-failover.ts";
import type { RedisConnection } from "../../../redis/connection.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import type { RequestedFailoverResult } from "../../../state/switchover-record.ts";

/** A failover that a Sentinel has accepted. The caller must close `epochListener`. */
export interface AcceptedFailover {
  leader: ClusterNode;
  leaderRunId: string;
  /** The replicas that the Sentinel may promote. */
  replicas: RedisNode[];
  epochListener: { epoch(): number | null; close(): void };
  /** The time of the failover request (Unix time in ms). */
  requestedAt: number;
  requestedAfterMs: number;
  /** Returns the time since the failover request, in ms. */
  getElapsedMs(): number;
}

/** A failover in which a replica has become master. The other nodes may not know that yet. */
export interface PromotedFailover extends AcceptedFailover {
  promoted: RedisNode;
  epoch: number;
  promotedAfterMs: number;
}

/**
 * How long to wait for a promotion before leaving the failover to Sentinel. It normally takes four Sentinel
 * ticks, about 0.2 s.
 */
const PROMOTION_TIMEOUT_MS = 3_000;

/**
 * How long to retry a Sentinel that is at its client limit. When a master exits, all its clients may query
 * the Sentinels at once and fill their connection slots for a few milliseconds.
 */
const MAX_CLIENTS_RETRY_MS = 500;

/**
 * Requests a failover from one Sentinel. As soon as the chosen replica reports the master role, propagates
 * that decision to the other Sentinels and replicas.
 *
 * Sentinel chooses the replica and the epoch. The propagated message is the same hello that it would send 0.8
 * s later, after its next `INFO` poll (a literal 1000 ms in `sentinelSendPeriodicCommands`).
 * @throws if the Sentinel refuses, its view has changed since `snapshot`, or no replica was promoted; nothing
 *   is propagated in that case, and Sentinel continues at its own pace
 */
export async function requestFailover(
  ctx: ObservingContext,
  sentinel: NodeId,
  snapshot: Snapshot,
): Promise<RequestedFailoverResult> {
  const accepted = await startSentinelFailover(ctx, sentinel, snapshot);
  try {
    const failover = await waitForPromotion(ctx, accepted);
    await propagatePromotion(ctx, failover);
    return summarizeFailover(failover);
  } finally {
    accepted.epochListener.close();
  }
}

interface FailoverRequestOptions {
  /** Throws if it is too late for the request. It is called immediately before the request, with no wait in between. */
  assertInTime?: () => void;
  /** Adds the `COORDINATED` option of Valkey 9. */
  isCoordinated?: boolean;
}

/**
 * Sends `SENTINEL FAILOVER` to one Sentinel.
 *
 * @throws if the Sentinel refuses, or its view has changed since `snapshot`
 */
export async function startSentinelFailover(
  ctx: ObservingContext,
  sentinel: NodeId,
  snapshot: Snapshot,
  options: FailoverRequestOptions = {},
): Promise<AcceptedFailover> {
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
    const leaderRunId = await retryWhileFull(ctx, () => sendFailoverCommand(ctx, leader, snapshot, options));
    const requestedAfterMs = getElapsedMs();
    return { leader, leaderRunId, replicas, epochListener, requestedAt, requestedAfterMs, getElapsedMs };
  } catch (error) {
    epochListener.close();
    throw error;
  }
}

/**
 * Waits until a replica reports the master role.
 *
 * @throws {VedetteError} if none does in time, or the Sentinel has not published the failover's epoch
 */
export async function waitForPromotion(
  ctx: ObservingContext,
  failover: AcceptedFailover,
): Promise<PromotedFailover> {
  const promoted = await waitForPromotedReplica(ctx, failover.replicas);
  const promotedAfterMs = failover.getElapsedMs();
  const epoch = failover.epochListener.epoch();
  if (epoch === null)
    throw new VedetteError(`${failover.leader.id} started a failover but did not publish its epoch`);
  return { ...failover, promoted, epoch, promotedAfterMs };
}

/** Propagates a promotion to the other Sentinels and replicas, unless `failover.propagate` is off. */
export async function propagatePromotion(ctx: ObservingContext, failover: PromotedFailover): Promise<void> {
  if (!ctx.topology.failover.propagate) return;
  const { leader, leaderRunId, epoch, promoted, replicas } = failover;
  const otherReplicas = replicas.filter((node) => node.id !== promoted.id);
  await propagateFailover(ctx, { leader, leaderRunId, epoch, promoted, otherReplicas });
}

/** Returns the result of a failover whose propagation has just finished. */
export function summarizeFailover(failover: PromotedFailover): RequestedFailoverResult {
  const { promoted, epoch, requestedAt, requestedAfterMs, promotedAfterMs } = failover;
  const durationsMs = {
    requested: requestedAfterMs,
    promoted: promotedAfterMs,
    propagated: failover.getElapsedMs(),
  };
  return { promoted: promoted.id, epoch, requestedAt, durationsMs };
}

/**
 * Retries a query for a short time while the Sentinel rejects connections because of its client limit. Such a
 * query was never received, so it is safe to repeat.
 */
async function retryWhileFull<T>(ctx: ObservingContext, query: () => Promise<T>): Promise<T> {
  let refusal: unknown = null;
  const attempt = async () => {
    try {
      return { answer: await query() };
    } catch (error) {
      if (findErrorInChain(error, RedisError)?.detail !== "max-clients") throw error;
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

/**
 * Subscribes to `+new-epoch` on the leader. No reply contains the failover's epoch before the switch, but the
 * leader publishes it when the failover starts.
 */
async function listenForEpoch(ctx: ObservingContext, leader: ClusterNode) {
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

/**
 * Sends `SENTINEL FAILOVER` after checking that the leader's view is unchanged, and returns the leader's run
 * ID.
 */
async function sendFailoverCommand(
  ctx: ObservingContext,
  leader: ClusterNode,
  snapshot: Snapshot,
  { assertInTime, isCoordinated = false }: FailoverRequestOptions,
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
      throw new VedetteError(`requesting a failover from ${leader.id}: ${change}`, {
        next: advise`run ${vedette`status`}`,
      });
    assertInTime?.();
    // The request cannot be withdrawn, so waiting longer for its reply is harmless.
    const timeoutMs = stretchTimeout(FAILOVER_COMMAND_TIMEOUT_MS);
    await redis.callWithTimeout(
      timeoutMs,
      "SENTINEL",
      "FAILOVER",
      name,
      ...(isCoordinated ? ["COORDINATED"] : []),
    );
    return String(id);
  };
  return withNodeConnection(ctx, leader, checkAndSend, FAILOVER_COMMAND_TIMEOUT_MS);
}

/**
 * Describes how a Sentinel's view of the master has changed since it was observed, or returns null if it has
 * not.
 *
 * `SENTINEL FAILOVER` names no server and needs no vote. A delayed caller could therefore replace a healthy
 * new master, or start a failover alongside one that another Sentinel leads.
 */
function describeViewChange(
  before: SentinelStatus | undefined,
  address: unknown,
  master: unknown,
): string | null {
  const reportedMaster = parseMasterAddress(address);
  if (reportedMaster?.host !== before?.master?.host || reportedMaster?.port !== before?.master?.port)
    return "the Sentinel now reports a different master";
  const isNewlyDown =
    parseSentinelMaster(master)?.flags.includes("s_down") && !before?.flags.includes("s_down");
  return isNewlyDown ? "the Sentinel has already marked the master as down (s_down)" : null;
}

/**
 * Returns the first replica that reports the master role. Polls the replicas directly, because Sentinel would
 * notice only at its next poll.
 */
async function waitForPromotedReplica(
  ctx: ObservingContext,
  replicas: readonly RedisNode[],
): Promise<RedisNode> {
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
    throw new VedetteError(
      `waiting for a promotion: no replica became master within ${PROMOTION_TIMEOUT_MS} ms`,
      { code: "TIMEOUT" },
    );
  } finally {
    for (const watch of watches) watch.close();
  }
}
