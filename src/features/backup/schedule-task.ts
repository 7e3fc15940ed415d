import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { Cron } from "croner";
import { describeError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { selectScheduledJobHost } from "../../cluster/status/lead-supervisor.ts";
import type { ScheduledTaskStatus } from "../../cluster/status/maintenance-status.ts";
import { lacksPrivateKey } from "../../cluster/advice/identity-advice.ts";
import { adviseRestoreTest } from "../../cluster/recovery/restore-test.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { Topology } from "../../config/topology.ts";
import { runDetachedCliCommand } from "../../engine/cli-subprocess.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import type { SupervisableRuntime } from "../../runtimes/runtime.ts";
import { getScheduledRunRecord, type ScheduledTask } from "../../state/state-records.ts";
import type { Reporter } from "../../base/reporter.ts";
import { hasElapsed } from "../../base/time-window.ts";
import { isFutureTimestamp } from "../../base/future-timestamp.ts";
import { countKeysForEarlyBackup, isEarlyBackupDue } from "./early-backup-decision.ts";
import { getReplacement } from "../../cluster/recovery/takeover-status.ts";

/** The interval between schedule checks, in ms. Schedules have a resolution of one minute. */
const CHECK_INTERVAL_MS = 5_000;

const JOB_COMMANDS: Record<ScheduledTask, string[]> = {
  backup: ["backup"],
  prune: ["backup", "prune", "--apply", "--yes"],
  drill: ["test-restore"],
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
 * Every supervisor has this task, but it acts only on the host of `selectScheduledJobHost`.
 */
export class ScheduledJobLauncher implements SupervisorTask {
  readonly name: string;
  readonly timeoutMs = 6 * 3_600_000;
  private lastCheckedAt = -Infinity;
  private lastKeyCount = 0;

  constructor(
    private readonly job: ScheduledJob,
    private readonly topology: Topology,
    private readonly runtime: SupervisableRuntime,
    private readonly log: Reporter,
    private readonly runCommand: typeof runDetachedCliCommand = runDetachedCliCommand,
  ) {
    this.name = `scheduled-${job.kind}`;
  }

  async run(snapshot: Snapshot): Promise<void> {
    const { observedAt, operation } = snapshot;
    if (selectScheduledJobHost(this.topology, snapshot) !== this.topology.localHost) return;
    // A replaced cluster has outdated data, which must not displace its earlier backups.
    if (getReplacement(snapshot) !== null) return;
    if (!hasElapsed(this.lastCheckedAt, CHECK_INTERVAL_MS, observedAt)) return;
    // The job would be refused and reported as failed. A restore holds the backup lock before it takes the lease,
    // while it fetches the backup and asks for confirmation.
    if (operation !== null || (await this.runtime.store.isLocked("backup"))) return;
    this.lastCheckedAt = observedAt;
    await this.runIfDue(this.job, snapshot);
  }

  private async runIfDue({ kind, schedule }: ScheduledJob, snapshot: Snapshot): Promise<void> {
    const { runtime } = this;
    const now = snapshot.observedAt;
    const isDefaultBackup = kind === "backup" && this.topology.usesDefault.backupSchedule;
    const keys = isDefaultBackup ? countKeysForEarlyBackup(snapshot) : 0;
    // Keys count once two checks have seen them, so that a short burst of a queue causes no backup.
    const lastingKeys = Math.min(keys, this.lastKeyCount);
    this.lastKeyCount = keys;
    const record = getScheduledRunRecord(kind);
    const previous = await runtime.store.read(record);
    if (previous === null)
      return runtime.store.update(record, (current) => current ?? createInitialScheduleState(schedule, now));
    const isEarly = isEarlyBackupDue(previous, lastingKeys, now);
    const planned = planScheduledRun(schedule, isEarly ? { ...previous, isRequested: true } : previous, now);
    if (planned === null) return;
    const started = isDefaultBackup
      ? { ...planned, mostKeys: Math.max(keys, previous.mostKeys ?? 0) }
      : planned;
    if (!(await this.claimRun(kind, previous, started))) return;
    if (previous.running)
      await this.recordFailure(
        kind,
        previous,
        "it was interrupted, and the supervisor exited before it had a result",
      );
    if (kind === "drill" && lacksPrivateKey(this.topology)) return this.skipRestoreTest(started);
    this.log(`starting the scheduled ${kind} (due at ${new Date(started.lastDueAt).toISOString()})`, {
      task: this.name,
    });
    try {
      await this.runJob(kind, started);
    } catch (error) {
      // The default backups give way on a disk that fills up, which can make room for the retry.
      if (isDefaultBackup) await this.runJob("prune", started).catch(() => {});
      throw error;
    }
    // Pruning has its own result; a failure does not count against the backup.
    if (kind === "backup") await this.runJob("prune", started);
  }

  /** A test without the private key could only fail, and would alert every week. */
  private async skipRestoreTest(started: ScheduledTaskStatus): Promise<void> {
    await this.runtime.store.write(getScheduledRunRecord("drill"), {
      ...started,
      running: false,
      error: null,
    });
    this.log(
      `skipping the scheduled restore test, because the cluster has no private key; ${formatAdvice(adviseRestoreTest(this.topology))}`,
      { task: this.name },
    );
  }

  /** Records the start of a run. Returns false if the record has changed, as when another host has started it. */
  private async claimRun(
    kind: ScheduledTask,
    previous: ScheduledTaskStatus,
    started: ScheduledTaskStatus,
  ): Promise<boolean> {
    let isClaimed = false;
    await this.runtime.store.update(getScheduledRunRecord(kind), (current) => {
      isClaimed = isDeepStrictEqual(current, previous);
      return isClaimed ? started : current;
    });
    return isClaimed;
  }

  /** Runs a job and records its result. Throws if the job fails. */
  private async runJob(kind: ScheduledTask, started: ScheduledTaskStatus): Promise<void> {
    const { runtime, topology } = this;
    const failure = await this.runCommand(
      topology,
      `${runtime.paths.logs}/${kind}.log`,
      ...JOB_COMMANDS[kind],
    ).catch(describeError);
    // Another host may have started a later run since, or a command may have requested one.
    await runtime.store.update(getScheduledRunRecord(kind), (current) =>
      kind !== "prune" && current !== null && current.at !== started.at
        ? current
        : {
            ...started,
            running: false,
            error: failure,
            ...(current?.isRequested && { isRequested: current.isRequested }),
          },
    );
    this.log(`the scheduled ${kind} ${failure === null ? "finished" : "failed"}`, {
      level: failure === null ? "info" : "error",
      task: this.name,
    });
    if (failure === null) return;
    await this.recordFailure(kind, started, failure);
    throw new Error(`${kind}: ${failure}`);
  }

  /** Adds a failed backup to the history, at the time of its start. A process that was killed cannot do this itself. */
  private async recordFailure(kind: ScheduledTask, run: ScheduledTaskStatus, reason: string): Promise<void> {
    if (kind !== "backup") return;
    const cause = `scheduled backup, attempt ${run.attempts} of ${MAX_ATTEMPTS}: ${reason}`;
    await this.runtime.store.appendEvent({ time: run.at, kind: "backup-failed", cause, by: "supervisor" });
  }
}

export interface CronSchedule {
  /** Seeds the jitter, so that jobs of different clusters do not start at the same time. */
  name: string;
  cron: string;
  /** An IANA time zone name; null for the host's time zone. */
  timeZone: string | null;
  /** Maximum delay after the scheduled time, in ms. */
  jitterMs: number;
}

/**
 * Delay before the first retry of a failed job, in ms; doubles each time. A job may fail because an operation
 * is running or S3 is unreachable.
 */
const FIRST_RETRY_DELAY_MS = 10 * 60_000;
const MAX_ATTEMPTS = 4;

/** Returns the latest scheduled time at or before `now`, as Unix time in ms; null if there is none. */
export function getLastScheduledTime({ cron, timeZone }: CronSchedule, now: number): number | null {
  const times = new Cron(cron, { paused: true, ...(timeZone !== null && { timezone: timeZone }) });
  // Add a second to include a run that is due right now, because croner searches strictly before the
  // reference time.
  const last = times.previousRuns(2, new Date(now + 1_000)).find((each) => each.getTime() <= now);
  return last?.getTime() ?? null;
}

/**
 * Returns the delay of a scheduled run, in ms. The delay is deterministic, so it stays the same across
 * observations and supervisor restarts.
 */
export function getScheduleJitterMs({ name, jitterMs }: CronSchedule, due: number): number {
  const hash = createHash("sha256").update(`${name} ${due}`).digest().readUInt32BE(0);
  return Math.floor((hash / 2 ** 32) * jitterMs);
}

/**
 * Returns the state record for a scheduled job that should start now, or null if none is due.
 *
 * Any number of missed runs results in one catch-up run. A failed or interrupted run is retried up to
 * `MAX_ATTEMPTS` attempts in total. A requested run starts without jitter, and also serves as the run that is due.
 * A run that was recorded while the clock was ahead does not count.
 */
export function planScheduledRun(
  schedule: CronSchedule,
  before: ScheduledTaskStatus,
  now: number,
): ScheduledTaskStatus | null {
  const due = getLastScheduledTime(schedule, now);
  const started = {
    at: now,
    running: true,
    error: before.running ? "the run was interrupted" : before.error,
  };
  if (before.isRequested) return { ...started, lastDueAt: due ?? before.lastDueAt, attempts: 1 };
  if (due !== null && (due > before.lastDueAt || isFutureTimestamp(before.lastDueAt, now)))
    return now < due + getScheduleJitterMs(schedule, due)
      ? null
      : { ...started, lastDueAt: due, attempts: 1 };
  if ((before.error === null && !before.running) || before.attempts >= MAX_ATTEMPTS) return null;
  if (!hasElapsed(before.at, FIRST_RETRY_DELAY_MS * 2 ** (before.attempts - 1), now)) return null;
  return { ...started, lastDueAt: before.lastDueAt, attempts: before.attempts + 1 };
}

/**
 * Returns the initial state record of a newly configured schedule, in which earlier scheduled times do not
 * count as missed.
 */
export function createInitialScheduleState(schedule: CronSchedule, now: number): ScheduledTaskStatus {
  return {
    lastDueAt: getLastScheduledTime(schedule, now) ?? now,
    at: now,
    running: false,
    attempts: 0,
    error: null,
  };
}
