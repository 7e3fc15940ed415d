import type { Service } from "kubernetes-types/core/v1.d.ts";
import type { NetworkPolicy } from "kubernetes-types/networking/v1.d.ts";
import type { PodDisruptionBudget } from "kubernetes-types/policy/v1.d.ts";
import { objectName } from "../../topology/kubernetes.ts";
import type { Topology } from "../../topology/model.ts";
import { guide, guideRights, stewardRights, stewardSet } from "./steward.ts";
import { monitors } from "./monitoring.ts";
import { nodeServices, nodeSet } from "./nodes.ts";
import {
  configMap,
  labelsOf,
  metadata,
  onPort,
  ROLE,
  service,
  type Component,
  type KubernetesObject,
} from "./objects.ts";
import { TOPOLOGY_FILE } from "./places.ts";
import { programParts } from "./pod.ts";

/** As many whatever its size, so that others can name them: one holds a megabyte. */
export const PROGRAM_PARTS = 4;

/** Vedette as it goes to the cluster: an archive in parts, each of which a ConfigMap holds. */
export interface Program {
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
export function kubernetesObjects(
  topology: Topology,
  file: string,
  program: Program,
  budgets: string,
  more: Readonly<Record<string, string>> = {},
): KubernetesObject[] {
  const { parts, id, scripts } = program;
  const count = parts.length;
  const objects = [
    ...stewardRights(topology),
    ...guideRights(topology),
    configMap(metadata(topology, "topology"), { data: { [TOPOLOGY_FILE]: file, ...more } }),
    ...programParts(topology, count).map((name, part) =>
      configMap(
        { ...metadata(topology, "vedette"), name },
        { binaryData: { [`program-${part}`]: parts[part] ?? "" } },
      ),
    ),
    ...nodeServices(topology),
    ...sharedServices(topology),
    ...(["redis", "sentinel"] as const).map((kind) => budget(topology, kind, budgets)),
    ...(topology.kubernetes.networkPolicy ? [entrance(topology)] : []),
    ...monitors(topology),
    nodeSet(topology, "sentinel", count, scripts),
    nodeSet(topology, "redis", count, scripts),
    stewardSet(topology, count, id, file),
    guide(topology, count, id, file),
  ];
  return objects as KubernetesObject[];
}

/** The Services: the one that clients ask for the master, those that lead there and to replicas, and the one that StatefulSets have to have. */
function sharedServices(topology: Topology): Service[] {
  const [{ port }] = topology.sentinel.nodes;
  const [redis] = topology.redis.nodes;
  const byRole = (what: string, role: string) =>
    service(metadata(topology, what, "redis"), {
      selector: { ...labelsOf(topology, "redis"), [ROLE]: role },
      ports: onPort("redis", redis.port),
    });
  return [
    byRole("master", "master"),
    byRole("replicas", "replica"),
    service(metadata(topology, "sentinel", "sentinel"), {
      selector: labelsOf(topology, "sentinel"),
      ports: onPort("sentinel", port),
    }),
    service(metadata(topology, "pods"), {
      clusterIP: "None",
      publishNotReadyAddresses: true,
      selector: labelsOf(topology),
    }),
  ];
}

/** The pods that may come in: the cluster's own, and those that its clients' owners have marked. */
function entrance(topology: Topology): NetworkPolicy {
  const [[redis], [sentinel]] = [topology.redis.nodes, topology.sentinel.nodes];
  const { monitoring } = topology;
  const client = { [objectName(topology.name, "client")]: "true" };
  const tcp = (...ports: number[]) => ports.map((port) => ({ port, protocol: "TCP" }));
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: metadata(topology, "entrance"),
    spec: {
      podSelector: { matchLabels: labelsOf(topology) },
      policyTypes: ["Ingress"],
      ingress: [
        { from: [{ podSelector: { matchLabels: labelsOf(topology) } }] },
        { from: [{ podSelector: { matchLabels: client } }], ports: tcp(redis.port, sentinel.port) },
        // Nobody knows where Prometheus runs, and figures are no secrets.
        ...(monitoring === null ? [] : [{ ports: tcp(monitoring.exporterPort, monitoring.stewardPort) }]),
      ],
    },
  };
}

/** Machines are emptied one node at a time. */
function budget(topology: Topology, kind: Component, apiVersion: string) {
  return {
    apiVersion, // before 1.21 another one, of the same shape
    kind: "PodDisruptionBudget",
    metadata: metadata(topology, kind, kind),
    spec: { maxUnavailable: 1, selector: { matchLabels: labelsOf(topology, kind) } },
  } satisfies Omit<PodDisruptionBudget, "apiVersion"> & { apiVersion: string };
}
