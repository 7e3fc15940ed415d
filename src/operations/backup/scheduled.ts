import { Cron } from "croner";
import { until, untilFound } from "../../clock.ts";
import type { ScheduledSeen } from "../../cluster/upkeep-seen.ts";
import { UsageError, VedetteError } from "../../errors.ts";
import { scheduled } from "../../runtimes/notes.ts";
import type { Context } from "../context.ts";

/** Notes that the scheduled backup is made: who makes it knows that also when the steward that began it has ended. */
export async function noteMade({ runtime }: Context): Promise<void> {
  const note = await runtime.store.read(scheduled("backup"));
  if (note !== null)
    await runtime.store.write(scheduled("backup"), { ...note, running: false, failed: null });
}

/** The steward looks every few seconds whether something is due: ms. */
const BEGINS_MS = 30_000;
const LOOK_MS = 200;
/** Two of its looks: ms. */
const KNOWN_MS = 12_000;

/**
 * Has the steward make the scheduled backup now, and let old ones go: with the credentials, the environment and the programs that it
 * has, of which a backup by hand proves nothing. Returns once that is over; `signal` ends the waiting, and not the backup.
 *
 * @throws why it failed, or what is missing for it
 */
export async function backupAsScheduled(ctx: Context, signal: AbortSignal): Promise<ScheduledSeen> {
  const { clock, runtime, topology } = ctx;
  const doing = `having the steward back up ${topology.name}`;
  const { schedule, jitterMs } = topology.backup;
  if (schedule === null)
    throw new UsageError(`${doing}: backup.schedule is not set`, {
      next: "vedette backup makes one; docs/backups.md has the schedules",
    });
  if (!(await runtime.steward()).running)
    throw new VedetteError(`${doing}: it does not run`, { next: "vedette up" });
  const note = scheduled("backup");
  const before = await until(() => runtime.store.read(note), { deadlineMs: KNOWN_MS, clock, signal });
  signal.throwIfAborted();
  if (before === null)
    throw new VedetteError(`${doing}: it does not know of the schedule yet`, { next: "vedette up" });
  const asked = before.running ? before.at : clock.now();
  if (!before.running) await runtime.store.write(note, { ...before, handled: 0, tries: 0 });
  const begun = async () => {
    const now = await runtime.store.read(note);
    return now !== null && now.at >= asked ? now : null;
  };
  const options = { everyMs: LOOK_MS, clock, signal };
  if ((await until(begun, { ...options, deadlineMs: BEGINS_MS + jitterMs })) === null) {
    signal.throwIfAborted();
    throw new VedetteError(`${doing}: it did not begin`, { next: "vedette logs steward" });
  }
  ctx.report("the steward makes it; should you leave, it goes on");
  const over = async () => {
    if (!(await runtime.steward()).running)
      throw new VedetteError(`${doing}: it has ended, and the backup goes on without it`, {
        next: "vedette up, then vedette backup list",
      });
    const [backup, prune] = [await begun(), await runtime.store.read(scheduled("prune"))];
    if (backup === null || backup.running) return null;
    if (backup.failed !== null) return backup;
    return prune?.at === backup.at ? prune : null;
  };
  const done = await untilFound(options, over);
  if (done.failed !== null)
    throw new VedetteError(`${doing}: ${done.failed}`, {
      next: "fix that; vedette up gives the steward what your shell has now",
    });
  return done;
}

/** The longest time between two of the next runs: of "0 2 * * 1,5" four days. Null without a schedule. */
export function periodOf(schedule: string | null, timeZone: string | null, now: number): number | null {
  if (schedule === null) return null;
  const times = new Cron(schedule, { paused: true, ...(timeZone !== null && { timezone: timeZone }) })
    .nextRuns(10, new Date(now))
    .map((each) => each.getTime());
  const gaps = times.slice(1).map((time, i) => time - (times[i] ?? time));
  return gaps.length === 0 ? null : Math.max(...gaps);
}
