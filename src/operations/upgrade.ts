import { findNodesOnOtherBuild, type ServerBuild, type InstalledServer } from "../cluster/build.ts";
import { compareFeatureVersions, isOlderRelease } from "../cluster/compatibility.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { VedetteError, createRefusalError } from "../errors.ts";
import { EXTERNAL_MASTER_RECORD, PREVIOUS_BINARY_RECORD } from "../runtimes/notes.ts";
import type { NodeId, Topology } from "../topology/model.ts";
import type { Context } from "./context.ts";
import { observeCluster } from "./look.ts";
import { collectBackupDiagnostics } from "./examine/backups.ts";
import { detectInstalledServer } from "./inspect/installed.ts";
import { performRollingRestart, waitUntilRedundant } from "./one-by-one.ts";
import { restartNode } from "./one-node.ts";
import {
  assertPreflightPassed,
  listPreflightWarnings,
  type PreflightReport,
} from "./plans/preflight-report.ts";
import { preflightUpgrade } from "./preflight.ts";
import { findNodesWithUnreadableData } from "./readable-data.ts";
import { reinitReplica } from "./reinit.ts";
import { assertReadyForRollingRestart, prepareRollingRestart, type RestartResult } from "./restart.ts";
import type { RestartPlan } from "./plans/plan-restart.ts";
import { assertClusterCanRestart } from "./up.ts";
import { createImpactPrompt, type Proposal, type Operation } from "./verb.ts";
import { findReachableMaster } from "../cluster/view.ts";

export interface UpgradePlan extends Pick<RestartPlan, "order" | "handsOver" | "costs"> {
  /** The server that is installed, or that of the image. */
  to: InstalledServer;
  /** The nodes that run another one. */
  from: (ServerBuild & { node: NodeId })[];
  /** Nodes that are meant to run and do not stay up, as after an upgrade that has failed: they are started with it first. */
  away: NodeId[];
  /** Replicas whose data it cannot read, for a newer one has written it: they copy the master's. */
  rebuilt: NodeId[];
  /** Null if there is nothing to do. */
  preflight: PreflightReport | null;
}

interface UpgradeRequest {
  /** It is the way back, which stays what it is: typed again after it was cut short, it must not lead forward. */
  isRollback: boolean;
  /** The names given to `--accept`. */
  accept?: readonly string[];
}

export type UpgradeResult = RestartResult & Pick<UpgradePlan, "to" | "preflight">;

/**
 * Has every node run the server that is installed by now, while clients go on. It keeps no record: killed half way, the next call
 * sees who still runs another one. A replica may not read what a newer master sends: so the master gets a newer server last, and an
 * older one as soon as a replica has it and can take over.
 */
export const upgradeOperation: Operation<UpgradeRequest, UpgradePlan, UpgradeResult> = {
  propose: proposeUpgrade,
  run: async (ctx, { isRollback }, plan, signal) => {
    const { from, to, away, rebuilt, handsOver } = plan;
    const startedAt = ctx.clock.monotonic();
    const restartFirst = [...away, ...rebuilt];
    const pending = from.map(({ node }) => node).filter((node) => !restartFirst.includes(node));
    const master = from.find(({ node }) => node === handsOver);
    if (!isRollback) await recordRollbackTarget(ctx, master ?? from[0]);
    // A steward that works with the old programs would start nodes with them.
    if ((await ctx.runtime.getSupervisorStatus()).running) await ctx.runtime.startSupervisor();
    for (const node of away) await restartNode(ctx, node, false);
    for (const node of rebuilt) {
      await waitUntilRedundant(ctx, describeActivity(ctx.topology), signal);
      await reinitReplica(ctx, { node, keepOldData: true });
    }
    const switchoverTiming = master !== undefined && isOlderRelease(to, master) ? "first" : "last";
    const advice = "vedette status; then type it again to go on, or vedette upgrade --back";
    const restartRemaining = () =>
      performRollingRestart(ctx, describeActivity(ctx.topology), pending, signal, {
        switchoverTiming,
        advice,
      });
    const isDone = pending.length + restartFirst.length === 0;
    const restarted = isDone ? [] : [...restartFirst, ...(await restartRemaining())];
    const snapshot = await observeCluster(ctx);
    const seconds = Math.round((ctx.clock.monotonic() - startedAt) / 100) / 10;
    return { restarted, master: snapshot.master?.node ?? null, seconds, to, preflight: plan.preflight };
  },
};

/** @param first the master where it is due: others may have what an upgrade that has failed gave them */
async function recordRollbackTarget(
  { runtime }: Context,
  reference: UpgradePlan["from"][number] | undefined,
): Promise<void> {
  const by = reference === undefined ? null : await runtime.getBinarySource(reference.node);
  if (reference !== undefined && by !== null)
    await runtime.store.write(PREVIOUS_BINARY_RECORD, { by, version: reference.version });
}

function describeActivity({ name }: Pick<Topology, "name">): string {
  return `upgrading ${name}`;
}

async function proposeUpgrade(ctx: Context, { accept = [] }: UpgradeRequest): Promise<Proposal<UpgradePlan>> {
  const { topology } = ctx;
  const to = await detectInstalledServer(ctx);
  const snapshot = await observeCluster(ctx);
  const statuses = [...snapshot.nodes, ...snapshot.sentinels];
  if (statuses.every(({ pid }) => pid === null))
    throw new VedetteError(`${describeActivity(topology)}: nothing runs`, {
      next: `vedette up starts it with ${to.product} ${to.version}`,
    });
  const emptyProposal = {
    plan: { to, from: [], away: [], rebuilt: [], order: [], handsOver: null, costs: [], preflight: null },
    question: null,
  };
  const isKnown = statuses.every(({ version }) => version !== null);
  if (isKnown && findNodesOnOtherBuild(topology, snapshot, to).length === 0) return emptyProposal;
  const externalMaster = await ctx.runtime.store.read(EXTERNAL_MASTER_RECORD);
  if (externalMaster !== null)
    throw createRefusalError(
      `${describeActivity(topology)}: ${externalMaster.host}:${externalMaster.port} is being adopted, and might not read what ${to.version} writes`,
      "vedette adopt --finish once it is needed no more, or vedette adopt --back",
    );
  // Without a serving master, assertWhole reports why, or finds the master that did not answer at first.
  const master =
    findReachableMaster(snapshot) ??
    findReachableMaster(await assertReadyForRollingRestart(ctx, describeActivity(topology)));
  if (master === undefined)
    throw createRefusalError(`${describeActivity(topology)}: no node is master`, "vedette status");
  const preflight = await preflightUpgrade(ctx, master.node, to, accept);
  assertPreflightPassed(describeActivity(topology), preflight);
  const failing = findFailingNodes(snapshot);
  const rebuilt = await findNodesWithUnreadableData(ctx, findReplicasAheadOfMaster(snapshot, to));
  const restartFirst = [...failing, ...rebuilt];
  if (restartFirst.length > 0) await assertClusterCanRestart(ctx, rebuilt);
  // A node that did not answer at first may run another version, too. With nodes away each turn waits until the cluster is whole.
  const current =
    restartFirst.length > 0 ? snapshot : await assertReadyForRollingRestart(ctx, describeActivity(topology));
  const from = findNodesOnOtherBuild(topology, current, to).filter(({ node }) => !failing.includes(node));
  if (from.length + restartFirst.length === 0) return emptyProposal;
  const pending = from.map(({ node }) => node).filter((node) => !restartFirst.includes(node));
  const { order, handsOver, costs: restartCosts } = await prepareRollingRestart(ctx, current, pending);
  const rebuildCosts = rebuilt.map(
    (node) => `${to.version} cannot read the data of ${node}, which copies the master's anew`,
  );
  const costs = [...restartCosts, ...rebuildCosts, ...(await listWarnings(ctx, preflight))];
  const question = createImpactPrompt(costs, `Have them run ${to.version}, one after the other?`);
  return {
    plan: {
      to,
      from,
      away: failing,
      rebuilt,
      order: [...restartFirst, ...order],
      handsOver,
      costs,
      preflight,
    },
    question,
  };
}

/**
 * Replicas that an upgrade has reached before it ended. Empty unless the master serves, and sends what `to` reads. Only those that follow
 * it: one that is down may have been master, and hold the only copy of writes.
 */
function findReplicasAheadOfMaster(snapshot: Snapshot, to: ServerBuild): NodeId[] {
  const serving = findReachableMaster(snapshot);
  if (serving === undefined || compareFeatureVersions(serving, to) !== 0) return [];
  return snapshot.nodes
    .filter((status) => status.link === "up" && compareFeatureVersions(status, to) !== 0)
    .map(({ node }) => node);
}

/** Empty where anything else is amiss than that such nodes do not stay up: a restart one by one refuses then, and says why. */
function findFailingNodes(snapshot: Snapshot): NodeId[] {
  const unreachable = [...snapshot.nodes, ...snapshot.sentinels].filter(({ version }) => version === null);
  const hasServingMaster = findReachableMaster(snapshot) !== undefined;
  const areAllFailing = unreachable.every(
    ({ pid, wanted, failing }) => wanted && (pid === null || failing != null),
  );
  return hasServingMaster && areAllFailing && snapshot.pause === null
    ? unreachable.map(({ node }) => node)
    : [];
}

/** If a rollback may be impossible, a backup replaces it, so the warnings include the newest verified one. */
async function listWarnings(ctx: Context, preflight: PreflightReport): Promise<string[]> {
  const warnings = listPreflightWarnings(preflight);
  if (preflight.settings === null)
    warnings.push("the settings and modules of the new server could not be compared");
  if (preflight.rollback.possible === "yes") return warnings;
  const backups = await collectBackupDiagnostics(ctx);
  const last = "failed" in backups ? null : backups.newestGood;
  const backup =
    last === null
      ? "there is no verified backup (vedette backup makes one)"
      : `the last verified backup is of ${new Date(last.time).toISOString().slice(0, 16)}Z`;
  return [...warnings, `a backup is the only certain rollback, and ${backup}`];
}
