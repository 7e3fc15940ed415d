import { createHash } from "node:crypto";
import { Cron } from "croner";
import type { ScheduledTaskStatus } from "../cluster/upkeep-seen.ts";

export interface CronSchedule {
  /** Tells its work from that of other clusters, which would begin at the same moment. */
  name: string;
  cron: string;
  /** An IANA name; null: this machine's. */
  timeZone: string | null;
  /** Up to so much later: ms. */
  jitterMs: number;
}

/** A work may fail because an operation was under way, or a bucket away: ms until it is tried again, doubled each time. */
const FIRST_RETRY_DELAY_MS = 10 * 60_000;
const MAX_ATTEMPTS = 4;

/** The last time at or before `now` at which a schedule wants its work: wall clock ms. */
export function getLastScheduledTime({ cron, timeZone }: CronSchedule, now: number): number | null {
  const times = new Cron(cron, { paused: true, ...(timeZone !== null && { timezone: timeZone }) });
  // A run that is due at this very second counts: croner looks strictly before its reference.
  const last = times.previousRuns(2, new Date(now + 1_000)).find((each) => each.getTime() <= now);
  return last?.getTime() ?? null;
}

/** How much later than that it begins, the same at every look and in every life of the steward: ms. */
export function getScheduleJitterMs({ name, jitterMs }: CronSchedule, due: number): number {
  const hash = createHash("sha256").update(`${name} ${due}`).digest().readUInt32BE(0);
  return Math.floor((hash / 2 ** 32) * jitterMs);
}

/**
 * The note of a work that is to begin now, or null when none is. One that was missed, for whatever reason, is made up for
 * once, however many were missed; one that failed, or was cut short, is tried again some times.
 */
export function planScheduledRun(
  schedule: CronSchedule,
  before: ScheduledTaskStatus,
  now: number,
): ScheduledTaskStatus | null {
  const due = getLastScheduledTime(schedule, now);
  const started = { at: now, running: true, failed: before.running ? "it was cut short" : before.failed };
  if (due !== null && due > before.handled)
    return now < due + getScheduleJitterMs(schedule, due) ? null : { ...started, handled: due, tries: 1 };
  if ((before.failed === null && !before.running) || before.tries >= MAX_ATTEMPTS) return null;
  if (now < before.at + FIRST_RETRY_DELAY_MS * 2 ** (before.tries - 1)) return null;
  return { ...started, handled: before.handled, tries: before.tries + 1 };
}

/** The note made when somebody has just wished for a schedule: what was due before is not missed. */
export function createScheduleRecord(schedule: CronSchedule, now: number): ScheduledTaskStatus {
  return {
    handled: getLastScheduledTime(schedule, now) ?? now,
    at: now,
    running: false,
    tries: 0,
    failed: null,
  };
}
