import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { describeError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { formatDuration } from "../../base/units.ts";
import { isWritableMaster } from "../../cluster/cluster-view.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { Topology } from "../../config/topology.ts";
import { captureCliOutput } from "../../engine/cli-subprocess.ts";
import { withLease, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { isArchivingCluster } from "../../cluster/expectations.ts";
import type { ArchiveStepKind, StepExecutors } from "../../engine/step-executors.ts";
import { findPendingFailover, type PendingFailover } from "./pending-failover-decision.ts";
import { waitForPendingFailover } from "./pending-failover.ts";
import { canStopDespite, createArchiveRefusal, type StopConsent } from "./stop-risks.ts";

/** The timeouts of the two runs, in ms. The first may wait 2 minutes for another run. Clients cannot write during the last. */
const TIMEOUT_MS = { first: 5 * 60_000, last: 2 * 60_000 };
/** The timeout of each run when systemd stops the cluster, in ms. It kills a user's units after 2 minutes. */
const SERVICE_STOP_TIMEOUT_MS = 30_000;

/** Returns true if a graceful `down` must archive the last writes. */
export function shouldCompleteArchive(topology: Topology, snapshot: Snapshot): boolean {
  return (
    isArchivingCluster(topology, snapshot) &&
    snapshot.nodes.some(({ state, pid }) => state === "up" || pid !== null)
  );
}

/**
 * Runs the archiver in subprocesses before a stop.
 *
 * If the first run fails while the master accepts writes, it refuses the stop: a running cluster keeps serving, and archives the
 * writes as soon as the store is back. Any other failure is only reported, and the cluster stops.
 */
export class ShutdownArchiver {
  /** True if the archive has every acknowledged write. Null if the archiver has not run. */
  isComplete: boolean | null = null;
  /** Why the archive may lack the last writes. */
  failure: string | null = null;

  constructor(private readonly consent: StopConsent) {}

  readonly executors: StepExecutors<ArchiveStepKind> = {
    "archive-writes": async (ctx) => {
      await this.run(ctx, "archiving the latest writes", TIMEOUT_MS.first);
      if (this.failure === null || canStopDespite(this.consent, "unarchived-writes")) return;
      if (await isAcceptingWrites(ctx)) throw createArchiveRefusal(ctx.topology.name, this.failure);
    },
    "archive-last-writes": (ctx) => this.finish(ctx, "rejecting writes, and archiving the last ones"),
  };

  /** Runs `backup archive --final`, which on a stopped cluster only checks that the archive is final. */
  async finish(ctx: Context, activity: string): Promise<void> {
    // After a failure, another run would probably only prolong the write outage.
    if (this.failure === null) await this.run(ctx, activity, TIMEOUT_MS.last, "--final");
    this.isComplete = this.failure === null;
    if (this.failure !== null) ctx.report(formatArchiveWarning(this.failure), { level: "warn" });
  }

  private async run(
    { topology, report }: Context,
    activity: string,
    baseTimeoutMs: number,
    ...flags: string[]
  ): Promise<void> {
    report(activity);
    const timeoutMs = this.consent.isServiceStop ? SERVICE_STOP_TIMEOUT_MS : stretchTimeout(baseTimeoutMs);
    const deadline = AbortSignal.timeout(timeoutMs);
    try {
      await captureCliOutput(topology, ["backup", "archive", "--json", ...flags], deadline);
    } catch (error) {
      this.failure = deadline.aborted
        ? `the archiver did not finish within ${formatDuration(timeoutMs)}`
        : describeError(error);
    }
  }
}

async function isAcceptingWrites(ctx: Context): Promise<boolean> {
  return (await observeCluster(ctx)).nodes.some(isWritableMaster);
}

/** The output of `backup archive --before-scale-down`. The pod of an earlier Vedette omits the optional fields. */
export interface ShutdownArchiveOutcome extends Pick<ShutdownArchiver, "isComplete" | "failure"> {
  /** True if the archiver has failed, and the master still accepts writes. */
  isServing?: boolean;
  /** The failover that the stop would prevent. Nothing was archived then. */
  pendingFailover?: PendingFailover;
}

/**
 * Prepares a stop in the supervisor's pod: waits for a pending failover, and runs the archive steps of `down`. The caller decides
 * from the result whether to stop the pods.
 */
export async function archiveBeforeScaleDown(
  ctx: Context,
  signal: AbortSignal,
): Promise<ShutdownArchiveOutcome> {
  const { topology } = ctx;
  const pending = findPendingFailover(topology, await waitForPendingFailover(ctx, await observeCluster(ctx)));
  if (pending?.hasCrashed === true)
    return {
      isComplete: topology.backup.pointInTime ? false : null,
      failure: null,
      pendingFailover: pending,
    };
  if (!topology.backup.pointInTime) return { isComplete: null, failure: null };
  const archiver = new ShutdownArchiver({ accepted: ["unarchived-writes"], isServiceStop: false });
  const archive = async () => {
    if (!shouldCompleteArchive(topology, await observeCluster(ctx))) return;
    await archiver.executors["archive-writes"](ctx, { do: "archive-writes" });
    signal.throwIfAborted(); // no stop would follow the fences
    await archiver.executors["archive-last-writes"](ctx, { do: "archive-last-writes" });
  };
  await withLease(ctx, "down", "stop", archive, AbortSignal.timeout(TIMEOUT_MS.first));
  const { isComplete, failure } = archiver;
  return { isComplete, failure, isServing: failure !== null && (await isAcceptingWrites(ctx)) };
}

/** Returns true if `down` must exit with 1, so that a script does not continue with `promote`. */
export function hasArchiveFailed(isComplete: boolean | null, { accepted }: StopConsent): boolean {
  return isComplete === false && !accepted.includes("unarchived-writes");
}

/** Formats the warning that `down` continues without the last writes in the archive. */
export function formatArchiveWarning(failure: string): string {
  return `warning: could not archive the last writes: ${failure}`;
}

/** Returns the sentences about the archive for the result of `down`, with a leading space, or an empty string. */
export function formatArchiveOutcome(isComplete: boolean | null): string {
  if (isComplete === null) return "";
  if (isComplete) return " The archive has every acknowledged write.";
  const remedy = advise`fix the cause, then run ${vedette`up`} and ${vedette`down`} again`;
  return ` The archive may lack the last writes: before you promote a standby or restore at another site, ${formatAdvice(remedy)}.`;
}
