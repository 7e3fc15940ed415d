import { usesBridgeNetwork, type ClusterNode, type Topology } from "../../config/topology.ts";
import type { StateDirMarker } from "../../state/state-marker.ts";

/**
 * Describes how the addresses of the nodes differ from those with which the cluster was started, such as
 * `redis-master port 6379 → 7000, 2 more`. Names the first changed data node and the first changed Sentinel.
 * Returns null if nothing differs.
 */
export function describeAddressChanges(
  topology: Topology,
  marker: StateDirMarker | null,
  nodes: readonly ClusterNode[],
): string | null {
  if (marker === null) return null;
  const changesByKind = (["redis", "sentinel"] as const).map((kind) =>
    nodes.filter((node) => node.kind === kind).flatMap((node) => describeNodeChange(node, marker) ?? []),
  );
  const named = changesByKind.flatMap((changes) => changes.slice(0, 1));
  const otherCount = changesByKind.flat().length - named.length;
  const subnet = usesBridgeNetwork(topology) ? topology.docker.subnet : "the host network";
  const parts = [
    ...(marker.subnet === undefined || marker.subnet === subnet
      ? []
      : [`docker.subnet ${marker.subnet} → ${subnet}`]),
    ...named,
    ...(otherCount === 0 ? [] : [`${otherCount} more`]),
  ];
  return parts.length === 0 ? null : parts.join(", ");
}

function describeNodeChange({ id, bind, host, port }: ClusterNode, marker: StateDirMarker): string | null {
  const before = marker.nodes.find((node) => node.id === id);
  if (before === undefined) return null;
  if (before.bind !== undefined && before.bind.join() !== bind.join())
    return `${id} bind ${before.bind.join(" ")} → ${bind.join(" ")}`;
  if (before.host !== host) return `${id} ${before.host}:${before.port} → ${host}:${port}`;
  return before.port === port ? null : `${id} port ${before.port} → ${port}`;
}
