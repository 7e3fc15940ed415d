import { listAuxServices } from "../../../config/aux-services.ts";
import { getHostProcessId } from "../../../config/settings/host-settings.ts";
import { listAllNodes, type NodeId, type Topology } from "../../../config/topology.ts";

/** A process that has a log. */
export interface LogSource {
  /** The name in `vedette logs`. */
  id: NodeId;
  /** The name of the log file on its host, without `.log`. Every host has a `supervisor.log`, for example. */
  fileName: string;
  hostName?: string | undefined;
}

/** Lists the nodes, the auxiliary services and the supervisor, or on plain hosts each host's supervisor and agent. */
export function listLogSources(topology: Topology): LogSource[] {
  const members = [...listAllNodes(topology), ...listAuxServices(topology)];
  const sources = members.map(({ id, hostName }) => ({ id, fileName: id, hostName }));
  if (topology.hosts.length === 0) return [...sources, { id: "supervisor", fileName: "supervisor" }];
  const perHost = ["supervisor", "agent"].flatMap((fileName) =>
    topology.hosts.map(({ name }) => ({ id: getHostProcessId(fileName, name), fileName, hostName: name })),
  );
  return [...sources, ...perHost];
}
