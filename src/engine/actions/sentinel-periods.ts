import { pollUntil } from "../../base/clock.ts";
import { RedisError } from "../../redis/redis-error.ts";
import { isTimeWindowActive } from "../../base/time-window.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { parseSentinelMaster, parseSentinelPeriods } from "../../redis/sentinel-replies.ts";
import type { SentinelNode, Topology } from "../../config/topology.ts";
import { withNodeConnection, type ObservingContext } from "../context.ts";
import {
  toSentinelDebugArgs,
  getDesiredSentinelTiming,
  planSentinelTimingChanges,
  type SentinelTimingStatus,
  type SentinelTimingChange,
} from "../../cluster/failover/sentinel-timing.ts";
import { FAILOVER_PAUSE_RECORD } from "../../state/state-records.ts";

/**
 * The `INFO` period during startup. With Sentinel's default of 10 s, every outstanding poll would delay the
 * start.
 */
const STARTUP_INFO_PERIOD_MS = 500;

/** How long to wait for a newly started Sentinel to reply. If it does not, `status` reports a finding. */
const REPLY_TIMEOUT_MS = 2_000;

/**
 * The maximum number of rounds to converge: one for the periods, one for the down-after time, and one to
 * verify. Any later difference means that another process is also changing them.
 */
const MAX_TIMING_ROUNDS = 4;

/**
 * Shortens every Sentinel's `INFO` period, so that it quickly learns which replicas it can promote.
 * `applyTimingToAllSentinels` restores it, as do the supervisor and a restart of the Sentinel.
 */
export async function shortenInfoPeriod(ctx: ObservingContext): Promise<void> {
  const info = Math.min(STARTUP_INFO_PERIOD_MS, ctx.topology.sentinel.periods.info);
  // Leave the other periods unchanged, because the effective down-after time may be too short for their
  // configured values.
  const shorten = (node: SentinelNode) =>
    withNodeConnection(ctx, node, (redis) => sendSentinelDebug(redis, ["info-period", String(info)]));
  await Promise.allSettled(ctx.topology.sentinel.nodes.map(shorten));
}

/**
 * Sets the configured periods and down-after time on every running Sentinel. The periods do not survive a
 * Sentinel restart, so a Sentinel starts with a down-after time that is safe without them.
 */
export async function applyTimingToAllSentinels(ctx: ObservingContext): Promise<void> {
  const processes = await ctx.runtime.nodes.inspect();
  const running = ctx.topology.sentinel.nodes.filter((node) =>
    processes.some((each) => each.node === node.id && each.state !== "stopped" && !each.isExcluded),
  );
  // An unreachable Sentinel does not fail this step; `status` reports it as a finding.
  await Promise.all(running.map((node) => applyTimingWithRetry(ctx, node)));
}

async function applyTimingWithRetry(ctx: ObservingContext, node: SentinelNode): Promise<void> {
  const set = () => applySentinelTiming(ctx, node).catch(() => null);
  await pollUntil(set, { timeoutMs: REPLY_TIMEOUT_MS, stretches: true, intervalMs: 50, clock: ctx.clock });
}

/**
 * Applies the configured timing, adjusted for an active pause, to one Sentinel. Reads the values back after
 * each round, because only the Sentinel's own report is reliable.
 * @returns the applied changes, in order
 * @throws {RedisError} if the Sentinel does not reply
 */
export async function applySentinelTiming(
  ctx: ObservingContext,
  node: SentinelNode,
): Promise<SentinelTimingChange[]> {
  const pause = await ctx.runtime.store.read(FAILOVER_PAUSE_RECORD);
  // Leave an expired pause to `endExpiredFailoverPause`, which restores the timing in a specific order because the
  // master may have failed during the pause.
  if (pause !== null && !isTimeWindowActive(pause, ctx.clock.now())) return [];
  return setSentinelTiming(
    ctx,
    node,
    getDesiredSentinelTiming(ctx.topology.sentinel, pause, ctx.clock.now()),
  );
}

/** Applies the given timing to one Sentinel, like `applySentinelTiming`, and returns the applied changes. */
export async function setSentinelTiming(
  ctx: ObservingContext,
  node: SentinelNode,
  desired: Topology["sentinel"],
): Promise<SentinelTimingChange[]> {
  return withNodeConnection(ctx, node, async (redis) => {
    const applied: SentinelTimingChange[] = [];
    for (let round = 0; round < MAX_TIMING_ROUNDS; round += 1) {
      const steps = planSentinelTimingChanges(desired, await queryTiming(ctx, redis));
      if (steps.length === 0) break;
      for (const step of steps) await applyTimingStep(ctx, redis, step);
      applied.push(...steps);
    }
    return applied;
  });
}

async function queryTiming(ctx: ObservingContext, redis: RedisConnection): Promise<SentinelTimingStatus> {
  const [master, periods] = await redis.callPipelined([
    ["SENTINEL", "MASTER", ctx.topology.name],
    ["SENTINEL", "DEBUG"],
  ]);
  return {
    downAfterMs: parseSentinelMaster(master)?.downAfterMs ?? null,
    periods: parseSentinelPeriods(periods),
  };
}

async function applyTimingStep(
  ctx: ObservingContext,
  redis: RedisConnection,
  step: SentinelTimingChange,
): Promise<void> {
  if (step.set === "periods") await sendSentinelDebug(redis, toSentinelDebugArgs(step.periods));
  else await redis.call("SENTINEL", "SET", ctx.topology.name, "down-after-milliseconds", step.ms);
}

async function sendSentinelDebug(redis: RedisConnection, args: string[]): Promise<void> {
  try {
    await redis.call("SENTINEL", "DEBUG", ...args);
  } catch (error) {
    // Redis 6.2 has no `SENTINEL DEBUG` and keeps its default periods.
    if (!(error instanceof RedisError) || error.reply === null) throw error;
  }
}
