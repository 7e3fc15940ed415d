import { OVERLOAD_REFRESH_MS, describeOverload } from "../../cluster/checks/application-load-checks.ts";
import { hasMaster } from "../../cluster/cluster-view.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { OverloadEvent } from "../../cluster/status/maintenance-status.ts";
import { describeError } from "../../base/errors.ts";
import type { ObservingContext } from "../../engine/context.ts";
import { APPLICATION_OVERLOAD_RECORD } from "../../state/state-records.ts";
import type { NodeId } from "../../config/topology.ts";

/** Records an overload that only the supervisor can detect, so that every interface reports the same finding. */
export class ApplicationOverloadRecorder {
  /** Serializes updates: all causes share one state record. */
  private queue: Promise<void> = Promise.resolve();

  constructor(private readonly ctx: ObservingContext) {}

  /** Records an ongoing overload with the current time. Logs a failure instead of rejecting. */
  record(cause: OverloadEvent["cause"], node: NodeId | null = null): Promise<void> {
    this.queue = this.queue
      .then(() => this.write({ cause, node, at: this.ctx.clock.now() }))
      .catch((error: unknown) =>
        this.ctx.report(`could not record an overload: ${describeError(error)}`, {
          level: "error",
          err: error,
        }),
      );
    return this.queue;
  }

  /** Called before hung nodes are killed. Records an overload if they have left the cluster without a master. */
  async onNodesKilled(snapshot: Snapshot): Promise<void> {
    if (this.ctx.topology.security.auth === "acl" && !hasMaster(snapshot)) await this.record("blocked-nodes");
  }

  private async write(event: OverloadEvent): Promise<void> {
    const { runtime, report } = this.ctx;
    const events = (await runtime.store.read(APPLICATION_OVERLOAD_RECORD)) ?? [];
    const previous = events.find(({ cause, node }) => cause === event.cause && node === event.node);
    if (previous !== undefined && Math.abs(event.at - previous.at) < OVERLOAD_REFRESH_MS) return;
    await runtime.store.write(APPLICATION_OVERLOAD_RECORD, [
      ...events.filter((each) => each !== previous),
      event,
    ]);
    report(describeOverload(event), { level: "warn", ...(event.node !== null && { node: event.node }) });
  }
}
