import { pollUntil } from "../../../base/clock.ts";
import type { Address, Snapshot } from "../../../cluster/snapshot.ts";
import { VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { queryInfo, type RedisConnection } from "../../../redis/connection.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import {
  parseInfo,
  getPersistenceInfo,
  getReplicationInfo,
  getServerInfo,
  getStatsInfo,
} from "../../../redis/info.ts";
import type { NodeId, RedisNode } from "../../../config/topology.ts";
import { listPromotionCandidates } from "../../../engine/promotion-choice.ts";
import { queryNode, withNodeConnection, type Context } from "../../../engine/context.ts";
import { identifyProxyBackend } from "../../../engine/proxy-probe.ts";
import {
  propagatePromotion,
  startSentinelFailover,
  summarizeFailover,
  waitForPromotion,
  type AcceptedFailover,
  type PromotedFailover,
} from "../promotion/request-failover.ts";
import { fenceBeforeWritePauseEnds, fenceOnReplicaDisconnect } from "./switchover-settings.ts";
import {
  recordRequestedSentinel,
  resolveSwitchoverServerAddress,
  SWITCHOVER_FENCE,
} from "./switchover-record.ts";
import type { MasterMoveMeasurements } from "../../../state/switchover-record.ts";
import type { StepOf } from "../../../engine/steps.ts";
import { isBeingFailedOver } from "../../../cluster/cluster-view.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import { refuseDivergedReplica } from "../../../cluster/failover/divergence.ts";

/**
 * How long to wait for the proxy to switch to the new master. It covers several of the proxy's health checks.
 */
const PROXY_SWITCH_TIMEOUT_MS = 3_000;
/**
 * The duration of the write pause while the proxy switches. If this process exits meanwhile, the supervisor
 * demotes the old master, or a Sentinel does about 10 s later.
 */
const PROXY_WRITE_PAUSE_MS = 30_000;
/** The timeout of a command during that pause. The fence is lifted, so all of them together must end within the pause. */
const PROXY_PAUSE_COMMAND_TIMEOUT_MS = 5_000;

/** The inputs of either method of moving the master role. */
export interface MoveMasterState extends Omit<StepOf<"move-master">, "to"> {
  /** The Sentinel that receives the failover request. */
  leader: NodeId;
  /** A connection to the old master. */
  connection: RedisConnection;
  /** Opens another connection to the old master. */
  connectToMaster: () => Promise<RedisConnection>;
  /** The write addresses of the running proxies. */
  proxies: Address[];
  to: RedisNode;
  snapshot: Snapshot;
}

/**
 * Takes the switchover through its phases: paused, caught up, requested, promoted and demoted. Clients cannot
 * write from the first phase until the last, so every wait added here extends the outage. The phases therefore use only
 * the connections to the servers, and neither the store nor the runtime, unless writes may be lost.
 *
 * If this process dies, Redis ends the pause by itself, and the old master rejects writes once the promoted
 * replica disconnects (`fenceOnReplicaDisconnect`).
 *
 * No phase checks the operation's abort signal: an interrupt takes effect only before the step starts. If a
 * phase throws or this process dies, `concludeSwitchover` rolls the switchover back or finishes it, depending
 * on what the Sentinels have decided.
 */
export async function runPausedFailover(
  ctx: Context,
  state: MoveMasterState,
): Promise<MasterMoveMeasurements> {
  await recordRequestedSentinel(ctx, state.leader, false);
  // Fence last. If a host fails, a write to the store blocks, and the fence would reject writes in the meantime.
  await fenceOnReplicaDisconnect(ctx, state.from, state.connection);
  const pause = await enterPaused(ctx, state);
  const caughtUpMs = await enterCaughtUp(ctx, state, pause);
  const request = await enterRequested(ctx, state, pause);
  try {
    const failover = await enterPromoted(ctx, request);
    const demotion = await enterDemoted(ctx, state, pause, request, failover);
    const { durationsMs, ...result } = summarizeFailover(failover);
    return {
      ...result,
      coordinated: false,
      candidates: listPromotionCandidates(state.from, state.snapshot, state.snapshot),
      pausedMs: demotion.pausedMs,
      offset: pause.position.offset,
      demotionOffset: demotion.position.offset,
      // Only the candidate is known to have caught up. If it fails, Sentinel promotes another replica.
      lost:
        result.promoted === state.to.id && hasNoWritesBetween(pause.position, demotion.position) ? 0 : null,
      durationsMs: { caughtUp: caughtUpMs, ...durationsMs },
    };
  } finally {
    await request.close();
  }
}

interface WritePause {
  /** The old master's position when the pause began. */
  position: WritePosition;
  /** The earliest time at which Redis ends the pause (monotonic ms). */
  endsAt: number;
  /** Returns the time since the pause was requested, in ms. */
  getElapsedMs(): number;
}

/**
 * Phase 1, paused: the old master executes no writes for `pauseMs`, and its final replication offset is
 * known. It still serves reads.
 *
 * On failure, no failover has been requested, so the switchover is rolled back. If this process dies, Redis
 * ends the pause by itself and executes the waiting writes.
 */
async function enterPaused(
  { clock }: Context,
  { connection, pauseMs }: MoveMasterState,
): Promise<WritePause> {
  const startedAt = clock.monotonic();
  const [paused, replication, persistence] = await connection.callPipelined([
    ["CLIENT", "PAUSE", String(pauseMs), "WRITE"],
    ["INFO", "replication"],
    ["INFO", "persistence"],
  ]);
  if (paused !== "OK") throw paused;
  return {
    position: parseWritePosition(replication, persistence),
    endsAt: startedAt + pauseMs,
    getElapsedMs: () => Math.round((clock.monotonic() - startedAt) * 10) / 10,
  };
}

/**
 * Phase 2, caught up: the candidate has every write that the old master acknowledged.
 *
 * Fails if the candidate is unreachable, has rejected a command, or is still behind after 40% of the pause. A failure or
 * the death of this process has the same effect as in phase 1.
 *
 * @returns the time since the pause began, in ms
 */
async function enterCaughtUp(
  ctx: Context,
  { to, pauseMs }: MoveMasterState,
  pause: WritePause,
): Promise<number> {
  const { offset } = pause.position;
  const timeoutMs = Math.floor(pauseMs * 0.4);
  let rejectedCount = 0;
  const hasCaughtUp = async (redis: RedisConnection) => {
    const info = parseInfo(String(await redis.callWithTimeout(timeoutMs, "INFO", "replication", "stats")));
    const { replicaOffset, linkUp } = getReplicationInfo(info);
    rejectedCount = getStatsInfo(info).rejectedCommands ?? 0;
    return linkUp === true && replicaOffset !== null && replicaOffset >= offset;
  };
  const reached = await withNodeConnection(
    ctx,
    to,
    (redis) => pollUntil(() => hasCaughtUp(redis), { timeoutMs, intervalMs: 1, clock: ctx.clock }),
    timeoutMs,
  ).catch(() => null); // an unreachable candidate counts as not caught up
  if (rejectedCount > 0) {
    const { reason, next } = refuseDivergedReplica(to.id, rejectedCount);
    throw new VedetteError(`waiting for ${to.id} to catch up: ${reason}`, { next });
  }
  if (reached !== null) return pause.getElapsedMs();
  throw new VedetteError(
    `waiting for ${to.id} to catch up: the replica did not reach the master's replication offset ${offset} within ${timeoutMs} ms`,
    {
      code: "TIMEOUT",
      next: advise`run ${vedette`status`} to check the replication lag, and retry when the write load is lower`,
    },
  );
}

interface FailoverRequest {
  failover: AcceptedFailover;
  /** Cancels the fence that is scheduled for the end of the write pause, unless it has already started. */
  cancelFence(): void;
  /** Closes the connection to the Sentinel, cancels the fence, and waits for a fence that has started. */
  close(): Promise<void>;
}

/**
 * Phase 3, requested: the Sentinel that the switchover record names has accepted the failover,
 * which cannot be canceled. The old master will be fenced shortly before the pause ends, in case the
 * promotion is late.
 *
 * Fails without a request if too little of the pause remains or the Sentinel's view has changed.
 */
async function enterRequested(
  ctx: Context,
  { from, leader, pauseMs, snapshot }: MoveMasterState,
  { endsAt }: WritePause,
): Promise<FailoverRequest> {
  const fenceCancellation = new AbortController();
  const cancelFence = () => fenceCancellation.abort();
  const { assertInTime, settled } = fenceBeforeWritePauseEnds(
    ctx.clock,
    { from, pauseMs, endsAt },
    () => fenceOldMaster(ctx, from),
    fenceCancellation.signal,
  );
  try {
    const failover = await startSentinelFailover(ctx, leader, snapshot, { assertInTime });
    const close = () => {
      failover.epochListener.close();
      cancelFence();
      return settled;
    };
    return { failover, cancelFence, close };
  } catch (error) {
    cancelFence();
    await settled;
    throw error;
  }
}

/**
 * Phase 4, promoted: the replica that Sentinel chose, normally the candidate, is master, and the new config
 * epoch is known. The old master still has the master role, but it is paused or fenced.
 *
 * On failure, or if this process dies, Sentinel continues at its own pace and may still promote a replica.
 * The old master rejects writes as soon as that replica disconnects (`min-replicas-to-write`).
 */
function enterPromoted(ctx: Context, { failover }: FailoverRequest): Promise<PromotedFailover> {
  return waitForPromotion(ctx, failover);
}

interface Demotion {
  /** The old master's position when it became a replica. */
  position: WritePosition;
  /** The time from the pause until the new master accepted writes, in ms. */
  pausedMs: number;
}

/**
 * Phase 5, demoted: the old master is a replica of the new one, and its clients are disconnected. The
 * promotion is propagated to the other Sentinels and replicas concurrently.
 *
 * The promotion cannot be undone. On failure, or if this process dies, `concludeSwitchover` or a Sentinel
 * demotes the old master.
 */
async function enterDemoted(
  ctx: Context,
  state: MoveMasterState,
  pause: WritePause,
  request: FailoverRequest,
  failover: PromotedFailover,
): Promise<Demotion> {
  const propagation = propagatePromotion(ctx, failover);
  const pausedMs = pause.getElapsedMs();
  const [position] = await Promise.all([demoteOldMaster(ctx, state, request, failover), propagation]);
  return { position, pausedMs };
}

/** Demotes the old master once the proxy, if any, has switched. Returns its final write position. */
async function demoteOldMaster(
  ctx: Context,
  { from, to, connection, connectToMaster, proxies }: MoveMasterState,
  request: FailoverRequest,
  { promoted: newMaster, epoch }: PromotedFailover,
): Promise<WritePosition> {
  // Only the candidate is known to have every write.
  if (newMaster.id !== to.id) {
    const current = await observeCluster(ctx);
    if (current.epoch === null || current.epoch > epoch || isBeingFailedOver(current, newMaster.id))
      throw new VedetteError(`demoting ${from}: the Sentinels no longer confirm ${newMaster.id} as master`, {
        next: advise`run ${vedette`status`}`,
      });
  }
  try {
    if (proxies.length > 0) {
      request.cancelFence();
      await waitForProxySwitch(ctx, connection, proxies);
    }
    return await demote(connection, newMaster);
  } catch (error) {
    // A Sentinel demoted the old master first and closed all its client connections, including this one
    // (`sentinelSendSlaveOf`).
    if (!(error instanceof RedisError) || error.kind !== "closed") throw error;
    const newConnection = await connectToMaster();
    return demote(newConnection, newMaster).finally(() => newConnection.close());
  }
}

/** Fences the old master. `fenceOnReplicaDisconnect` has recorded the setting. */
async function fenceOldMaster(ctx: Context, from: string): Promise<void> {
  const address = resolveSwitchoverServerAddress(ctx.topology, from);
  await queryNode(ctx, address, "CONFIG", "SET", "min-replicas-to-write", SWITCHOVER_FENCE);
  ctx.report(
    `the promotion is delayed; ${from} is fenced and does not accept writes until the Sentinels decide on a master`,
  );
}

interface WritePosition {
  offset: number;
  /** The number of changes to the data set since the last save. */
  changes: number | null;
}

function parseWritePosition(replication: unknown, persistence: unknown): WritePosition {
  const { masterOffset } = getReplicationInfo(parseInfo(String(replication)));
  const { changesSinceSave } = getPersistenceInfo(parseInfo(String(persistence)));
  if (masterOffset === null)
    throw new VedetteError("reading the master's replication offset: INFO replication did not include it");
  return { offset: masterOffset, changes: changesSinceSave };
}

/**
 * Returns true if no write happened between two positions. The replication stream also carries PINGs, so a
 * higher offset is not a write if no key has changed.
 */
function hasNoWritesBetween(before: WritePosition, after: WritePosition): boolean {
  return after.offset === before.offset || (before.changes !== null && after.changes === before.changes);
}

/**
 * Makes the old master a replica and returns its final write position. Its clients are disconnected rather
 * than left on a read-only node; their paused writes are never executed.
 */
async function demote(connection: RedisConnection, { host, port }: RedisNode): Promise<WritePosition> {
  const [replication, persistence, replicaofReply] = await connection.callPipelined([
    ["INFO", "replication"],
    ["INFO", "persistence"],
    ["REPLICAOF", host, String(port)],
    ["CLIENT", "KILL", "TYPE", "normal"],
    ["CLIENT", "UNPAUSE"],
  ]);
  if (replicaofReply instanceof Error) throw replicaofReply;
  return parseWritePosition(replication, persistence);
}

/**
 * Keeps the old master paused until the proxy routes to the new master.
 *
 * The proxy sends clients to the old master until its next health checks. A demoted node would answer even
 * paused writes with `READONLY`, which makes many clients exit. So the node stays master with its fence
 * lifted, writes wait, and clients are disconnected repeatedly; those that use Sentinel find the new master
 * immediately.
 */
async function waitForProxySwitch(
  ctx: Context,
  connection: RedisConnection,
  proxies: readonly Address[],
): Promise<void> {
  const { runId } = getServerInfo(await queryInfo(connection, "server"));
  const call = (...command: [string, ...string[]]) =>
    connection.callWithTimeout(PROXY_PAUSE_COMMAND_TIMEOUT_MS, ...command);
  await call("CLIENT", "PAUSE", String(PROXY_WRITE_PAUSE_MS), "WRITE");
  // the original value was recorded when the fence was set
  await call("CONFIG", "SET", "min-replicas-to-write", "0");
  const hasProxySwitched = async () => {
    await call("CLIENT", "KILL", "TYPE", "normal");
    const backends = await Promise.all(proxies.map((address) => identifyProxyBackend(ctx, address)));
    return backends.every((backend) => backend !== null && backend.runId !== runId);
  };
  await pollUntil(hasProxySwitched, { timeoutMs: PROXY_SWITCH_TIMEOUT_MS, intervalMs: 50, clock: ctx.clock });
}
