import { formatDuration, formatZonedTime } from "../../base/units.ts";
import { getReportedMasterIdOrAddress } from "../cluster-view.ts";
import type { SwitchoverSchedule } from "../status/maintenance-status.ts";
import type { Snapshot } from "../snapshot.ts";

/**
 * How late a scheduled switchover may start, in ms. Long enough for a supervisor restart or a brief refusal, and
 * short enough to stay within a maintenance window.
 */
export const SWITCHOVER_GRACE_MS = 2 * 60_000;

/** A schedule in `--json` output. */
export interface SwitchoverScheduleJson extends Omit<SwitchoverSchedule, "id" | "at" | "epoch"> {
  /** The scheduled time. */
  at: string;
}

/** Converts a schedule to its `--json` form. */
export function toSwitchoverScheduleJson(schedule: SwitchoverSchedule): SwitchoverScheduleJson {
  const { at, from, to, reason, by, state, error } = schedule;
  return { at: new Date(at.time).toISOString(), from, to, reason, by, state, error };
}

/** Names a schedule in a message: `switchover from A to B at TIME`. */
export function formatSwitchoverSchedule({
  from,
  to,
  at,
}: Pick<SwitchoverSchedule, "from" | "to" | "at">): string {
  return `switchover from ${from} to ${to ?? "the best replica"} at ${formatZonedTime(at)}`;
}

/** Returns true if the switchover is still to start, or is running. */
export function isScheduleActive({ state }: SwitchoverSchedule): boolean {
  return state === "pending" || state === "running";
}

/**
 * Describes the active schedule for `status` and the console. Returns null if there is none; a dropped or failed
 * one is an incident.
 */
export function describeActiveSchedule({
  switchoverSchedule: schedule,
  observedAt,
}: Snapshot): string | null {
  if (!schedule || !isScheduleActive(schedule)) return null;
  const { at, by, reason, state, error } = schedule;
  const text = `${formatSwitchoverSchedule(schedule)}, scheduled by ${by}${reason === null ? "" : ` (${reason})`}`;
  if (state === "running") return `${text}; it has started`;
  if (observedAt < at.time) return text;
  if (observedAt > at.time + SWITCHOVER_GRACE_MS) return `${text}; it was missed and will not run`;
  return `${text}; it is due${error === null ? "" : `, but was refused: ${error}`}`;
}

/** Returns why a pending switchover must never run, or null if it still may. */
export function findScheduleDropReason(schedule: SwitchoverSchedule, snapshot: Snapshot): string | null {
  const masterChange = describeMasterChange(schedule, snapshot);
  if (masterChange !== null || snapshot.observedAt <= schedule.at.time + SWITCHOVER_GRACE_MS)
    return masterChange;
  const grace = formatDuration(SWITCHOVER_GRACE_MS);
  return schedule.error === null
    ? `it did not start within ${grace} of the scheduled time, because no supervisor was active or the clock jumped`
    : `it could not start within ${grace} of the scheduled time: ${schedule.error}`;
}

/**
 * Describes how the master has changed since the switchover was scheduled. Returns null if it has not, or if it is
 * unknown. The config epoch reveals a restore, or a master role that has moved away and back.
 */
function describeMasterChange({ from, epoch }: SwitchoverSchedule, snapshot: Snapshot): string | null {
  const master = getReportedMasterIdOrAddress(snapshot);
  if (master === null) return null;
  if (master !== from) return `the master changed from ${from} to ${master} after it was scheduled`;
  if (snapshot.epoch === epoch) return null;
  return `a failover, switchover or restore took place after it was scheduled (config epoch ${epoch ?? "-"}, now ${snapshot.epoch ?? "-"})`;
}

/** Says that a scheduled switchover was dropped or failed, and why. */
export function describeScheduleFailure(schedule: SwitchoverSchedule): string {
  const outcome = schedule.state === "dropped" ? "was dropped" : "failed";
  return `the ${formatSwitchoverSchedule(schedule)} ${outcome}: ${schedule.error ?? "the reason is unknown"}`;
}
