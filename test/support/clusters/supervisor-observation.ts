import type { LiveCluster } from "../live-cluster.ts";
import { waitFor } from "../wait-timeout.ts";

/**
 * Waits until the cluster has converged and the supervisor has observed the master with all its replicas.
 * Before that, the supervisor may neither start a fast failover nor locate lost writes.
 */
export async function waitForSupervisorObservation(cluster: LiveCluster): Promise<void> {
  const { nodes } = await cluster.waitForConvergence();
  const isObserved = async () => {
    const { positions } = await cluster.runtime.nodeRecords.read();
    return nodes.every(({ node, replId }) => positions?.nodes[node]?.replId === replId);
  };
  await waitFor("the supervisor to observe all nodes", isObserved, { timeoutMs: 30_000, intervalMs: 100 });
}
