import { pollUntil } from "../../../clock.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import { isWindowActive } from "../../../topology/span.ts";
import type { RedisConnection } from "../../../redis/client.ts";
import { parseSentinelMaster, parseSentinelPeriods } from "../../../redis/sentinel-replies.ts";
import type { SentinelNode, Topology } from "../../../topology/model.ts";
import { withNode, type Context } from "../../context.ts";
import {
  toSentinelDebugArgs,
  getDesiredSentinelTiming,
  planSentinelTimingSteps,
  type SentinelTimingStatus,
  type SentinelTimingStep,
} from "../../../cluster/sentinel-timing.ts";
import { PAUSE_RECORD } from "../../../runtimes/notes.ts";

/** Sentinel polls a node's INFO every 10 s; while a cluster starts, each poll it has not made yet is a wait: ms. */
const STARTUP_INFO_PERIOD_MS = 500;

/** A Sentinel that has just been started answers soon, or is a finding of `status`: ms. */
const REPLY_TIMEOUT_MS = 2_000;

/** Periods, then the down-after, then nothing: if there is still something, somebody else is setting it, too. */
const MAX_TIMING_ROUNDS = 4;

/**
 * Lets every Sentinel poll more often, so that it soon knows which replicas it could promote. `setPeriods` takes
 * it back; if nobody does, the steward does, and a restart of the Sentinel does too.
 */
export async function shortenInfoPeriod(ctx: Context): Promise<void> {
  const info = Math.min(STARTUP_INFO_PERIOD_MS, ctx.topology.sentinel.periods.info);
  // The other periods stay: a shorter down-after than they allow for may still be in force.
  const shorten = (node: SentinelNode) =>
    withNode(ctx, node, (redis) => sendSentinelDebug(redis, ["info-period", String(info)]));
  await Promise.allSettled(ctx.topology.sentinel.nodes.map(shorten));
}

/**
 * Sets the topology's periods and down-after on every Sentinel that runs. The periods do not survive its restart; it
 * then starts with a down-after that is safe without them.
 */
export async function applyTimingToAllSentinels(ctx: Context): Promise<void> {
  const processes = await ctx.runtime.inspect();
  const running = ctx.topology.sentinel.nodes.filter((node) =>
    processes.some((each) => each.node === node.id && each.state !== "stopped"),
  );
  // A Sentinel that does not answer is a finding of `status`, not a reason to stop here.
  await Promise.all(running.map((node) => applyTimingWithRetry(ctx, node)));
}

async function applyTimingWithRetry(ctx: Context, node: SentinelNode): Promise<void> {
  const set = () => applySentinelTiming(ctx, node).catch(() => null);
  await pollUntil(set, { timeoutMs: REPLY_TIMEOUT_MS, intervalMs: 50, clock: ctx.clock });
}

/**
 * Brings one Sentinel to the topology's timing and returns what was set, in that order; looks again after each step,
 * since only what it says itself counts. Throws RedisError when it does not answer.
 */
export async function applySentinelTiming(ctx: Context, node: SentinelNode): Promise<SentinelTimingStep[]> {
  const pause = await ctx.runtime.store.read(PAUSE_RECORD);
  // Ending a pause restores the timing, in an order of its own: the master may have died in it.
  if (pause !== null && !isWindowActive(pause, ctx.clock.now())) return [];
  return setSentinelTiming(
    ctx,
    node,
    getDesiredSentinelTiming(ctx.topology.sentinel, pause, ctx.clock.now()),
  );
}

/** As `applyTiming`, with this timing. */
export async function setSentinelTiming(
  ctx: Context,
  node: SentinelNode,
  desired: Topology["sentinel"],
): Promise<SentinelTimingStep[]> {
  return withNode(ctx, node, async (redis) => {
    const applied: SentinelTimingStep[] = [];
    for (let round = 0; round < MAX_TIMING_ROUNDS; round += 1) {
      const steps = planSentinelTimingSteps(desired, await queryTiming(ctx, redis));
      if (steps.length === 0) break;
      for (const step of steps) await applyTimingStep(ctx, redis, step);
      applied.push(...steps);
    }
    return applied;
  });
}

async function queryTiming(ctx: Context, redis: RedisConnection): Promise<SentinelTimingStatus> {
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
  ctx: Context,
  redis: RedisConnection,
  step: SentinelTimingStep,
): Promise<void> {
  if (step.set === "periods") await sendSentinelDebug(redis, toSentinelDebugArgs(step.periods));
  else await redis.call("SENTINEL", "SET", ctx.topology.name, "down-after-milliseconds", step.ms);
}

async function sendSentinelDebug(redis: RedisConnection, args: string[]): Promise<void> {
  try {
    await redis.call("SENTINEL", "DEBUG", ...args);
  } catch (error) {
    // Redis 6.2 has no SENTINEL DEBUG: it runs at its stock periods.
    if (!(error instanceof RedisError) || error.reply === null) throw error;
  }
}
