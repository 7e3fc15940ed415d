import type { Snapshot } from "../cluster/snapshot.ts";
import { silentNodes } from "../cluster/view.ts";
import { endOldWay } from "../operations/actions/new-way/old-way.ts";
import { underLease, type Context } from "../operations/context.ts";
import { OLD_WAY } from "../runtimes/old-way.ts";
import { Chore } from "./chore.ts";

/** Each attempt holds the repair lease, which a fast failover needs too, so attempts are spaced out: ms. */
const RETRY_MS = 10_000;

/** Finishes disabling legacy access after `vedette up --finish` was interrupted. */
export class LegacyAccessCloser {
  private readonly chore: Chore;
  private lastAttempt = -Infinity;

  constructor(private readonly ctx: Context) {
    this.chore = new Chore((why) => ctx.report(`could not finish disabling legacy access: ${why}`));
  }

  /** Never throws. Does nothing during an operation or a pause. */
  async looked(snapshot: Snapshot): Promise<void> {
    const { ctx } = this;
    if (!snapshot.oldWay?.isClosing || snapshot.operation !== null || snapshot.pause !== null) return;
    if (ctx.clock.monotonic() - this.lastAttempt < RETRY_MS) return;
    this.lastAttempt = ctx.clock.monotonic();
    await this.chore.run(() =>
      underLease(ctx, "disable legacy access", "repair", async () => {
        // A command may have finished it, or started another migration, since the snapshot.
        if ((await ctx.runtime.store.read(OLD_WAY))?.over) await endOldWay(ctx, silentNodes(snapshot));
      }),
    );
  }
}
