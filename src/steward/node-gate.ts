import { unsettled } from "../cluster/settled.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { takesWrites, hasMaster } from "../cluster/view.ts";
import { tellHistory, type Context } from "../operations/context.ts";
import { KEPT_OUT } from "../runtimes/notes.ts";
import type { NodeId } from "../topology/model.ts";
import { Chore } from "./chore.ts";
import { ruleApplication } from "./configure.ts";
import type { OverloadRecorder } from "./overload-recorder.ts";

/** Replicas copy all data from the new master, but the application is needed: ms. */
const WHOLE_WITHIN_MS = 15_000;

/**
 * Keeps the application out of the data nodes once it has held all of them with slow commands, until there is a master again. They are killed
 * then and started anew, and the next command that waits for them would hold them before anybody can be promoted.
 *
 * Without `supervise.restrictApplication: on` it only records the overload. An existing block is lifted regardless of that setting.
 */
export class NodeGate {
  /** Monotonic ms. */
  private masterSince: number | null = null;
  private readonly opening = new Chore((why) =>
    this.ctx.report(`could not let the application in again: ${why}`),
  );

  constructor(
    private readonly ctx: Context,
    private readonly overloads: OverloadRecorder,
  ) {}

  /** Told of nodes that are about to be killed, since they compute without an end. */
  async killed(nodes: readonly NodeId[], snapshot: Snapshot): Promise<void> {
    const { clock, runtime, topology, report } = this.ctx;
    if (topology.security.auth !== "acl" || hasMaster(snapshot)) return;
    if (!topology.supervise.restrictApplication) return this.overloads.record("blocked-nodes");
    const before = await runtime.store.read(KEPT_OUT);
    const all = [...new Set([...(before?.nodes ?? []), ...nodes])];
    await runtime.store.write(KEPT_OUT, { since: clock.now(), nodes: all });
    if (before !== null) return;
    const cause = `${topology.security.application.name} is refused until there is a master again: its commands held all nodes`;
    await tellHistory(this.ctx, { kind: "config", cause, by: "steward" });
    report(cause);
  }

  async looked(snapshot: Snapshot): Promise<void> {
    if (this.ctx.topology.security.auth !== "acl") return;
    await this.opening.run(async () => {
      if (this.isOver(snapshot)) await this.letIn(snapshot);
    });
  }

  private isOver(snapshot: Snapshot): boolean {
    const { clock, topology } = this.ctx;
    const named = snapshot.nodes.find(({ node }) => node === snapshot.master?.node);
    const isMaster = named !== undefined && takesWrites(named);
    this.masterSince = isMaster ? (this.masterSince ?? clock.monotonic()) : null;
    if (this.masterSince === null) return false;
    return (
      unsettled(topology, snapshot).length === 0 || clock.monotonic() - this.masterSince > WHOLE_WITHIN_MS
    );
  }

  private async letIn({ nodes }: Snapshot): Promise<void> {
    const { runtime, report } = this.ctx;
    const kept = await runtime.store.read(KEPT_OUT);
    if (kept === null) return;
    const answering = kept.nodes.filter((id) =>
      nodes.some(({ node, state }) => node === id && state === "up"),
    );
    const told = await Promise.allSettled(answering.map((id) => ruleApplication(this.ctx, id, "on")));
    // A node that is down is told when it is back: it has perhaps written down that the application stays out.
    const heard = answering.filter((_, at) => told[at]?.status === "fulfilled");
    if (heard.length === 0) return;
    report(`the application may use ${heard.join(", ")} again`);
    const left = kept.nodes.filter((id) => !heard.includes(id));
    await runtime.store.write(KEPT_OUT, left.length === 0 ? null : { ...kept, nodes: left });
  }
}
