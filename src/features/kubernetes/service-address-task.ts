import { isDeepStrictEqual } from "node:util";
import { findChangedServices } from "../../cluster/checks/service-address-checks.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import { listAllNodes, type NodeId } from "../../config/topology.ts";
import type { ObservingContext } from "../../engine/context.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import type { ClusterPods } from "../../runtimes/kubernetes/cluster-pods.ts";
import type { NodeAddress } from "../../runtimes/shared/node-config/address-rewrite.ts";
import { CHANGED_SERVICES_RECORD } from "../../state/state-records.ts";

/** The interval between checks, in ms. Each check reads every node's Service from the Kubernetes API. */
const CHECK_INTERVAL_MS = 10_000;

/**
 * Creates the task that detects a deleted or recreated Service of a node. Established connections outlive the
 * Service, so the Sentinels can announce its former address indefinitely.
 */
export function createServiceAddressTask(
  { topology, clock, runtime }: ObservingContext,
  pods: ClusterPods,
): SupervisorTask {
  let checkedAt = -Infinity;
  const cache = new Map<NodeId, { pid: number; addresses: NodeAddress[] }>();

  async function readUsedAddresses({ node, pid }: NodeProcess): Promise<NodeAddress[]> {
    if (pid === null) return [];
    const cached = cache.get(node);
    const addresses = cached?.pid === pid ? cached.addresses : await pods.readUsedAddresses(node);
    cache.set(node, { pid, addresses });
    return addresses;
  }

  return {
    name: "service-addresses",
    timeoutMs: 60_000,
    async run() {
      if (clock.monotonic() - checkedAt < CHECK_INTERVAL_MS) return;
      checkedAt = clock.monotonic();
      const nodes = listAllNodes(topology);
      const reads = await Promise.allSettled((await runtime.nodes.inspect()).map(readUsedAddresses));
      // An unreadable pod counts once it has been read. Until then, an outdated record would hide that pod's own findings.
      const used = reads.flatMap((read) => (read.status === "fulfilled" ? read.value : []));
      const services = nodes.map(async ({ id }) => [id, await pods.getServiceAddress(id)] as const);
      const changed = findChangedServices(new Map(await Promise.all(services)), [...nodes, ...used]);
      if (!isDeepStrictEqual(changed, (await runtime.store.read(CHANGED_SERVICES_RECORD)) ?? []))
        await runtime.store.write(CHANGED_SERVICES_RECORD, changed.length === 0 ? null : changed);
    },
  };
}
