import { advise, APPLY_CONFIG, vedette } from "../../base/remedy.ts";
import { isIpAddress } from "../../config/names-and-addresses.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { NodeId } from "../../config/topology.ts";
import type { SnapshotWithTopology } from "../cluster-view.ts";
import { createFinding, type Finding } from "../finding.ts";
import type { ChangedService } from "../status/maintenance-status.ts";

/**
 * Compares the nodes' Kubernetes Services with the addresses that the pods use.
 *
 * @param services the address of each node's Service, or null if it does not exist
 */
export function findChangedServices(
  services: ReadonlyMap<NodeId, string | null>,
  used: readonly { id: NodeId; host: string }[],
): ChangedService[] {
  return [...services].flatMap(([node, address]) => {
    const stale = used.find(({ id, host }) => id === node && isIpAddress(host) && host !== address);
    return stale === undefined ? [] : [{ node, usedAddress: stale.host, address }];
  });
}

/** Reports each node whose Kubernetes Service was deleted or recreated. */
export function checkServiceAddresses({ topology, snapshot }: SnapshotWithTopology): Finding[] {
  const changed = snapshot.changedServices ?? [];
  const restart = advise`replace all pods at once, which causes downtime: ${vedette`restart --all-at-once`}`;
  // No pod can start while any Service is missing.
  const action = changed.some(({ address }) => address === null)
    ? advise`recreate the missing Services with ${APPLY_CONFIG}, then ${restart}`
    : restart;
  return changed.map(({ node, usedAddress, address }) =>
    createFinding("SERVICE_ADDRESS_CHANGED", "error", node, {
      message: `the Service ${getKubernetesObjectName(topology.name, node)} was ${address === null ? "deleted" : `recreated with the address ${address}`}, but pods still use ${usedAddress}, which no longer reaches ${node}`,
      action,
    }),
  );
}
