import { getSwitchoverReadyTimeoutMs } from "../../cluster/preconditions/switchover-preconditions.ts";
import { checkPreconditions } from "../../cluster/preconditions/check-preconditions.ts";
import { listConvergenceIssues, listNodeConvergenceIssues } from "../../cluster/availability/convergence.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import {
  getReportedMasterIdOrAddress,
  findReachableMaster,
  isConnectedReplica,
  isWritableMaster,
} from "../../cluster/cluster-view.ts";
import { VedetteError, createRefusalError } from "../../base/errors.ts";
import {
  advise,
  CONFIG_FILE,
  isCommandPart,
  START_PROCESSES,
  toRemedy,
  vedette,
  type Advice,
} from "../../base/remedy.ts";
import { listAllNodes, type NodeId } from "../../config/topology.ts";
import { awaitCluster } from "../../engine/actions/await-cluster.ts";
import { loadContextForRunningNodes, requireNode, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { assertCertificateKeepsAddresses } from "../security/certificate-coverage.ts";
import { bringClusterDown } from "./down.ts";
import { assertNoConfigRisks } from "./eviction-check.ts";
import { getLongDataLoadWarning } from "./restart-warnings.ts";
import { checkReplicasCanResync } from "./resync-check.ts";
import { previewRestart } from "./lifecycle-impacts.ts";
import { assertNodeCanRestart, restartNode } from "./node-operations.ts";
import { switchOverBeforeRestart, performRollingRestart } from "./rolling-restart.ts";
import { planRollingRestart, type RestartPlan } from "./plan-restart.ts";
import {
  assertHostsAvailable,
  assertStopTargetsManagedNodes,
  assertAccessSettingsUnchanged,
} from "../../engine/preconditions.ts";
import { assertClusterCanRestart, bringClusterUp, listRunningNodes } from "./up.ts";
import { createImpactConfirmationPrompt, type Proposal, type Operation } from "../../engine/operation.ts";
import { SETTLE_TIMEOUT_MS } from "../../engine/common-steps.ts";
import { checkNoReplicaDiverged } from "../../cluster/failover/divergence.ts";

export interface RestartRequest {
  /** The node to restart, or null for the entire cluster. */
  node: NodeId | null;
  /** Stops all nodes before starting any. Required for changes that cannot be rolled out node by node. */
  allAtOnce: boolean;
  /**
   * The time a single restarted node has to get in sync, in ms. If null, waits as long as the sync makes
   * progress.
   */
  waitMs: number | null;
  /** True if the workstation has checked that the data fits, before it stopped the cluster. */
  isEvictionChecked?: boolean;
}

export interface RestartResult {
  /** The nodes, in order. */
  restarted: NodeId[];
  /**
   * The master afterward.
   *
   * Null if there is none, for example after restarting one node of an unhealthy cluster.
   */
  master: NodeId | null;
  seconds: number;
}

const ALL_AT_ONCE_HINT = advise`run ${vedette`restart --all-at-once`}, which interrupts reads and writes for several seconds`;

/**
 * Restarts the cluster or one node without interrupting clients. Each node is restarted once the previous one
 * is healthy again, and the master only after a switchover.
 */
export const restartOperation: Operation<RestartRequest, RestartPlan, RestartResult> = {
  propose: (ctx, request) =>
    request.node === null ? proposeClusterRestart(ctx, request) : proposeNodeRestart(ctx, request.node),
  preview: async (ctx, _, plan) => {
    const snapshot = await observeCluster(await loadContextForRunningNodes(ctx));
    const master = snapshot.master?.node ?? null;
    const slowStart = master === null ? null : await getLongDataLoadWarning(ctx, snapshot, master);
    return previewRestart(ctx.topology, snapshot, plan, slowStart);
  },
  run: async (ctx, { node, waitMs }, plan, signal) => {
    const startedAt = ctx.clock.monotonic();
    const restarted =
      node === null ? await restartAll(ctx, plan, signal) : await restartOne(ctx, node, plan, waitMs, signal);
    const master = getReportedMasterIdOrAddress(await observeCluster(ctx));
    const seconds = Math.round((ctx.clock.monotonic() - startedAt) / 100) / 10;
    return { restarted, master, seconds };
  },
};

async function proposeClusterRestart(ctx: Context, request: RestartRequest): Promise<Proposal<RestartPlan>> {
  const { topology } = ctx;
  const activity = `restarting ${topology.name}`;
  await assertHostsAvailable(ctx, activity, "all");
  const running = await observeCluster(await loadContextForRunningNodes(ctx));
  const everyNode = listAllNodes(topology).map(({ id }) => id);
  const planDefaults = { order: everyNode, switchoverFrom: null };
  if ([...running.nodes, ...running.sentinels].every(({ pid }) => pid === null)) {
    assertStopTargetsManagedNodes(ctx, running);
    if (request.isEvictionChecked !== true) await assertNoConfigRisks(ctx, activity);
    return { plan: { strategy: "start", ...planDefaults, costs: [] }, question: null };
  }
  if (request.allAtOnce) {
    await assertClusterCanRestart(ctx);
    const { master } = running;
    if (master !== null && master.node === null)
      throw createRefusalError(
        `${activity}: its master is ${master.host}:${master.port}, which is not in vedette.yaml`,
        advise`add that node to ${CONFIG_FILE} again, or first promote another node with ${vedette`switchover --to NODE`}`,
      );
    const slowStartWarning =
      master?.node == null ? null : await getLongDataLoadWarning(ctx, running, master.node);
    const costs = ["clients cannot read or write for several seconds", slowStartWarning].filter(
      (cost) => cost !== null,
    );
    const question = createImpactConfirmationPrompt(costs, `Restart all nodes of ${topology.name} at once?`);
    return { plan: { strategy: "all-at-once", ...planDefaults, costs }, question };
  }
  const snapshot = await assertReadyForRollingRestart(ctx, activity);
  const warnings = await checkReplicasCanResync(ctx, snapshot, activity, { restarted: everyNode });
  const plan = { ...planRollingRestart(topology, snapshot, everyNode), warnings };
  return { plan, question: createImpactConfirmationPrompt(plan.costs, "Restart the nodes one at a time?") };
}

/**
 * Checks that the cluster could survive the loss of any node, as a rolling restart requires, and returns the
 * snapshot.
 *
 * Waits a few seconds for a cluster that is still recovering from a restart or a failover, but not for
 * problems that need manual intervention. Throws without changing anything.
 * @param alternative what to suggest instead of the rolling operation, or null if there is none
 */
export async function assertReadyForRollingRestart(
  ctx: Context,
  activity: string,
  alternative: Advice | null = ALL_AT_ONCE_HINT,
): Promise<Snapshot> {
  await assertClusterCanRestart(ctx);
  const { topology } = ctx;
  await assertAccessSettingsUnchanged(ctx, activity, await listRunningNodes(ctx));
  const getRefusal = (observed: Snapshot) =>
    checkPreconditions(topology, observed, { operation: "switchover", to: null, lastMoveAt: null });
  const listUnmetConditions = (observed: Snapshot) => {
    const refused = getRefusal(observed);
    return refused === null ? listConvergenceIssues(topology, observed) : [refused.reason];
  };
  // This observation tolerates slow Sentinels on a busy host; those in the wait below do not.
  const divergence = checkNoReplicaDiverged(await observeCluster(ctx));
  if (divergence !== null) throw createRefusalError(`${activity}: ${divergence.reason}`, divergence.next);
  const { snapshot, missing } = await awaitCluster(ctx, {
    missing: listUnmetConditions,
    shouldGiveUp: needsIntervention,
    stallTimeoutMs: getSwitchoverReadyTimeoutMs(topology),
  });
  if (missing.length > 0) {
    const remediation =
      topology.redis.nodes.length === 1
        ? (alternative ?? "add a replica first")
        : (getRefusal(snapshot)?.next ?? advise`run ${START_PROCESSES}`);
    const next =
      alternative === null ||
      toRemedy(remediation).some((part) => isCommandPart(part) && part.args.includes("--all-at-once"))
        ? remediation
        : advise`${remediation}; or ${alternative}`;
    throw createRefusalError(`${activity} one node at a time: ${missing[0]}`, next);
  }
  assertCertificateKeepsAddresses(ctx, snapshot, activity);
  return snapshot;
}

/**
 * Returns true if the cluster will stay degraded until a user intervenes. Nodes that the supervisor will
 * restart do not count.
 */
export function needsIntervention({ nodes, sentinels, supervisor, pause, operation }: Snapshot): boolean {
  if (operation?.kind === "repair") return false;
  // A Sentinel that runs but does not reply is usually just on a busy host. The supervisor starts any node
  // whose desired state is running, such as one left stopped by a killed restart command.
  const isDown = [...nodes, ...sentinels].some(
    ({ pid, shouldRun }) => pid === null && !(shouldRun && supervisor.running),
  );
  return isDown || pause !== null || nodes.length === 1;
}

async function proposeNodeRestart(ctx: Context, id: NodeId): Promise<Proposal<RestartPlan>> {
  requireNode(ctx.topology, id);
  // Fail now, so that the master is not moved for a restart that cannot succeed.
  await assertNodeCanRestart(ctx, id);
  const snapshot = await observeCluster(await loadContextForRunningNodes(ctx));
  // The node's own watcher may not have recorded the divergence yet, and the restart resets the counter.
  const divergence = checkNoReplicaDiverged({ nodes: snapshot.nodes.filter(({ node }) => node === id) });
  if (divergence !== null && findReachableMaster(snapshot) !== undefined)
    throw createRefusalError(`restarting ${id}: ${divergence.reason}`, divergence.next);
  const plan: RestartPlan = {
    strategy: "rolling",
    order: [id],
    switchoverFrom: null,
    costs: [],
  };
  const checkResync = () => checkReplicasCanResync(ctx, snapshot, `restarting ${id}`, { restarted: [id] });
  const isUnconfirmedMaster =
    snapshot.master === null && snapshot.nodes.some((each) => each.node === id && isWritableMaster(each));
  if (isUnconfirmedMaster) {
    const costs = [
      `${id} has the master role, but no majority of the Sentinels reports a master, so a switchover is not possible`,
      "clients cannot write until the Sentinels confirm a master",
    ];
    const question = createImpactConfirmationPrompt(costs, `Restart ${id} anyway?`);
    return { plan: { ...plan, asMaster: true, costs }, question };
  }
  // A replica that is out of sync loses nothing by a restart, which may be what repairs it.
  if (snapshot.master?.node !== id) {
    const isInSync = snapshot.nodes.some((status) => status.node === id && isConnectedReplica(status));
    return { plan: { ...plan, warnings: isInSync ? await checkResync() : [] }, question: null };
  }
  if (findReachableMaster(snapshot)?.node !== id)
    return { plan: { ...plan, asMaster: true }, question: null };
  const refusal = checkPreconditions(ctx.topology, await observeCluster(ctx), {
    operation: "switchover",
    to: null,
    lastMoveAt: null,
  });
  if (refusal === null)
    return { plan: { ...plan, switchoverFrom: id, warnings: await checkResync() }, question: null };
  const slowStartWarning = await getLongDataLoadWarning(ctx, snapshot, id);
  const costs = [
    `${id} is the master, and a switchover is not currently possible: ${refusal.reason}`,
    `clients cannot write until ${id} has restarted${slowStartWarning === null ? "" : `, and ${slowStartWarning}`}`,
  ];
  return {
    plan: { ...plan, asMaster: true, costs },
    question: createImpactConfirmationPrompt(costs, `Restart ${id} anyway?`),
  };
}

async function restartAll(ctx: Context, { strategy }: RestartPlan, signal: AbortSignal): Promise<NodeId[]> {
  const all = listAllNodes(ctx.topology).map(({ id }) => id);
  const advice = advise`run ${vedette`status`}, and retry the command once the cluster is healthy`;
  if (strategy === "rolling")
    return performRollingRestart(ctx, `restarting ${ctx.topology.name}`, all, signal, {
      switchoverTiming: "last",
      advice,
      by: "vedette restart",
    });
  if (strategy === "all-at-once") await bringClusterDown(ctx, false);
  await bringClusterUp(ctx, { force: null, supervisor: true });
  return all;
}

/**
 * Restarts one node. Returns once it is healthy again, or once it is running and has no master to replicate
 * from.
 */
async function restartOne(
  ctx: Context,
  id: NodeId,
  plan: RestartPlan,
  waitMs: number | null,
  signal: AbortSignal,
): Promise<NodeId[]> {
  // If a failover happened during the confirmation prompt, a switchover might move the master back to this
  // node.
  if (plan.switchoverFrom !== null && (getReportedMasterIdOrAddress(await observeCluster(ctx)) ?? id) === id)
    await switchOverBeforeRestart(ctx, id, signal);
  await restartNode(ctx, id, plan.asMaster === true);
  const expiresAt = ctx.clock.monotonic() + (waitMs ?? Infinity);
  const hasNoMaster = (observed: Snapshot) =>
    observed.master?.node !== id && findReachableMaster(observed) === undefined;
  const { snapshot, missing } = await awaitCluster(ctx, {
    missing: (observed) => listNodeConvergenceIssues(ctx.topology, observed, id),
    shouldGiveUp: (observed) => hasNoMaster(observed) || ctx.clock.monotonic() >= expiresAt,
    stallTimeoutMs: waitMs ?? SETTLE_TIMEOUT_MS,
    signal,
    reportProgress: true,
  });
  signal.throwIfAborted();
  if (missing.length === 0) return [id];
  if (!hasNoMaster(snapshot))
    throw new VedetteError(`restarting ${id}: the node is running again, but ${missing[0]}`, {
      next: advise`run ${vedette`status`}`,
    });
  ctx.report(`${id} is running, but there is no master to replicate from`);
  return [id];
}
