import type { AuxServiceStatus } from "../../cluster/snapshot.ts";
import {
  getAuxServiceUrl,
  listAuxServices,
  MONITORING_HOST,
  READY_PATHS,
  requireAuxService,
  type AuxService,
} from "../../config/aux-services.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import { PROXY_READY_PATH } from "../../render/proxy/haproxy-config.ts";
import { getAdmissionSocketPath } from "../../render/proxy/proxy-files.ts";
import type { AuxServiceHost } from "../interface/aux-service-host.ts";
import { listHostAddresses } from "../shared/os/host-addresses.ts";
import { listHostValues, type HostGroup } from "./host-group.ts";
import type { ServerAccess } from "../local/server-access.ts";

/** Creates the control of all hosts' auxiliary services. It sends each call to the agent of the service's host. */
export function createHostsAuxServices(topology: Topology, group: HostGroup): AuxServiceHost {
  const getAgent = (id: NodeId) => group.get(requireAuxService(topology, id).hostName ?? "").api.auxServices;
  return {
    async inspect() {
      const known = listHostValues(await group.observe((api) => api.auxServices.inspect())).flat();
      return listAuxServices(topology).map(
        (service) => known.find(({ node }) => node === service.id) ?? createUnknownStatus(topology, service),
      );
    },
    getPendingChanges: async () => (await group.callAll((api) => api.auxServices.getPendingChanges())).flat(),
    prepare: async () => void (await group.callAll((api) => api.auxServices.prepare())),
    start: async (id) => getAgent(id).start(id),
    isReady: async (id) =>
      getAgent(id)
        .isReady(id)
        .catch(() => false),
    reload: async (id) => getAgent(id).reload(id),
    setAside: async (id, part) => getAgent(id).setAside(id, part),
    getRenewalAction: () => "restart",
    // A unit runs one proxy at a time.
    drainProxy: async () => {},
  };
}

function createUnknownStatus(topology: Topology, service: AuxService): AuxServiceStatus {
  return {
    node: service.id,
    hostName: service.hostName ?? "",
    kind: service.kind,
    url: getAuxServiceUrl(topology, service),
    state: "unknown",
    reason: "its host did not report it",
    pid: null,
    startedAt: null,
    shouldRun: true,
    isInBackoff: false,
    unavailableReason: null,
    portConflict: null,
  };
}

/** Adds to the status of this host's proxy whether the host has the virtual IP. */
export function withVirtualIp({ proxy }: Topology, service: AuxServiceStatus): AuxServiceStatus {
  if (service.kind !== "proxy" || proxy?.virtualIp == null) return service;
  return { ...service, hasVirtualIp: listHostAddresses().includes(proxy.virtualIp) };
}

/** Returns whether one of this host's services is ready. A proxy is ready while it routes to a master. */
export async function probeAuxService(
  topology: Topology,
  id: NodeId,
  { processes }: ServerAccess,
): Promise<boolean> {
  const { kind, port } = requireAuxService(topology, id);
  const target =
    kind === "proxy"
      ? { socketPath: getAdmissionSocketPath(topology), path: PROXY_READY_PATH }
      : { host: MONITORING_HOST, port, path: READY_PATHS[kind] };
  const statusCode = await processes.probeHttp(target);
  // Alertmanager requires its password on every path, and is ready as soon as it listens.
  return statusCode === 200 || (kind === "alertmanager" && statusCode === 401);
}
