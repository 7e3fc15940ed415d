import { pollUntil } from "../clock.ts";
import { getSwitchoverReadyTimeoutMs } from "../cluster/can-switchover.ts";
import { listConvergenceIssues } from "../cluster/settled.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { describeError, VedetteError } from "../errors.ts";
import { getPersistenceInfo } from "../redis/info.ts";
import type { NodeId, RedisNode, Topology } from "../topology/model.ts";
import { awaitCluster } from "./actions/await-cluster.ts";
import { withNode, type Context } from "./context.ts";
import { NodeBecameMasterError, restartNode } from "./one-node.ts";
import { computeRestartOrder } from "./plans/plan-restart.ts";
import { SETTLE_TIMEOUT_MS } from "./plans/plan-up.ts";
import { PreconditionError } from "./preconditions.ts";
import { prepareSwitchover, switchover } from "./switchover.ts";
import { queryInfo } from "../redis/client.ts";

interface RollingRestartOptions {
  /**
   * `last`: before its own turn. `first`: to the first data node that is done, for nodes that get an older server than it has, and might not
   * read what it sends.
   */
  switchoverTiming: "first" | "last";
  /** The advice to give should the restarts end half way. */
  advice: string;
}

/**
 * Every restart is an operation of its own and looks before it acts: should one of them fail, the others serve, and a second call
 * begins anew. `signal` ends it between two nodes.
 */
export async function performRollingRestart(
  ctx: Context,
  activity: string,
  nodes: readonly NodeId[],
  signal: AbortSignal,
  { switchoverTiming, advice }: RollingRestartOptions,
): Promise<NodeId[]> {
  const pending = new Set(nodes);
  const restarted: NodeId[] = [];
  try {
    for (;;) {
      let snapshot = await waitUntilRedundant(ctx, activity, signal);
      if (pending.size > 0 && (await waitForAofRewrites(ctx, signal)))
        snapshot = await waitUntilRedundant(ctx, activity, signal);
      const next = computeRestartOrder(snapshot).find((id) => pending.has(id));
      if (next === undefined) return restarted;
      const master = snapshot.master?.node ?? "";
      const earlySuccessor =
        switchoverTiming === "first" ? findRestartedSuccessor(ctx.topology, snapshot, pending) : undefined;
      if (next === master || (earlySuccessor !== undefined && pending.has(master))) {
        await switchOverBeforeRestart(ctx, master, signal, earlySuccessor ?? null);
        continue;
      }
      if (!(await restartUnlessMaster(ctx, next))) continue;
      pending.delete(next);
      restarted.push(next);
      ctx.report(`${next} restarted (${restarted.length} of ${restarted.length + pending.size})`);
    }
  } catch (error) {
    throw new VedetteError(`${describeError(error)}; not restarted: ${[...pending].join(", ")}`, {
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
    if (error instanceof NodeBecameMasterError) return false;
    throw error;
  }
}

/** A node that may never be promoted is done in vain: the master stays until the next is. */
export function findRestartedSuccessor(
  topology: Topology,
  { nodes }: Snapshot,
  pending: ReadonlySet<NodeId>,
): NodeId | undefined {
  const isPromotable = (node: NodeId) =>
    topology.redis.nodes.some(({ id, priority }) => id === node && priority > 0);
  return nodes.find(({ node }) => !pending.has(node) && isPromotable(node))?.node;
}

/** Right after another move the Sentinels need a moment before the next one is allowed. */
export async function switchOverBeforeRestart(
  ctx: Context,
  from: NodeId,
  signal: AbortSignal,
  to: NodeId | null = null,
): Promise<void> {
  await waitForAofRewrites(ctx, signal);
  const request = { to, reason: `${from} is to be restarted`, by: "vedette restart" };
  const runSwitchover = () => switchover(ctx, request, signal);
  // A switchover that one look allows the next may refuse: a Sentinel doubts a replica for as long as it connects to it anew.
  const attempt = async () => {
    const isAllowed = await prepareSwitchover(ctx, to).then(
      () => true,
      () => false,
    );
    return (
      isAllowed &&
      runSwitchover().catch((error: unknown) => {
        if (error instanceof PreconditionError) return null;
        throw error;
      })
    );
  };
  const pollOptions = {
    timeoutMs: getSwitchoverReadyTimeoutMs(ctx.topology),
    intervalMs: 500,
    clock: ctx.clock,
    signal,
  };
  const { promoted } = (await pollUntil(attempt, pollOptions)) ?? (await runSwitchover());
  ctx.report(`${promoted} is master now, in the place of ${from}`);
}

/** Enough for some gigabytes; a node that is always at it must not keep all others from their turn: ms. */
const AOF_REWRITE_TIMEOUT_MS = 120_000;

/**
 * A node that was restarted copies all data, and then writes its append-only file anew (restartAOFAfterSYNC). Until then that copy is on no
 * disk; and Sentinels that share the disk wait for it in each step of a failover (sentinelFlushConfig), and all clients with them.
 * Returns whether it has waited.
 */
async function waitForAofRewrites(ctx: Context, signal: AbortSignal): Promise<boolean> {
  const isRewriting = (node: RedisNode) =>
    withNode(ctx, node, async (redis) => {
      const info = getPersistenceInfo(await queryInfo(redis, "persistence"));
      return info.aofRewriteInProgress === true || info.aofRewriteScheduled === true;
    }).catch(() => false); // whether one that does not answer stands in the way is for the step itself to say
  const expiresAt = ctx.clock.monotonic() + AOF_REWRITE_TIMEOUT_MS;
  let waited = false;
  for (const node of ctx.topology.redis.nodes) {
    if (!(await isRewriting(node))) continue;
    waited = true;
    ctx.report(`waiting: ${node.id} writes its append-only file anew`);
    const timeoutMs = Math.max(0, expiresAt - ctx.clock.monotonic());
    const pollOptions = { timeoutMs, intervalMs: 100, clock: ctx.clock, signal };
    if ((await pollUntil(async () => !(await isRewriting(node)), pollOptions)) === null && !signal.aborted)
      ctx.report(`${node.id} is still at it; going on, though a hand-over may take longer for that`);
  }
  signal.throwIfAborted();
  return waited;
}

/** Waits until the cluster would survive the loss of any node. */
export async function waitUntilRedundant(
  ctx: Context,
  activity: string,
  signal: AbortSignal,
): Promise<Snapshot> {
  const { snapshot, missing } = await awaitCluster(ctx, {
    missing: (observed) => listConvergenceIssues(ctx.topology, observed),
    stallTimeoutMs: SETTLE_TIMEOUT_MS,
    signal,
    reportProgress: true,
  });
  signal.throwIfAborted();
  if (missing.length > 0) throw new VedetteError(`${activity}: ${missing[0]}`);
  return snapshot;
}
