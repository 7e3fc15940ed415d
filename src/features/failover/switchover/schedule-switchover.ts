import { randomUUID } from "node:crypto";
import { createRefusalError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { formatZonedTime } from "../../../base/units.ts";
import { getNodeSupervisor } from "../../../cluster/status/host-status.ts";
import type { SwitchoverSchedule } from "../../../cluster/status/maintenance-status.ts";
import {
  formatSwitchoverSchedule,
  isScheduleActive,
  toSwitchoverScheduleJson,
  type SwitchoverScheduleJson,
} from "../../../cluster/failover/switchover-schedule.ts";
import { withRecordLease, appendHistory, type Context } from "../../../engine/context.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import type { Operation } from "../../../engine/operation.ts";
import { describeVisibleSteps } from "../../../engine/steps.ts";
import { SWITCHOVER_SCHEDULE_RECORD } from "../../../state/state-records.ts";
import type { SwitchoverPlan } from "./plan-switchover.ts";
import { cancelSchedule } from "./schedule-record.ts";
import { listSwitchoverImpacts, prepareSwitchover } from "./switchover.ts";

export type ScheduleRequest = Pick<SwitchoverSchedule, "at" | "to" | "reason" | "by">;

/**
 * Schedules a switchover, which the lead supervisor starts. The plan is the one that would run now, and `at` is an
 * ISO 8601 time in UTC.
 */
export const scheduleSwitchoverOperation: Operation<
  ScheduleRequest,
  SwitchoverPlan & { at: string },
  SwitchoverSchedule,
  Context,
  { scheduledSwitchover: SwitchoverScheduleJson }
> = {
  propose: async (ctx, request) => {
    const plan = await prepareSchedule(ctx, request);
    const text = `Schedule a ${formatSwitchoverSchedule({ ...request, from: plan.from })}?`;
    return {
      plan: { ...plan, at: new Date(request.at.time).toISOString() },
      question: { text, answer: "yes" },
    };
  },
  preview: async ({ topology }, _, { from, to, steps }) => ({
    steps: describeVisibleSteps(steps),
    impacts: listSwitchoverImpacts(topology, from, to),
  }),
  run: async (ctx, request, { from, epoch }) => {
    // The cluster may have changed, or the time passed, while the user read the plan.
    await prepareSchedule(ctx, request, { master: from, epoch });
    const schedule: SwitchoverSchedule = {
      id: randomUUID(),
      ...request,
      from,
      epoch,
      state: "pending",
      error: null,
    };
    await withRecordLease(ctx, "switchover --at", "change", () =>
      ctx.runtime.store.update(SWITCHOVER_SCHEDULE_RECORD, (current) => {
        assertNoActiveSchedule(ctx, current);
        return schedule;
      }),
    );
    const reason = request.reason === null ? "" : `; ${request.reason}`;
    await appendHistory(ctx, {
      kind: "switchover-scheduled",
      cause: `${formatSwitchoverSchedule(schedule)}${reason}`,
      by: "vedette switchover",
    });
    return schedule;
  },
  toJson: (schedule) => ({ scheduledSwitchover: toSwitchoverScheduleJson(schedule) }),
};

interface CanceledSwitchoverJson {
  /** The deleted schedule. Null if there was none. */
  canceled: SwitchoverScheduleJson | null;
}

/** Cancels the pending switchover, or clears one that was dropped or failed. */
export const cancelSwitchoverOperation: Operation<
  null,
  {
    /** Null if there is no schedule. */
    description: string | null;
  },
  { canceled: SwitchoverSchedule | null },
  Context,
  CanceledSwitchoverJson
> = {
  propose: async ({ topology, runtime }) => {
    // A new supervisor pod has no state until it has restored it, so a missing schedule would prove nothing.
    if (!runtime.stateDirectory.wasStarted())
      throw createRefusalError(
        `canceling the scheduled switchover of ${topology.name}: the cluster has not been started, or its supervisor is still starting`,
        advise`run ${vedette`status`}`,
      );
    const schedule = await runtime.store.read(SWITCHOVER_SCHEDULE_RECORD);
    return { plan: { description: schedule && formatSwitchoverSchedule(schedule) }, question: null };
  },
  run: async (ctx) => ({ canceled: await cancelSchedule(ctx, "vedette switchover") }),
  toJson: ({ canceled }) => ({ canceled: canceled && toSwitchoverScheduleJson(canceled) }),
};

/** Returns the plan that the switchover would run now. Throws if it could not run now, or cannot be scheduled. */
async function prepareSchedule(
  ctx: Context,
  { at, to }: ScheduleRequest,
  expect?: { master: string; epoch: number | null },
): Promise<SwitchoverPlan> {
  const activity = `scheduling a switchover of ${ctx.topology.name}`;
  const snapshot = await observeCluster(ctx);
  assertNoActiveSchedule(ctx, snapshot.switchoverSchedule ?? null);
  const plan = await prepareSwitchover(ctx, to, { isDryRun: true, ...(expect && { expect }) });
  // The lead supervisor is the one on the master's host.
  if (!getNodeSupervisor(snapshot, plan.from).running)
    throw createRefusalError(
      `${activity}: the supervisor, which would start it, is not running`,
      advise`run ${vedette`up`} to start the supervisor`,
    );
  if (at.time <= ctx.clock.now())
    throw createRefusalError(`${activity}: ${formatZonedTime(at)} has passed`, "specify a later time");
  return plan;
}

function assertNoActiveSchedule({ topology }: Context, schedule: SwitchoverSchedule | null): void {
  if (schedule === null || !isScheduleActive(schedule)) return;
  throw createRefusalError(
    `scheduling a switchover of ${topology.name}: ${schedule.by} has already scheduled a ${formatSwitchoverSchedule(schedule)}`,
    advise`run ${vedette`switchover --cancel`} first; a cluster has only one scheduled switchover`,
  );
}
