import { type Snapshot, type RedisStatus } from "../../cluster/snapshot.ts";
import type { NodeId, Topology } from "../../config/topology.ts";

/** Extra wait in addition to the time that the Sentinels may need for a failover, in ms. */
const GRACE_PERIOD_MS = 10_000;

/**
 * Minimum drop in memory that counts as freeing data, in bytes. Smaller drops occur constantly as the
 * allocator and the kernel reclaim pages (4 kB to 4 MB measured).
 */
const MIN_MEMORY_DROP_BYTES = 16 * 1024 * 1024;

/** A healthy node replies in time with this share of a core. With less, it may only be waiting for a CPU. */
const MIN_CPU_SHARE = 0.1;

export interface UnresponsiveState {
  pid: number;
  /** Since when the node has been unresponsive and busy (monotonic ms). */
  since: number;
  cpuMs: number;
  memoryBytes: number;
  lateReplies: number;
}

/** Returns true if a node does not reply and shows no progress. */
export function isUnresponsive({ state, progress }: RedisStatus): boolean {
  return state === "unreachable" && progress === null;
}

/** One look at a node's process. `usage` is null if the node is responsive, or its process cannot be inspected. */
interface ProcessObservation {
  pid: number | null;
  usage: { isRunnable: boolean; cpuMs: number; memoryBytes: number } | null;
  /** How often the node has answered after a timeout. */
  lateReplies: number;
  /** Monotonic ms. */
  now: number;
}

/**
 * Decides whether a node has been busy and unresponsive for so long that it must be killed.
 *
 * @param known the state that the previous call for this node returned
 */
export function decideStuckNode(
  { sentinel }: Topology,
  known: UnresponsiveState | undefined,
  { pid, usage, lateReplies, now }: ProcessObservation,
): { state: UnresponsiveState | null; isStuck: boolean } {
  if (pid === null || !usage?.isRunnable) return { state: null, isStuck: false };
  const restarted = {
    state: { pid, since: now, cpuMs: usage.cpuMs, memoryBytes: usage.memoryBytes, lateReplies },
    isStuck: false,
  };
  // A node that releases memory is flushing its data, which will finish. Small keys free no page until the
  // end (5 GB: none in 34 s), but a replica that flushes for a full resync has the RDB file open and
  // reports `progress`.
  if (known?.pid !== pid || known.memoryBytes - usage.memoryBytes > MIN_MEMORY_DROP_BYTES) return restarted;
  // A node that is flooded with clients misses every timeout, but still answers.
  if (lateReplies !== known.lateReplies) return restarted;
  const limitMs = GRACE_PERIOD_MS + sentinel.downAfterMs + 2 * sentinel.failoverTimeoutMs;
  const elapsedMs = now - known.since;
  if (elapsedMs <= limitMs) return { state: known, isStuck: false };
  return usage.cpuMs - known.cpuMs >= elapsedMs * MIN_CPU_SHARE ? { state: known, isStuck: true } : restarted;
}

/** Returns true if another node is a responsive master, so that this node's memory is not the only copy of the data. */
export function hasOtherMaster({ nodes, master }: Snapshot, node: NodeId): boolean {
  return nodes.some((each) => each.node !== node && each.node === master?.node && each.state === "up");
}
