import { pollUntil } from "../../clock.ts";
import type { Address, Snapshot } from "../../cluster/snapshot.ts";
import { describeError, VedetteError } from "../../errors.ts";
import type { ClusterNode, RedisNode } from "../../topology/model.ts";
import { withNode, type Context } from "../context.ts";
import { observeCluster } from "../look.ts";
import {
  assertNoErrorReply,
  buildDemotionCommands,
  PendingDemotion,
} from "../actions/promotion/pending-demotion.ts";

/** A SHUTDOWN waits up to shutdown-timeout (10 s) for replicas, and then saves for as long as that comes further: ms. */
const EXIT_TIMEOUT_MS = 60_000;

/** Starts a node once its process has ended, through safe start. */
export async function restartAfterExit(ctx: Context, node: ClusterNode): Promise<void> {
  if (ctx.runtime.restartsByItself === "always") return;
  const hasExited = async () =>
    (await ctx.runtime.inspect()).some((status) => status.node === node.id && status.pid === null);
  const progress = async () => (await ctx.runtime.getProgress(node.id))?.done;
  const options = { timeoutMs: EXIT_TIMEOUT_MS, intervalMs: 20, clock: ctx.clock, progress };
  if ((await pollUntil(hasExited, options)) === null) {
    throw new VedetteError(
      `bringing ${node.id} back: its process has not ended after ${EXIT_TIMEOUT_MS / 1000} s`,
      {
        next: `vedette stop ${node.id} --force, then vedette start ${node.id}`,
      },
    );
  }
  await ctx.runtime.start(node.id);
}

/**
 * Lets a frozen master go on. It wakes up as a master: where the Sentinels have named another one, it finds word of it.
 * Left to Sentinel that takes four publish periods (8 s), and whatever it acknowledges meanwhile is lost.
 * For the same reason it stays frozen, where it does no harm, while the Sentinels already hold it for down but have
 * not named another; and one that woke up too late to prevent a failover is watched until that is over.
 */
export async function resumeFrozenMaster(ctx: Context, oldMaster: RedisNode): Promise<void> {
  const currentMaster = await waitForMasterDecision(ctx, oldMaster);
  const demotion = new PendingDemotion(ctx, oldMaster);
  try {
    if (currentMaster !== null && currentMaster.node !== oldMaster.id)
      await queueDemotion(demotion, currentMaster);
    await ctx.runtime.injectFault(oldMaster.id, "continue");
    await demoteIfReplaced(ctx, oldMaster);
  } finally {
    demotion.close();
  }
}

/** Whether it arrives shows in `stepDown`. */
async function queueDemotion(demotion: PendingDemotion, master: Address): Promise<void> {
  const queued = await demotion.demote(master).catch(() => null);
  queued?.applied.catch(() => {});
}

/** Makes a node that still says it is master a replica of the one that the Sentinels name, if that is another. */
export async function demoteIfReplaced(ctx: Context, oldMaster: RedisNode): Promise<void> {
  const currentMaster = await waitForMasterDecision(ctx, oldMaster);
  if (currentMaster === null || currentMaster.node === oldMaster.id) return;
  try {
    assertNoErrorReply(
      await withNode(ctx, oldMaster, (redis) => redis.callPipelined(buildDemotionCommands(currentMaster))),
    );
  } catch (error) {
    ctx.report(
      `${oldMaster.id} could not be told that ${currentMaster.node} is master now; Sentinel will do it: ${describeError(error)}`,
    );
  }
}

/** The master that the Sentinels name, once that is another master or they have no doubt about this one; null when they do not decide in time. */
async function waitForMasterDecision(ctx: Context, oldMaster: RedisNode): Promise<Snapshot["master"]> {
  const readDecision = async () => {
    const snapshot = await observeCluster(ctx);
    const moved = snapshot.master !== null && snapshot.master.node !== oldMaster.id;
    return moved || isMasterUndisputed(snapshot) ? snapshot.master : null;
  };
  const { downAfterMs, failoverTimeoutMs } = ctx.topology.sentinel;
  return pollUntil(readDecision, {
    timeoutMs: downAfterMs + 3 * failoverTimeoutMs,
    intervalMs: 20,
    clock: ctx.clock,
  });
}

/** No Sentinel holds the master for down or fails it over, and all that answer name the same one. */
export function isMasterUndisputed({ master, sentinels }: Snapshot): boolean {
  const reachable = sentinels.filter((sentinel) => sentinel.up);
  const failureFlags = ["s_down", "o_down", "failover_in_progress"];
  return (
    master !== null &&
    reachable.every(
      (sentinel) =>
        sentinel.masterNode === master.node && !sentinel.flags.some((flag) => failureFlags.includes(flag)),
    )
  );
}
