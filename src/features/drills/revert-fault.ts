import { pollUntil } from "../../base/clock.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { ClusterNode, RedisNode } from "../../config/topology.ts";
import { withNodeConnection, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import {
  assertNoErrorReply,
  buildDemotionCommands,
  FrozenMasterDemoter,
} from "../failover/promotion/pending-demotion.ts";
import { isBeingFailedOver } from "../../cluster/cluster-view.ts";

/**
 * How long a process may take to exit without making progress, in ms. `SHUTDOWN` waits up to
 * `shutdown-timeout` (10 s) for replicas and then saves.
 */
const EXIT_TIMEOUT_MS = 60_000;

/**
 * Waits for a node's process to exit, then starts it using safe start. Does nothing if the runtime restarts
 * nodes itself.
 */
export async function restartAfterExit(ctx: Context, node: ClusterNode): Promise<void> {
  if (ctx.runtime.autoRestarts === "always") return;
  const hasExited = async () =>
    (await ctx.runtime.nodes.inspect()).some(
      (status) => status.node === node.id && status.state === "stopped",
    );
  const progress = async () => (await ctx.runtime.processMonitor?.getProgress(node.id))?.done;
  const options = { timeoutMs: EXIT_TIMEOUT_MS, intervalMs: 20, clock: ctx.clock, progress };
  if ((await pollUntil(hasExited, options)) === null) {
    throw new VedetteError(
      `restarting ${node.id} after the fault: the process did not exit within ${EXIT_TIMEOUT_MS / 1000} s`,
      {
        code: "TIMEOUT",
        next: advise`run ${vedette`stop ${node.id} --force`}, then ${vedette`start ${node.id}`}`,
      },
    );
  }
  await ctx.runtime.control.start(node.id);
}

/**
 * Resumes a frozen master. If the Sentinels have chosen another master, a write pause is queued first.
 * Sentinel alone would take four hello periods (8 s) to demote it, and writes in that time would be lost.
 *
 * For the same reason, the master stays frozen while the Sentinels consider it down but have not yet chosen
 * another. If it resumes too late to prevent a failover, this function waits for that failover and then
 * demotes it.
 */
export async function resumeFrozenMaster(ctx: Context, oldMaster: RedisNode): Promise<void> {
  const snapshot = await waitForMasterDecision(ctx, oldMaster);
  const demotion = new FrozenMasterDemoter(ctx, oldMaster);
  try {
    if (isReplaced(snapshot, oldMaster)) await queueWritePause(demotion);
    await ctx.runtime.control.injectFault(oldMaster.id, "continue");
    await demoteIfReplaced(ctx, oldMaster);
  } finally {
    demotion.close();
  }
}

/** Queues a write pause on the frozen master. Errors are ignored, because `demoteIfReplaced` pauses the master again. */
async function queueWritePause(demotion: FrozenMasterDemoter): Promise<void> {
  const queued = await demotion.pauseWrites().catch(() => null);
  queued?.applied.catch(() => {});
}

/**
 * Makes the old master a replica if the Sentinels have chosen another master. Reports a failure instead of
 * throwing.
 */
export async function demoteIfReplaced(ctx: Context, oldMaster: RedisNode): Promise<void> {
  const snapshot = await waitForMasterDecision(ctx, oldMaster);
  if (snapshot !== null && !isReplaced(snapshot, oldMaster)) return;
  const currentMaster = snapshot?.master;
  if (currentMaster == null)
    return ctx.report(`did not demote ${oldMaster.id}: the Sentinels did not agree on a master in time`);
  if (currentMaster.node === oldMaster.id) return new FrozenMasterDemoter(ctx, oldMaster).endWritePause();
  try {
    assertNoErrorReply(
      await withNodeConnection(ctx, oldMaster, (redis) =>
        redis.callPipelined(buildDemotionCommands(currentMaster, true)),
      ),
    );
  } catch (error) {
    ctx.report(
      `could not demote ${oldMaster.id} to a replica of the new master ${currentMaster.node}, so Sentinel will demote it: ${describeError(error)}`,
    );
  }
}

/**
 * Waits until the Sentinels either report a new master or agree that the old one is healthy, and returns
 * that snapshot. Returns null on timeout.
 */
async function waitForMasterDecision(ctx: Context, oldMaster: RedisNode): Promise<Snapshot | null> {
  const readDecision = async () => {
    const snapshot = await observeCluster(ctx);
    if (isBeingFailedOver(snapshot, snapshot.master?.node ?? null)) return null;
    return isReplaced(snapshot, oldMaster) || isMasterUndisputed(snapshot) ? snapshot : null;
  };
  const { downAfterMs, failoverTimeoutMs } = ctx.topology.sentinel;
  return pollUntil(readDecision, {
    timeoutMs: downAfterMs + 3 * failoverTimeoutMs,
    intervalMs: 20,
    clock: ctx.clock,
  });
}

function isReplaced(snapshot: Snapshot | null, oldMaster: RedisNode): boolean {
  return snapshot?.master != null && snapshot.master.node !== oldMaster.id;
}

/**
 * Returns true if all reachable Sentinels report the same master, and none considers it down or is failing it
 * over.
 */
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
