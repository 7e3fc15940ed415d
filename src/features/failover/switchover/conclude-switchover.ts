import { pollUntil } from "../../../base/clock.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { describeError, VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { findNode, findNodeByAddress, type NodeId } from "../../../config/topology.ts";
import {
  getRecoveryLeaseKind,
  requireNode,
  withLease,
  withNodeConnection,
  queryNode,
  type Context,
  type ObservingContext,
} from "../../../engine/context.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import { queryInfo } from "../../../redis/connection.ts";
import { getReplicationInfo } from "../../../redis/info.ts";
import { startSentinelFailover } from "../promotion/request-failover.ts";
import { assertNoErrorReply } from "../promotion/pending-demotion.ts";
import { applyTimingToAllSentinels } from "../../../engine/actions/sentinel-periods.ts";
import { resolveSwitchoverServerAddress } from "./switchover-record.ts";
import { SWITCHOVER_RECORD, type SwitchoverRecord } from "../../../state/switchover-record.ts";
import { getReportedMasterIdOrAddress } from "../../../cluster/cluster-view.ts";
import { restoreChangedSettings, restoreLeftoverSettings } from "./restore-settings.ts";
import { evaluateSwitchover, isSwitchoverRecent, listRestorableLeftovers } from "./switchover-decision.ts";
import { nullIfDamaged } from "../../../engine/damaged-records.ts";

/** The outcome of concluding a switchover: rolled back or finished. */
export type SwitchoverOutcome = "undone" | "finished";

/**
 * Waits until the Sentinels have settled a running switchover, then finishes or rolls it back and restores
 * its temporary settings.
 * @returns the outcome, or null if no switchover is running
 * @throws {VedetteError} on timeout, or if the outcome cannot be recorded
 */
export async function concludeSwitchover(ctx: Context): Promise<SwitchoverOutcome | null> {
  const { failoverTimeoutMs, downAfterMs, periods } = ctx.topology.sentinel;
  const timeoutMs = 2 * failoverTimeoutMs + downAfterMs + 8 * periods.publish;
  let reason = "the state of the cluster is unknown";
  const concluded = await pollUntil(
    async () => {
      const record = await ctx.runtime.store.read(SWITCHOVER_RECORD);
      if (record?.state !== "running") return "none";
      const snapshot = await observeCluster(ctx);
      const decision = evaluateSwitchover(record, snapshot);
      reason = decision.do === "wait" ? decision.reason : `${record.from} is not responding`;
      try {
        return await tryConcludeSwitchover(ctx, record, snapshot);
      } catch (error) {
        reason = describeError(error);
        return null;
      }
    },
    { timeoutMs, intervalMs: 50, clock: ctx.clock },
  );
  if (concluded === "none") return null;
  if (concluded !== null) {
    await saveSwitchoverOutcome(ctx, concluded.record, concluded.outcome);
    return concluded.outcome;
  }
  throw new VedetteError(
    `concluding the switchover of ${ctx.topology.name}: timed out after ${timeoutMs / 1000} s: ${reason}`,
    {
      code: "TIMEOUT",
      next: advise`run ${vedette`status`}; the supervisor, ${vedette`up`} or the next switchover will retry`,
    },
  );
}

/**
 * Concludes a switchover whose process has exited, once the Sentinels have settled it. Takes the lease and
 * checks again, because the command may still be running. Also calls `restoreLeftoverSettings` when that has work.
 * @returns a sentence that describes what was done, or null if nothing was done
 */
export async function concludeAbandonedSwitchover(
  ctx: ObservingContext,
  snapshot: Snapshot,
): Promise<string | null> {
  const abandoned = await ctx.runtime.store.read(SWITCHOVER_RECORD).catch(nullIfDamaged); // a finding reports that
  if (abandoned !== null && listRestorableLeftovers(abandoned, snapshot).length > 0)
    return withLease(ctx, "switchover recovery", getRecoveryLeaseKind(ctx.topology), async () => {
      await restoreLeftoverSettings(ctx);
      return null;
    });
  if (abandoned?.state !== "running" || evaluateSwitchover(abandoned, snapshot).do === "wait") return null;
  return withLease(ctx, "switchover recovery", getRecoveryLeaseKind(ctx.topology), async () => {
    const record = await ctx.runtime.store.read(SWITCHOVER_RECORD);
    if (record?.state !== "running" || record.startedAt !== abandoned.startedAt) return null;
    const current = await observeCluster(ctx);
    const concluded = await tryConcludeSwitchover(ctx, record, current);
    if (concluded === null) return null;
    const { outcome } = concluded;
    await saveSwitchoverOutcome(ctx, concluded.record, outcome);
    const subject = `the interrupted switchover from ${record.from} to ${record.to}`;
    if (outcome === "undone") return `${subject} was rolled back`;
    const master = getReportedMasterIdOrAddress(current);
    return master === record.to ? `${subject} was completed` : `${subject} ended with ${master} as master`;
  });
}

/**
 * Finishes or rolls back the switchover and restores its settings. Returns the outcome and a record with the remaining
 * settings, or null if it is too early.
 *
 * On plain hosts, two supervisors may run this at once, or one may run it for an old record. Every command therefore
 * depends on what the servers report now.
 */
async function tryConcludeSwitchover(
  ctx: ObservingContext,
  record: SwitchoverRecord,
  snapshot: Snapshot,
): Promise<{ record: SwitchoverRecord; outcome: SwitchoverOutcome } | null> {
  const decision = evaluateSwitchover(record, snapshot);
  if (decision.do === "wait") return null;
  if (decision.do === "request-failover") {
    // This refuses if another process has completed the failover since the snapshot.
    (await startSentinelFailover(ctx, decision.sentinel, snapshot)).epochListener.close();
    return null;
  }
  const isRecent = isSwitchoverRecent(ctx.topology, record, snapshot.observedAt);
  if (decision.do === "undo" && record.isCoordinated === true) await cancelRoleSwap(ctx, record, snapshot);
  if (decision.do === "finish" && !(await demoteOldMaster(ctx, record, decision.master, snapshot)))
    return null;
  if (isRecent) await endWritePause(ctx, record.from, snapshot);
  const { remaining, errors } = await restoreChangedSettings(ctx, record);
  if (errors.length > 0) throw errors[0];
  await applyTimingToAllSentinels(ctx);
  if (isRecent) await ctx.runtime.holds?.release(record.from);
  return {
    record: { ...record, changed: remaining },
    outcome: decision.do === "undo" ? "undone" : "finished",
  };
}

/** Records the outcome. Call it last, because on plain hosts it fails or blocks if any host has failed. */
export async function saveSwitchoverOutcome(
  ctx: ObservingContext,
  record: SwitchoverRecord,
  outcome: SwitchoverOutcome,
): Promise<void> {
  const state = outcome === "undone" ? "undone" : "done";
  try {
    await ctx.runtime.store.write(SWITCHOVER_RECORD, { ...record, state });
  } catch (error) {
    const result =
      outcome === "undone" ? `was rolled back and ${record.from} is still master` : "has moved the master";
    throw new VedetteError(
      `the switchover ${result}, and its settings were restored, but that could not be recorded: ${describeError(error)}`,
      { cause: error, next: advise`run ${vedette`status`}; the supervisor completes the record` },
    );
  }
}

/**
 * Cancels a `FAILOVER` command that no Sentinel is waiting for, and restores the master role of the node that
 * the Sentinels still report as master. Does nothing if that node never received the command.
 */
async function cancelRoleSwap(
  ctx: ObservingContext,
  { from, to }: SwitchoverRecord,
  snapshot: Snapshot,
): Promise<void> {
  const observed = snapshot.nodes.find((each) => each.node === from);
  if (observed?.state !== "up") return;
  await withNodeConnection(ctx, from, async (redis) => {
    const { role, masterHost, masterPort } = getReplicationInfo(await queryInfo(redis, "replication"));
    const source = findNodeByAddress(ctx.topology, masterHost ?? "", masterPort ?? 0)?.id;
    if (role !== "master" && (observed.role === "master" || source !== to))
      throw new VedetteError(`rolling back the switchover: the role of ${from} has just changed`);
    const [, ...replies] = await redis.callPipelined([
      ["FAILOVER", "ABORT"], // fails if none is in progress
      ["REPLICAOF", "NO", "ONE"],
      ["CONFIG", "REWRITE"],
    ]);
    assertNoErrorReply(replies);
  });
}

/**
 * Makes the old master a replica of the new one, which the Sentinels would do only 10 s later.
 * @returns false while the demotion is not certain. A hung node could resume as master, so its fence must
 *   stay in place.
 */
async function demoteOldMaster(
  ctx: ObservingContext,
  record: SwitchoverRecord,
  master: NodeId,
  snapshot: Snapshot,
): Promise<boolean> {
  const { from, isCoordinated = false } = record;
  // an external server stays fenced until the Sentinels demote it
  if (findNode(ctx.topology, from) === null) return !(await isExternalServerMaster(ctx, from));
  const status = snapshot.nodes.find((each) => each.node === from);
  // it asks the Sentinels for its role when it starts
  if (status?.state === "down" || status?.state === "waiting") return true;
  if (status?.state !== "up") return false;
  // In a coordinated failover the node demotes itself, but keeps its clients and does not save its new role.
  const mayHaveClients = isCoordinated && isSwitchoverRecent(ctx.topology, record, snapshot.observedAt);
  if (status.role !== "master" && !mayHaveClients) return true;
  if (status.role === "master") {
    // Since the snapshot, the Sentinels may have begun to promote this node again.
    const decision = evaluateSwitchover(record, await observeCluster(ctx));
    if (decision.do !== "finish" || decision.master !== master) return false;
  }
  const { host, port } = requireNode(ctx.topology, master);
  const [reply] = await withNodeConnection(ctx, from, (redis) =>
    redis.callPipelined([
      ["REPLICAOF", host, String(port)],
      ["CLIENT", "KILL", "TYPE", "normal"],
      ["CONFIG", "REWRITE"],
    ]),
  );
  if (reply instanceof Error) throw reply;
  return true;
}

/**
 * Returns true if an external server still reports the master role; the Sentinels demote it eventually. An
 * unreachable server counts as not being master.
 */
async function isExternalServerMaster(ctx: ObservingContext, address: string): Promise<boolean> {
  const role = await queryNode(ctx, resolveSwitchoverServerAddress(ctx.topology, address), "ROLE").catch(
    () => null,
  );
  return Array.isArray(role) && String(role[0]) === "master";
}

/** Ends the old master's write pause, so that clients do not have to wait for it to expire. */
async function endWritePause(ctx: ObservingContext, from: NodeId, snapshot: Snapshot): Promise<void> {
  if (snapshot.nodes.find((each) => each.node === from)?.state !== "up") return;
  await queryNode(ctx, from, "CLIENT", "UNPAUSE");
}
