import { formatAdvice } from "../../base/program-name.ts";
import { APPLY_CONFIG } from "../../base/remedy.ts";
import { listAllNodes, usesBridgeNetwork, type Topology } from "../../config/topology.ts";
import { parseBindEntry, isLoopback } from "../../config/names-and-addresses.ts";
import type { StateDirMarker } from "../../state/state-marker.ts";

/**
 * Lists the address changes that a running cluster cannot apply, such as `redis-master bind 127.0.0.1 → 0.0.0.0`.
 *
 * Only the port of a local process can change live. `bind`, `announce` and every address of a container need a full restart.
 *
 * @param marker records the addresses with which the cluster was started
 */
export function listRestartOnlyAddressChanges(
  topology: Topology,
  marker: StateDirMarker | null,
  nodes = listAllNodes(topology),
): string[] {
  const changes = nodes.flatMap(({ id, bind, host, port }) => {
    const before = marker?.nodes.find((node) => node.id === id);
    if (before === undefined) return [];
    if (before.bind !== undefined && before.bind.join() !== bind.join())
      return [`${id} bind ${before.bind.join(" ")} → ${bind.join(" ")}`];
    const hasMoved = before.host !== host || (topology.runtime === "docker" && before.port !== port);
    return hasMoved ? [`${id} ${before.host}:${before.port} → ${host}:${port}`] : [];
  });
  const subnet = usesBridgeNetwork(topology) ? topology.docker.subnet : "the host network";
  if (marker?.subnet === undefined || marker.subnet === subnet) return changes;
  return [...changes, `docker.subnet ${marker.subnet} → ${subnet}`];
}

/**
 * Explains why a change of `proxy.bind` prevents an access migration; null if it does not.
 *
 * The proxy and the nodes change at different times. In between, the old network address would forward to nodes with the new access
 * settings, or the new address would accept legacy access.
 */
export function explainProxyBindMigrationBlocker(
  { proxy }: Topology,
  marker: StateDirMarker | null,
): string | null {
  if (marker?.proxyBind === undefined) return null;
  const [before, after] = [marker.proxyBind, proxy?.bind ?? []].map(
    (bind) => bind.filter((address) => !isLoopback(parseBindEntry(address))).join(" ") || "none",
  );
  if (before === after) return null;
  return `the network addresses in proxy.bind also change (${before} → ${after}), which requires a separate ${formatAdvice(APPLY_CONFIG)}`;
}
