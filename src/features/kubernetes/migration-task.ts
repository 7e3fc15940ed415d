import { withLease, type ObservingContext } from "../../engine/context.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";

/** Creates the task that migrates the state after `helm upgrade`, which runs no operation that would. */
export function createMigrationTask(ctx: ObservingContext): SupervisorTask {
  let isMigrated = false;
  return {
    name: "migration",
    timeoutMs: 60_000,
    async run(_, signal) {
      isMigrated ||= ctx.runtime.stateDirectory.getUnmigratedFormat() === null;
      if (!isMigrated) await withLease(ctx, "migration", "change", async () => {}, signal);
    },
  };
}
