import { existsSync } from "node:fs";
import { getDockerNetworkName } from "../../config/settings/docker-settings.ts";
import type { Topology } from "../../config/topology.ts";
import type { OwnedResource } from "../runtime.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { readStateDirMarker } from "../../state/state-marker.ts";
import { inspectContainer, listContainerIds, type DockerContainer } from "./container-status.ts";
import type { DockerEngine } from "./docker-engine.ts";
import { inspectNetwork } from "./docker-network.ts";
import { listVolumes } from "./docker-volumes.ts";
import { listLogDirResources } from "../control-plane/log-directory.ts";

/**
 * Lists a cluster's resources in a valid deletion order. Omits the volumes and the network if a foreign
 * container has the same cluster name, or if the cluster was never started from this directory.
 */
export async function listDockerResources(
  engine: Pick<DockerEngine, "json">,
  topology: Topology,
  paths: StatePaths,
  isManaged: (container: DockerContainer) => boolean,
): Promise<OwnedResource[]> {
  const network = getDockerNetworkName(topology.name);
  const [ids, volumes, existing] = await Promise.all([
    listContainerIds(engine, topology.name),
    listVolumes(engine, topology.name),
    inspectNetwork(engine, network),
  ]);
  const inspected = await Promise.all(ids.map((id) => inspectContainer(engine, id)));
  const containers = inspected.filter((each) => each !== null);
  const managed = containers.filter(isManaged);
  const isSoleOwner =
    managed.length === containers.length && (managed.length > 0 || readStateDirMarker(paths) !== null);
  return [
    ...managed.map(({ name }) => ({ kind: "container", name }) as const),
    ...(isSoleOwner ? volumes.map((name) => ({ kind: "volume", name }) as const) : []),
    ...(isSoleOwner && existing !== null ? [{ kind: "network", name: network } as const] : []),
    ...listLogDirResources(paths),
    ...(existsSync(paths.root) ? [{ kind: "path", name: paths.root } as const] : []),
  ];
}
