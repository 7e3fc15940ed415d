import { getActiveOperation } from "../../cluster/cluster-view.ts";
import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import { describeError } from "../../base/errors.ts";
import type { Context } from "../../engine/context.ts";
import type { NodeId } from "../../config/topology.ts";

/** Extra wait in addition to the time that the Sentinels may need for a failover, in ms. */
const GRACE_PERIOD_MS = 10_000;

/**
 * Minimum drop in memory that counts as freeing data, in bytes. Smaller drops occur constantly as the
 * allocator and the kernel reclaim pages (4 kB to 4 MB measured).
 */
const MIN_MEMORY_DROP_BYTES = 16 * 1024 * 1024;

interface UnresponsiveState {
  pid: number;
  /** Since when the node has been unresponsive and busy (monotonic ms). */
  since: number;
  memoryBytes: number;
}

/**
 * Kills data nodes that stay busy on the CPU and unresponsive, so that they are restarted.
 *
 * A script inside a single Lua function call, such as `string.find` with many `.-` patterns, ignores SCRIPT
 * KILL and SIGTERM, because `luaMaskCountHook` counts only Lua instructions. An application can run such a
 * script on every node, leaving no replica to promote.
 */
export class StuckNodeKiller {
  private readonly unresponsive = new Map<NodeId, UnresponsiveState>();

  constructor(
    private readonly ctx: Context,
    /** Called before the nodes are killed, so that their start configuration can be changed first. */
    private readonly onStuck: (nodes: readonly NodeId[], snapshot: Snapshot) => Promise<void>,
  ) {}

  async onSnapshot(snapshot: Snapshot): Promise<void> {
    if (getActiveOperation(snapshot.operation) !== null || snapshot.pause !== null) return;
    const results = await Promise.all(snapshot.nodes.map((status) => this.isStuck(status)));
    const stuck = snapshot.nodes.filter((_, i) => results[i]);
    if (stuck.length === 0) return;
    for (const { node } of stuck) this.unresponsive.delete(node);
    await this.onStuck(
      stuck.map(({ node }) => node),
      snapshot,
    );
    for (const { node } of stuck)
      await this.kill(node, snapshot).catch((error: unknown) =>
        this.ctx.report(`${node}: could not kill the stuck process: ${describeError(error)}`),
      );
  }

  private async isStuck({ node, state, pid, progress }: RedisStatus): Promise<boolean> {
    const usage =
      state === "unreachable" && progress === null
        ? await this.ctx.runtime.processMonitor?.getUsage(node)
        : null;
    const known = this.unresponsive.get(node);
    const now = this.ctx.clock.monotonic();
    if (pid === null || !usage?.isRunnable) {
      this.unresponsive.delete(node);
      return false;
    }
    // A node that releases memory is flushing its data, which will finish. Small keys free no page until the
    // end (5 GB: none in 34 s), but a replica that flushes for a full resync has the RDB file open and
    // reports `progress`.
    if (known?.pid !== pid || known.memoryBytes - usage.memoryBytes > MIN_MEMORY_DROP_BYTES) {
      this.unresponsive.set(node, { pid, since: now, memoryBytes: usage.memoryBytes });
      return false;
    }
    const { downAfterMs, failoverTimeoutMs } = this.ctx.topology.sentinel;
    return now - known.since > GRACE_PERIOD_MS + downAfterMs + 2 * failoverTimeoutMs;
  }

  /** Kills a node, unless its memory may hold the only copy of the data. */
  private async kill(node: NodeId, { nodes, master }: Snapshot): Promise<void> {
    const { runtime, report } = this.ctx;
    const hasOtherMaster = nodes.some(
      (each) => each.node !== node && each.node === master?.node && each.state === "up",
    );
    if (!hasOtherMaster && !(await runtime.effectiveConfig.startsFromAof(node))) return;
    report(
      `${node}: killing the process so that it restarts, because it has been busy on the CPU and unresponsive for too long`,
    );
    await runtime.control.injectFault(node, "kill");
  }
}
