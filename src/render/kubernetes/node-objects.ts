import type { StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import type { Container, Service } from "kubernetes-types/core/v1.d.ts";
import { getDefaultMemoryLimit } from "../../config/settings/container-settings.ts";
import { toInContainerTopology } from "../../config/container-view.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import { listAllNodes, getMaxMemory, type ClusterNode, type Topology } from "../../config/topology.ts";
import { renderContainerNodeConf } from "../compose/docker-config-files.ts";
import { createExporterSidecars, createExporterVolumes } from "./kubernetes-monitoring.ts";
import {
  buildVolumeClaim,
  computeFingerprint,
  buildObjectMetadata,
  buildServicePorts,
  buildService,
} from "./object-helpers.ts";
import { POD_DATA, POD_NODE, POD_BUNDLE_DIR } from "./pod-paths.ts";
import { DELAYED_STOP_LIFECYCLE, buildPodTemplate } from "./pod-template.ts";

/** Size of a Sentinel's volume. A Sentinel writes only a few kilobytes. */
const SENTINEL_VOLUME_SIZE = "64Mi";

/**
 * Termination grace periods of data nodes, in seconds. A node without AOF needs longer, because it saves its
 * whole data set on shutdown.
 */
const AOF_GRACE_PERIOD_SECONDS = 120;
const RDB_GRACE_PERIOD_SECONDS = 1200;

/**
 * Renders one Service per node. Sentinels and replicas persist addresses, so each node needs one that
 * outlives its pods. The Service also routes to a pod that is not ready, because the node needs this address
 * to become ready.
 */
export function renderNodeServices(topology: Topology): Service[] {
  return listAllNodes(topology).map(({ id, kind, port }) =>
    buildService(buildObjectMetadata(topology, id, kind), {
      publishNotReadyAddresses: true,
      selector: { "statefulset.kubernetes.io/pod-name": getKubernetesObjectName(topology.name, id) },
      ports: buildServicePorts(kind, port),
    }),
  );
}

/**
 * Renders the StatefulSet of the data nodes or of the Sentinels. No pod has a fixed role: a node queries the
 * current master at every start. Pods start in parallel and are replaced one at a time, each after the
 * previous one is ready.
 *
 * @param partCount the number of ConfigMaps that hold the Vedette bundle
 * @param scripts the contents of the scripts that run in the pods
 */
export function renderNodeStatefulSet(
  topology: Topology,
  kind: ClusterNode["kind"],
  partCount: number,
  scripts: readonly string[],
): StatefulSet {
  const { nodes } = topology[kind];
  const storage = kind === "redis" ? topology.kubernetes.storage : SENTINEL_VOLUME_SIZE;
  const allUseAof = topology.redis.nodes.every(({ appendOnly }) => appendOnly);
  return {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: buildObjectMetadata(topology, kind, kind),
    spec: {
      serviceName: getKubernetesObjectName(topology.name, "pods"),
      replicas: nodes.length,
      podManagementPolicy: "Parallel",
      ...buildPodTemplate(topology, kind, partCount, {
        annotations: { "vedette.io/configuration": hashStartupConfig(topology, kind, scripts) },
        persistentMounts: [{ name: "data", mountPath: POD_DATA }],
        terminationGracePeriodSeconds:
          kind === "sentinel" ? 30 : allUseAof ? AOF_GRACE_PERIOD_SECONDS : RDB_GRACE_PERIOD_SECONDS,
        containers: [renderServerContainer(topology, kind), ...createExporterSidecars(topology, kind)],
        volumes: createExporterVolumes(topology),
      }),
      volumeClaimTemplates: [buildVolumeClaim(topology, kind, "data", storage)],
    },
  };
}

function renderServerContainer(topology: Topology, kind: ClusterNode["kind"]): Container {
  const [{ port }] = topology[kind].nodes;
  return {
    name: kind,
    image: topology.images.redis,
    ...buildPodScriptCommand("serve"),
    ports: [{ name: kind, containerPort: port, protocol: "TCP" }],
    // A node that waits for the Sentinels may start late, or only after an operator intervenes. Kubernetes
    // must not kill it for that.
    startupProbe: { tcpSocket: { port }, periodSeconds: 1, failureThreshold: 2_147_483_647 },
    readinessProbe:
      kind === "redis"
        ? { exec: { command: ["test", "-e", `${POD_NODE}/ready`] }, periodSeconds: 5, timeoutSeconds: 5 }
        : { tcpSocket: { port }, periodSeconds: 5 },
    // The liveness probe is deliberately slow. A busy server still replies (`BUSY`). The Sentinels have long
    // since replaced an unresponsive one, and restarting it on a host that is only overloaded would add to
    // the load.
    livenessProbe: {
      exec: buildPodScriptCommand("started"),
      periodSeconds: 60,
      timeoutSeconds: 30,
      failureThreshold: 5,
    },
    lifecycle:
      kind === "redis" ? { preStop: { exec: buildPodScriptCommand("switchover") } } : DELAYED_STOP_LIFECYCLE,
    resources: getNodeResources(topology, kind),
  };
}

function buildPodScriptCommand(subcommand: string) {
  return { command: ["sh", `${POD_BUNDLE_DIR}/assets/node-runner.sh`, POD_NODE, subcommand] };
}

/** Returns the resource requests and limits for the container of a data node or Sentinel. */
export function getNodeResources(
  { resources, kubernetes, redis }: Topology,
  kind: ClusterNode["kind"],
): NonNullable<Container["resources"]> {
  if (kind === "sentinel") return { requests: { cpu: "50m", memory: "32Mi" }, limits: { memory: "128Mi" } };
  if (kubernetes.resources !== null) return kubernetes.resources as NonNullable<Container["resources"]>;
  const maxMemory = getMaxMemory(redis.nodes[0]);
  const memory = resources.memoryBytes ?? getDefaultMemoryLimit(maxMemory);
  return {
    requests: { cpu: "100m", memory: String(maxMemory || 128 * 1024 * 1024) },
    limits: {
      ...(memory !== null && { memory: String(memory) }),
      ...(resources.cpus !== null && { cpu: String(resources.cpus) }),
    },
  };
}

/**
 * Returns a hash of everything that affects how nodes start. Their pods are replaced when the hash changes,
 * not with every Vedette upgrade.
 */
function hashStartupConfig(
  topology: Topology,
  kind: ClusterNode["kind"],
  scripts: readonly string[],
): string {
  const view = toInContainerTopology(topology);
  const configs = view[kind].nodes.map((node) => renderContainerNodeConf(view, node));
  const { auth, application } = topology.security;
  const propagation = String(topology.failover.propagate);
  return computeFingerprint(...scripts, auth, JSON.stringify(application), propagation, ...configs);
}
