import { describeMasterStopImpact } from "../cluster/replaceable.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { createRefusalError, VedetteError } from "../errors.ts";
import { isInitialMasterRefusal, chooseInitialMaster } from "./plans/first-master.ts";
import {
  assertStopKeepsData,
  assertLegacyAccessUnchanged,
  assertManagedCluster,
  assertManagedForStop,
  assertNoResourceConflicts,
  assertAccessSettingsUnchanged,
  assertNoInterruptedRestore,
  observeBeforeStop,
  assertForceMasterAllowed,
} from "./preconditions.ts";
import { loadEffectiveContext, requireNode, withLease, type Context } from "./context.ts";
import { observeCluster } from "./look.ts";
import { planPreserveOtherNodes, planNodeStart } from "./plans/plan-up.ts";
import { assertDataFilesExist, planBeforeStop, createStopStep } from "./plans/plan-down.ts";
import { assertDataReadable } from "./readable-data.ts";
import { assertConfigDryRunPasses } from "./rehearsal/rehearse.ts";
import { runSteps } from "./run/runner.ts";
import type { Step } from "./steps.ts";
import type { Operation } from "./verb.ts";
import type { DesiredNodeState } from "../runtimes/runtime.ts";
import type { NodeId } from "../topology/model.ts";

/** Starts one node, which is meant to be up from then on. */
export async function startNode(ctx: Context, id: NodeId, force: boolean): Promise<void> {
  const node = requireNode(ctx.topology, id);
  await assertConfigDryRunPasses(ctx);
  await withLease(ctx, `start ${id}`, "change", async (lease) => {
    if (force) await assertForceMasterAllowed(ctx, id); // here: the steward may just have brought the master back
    await assertNodeCanStart(ctx, id);
    const [records, forced] = [await ctx.runtime.readRecords(), force ? id : null];
    const initialMaster = chooseInitialMaster(ctx.topology, records, forced);
    await runSteps(ctx, `start ${id}`, lease, [
      { do: "claim-state" },
      ...planPreserveOtherNodes({ force: forced, records, now: ctx.clock.now() }),
      ...planNodeStart(node, isInitialMasterRefusal(initialMaster) ? null : initialMaster, force),
    ]);
  });
}

/** `force`: as master, whatever the Sentinels say. */
type NodeRequest = { node: NodeId; force: boolean };

export const startOperation: Operation<NodeRequest, object, { node: NodeId; state: "started" }> = {
  propose: async (_, { node, force }) => {
    const text = `Start ${node} as master, whatever the Sentinels say? The others will copy it; what they hold now is kept aside. Two masters may take writes until the Sentinels settle it.`;
    return { plan: {}, question: force ? { text, answer: "yes" } : null };
  },
  run: async (ctx, { node, force }) => {
    await startNode(ctx, node, force);
    return { node, state: "started" };
  },
};

/** `force`: kills it. */
export const stopOperation: Operation<
  NodeRequest,
  { isMaster: boolean },
  { node: NodeId; state: "stopped" }
> = {
  propose: async (ctx, { node }) => {
    const snapshot = await observeCluster(await loadEffectiveContext(ctx));
    const isMaster = isActingMaster(snapshot, node);
    const text =
      snapshot.master?.node === node
        ? `${node} is the master: ${describeMasterStopImpact(ctx.topology, snapshot, node)}. Stop it?`
        : `${node} answers as master, though no majority of the Sentinels names it: clients may write there. Stop it?`;
    return { plan: { isMaster }, question: isMaster ? { text, answer: "yes" } : null };
  },
  run: async (ctx, { node, force }, { isMaster }) => {
    await stopNode(ctx, node, force, isMaster);
    return { node, state: "stopped" };
  },
};

/**
 * Stops one node, which nobody brings back until it is started again.
 *
 * @param mayBeMaster false: it is refused if the node is the master by now, as after a failover whose lease was waited for
 */
export async function stopNode(ctx: Context, id: NodeId, force: boolean, mayBeMaster = true): Promise<void> {
  await withLease(ctx, `stop ${id}`, "stop", async (lease) => {
    const snapshot = await observeBeforeStop(ctx);
    assertManagedForStop(ctx, snapshot, id);
    if (!mayBeMaster && isActingMaster(snapshot, id))
      throw createRefusalError(
        `stopping ${id}: it has become the master meanwhile`,
        `vedette stop ${id} again tells what that costs`,
      );
    const steps = await planNodeStop(ctx, snapshot, id, force);
    await runSteps(ctx, `stop ${id}`, lease, steps);
  });
}

/** By the Sentinels' word or its own: right after a promotion, or while they restart, no majority names it. */
function isActingMaster({ master, nodes }: Snapshot, id: NodeId): boolean {
  return master?.node === id || nodes.some(({ node, role }) => node === id && role === "master");
}

/** The refusal to restart a node that was a replica when that was planned. */
export class NodeBecameMasterError extends VedetteError {}

/**
 * Stops and starts one node under one lease, so that nothing comes between.
 *
 * @param mayBeMaster false: it is refused if the Sentinels name the node by now. One that only takes itself for master is cured by a restart.
 */
export async function restartNode(ctx: Context, id: NodeId, mayBeMaster = true): Promise<void> {
  const node = requireNode(ctx.topology, id);
  await assertConfigDryRunPasses(ctx);
  await withLease(ctx, `restart ${id}`, "change", async (lease) => {
    await assertNodeCanStart(ctx, id);
    const initialMaster = chooseInitialMaster(ctx.topology, await ctx.runtime.readRecords(), null);
    const snapshot = await observeBeforeStop(ctx);
    if (!mayBeMaster && snapshot.master?.node === id)
      throw new NodeBecameMasterError(
        `restarting ${id}: it has become the master meanwhile; nothing was touched`,
        {
          next: "type it again: another node takes over first",
        },
      );
    await runSteps(ctx, `restart ${id}`, lease, [
      ...(await planNodeStop(ctx, snapshot, id, false, "down-for-now")),
      ...planNodeStart(node, isInitialMasterRefusal(initialMaster) ? null : initialMaster),
    ]);
  });
}

/** Throws when this node would not come back as one of the cluster with its data. */
export async function assertNodeCanRestart(ctx: Context, id: NodeId): Promise<void> {
  await assertConfigDryRunPasses(ctx); // it comes back with what the topology says now
  await assertNodeCanStart(ctx, id);
}

/** A node joins whoever answers at the others' addresses. The port of one that runs is taken by itself. */
async function assertNodeCanStart(ctx: Context, id: NodeId): Promise<void> {
  await assertNoInterruptedRestore(ctx);
  await assertLegacyAccessUnchanged(ctx);
  await assertManagedCluster(ctx, `starting ${id}`);
  const [processes, records] = await Promise.all([ctx.runtime.inspect(), ctx.runtime.readRecords()]);
  const others = processes.filter(({ node, pid }) => node !== id && pid !== null).map(({ node }) => node);
  // With another way in than the others have it could neither follow them nor be followed.
  await assertAccessSettingsUnchanged(ctx, `starting ${id}`, others);
  const process = processes.find(({ node }) => node === id);
  if (process?.state === "stopped") await assertNoResourceConflicts(ctx, [id]);
  await assertDataReadable(ctx, { records, processes }, [id]);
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
  const isLast = snapshot.nodes.every(({ node, state }) => node === id || state !== "up");
  if (!force && isLast && ctx.runtime.runsHere)
    assertDataFilesExist(ctx.topology, snapshot, await ctx.runtime.readRecords());
  return [
    { do: "want", nodes: [id], up: desiredState },
    ...(force ? [] : planBeforeStop(snapshot, id)),
    createStopStep(id, force ? "kill" : "graceful"),
  ];
}
