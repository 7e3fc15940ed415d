import { backMsOf } from "../cluster/can-switchover.ts";
import { can } from "../cluster/can.ts";
import { unsettled, unsettledNode } from "../cluster/settled.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { masterName, servingMaster } from "../cluster/view.ts";
import { VedetteError, untouched } from "../errors.ts";
import { allNodes, type NodeId } from "../topology/model.ts";
import { awaitCluster } from "./actions/await-cluster.ts";
import { asItRuns, requireNode, type Context } from "./context.ts";
import { look } from "./look.ts";
import { down } from "./down.ts";
import { evictionCost, whyLongStart } from "./start-costs.ts";
import { assertNodeComesBack, restartNode } from "./one-node.ts";
import { handOver, oneByOne } from "./one-by-one.ts";
import { planOneByOne, type RestartPlan } from "./plans/plan-restart.ts";
import { SETTLE_DEADLINE_MS } from "./plans/plan-up.ts";
import { assertOursToStop, assertWayInStays } from "./preconditions.ts";
import { assertComesBack, up } from "./up.ts";
import { askWhere, type Proposal, type Verb } from "./verb.ts";

export interface RestartRequest {
  /** Null: the whole cluster. */
  node: NodeId | null;
  /** Stops everything before anything is started: for what cannot be changed node by node. */
  allAtOnce: boolean;
  /** How long a single node may take from its start until it is in sync: ms. Null: as long as it comes further. */
  waitMs: number | null;
}

export interface Restarted {
  /** In the order in which they came back. */
  restarted: NodeId[];
  /** The node that is master now; null where none is, as after the restart of a single node of a cluster in trouble. */
  master: NodeId | null;
  seconds: number;
}

const AT_ONCE = "vedette restart --all-at-once, for which nobody reads or writes for some seconds";

/**
 * Restarts the cluster or a node of it so that clients go on: one node after the other, each once the one before it is whole
 * again, and the master after another node has taken over.
 */
export const restartVerb: Verb<RestartRequest, RestartPlan, Restarted> = {
  propose: (ctx, request) =>
    request.node === null ? proposeAll(ctx, request) : proposeOne(ctx, request.node),
  run: async (ctx, { node, waitMs }, plan, signal) => {
    const begun = ctx.clock.monotonic();
    const restarted =
      node === null ? await restartAll(ctx, plan, signal) : await restartOne(ctx, node, plan, waitMs, signal);
    const master = masterName(await look(ctx));
    const seconds = Math.round((ctx.clock.monotonic() - begun) / 100) / 10;
    return { restarted, master, seconds };
  },
};

async function proposeAll(ctx: Context, request: RestartRequest): Promise<Proposal<RestartPlan>> {
  const { topology } = ctx;
  const doing = `restarting ${topology.name}`;
  const running = await look(await asItRuns(ctx));
  const everyNode = allNodes(topology).map(({ id }) => id);
  const rest = { order: everyNode, handsOver: null };
  if ([...running.nodes, ...running.sentinels].every(({ pid }) => pid === null)) {
    assertOursToStop(ctx, running);
    return { plan: { way: "start", ...rest, costs: [] }, question: null };
  }
  if (request.allAtOnce) {
    await assertComesBack(ctx);
    const evicted = await evictionCost(ctx);
    const { master } = running;
    if (master !== null && master.node === null)
      throw untouched(
        `${doing}: its master is ${master.host}:${master.port}, which is not in vedette.yaml`,
        "put that node back, or have another one take over first: vedette switchover --to NODE",
      );
    const long = master?.node == null ? null : await whyLongStart(ctx, running, master.node);
    const costs = ["nobody reads or writes for some seconds", long, evicted].filter((cost) => cost !== null);
    const question = askWhere(costs, `Restart all nodes of ${topology.name} at once?`);
    return { plan: { way: "all-at-once", ...rest, costs }, question };
  }
  const plan = await planOnWhole(ctx, await assertWhole(ctx, doing), everyNode);
  return { plan, question: askWhere(plan.costs, "Restart one node after the other?") };
}

/** The plan for restarting these nodes one after the other, on the cluster that `assertWhole` has seen. */
export async function planOnWhole(
  ctx: Context,
  snapshot: Snapshot,
  due: readonly NodeId[],
): Promise<RestartPlan> {
  const plan = planOneByOne(ctx.topology, snapshot, due);
  const evicted = await evictionCost(ctx);
  return evicted === null ? plan : { ...plan, costs: [...plan.costs, evicted] };
}

/**
 * A restart one by one is for a cluster that would survive the loss of any node. After a restart or a failover that takes some seconds:
 * they are waited for, what does not come by itself is not. Throws where it is not allowed now; nothing was touched then.
 */
export async function assertWhole(ctx: Context, doing: string): Promise<Snapshot> {
  await assertComesBack(ctx);
  const { topology } = ctx;
  const refusal = (seen: Snapshot) =>
    can(topology, seen, { operation: "switchover", to: null, lastMoveAt: null });
  const missingIn = (seen: Snapshot) => {
    const refused = refusal(seen);
    return refused === null ? unsettled(topology, seen) : [refused.reason];
  };
  await look(ctx); // patient with Sentinels on a busy machine, which the looks of the waiting are not
  const { snapshot, missing } = await awaitCluster(ctx, {
    missing: missingIn,
    hopeless: stays,
    patienceMs: backMsOf(topology),
  });
  if (missing.length > 0) {
    const other = topology.redis.nodes.length === 1 ? AT_ONCE : (refusal(snapshot)?.next ?? "vedette up");
    const next = other.includes("--all-at-once") ? other : `${other}; or ${AT_ONCE}`;
    throw untouched(`${doing} node by node: ${missing[0]}`, next);
  }
  await assertWayInStays(
    ctx,
    doing,
    allNodes(topology).map(({ id }) => id),
  );
  return snapshot;
}

/** Whether the cluster stays less than whole until somebody does something; the steward does, for the nodes that it brings back. */
export function stays({ nodes, sentinels, steward, pause, elsewhere, operation }: Snapshot): boolean {
  if (operation?.kind === "repair") return false;
  // A Sentinel that runs and does not answer is mostly on a busy machine. What is meant to run the steward starts, such as a node that a restart
  // had stopped when it was killed.
  const isDown = [...nodes, ...sentinels].some(
    ({ pid, wanted }) => pid === null && !(wanted && steward.running),
  );
  return isDown || pause !== null || elsewhere != null || nodes.length === 1;
}

async function proposeOne(ctx: Context, id: NodeId): Promise<Proposal<RestartPlan>> {
  requireNode(ctx.topology, id);
  await assertNodeComesBack(ctx, id); // before another one takes over from it
  const snapshot = await look(await asItRuns(ctx));
  const evicted = await evictionCost(ctx);
  const plan: RestartPlan = {
    way: "one-by-one",
    order: [id],
    handsOver: null,
    costs: evicted === null ? [] : [evicted],
  };
  const question = askWhere(plan.costs, `Restart ${id}?`);
  if (snapshot.master?.node !== id) return { plan, question };
  if (servingMaster(snapshot)?.node !== id) return { plan: { ...plan, asMaster: true }, question };
  const refusal = can(ctx.topology, await look(ctx), { operation: "switchover", to: null, lastMoveAt: null });
  if (refusal === null) return { plan: { ...plan, handsOver: id }, question };
  const long = await whyLongStart(ctx, snapshot, id);
  const costs = [
    `the master is ${id}, and nobody can take over from it now: ${refusal.reason}`,
    `nobody can write until it is back${long === null ? "" : `, and ${long}`}`,
    ...plan.costs,
  ];
  return {
    plan: { ...plan, asMaster: true, costs },
    question: askWhere(costs, `Restart ${id} all the same?`),
  };
}

async function restartAll(ctx: Context, { way }: RestartPlan, signal: AbortSignal): Promise<NodeId[]> {
  const all = allNodes(ctx.topology).map(({ id }) => id);
  const advice = "vedette status; once the cluster is whole, type it again";
  if (way === "one-by-one")
    return oneByOne(ctx, `restarting ${ctx.topology.name}`, all, signal, { masterMoves: "last", advice });
  if (way === "all-at-once") await down(ctx, false);
  await up(ctx, { force: null, steward: true });
  return all;
}

/** Returns once the node does its part again, or waits for a master that is away. */
async function restartOne(
  ctx: Context,
  id: NodeId,
  plan: RestartPlan,
  waitMs: number | null,
  signal: AbortSignal,
): Promise<NodeId[]> {
  // After a failover at the question a switchover might bring the master back here.
  if (plan.handsOver !== null && (masterName(await look(ctx)) ?? id) === id) await handOver(ctx, id, signal);
  await restartNode(ctx, id, plan.asMaster === true);
  const over = ctx.clock.monotonic() + (waitMs ?? Infinity);
  const isAlone = (seen: Snapshot) => seen.master?.node !== id && servingMaster(seen) === undefined;
  const { snapshot, missing } = await awaitCluster(ctx, {
    missing: (seen) => unsettledNode(ctx.topology, seen, id),
    hopeless: (seen) => isAlone(seen) || ctx.clock.monotonic() >= over,
    patienceMs: waitMs ?? SETTLE_DEADLINE_MS,
    signal,
    tell: true,
  });
  signal.throwIfAborted();
  if (missing.length === 0) return [id];
  if (!isAlone(snapshot))
    throw new VedetteError(`restarting ${id}: it runs again, but ${missing[0]}`, { next: "vedette status" });
  ctx.report(`${id} runs; there is no master that it could follow`);
  return [id];
}
