import { OVERLOAD_REFRESH_MS, describeOverload } from "../../cluster/checks/application-load-checks.ts";
import type { OverloadEvent } from "../../cluster/maintenance-status.ts";
import { describeError } from "../../base/errors.ts";
import type { ObservingContext } from "../../engine/context.ts";
import { APPLICATION_OVERLOAD_RECORD } from "../../state/state-records.ts";
import type { NodeId } from "../../config/topology.ts";

/**
 * Records an overload that only the supervisor can detect, so that every interface reports the same finding. It takes the place of
 * the automatic action while `supervisor.restrictApplication` is off.
 */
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

  private async write(event: OverloadEvent): Promise<void> {
    const { runtime, report } = this.ctx;
    const events = (await runtime.store.read(APPLICATION_OVERLOAD_RECORD)) ?? [];
    const previous = events.find(({ cause, node }) => cause === event.cause && node === event.node);
    if (previous !== undefined && Math.abs(event.at - previous.at) < OVERLOAD_REFRESH_MS) return;
    await runtime.store.write(APPLICATION_OVERLOAD_RECORD, [
      ...events.filter((each) => each !== previous),
      event,
    ]);
    report(
      `${describeOverload(event)}; the application is not restricted (supervisor.restrictApplication is off)`,
      { level: "warn", ...(event.node !== null && { node: event.node }) },
    );
  }
}
