import { createEmptyKeyCountBaseline } from "../../cluster/recovery/key-count-drop.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../base/errors.ts";
import type { NodeId } from "../../config/topology.ts";
import {
  assertOperationAllowed,
  withoutOwnOperation,
  requireMajorityMasterNode,
} from "../../engine/preconditions.ts";
import { withLease, appendHistory, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { runSteps } from "../../engine/step-runner.ts";
import type { Operation } from "../../engine/operation.ts";
import { KEY_COUNT_BASELINE_RECORD } from "../../state/state-records.ts";
import type { Step } from "../../engine/steps.ts";
import { pollLastValue } from "../../base/clock.ts";
import { isConnectedReplica } from "../../cluster/cluster-view.ts";

export interface FlushPreview {
  master: NodeId;
  /** The key count per database. */
  keys: Record<string, number>;
}

export interface FlushResult {
  cluster: string;
  master: NodeId;
  /** The key count per database just before the flush. Empty if there was nothing to delete. */
  deleted: Record<string, number>;
  /** The replicas that were connected to the master. */
  replicas: {
    node: NodeId;
    /** The replica has applied the flush. Otherwise, the exit code is 1. */
    empty: boolean;
  }[];
  /** The time until the last replica had applied it. */
  ms: number;
}

/**
 * How long to wait for replicas to apply a `FLUSHALL`. It replicates as one command, but freeing the memory
 * can be slow.
 */
const REPLICA_FLUSH_TIMEOUT_MS = 30_000;

/**
 * Returns the master and the key counts that a flush would delete. Throws if flushing is currently not
 * allowed.
 */
export async function previewFlush(ctx: Context): Promise<FlushPreview> {
  return checkAndPreviewFlush(ctx, await observeCluster(ctx));
}

export const flushOperation: Operation<null, FlushPreview, FlushResult> = {
  propose: async (ctx) => {
    const plan = await previewFlush(ctx);
    const isEmpty = Object.keys(plan.keys).length === 0;
    return {
      plan,
      question: isEmpty ? null : { text: "This deletes all keys on every node.", answer: "name" },
    };
  },
  run: async (ctx, _, { master, keys }) => {
    if (Object.keys(keys).length > 0) return flushAll(ctx, master);
    return { cluster: ctx.topology.name, master, deleted: {}, replicas: [], ms: 0 };
  },
};

/**
 * Deletes all keys on the master and waits for the replicas. Throws if the master is no longer the one that
 * the user confirmed.
 */
export async function flushAll(ctx: Context, expectedMaster: NodeId): Promise<FlushResult> {
  return withLease(ctx, "flush-all", "change", async (lease) => {
    const startedAt = ctx.clock.monotonic();
    const before = withoutOwnOperation(await observeCluster(ctx));
    const { master, keys } = checkAndPreviewFlush(ctx, before);
    if (master !== expectedMaster) {
      throw new VedetteError(
        `flushing ${ctx.topology.name}: the master changed from ${expectedMaster} to ${master}; nothing was deleted`,
      );
    }
    await runSteps(ctx, "flush-all", lease, planFlush(master, keys));
    await ctx.runtime.store.write(KEY_COUNT_BASELINE_RECORD, createEmptyKeyCountBaseline(ctx.clock.now()));
    const replicas = await waitForReplicaFlush(ctx, before);
    const ms = Math.round(ctx.clock.monotonic() - startedAt);
    const total = Object.values(keys).reduce((sum, count) => sum + count, 0);
    await appendHistory(ctx, {
      kind: "flush",
      node: master,
      epoch: before.epoch,
      cause: `all ${total} keys deleted`,
      durationsMs: { total: ms },
      by: "vedette flush-all",
    });
    return { cluster: ctx.topology.name, master, deleted: keys, replicas, ms };
  });
}

function checkAndPreviewFlush(ctx: Context, snapshot: Snapshot): FlushPreview {
  const activity = `flushing ${ctx.topology.name}`;
  assertOperationAllowed(ctx, snapshot, { operation: "flushAll" }, activity);
  return {
    master: requireMajorityMasterNode(ctx, snapshot, activity).id,
    keys: getMasterKeyCounts(snapshot),
  };
}

/** Returns the key count per database on the master, which is shown before the confirmation prompt. */
export function getMasterKeyCounts(snapshot: Snapshot): Record<string, number> {
  return snapshot.nodes.find((each) => each.node === snapshot.master?.node)?.keys ?? {};
}

/** Returns the step that flushes the master, or no steps if it has no keys. */
export function planFlush(master: NodeId, keys: Record<string, number>): Step[] {
  const databases = Object.keys(keys);
  return databases.length === 0 ? [] : [{ do: "flush", node: master, databases }];
}

/**
 * Waits until the previously connected replicas have applied the flush. A replica is done when it has no keys
 * or, because clients may keep writing, when it reaches the master's offset from just after the flush.
 */
async function waitForReplicaFlush(ctx: Context, before: Snapshot): Promise<FlushResult["replicas"]> {
  const linked = before.nodes.filter(isConnectedReplica).map((node) => node.node);
  const after = await observeCluster(ctx);
  const targetOffset = after.nodes.find((node) => node.node === after.master?.node)?.offset ?? Infinity;
  const done = new Set<NodeId>();
  const recordProgress = (snapshot: Snapshot) => {
    for (const { node, state, keys, offset, rejectedCommands } of snapshot.nodes) {
      if (state !== "up") continue;
      const hasCaughtUp = (offset ?? -1) >= targetOffset && !rejectedCommands;
      if (Object.keys(keys ?? { unknown: 0 }).length === 0 || hasCaughtUp) done.add(node);
    }
  };
  recordProgress(after);
  const isDone = () => linked.every((node) => done.has(node));
  const pollOptions = { timeoutMs: REPLICA_FLUSH_TIMEOUT_MS, intervalMs: 50, clock: ctx.clock };
  if (!isDone())
    await pollLastValue(async () => recordProgress(await observeCluster(ctx)), isDone, pollOptions);
  return linked.map((node) => ({ node, empty: done.has(node) }));
}
