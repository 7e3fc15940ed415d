import { existsSync } from "node:fs";
import { networkName } from "../../topology/docker.ts";
import type { Topology } from "../../topology/model.ts";
import type { OwnedResource } from "../runtime.ts";
import type { StatePaths } from "../state/paths.ts";
import { readMarker } from "../state/state-dir.ts";
import { inspectContainer, listContainers, type Container } from "./containers.ts";
import type { Engine } from "./engine.ts";
import { inspectNetwork } from "./network.ts";
import { listVolumes } from "./volume.ts";

/**
 * Everything of a cluster, in an order in which it can be deleted. Volumes and network are not its own as long as
 * containers of the same name are somebody else's, or when it was never started from here.
 */
export async function ownedResources(
  engine: Pick<Engine, "json">,
  topology: Topology,
  paths: StatePaths,
  isOurs: (container: Container) => boolean,
): Promise<OwnedResource[]> {
  const network = networkName(topology.name);
  const [ids, volumes, existing] = await Promise.all([
    listContainers(engine, topology.name),
    listVolumes(engine, topology.name),
    inspectNetwork(engine, network),
  ]);
  const seen = await Promise.all(ids.map((id) => inspectContainer(engine, id)));
  const containers = seen.filter((each) => each !== null);
  const own = containers.filter(isOurs);
  const alone = own.length === containers.length && (own.length > 0 || readMarker(paths) !== null);
  return [
    ...own.map(({ name }) => ({ kind: "container", name }) as const),
    ...(alone ? volumes.map((name) => ({ kind: "volume", name }) as const) : []),
    ...(alone && existing !== null ? [{ kind: "network", name: network } as const] : []),
    ...(existsSync(paths.root) ? [{ kind: "path", name: paths.root } as const] : []),
  ];
}
