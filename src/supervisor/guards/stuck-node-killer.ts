import { getActiveOperation } from "../../cluster/cluster-view.ts";
import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import type { Context } from "../../engine/context.ts";
import type { NodeId } from "../../config/topology.ts";
import { runTaskOnNodesConcurrently, type SupervisorTask } from "../../engine/supervisor-task.ts";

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
export class StuckNodeKiller implements SupervisorTask {
  readonly name = "stuck-nodes";
  readonly timeoutMs = 60_000;
  private readonly unresponsive = new Map<NodeId, UnresponsiveState>();

  constructor(
    private readonly ctx: Context,
    /** Called before the nodes are killed. */
    private readonly onStuck: (nodes: readonly NodeId[], snapshot: Snapshot) => Promise<void>,
  ) {}

  /** Restarts the wait for a node that responds or makes progress, even if that observation starts no run. */
  observe({ nodes }: Snapshot): void {
    for (const status of nodes) if (!isUnresponsive(status)) this.unresponsive.delete(status.node);
  }

  async run(snapshot: Snapshot, signal: AbortSignal): Promise<void> {
    if (getActiveOperation(snapshot.operation) !== null || snapshot.pause !== null) return;
    const results = await Promise.all(snapshot.nodes.map((status) => this.isStuck(status)));
    const stuck = snapshot.nodes.filter((_, i) => results[i]).map(({ node }) => node);
    // After a timeout, the snapshot is too old to justify a kill.
    if (stuck.length === 0 || signal.aborted) return;
    for (const node of stuck) this.unresponsive.delete(node);
    await this.onStuck(stuck, snapshot);
    await runTaskOnNodesConcurrently(stuck, (node) => this.kill(node, snapshot));
  }

  private async isStuck(status: RedisStatus): Promise<boolean> {
    const { node, pid } = status;
    const usage = isUnresponsive(status) ? await this.ctx.runtime.processMonitor?.getUsage(node) : null;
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
      { level: "warn", task: this.name, node },
    );
    await runtime.control.injectFault(node, "kill");
  }
}

function isUnresponsive({ state, progress }: RedisStatus): boolean {
  return state === "unreachable" && progress === null;
}
