import { getActiveOperation } from "../../cluster/cluster-view.ts";
import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import { requireNode, tryWithRepairLease, type Context } from "../../engine/context.ts";
import { inspectLocalNodes } from "../../runtimes/interface/node-host.ts";
import { findNode, getConnectTarget, isOnLocalHost, type NodeId } from "../../config/topology.ts";
import { runTaskOnNodesConcurrently, type SupervisorTask } from "../../engine/supervisor-task.ts";
import {
  decideStuckNode,
  hasOtherMaster,
  type UnresponsiveState,
  isUnresponsive,
} from "./stuck-node-decision.ts";

/**
 * Kills this host's data nodes that stay busy on the CPU and unresponsive, so that they are restarted.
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

  /** Restarts the wait for a node that responds or makes progress, or if the supervisor is late itself. */
  observe({ nodes, isObserverStarved }: Snapshot): void {
    for (const status of nodes)
      if (isObserverStarved || !isUnresponsive(status)) this.unresponsive.delete(status.node);
  }

  async run(snapshot: Snapshot, signal: AbortSignal): Promise<void> {
    if (getActiveOperation(snapshot.operation) !== null || snapshot.pause !== null) return;
    const { topology, runtime } = this.ctx;
    const own = snapshot.nodes.filter(({ node }) => isOnLocalHost(topology, findNode(topology, node) ?? {}));
    const results = await Promise.all(own.map((status) => this.isStuck(status)));
    const suspects = own.filter((_, i) => results[i]);
    if (suspects.length === 0) return;
    await tryWithRepairLease(this.ctx, "restart of stuck nodes", async () => {
      // An operation may have restarted a node before the lease was free.
      const processes = await inspectLocalNodes(runtime.nodes);
      const stuck = suspects
        .filter(({ node, pid }) => processes.some((each) => each.node === node && each.pid === pid))
        .map(({ node }) => node);
      // After a timeout, the snapshot is too old to justify a kill.
      if (stuck.length === 0 || signal.aborted) return;
      for (const node of stuck) this.unresponsive.delete(node);
      await this.onStuck(stuck, snapshot);
      await runTaskOnNodesConcurrently(stuck, (node) => this.kill(node, snapshot));
    });
  }

  private async isStuck(status: RedisStatus): Promise<boolean> {
    const { node, pid } = status;
    const usage = isUnresponsive(status) ? await this.ctx.runtime.processMonitor?.getUsage(node) : null;
    const lateReplies =
      this.ctx.pool?.countLateReplies(getConnectTarget(requireNode(this.ctx.topology, node))) ?? 0;
    const observation = { pid, usage: usage ?? null, lateReplies, now: this.ctx.clock.monotonic() };
    const { state, isStuck } = decideStuckNode(this.ctx.topology, this.unresponsive.get(node), observation);
    if (state === null) this.unresponsive.delete(node);
    else this.unresponsive.set(node, state);
    return isStuck;
  }

  /** Kills a node, unless its memory may hold the only copy of the data. */
  private async kill(node: NodeId, snapshot: Snapshot): Promise<void> {
    const { runtime, clock } = this.ctx;
    if (!hasOtherMaster(snapshot, node) && !(await runtime.effectiveConfig.startsFromAof(node))) return;
    const cause =
      "the supervisor killed the process, because it was busy on the CPU and unresponsive for too long";
    await runtime.control.injectFault(node, "kill");
    await runtime.store.appendEvent({
      time: clock.now(),
      kind: "node-unresponsive",
      node,
      cause,
      by: "supervisor",
    });
  }
}
