import { UsageError } from "../../../base/errors.ts";
import { formatAdvice } from "../../../base/program-name.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { formatDuration, formatZonedTime } from "../../../base/units.ts";
import { formatAge } from "../../../base/durations.ts";
import type { SwitchoverSchedule } from "../../../cluster/status/maintenance-status.ts";
import {
  formatSwitchoverSchedule,
  SWITCHOVER_GRACE_MS,
} from "../../../cluster/failover/switchover-schedule.ts";
import { requireNode } from "../../../engine/context.ts";
import type { Colors } from "../../../terminal/colors.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { getCurrentUser } from "../../../terminal/current-user.ts";
import { createInterruptAbortSignal } from "../../../terminal/io.ts";
import { openContext } from "../../../terminal/open-context.ts";
import { renderPlanSteps } from "../../../terminal/render-steps.ts";
import { runOperationInCli } from "../../../terminal/run-operation.ts";
import { renderTable, alignRight } from "../../../terminal/table.ts";
import type { SwitchoverPlan } from "./plan-switchover.ts";
import { runSwitchoverIfDue } from "./run-scheduled-switchover.ts";
import {
  cancelSwitchoverOperation,
  scheduleSwitchoverOperation,
  type ScheduleRequest,
} from "./schedule-switchover.ts";
import { parseScheduleTime } from "./schedule-time.ts";
import { switchoverOperation, type SwitchoverResult } from "./switchover.ts";

/** Implements `vedette switchover`: moves the master role to a replica without losing acknowledged writes. */
export async function runSwitchoverCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  if (options.cancel === true) return runCancelCommand(invocation);
  if (options.at !== undefined) return runScheduleCommand(invocation, options.at);
  if (options.ifDue === true) return runIfDueCommand(invocation);
  const ctx = openContext(io, options);
  if (options.to !== undefined) requireNode(ctx.topology, options.to);
  const request = { to: options.to ?? null, reason: options.reason ?? null };
  return runOperationInCli(invocation, ctx, switchoverOperation, request, {
    plan: (plan, colors) => renderSwitchoverPlan(ctx.topology.name, plan, colors),
    result: renderSwitchoverResult,
    createSignal: () => createInterruptAbortSignal(io, `switching over ${ctx.topology.name}`),
  });
}

/** Implements `vedette switchover --at TIME`. */
async function runScheduleCommand(invocation: Invocation, timeText: string): Promise<number> {
  const { io, options } = invocation;
  if (options.excludeHost !== undefined)
    throw new UsageError("scheduling a switchover: --exclude-host cannot be combined with --at", {
      next: "bring the host back first, or omit --at to switch over now",
    });
  const request: ScheduleRequest = {
    at: parseScheduleTime(timeText, Date.now()),
    to: options.to ?? null,
    reason: options.reason?.replaceAll(/\s+/g, " ").trim() || null,
    by: getCurrentUser(),
  };
  const ctx = openContext(io, options);
  if (request.to !== null) requireNode(ctx.topology, request.to);
  return runOperationInCli(invocation, ctx, scheduleSwitchoverOperation, request, {
    plan: (plan, colors) =>
      `${renderSwitchoverPlan(ctx.topology.name, plan, colors)}\n${renderScheduleTerms(request, ctx.clock.now(), colors)}`,
    result: (schedule) =>
      `scheduled a ${formatSwitchoverSchedule(schedule)}\nTo cancel it, run ${formatAdvice(vedette`switchover --cancel`)}.`,
  });
}

/** Renders when a scheduled switchover starts, and when it does not. */
function renderScheduleTerms({ at, to }: ScheduleRequest, now: number, colors: Colors): string {
  return [
    `The supervisor starts the switchover at ${colors.bold(formatZonedTime(at))}, in ${formatAge(at.time - now)}.`,
    ...(to === null ? ["It selects the best replica again at that time."] : []),
    `It drops the switchover if the master changes first, or if it cannot start it within ${formatDuration(SWITCHOVER_GRACE_MS)}.`,
    "",
  ].join("\n");
}

/** Implements `vedette switchover --cancel`. */
async function runCancelCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  if ((options.at ?? options.to ?? options.reason) !== undefined)
    throw new UsageError(
      "canceling the scheduled switchover: --cancel cannot be combined with --at, --to or --reason",
      {
        next: advise`run ${vedette`switchover --cancel`} by itself`,
      },
    );
  return runOperationInCli(invocation, openContext(io, options), cancelSwitchoverOperation, null, {
    plan: ({ description }) =>
      options.dryRun === true && description !== null ? `would cancel the ${description}` : "",
    result: ({ canceled }) => renderCancelResult(canceled),
  });
}

function renderCancelResult(canceled: SwitchoverSchedule | null): string {
  if (canceled === null) return "no switchover is scheduled";
  const action = canceled.state === "pending" ? "canceled the" : `cleared the ${canceled.state}`;
  return `${action} ${formatSwitchoverSchedule(canceled)}`;
}

/** Implements the hidden `--if-due` flag, which the supervisor passes. Its output goes to a log file. */
async function runIfDueCommand({ io, options }: Invocation): Promise<number> {
  if (options.dryRun === true)
    throw new UsageError("running the scheduled switchover: --if-due cannot be combined with --dry-run", {
      next: advise`run ${vedette`status`} to see the schedule`,
    });
  const ctx = openContext(io, options);
  const result = await runSwitchoverIfDue(
    ctx,
    createInterruptAbortSignal(io, `switching over ${ctx.topology.name}`),
  );
  io.log(result === null ? "no switchover is due" : renderSwitchoverResult(result, io.colors));
  return 0;
}

/** Renders a switchover plan: its steps, and the roles before and after. */
export function renderSwitchoverPlan(cluster: string, plan: SwitchoverPlan, colors: Colors): string {
  const { from, to, replicas, steps } = plan;
  const rows = [
    [colors.bold("master"), from, colors.green(to)],
    ["replicas", replicas.before.join(", "), replicas.after.join(", ")],
  ];
  const stepList = renderPlanSteps(`switchover of ${cluster}`, steps, colors);
  return [stepList, ...renderTable(["", "BEFORE", "AFTER"], rows), ""].join("\n");
}

/**
 * Renders the result of a switchover: its timeline, the new master, how long writes were paused, and whether
 * it was verified that no write was lost.
 */
export function renderSwitchoverResult(result: SwitchoverResult, colors: Colors): string {
  const { from, to, promoted, epoch, epochBefore, durationsMs, pausedMs, offset, demotionOffset, lost } =
    result;
  const sincePause = (ms: number) => formatMs(durationsMs.caughtUp + ms);
  const caughtUp = [`${to} caught up (offset ${offset})`, sincePause(0)];
  const rows = result.coordinated
    ? [
        caughtUp,
        [`${from} and ${promoted} swapped roles (coordinated failover)`, sincePause(durationsMs.promoted)],
        ["the Sentinels and replicas were notified; writes resumed", formatMs(pausedMs)],
      ]
    : [
        caughtUp,
        ["a Sentinel accepted the failover request", sincePause(durationsMs.requested)],
        [`${promoted} was promoted`, sincePause(durationsMs.promoted)],
        [`${from} was demoted; writes resumed`, formatMs(pausedMs)],
        ["the other Sentinels and replicas were notified", sincePause(durationsMs.propagated)],
      ];
  const doubt =
    promoted === to
      ? `the old master's offset went from ${offset} to ${demotionOffset ?? "unknown"} during the switchover`
      : `Sentinel promoted ${promoted} instead of ${to}, and it may not have caught up`;
  const lossSummary =
    lost === 0
      ? colors.green("0 acknowledged writes lost: the new master has all of the old master's writes")
      : colors.yellow(`could not verify that no writes were lost: ${doubt}`);
  return [
    "",
    ...renderTable(["EVENT", alignRight("SINCE WRITE PAUSE")], rows),
    "",
    `master ${from} → ${colors.bold(promoted)}, config epoch ${epochBefore ?? "-"} → ${epoch}`,
    `writes paused for ${formatMs(pausedMs)}`,
    lossSummary,
    "",
  ].join("\n");
}

function formatMs(value: number): string {
  return `${Math.round(value)} ms`;
}
