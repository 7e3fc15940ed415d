import { until } from "../clock.ts";
import { backMsOf } from "../cluster/can-switchover.ts";
import { unsettled } from "../cluster/settled.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { explain, VedetteError } from "../errors.ts";
import { persistenceInfo } from "../redis/info.ts";
import type { NodeId, RedisNode, Topology } from "../topology/model.ts";
import { awaitCluster } from "./actions/await-cluster.ts";
import { withNode, type Context } from "./context.ts";
import { MasterByNow, restartNode } from "./one-node.ts";
import { restartOrder } from "./plans/plan-restart.ts";
import { SETTLE_DEADLINE_MS } from "./plans/plan-up.ts";
import { NotNow } from "./preconditions.ts";
import { beforeSwitchover, switchover } from "./switchover.ts";
import { askInfo } from "../redis/client.ts";

interface Turns {
  /**
   * `last`: before its own turn. `first`: to the first data node that is done, for nodes that get an older server than it has, and might not
   * read what it sends.
   */
  masterMoves: "first" | "last";
  /** The advice to give should the restarts end half way. */
  advice: string;
}

/**
 * Every restart is an operation of its own and looks before it acts: should one of them fail, the others serve, and a second call
 * begins anew. `signal` ends it between two nodes.
 */
export async function oneByOne(
  ctx: Context,
  doing: string,
  nodes: readonly NodeId[],
  signal: AbortSignal,
  { masterMoves, advice }: Turns,
): Promise<NodeId[]> {
  const due = new Set(nodes);
  const restarted: NodeId[] = [];
  try {
    for (;;) {
      let snapshot = await whole(ctx, doing, signal);
      if (due.size > 0 && (await untilRewritten(ctx, signal))) snapshot = await whole(ctx, doing, signal);
      const next = restartOrder(snapshot).find((id) => due.has(id));
      if (next === undefined) return restarted;
      const master = snapshot.master?.node ?? "";
      const early = masterMoves === "first" ? successorAmongDone(ctx.topology, snapshot, due) : undefined;
      if (next === master || (early !== undefined && due.has(master))) {
        await handOver(ctx, master, signal, early ?? null);
        continue;
      }
      if (!(await restartUnlessMaster(ctx, next))) continue;
      due.delete(next);
      restarted.push(next);
      ctx.report(`${next} restarted (${restarted.length} of ${restarted.length + due.size})`);
    }
  } catch (error) {
    throw new VedetteError(`${explain(error)}; not restarted: ${[...due].join(", ")}`, {
      cause: error,
      next: advice,
    });
  }
}

/** False for one that was promoted since the last look: its turn is the last one now. */
async function restartUnlessMaster(ctx: Context, id: NodeId): Promise<boolean> {
  try {
    await restartNode(ctx, id, false);
    return true;
  } catch (error) {
    if (error instanceof MasterByNow) return false;
    throw error;
  }
}

/** A node that may never be promoted is done in vain: the master stays until the next is. */
export function successorAmongDone(
  topology: Topology,
  { nodes }: Snapshot,
  due: ReadonlySet<NodeId>,
): NodeId | undefined {
  const mayLead = (node: NodeId) =>
    topology.redis.nodes.some(({ id, priority }) => id === node && priority > 0);
  return nodes.find(({ node }) => !due.has(node) && mayLead(node))?.node;
}

/** Right after another move the Sentinels need a moment before the next one is allowed. */
export async function handOver(
  ctx: Context,
  from: NodeId,
  signal: AbortSignal,
  to: NodeId | null = null,
): Promise<void> {
  await untilRewritten(ctx, signal);
  const request = { to, reason: `${from} is to be restarted`, by: "vedette restart" };
  const move = () => switchover(ctx, request, signal);
  // A switchover that one look allows the next may refuse: a Sentinel doubts a replica for as long as it connects to it anew.
  const attempt = async () => {
    const isAllowed = await beforeSwitchover(ctx, to).then(
      () => true,
      () => false,
    );
    return (
      isAllowed &&
      move().catch((error: unknown) => {
        if (error instanceof NotNow) return null;
        throw error;
      })
    );
  };
  const patience = { deadlineMs: backMsOf(ctx.topology), everyMs: 500, clock: ctx.clock, signal };
  const { promoted } = (await until(attempt, patience)) ?? (await move());
  ctx.report(`${promoted} is master now, in the place of ${from}`);
}

/** Enough for some gigabytes; a node that is always at it must not keep all others from their turn: ms. */
const REWRITE_MS = 120_000;

/**
 * A node that was restarted copies all data, and then writes its append-only file anew (restartAOFAfterSYNC). Until then that copy is on no
 * disk; and Sentinels that share the disk wait for it in each step of a failover (sentinelFlushConfig), and all clients with them.
 * Returns whether it has waited.
 */
async function untilRewritten(ctx: Context, signal: AbortSignal): Promise<boolean> {
  const rewrites = (node: RedisNode) =>
    withNode(ctx, node, async (redis) => {
      const info = persistenceInfo(await askInfo(redis, "persistence"));
      return info.aofRewriteInProgress === true || info.aofRewriteScheduled === true;
    }).catch(() => false); // whether one that does not answer stands in the way is for the step itself to say
  const over = ctx.clock.monotonic() + REWRITE_MS;
  let waited = false;
  for (const node of ctx.topology.redis.nodes) {
    if (!(await rewrites(node))) continue;
    waited = true;
    ctx.report(`waiting: ${node.id} writes its append-only file anew`);
    const deadlineMs = Math.max(0, over - ctx.clock.monotonic());
    const patience = { deadlineMs, everyMs: 100, clock: ctx.clock, signal };
    if ((await until(async () => !(await rewrites(node)), patience)) === null && !signal.aborted)
      ctx.report(`${node.id} is still at it; going on, though a hand-over may take longer for that`);
  }
  signal.throwIfAborted();
  return waited;
}

/** Waits until the cluster would survive the loss of any node. */
export async function whole(ctx: Context, doing: string, signal: AbortSignal): Promise<Snapshot> {
  const { snapshot, missing } = await awaitCluster(ctx, {
    missing: (seen) => unsettled(ctx.topology, seen),
    patienceMs: SETTLE_DEADLINE_MS,
    signal,
    tell: true,
  });
  signal.throwIfAborted();
  if (missing.length > 0) throw new VedetteError(`${doing}: ${missing[0]}`);
  return snapshot;
}
