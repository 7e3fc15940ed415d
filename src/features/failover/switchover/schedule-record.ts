import { createRefusalError, VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import type { SwitchoverSchedule } from "../../../cluster/status/maintenance-status.ts";
import {
  describeScheduleFailure,
  formatSwitchoverSchedule,
} from "../../../cluster/failover/switchover-schedule.ts";
import { withRecordLease, appendHistory, type Context } from "../../../engine/context.ts";
import { SWITCHOVER_SCHEDULE_RECORD } from "../../../state/state-records.ts";
import { formatIdTime } from "../../../cluster/incident.ts";
import { recordIncident } from "../../../state/incident-record.ts";

// The transitions of a scheduled switchover. Commands and the supervisors of several hosts race for them, so each is
// one atomic update, on plain hosts under the lease. A schedule that has started never returns to `pending`, which is
// why it runs at most once.
//
//   pending ──→ running ──→ deleted (success) or failed
//      └──→ dropped, or deleted (canceled)

/**
 * Replaces the stored schedule with `next`, or deletes it if that is null.
 * @returns false, without changing anything, if another process has replaced `expected` or changed its state
 */
export async function replaceSchedule(
  { runtime }: Context,
  expected: SwitchoverSchedule,
  next: SwitchoverSchedule | null,
): Promise<boolean> {
  let isReplaced = false;
  await runtime.store.update(SWITCHOVER_SCHEDULE_RECORD, (current) => {
    isReplaced = current?.id === expected.id && current.state === expected.state;
    return isReplaced ? next : current;
  });
  return isReplaced;
}

/** Marks a pending schedule as dropped, or a running one as failed, and records an incident. */
export async function abandonSchedule(
  ctx: Context,
  schedule: SwitchoverSchedule,
  error: string,
): Promise<void> {
  const state = schedule.state === "pending" ? "dropped" : "failed";
  const abandoned: SwitchoverSchedule = { ...schedule, state, error };
  if (!(await replaceSchedule(ctx, schedule, abandoned))) return;
  const time = ctx.clock.now();
  const incident = { id: `${formatIdTime(time)}-switchover`, time, node: null };
  await recordIncident(
    ctx.runtime.store,
    { ...incident, kind: "missed-switchover", message: describeScheduleFailure(abandoned) },
    { kind: `switchover-${state}`, by: "supervisor" },
  );
}

/** Runs a transition outside an operation. Skips it while another process holds the lease; the supervisor retries. */
export async function repairSchedule(ctx: Context, transition: () => Promise<unknown>): Promise<void> {
  try {
    await withRecordLease(ctx, "the update of the scheduled switchover", "repair", transition);
  } catch (error) {
    if (!(error instanceof VedetteError && error.code === "LEASE_HELD")) throw error;
  }
}

/**
 * Marks a running schedule as failed if its process has died. That process holds the lease for as long as the
 * schedule is `running`.
 */
export async function failInterruptedSchedule(ctx: Context): Promise<void> {
  const { store } = ctx.runtime;
  // Read the schedule first. Otherwise the switchover could take the lease and start between the two reads.
  const schedule = await store.read(SWITCHOVER_SCHEDULE_RECORD);
  if (schedule?.state === "running" && (await store.getOperation()) === null)
    await repairSchedule(ctx, () =>
      abandonSchedule(ctx, schedule, "its process exited without a result, and it is not repeated"),
    );
}

/**
 * Cancels a pending schedule, or clears one that was dropped or failed.
 *
 * @param by the initiator, as recorded in the history
 * @returns the deleted schedule, or null if there was none
 * @throws {VedetteError} if the switchover has started
 */
export async function cancelSchedule(ctx: Context, by: string): Promise<SwitchoverSchedule | null> {
  await failInterruptedSchedule(ctx);
  let deleted = null as SwitchoverSchedule | null;
  const cancel = (current: SwitchoverSchedule | null) => {
    if (current?.state === "running")
      throw createRefusalError(
        `canceling the ${formatSwitchoverSchedule(current)}: it has already started`,
        advise`run ${vedette`status --watch`} to follow the progress`,
      );
    deleted = current;
    return null;
  };
  await withRecordLease(ctx, "switchover --cancel", "change", () =>
    ctx.runtime.store.update(SWITCHOVER_SCHEDULE_RECORD, cancel),
  );
  if (deleted?.state === "pending")
    await appendHistory(ctx, { kind: "switchover-canceled", cause: formatSwitchoverSchedule(deleted), by });
  return deleted;
}
