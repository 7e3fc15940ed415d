import type { Snapshot } from "../../../cluster/snapshot.ts";
import { listUnavailableNodes } from "../../../cluster/cluster-view.ts";
import { disableLegacyAccess } from "./legacy-access-steps.ts";
import { withLease, type Context } from "../../../engine/context.ts";
import { LEGACY_ACCESS_RECORD } from "../../../state/legacy-access-record.ts";
import type { SupervisorTask } from "../../../engine/supervisor-task.ts";

/**
 * Minimum time between attempts, in ms. Each attempt holds the repair lease, which a fast failover also
 * needs.
 */
const RETRY_INTERVAL_MS = 10_000;

/** Finishes disabling legacy access after `vedette up --commit` was interrupted. */
export class LegacyAccessCloser implements SupervisorTask {
  readonly name = "legacy-access-closer";
  readonly timeoutMs = 60_000;
  private lastAttempt = -Infinity;

  constructor(private readonly ctx: Context) {}

  /** Disables legacy access if the snapshot shows an unfinished attempt, except during an operation or a pause. */
  async run(snapshot: Snapshot, signal: AbortSignal): Promise<void> {
    const { ctx } = this;
    if (!snapshot.legacyAccess?.isClosing || snapshot.operation !== null || snapshot.pause !== null) return;
    if (ctx.clock.monotonic() - this.lastAttempt < RETRY_INTERVAL_MS) return;
    this.lastAttempt = ctx.clock.monotonic();
    const finish = async () => {
      // A command may have finished it, or started another migration, since the snapshot.
      if ((await ctx.runtime.store.read(LEGACY_ACCESS_RECORD))?.isClosing)
        await disableLegacyAccess(ctx, listUnavailableNodes(snapshot));
    };
    await withLease(ctx, "disable legacy access", "repair", finish, signal);
  }
}
