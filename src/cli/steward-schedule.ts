import { acting } from "../cluster/view.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import type { ScheduledSeen } from "../cluster/upkeep-seen.ts";
import { explain } from "../errors.ts";
import type { OwnRuntime } from "./open-runtime.ts";
import { beginning, fromNowOn, type Schedule } from "../steward/schedule.ts";
import type { Topology } from "../topology/model.ts";
import { runVedette } from "./steward-child.ts";
import { scheduled, type Scheduled } from "../runtimes/notes.ts";

/** Schedules are told in minutes: ms. */
const LOOK_EVERY_MS = 5_000;

const COMMANDS: Record<Scheduled, string[]> = {
  backup: ["backup"],
  prune: ["backup", "prune", "--apply", "--yes"],
  drill: ["drill", "restore", "--sandbox"],
};

/** A job that the steward does by a schedule. */
interface Work {
  what: Scheduled;
  schedule: Schedule;
}

function worksOf({ name, backup }: Topology): Work[] {
  const { timeZone, jitterMs } = backup;
  const work = (what: Scheduled, cron: string | null): Work[] =>
    cron === null ? [] : [{ what, schedule: { name: `${name} ${what}`, cron, timeZone, jitterMs } }];
  return [...work("backup", backup.schedule), ...work("drill", backup.drill)];
}

/**
 * Does works when their schedules want them, in processes of their own: what a backup reads and packs must not hold up who
 * watches for failures.
 */
export class StewardSchedule {
  private readonly works: Work[];
  private readonly busy = new Set<Scheduled>();
  private lookedAt = -Infinity;

  constructor(
    private readonly topology: Topology,
    private readonly runtime: OwnRuntime,
    private readonly log: (line: string) => void,
    private readonly runCommand: typeof runVedette = runVedette,
  ) {
    this.works = worksOf(topology);
  }

  looked({ observedAt, operation }: Snapshot): void {
    if (observedAt - this.lookedAt < LOOK_EVERY_MS) return;
    if (acting(operation) !== null) return; // it would be refused, and people told that it failed
    this.lookedAt = observedAt;
    for (const work of this.works) {
      if (this.busy.has(work.what)) continue;
      this.busy.add(work.what);
      this.look(work, observedAt)
        .catch((error: unknown) => this.log(`the ${work.what} by schedule: ${explain(error)}`))
        .finally(() => this.busy.delete(work.what));
    }
  }

  private async look({ what, schedule }: Work, now: number): Promise<void> {
    const { runtime } = this;
    const before = await runtime.store.read(scheduled(what));
    if (before === null) return runtime.store.write(scheduled(what), fromNowOn(schedule, now));
    const begun = beginning(schedule, before, now);
    if (begun === null) return;
    await runtime.store.write(scheduled(what), begun);
    this.log(`the ${what} of ${new Date(begun.handled).toISOString()} begins`);
    const failed = await this.run(what, begun);
    // The outcome of pruning is no matter of the backup itself.
    if (failed === null && what === "backup") await this.run("prune", begun);
  }

  /** Notes what came of it, and returns why it failed; null: it did not. */
  private async run(what: Scheduled, begun: ScheduledSeen): Promise<string | null> {
    const { runtime, topology } = this;
    const failed = await this.runCommand(topology, `${runtime.paths.logs}/${what}.log`, ...COMMANDS[what]);
    await runtime.store.write(scheduled(what), { ...begun, running: false, failed });
    this.log(failed === null ? `the ${what} is done` : `the ${what} failed: ${failed}`);
    return failed;
  }
}
