import { listConvergenceIssues } from "../../cluster/convergence.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { isWritableMaster, hasMaster } from "../../cluster/cluster-view.ts";
import { appendHistory, type ObservingContext } from "../../engine/context.ts";
import { APP_USER_DATA_NODE_BLOCK_RECORD } from "../../state/state-records.ts";
import type { NodeId } from "../../config/topology.ts";
import { addApplicationAclRule } from "../live-config.ts";
import type { ApplicationOverloadRecorder } from "./overload-recorder.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";

/**
 * How long to wait for a healthy cluster before unblocking the application anyway, in ms. The replicas' full
 * resync from the new master can take longer.
 */
const HEALTHY_TIMEOUT_MS = 15_000;

/**
 * Blocks the application on the data nodes after its slow commands have hung all of them, until there is a
 * master again.
 *
 * The hung nodes are killed and restarted. Without the block, the next waiting command would hang them again
 * before a replica can be promoted.
 *
 * Without `supervisor.restrictApplication: on`, only records the overload. An existing block is lifted
 * regardless of that setting.
 */
export class DataNodeApplicationBlocker implements SupervisorTask {
  readonly name = "data-node-unblock";
  readonly timeoutMs = 30_000;
  /** Since when a master has accepted writes (monotonic ms); null if none does. */
  private masterSince: number | null = null;

  constructor(
    private readonly ctx: ObservingContext,
    private readonly overloads: ApplicationOverloadRecorder,
  ) {}

  /** Called before hung nodes are killed. Blocks the application on them if the cluster has no master. */
  async onNodesKilled(nodes: readonly NodeId[], snapshot: Snapshot): Promise<void> {
    const { clock, runtime, topology, report } = this.ctx;
    if (topology.security.auth !== "acl" || hasMaster(snapshot)) return;
    if (!topology.supervisor.restrictApplication) return this.overloads.record("blocked-nodes");
    const before = await runtime.store.read(APP_USER_DATA_NODE_BLOCK_RECORD);
    const all = [...new Set([...(before?.nodes ?? []), ...nodes])];
    await runtime.store.write(APP_USER_DATA_NODE_BLOCK_RECORD, { since: clock.now(), nodes: all });
    if (before !== null) return;
    const cause = `user ${topology.security.application.name} is blocked until a master is available again, because its commands made all nodes unresponsive`;
    await appendHistory(this.ctx, { kind: "config", cause, by: "supervisor" });
    report(cause, { level: "warn", task: this.name });
  }

  async run(snapshot: Snapshot): Promise<void> {
    if (this.ctx.topology.security.auth !== "acl") return;
    if (this.shouldUnblock(snapshot)) await this.unblock(snapshot);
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
    const block = await runtime.store.read(APP_USER_DATA_NODE_BLOCK_RECORD);
    if (block === null) return;
    const responsive = block.nodes.filter((id) =>
      nodes.some(({ node, state }) => node === id && state === "up"),
    );
    const results = await Promise.allSettled(
      responsive.map((id) => addApplicationAclRule(this.ctx, id, "on")),
    );
    // A node that is down stays in the record until it is back, because it may have persisted the block.
    const unblocked = responsive.filter((_, index) => results[index]?.status === "fulfilled");
    if (unblocked.length === 0) return;
    report(`unblocked the application user on ${unblocked.join(", ")}`, { task: this.name });
    const remaining = block.nodes.filter((id) => !unblocked.includes(id));
    await runtime.store.write(
      APP_USER_DATA_NODE_BLOCK_RECORD,
      remaining.length === 0 ? null : { ...block, nodes: remaining },
    );
  }
}
