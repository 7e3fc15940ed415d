import { pollLastValue } from "../../base/clock.ts";
import { getPostPauseDownAfterMs } from "../../cluster/failover/failover-pause.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import { isTimeWindowActive } from "../../base/time-window.ts";
import type { NodeId, Topology, SentinelNode } from "../../config/topology.ts";
import { appendHistory, withNodeConnection, type Context, type ObservingContext } from "../context.ts";
import { observeCluster } from "../observe-cluster.ts";
import { applyTimingToAllSentinels, setSentinelTiming } from "./sentinel-periods.ts";
import { FAILOVER_PAUSE_RECORD, type FailoverPauseRecord } from "../../state/state-records.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { parseSentinelMaster } from "../../redis/sentinel-replies.ts";

/**
 * Restores the Sentinel timing after a pause has expired, then deletes the pause record. Does nothing while
 * the pause is active.
 *
 * It is called by `resume`, the supervisor, the pause timer and every operation. Each call starts from the
 * current state, so the next caller completes an interrupted one.
 * @param retryForMs how long to retry; 0 makes a single attempt
 * @returns the work that remains, one sentence each
 */
export async function endExpiredFailoverPause(
  ctx: ObservingContext,
  by: string,
  retryForMs = 0,
): Promise<string[]> {
  let lastReported = "";
  const attempt = async () => {
    const record = await ctx.runtime.store.read(FAILOVER_PAUSE_RECORD);
    const remaining =
      record === null || isTimeWindowActive(record, ctx.clock.now())
        ? []
        : await restorePauseSettings(ctx, record, by);
    if (remaining[0] !== undefined && remaining[0] !== lastReported)
      ctx.report((lastReported = remaining[0]));
    return remaining;
  };
  const pollOptions = { timeoutMs: retryForMs, intervalMs: 250, clock: ctx.clock };
  return pollLastValue(attempt, (remaining) => remaining.length === 0, pollOptions);
}

/**
 * Returns how long the Sentinels may take, in ms, to replace a master that failed during a pause. It allows
 * for one failed attempt.
 */
export function getPostPauseFailoverTimeoutMs({ sentinel }: Topology): number {
  return sentinel.downAfterMs + 3 * sentinel.failoverTimeoutMs + 10_000;
}

async function restorePauseSettings(
  ctx: ObservingContext,
  record: FailoverPauseRecord,
  by: string,
): Promise<string[]> {
  const snapshot = await observeCluster(ctx);
  // negative if the clock was set back, in which case the real value is unknown
  const expiredForMs = ctx.clock.now() - record.until;
  const mayWaitForFailover = expiredForMs >= 0 && expiredForMs < getPostPauseFailoverTimeoutMs(ctx.topology);
  const interimDownAfterMs = mayWaitForFailover ? getPostPauseDownAfterMs(ctx.topology, snapshot) : null;
  if (interimDownAfterMs !== null) {
    await setDownAfter(ctx, interimDownAfterMs);
    return ["the master failed during the failover pause; waiting for the Sentinels to promote a replica"];
  }
  // A Sentinel that is not running receives its down-after time when it starts. One on a lost host must not prolong
  // the pause: the lead supervisor corrects its timing when it returns.
  const alive = ctx.topology.sentinel.nodes.filter(({ id }) =>
    snapshot.sentinels.some(({ node, pid }) => node === id && pid !== null),
  );
  const failures = await updateSentinels(alive, (node) =>
    setSentinelTiming(ctx, node, ctx.topology.sentinel),
  );
  if (failures.length > 0)
    return failures.map(
      ({ node, problem }) =>
        `could not restore down-after-milliseconds on ${node} after the pause: ${problem}`,
    );
  const cause = record.endedEarly === true ? "ended on request" : "the pause expired";
  // On plain hosts, an ended pause reappears if the host that ended it is lost.
  const lastEvent = (await ctx.runtime.store.readHistory()).findLast(
    ({ kind }) => kind === "pause" || kind === "resume",
  );
  const isRecorded = lastEvent?.kind === "resume" && lastEvent.time >= record.until;
  if (!isRecorded) await appendHistory(ctx, { kind: "resume", cause, by });
  // Delete the record last: callers wait for its deletion and then expect the history entry.
  await ctx.runtime.store.write(FAILOVER_PAUSE_RECORD, null);
  return [];
}

/**
 * Ends an expired pause and applies the currently correct timing to every Sentinel, paused or not.
 * Unreachable Sentinels do not cause an error.
 */
export async function reconcileSentinelTiming(ctx: Context, by: string): Promise<void> {
  await endExpiredFailoverPause(ctx, by);
  await applyTimingToAllSentinels(ctx);
}

/**
 * Starts the timer that ends the pause. A failure is only reported, because the supervisor and every
 * operation also end an expired pause.
 */
export async function startPauseTimer(ctx: Context): Promise<void> {
  try {
    await ctx.runtime.supervisor.startPauseTimer();
  } catch (error) {
    ctx.report(
      `could not start the pause timer (${describeError(error)}); the supervisor or the next command will end the pause when it expires`,
      { level: "warn", err: error },
    );
  }
}

/**
 * Raises `down-after-milliseconds` on every running Sentinel. Throws if one cannot be updated, because it
 * could still start a failover.
 */
export async function raiseDownAfter(ctx: Context, ms: number): Promise<void> {
  const failures = await setDownAfter(ctx, ms);
  const processes = await ctx.runtime.nodes.inspect();
  for (const { node, problem } of failures) {
    const alive = processes.some(
      (each) => each.node === node && (each.pid !== null || each.state === "unknown"),
    );
    if (alive)
      throw new VedetteError(
        `pausing failover: could not raise down-after-milliseconds on ${node}: ${problem}`,
      );
    ctx.report(`${node} is not running; the pause will be applied when it starts`);
  }
}

/** Marks the recorded pause as expired now, so that any process may restore the Sentinel timing. */
export async function expireFailoverPauseNow(ctx: Context): Promise<void> {
  const record = await ctx.runtime.store.read(FAILOVER_PAUSE_RECORD);
  const now = ctx.clock.now();
  if (record !== null && isTimeWindowActive(record, now))
    await ctx.runtime.store.write(FAILOVER_PAUSE_RECORD, { ...record, until: now, endedEarly: true });
}

/**
 * Sets `down-after-milliseconds` on every Sentinel and verifies it. Never throws for an unreachable Sentinel.
 * @returns the Sentinels that do not have the value, each with the reason
 */
export function setDownAfter(ctx: ObservingContext, ms: number): Promise<SentinelUpdateFailure[]> {
  const { sentinel, name } = ctx.topology;
  return updateSentinels(sentinel.nodes, (node) =>
    withNodeConnection(ctx, node, (redis) => setDownAfterOnSentinel(redis, name, ms)),
  );
}

type SentinelUpdateFailure = { node: NodeId; problem: string };

async function updateSentinels(
  nodes: readonly SentinelNode[],
  update: (node: SentinelNode) => Promise<unknown>,
): Promise<SentinelUpdateFailure[]> {
  const results = nodes.map(async (node) => {
    try {
      await update(node);
      return [];
    } catch (error) {
      return [{ node: node.id, problem: describeError(error) }];
    }
  });
  return (await Promise.all(results)).flat();
}

/**
 * Sets and verifies `down-after-milliseconds` on one Sentinel. Skips a value that is already correct, because
 * `SENTINEL SET` rewrites the configuration file with an fsync.
 */
async function setDownAfterOnSentinel(redis: RedisConnection, masterName: string, ms: number): Promise<void> {
  const readDownAfter = async () =>
    parseSentinelMaster(await redis.call("SENTINEL", "MASTER", masterName))?.downAfterMs;
  if ((await readDownAfter()) === ms) return;
  await redis.call("SENTINEL", "SET", masterName, "down-after-milliseconds", ms);
  const actual = await readDownAfter();
  if (actual === ms) return;
  throw new VedetteError(
    `down-after-milliseconds was set to ${ms}, but the Sentinel reports ${actual ?? "no value"}`,
  );
}
