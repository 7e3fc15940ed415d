import { describeMasterStopImpact } from "../../cluster/failover/failover-readiness.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { createRefusalError, VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { isInitialMasterRefusal, chooseInitialMaster } from "./initial-master.ts";
import {
  assertHostsAvailable,
  assertStopKeepsData,
  assertManagedCluster,
  assertStopTargetsManagedNodes,
  assertNoResourceConflicts,
  assertAccessSettingsUnchanged,
  assertPasswordAccepted,
  assertNoInterruptedRestore,
  observeBeforeStop,
  assertForceMasterAllowed,
} from "../../engine/preconditions.ts";
import { loadContextForRunningNodes, requireNode, withLease, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { planPreserveOtherNodesData, planNodeStart } from "./plan-up.ts";
import { assertDataFilesExist, planSaveBeforeStop } from "./plan-down.ts";
import { isActingMaster, listStartupImpacts, listStopImpacts } from "./lifecycle-impacts.ts";
import { findPendingFailover } from "./pending-failover-decision.ts";
import { createPendingFailoverRefusal } from "./pending-failover.ts";
import { assertDataDirsPresent } from "./start-preconditions.ts";
import { assertFilesMatchLastStop } from "./stopped-files.ts";
import { assertServerCanLoadData } from "./data-compatibility.ts";
import { assertConfigDryRunPasses } from "../configuration/dry-run/config-dry-run.ts";
import { runSteps } from "../../engine/step-runner.ts";
import { describeVisibleSteps, type Step } from "../../engine/steps.ts";
import type { Operation } from "../../engine/operation.ts";
import type { DesiredNodeState } from "../../runtimes/runtime.ts";
import type { NodeId } from "../../config/topology.ts";
import { createStopStep } from "../../engine/common-steps.ts";
import { assertNoConfigRisks } from "./eviction-check.ts";
import { promotionExecutors } from "../failover/promotion/promotion-executors.ts";
import { assertFileSystemsSupported } from "../../engine/file-system-preconditions.ts";

/**
 * Starts a node and sets its desired state to running. With `force`, it starts as master regardless of the
 * Sentinels.
 */
export async function startNode(ctx: Context, id: NodeId, force: boolean): Promise<void> {
  const node = requireNode(ctx.topology, id);
  await assertConfigDryRunPasses(ctx);
  await assertFileSystemsSupported(ctx, `starting ${id}`, id);
  await withLease(ctx, `start ${id}`, "change", async (lease) => {
    // checked under the lease, because the supervisor may have just restarted the master
    if (force) await assertForceMasterAllowed(ctx, id);
    await assertNodeCanStart(ctx, id, force);
    const [records, forced] = [await ctx.runtime.nodeRecords.read(), force ? id : null];
    const initialMaster = chooseInitialMaster(ctx.topology, records, forced);
    const isRunning = (await ctx.runtime.nodes.inspect()).some(
      (each) => each.node === id && each.state === "running",
    );
    await runSteps(
      ctx,
      `start ${id}`,
      lease,
      [
        { do: "bind-state-dir" },
        ...planPreserveOtherNodesData({ force: forced, records, now: ctx.clock.now() }),
        ...planNodeStart(node, isInitialMasterRefusal(initialMaster) ? null : initialMaster, force),
        // A node that already runs as a replica does not start again, so the Sentinels must promote it.
        ...(force && isRunning ? [{ do: "force-promotion", node: id } as const] : []),
      ],
      { executors: promotionExecutors },
    );
  });
}

/** A request to start or stop one node. The meaning of `force` depends on the operation. */
type NodeRequest = { node: NodeId; force: boolean };

/** Starts one node. With `force`, it starts as master regardless of the Sentinels. */
export const startOperation: Operation<NodeRequest, object, { node: NodeId; state: "started" }> = {
  propose: async (ctx, { node, force }) => {
    await assertHostsAvailable(ctx, `starting ${node}`, [node]);
    await assertNoConfigRisks(ctx, `starting ${node}`, [node]);
    const text = `Start ${node} as master, regardless of which master the Sentinels report? The other nodes will resync from it, and a copy of their current data is kept. Two masters may accept writes until the Sentinels resolve the conflict.`;
    return { plan: {}, question: force ? { text, answer: "yes" } : null };
  },
  preview: async ({ topology }, { node, force }) => {
    const steps = planNodeStart(requireNode(topology, node), null, force);
    return { steps: describeVisibleSteps(steps), impacts: listStartupImpacts(steps, force ? node : null) };
  },
  run: async (ctx, { node, force }) => {
    await startNode(ctx, node, force);
    return { node, state: "started" };
  },
};

/** Stops one node. With `force`, it kills the process. */
export const stopNodeOperation: Operation<
  NodeRequest,
  { isMaster: boolean },
  { node: NodeId; state: "stopped" }
> = {
  propose: async (ctx, { node }) => {
    await assertHostsAvailable(ctx, `stopping ${node}`, [node]);
    const snapshot = await observeCluster(await loadContextForRunningNodes(ctx));
    const isMaster = isActingMaster(snapshot, node);
    const text =
      snapshot.master?.node === node
        ? `${node} is the master: ${describeMasterStopImpact(ctx.topology, snapshot, node)}. Stop it?`
        : `${node} has the master role, although no majority of the Sentinels reports it as master. Clients may be writing to it. Stop it?`;
    return { plan: { isMaster }, question: isMaster ? { text, answer: "yes" } : null };
  },
  preview: async (ctx, { node, force }) => {
    const snapshot = await observeCluster(await loadContextForRunningNodes(ctx));
    const steps = describeVisibleSteps(await planNodeStop(ctx, snapshot, node, force));
    return {
      steps: [...steps, `keep ${node} stopped until it is started manually`],
      impacts: listStopImpacts(ctx.topology, snapshot, node),
    };
  },
  run: async (ctx, { node, force }, { isMaster }) => {
    await stopNode(ctx, node, force, isMaster);
    return { node, state: "stopped" };
  },
};

/**
 * Stops a node and sets its desired state to stopped, so the supervisor does not restart it.
 * @param mayBeMaster if false, refuses when the node has become the master, for example through a failover
 *   while waiting for the lease
 */
export async function stopNode(ctx: Context, id: NodeId, force: boolean, mayBeMaster = true): Promise<void> {
  await withLease(ctx, `stop ${id}`, "stop", async (lease) => {
    const snapshot = await observeBeforeStop(ctx);
    assertStopTargetsManagedNodes(ctx, snapshot, id);
    if (!mayBeMaster && isActingMaster(snapshot, id))
      throw createRefusalError(
        `stopping ${id}: the node has become the master since the command started`,
        advise`run ${vedette`stop ${id}`} again to see the impact of stopping the master`,
      );
    const steps = await planNodeStop(ctx, snapshot, id, force);
    await runSteps(ctx, `stop ${id}`, lease, steps);
  });
}

/** Thrown when a node that was a replica when its restart was planned has since become the master. */
export class NodeBecameMasterError extends VedetteError {}

/**
 * Stops and starts a node under a single lease, so that no other operation can run in between.
 * @param mayBeMaster if false, refuses when the Sentinels report the node as master. A stale master is still
 *   restarted, because the restart corrects its role.
 */
export async function restartNode(ctx: Context, id: NodeId, mayBeMaster = true): Promise<void> {
  const node = requireNode(ctx.topology, id);
  await assertConfigDryRunPasses(ctx);
  await withLease(ctx, `restart ${id}`, "change", async (lease) => {
    await assertNodeCanStart(ctx, id);
    const initialMaster = chooseInitialMaster(ctx.topology, await ctx.runtime.nodeRecords.read(), null);
    const snapshot = await observeBeforeStop(ctx);
    if (!mayBeMaster && snapshot.master?.node === id)
      throw new NodeBecameMasterError(
        `restarting ${id}: the node has become the master since the restart was planned; nothing was changed`,
        {
          next: "run the command again; it will switch over to another node first",
        },
      );
    await runSteps(ctx, `restart ${id}`, lease, [
      ...(await planNodeStop(ctx, snapshot, id, false, "temporarily-down")),
      ...planNodeStart(node, isInitialMasterRefusal(initialMaster) ? null : initialMaster),
    ]);
  });
}

/** Throws if the node could not rejoin the cluster with its data after a restart. */
export async function assertNodeCanRestart(ctx: Context, id: NodeId): Promise<void> {
  await assertHostsAvailable(ctx, `restarting ${id}`, [id]);
  await assertConfigDryRunPasses(ctx); // it restarts with the current configuration
  await assertNoConfigRisks(ctx, `restarting ${id}`, [id]);
  await assertFileSystemsSupported(ctx, `restarting ${id}`, id);
  await assertNodeCanStart(ctx, id);
}

/**
 * Throws if the node cannot start safely, for example because it would join a foreign cluster on the other
 * nodes' addresses. Its port is checked only if it is stopped, since a running node occupies the port itself.
 */
async function assertNodeCanStart(ctx: Context, id: NodeId, isForced = false): Promise<void> {
  await assertNoInterruptedRestore(ctx);
  await assertManagedCluster(ctx, `starting ${id}`);
  const [processes, records] = await Promise.all([
    ctx.runtime.nodes.inspect(),
    ctx.runtime.nodeRecords.read(),
  ]);
  const others = processes.filter(({ node, pid }) => node !== id && pid !== null).map(({ node }) => node);
  await assertAccessSettingsUnchanged(ctx, `starting ${id}`, others);
  await assertPasswordAccepted(ctx, `starting ${id}`);
  const process = processes.find(({ node }) => node === id);
  if (process?.state === "stopped") await assertNoResourceConflicts(ctx, [id]);
  await assertServerCanLoadData(ctx, { records, processes }, [id]);
  if (!isForced) assertDataDirsPresent(ctx.topology, { records, processes }, [id]);
  if (!isForced) await assertFilesMatchLastStop(ctx, { records, processes }, [id]);
}

async function planNodeStop(
  ctx: Context,
  snapshot: Snapshot,
  id: NodeId,
  force: boolean,
  desiredState: DesiredNodeState = false,
): Promise<Step[]> {
  requireNode(ctx.topology, id);
  if (!force) await assertStopKeepsData(ctx, snapshot, [id]);
  const pending = force ? null : findPendingFailover(ctx.topology, snapshot);
  if (pending?.hasCrashed === true && pending.candidates.every((node) => node === id))
    throw createPendingFailoverRefusal(`stopping ${id}`, pending, vedette`stop ${id} --force`);
  const isLast = snapshot.nodes.every(({ node, state }) => node === id || state !== "up");
  if (!force && isLast && ctx.runtime.isLocal)
    assertDataFilesExist(ctx.topology, snapshot, await ctx.runtime.nodeRecords.read());
  return [
    { do: "set-desired-state", nodes: [id], up: desiredState },
    ...(force ? [] : planSaveBeforeStop(snapshot, id)),
    createStopStep(id, force ? "kill" : "graceful"),
  ];
}
