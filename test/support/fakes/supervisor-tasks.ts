import type { Snapshot } from "../../../src/cluster/snapshot.ts";
import type { SupervisorTask } from "../../../src/engine/supervisor-task.ts";
import { runAsSupervisor } from "../runner/cpu-watch.ts";

/** Passes one observation to each task in order, and waits for its run. Rejects if a task fails. */
export async function runTasks(tasks: readonly SupervisorTask[], snapshot: Snapshot): Promise<void> {
  await runAsSupervisor(async () => {
    for (const task of tasks) {
      task.observe?.(snapshot);
      await task.run(snapshot, new AbortController().signal);
    }
  });
}
