import { createHash } from "node:crypto";
import { basename } from "node:path";
import type { ObjectMeta } from "kubernetes-types/meta/v1.d.ts";
import type {
  ConfigMap,
  PersistentVolumeClaim,
  Service,
  ServicePort,
  ServiceSpec,
  Container,
} from "kubernetes-types/core/v1.d.ts";
import { stringify } from "yaml";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { Topology } from "../../config/topology.ts";
import { getSecretFilePath } from "../../config/settings/security-settings.ts";
import { ACL_USERS } from "../../config/acl-users.ts";

/** Labels, metadata and builders shared by all Kubernetes objects of a cluster. */

/** The fields that every object sent to the Kubernetes API has. */
export interface KubernetesObject {
  apiVersion: string;
  kind: string;
  metadata: ObjectMeta;
}

/**
 * The kind of a pod: data node, Sentinel, supervisor, or role labeler (which keeps Services up to date while
 * no supervisor runs).
 */
export type PodComponent = "redis" | "sentinel" | "supervisor" | "role-labeler";

const NAME_LABEL = "app.kubernetes.io/name";
/** The label whose value is the cluster name. */
export const CLUSTER_NAME_LABEL = "app.kubernetes.io/instance";
const COMPONENT_LABEL = "app.kubernetes.io/component";

/** Returns a kubectl label selector that matches the component in every Vedette cluster. */
export function formatComponentSelector(component: PodComponent): string {
  return `${NAME_LABEL}=vedette,${COMPONENT_LABEL}=${component}`;
}

/**
 * Returns the standard labels of a cluster or component (kubernetes.io/docs, "Recommended Labels"). The name
 * is `vedette`, not `redis`, so that a Redis chart's release with the same name is not mistaken for this
 * cluster.
 */
export function getSelectorLabels({ name }: Topology, component?: PodComponent): Record<string, string> {
  return {
    [NAME_LABEL]: "vedette",
    [CLUSTER_NAME_LABEL]: name,
    ...(component !== undefined && { [COMPONENT_LABEL]: component }),
  };
}

/** Formats the labels of a cluster or component as a label selector for kubectl and the Kubernetes API. */
export function formatLabelSelector(topology: Topology, component?: PodComponent): string {
  const labels = Object.entries(getSelectorLabels(topology, component));
  return labels.map(([label, value]) => `${label}=${value}`).join(",");
}

/**
 * Returns the standard labels plus the custom ones from `kubernetes.labels`. Custom labels can change, so do
 * not use the result in a selector.
 */
export function getObjectLabels(topology: Topology, component?: PodComponent): Record<string, string> {
  return { ...topology.kubernetes.labels, ...getSelectorLabels(topology, component) };
}

/**
 * Builds the name and labels of a Kubernetes object.
 *
 * @param suffix the suffix after the cluster name; empty for an object that represents the whole cluster
 */
export function buildObjectMetadata(
  topology: Topology,
  suffix: string,
  component?: PodComponent,
): ObjectMeta {
  return {
    name: getKubernetesObjectName(topology.name, suffix),
    labels: { ...getObjectLabels(topology, component), "app.kubernetes.io/managed-by": "vedette" },
  };
}

/** Builds a Service object. */
export function buildService(meta: ObjectMeta, spec: ServiceSpec): Service {
  return { apiVersion: "v1", kind: "Service", metadata: meta, spec };
}

/** Builds a ConfigMap object. */
export function buildConfigMap(meta: ObjectMeta, content: Pick<ConfigMap, "data" | "binaryData">): ConfigMap {
  return { apiVersion: "v1", kind: "ConfigMap", metadata: meta, ...content };
}

/** Builds the port list of a Service that has a single port, with the same target port. */
export function buildServicePorts(name: string, port: number): ServicePort[] {
  return [{ name, port, targetPort: port, protocol: "TCP" }];
}

/** Builds the volume claim template for the pods of a StatefulSet. */
export function buildVolumeClaim(
  topology: Topology,
  component: PodComponent,
  name: string,
  storage: string,
): PersistentVolumeClaim {
  const { storageClass } = topology.kubernetes;
  return {
    // Kubernetes adds `apiVersion` and `kind`, so GitOps tools would report drift if they were omitted.
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name, labels: getSelectorLabels(topology, component) },
    spec: {
      accessModes: ["ReadWriteOnce"],
      ...(storageClass !== null && { storageClassName: storageClass }),
      resources: { requests: { storage } },
    },
  };
}

/** Returns the name of the Secret that holds the cluster's passwords, one key per user. */
export function getUsersSecretName({ name, kubernetes }: Topology): string {
  return kubernetes.usersSecret ?? getKubernetesObjectName(name, "users");
}

/**
 * The label that holds a data node's current role. The supervisor keeps it up to date, and Services select on
 * it.
 */
export const ROLE_LABEL = "vedette.io/role";

/**
 * Returns a short hash of the texts. Used as a pod annotation, it makes Kubernetes replace the pod when one
 * of them changes.
 */
export function computeFingerprint(...texts: readonly string[]): string {
  return createHash("sha256").update(texts.join("\0")).digest("hex").slice(0, 16);
}

/**
 * Returns the keys of the password Secret. They match the names of the password files in a state directory.
 */
export function listPasswordSecretKeys({ security }: Pick<Topology, "security">): string[] {
  const { auth, password } = security;
  if (auth === "off") return [];
  const applicationKey = basename(getSecretFilePath(password) ?? "password");
  return auth === "password"
    ? [applicationKey]
    : [applicationKey, ...ACL_USERS.filter((user) => user !== "application")];
}

/** The name of the port on which the supervisor serves metrics. */
export const METRICS_PORT_NAME = "metrics";

/**
 * Builds the metrics port of the supervisor's container, which exports metrics for the whole cluster. Returns
 * no port if monitoring is disabled.
 */
export function buildMetricsPort({ monitoring }: Topology): Pick<Container, "ports"> {
  if (monitoring === null) return {};
  return { ports: [{ name: METRICS_PORT_NAME, containerPort: monitoring.supervisorPort, protocol: "TCP" }] };
}

/** Formats objects as multi-document YAML for `kubectl apply`. */
export function formatManifest(objects: readonly KubernetesObject[]): string {
  return objects
    .map((each) => `---\n${stringify(each, { lineWidth: 0, aliasDuplicateObjects: false })}`)
    .join("");
}
