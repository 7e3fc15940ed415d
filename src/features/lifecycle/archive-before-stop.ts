import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { describeError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { formatDuration } from "../../base/units.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { Topology } from "../../config/topology.ts";
import { captureCliOutput } from "../../engine/cli-subprocess.ts";
import { withLease, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import type { ArchiveStepKind, StepExecutors } from "../../engine/step-executors.ts";

/** The timeouts of the two runs, in ms. The first may wait 2 minutes for another run. Clients cannot write during the last. */
const TIMEOUT_MS = { first: 5 * 60_000, last: 2 * 60_000 };

/** Returns true if a graceful `down` must archive the last writes. */
export function shouldCompleteArchive({ backup }: Topology, { standby, nodes }: Snapshot): boolean {
  return (
    backup.pointInTime &&
    standby === undefined &&
    nodes.some(({ state, pid }) => state === "up" || pid !== null)
  );
}

export interface ShutdownArchiveOutcome {
  /** True if the archive has every acknowledged write. Null if the archiver has not run. */
  isComplete: boolean | null;
  /** Why the archive may lack the last writes. */
  failure: string | null;
}

/** Runs the archiver in subprocesses before a stop. A failure is only reported, because the cluster must still stop. */
export class ShutdownArchiver implements ShutdownArchiveOutcome {
  isComplete: boolean | null = null;
  failure: string | null = null;

  readonly executors: StepExecutors<ArchiveStepKind> = {
    "archive-writes": (ctx) => this.run(ctx, "archiving the latest writes", TIMEOUT_MS.first),
    "archive-last-writes": async (ctx) => {
      // After a failure, another run would probably only prolong the write outage.
      if (this.failure === null)
        await this.run(ctx, "rejecting writes, and archiving the last ones", TIMEOUT_MS.last, "--final");
      this.isComplete = this.failure === null;
    },
  };

  private async run(
    { topology, report }: Context,
    activity: string,
    baseTimeoutMs: number,
    ...flags: string[]
  ): Promise<void> {
    report(activity);
    const timeoutMs = stretchTimeout(baseTimeoutMs);
    const deadline = AbortSignal.timeout(timeoutMs);
    try {
      await captureCliOutput(topology, ["backup", "archive", "--json", ...flags], deadline);
    } catch (error) {
      this.failure = deadline.aborted
        ? `the archiver did not finish within ${formatDuration(timeoutMs)}`
        : describeError(error);
      report(formatArchiveWarning(this.failure), { level: "warn" });
    }
  }
}

/** Runs the archive steps of `down` in the supervisor's pod, before the workstation scales the pods to zero. */
export async function archiveBeforeScaleDown(ctx: Context): Promise<ShutdownArchiveOutcome> {
  const archiver = new ShutdownArchiver();
  const archive = async () => {
    if (!shouldCompleteArchive(ctx.topology, await observeCluster(ctx))) return;
    await archiver.executors["archive-writes"](ctx, { do: "archive-writes" });
    await archiver.executors["archive-last-writes"](ctx, { do: "archive-last-writes" });
  };
  await withLease(ctx, "down", "stop", archive, AbortSignal.timeout(TIMEOUT_MS.first));
  return { isComplete: archiver.isComplete, failure: archiver.failure };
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
