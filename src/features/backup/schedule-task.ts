import { getActiveOperation } from "../../cluster/cluster-view.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { ScheduledTaskStatus } from "../../cluster/maintenance-status.ts";
import { describeError } from "../../base/errors.ts";
import {
  planScheduledRun,
  createInitialScheduleState,
  type CronSchedule,
} from "../../engine/cron-schedule.ts";
import type { Topology } from "../../config/topology.ts";
import { runDetachedCliCommand } from "../../engine/cli-subprocess.ts";
import { getScheduledRunRecord, type ScheduledTask } from "../../state/state-records.ts";
import type { SupervisableRuntime } from "../../runtimes/runtime.ts";

/** The interval between schedule checks, in ms. Schedules have a resolution of one minute. */
const CHECK_INTERVAL_MS = 5_000;

const JOB_COMMANDS: Record<ScheduledTask, string[]> = {
  backup: ["backup"],
  prune: ["backup", "prune", "--apply", "--yes"],
  drill: ["drill", "restore", "--sandbox"],
};

/** A job that the supervisor runs on a schedule. */
interface ScheduledJob {
  kind: ScheduledTask;
  schedule: CronSchedule;
}

function listScheduledJobs({ name, backup }: Topology): ScheduledJob[] {
  const { timeZone, jitterMs } = backup;
  const defineJob = (kind: ScheduledTask, cron: string | null): ScheduledJob[] =>
    cron === null ? [] : [{ kind, schedule: { name: `${name} ${kind}`, cron, timeZone, jitterMs } }];
  return [...defineJob("backup", backup.schedule), ...defineJob("drill", backup.drill)];
}

/**
 * A supervisor task that runs scheduled jobs when they are due. Each job runs in a separate process, so that
 * reading and compressing a backup does not delay failure detection.
 */
export class ScheduledJobLauncher {
  private readonly jobs: ScheduledJob[];
  private readonly busy = new Set<ScheduledTask>();
  private lastCheckedAt = -Infinity;

  constructor(
    private readonly topology: Topology,
    private readonly runtime: SupervisableRuntime,
    private readonly log: (line: string) => void,
    private readonly runCommand: typeof runDetachedCliCommand = runDetachedCliCommand,
  ) {
    this.jobs = listScheduledJobs(topology);
  }

  onObservation({ observedAt, operation }: Snapshot): void {
    if (observedAt - this.lastCheckedAt < CHECK_INTERVAL_MS) return;
    if (getActiveOperation(operation) !== null) return; // the job would be refused and reported as failed
    this.lastCheckedAt = observedAt;
    for (const job of this.jobs) {
      if (this.busy.has(job.kind)) continue;
      this.busy.add(job.kind);
      this.runIfDue(job, observedAt)
        .catch((error: unknown) =>
          this.log(`could not run the scheduled ${job.kind}: ${describeError(error)}`),
        )
        .finally(() => this.busy.delete(job.kind));
    }
  }

  private async runIfDue({ kind, schedule }: ScheduledJob, now: number): Promise<void> {
    const { runtime } = this;
    const previous = await runtime.store.read(getScheduledRunRecord(kind));
    if (previous === null)
      return runtime.store.write(getScheduledRunRecord(kind), createInitialScheduleState(schedule, now));
    const started = planScheduledRun(schedule, previous, now);
    if (started === null) return;
    await runtime.store.write(getScheduledRunRecord(kind), started);
    this.log(`starting the scheduled ${kind} (due at ${new Date(started.lastDueAt).toISOString()})`);
    const failure = await this.run(kind, started);
    // Pruning has its own result; a failure does not count against the backup.
    if (failure === null && kind === "backup") await this.run("prune", started);
  }

  /** Runs a job and records its result. Returns the reason for a failure, or null on success. */
  private async run(kind: ScheduledTask, started: ScheduledTaskStatus): Promise<string | null> {
    const { runtime, topology } = this;
    const failure = await this.runCommand(
      topology,
      `${runtime.paths.logs}/${kind}.log`,
      ...JOB_COMMANDS[kind],
    );
    await runtime.store.write(getScheduledRunRecord(kind), { ...started, running: false, error: failure });
    this.log(
      failure === null ? `the scheduled ${kind} finished` : `the scheduled ${kind} failed: ${failure}`,
    );
    return failure;
  }
}
