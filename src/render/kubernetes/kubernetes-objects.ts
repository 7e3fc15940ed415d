import type { Service } from "kubernetes-types/core/v1.d.ts";
import type { NetworkPolicy } from "kubernetes-types/networking/v1.d.ts";
import type { PodDisruptionBudget } from "kubernetes-types/policy/v1.d.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { Topology } from "../../config/topology.ts";
import {
  renderRoleLabelerDeployment,
  renderRoleLabelerRbac,
  renderSupervisorRbac,
  renderSupervisorStatefulSet,
} from "./supervisor-objects.ts";
import { createMonitoringObjects } from "./kubernetes-monitoring.ts";
import { renderNodeServices, renderNodeStatefulSet } from "./node-objects.ts";
import {
  buildConfigMap,
  getSelectorLabels,
  buildObjectMetadata,
  buildServicePorts,
  ROLE_LABEL,
  buildService,
  type PodComponent,
  type KubernetesObject,
} from "./object-helpers.ts";
import { TOPOLOGY_FILE } from "./pod-paths.ts";
import { listBundleConfigMapNames } from "./pod-template.ts";

/**
 * The number of ConfigMaps that hold the Vedette bundle, each limited to 1 MB. It is fixed so that other
 * objects can refer to them by name.
 */
export const BUNDLE_CONFIG_MAP_COUNT = 4;

/** The Vedette bundle that is deployed to Kubernetes: an archive split into parts, one per ConfigMap. */
export interface VedetteBundle {
  /** The parts of the archive, Base64-encoded. */
  parts: readonly string[];
  /** An ID that changes whenever the bundle's content changes. */
  id: string;
  /** The contents of the scripts that run in the server pods: `assets/node-start.sh` and `node-runner.sh`. */
  scripts: readonly string[];
}

/**
 * Returns all Kubernetes objects of a cluster except its password Secrets, in creation order. Services
 * precede pods, because a pod's environment lists only the Services that exist when it starts.
 *
 * @param configText the contents of the configuration file
 * @param pdbApiVersion the server's PodDisruptionBudget API version: `policy/v1`, or `policy/v1beta1` before
 *   Kubernetes 1.21
 * @param extraFiles additional files to mount next to the configuration file, by name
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
        { binaryData: { [`bundle-${part}`]: parts[part] ?? "" } },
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

/**
 * Returns the cluster-wide Services: one each for the master, the replicas and the Sentinels, and the
 * headless Service that StatefulSets require.
 */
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

/**
 * Returns the NetworkPolicy that allows ingress from the cluster's own pods and from pods with the client
 * label.
 */
function createIngressPolicy(topology: Topology): NetworkPolicy {
  const [[redis], [sentinel]] = [topology.redis.nodes, topology.sentinel.nodes];
  const { monitoring } = topology;
  const clientLabel = { [getKubernetesObjectName(topology.name, "client")]: "true" };
  const toTcpPorts = (...ports: number[]) => ports.map((port) => ({ port, protocol: "TCP" }));
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: buildObjectMetadata(topology, "ingress"),
    spec: {
      podSelector: { matchLabels: getSelectorLabels(topology) },
      policyTypes: ["Ingress"],
      ingress: [
        { from: [{ podSelector: { matchLabels: getSelectorLabels(topology) } }] },
        {
          from: [{ podSelector: { matchLabels: clientLabel } }],
          ports: toTcpPorts(redis.port, sentinel.port),
        },
        // Allow any source on the metrics ports: Prometheus may run anywhere, and metrics are not secret.
        ...(monitoring === null
          ? []
          : [{ ports: toTcpPorts(monitoring.exporterPort, monitoring.supervisorPort) }]),
      ],
    },
  };
}

/** Returns a PodDisruptionBudget that lets a drain evict only one pod of a component at a time. */
function createDisruptionBudget(topology: Topology, kind: PodComponent, apiVersion: string) {
  return {
    apiVersion, // `policy/v1beta1` before Kubernetes 1.21, with the same structure.
    kind: "PodDisruptionBudget",
    metadata: buildObjectMetadata(topology, kind, kind),
    spec: { maxUnavailable: 1, selector: { matchLabels: getSelectorLabels(topology, kind) } },
  } satisfies Omit<PodDisruptionBudget, "apiVersion"> & { apiVersion: string };
}
