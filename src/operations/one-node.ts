import { writesWithout } from "../cluster/replaceable.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { untouched, VedetteError } from "../errors.ts";
import { isRefused, firstMaster } from "./plans/first-master.ts";
import {
  assertKept,
  assertLegacyAccessUnchanged,
  assertOurs,
  assertOursToStop,
  assertRoomFor,
  assertWayInStays,
  assertWhole,
  lookToStop,
  refuseNeedlessForce,
} from "./preconditions.ts";
import { asItRuns, requireNode, underLease, type Context } from "./context.ts";
import { look } from "./look.ts";
import { keepOthers, planStart } from "./plans/plan-up.ts";
import { refuseLoss, beforeStop, stopStep } from "./plans/plan-down.ts";
import { assertReadable } from "./readable-data.ts";
import { assertRehearsed } from "./rehearsal/rehearse.ts";
import { run } from "./run/runner.ts";
import type { Step } from "./steps.ts";
import type { Verb } from "./verb.ts";
import type { Wanted } from "../runtimes/runtime.ts";
import type { NodeId } from "../topology/model.ts";

/** Starts one node, which is meant to be up from then on. */
export async function startNode(ctx: Context, id: NodeId, force: boolean): Promise<void> {
  const node = requireNode(ctx.topology, id);
  await assertRehearsed(ctx);
  await underLease(ctx, `start ${id}`, "change", async (lease) => {
    if (force) await refuseNeedlessForce(ctx, id); // here: the steward may just have brought the master back
    await assertPlace(ctx, id);
    const [records, forced] = [await ctx.runtime.records(), force ? id : null];
    const first = firstMaster(ctx.topology, records, forced);
    await run(ctx, `start ${id}`, lease, [
      { do: "claim-state" },
      ...keepOthers({ force: forced, records, now: ctx.clock.now() }),
      ...planStart(node, isRefused(first) ? null : first, force),
    ]);
  });
}

/** `force`: as master, whatever the Sentinels say. */
type OneNode = { node: NodeId; force: boolean };

export const startVerb: Verb<OneNode, object, { node: NodeId; state: "started" }> = {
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
export const stopVerb: Verb<OneNode, { isMaster: boolean }, { node: NodeId; state: "stopped" }> = {
  propose: async (ctx, { node }) => {
    const snapshot = await look(await asItRuns(ctx));
    const isMaster = actsAsMaster(snapshot, node);
    const text =
      snapshot.master?.node === node
        ? `${node} is the master: ${writesWithout(ctx.topology, snapshot, node)}. Stop it?`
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
  await underLease(ctx, `stop ${id}`, "stop", async (lease) => {
    const snapshot = await lookToStop(ctx);
    assertOursToStop(ctx, snapshot, id);
    if (!mayBeMaster && actsAsMaster(snapshot, id))
      throw untouched(
        `stopping ${id}: it has become the master meanwhile`,
        `vedette stop ${id} again tells what that costs`,
      );
    const steps = await planStop(ctx, snapshot, id, force);
    await run(ctx, `stop ${id}`, lease, steps);
  });
}

/** By the Sentinels' word or its own: right after a promotion, or while they restart, no majority names it. */
function actsAsMaster({ master, nodes }: Snapshot, id: NodeId): boolean {
  return master?.node === id || nodes.some(({ node, role }) => node === id && role === "master");
}

/** The refusal to restart a node that was a replica when that was planned. */
export class MasterByNow extends VedetteError {}

/**
 * Stops and starts one node under one lease, so that nothing comes between.
 *
 * @param mayBeMaster false: it is refused if the Sentinels name the node by now. One that only takes itself for master is cured by a restart.
 */
export async function restartNode(ctx: Context, id: NodeId, mayBeMaster = true): Promise<void> {
  const node = requireNode(ctx.topology, id);
  await assertRehearsed(ctx);
  await underLease(ctx, `restart ${id}`, "change", async (lease) => {
    await assertPlace(ctx, id);
    const first = firstMaster(ctx.topology, await ctx.runtime.records(), null);
    const snapshot = await lookToStop(ctx);
    if (!mayBeMaster && snapshot.master?.node === id)
      throw new MasterByNow(`restarting ${id}: it has become the master meanwhile; nothing was touched`, {
        next: "type it again: another node takes over first",
      });
    await run(ctx, `restart ${id}`, lease, [
      ...(await planStop(ctx, snapshot, id, false, "down-for-now")),
      ...planStart(node, isRefused(first) ? null : first),
    ]);
  });
}

/** Throws when this node would not come back as one of the cluster with its data. */
export async function assertNodeComesBack(ctx: Context, id: NodeId): Promise<void> {
  await assertRehearsed(ctx); // it comes back with what the topology says now
  await assertPlace(ctx, id);
}

/** A node joins whoever answers at the others' addresses. The port of one that runs is taken by itself. */
async function assertPlace(ctx: Context, id: NodeId): Promise<void> {
  await assertWhole(ctx);
  await assertLegacyAccessUnchanged(ctx);
  await assertOurs(ctx, `starting ${id}`);
  const [processes, records] = await Promise.all([ctx.runtime.inspect(), ctx.runtime.records()]);
  const others = processes.filter(({ node, pid }) => node !== id && pid !== null).map(({ node }) => node);
  // With another way in than the others have it could neither follow them nor be followed.
  await assertWayInStays(ctx, `starting ${id}`, others);
  const process = processes.find(({ node }) => node === id);
  if (process?.state === "stopped") await assertRoomFor(ctx, [id]);
  await assertReadable(ctx, { records, processes }, [id]);
}

async function planStop(
  ctx: Context,
  snapshot: Snapshot,
  id: NodeId,
  force: boolean,
  up: Wanted = false,
): Promise<Step[]> {
  requireNode(ctx.topology, id);
  if (!force) await assertKept(ctx, snapshot, [id]);
  const isLast = snapshot.nodes.every(({ node, state }) => node === id || state !== "up");
  if (!force && isLast && ctx.runtime.runsHere)
    refuseLoss(ctx.topology, snapshot, await ctx.runtime.records());
  return [
    { do: "want", nodes: [id], up },
    ...(force ? [] : beforeStop(snapshot, id)),
    stopStep(id, force ? "kill" : "graceful"),
  ];
}
