import { pollLastValue, type Clock } from "../../../clock.ts";
import { VedetteError } from "../../../errors.ts";
import type { NodeId } from "../../../topology/model.ts";
import type { Context } from "../../context.ts";
import { observeCluster } from "../../look.ts";
import { findStalePriorityReason, computeSwitchoverPriorities } from "../../plans/plan-switchover.ts";
import { shortenInfoPeriod } from "../sentinel-timing/sentinel-periods.ts";
import { setSwitchoverSetting } from "./switchover-record.ts";
import type { RedisConnection } from "../../../redis/client.ts";
import { parseInfo, getReplicationInfo } from "../../../redis/info.ts";

// Settings that a switchover changes for a while. `change` notes each, so that whoever ends it can give it back.

/** Stock Sentinels (6.2 knows no SENTINEL DEBUG) poll every 10 s: ms. */
const PREFERENCE_TIMEOUT_MS = 25_000;

/** Has every Sentinel that answers see `to` as the one to promote. Clients notice nothing of it. */
export async function preferReplica(ctx: Context, to: NodeId): Promise<void> {
  for (const [node, priority] of computeSwitchoverPriorities(ctx.topology, await observeCluster(ctx), to)) {
    await setSwitchoverSetting(ctx, node, "replica-priority", String(priority));
  }
  await shortenInfoPeriod(ctx);
  const findUnmetCondition = async () => findStalePriorityReason(ctx.topology, await observeCluster(ctx), to);
  const pollOptions = { timeoutMs: PREFERENCE_TIMEOUT_MS, intervalMs: 100, clock: ctx.clock };
  const missing = await pollLastValue(findUnmetCondition, (last) => last === null, pollOptions);
  if (missing === null) return;
  throw new VedetteError(`preferring ${to}: after ${PREFERENCE_TIMEOUT_MS / 1000} s ${missing}`, {
    next: "vedette sentinel-status",
  });
}

// The settings that keep a master that is being replaced from taking writes that would be lost.

/** Redis' own default: s. */
const DEFAULT_MAX_LAG_SECONDS = 10;

/**
 * With as many replicas demanded as acknowledge, one that is promoted and leaves ends the old master's writes. One that is
 * linked and silent must not be demanded: that would end them at once.
 *
 * @param line a connection to `from`
 */
export async function fenceOnReplicaDisconnect(
  ctx: Context,
  from: string,
  connection: RedisConnection,
): Promise<void> {
  const [replication, lag] = await connection.callPipelined([
    ["INFO", "replication"],
    ["CONFIG", "GET", "min-replicas-max-lag"],
  ]);
  // A max-lag of 0 switches the whole rule off (refreshGoodSlavesCount).
  const configuredMaxLag = Array.isArray(lag) ? Number(lag[1]) : 0;
  const maxLag = configuredMaxLag || DEFAULT_MAX_LAG_SECONDS;
  if (configuredMaxLag === 0) await setSwitchoverSetting(ctx, from, "min-replicas-max-lag", String(maxLag));
  const { replicas } = getReplicationInfo(parseInfo(String(replication)));
  const good = replicas.filter(({ state, lagSeconds }) => state === "online" && (lagSeconds ?? 0) <= maxLag);
  await setSwitchoverSetting(ctx, from, "min-replicas-to-write", String(Math.max(1, good.length)));
}

/** After this share of the pause the old master is fenced, if nobody is promoted yet; the rest is the time for that. */
const FENCE_AT_PAUSE_FRACTION = 0.7;

/**
 * Closes the gap between the end of the pause of writes and a promotion that comes late: a write that the old master took in it would be
 * lost. `fence` is called near that end, unless `needless` has aborted.
 *
 * Throws when that moment has passed already: one write to a slow disk may outlast the pause. `assertInTime` throws when the pause is
 * over (`endsAt`: monotonic ms) and the fence did not stand by then. `over` never rejects.
 */
export function guardWritePause(
  clock: Clock,
  { from, endsAt, pauseMs }: { from: string; endsAt: number; pauseMs: number },
  fence: () => Promise<void>,
  cancelSignal: AbortSignal,
): { assertInTime: () => void; settled: Promise<void> } {
  let cause: unknown;
  let isFenced = false;
  const getRemainingMs = () => endsAt - clock.monotonic();
  const createTooLateError = () =>
    new VedetteError(`asking for the failover: too little is left of the pause of writes on ${from}`, {
      cause,
      next: cause === undefined ? "this machine or its disk was busy; try again" : "vedette status",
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
