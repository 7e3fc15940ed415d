import { listConvergenceIssues } from "../cluster/settled.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { isWritableMaster, hasMaster } from "../cluster/view.ts";
import { appendHistory, type Context } from "../operations/context.ts";
import { DATA_NODE_BLOCK_RECORD } from "../runtimes/notes.ts";
import type { NodeId } from "../topology/model.ts";
import { BackgroundTask } from "./chore.ts";
import { addApplicationAclRule } from "./configure.ts";
import type { OverloadRecorder } from "./overload-recorder.ts";

/** Replicas copy all data from the new master, but the application is needed: ms. */
const HEALTHY_TIMEOUT_MS = 15_000;

/**
 * Keeps the application out of the data nodes once it has held all of them with slow commands, until there is a master again. They are killed
 * then and started anew, and the next command that waits for them would hold them before anybody can be promoted.
 *
 * Without `supervise.restrictApplication: on` it only records the overload. An existing block is lifted regardless of that setting.
 */
export class ApplicationBlocker {
  /** Monotonic ms. */
  private masterSince: number | null = null;
  private readonly unblockTask = new BackgroundTask((reason) =>
    this.ctx.report(`could not let the application in again: ${reason}`),
  );

  constructor(
    private readonly ctx: Context,
    private readonly overloads: OverloadRecorder,
  ) {}

  /** Told of nodes that are about to be killed, since they compute without an end. */
  async onNodesKilled(nodes: readonly NodeId[], snapshot: Snapshot): Promise<void> {
    const { clock, runtime, topology, report } = this.ctx;
    if (topology.security.auth !== "acl" || hasMaster(snapshot)) return;
    if (!topology.supervise.restrictApplication) return this.overloads.record("blocked-nodes");
    const before = await runtime.store.read(DATA_NODE_BLOCK_RECORD);
    const all = [...new Set([...(before?.nodes ?? []), ...nodes])];
    await runtime.store.write(DATA_NODE_BLOCK_RECORD, { since: clock.now(), nodes: all });
    if (before !== null) return;
    const cause = `${topology.security.application.name} is refused until there is a master again: its commands held all nodes`;
    await appendHistory(this.ctx, { kind: "config", cause, by: "steward" });
    report(cause);
  }

  async onSnapshot(snapshot: Snapshot): Promise<void> {
    if (this.ctx.topology.security.auth !== "acl") return;
    await this.unblockTask.run(async () => {
      if (this.shouldUnblock(snapshot)) await this.unblock(snapshot);
    });
  }

  private shouldUnblock(snapshot: Snapshot): boolean {
    const { clock, topology } = this.ctx;
    const master = snapshot.nodes.find(({ node }) => node === snapshot.master?.node);
    const isMaster = master !== undefined && isWritableMaster(master);
    this.masterSince = isMaster ? (this.masterSince ?? clock.monotonic()) : null;
    if (this.masterSince === null) return false;
    return (
      listConvergenceIssues(topology, snapshot).length === 0 ||
      clock.monotonic() - this.masterSince > HEALTHY_TIMEOUT_MS
    );
  }

  private async unblock({ nodes }: Snapshot): Promise<void> {
    const { runtime, report } = this.ctx;
    const block = await runtime.store.read(DATA_NODE_BLOCK_RECORD);
    if (block === null) return;
    const responsive = block.nodes.filter((id) =>
      nodes.some(({ node, state }) => node === id && state === "up"),
    );
    const results = await Promise.allSettled(
      responsive.map((id) => addApplicationAclRule(this.ctx, id, "on")),
    );
    // A node that is down is told when it is back: it has perhaps written down that the application stays out.
    const unblocked = responsive.filter((_, index) => results[index]?.status === "fulfilled");
    if (unblocked.length === 0) return;
    report(`the application may use ${unblocked.join(", ")} again`);
    const remaining = block.nodes.filter((id) => !unblocked.includes(id));
    await runtime.store.write(
      DATA_NODE_BLOCK_RECORD,
      remaining.length === 0 ? null : { ...block, nodes: remaining },
    );
  }
}
