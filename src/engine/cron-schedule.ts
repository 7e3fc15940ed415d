import { createHash } from "node:crypto";
import { Cron } from "croner";
import type { ScheduledTaskStatus } from "../cluster/maintenance-status.ts";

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
 * `MAX_ATTEMPTS` attempts in total.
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
  if (due !== null && due > before.lastDueAt)
    return now < due + getScheduleJitterMs(schedule, due)
      ? null
      : { ...started, lastDueAt: due, attempts: 1 };
  if ((before.error === null && !before.running) || before.attempts >= MAX_ATTEMPTS) return null;
  if (now < before.at + FIRST_RETRY_DELAY_MS * 2 ** (before.attempts - 1)) return null;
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
