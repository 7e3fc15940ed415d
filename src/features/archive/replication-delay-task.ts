import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import type { ClusterStore } from "../../state/cluster-store.ts";
import { REPLICATION_DELAYS_RECORD } from "../../state/state-records.ts";
import { trackReplicationDelays } from "../../data/archive/write/delay-decision.ts";

/** Creates the supervisor task that records when each node is behind the master, for the AOF archive. */
export function createReplicationDelayTask(store: Pick<ClusterStore, "read" | "write">): SupervisorTask {
  return {
    name: "replication-delays",
    timeoutMs: 10_000,
    run: async (snapshot) => {
      const record = trackReplicationDelays(await store.read(REPLICATION_DELAYS_RECORD), snapshot);
      await store.write(REPLICATION_DELAYS_RECORD, record, { synced: false });
    },
  };
}
