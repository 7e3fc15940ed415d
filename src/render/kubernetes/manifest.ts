import type { Service } from "kubernetes-types/core/v1.d.ts";
import type { NetworkPolicy } from "kubernetes-types/networking/v1.d.ts";
import type { PodDisruptionBudget } from "kubernetes-types/policy/v1.d.ts";
import { getKubernetesObjectName } from "../../topology/kubernetes.ts";
import type { Topology } from "../../topology/model.ts";
import {
  renderRoleLabelerDeployment,
  renderRoleLabelerRbac,
  renderSupervisorRbac,
  renderSupervisorStatefulSet,
} from "./steward.ts";
import { createMonitoringObjects } from "./monitoring.ts";
import { renderNodeServices, renderNodeStatefulSet } from "./nodes.ts";
import {
  buildConfigMap,
  getSelectorLabels,
  buildObjectMetadata,
  buildServicePorts,
  ROLE_LABEL,
  buildService,
  type PodComponent,
  type KubernetesObject,
} from "./objects.ts";
import { TOPOLOGY_FILE } from "./places.ts";
import { listBundleConfigMapNames } from "./pod.ts";

/** As many whatever its size, so that others can name them: one holds a megabyte. */
export const BUNDLE_PART_COUNT = 4;

/** Vedette as it goes to the cluster: an archive in parts, each of which a ConfigMap holds. */
export interface VedetteBundle {
  /** Base64. */
  parts: readonly string[];
  /** Changes with it. */
  id: string;
  /** The texts of those that run beside servers: assets/node-start.sh and pod.sh. */
  scripts: readonly string[];
}

/**
 * All that makes a cluster on Kubernetes but its passwords, in the order in which it is to be made: a pod is told of the Services
 * that are there when it begins.
 *
 * @param file the text of the topology file
 * @param budgets the version of PodDisruptionBudget that the server has: `policy/v1`, before 1.21 `policy/v1beta1`
 * @param more what pods find beside the topology file, by name
 */
export function buildKubernetesObjects(
  topology: Topology,
  configText: string,
  bundle: VedetteBundle,
  pdbApiVersion: string,
  extraFiles: Readonly<Record<string, string>> = {},
): KubernetesObject[] {
  const { parts, id, scripts } = bundle;
  const count = parts.length;
  const objects = [
    ...renderSupervisorRbac(topology),
    ...renderRoleLabelerRbac(topology),
    buildConfigMap(buildObjectMetadata(topology, "topology"), {
      data: { [TOPOLOGY_FILE]: configText, ...extraFiles },
    }),
    ...listBundleConfigMapNames(topology, count).map((name, part) =>
      buildConfigMap(
        { ...buildObjectMetadata(topology, "vedette"), name },
        { binaryData: { [`program-${part}`]: parts[part] ?? "" } },
      ),
    ),
    ...renderNodeServices(topology),
    ...createSharedServices(topology),
    ...(["redis", "sentinel"] as const).map((kind) => createDisruptionBudget(topology, kind, pdbApiVersion)),
    ...(topology.kubernetes.networkPolicy ? [createIngressPolicy(topology)] : []),
    ...createMonitoringObjects(topology),
    renderNodeStatefulSet(topology, "sentinel", count, scripts),
    renderNodeStatefulSet(topology, "redis", count, scripts),
    renderSupervisorStatefulSet(topology, count, id, configText),
    renderRoleLabelerDeployment(topology, count, id, configText),
  ];
  return objects as KubernetesObject[];
}

/** The Services: the one that clients ask for the master, those that lead there and to replicas, and the one that StatefulSets have to have. */
function createSharedServices(topology: Topology): Service[] {
  const [{ port }] = topology.sentinel.nodes;
  const [redis] = topology.redis.nodes;
  const createRoleService = (suffix: string, role: string) =>
    buildService(buildObjectMetadata(topology, suffix, "redis"), {
      selector: { ...getSelectorLabels(topology, "redis"), [ROLE_LABEL]: role },
      ports: buildServicePorts("redis", redis.port),
    });
  return [
    createRoleService("master", "master"),
    createRoleService("replicas", "replica"),
    buildService(buildObjectMetadata(topology, "sentinel", "sentinel"), {
      selector: getSelectorLabels(topology, "sentinel"),
      ports: buildServicePorts("sentinel", port),
    }),
    buildService(buildObjectMetadata(topology, "pods"), {
      clusterIP: "None",
      publishNotReadyAddresses: true,
      selector: getSelectorLabels(topology),
    }),
  ];
}

/** The pods that may come in: the cluster's own, and those that its clients' owners have marked. */
function createIngressPolicy(topology: Topology): NetworkPolicy {
  const [[redis], [sentinel]] = [topology.redis.nodes, topology.sentinel.nodes];
  const { monitoring } = topology;
  const clientLabel = { [getKubernetesObjectName(topology.name, "client")]: "true" };
  const toTcpPorts = (...ports: number[]) => ports.map((port) => ({ port, protocol: "TCP" }));
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: buildObjectMetadata(topology, "entrance"),
    spec: {
      podSelector: { matchLabels: getSelectorLabels(topology) },
      policyTypes: ["Ingress"],
      ingress: [
        { from: [{ podSelector: { matchLabels: getSelectorLabels(topology) } }] },
        {
          from: [{ podSelector: { matchLabels: clientLabel } }],
          ports: toTcpPorts(redis.port, sentinel.port),
        },
        // Nobody knows where Prometheus runs, and figures are no secrets.
        ...(monitoring === null
          ? []
          : [{ ports: toTcpPorts(monitoring.exporterPort, monitoring.stewardPort) }]),
      ],
    },
  };
}

/** Machines are emptied one node at a time. */
function createDisruptionBudget(topology: Topology, kind: PodComponent, apiVersion: string) {
  return {
    apiVersion, // before 1.21 another one, of the same shape
    kind: "PodDisruptionBudget",
    metadata: buildObjectMetadata(topology, kind, kind),
    spec: { maxUnavailable: 1, selector: { matchLabels: getSelectorLabels(topology, kind) } },
  } satisfies Omit<PodDisruptionBudget, "apiVersion"> & { apiVersion: string };
}
