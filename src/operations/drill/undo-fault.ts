import { until } from "../../clock.ts";
import type { Address, Snapshot } from "../../cluster/snapshot.ts";
import { explain, VedetteError } from "../../errors.ts";
import type { ClusterNode, RedisNode } from "../../topology/model.ts";
import { withNode, type Context } from "../context.ts";
import { look } from "../look.ts";
import { assertObeyed, demotionCommands, PendingDemotion } from "../actions/promotion/pending-demotion.ts";

/** A SHUTDOWN waits up to shutdown-timeout (10 s) for replicas, and then saves for as long as that comes further: ms. */
const END_DEADLINE_MS = 60_000;

/** Starts a node once its process has ended, through safe start. */
export async function restart(ctx: Context, old: ClusterNode): Promise<void> {
  if (ctx.runtime.restartsByItself === "always") return;
  const ended = async () =>
    (await ctx.runtime.inspect()).some((each) => each.node === old.id && each.pid === null);
  const progress = async () => (await ctx.runtime.progress(old.id))?.done;
  const options = { deadlineMs: END_DEADLINE_MS, everyMs: 20, clock: ctx.clock, progress };
  if ((await until(ended, options)) === null) {
    throw new VedetteError(
      `bringing ${old.id} back: its process has not ended after ${END_DEADLINE_MS / 1000} s`,
      {
        next: `vedette stop ${old.id} --force, then vedette start ${old.id}`,
      },
    );
  }
  await ctx.runtime.start(old.id);
}

/**
 * Lets a frozen master go on. It wakes up as a master: where the Sentinels have named another one, it finds word of it.
 * Left to Sentinel that takes four publish periods (8 s), and whatever it acknowledges meanwhile is lost.
 * For the same reason it stays frozen, where it does no harm, while the Sentinels already hold it for down but have
 * not named another; and one that woke up too late to prevent a failover is watched until that is over.
 */
export async function thaw(ctx: Context, old: RedisNode): Promise<void> {
  const named = await decidedMaster(ctx, old);
  const order = new PendingDemotion(ctx, old);
  try {
    if (named !== null && named.node !== old.id) await leaveWord(order, named);
    await ctx.runtime.fault(old.id, "continue");
    await stepDown(ctx, old);
  } finally {
    order.close();
  }
}

/** Whether it arrives shows in `stepDown`. */
async function leaveWord(order: PendingDemotion, master: Address): Promise<void> {
  const left = await order.order(master).catch(() => null);
  left?.obeyed.catch(() => {});
}

/** Makes a node that still says it is master a replica of the one that the Sentinels name, if that is another. */
export async function stepDown(ctx: Context, old: RedisNode): Promise<void> {
  const named = await decidedMaster(ctx, old);
  if (named === null || named.node === old.id) return;
  try {
    assertObeyed(await withNode(ctx, old, (redis) => redis.callAll(demotionCommands(named))));
  } catch (error) {
    ctx.report(
      `${old.id} could not be told that ${named.node} is master now; Sentinel will do it: ${explain(error)}`,
    );
  }
}

/** The master that the Sentinels name, once that is another master or they have no doubt about this one; null when they do not decide in time. */
async function decidedMaster(ctx: Context, old: RedisNode): Promise<Snapshot["master"]> {
  const decided = async () => {
    const snapshot = await look(ctx);
    const moved = snapshot.master !== null && snapshot.master.node !== old.id;
    return moved || isCalm(snapshot) ? snapshot.master : null;
  };
  const { downAfterMs, failoverTimeoutMs } = ctx.topology.sentinel;
  return until(decided, { deadlineMs: downAfterMs + 3 * failoverTimeoutMs, everyMs: 20, clock: ctx.clock });
}

/** No Sentinel holds the master for down or fails it over, and all that answer name the same one. */
export function isCalm({ master, sentinels }: Snapshot): boolean {
  const heard = sentinels.filter((each) => each.up);
  const trouble = ["s_down", "o_down", "failover_in_progress"];
  return (
    master !== null &&
    heard.every(
      (each) => each.masterNode === master.node && !each.flags.some((flag) => trouble.includes(flag)),
    )
  );
}
