import type { Snapshot } from "../cluster/snapshot.ts";
import type { SupervisorTask } from "../engine/supervisor-task.ts";

/** Creates the task that labels each pod with its role, which the Kubernetes Services select on. */
export function createRoleLabelTask(pods: { labelRoles(snapshot: Snapshot): Promise<void> }): SupervisorTask {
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
        await pods.labelRoles(snapshot).catch((error: unknown) => {
          if (pending === null) throw error; // otherwise the newer snapshot retries at once
        });
      }
    },
  };
}
