import { INSIDE_TLS } from "../../topology/container-view.ts";
import { networkName } from "../../topology/docker.ts";
import { allNodes, isBridged, type Topology } from "../../topology/model.ts";
import type { NewWay, PlacesAtStart } from "../runtime.ts";
import type { StatePaths } from "../state/paths.ts";
import { readMarker, type StateMarker } from "../state/state-dir.ts";
import { foreseeing, startStandIn } from "../state/new-way.ts";
import type { ContainerTable } from "./container-table.ts";
import type { Engine } from "./engine.ts";
import { inspectNetwork } from "./network.ts";
import type { ComposeProject } from "./project.ts";

/** Of whom the containers are. */
interface ContainerSetup {
  engine: Pick<Engine, "json">;
  topology: Topology;
  paths: StatePaths;
  table: Pick<ContainerTable, "all">;
  project: Pick<ComposeProject, "write" | "writeSecrets">;
}

/**
 * Users, passwords and TLS: a server in a container takes them as any other does. Its next start finds them where it finds its certificate,
 * in a directory that its container has from the beginning.
 */
export function dockerNewWay(
  place: ContainerSetup,
  { toTake, took, done, at }: Pick<NewWay, "toTake" | "took" | "done"> & Pick<PlacesAtStart, "at">,
): NewWay {
  const { engine, topology, paths, table, project } = place;
  return {
    placesAtStart: {
      at,
      outOfReach: async () => {
        if (!isBridged(topology)) return [];
        const network = await inspectNetwork(engine, networkName(topology.name));
        const own = new Set((await table.all()).map(({ name }) => name));
        return (network?.containers ?? []).filter((name) => !own.has(name));
      },
    },
    standIn: (options) => startStandIn(topology, paths, options),
    obstacle: async () => {
      if (isInAnotherNetwork(topology, readMarker(paths)))
        return "a network has the addresses with which Docker has made it, and in two networks nodes do not find one another";
      const ids = topology.redis.nodes.map(({ id }) => id);
      const running = (await table.all()).filter(({ node, pid }) => pid !== null && ids.includes(node));
      const bare = running.find(({ mounts }) => !mounts.includes(INSIDE_TLS));
      return bare === undefined
        ? null
        : `an earlier version made the container of ${bare.node}, without a place for passwords and certificates`;
    },
    ...foreseeing(toTake),
    begin: async () => project.writeSecrets(),
    took,
    done: async () => {
      await done();
      await project.write();
    },
  };
}

/** An old marker does not tell the network: then the addresses do. */
function isInAnotherNetwork(topology: Topology, marker: StateMarker | null): boolean {
  if (marker === null || marker.subnet === (isBridged(topology) ? topology.docker.subnet : undefined))
    return false;
  const hosts = new Map(marker.nodes.map(({ id, host }) => [id, host]));
  return marker.subnet !== undefined || allNodes(topology).some(({ id, host }) => hosts.get(id) !== host);
}
