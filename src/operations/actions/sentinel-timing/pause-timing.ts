import { readUntil } from "../../../clock.ts";
import { afterPauseDownAfter } from "../../../cluster/pause.ts";
import { explain, VedetteError } from "../../../errors.ts";
import { lasts } from "../../../topology/span.ts";
import type { NodeId, Topology, SentinelNode } from "../../../topology/model.ts";
import { tellHistory, withNode, type Context } from "../../context.ts";
import { look } from "../../look.ts";
import { setPeriods, setTiming } from "./sentinel-periods.ts";
import { PAUSE, type PauseRecord } from "../../../runtimes/notes.ts";
import type { RedisConnection } from "../../../redis/client.ts";
import { parseMaster } from "../../../redis/sentinel-replies.ts";

/**
 * Puts back what a pause changed once its time is over, and forgets it then. Does nothing while it lasts.
 *
 * Whoever may act calls this: `resume`, the steward, the timer, every operation. Each call starts from what is
 * there, so a caller that dies leaves the rest to the next one. `patienceMs` is how long to try again; 0 is once.
 * Returns what is still to be done, one sentence each.
 */
export async function endPause(ctx: Context, by: string, patienceMs = 0): Promise<string[]> {
  let said = "";
  const tried = async () => {
    const record = await ctx.runtime.store.read(PAUSE);
    const left = record === null || lasts(record, ctx.clock.now()) ? [] : await putBack(ctx, record, by);
    if (left[0] !== undefined && left[0] !== said) ctx.report((said = left[0]));
    return left;
  };
  const patience = { deadlineMs: patienceMs, everyMs: 250, clock: ctx.clock };
  return readUntil(tried, (left) => left.length === 0, patience);
}

/** How long the Sentinels may take to replace a master that died in the pause, with one failed attempt: ms. */
export function afterPauseDeadlineMs({ sentinel }: Topology): number {
  return sentinel.downAfterMs + 3 * sentinel.failoverTimeoutMs + 10_000;
}

async function putBack(ctx: Context, record: PauseRecord, by: string): Promise<string[]> {
  const snapshot = await look(ctx);
  const since = ctx.clock.now() - record.until; // below 0 where the clock was set back: nobody knows how long it is over
  const patient = since >= 0 && since < afterPauseDeadlineMs(ctx.topology);
  const bridge = patient ? afterPauseDownAfter(ctx.topology, snapshot) : null;
  if (bridge !== null) {
    await setDownAfter(ctx, bridge);
    return ["the master died in the pause: waiting until the Sentinels have replaced it"];
  }
  // One without a process gets its down-after when it is started.
  const alive = ctx.topology.sentinel.nodes.filter(({ id }) =>
    snapshot.sentinels.some(({ node, pid }) => node === id && pid !== null),
  );
  const untold = await tellEach(alive, (node) => setTiming(ctx, node, ctx.topology.sentinel));
  if (untold.length > 0)
    return untold.map(({ node, problem }) => `${node} keeps its down-after of the pause: ${problem}`);
  const cause = record.cut === true ? "ended on request" : "its time was over";
  await tellHistory(ctx, { kind: "resume", cause, by });
  // Last: who waits for the end of a pause waits for this, and finds it in the history.
  await ctx.runtime.store.write(PAUSE, null);
  return [];
}

/** Tells every Sentinel the timing that is right now, paused or not. Those that do not answer are no reason to stop. */
export async function settleDownAfter(ctx: Context, by: string): Promise<void> {
  await endPause(ctx, by);
  await setPeriods(ctx);
}

/** The steward and every operation put a pause back as well: without its own timer it is no less bounded. */
export async function timePause(ctx: Context): Promise<void> {
  try {
    await ctx.runtime.timePause();
  } catch (error) {
    ctx.report(
      `the pause has no timer of its own (${explain(error)}): the steward or the next command ends it`,
    );
  }
}

/** Raises the down-after of every Sentinel that lives. One that lives and is not raised could go on failing over. */
export async function raiseDownAfter(ctx: Context, ms: number): Promise<void> {
  const untold = await setDownAfter(ctx, ms);
  const processes = await ctx.runtime.inspect();
  for (const { node, problem } of untold) {
    const alive = processes.some((each) => each.node === node && each.pid !== null);
    if (alive) throw new VedetteError(`pausing: ${node} was not told: ${problem}`);
    ctx.report(`${node} is not running; it is told when it starts`);
  }
}

/** Ends the noted pause now, in writing: from here on anybody may put back what it changed. */
export async function cutPause(ctx: Context): Promise<void> {
  const record = await ctx.runtime.store.read(PAUSE);
  const now = ctx.clock.now();
  if (record !== null && lasts(record, now))
    await ctx.runtime.store.write(PAUSE, { ...record, until: now, cut: true });
}

/**
 * Brings the down-after of every Sentinel to `ms`, and asks each whether it took. Never throws for one that does not answer: returns
 * who does not have it now, and why.
 */
export function setDownAfter(ctx: Context, ms: number): Promise<Untold[]> {
  const { sentinel, name } = ctx.topology;
  return tellEach(sentinel.nodes, (node) => withNode(ctx, node, (redis) => setDownAfterAt(redis, name, ms)));
}

type Untold = { node: NodeId; problem: string };

async function tellEach(
  nodes: readonly SentinelNode[],
  tell: (node: SentinelNode) => Promise<unknown>,
): Promise<Untold[]> {
  const told = nodes.map(async (node) => {
    try {
      await tell(node);
      return [];
    } catch (error) {
      return [{ node: node.id, problem: explain(error) }];
    }
  });
  return (await Promise.all(told)).flat();
}

/** Does not touch what is right already: SENTINEL SET rewrites the file, with an fsync. */
async function setDownAfterAt(redis: RedisConnection, master: string, ms: number): Promise<void> {
  const ask = async () => parseMaster(await redis.call("SENTINEL", "MASTER", master))?.downAfterMs;
  if ((await ask()) === ms) return;
  await redis.call("SENTINEL", "SET", master, "down-after-milliseconds", ms);
  const now = await ask();
  if (now === ms) return;
  throw new VedetteError(`it was told down-after-milliseconds ${ms} and has ${now ?? "none"}`);
}
