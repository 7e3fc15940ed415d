import {
  findNodesOnOtherBuild,
  findStrandedReplicas,
  type ServerBuild,
  type InstalledServerBuild,
} from "../../cluster/versions/server-build.ts";
import {
  compareFeatureVersions,
  formatRelease,
  isOlderRelease,
} from "../../cluster/versions/version-compatibility.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { VedetteError, createRefusalError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { PREVIOUS_BINARY_RECORD } from "../../state/state-records.ts";
import { EXTERNAL_MASTER_RECORD } from "../../state/adoption-records.ts";
import { listAllNodes, type NodeId, type Topology } from "../../config/topology.ts";
import { withLease, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { collectBackupDiagnostics } from "../backup/backup-diagnostics.ts";
import { detectInstalledServerBuild, detectServerBuildsByHost } from "../../engine/installed-server.ts";
import { performRollingRestart, waitUntilRedundant } from "../lifecycle/rolling-restart.ts";
import { restartNode } from "../lifecycle/node-operations.ts";
import { listPreflightWarnings, type PreflightReport } from "./preflight/preflight-report.ts";
import { assertPreflightPassed } from "./preflight/preflight-refusal.ts";
import { preflightUpgrade } from "./preflight/preflight.ts";
import { findNodesWithTooNewDataFormat } from "../lifecycle/data-compatibility.ts";
import { listSafetyCopyLosses } from "../safety-copies/safety-copy-loss.ts";
import { reinitReplica } from "../lifecycle/reinit.ts";
import { assertReadyForRollingRestart, type RestartResult } from "../lifecycle/restart.ts";
import { checkReplicasCanResync } from "../lifecycle/resync-check.ts";
import { planRollingRestart, type RestartPlan } from "../lifecycle/plan-restart.ts";
import { assertClusterCanRestart } from "../lifecycle/up.ts";
import { createImpactConfirmationPrompt, type Proposal, type Operation } from "../../engine/operation.ts";
import { isConnectedReplica, findReachableMaster } from "../../cluster/cluster-view.ts";
import { assertHostsAvailable } from "../../engine/preconditions.ts";

export interface UpgradePlan extends Pick<RestartPlan, "order" | "switchoverFrom" | "costs" | "warnings"> {
  /**
   * The target server.
   *
   * It is the installed binary or the one in the image.
   */
  to: InstalledServerBuild;
  /** The nodes that run a different build. */
  from: (ServerBuild & { node: NodeId })[];
  /** Nodes that keep exiting, for example after a failed upgrade. They are upgraded first. */
  failing: NodeId[];
  /** Replicas whose data the target cannot read, because a newer server wrote it. They are rebuilt from the master. */
  rebuilt: NodeId[];
  /**
   * The safety copies that those rebuilds delete, as text.
   *
   * See `listSafetyCopyLosses`.
   */
  losses: string[];
  /** Null if there is nothing to do. */
  preflight: PreflightReport | null;
  /** On Linux hosts, the value of `binaries` that `--target` or `--rollback` selects. */
  binaries?: string | null;
}

interface UpgradeRequest {
  /**
   * True for a rollback. The recorded rollback target is then left unchanged, so that repeating an
   * interrupted rollback does not upgrade again.
   */
  isRollback: boolean;
  /** The names given to `--accept`. */
  accept?: readonly string[];
}

export type UpgradeResult = RestartResult & Pick<UpgradePlan, "to" | "preflight">;

/**
 * Restarts every node on the currently installed server without interrupting clients.
 *
 * Progress is not recorded: after an interruption, the next run finds the nodes that still run another
 * version. A replica may be unable to read what a newer master sends. So the master is upgraded last, and in
 * a downgrade it switches over as soon as a downgraded replica can take over.
 */
export const upgradeOperation: Operation<UpgradeRequest, UpgradePlan, UpgradeResult> = {
  propose: proposeUpgrade,
  run: async (ctx, { isRollback }, plan, signal) => {
    const { from, to, failing, rebuilt, losses, switchoverFrom } = plan;
    const startedAt = ctx.clock.monotonic();
    const restartFirst = [...failing, ...rebuilt];
    const pending = from.map(({ node }) => node).filter((node) => !restartFirst.includes(node));
    const master = from.find(({ node }) => node === switchoverFrom);
    await withLease(ctx, "upgrade", "change", async () => {
      if (!isRollback) await recordRollbackTarget(ctx, master ?? from[0]);
      // Restart the supervisor, which would otherwise keep starting nodes with the old binaries.
      if ((await ctx.runtime.supervisor.getStatus()).pid !== null) await ctx.runtime.supervisor.start();
    });
    for (const node of failing) await restartNode(ctx, node, false);
    for (const node of rebuilt) {
      await waitUntilRedundant(ctx, describeActivity(ctx.topology), signal);
      await reinitReplica(ctx, { node, keepOldData: true, keepEarlierCopies: true }, { losses });
    }
    const switchoverTiming = master !== undefined && isOlderRelease(to, master) ? "first" : "last";
    const advice = advise`check ${vedette`status`}, then repeat the command to resume, or run ${vedette`upgrade --rollback`}`;
    const restartRemaining = () =>
      performRollingRestart(ctx, describeActivity(ctx.topology), pending, signal, {
        switchoverTiming,
        advice,
        by: "vedette upgrade",
      });
    const isDone = pending.length + restartFirst.length === 0;
    const restarted = isDone ? [] : [...restartFirst, ...(await restartRemaining())];
    const snapshot = await observeCluster(ctx);
    const seconds = Math.round((ctx.clock.monotonic() - startedAt) / 100) / 10;
    return { restarted, master: snapshot.master?.node ?? null, seconds, to, preflight: plan.preflight };
  },
};

/**
 * Records the server that a rollback returns to.
 * @param reference the node whose current server is recorded. Pass the master if it is to be upgraded,
 *   because other nodes may run the version of a failed upgrade.
 */
async function recordRollbackTarget(
  { runtime, topology }: Context,
  reference: UpgradePlan["from"][number] | undefined,
): Promise<void> {
  // Each host must save its own copy of a binary that a package upgrade has replaced.
  if (reference !== undefined && runtime.binaries.getVersionsByHost !== undefined)
    await Promise.all(listAllNodes(topology).map(({ id }) => runtime.binaries.getSource(id)));
  const by = reference === undefined ? null : await runtime.binaries.getSource(reference.node);
  if (reference !== undefined && by !== null)
    await runtime.store.write(PREVIOUS_BINARY_RECORD, { by, version: reference.version });
}

function describeActivity({ name }: Pick<Topology, "name">): string {
  return `upgrading ${name}`;
}

/** Throws if the hosts have different server releases, because the preflight check covers only one. */
function assertSameRelease(topology: Topology, buildsByHost: ReadonlyMap<string, ServerBuild>): void {
  if (new Set([...buildsByHost.values()].map(formatRelease)).size <= 1) return;
  const installed = [...buildsByHost].map(([hostName, build]) => `${formatRelease(build)} on ${hostName}`);
  throw createRefusalError(
    `${describeActivity(topology)}: the hosts have different servers installed (${installed.join(", ")})`,
    "install the same version on every host, then run the command again",
  );
}

async function proposeUpgrade(ctx: Context, { accept = [] }: UpgradeRequest): Promise<Proposal<UpgradePlan>> {
  const { topology } = ctx;
  await assertHostsAvailable(ctx, describeActivity(topology), "all");
  const buildsByHost = await detectServerBuildsByHost(ctx);
  assertSameRelease(topology, buildsByHost);
  const to = await detectInstalledServerBuild(ctx);
  const snapshot = await observeCluster(ctx);
  const statuses = [...snapshot.nodes, ...snapshot.sentinels];
  if (statuses.every(({ pid }) => pid === null))
    throw new VedetteError(`${describeActivity(topology)}: no node is running`, {
      next: advise`run ${vedette`up`} to start the cluster with ${`${to.product} ${to.version}`}`,
    });
  const emptyProposal = {
    plan: {
      to,
      from: [],
      failing: [],
      rebuilt: [],
      losses: [],
      order: [],
      switchoverFrom: null,
      costs: [],
      preflight: null,
    },
    question: null,
  };
  const isKnown = statuses.every(({ version }) => version !== null);
  if (isKnown && findNodesOnOtherBuild(topology, snapshot, to, buildsByHost).length === 0)
    return emptyProposal;
  const externalMaster = await ctx.runtime.store.read(EXTERNAL_MASTER_RECORD);
  if (externalMaster !== null)
    throw createRefusalError(
      `${describeActivity(topology)}: ${externalMaster.host}:${externalMaster.port} is being adopted, and might not be able to read data written by ${to.version}`,
      advise`run ${vedette`adopt --commit`} once the old server is no longer needed, or run ${vedette`adopt --rollback`}`,
    );
  // Without a serving master, `assertReadyForRollingRestart` either reports the reason or finds a master that
  // did not reply at first.
  const master =
    findReachableMaster(snapshot) ??
    findReachableMaster(await assertReadyForRollingRestart(ctx, describeActivity(topology)));
  if (master === undefined)
    throw createRefusalError(
      `${describeActivity(topology)}: no node is master`,
      advise`run ${vedette`status`} to find the cause`,
    );
  const preflight = await preflightUpgrade(ctx, master.node, to, accept);
  assertPreflightPassed(describeActivity(topology), preflight);
  const failing = findFailingNodes(snapshot);
  const rebuilt = await findNodesWithTooNewDataFormat(ctx, findReplicasAheadOfMaster(snapshot, to));
  const restartFirst = [...failing, ...rebuilt];
  const stranded = findStrandedReplicas(snapshot);
  const outdated = findNodesOnOtherBuild(topology, snapshot, to, buildsByHost);
  const startsWithRepair = restartFirst.length > 0 || outdated.some(({ node }) => stranded.includes(node));
  if (startsWithRepair) await assertClusterCanRestart(ctx, rebuilt);
  // Observe again, because a node that did not reply at first may also run another version. If nodes must be
  // restarted or rebuilt first, each later restart waits for a healthy cluster itself.
  const current = startsWithRepair
    ? snapshot
    : await assertReadyForRollingRestart(ctx, describeActivity(topology));
  const from = findNodesOnOtherBuild(topology, current, to, buildsByHost).filter(
    ({ node }) => !failing.includes(node),
  );
  if (from.length + restartFirst.length === 0) return emptyProposal;
  const pending = from.map(({ node }) => node).filter((node) => !restartFirst.includes(node));
  const { order, switchoverFrom, costs: restartCosts } = planRollingRestart(topology, current, pending);
  const warnings = await checkReplicasCanResync(ctx, current, describeActivity(topology), {
    restarted: pending,
    rebuilt,
  });
  const rebuildCosts = rebuilt.map(
    (node) => `${node} needs a full resync from the master, because ${to.version} cannot read its data`,
  );
  const costs = [...restartCosts, ...rebuildCosts, ...(await listWarnings(ctx, preflight))];
  const losses = (
    await Promise.all(rebuilt.map((node) => listSafetyCopyLosses(ctx.runtime.data, node, [null])))
  ).flat();
  const question = createImpactConfirmationPrompt(
    [...costs, ...losses],
    `Restart the nodes one at a time with ${to.version}?`,
  );
  return {
    plan: {
      to,
      from,
      failing,
      rebuilt,
      losses,
      order: [...restartFirst, ...order],
      switchoverFrom,
      costs,
      warnings,
      preflight,
    },
    question,
  };
}

/**
 * Returns the replicas that an interrupted upgrade left on another version. Empty unless the master is
 * serving and runs the feature version of `to`.
 *
 * Only connected replicas are included: a node that is down may have been master and may hold the only copy
 * of some writes.
 */
function findReplicasAheadOfMaster(snapshot: Snapshot, to: ServerBuild): NodeId[] {
  const serving = findReachableMaster(snapshot);
  if (serving === undefined || compareFeatureVersions(serving, to) !== 0) return [];
  return snapshot.nodes
    .filter((status) => isConnectedReplica(status) && compareFeatureVersions(status, to) !== 0)
    .map(({ node }) => node);
}

/**
 * Returns the nodes that should be running but keep exiting while the master serves. Empty if the cluster has
 * any other problem, which the rolling restart's precondition check then reports.
 */
function findFailingNodes(snapshot: Snapshot): NodeId[] {
  const unreachable = [...snapshot.nodes, ...snapshot.sentinels].filter(({ version }) => version === null);
  const hasServingMaster = findReachableMaster(snapshot) !== undefined;
  const areAllFailing = unreachable.every(
    ({ pid, shouldRun, crashLoop }) => shouldRun && (pid === null || crashLoop != null),
  );
  return hasServingMaster && areAllFailing && snapshot.pause === null
    ? unreachable.map(({ node }) => node)
    : [];
}

/**
 * Returns the preflight warnings. If a rollback may be impossible, a backup is the only fallback, so a
 * warning names the newest verified one.
 */
async function listWarnings(ctx: Context, preflight: PreflightReport): Promise<string[]> {
  const warnings = listPreflightWarnings(preflight);
  if (preflight.settings === null)
    warnings.push("the settings and modules of the new server could not be compared");
  if (preflight.rollback.possible === "yes") return warnings;
  const backups = await collectBackupDiagnostics(ctx);
  const last = "error" in backups ? null : backups.newestVerified;
  const backup =
    last === null
      ? advise`there is no verified backup (run ${vedette`backup`} to create one)`
      : `the last verified backup is from ${new Date(last.time).toISOString().slice(0, 16)}Z`;
  return [...warnings, `a backup is the only guaranteed way to roll back, and ${formatAdvice(backup)}`];
}
