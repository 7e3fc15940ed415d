import type { Snapshot } from "../cluster/snapshot.ts";
import type { SupervisorTask } from "../engine/supervisor-task.ts";
import type { RoleLabelUpdater } from "../features/kubernetes/role-label-updater.ts";

/** Creates the task that labels each pod with its role, which the Kubernetes Services select on. */
export function createRoleLabelTask(
  updater: Pick<RoleLabelUpdater, "applySnapshot" | "close">,
): SupervisorTask {
  let pending: Snapshot | null = null;
  return {
    name: "role-labels",
    timeoutMs: 60_000,
    observe: (snapshot) => void (pending = snapshot),
    // A failover can finish during a run, and the new master's label must not wait for another observation.
    async run(_, signal) {
      while (pending !== null && !signal.aborted) {
        const snapshot = pending;
        pending = null;
        await updater.applySnapshot(snapshot).catch((error: unknown) => {
          if (pending === null) throw error; // otherwise the newer snapshot retries at once
        });
      }
    },
    close: () => updater.close(),
  };
}
