import { pollUntil } from "../../../base/clock.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { describeError, VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { findNode, type NodeId } from "../../../config/topology.ts";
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
import { rewriteConfigFile } from "../../../engine/actions/config-rewrite.ts";
import { assertNoErrorReply } from "../promotion/pending-demotion.ts";
import { applyTimingToAllSentinels } from "../../../engine/actions/sentinel-periods.ts";
import {
  resolveSwitchoverServerAddress,
  SWITCHOVER_RECORD,
  type OriginalSettingValue,
  type SwitchoverRecord,
} from "./switchover-record.ts";
import { getReportedMasterIdOrAddress } from "../../../cluster/cluster-view.ts";
import { evaluateSwitchover } from "./switchover-decision.ts";

/** The outcome of concluding a switchover: rolled back or finished. */
export type SwitchoverOutcome = "undone" | "finished";

/**
 * Waits until the Sentinels have settled a running switchover, then finishes or rolls it back and restores
 * its temporary settings.
 * @returns the outcome, or null if no switchover is running
 * @throws {VedetteError} on timeout
 */
export async function concludeSwitchover(ctx: Context): Promise<SwitchoverOutcome | null> {
  const { failoverTimeoutMs, downAfterMs, periods } = ctx.topology.sentinel;
  const timeoutMs = 2 * failoverTimeoutMs + downAfterMs + 8 * periods.publish;
  let reason = "the state of the cluster is unknown";
  const concluded = await pollUntil(
    async () => {
      const record = await ctx.runtime.store.read(SWITCHOVER_RECORD);
      if (record?.state !== "running") return { outcome: null };
      const snapshot = await observeCluster(ctx);
      const decision = evaluateSwitchover(record, snapshot);
      reason = decision.do === "wait" ? decision.reason : `${record.from} is not responding`;
      try {
        const outcome = await tryConcludeSwitchover(ctx, record, snapshot);
        return outcome === null ? null : { outcome };
      } catch (error) {
        reason = describeError(error);
        return null;
      }
    },
    { timeoutMs, intervalMs: 50, clock: ctx.clock },
  );
  if (concluded !== null) return concluded.outcome;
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
 * checks again, because the command may still be running.
 * @returns a sentence that describes what was done, or null if nothing was done
 */
export async function concludeAbandonedSwitchover(
  ctx: ObservingContext,
  snapshot: Snapshot,
): Promise<string | null> {
  const abandoned = await ctx.runtime.store.read(SWITCHOVER_RECORD);
  if (abandoned?.state !== "running" || evaluateSwitchover(abandoned, snapshot).do === "wait") return null;
  return withLease(ctx, "switchover recovery", getRecoveryLeaseKind(ctx.topology), async () => {
    const record = await ctx.runtime.store.read(SWITCHOVER_RECORD);
    if (record?.state !== "running" || record.startedAt !== abandoned.startedAt) return null;
    const current = await observeCluster(ctx);
    const outcome = await tryConcludeSwitchover(ctx, record, current);
    if (outcome === null) return null;
    const subject = `the interrupted switchover from ${record.from} to ${record.to}`;
    if (outcome === "undone") return `${subject} was rolled back`;
    const master = getReportedMasterIdOrAddress(current);
    return master === record.to ? `${subject} was completed` : `${subject} ended with ${master} as master`;
  });
}

/**
 * Finishes or rolls back the switchover and restores its settings. Returns null if it is too early to do so.
 */
async function tryConcludeSwitchover(
  ctx: ObservingContext,
  record: SwitchoverRecord,
  snapshot: Snapshot,
): Promise<SwitchoverOutcome | null> {
  const decision = evaluateSwitchover(record, snapshot);
  if (decision.do === "wait") return null;
  if (decision.do === "request-failover") {
    await queryNode(ctx, decision.sentinel, "SENTINEL", "FAILOVER", ctx.topology.name);
    return null;
  }
  if (decision.do === "undo" && record.isCoordinated === true)
    await cancelRoleSwap(ctx, record.from, snapshot);
  if (decision.do === "finish" && !(await demoteOldMaster(ctx, record, decision.master, snapshot)))
    return null;
  await endWritePause(ctx, record.from, snapshot);
  await restoreSwitchoverSettings(ctx);
  await applyTimingToAllSentinels(ctx);
  await ctx.runtime.holds?.release(record.from);
  const state = decision.do === "undo" ? "undone" : "done";
  await ctx.runtime.store.write(SWITCHOVER_RECORD, { ...record, changed: [], state });
  return decision.do === "undo" ? "undone" : "finished";
}

/**
 * Cancels a `FAILOVER` command that no Sentinel is waiting for, and restores the master role of the node that
 * the Sentinels still report as master. Does nothing if that node never received the command.
 */
async function cancelRoleSwap(ctx: ObservingContext, from: NodeId, snapshot: Snapshot): Promise<void> {
  if (snapshot.nodes.find((each) => each.node === from)?.state !== "up") return;
  const [, ...replies] = await withNodeConnection(ctx, from, (redis) =>
    redis.callPipelined([
      ["FAILOVER", "ABORT"], // fails if none is in progress
      ["REPLICAOF", "NO", "ONE"],
      ["CONFIG", "REWRITE"],
    ]),
  );
  assertNoErrorReply(replies);
}

/**
 * Makes the old master a replica of the new one, which the Sentinels would do only 10 s later.
 * @returns false while the demotion is not certain. A hung node could resume as master, so its fence must
 *   stay in place.
 */
async function demoteOldMaster(
  ctx: ObservingContext,
  { from, isCoordinated = false }: SwitchoverRecord,
  master: NodeId,
  snapshot: Snapshot,
): Promise<boolean> {
  // an external server stays fenced until the Sentinels demote it
  if (findNode(ctx.topology, from) === null) return !(await isExternalServerMaster(ctx, from));
  const status = snapshot.nodes.find((each) => each.node === from);
  // it asks the Sentinels for its role when it starts
  if (status?.state === "down" || status?.state === "waiting") return true;
  if (status?.state !== "up") return false;
  // In a coordinated failover the node demotes itself, but keeps its clients and does not save its new role.
  if (status.role !== "master" && !isCoordinated) return true;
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

/**
 * Restores and persists the settings that a switchover changed. A stopped node is skipped, because its start
 * sets them again.
 */
export async function restoreSwitchoverSettings(ctx: ObservingContext): Promise<void> {
  const record = await ctx.runtime.store.read(SWITCHOVER_RECORD);
  if (record === null || record.changed.length === 0) return;
  const processes = await ctx.runtime.nodes.inspect();
  const failures: { id: NodeId; error: unknown }[] = [];
  for (const id of new Set(record.changed.map(({ node }) => node))) {
    const nodeSettings = record.changed.filter(({ node }) => node === id);
    const isManaged = findNode(ctx.topology, id) !== null;
    const state = processes.find((each) => each.node === id)?.state;
    if (isManaged && state !== "running" && state !== "unknown") continue;
    await restoreServer(ctx, id, nodeSettings).catch((error: unknown) => {
      if (state === "running") failures.push({ id, error });
      else ctx.report(describeError(error), { level: "warn", err: error }); // an external server or a lost host may never come back
    });
  }
  // Throw only after all nodes were tried, so that an unreachable node does not block the others.
  const remaining = record.changed.filter(({ node }) => failures.some(({ id }) => id === node));
  await ctx.runtime.store.write(SWITCHOVER_RECORD, { ...record, changed: remaining });
  if (failures[0] !== undefined) throw failures[0].error;
}

async function restoreServer(
  ctx: ObservingContext,
  id: string,
  changed: readonly OriginalSettingValue[],
): Promise<void> {
  try {
    await withNodeConnection(ctx, resolveSwitchoverServerAddress(ctx.topology, id), async (redis) => {
      for (const { name, previous } of changed) await redis.call("CONFIG", "SET", name, previous);
      if (findNode(ctx.topology, id) !== null) await redis.call("CONFIG", "REWRITE");
      else await rewriteConfigFile(redis);
    });
  } catch (error) {
    const names = changed.map(({ name, previous }) => `${name} ${previous}`).join(", ");
    throw new VedetteError(`restoring ${names} on ${id}: ${describeError(error)}`, {
      cause: error,
      next: advise`run ${vedette`up`} to retry; the supervisor and the next switchover also retry automatically`,
    });
  }
}
