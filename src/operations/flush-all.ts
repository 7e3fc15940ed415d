import { createEmptyKeyBaseline } from "../cluster/key-fall.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { VedetteError } from "../errors.ts";
import type { NodeId } from "../topology/model.ts";
import { assertOperationAllowed, withoutOwnOperation, requireSnapshotMaster } from "./preconditions.ts";
import { withLease, appendHistory, type Context } from "./context.ts";
import { observeCluster } from "./look.ts";
import { runSteps } from "./run/runner.ts";
import type { Operation } from "./verb.ts";
import { KEY_COUNTS_RECORD } from "../runtimes/notes.ts";
import type { Step } from "./steps.ts";
import { pollLastValue } from "../clock.ts";

export interface FlushPreview {
  master: NodeId;
  /** Keys per database. */
  keys: Record<string, number>;
}

export interface FlushResult {
  cluster: string;
  master: NodeId;
  /** Keys per database that were there right before. Empty: nothing was done. */
  deleted: Record<string, number>;
  /** The linked replicas; `empty` once they have followed. */
  replicas: { node: NodeId; empty: boolean }[];
  ms: number;
}

/** A FLUSHALL reaches replicas as one command; a replica that is slow to free memory may still take a while: ms. */
const REPLICA_FLUSH_TIMEOUT_MS = 30_000;

/** The data that would be deleted. Throws when flushing is not allowed now. */
export async function previewFlush(ctx: Context): Promise<FlushPreview> {
  return checkAndPreviewFlush(ctx, await observeCluster(ctx));
}

export const flushOperation: Operation<null, FlushPreview, FlushResult> = {
  propose: async (ctx) => {
    const plan = await previewFlush(ctx);
    const isEmpty = Object.keys(plan.keys).length === 0;
    return {
      plan,
      question: isEmpty ? null : { text: "This deletes all keys, on every node.", answer: "name" },
    };
  },
  run: async (ctx, _, { master, keys }) => {
    if (Object.keys(keys).length > 0) return flushAll(ctx, master);
    return { cluster: ctx.topology.name, master, deleted: {}, replicas: [], ms: 0 };
  },
};

/** Deletes all keys through the master, if it is still the one the user was shown, and waits for the replicas. */
export async function flushAll(ctx: Context, expectedMaster: NodeId): Promise<FlushResult> {
  return withLease(ctx, "flush-all", "change", async (lease) => {
    const startedAt = ctx.clock.monotonic();
    const before = withoutOwnOperation(await observeCluster(ctx));
    const { master, keys } = checkAndPreviewFlush(ctx, before);
    if (master !== expectedMaster) {
      throw new VedetteError(
        `flushing ${ctx.topology.name}: the master was ${expectedMaster} and is now ${master}; nothing was deleted`,
      );
    }
    await runSteps(ctx, "flush-all", lease, planFlush(master, keys));
    await ctx.runtime.store.write(KEY_COUNTS_RECORD, createEmptyKeyBaseline(ctx.clock.now()));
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
  return { master: requireSnapshotMaster(ctx, snapshot, activity).id, keys: getMasterKeyCounts(snapshot) };
}

/** Keys per database on the master, for the user to see before anything is asked. */
export function getMasterKeyCounts(snapshot: Snapshot): Record<string, number> {
  return snapshot.nodes.find((each) => each.node === snapshot.master?.node)?.keys ?? {};
}

export function planFlush(master: NodeId, keys: Record<string, number>): Step[] {
  const databases = Object.keys(keys);
  return databases.length === 0 ? [] : [{ do: "flush", node: master, databases }];
}

/**
 * Waits until the replicas that were linked have followed: they hold no keys, or, since clients may go on writing,
 * are past the master's offset of right after the deletion.
 */
async function waitForReplicaFlush(ctx: Context, before: Snapshot): Promise<FlushResult["replicas"]> {
  const linked = before.nodes
    .filter((node) => node.role === "replica" && node.link === "up")
    .map((node) => node.node);
  const after = await observeCluster(ctx);
  const targetOffset = after.nodes.find((node) => node.node === after.master?.node)?.offset ?? Infinity;
  const done = new Set<NodeId>();
  const recordProgress = (snapshot: Snapshot) => {
    for (const { node, state, keys, offset } of snapshot.nodes) {
      if (state !== "up") continue;
      if (Object.keys(keys ?? { unknown: 0 }).length === 0 || (offset ?? -1) >= targetOffset) done.add(node);
    }
  };
  recordProgress(after);
  const isDone = () => linked.every((node) => done.has(node));
  const pollOptions = { timeoutMs: REPLICA_FLUSH_TIMEOUT_MS, intervalMs: 50, clock: ctx.clock };
  if (!isDone())
    await pollLastValue(async () => recordProgress(await observeCluster(ctx)), isDone, pollOptions);
  return linked.map((node) => ({ node, empty: done.has(node) }));
}
