import { describeError } from "../../../base/errors.ts";
import { hasElapsed } from "../../../base/time-window.ts";
import { getSilenceLimitMs } from "../../../cluster/standby/standby-status.ts";
import { getReplacement } from "../../../cluster/recovery/takeover-status.ts";
import type { AofArchiveState } from "../../../state/state-records.ts";
import type { AofArchiveRunContext } from "../write/extend-chain.ts";
import { createReplacedRefusal, recordTakeoverCheck } from "./check-takeovers.ts";
import { getConfirmedAt, isSilentSince, wasStoppedSince } from "./takeover-decision.ts";
import { publishClaim } from "./takeover-store.ts";

/** Keeps one archive run from extending the archive of a replaced cluster, which would erase the evidence of the replacement. */
export class TakeoverWatch implements Disposable {
  /** When the cluster last knew that it was not replaced (Unix ms). */
  confirmedAt: number;
  private readonly intervalMs: number;
  private readonly timer: NodeJS.Timeout;

  constructor(
    private readonly job: AofArchiveRunContext,
    private readonly record: AofArchiveState,
  ) {
    this.confirmedAt = getConfirmedAt(record);
    this.intervalMs = job.ctx.topology.backup.archiveIntervalMs;
    // A long upload is no silence, as long as the store answers.
    const keepAliveMs = getSilenceLimitMs({ intervalMs: this.intervalMs }) / 2;
    this.timer = setInterval(() => void this.check(this.isSilent()).catch(() => {}), keepAliveMs).unref();
  }

  /** Call it before the run's first change. Throws if the cluster is replaced. */
  async start(): Promise<void> {
    const { snapshot, action } = this.job;
    const known = getReplacement(snapshot);
    if (known !== null) throw createReplacedRefusal(action, known);
    const isInterrupted = this.isSilent() || wasStoppedSince(this.confirmedAt, snapshot);
    const { at = 0, requests = 0 } = snapshot.takeoverCheck ?? {};
    // On average, this adds at most one request to a run.
    const periodMs = Math.max(getSilenceLimitMs({ intervalMs: this.intervalMs }), requests * this.intervalMs);
    if (isInterrupted || hasElapsed(at, periodMs, snapshot.observedAt)) await this.check(isInterrupted);
    else this.confirmedAt = snapshot.observedAt;
  }

  /** Throws if the cluster was replaced while this run was suspended or cut off from the store. */
  async assertNotReplaced(): Promise<void> {
    if (this.isSilent()) await this.check(true);
  }

  /** Writes this cluster's own takeover record once, in case its command could not. Returns the value for `publishedClaimAt`. */
  async publishOwnClaim(): Promise<number | undefined> {
    const { ctx, store, snapshot } = this.job;
    const { takeoverClaim: claim } = snapshot;
    if (claim?.location !== store.location || claim.at === this.record.publishedClaimAt) return claim?.at;
    try {
      await publishClaim(ctx, store, claim);
      return claim.at;
    } catch (error) {
      ctx.report(`could not record the takeover of ${claim.source}: ${describeError(error)}`);
      return undefined;
    }
  }

  [Symbol.dispose](): void {
    clearInterval(this.timer);
  }

  private isSilent(): boolean {
    return isSilentSince(this.confirmedAt, this.intervalMs, this.job.ctx.clock.now());
  }

  private async check(isInterrupted: boolean): Promise<void> {
    const { ctx, store, action } = this.job;
    const startedAt = ctx.clock.now();
    const takeover = await recordTakeoverCheck(ctx, store, isInterrupted);
    if (takeover !== null) throw createReplacedRefusal(action, takeover);
    this.confirmedAt = startedAt;
  }
}
