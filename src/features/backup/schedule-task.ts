import { getActiveOperation } from "../../cluster/cluster-view.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { ScheduledTaskStatus } from "../../cluster/maintenance-status.ts";
import type { SupervisableRuntime } from "../../runtimes/runtime.ts";
import {
  planScheduledRun,
  createInitialScheduleState,
  type CronSchedule,
} from "../../engine/cron-schedule.ts";
import type { Topology } from "../../config/topology.ts";
import { runDetachedCliCommand } from "../../engine/cli-subprocess.ts";
import { getScheduledRunRecord, type ScheduledTask } from "../../state/state-records.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";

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

/** Returns the jobs for which the topology defines a schedule. */
export function listScheduledJobs({ name, backup }: Topology): ScheduledJob[] {
  const { timeZone, jitterMs } = backup;
  const defineJob = (kind: ScheduledTask, cron: string | null): ScheduledJob[] =>
    cron === null ? [] : [{ kind, schedule: { name: `${name} ${kind}`, cron, timeZone, jitterMs } }];
  return [...defineJob("backup", backup.schedule), ...defineJob("drill", backup.drill)];
}

/**
 * A supervisor task that runs a scheduled job when it is due. The job runs in a detached process, so that
 * reading and compressing a backup does not delay failure detection. A timeout does not end that process.
 */
export class ScheduledJobLauncher implements SupervisorTask {
  readonly name: string;
  readonly timeoutMs = 6 * 3_600_000;
  private lastCheckedAt = -Infinity;

  constructor(
    private readonly job: ScheduledJob,
    private readonly topology: Topology,
    private readonly runtime: SupervisableRuntime,
    private readonly log: (line: string) => void,
    private readonly runCommand: typeof runDetachedCliCommand = runDetachedCliCommand,
  ) {
    this.name = `scheduled-${job.kind}`;
  }

  async run({ observedAt, operation }: Snapshot): Promise<void> {
    if (observedAt - this.lastCheckedAt < CHECK_INTERVAL_MS) return;
    if (getActiveOperation(operation) !== null) return; // the job would be refused and reported as failed
    this.lastCheckedAt = observedAt;
    await this.runIfDue(this.job, observedAt);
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
    await this.runJob(kind, started);
    // Pruning has its own result; a failure does not count against the backup.
    if (kind === "backup") await this.runJob("prune", started);
  }

  /** Runs a job and records its result. Throws if the job fails. */
  private async runJob(kind: ScheduledTask, started: ScheduledTaskStatus): Promise<void> {
    const { runtime, topology } = this;
    const failure = await this.runCommand(
      topology,
      `${runtime.paths.logs}/${kind}.log`,
      ...JOB_COMMANDS[kind],
    );
    await runtime.store.write(getScheduledRunRecord(kind), { ...started, running: false, error: failure });
    this.log(`the scheduled ${kind} ${failure === null ? "finished" : "failed"}`);
    if (failure !== null) throw new Error(`${kind}: ${failure}`);
  }
}
