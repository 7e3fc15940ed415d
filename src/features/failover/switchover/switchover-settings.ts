import { pollLastValue, type Clock } from "../../../base/clock.ts";
import { VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import type { NodeId } from "../../../config/topology.ts";
import type { Context } from "../../../engine/context.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import { findStalePriorityReason, computeSwitchoverPriorities } from "./plan-switchover.ts";
import { shortenInfoPeriod } from "../../../engine/actions/sentinel-periods.ts";
import { recordSwitchoverSetting, setSwitchoverSetting, SWITCHOVER_FENCE } from "./switchover-record.ts";
import { queryInfo, type RedisConnection } from "../../../redis/connection.ts";
import { getReplicationInfo } from "../../../redis/info.ts";

// Settings that a switchover changes temporarily. `setSwitchoverSetting` records each one, so that any
// process that concludes the switchover can restore it.

/**
 * How long the Sentinels may take to see the new priorities. With default periods they poll every 10 s, and
 * Redis 6.2 has no `SENTINEL DEBUG` to shorten that.
 */
const PREFERENCE_TIMEOUT_MS = 25_000;

/**
 * Adjusts `replica-priority` and waits until every reachable Sentinel would promote `to`. Clients are not
 * affected.
 */
export async function prioritizeReplicaForPromotion(ctx: Context, to: NodeId): Promise<void> {
  for (const [node, priority] of computeSwitchoverPriorities(ctx.topology, await observeCluster(ctx), to)) {
    await setSwitchoverSetting(ctx, node, "replica-priority", String(priority));
  }
  await shortenInfoPeriod(ctx);
  const findUnmetCondition = async () => findStalePriorityReason(ctx.topology, await observeCluster(ctx), to);
  const pollOptions = {
    timeoutMs: PREFERENCE_TIMEOUT_MS,
    stretches: true,
    intervalMs: 100,
    clock: ctx.clock,
  };
  const missing = await pollLastValue(findUnmetCondition, (last) => last === null, pollOptions);
  if (missing === null) return;
  throw new VedetteError(
    `making ${to} the preferred replica: timed out after ${pollOptions.timeoutMs / 1000} s: ${missing}`,
    {
      code: "TIMEOUT",
      next: advise`run ${vedette`sentinel-status`} to check the Sentinels`,
    },
  );
}

// The settings that keep an outgoing master from accepting writes that would be lost.

/** The Redis default of `min-replicas-max-lag`. */
const DEFAULT_MAX_LAG_SECONDS = 10;

/**
 * Sets `min-replicas-to-write` to the number of healthy replicas, so that the old master rejects writes as
 * soon as one is promoted and disconnects. A connected replica that does not acknowledge is not counted,
 * because that would stop writes immediately.
 *
 * Also records the values that `runPausedFailover` may set during the write pause.
 * @param connection a connection to `from`
 */
export async function fenceOnReplicaDisconnect(
  ctx: Context,
  from: string,
  connection: RedisConnection,
): Promise<void> {
  const lag = await connection.call("CONFIG", "GET", "min-replicas-max-lag");
  // A `min-replicas-max-lag` of 0 disables the check entirely (`refreshGoodSlavesCount`).
  const configuredMaxLag = Array.isArray(lag) ? Number(lag[1]) : 0;
  const maxLag = configuredMaxLag || DEFAULT_MAX_LAG_SECONDS;
  if (configuredMaxLag === 0) await setSwitchoverSetting(ctx, from, "min-replicas-max-lag", String(maxLag));
  const { replicas } = getReplicationInfo(await queryInfo(connection, "replication"));
  const good = replicas.filter(({ state, lagSeconds }) => state === "online" && (lagSeconds ?? 0) <= maxLag);
  const count = String(Math.max(1, good.length));
  await recordSwitchoverSetting(ctx, from, "min-replicas-to-write", [count, SWITCHOVER_FENCE, "0"]);
  await connection.call("CONFIG", "SET", "min-replicas-to-write", count);
}

/**
 * The fraction of the write pause after which the old master is fenced if no replica has been promoted. The
 * remainder is the time available for fencing.
 */
const FENCE_AT_PAUSE_FRACTION = 0.7;

/**
 * Calls `fence` shortly before the write pause ends, unless `cancelSignal` has aborted. Otherwise, a write
 * that the old master accepts between the end of the pause and a late promotion would be lost.
 *
 * `endsAt` is the end of the pause on the monotonic clock, in ms.
 * @returns `assertInTime`, which throws if the pause has ended before the fence was in place, and `settled`,
 *   which resolves when fencing is done or canceled and never rejects
 * @throws {VedetteError} if it is already too late to fence
 */
export function fenceBeforeWritePauseEnds(
  clock: Clock,
  { from, endsAt, pauseMs }: { from: string; endsAt: number; pauseMs: number },
  fence: () => Promise<void>,
  cancelSignal: AbortSignal,
): { assertInTime: () => void; settled: Promise<void> } {
  let cause: unknown;
  let isFenced = false;
  const getRemainingMs = () => endsAt - clock.monotonic();
  const createTooLateError = () =>
    new VedetteError(`requesting the failover: not enough time remains in the write pause on ${from}`, {
      cause,
      next: cause === undefined ? "retry when this host is less busy" : advise`run ${vedette`status`}`,
    });
  const fenceInMs = getRemainingMs() - (1 - FENCE_AT_PAUSE_FRACTION) * pauseMs;
  if (fenceInMs < 0) throw createTooLateError();
  const fenceWhenDue = async () => {
    await clock.sleep(fenceInMs, cancelSignal);
    if (cancelSignal.aborted) return;
    await fence();
    isFenced = getRemainingMs() > 0;
  };
  const assertInTime = () => {
    if (getRemainingMs() <= 0 && !isFenced) throw createTooLateError();
  };
  return { assertInTime, settled: fenceWhenDue().catch((error: unknown) => void (cause = error)) };
}
