import { describeError } from "../../../base/errors.ts";
import { checkPreconditions } from "../../../cluster/preconditions/check-preconditions.ts";
import type { SwitchoverSchedule } from "../../../cluster/status/maintenance-status.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import {
  findScheduleDropReason,
  SWITCHOVER_GRACE_MS,
} from "../../../cluster/failover/switchover-schedule.ts";
import { runDetachedCliCommand } from "../../../engine/cli-subprocess.ts";
import { withLease, type Context } from "../../../engine/context.ts";
import type { SupervisorTask } from "../../../engine/supervisor-task.ts";
import type { Lease } from "../../../state/cluster-store.ts";
import { SWITCHOVER_SCHEDULE_RECORD } from "../../../state/state-records.ts";
import {
  abandonSchedule,
  failInterruptedSchedule,
  repairSchedule,
  replaceSchedule,
} from "./schedule-record.ts";
import { prepareSwitchover, switchoverUnderHeldLease, type SwitchoverResult } from "./switchover.ts";

/** The minimum time between two attempts to start a refused switchover, in ms. */
const RETRY_INTERVAL_MS = 5_000;

/**
 * A task of the lead supervisor that starts the scheduled switchover when it is due, or drops it.
 *
 * The switchover runs in a detached process, which records its own result. It must outlive this task: on plain hosts,
 * the lead moves with the master, in the middle of the switchover.
 */
export class ScheduledSwitchoverLauncher implements SupervisorTask {
  readonly name = "scheduled-switchover";
  readonly timeoutMs = 10 * 60_000;
  private nextAttemptAt = -Infinity;

  /** @param logDir the directory for the log of the detached process */
  constructor(
    private readonly ctx: Context,
    private readonly logDir: string,
    private readonly runCommand: typeof runDetachedCliCommand = runDetachedCliCommand,
  ) {}

  async run(snapshot: Snapshot): Promise<void> {
    const { ctx } = this;
    const schedule = snapshot.switchoverSchedule;
    if (schedule?.state === "running") return failInterruptedSchedule(ctx);
    if (schedule?.state !== "pending") return;
    const dropReason = findScheduleDropReason(schedule, snapshot);
    // A restore raises the config epoch without moving the master. Keep the finding a warning in that case.
    if (dropReason !== null)
      return repairSchedule(ctx, () =>
        abandonSchedule(ctx, { ...schedule, epoch: snapshot.epoch ?? schedule.epoch }, dropReason),
      );
    if (!isDue(schedule, snapshot.observedAt) || ctx.clock.monotonic() < this.nextAttemptAt) return;
    const error = await this.attempt(schedule, snapshot);
    this.nextAttemptAt = ctx.clock.monotonic() + RETRY_INTERVAL_MS;
    // This has no effect if the switchover has started, because the schedule is then no longer pending.
    if (error !== null && error !== schedule.error)
      await repairSchedule(ctx, () => replaceSchedule(ctx, schedule, { ...schedule, error }));
  }

  /** Returns null on success, and otherwise why the switchover was refused or failed. */
  private async attempt({ to }: SwitchoverSchedule, snapshot: Snapshot): Promise<string | null> {
    const { topology } = this.ctx;
    // The command would refuse too, but only after taking the lease, which delays repairs.
    const refusal = checkPreconditions(topology, snapshot, { operation: "switchover", to, lastMoveAt: null });
    if (refusal !== null) return refusal.reason;
    return this.runCommand(topology, `${this.logDir}/switchover.log`, "switchover", "--if-due").catch(
      describeError,
    );
  }
}

/**
 * Runs the scheduled switchover if it is due, and records its result. Any number of processes may call this at once;
 * at most one of them starts the switchover.
 *
 * @returns null if no switchover is due
 * @throws {VedetteError} if the switchover is refused, in which case it stays pending, or if it fails
 */
export async function runSwitchoverIfDue(
  ctx: Context,
  signal: AbortSignal,
  operations = { prepare: prepareSwitchover, switchOver: switchoverUnderHeldLease },
): Promise<SwitchoverResult | null> {
  const runWithLease = async (lease: Lease) => {
    const pending = await ctx.runtime.store.read(SWITCHOVER_SCHEDULE_RECORD);
    if (pending?.state !== "pending") return null;
    const { to, reason, from, epoch, by } = pending;
    const expect = { master: from, epoch };
    await operations.prepare(ctx, to, { expect, holdsLease: true });
    const running: SwitchoverSchedule = { ...pending, state: "running", error: null };
    // Check the time last, because the wait for the lease and the observation can be long.
    if (!isDue(pending, ctx.clock.now()) || !(await replaceSchedule(ctx, pending, running))) return null;
    const request = { to, reason, expect, by: `vedette switchover --at for ${by}` };
    const result = await operations.switchOver(ctx, request, lease, signal).catch(async (error: unknown) => {
      await abandonSchedule(ctx, running, describeError(error));
      throw error;
    });
    await replaceSchedule(ctx, running, null);
    return result;
  };
  return withLease(ctx, "switchover", "move-master", runWithLease, signal);
}

function isDue({ at }: SwitchoverSchedule, now: number): boolean {
  return now >= at.time && now <= at.time + SWITCHOVER_GRACE_MS;
}
