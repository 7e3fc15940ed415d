import type { StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import type { Container, Service } from "kubernetes-types/core/v1.d.ts";
import { getDefaultMemoryLimit } from "../../topology/docker.ts";
import { toContainerView } from "../../topology/container-view.ts";
import { getKubernetesObjectName } from "../../topology/kubernetes.ts";
import { listAllNodes, getMaxMemory, type ClusterNode, type Topology } from "../../topology/model.ts";
import { renderContainerNodeConf } from "../docker-bundle.ts";
import { createExporterSidecars, createExporterVolumes } from "./monitoring.ts";
import {
  buildVolumeClaim,
  computeFingerprint,
  buildObjectMetadata,
  buildServicePorts,
  buildService,
} from "./objects.ts";
import { POD_DATA, POD_NODE, POD_BUNDLE_DIR } from "./places.ts";
import { DELAYED_STOP_LIFECYCLE, buildPodTemplate } from "./pod.ts";

/** A Sentinel writes some kilobytes. */
const SENTINEL_VOLUME_SIZE = "64Mi";

/** s. Whoever keeps no append-only file saves all of it when it ends. */
const AOF_GRACE_PERIOD_SECONDS = 120;
const RDB_GRACE_PERIOD_SECONDS = 1200;

/**
 * An address of its own for each node, which outlives its pods: Sentinels and replicas remember addresses. It leads there
 * whether or not the node is ready, since it is by this address that it gets ready.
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
 * The data nodes, or the Sentinels. None of them has a role of its own: who is master is asked at each start. They start side by side, and are
 * replaced one by one, each when the one before is ready.
 *
 * @param parts how many parts Vedette's program comes in
 * @param scripts the texts of those that run in its pods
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
    image: topology.docker.images.redis,
    ...buildPodScriptCommand("serve"),
    ports: [{ name: kind, containerPort: port, protocol: "TCP" }],
    // A node that waits for the Sentinels starts late, or not at all until a person decides: that is no reason to end it.
    startupProbe: { tcpSocket: { port }, periodSeconds: 1, failureThreshold: 2_147_483_647 },
    readinessProbe:
      kind === "redis"
        ? { exec: { command: ["test", "-e", `${POD_NODE}/ready`] }, periodSeconds: 5, timeoutSeconds: 5 }
        : { tcpSocket: { port }, periodSeconds: 5 },
    // A busy server answers that it is busy. One that says nothing has long been replaced by the Sentinels, and to start it anew on a machine that
    // is merely overloaded would make that worse: so nobody hurries.
    livenessProbe: {
      exec: buildPodScriptCommand("started"),
      periodSeconds: 60,
      timeoutSeconds: 30,
      failureThreshold: 5,
    },
    lifecycle:
      kind === "redis" ? { preStop: { exec: buildPodScriptCommand("hand-over") } } : DELAYED_STOP_LIFECYCLE,
    resources: getNodeResources(topology, kind),
  };
}

function buildPodScriptCommand(subcommand: string) {
  return { command: ["sh", `${POD_BUNDLE_DIR}/assets/pod.sh`, POD_NODE, subcommand] };
}

export function getNodeResources(
  { docker, kubernetes, redis }: Topology,
  kind: ClusterNode["kind"],
): NonNullable<Container["resources"]> {
  if (kind === "sentinel") return { requests: { cpu: "50m", memory: "32Mi" }, limits: { memory: "128Mi" } };
  if (kubernetes.resources !== null) return kubernetes.resources as NonNullable<Container["resources"]>;
  const maxMemory = getMaxMemory(redis.nodes[0]);
  const memory = docker.memoryBytes ?? getDefaultMemoryLimit(maxMemory);
  return {
    requests: { cpu: "100m", memory: String(maxMemory || 128 * 1024 * 1024) },
    limits: {
      ...(memory !== null && { memory: String(memory) }),
      ...(docker.cpus !== null && { cpu: String(docker.cpus) }),
    },
  };
}

/** Changes when nodes would start otherwise than they did: then, and not with every new Vedette, they are replaced. */
function hashStartupConfig(
  topology: Topology,
  kind: ClusterNode["kind"],
  scripts: readonly string[],
): string {
  const view = toContainerView(topology);
  const configs = view[kind].nodes.map((node) => renderContainerNodeConf(view, node));
  const { auth, application } = topology.security;
  const propagation = String(topology.failover.spread);
  return computeFingerprint(...scripts, auth, JSON.stringify(application), propagation, ...configs);
}
