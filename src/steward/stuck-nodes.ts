import { getActiveOperation } from "../cluster/view.ts";
import type { RedisStatus, Snapshot } from "../cluster/snapshot.ts";
import { describeError } from "../errors.ts";
import type { Context } from "../operations/context.ts";
import type { NodeId } from "../topology/model.ts";

/** Beyond what Sentinels may take to move the master: ms. */
const GRACE_PERIOD_MS = 10_000;

/** Less than this goes all the time, as the allocator returns pages and the kernel takes some back (4 kB to 4 MB were seen): bytes. */
const MIN_MEMORY_DROP_BYTES = 16 * 1024 * 1024;

interface UnresponsiveState {
  pid: number;
  /** Monotonic ms. */
  since: number;
  memoryBytes: number;
}

/**
 * Ends data nodes that compute without an end and hear nobody, so that they are started again. A script that is in one function of Lua,
 * such as `string.find` with a pattern of many `.-`, hears no SCRIPT KILL (the hook of luaMaskCountHook counts steps of Lua alone) and no
 * SIGTERM, and an application can have one run at every node: then nobody is left to be promoted.
 */
export class StuckNodeKiller {
  private readonly unresponsive = new Map<NodeId, UnresponsiveState>();

  constructor(
    private readonly ctx: Context,
    /** Told who is about to be killed: what they are started with may have to change first. */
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
        this.ctx.report(`${node}: could not end what it computes: ${describeError(error)}`),
      );
  }

  private async isStuck({ node, state, pid, progress }: RedisStatus): Promise<boolean> {
    const usage = state === "unreachable" && progress === null ? await this.ctx.runtime.getUsage(node) : null;
    const known = this.unresponsive.get(node);
    const now = this.ctx.clock.monotonic();
    if (pid === null || !usage?.isRunnable) {
      this.unresponsive.delete(node);
      return false;
    }
    // A node that gives memory back empties its data: that ends. Small keys free no page until the last (5 GB: none in 34 s); a replica
    // that empties them for its master's has that file open, and shows `progress`.
    if (known?.pid !== pid || known.memoryBytes - usage.memoryBytes > MIN_MEMORY_DROP_BYTES) {
      this.unresponsive.set(node, { pid, since: now, memoryBytes: usage.memoryBytes });
      return false;
    }
    const { downAfterMs, failoverTimeoutMs } = this.ctx.topology.sentinel;
    return now - known.since > GRACE_PERIOD_MS + downAfterMs + 2 * failoverTimeoutMs;
  }

  /** Not one that has the only copy in its memory. */
  private async kill(node: NodeId, { nodes, master }: Snapshot): Promise<void> {
    const { runtime, report } = this.ctx;
    const hasOtherMaster = nodes.some(
      (each) => each.node !== node && each.node === master?.node && each.state === "up",
    );
    if (!hasOtherMaster && !(await runtime.startsFromAof(node))) return;
    report(`${node}: is killed, to be started again: it has computed for long and heard nobody`);
    await runtime.injectFault(node, "kill");
  }
}
