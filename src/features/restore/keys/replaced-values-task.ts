import { hasElapsed } from "../../../base/time-window.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { SupervisorTask } from "../../../engine/supervisor-task.ts";
import { BlobUnreachableError, type ClusterStore } from "../../../state/cluster-store.ts";
import { deleteReplacedValues, listReplacedValues } from "../../../state/replaced-values-store.ts";

const INTERVAL_MS = 10 * 60_000;

/** Creates the supervisor task that deletes the saved values of key restores and undos once they have expired. */
export function createReplacedValuesTask(store: ClusterStore): SupervisorTask {
  let lastRunAt: number | null = null;
  return {
    name: "replaced-values",
    timeoutMs: INTERVAL_MS,
    async run({ observedAt, operation }: Snapshot): Promise<void> {
      if (operation !== null || (lastRunAt !== null && !hasElapsed(lastRunAt, INTERVAL_MS, observedAt)))
        return;
      lastRunAt = observedAt;
      for (const entry of await listReplacedValues(store))
        if (entry.expiresAt <= observedAt)
          await deleteReplacedValues(store, entry).catch((error: unknown) => {
            // The next run tries again, when that host may be back.
            if (!(error instanceof BlobUnreachableError)) throw error;
          });
    },
  };
}
