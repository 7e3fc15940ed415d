import { Cron } from "croner";
import { pollUntil, pollIndefinitely } from "../../base/clock.ts";
import type { ScheduledTaskStatus } from "../../cluster/status/maintenance-status.ts";
import { UsageError, VedetteError } from "../../base/errors.ts";
import { advise, START_PROCESSES, vedette } from "../../base/remedy.ts";
import { getScheduledRunRecord } from "../../state/state-records.ts";
import type { Context } from "../../engine/context.ts";

/**
 * Records that the scheduled backup succeeded. The backup process does this itself, because the supervisor
 * that started it may have exited.
 */
export async function recordScheduledBackupSuccess({ runtime }: Context): Promise<void> {
  await runtime.store.update(
    getScheduledRunRecord("backup"),
    (record) => record && { ...record, running: false, error: null },
  );
}

/**
 * Waits while a backup of the default schedule holds the backup lock. The user has not chosen its time, so it must not
 * make a command fail.
 */
export async function waitForDefaultBackup(
  { topology, runtime: { store }, clock, report }: Context,
  signal: AbortSignal,
): Promise<void> {
  if (!topology.usesDefault.backupSchedule) return;
  const isRunning = async (): Promise<boolean> =>
    (await store.read(getScheduledRunRecord("backup")))?.running === true && (await store.isLocked("backup"));
  if (!(await isRunning())) return;
  report("waiting for the running backup to finish ...");
  await pollIndefinitely(
    { intervalMs: POLL_INTERVAL_MS, clock, signal },
    async () => !(await isRunning()) || null,
  );
}

/**
 * How long to wait for the supervisor to start the backup, in ms. It checks for due tasks every few seconds.
 */
const START_TIMEOUT_MS = 30_000;
const POLL_INTERVAL_MS = 200;
/** How long to wait for the supervisor to record the schedule, in ms. Covers two of its checks. */
const SCHEDULE_RECORD_TIMEOUT_MS = 12_000;

/**
 * Makes the supervisor run the scheduled backup and pruning now, and waits for both to finish.
 *
 * This tests the supervisor's credentials, environment and binaries, which a manual backup does not. `signal`
 * cancels the wait, not the backup.
 * @throws if no schedule is configured, the supervisor is not running, or the backup or pruning fails
 */
export async function triggerScheduledBackup(
  ctx: Context,
  signal: AbortSignal,
): Promise<ScheduledTaskStatus> {
  const { clock, runtime, topology } = ctx;
  const action = `running the scheduled backup of ${topology.name}`;
  const { schedule } = topology.backup;
  if (schedule === null)
    throw new UsageError(`${action}: backup.schedule is off`, {
      next: advise`run ${vedette`backup`} for a single backup, or see docs/guides/backups.md to configure a schedule`,
    });
  if (!(await runtime.supervisor.getStatus()).running)
    throw new VedetteError(`${action}: the supervisor is not running`, {
      next: advise`run ${START_PROCESSES}`,
    });
  const record = getScheduledRunRecord("backup");
  const before = await pollUntil(() => runtime.store.read(record), {
    timeoutMs: SCHEDULE_RECORD_TIMEOUT_MS,
    clock,
    signal,
  });
  signal.throwIfAborted();
  if (before === null)
    throw new VedetteError(`${action}: the supervisor has not loaded the schedule yet`, {
      next: advise`run ${START_PROCESSES}`,
    });
  // A run that is in progress, or has started since the read, serves this request too.
  if (!before.running)
    await runtime.store.update(record, (current) =>
      current?.at === before.at ? { ...current, isRequested: true as const } : current,
    );
  const readStartedRun = async () => {
    const current = await runtime.store.read(record);
    // A run has the time of the supervisor's last observation, which can precede this request.
    return current !== null && (before.running || current.at !== before.at) ? current : null;
  };
  const options = { intervalMs: POLL_INTERVAL_MS, clock, signal };
  if ((await pollUntil(readStartedRun, { ...options, timeoutMs: START_TIMEOUT_MS })) === null) {
    signal.throwIfAborted();
    throw new VedetteError(`${action}: the supervisor has not started the backup yet`, {
      next: advise`it starts after any running operation, backup or restore; if none is running, run ${vedette`logs supervisor`}`,
    });
  }
  ctx.report("waiting for the supervisor to finish the backup; it continues if you interrupt this command");
  const readFinishedRun = async () => {
    if (!(await runtime.supervisor.getStatus()).running)
      throw new VedetteError(
        `${action}: the supervisor exited or is hung; the backup continues in the background`,
        {
          next: advise`run ${START_PROCESSES}, then ${vedette`backup list`}`,
        },
      );
    const [backup, prune] = [
      await readStartedRun(),
      await runtime.store.read(getScheduledRunRecord("prune")),
    ];
    if (backup === null || backup.running) return null;
    if (backup.error !== null) return backup;
    return prune?.at === backup.at ? prune : null;
  };
  const result = await pollIndefinitely(options, readFinishedRun);
  if (result.error !== null)
    throw new VedetteError(`${action}: ${result.error}`, {
      next: advise`fix the cause, then run ${vedette`up`} to pass your shell's current environment to the supervisor`,
    });
  return result;
}

/**
 * Returns the longest interval between the next 10 runs of a cron schedule in ms, or null without a schedule.
 * For `0 2 * * 1,5` it is four days.
 */
export function getLongestScheduleInterval(
  schedule: string | null,
  timeZone: string | null,
  now: number,
): number | null {
  if (schedule === null) return null;
  const times = new Cron(schedule, { paused: true, ...(timeZone !== null && { timezone: timeZone }) })
    .nextRuns(10, new Date(now))
    .map((date) => date.getTime());
  const gaps = times.slice(1).map((time, i) => time - (times[i] ?? time));
  return gaps.length === 0 ? null : Math.max(...gaps);
}
