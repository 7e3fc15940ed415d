import { INSIDE_TLS } from "../../topology/container-view.ts";
import type { Topology } from "../../topology/model.ts";
import type { NewWay } from "../runtime.ts";
import { explainProxyBindChange } from "../state/address-changes.ts";
import type { StatePaths } from "../state/paths.ts";
import { readMarker } from "../state/state-dir.ts";
import { foreseeing, startStandIn } from "../state/new-way.ts";
import type { ContainerTable } from "./container-table.ts";
import type { ComposeProject } from "./project.ts";

/** Of whom the containers are. */
interface ContainerSetup {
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
  { toTake, took, done }: Pick<NewWay, "toTake" | "took" | "done">,
): NewWay {
  const { topology, paths, table, project } = place;
  return {
    standIn: (options) => startStandIn(topology, paths, options),
    obstacle: async () => {
      const ids = topology.redis.nodes.map(({ id }) => id);
      const running = (await table.all()).filter(({ node, pid }) => pid !== null && ids.includes(node));
      const bare = running.find(({ mounts }) => !mounts.includes(INSIDE_TLS));
      return bare === undefined
        ? explainProxyBindChange(topology, readMarker(paths))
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
