import { pollLastValue } from "../../../clock.ts";
import { getResumeDownAfterMs } from "../../../cluster/pause.ts";
import { describeError, VedetteError } from "../../../errors.ts";
import { isWindowActive } from "../../../topology/span.ts";
import type { NodeId, Topology, SentinelNode } from "../../../topology/model.ts";
import { appendHistory, withNode, type Context } from "../../context.ts";
import { observeCluster } from "../../look.ts";
import { applyTimingToAllSentinels, setSentinelTiming } from "./sentinel-periods.ts";
import { PAUSE_RECORD, type PauseRecord } from "../../../runtimes/notes.ts";
import type { RedisConnection } from "../../../redis/client.ts";
import { parseSentinelMaster } from "../../../redis/sentinel-replies.ts";

/**
 * Puts back what a pause changed once its time is over, and forgets it then. Does nothing while it lasts.
 *
 * Whoever may act calls this: `resume`, the steward, the timer, every operation. Each call starts from what is
 * there, so a caller that dies leaves the rest to the next one. `patienceMs` is how long to try again; 0 is once.
 * Returns what is still to be done, one sentence each.
 */
export async function endExpiredPause(ctx: Context, by: string, retryForMs = 0): Promise<string[]> {
  let lastReported = "";
  const attempt = async () => {
    const record = await ctx.runtime.store.read(PAUSE_RECORD);
    const remaining =
      record === null || isWindowActive(record, ctx.clock.now())
        ? []
        : await restorePauseSettings(ctx, record, by);
    if (remaining[0] !== undefined && remaining[0] !== lastReported)
      ctx.report((lastReported = remaining[0]));
    return remaining;
  };
  const pollOptions = { timeoutMs: retryForMs, intervalMs: 250, clock: ctx.clock };
  return pollLastValue(attempt, (remaining) => remaining.length === 0, pollOptions);
}

/** How long the Sentinels may take to replace a master that died in the pause, with one failed attempt: ms. */
export function getPostPauseFailoverTimeoutMs({ sentinel }: Topology): number {
  return sentinel.downAfterMs + 3 * sentinel.failoverTimeoutMs + 10_000;
}

async function restorePauseSettings(ctx: Context, record: PauseRecord, by: string): Promise<string[]> {
  const snapshot = await observeCluster(ctx);
  const expiredForMs = ctx.clock.now() - record.until; // below 0 where the clock was set back: nobody knows how long it is over
  const mayWaitForFailover = expiredForMs >= 0 && expiredForMs < getPostPauseFailoverTimeoutMs(ctx.topology);
  const interimDownAfterMs = mayWaitForFailover ? getResumeDownAfterMs(ctx.topology, snapshot) : null;
  if (interimDownAfterMs !== null) {
    await setDownAfter(ctx, interimDownAfterMs);
    return ["the master died in the pause: waiting until the Sentinels have replaced it"];
  }
  // One without a process gets its down-after when it is started.
  const alive = ctx.topology.sentinel.nodes.filter(({ id }) =>
    snapshot.sentinels.some(({ node, pid }) => node === id && pid !== null),
  );
  const failures = await updateSentinels(alive, (node) =>
    setSentinelTiming(ctx, node, ctx.topology.sentinel),
  );
  if (failures.length > 0)
    return failures.map(({ node, problem }) => `${node} keeps its down-after of the pause: ${problem}`);
  const cause = record.cut === true ? "ended on request" : "its time was over";
  await appendHistory(ctx, { kind: "resume", cause, by });
  // Last: who waits for the end of a pause waits for this, and finds it in the history.
  await ctx.runtime.store.write(PAUSE_RECORD, null);
  return [];
}

/** Tells every Sentinel the timing that is right now, paused or not. Those that do not answer are no reason to stop. */
export async function reconcileSentinelTiming(ctx: Context, by: string): Promise<void> {
  await endExpiredPause(ctx, by);
  await applyTimingToAllSentinels(ctx);
}

/** The steward and every operation put a pause back as well: without its own timer it is no less bounded. */
export async function startPauseTimer(ctx: Context): Promise<void> {
  try {
    await ctx.runtime.startPauseTimer();
  } catch (error) {
    ctx.report(
      `the pause has no timer of its own (${describeError(error)}): the steward or the next command ends it`,
    );
  }
}

/** Raises the down-after of every Sentinel that lives. One that lives and is not raised could go on failing over. */
export async function raiseDownAfter(ctx: Context, ms: number): Promise<void> {
  const failures = await setDownAfter(ctx, ms);
  const processes = await ctx.runtime.inspect();
  for (const { node, problem } of failures) {
    const alive = processes.some((each) => each.node === node && each.pid !== null);
    if (alive) throw new VedetteError(`pausing: ${node} was not told: ${problem}`);
    ctx.report(`${node} is not running; it is told when it starts`);
  }
}

/** Ends the noted pause now, in writing: from here on anybody may put back what it changed. */
export async function expirePauseNow(ctx: Context): Promise<void> {
  const record = await ctx.runtime.store.read(PAUSE_RECORD);
  const now = ctx.clock.now();
  if (record !== null && isWindowActive(record, now))
    await ctx.runtime.store.write(PAUSE_RECORD, { ...record, until: now, cut: true });
}

/**
 * Brings the down-after of every Sentinel to `ms`, and asks each whether it took. Never throws for one that does not answer: returns
 * who does not have it now, and why.
 */
export function setDownAfter(ctx: Context, ms: number): Promise<SentinelUpdateFailure[]> {
  const { sentinel, name } = ctx.topology;
  return updateSentinels(sentinel.nodes, (node) =>
    withNode(ctx, node, (redis) => setDownAfterOnSentinel(redis, name, ms)),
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

/** Does not touch what is right already: SENTINEL SET rewrites the file, with an fsync. */
async function setDownAfterOnSentinel(redis: RedisConnection, masterName: string, ms: number): Promise<void> {
  const readDownAfter = async () =>
    parseSentinelMaster(await redis.call("SENTINEL", "MASTER", masterName))?.downAfterMs;
  if ((await readDownAfter()) === ms) return;
  await redis.call("SENTINEL", "SET", masterName, "down-after-milliseconds", ms);
  const actual = await readDownAfter();
  if (actual === ms) return;
  throw new VedetteError(`it was told down-after-milliseconds ${ms} and has ${actual ?? "none"}`);
}
