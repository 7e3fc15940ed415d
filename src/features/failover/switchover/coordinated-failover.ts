import { pollUntil } from "../../../base/clock.ts";
import { VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { findNodeByAddress, type RedisNode } from "../../../config/topology.ts";
import {
  FAILOVER_COMMAND_TIMEOUT_MS,
  publishPromotion,
  sendBestEffort,
} from "../promotion/propagate-failover.ts";
import {
  propagatePromotion,
  startSentinelFailover,
  type PromotedFailover,
} from "../promotion/request-failover.ts";
import { connectNode, queryNode, requireNode, type Context } from "../../../engine/context.ts";
import {
  getClientsInfo,
  getReplicationInfo,
  getStatsInfo,
  parseInfo,
  type ReplicationInfo,
} from "../../../redis/info.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import { listPromotionCandidates } from "../../../engine/promotion-choice.ts";
import type { CoordinationIdentities } from "./coordination-check.ts";
import type { MoveMasterState } from "./paused-failover.ts";
import { recordRequestedSentinel, recordSwitchoverSetting, SWITCHOVER_FENCE } from "./switchover-record.ts";
import type { MasterMoveMeasurements } from "../../../state/switchover-record.ts";

/** How long the leader may take to win the election and pause the master. It needs about three ticks (0.2 s). */
const ELECTION_TIMEOUT_MS = 5_000;

/**
 * Moves the master role with `SENTINEL FAILOVER … COORDINATED` (Valkey 9).
 *
 * The Sentinels elect a leader while clients still write. The leader then sends `CLIENT PAUSE` and
 * `FAILOVER TO` to the master, which becomes a replica once the candidate has acknowledged all writes, and
 * only then promotes it. Vedette shortens the two waits in that sequence, of up to a second each: for the
 * candidate's acknowledgment, and for the leader's next poll. If this process dies, the failover continues at
 * Sentinel's pace and still loses no writes.
 *
 * @throws {VedetteError} if the leader is not elected, or the roles are not swapped within `pauseMs`; see
 *   `concludeSwitchover`
 */
export async function runCoordinatedFailover(
  ctx: Context,
  state: MoveMasterState,
  coordination: CoordinationIdentities,
): Promise<MasterMoveMeasurements> {
  const { from, leader, snapshot } = state;
  // From the request on, writes may be paused, so nothing may wait for the store.
  const minReplicas = await recordSwitchoverSetting(ctx, from, "min-replicas-to-write", [SWITCHOVER_FENCE]);
  await recordRequestedSentinel(ctx, leader, true);
  const accepted = await startSentinelFailover(ctx, leader, snapshot, { isCoordinated: true });
  try {
    const { demoted, pausedAt, caughtUpAt } = await waitForRoleSwap(ctx, state, minReplicas);
    const promotedAt = ctx.clock.monotonic();
    const { promoted, promotionOffset, hasAppliedAll } = await confirmPromotion(ctx, from, demoted);
    const epoch = accepted.epochListener.epoch();
    if (epoch === null) throw new VedetteError(`${leader} started a failover but did not publish its epoch`);
    const failover = { ...accepted, promoted, epoch, promotedAfterMs: accepted.getElapsedMs() };
    await redirectClients(ctx, state, coordination, failover);
    const resumedAt = ctx.clock.monotonic();
    await queryWithReconnect(ctx, from, "CONFIG", "REWRITE");
    const demotionOffset = demoted.previousHistoryEnd;
    const getDurationMs = (start: number, end: number) => Math.round((end - start) * 10) / 10;
    return {
      promoted: promoted.id,
      epoch,
      coordinated: true,
      requestedAt: Math.round(ctx.clock.now() - (resumedAt - caughtUpAt)),
      candidates: listPromotionCandidates(from, snapshot, snapshot),
      pausedMs: getDurationMs(pausedAt, resumedAt),
      offset: promotionOffset,
      demotionOffset,
      lost: hasAppliedAll && demotionOffset === promotionOffset ? 0 : null,
      durationsMs: {
        caughtUp: getDurationMs(pausedAt, caughtUpAt),
        requested: 0,
        promoted: getDurationMs(caughtUpAt, promotedAt),
        propagated: getDurationMs(caughtUpAt, resumedAt),
      },
    };
  } finally {
    accepted.epochListener.close();
  }
}

/** A completed `FAILOVER` command. Times are monotonic ms. */
interface RoleSwap {
  /** The old master's state as a replica. */
  demoted: ReplicationInfo;
  /** The last time at which the old master was known to accept writes. */
  pausedAt: number;
  caughtUpAt: number;
}

/** Polls the old master until it is a replica, and prompts the candidate's acknowledgment while it waits for one. */
async function waitForRoleSwap(ctx: Context, state: MoveMasterState, minReplicas: string): Promise<RoleSwap> {
  const { clock } = ctx;
  const { from, leader, pauseMs, to } = state;
  let pausedAt = clock.monotonic();
  let caughtUpAt: number | null = null;
  const isMasterPaused = async () => {
    const polledAt = clock.monotonic();
    const info = parseInfo(String(await queryWithReconnect(ctx, from, "INFO", "replication", "clients")));
    // Check the pause, because it starts even if the master rejects `FAILOVER`.
    if (getClientsInfo(info).isPaused === true || getReplicationInfo(info).role !== "master") return true;
    pausedAt = polledAt;
    return false;
  };
  // `REPLCONF GETACK` has no reply, so it needs a connection of its own.
  const candidate = await connectNode(ctx, to, FAILOVER_COMMAND_TIMEOUT_MS).catch(() => null);
  const getRoleSwap = async () => {
    // A replica acknowledges once per second, and the master's own requests are suspended during a pause.
    candidate?.call("REPLCONF", "GETACK", "*").catch(() => {});
    const demoted = await queryReplication(ctx, from);
    if (demoted.role !== "replica") return null;
    caughtUpAt ??= clock.monotonic();
    return demoted.failoverState === "no-failover" ? { demoted, pausedAt, caughtUpAt } : null;
  };
  try {
    if ((await pollUntil(isMasterPaused, { timeoutMs: ELECTION_TIMEOUT_MS, intervalMs: 1, clock })) === null)
      throw new VedetteError(
        `waiting for the coordinated failover: ${leader} did not start it on ${from} within ${ELECTION_TIMEOUT_MS / 1000} s`,
        { code: "TIMEOUT", next: advise`run ${vedette`logs ${leader}`} to see why` },
      );
    const swap = await pollUntil(getRoleSwap, { timeoutMs: pauseMs, intervalMs: 1, clock });
    if (swap !== null) return swap;
    await abortRoleSwap(state, minReplicas);
    throw new VedetteError(
      `waiting for ${to.id} to catch up: the replica did not take over from ${from} within ${pauseMs} ms`,
      {
        code: "TIMEOUT",
        next: advise`run ${vedette`status`} to check the replication lag, and retry when the write load is lower`,
      },
    );
  } finally {
    candidate?.close();
  }
}

/**
 * Cancels the master's `FAILOVER`, which would otherwise pause writes for Sentinel's whole `failover-timeout`.
 *
 * If the master has already asked the candidate to take over, the candidate may still do so. The master is
 * therefore fenced first, and accepts writes again only if it had not asked.
 *
 * @param minReplicas the master's original `min-replicas-to-write`
 */
async function abortRoleSwap({ connection }: MoveMasterState, minReplicas: string): Promise<void> {
  await connection.call("CONFIG", "SET", "min-replicas-to-write", SWITCHOVER_FENCE);
  const replies = await connection.callPipelined([
    ["MULTI"],
    ["INFO", "replication"],
    ["FAILOVER", "ABORT"],
    ["EXEC"],
  ]);
  const results = replies.at(-1);
  const before = getReplicationInfo(parseInfo(Array.isArray(results) ? String(results[0]) : ""));
  if (before.role !== "master") return;
  await connection.call("CONFIG", "SET", "min-replicas-to-write", minReplicas);
  await connection.call("CLIENT", "UNPAUSE");
}

/**
 * Returns the node that the old master now replicates from, the offset at which that node became master, and whether it
 * has applied every command up to that offset.
 */
async function confirmPromotion(
  ctx: Context,
  from: string,
  { masterHost, masterPort }: ReplicationInfo,
): Promise<{ promoted: RedisNode; promotionOffset: number; hasAppliedAll: boolean }> {
  const node = findNodeByAddress(ctx.topology, masterHost ?? "", masterPort ?? 0);
  if (node?.kind === "redis") {
    const info = parseInfo(String(await queryWithReconnect(ctx, node.id, "INFO", "replication", "stats")));
    const { role, previousHistoryEnd } = getReplicationInfo(info);
    const hasAppliedAll = getStatsInfo(info).rejectedCommands === 0;
    if (role === "master" && previousHistoryEnd !== null)
      return { promoted: node, promotionOffset: previousHistoryEnd, hasAppliedAll };
  }
  throw new VedetteError(
    `confirming the promotion: ${from} replicates from ${masterHost}:${masterPort}, which is not a promoted node of this cluster`,
  );
}

/**
 * Does what the leader would do at its next poll: saves the new master's role, announces it, and
 * disconnects the old master's clients. Until then, the old master answers writes with `READONLY`.
 *
 * The leader is notified too, through its peer's hello message. It then skips its own cleanup, which would
 * disconnect clients that already write to the new master.
 */
async function redirectClients(
  ctx: Context,
  { from }: MoveMasterState,
  { leaderClientName, peer }: CoordinationIdentities,
  failover: PromotedFailover,
): Promise<void> {
  // A leader that has lost its connection to the old master crashes when it sees the promotion. This affects
  // Valkey 9.0 and 9.1.0 (valkey-io/valkey#4066).
  const disconnectClients = ["CLIENT", "KILL", "TYPE", "normal", "NOT-NAME", leaderClientName] as const;
  const sender = { node: requireNode(ctx.topology, peer.node), id: peer.id };
  // Send everything at once, so that the death of this process cannot notify the leader but skip the cleanup.
  await Promise.all([
    sendBestEffort(ctx, failover.promoted, [["CONFIG", "REWRITE"]]),
    propagatePromotion(ctx, failover),
    publishPromotion(ctx, failover.leader, sender, failover),
    sendBestEffort(ctx, requireNode(ctx.topology, from), [disconnectClients, ["CLIENT", "UNPAUSE"]]),
  ]);
  // Some clients reconnect to the address that they know before the announcement reaches them.
  await queryWithReconnect(ctx, from, ...disconnectClients);
}

async function queryReplication(ctx: Context, node: string): Promise<ReplicationInfo> {
  return getReplicationInfo(parseInfo(String(await queryWithReconnect(ctx, node, "INFO", "replication"))));
}

/**
 * Sends a command, and repeats it once if the connection was closed. If the leader's poll happens to see the
 * promotion first, the leader disconnects all clients of both nodes (`sentinelKillClients`).
 */
async function queryWithReconnect(
  ctx: Context,
  node: string,
  ...command: [string, ...string[]]
): Promise<unknown> {
  try {
    return await queryNode(ctx, node, ...command);
  } catch (error) {
    if (!(error instanceof RedisError) || error.kind !== "closed") throw error;
    return queryNode(ctx, node, ...command);
  }
}
