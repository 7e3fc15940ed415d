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
import { getKubernetesObjectName } from "../../topology/kubernetes.ts";
import type { Topology } from "../../topology/model.ts";
import { getSecretFilePath } from "../../topology/security.ts";
import { ACL_USERS } from "../../topology/users.ts";

/** The parts that all objects of a cluster have in common. */

/** As `kubectl get` takes it, and as Kubernetes has it: an object that can be sent to it. */
export interface KubernetesObject {
  apiVersion: string;
  kind: string;
  metadata: ObjectMeta;
}

/** The kind of a pod: a data node, a Sentinel, the steward's, or the guide's, which leads Services while there is no steward. */
export type PodComponent = "redis" | "sentinel" | "steward" | "guide";

const NAME_LABEL = "app.kubernetes.io/name";
/** Has the name of the cluster. */
export const INSTANCE_LABEL = "app.kubernetes.io/instance";
const COMPONENT_LABEL = "app.kubernetes.io/component";

/** Selects what is this of any cluster, as kubectl takes it. */
export function formatComponentSelector(component: PodComponent): string {
  return `${NAME_LABEL}=vedette,${COMPONENT_LABEL}=${component}`;
}

/**
 * The labels that everybody uses (kubernetes.io/docs, "Recommended Labels"). Not redis for a name: a chart's release of the same name would be
 * taken for ours.
 */
export function getSelectorLabels({ name }: Topology, component?: PodComponent): Record<string, string> {
  return {
    [NAME_LABEL]: "vedette",
    [INSTANCE_LABEL]: name,
    ...(component !== undefined && { [COMPONENT_LABEL]: component }),
  };
}

/** The same as kubectl and the interface of Kubernetes take them. */
export function formatLabelSelector(topology: Topology, component?: PodComponent): string {
  const labels = Object.entries(getSelectorLabels(topology, component));
  return labels.map(([label, value]) => `${label}=${value}`).join(",");
}

/** With those that the topology adds: for whatever is not selected by them, and may have others tomorrow. */
export function getObjectLabels(topology: Topology, component?: PodComponent): Record<string, string> {
  return { ...topology.kubernetes.labels, ...getSelectorLabels(topology, component) };
}

/** @param what behind the cluster's name; none for what is the cluster's as a whole */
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

export function buildService(meta: ObjectMeta, spec: ServiceSpec): Service {
  return { apiVersion: "v1", kind: "Service", metadata: meta, spec };
}

export function buildConfigMap(meta: ObjectMeta, content: Pick<ConfigMap, "data" | "binaryData">): ConfigMap {
  return { apiVersion: "v1", kind: "ConfigMap", metadata: meta, ...content };
}

/** The only port of a Service, the same in its pods. */
export function buildServicePorts(name: string, port: number): ServicePort[] {
  return [{ name, port, targetPort: port, protocol: "TCP" }];
}

/** The disk of each pod of a StatefulSet. */
export function buildVolumeClaim(
  topology: Topology,
  component: PodComponent,
  name: string,
  storage: string,
): PersistentVolumeClaim {
  const { storageClass } = topology.kubernetes;
  return {
    // Kubernetes adds both, and what compares by Git would see a change.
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

/** The Secret with the passwords of a cluster's users, one key for each. */
export function getUsersSecretName({ name, kubernetes }: Topology): string {
  return kubernetes.usersSecret ?? getKubernetesObjectName(name, "users");
}

/** The label with a data node's present role, which the steward keeps true: Services select by it. */
export const ROLE_LABEL = "vedette.io/role";

/** Changes with any of these texts. As an annotation of a pod it has Kubernetes replace the pod then. */
export function computeFingerprint(...texts: readonly string[]): string {
  return createHash("sha256").update(texts.join("\0")).digest("hex").slice(0, 16);
}

/** The names of the keys of the Secret with the passwords: the same as the files of a state directory. */
export function listPasswordSecretKeys({ security }: Pick<Topology, "security">): string[] {
  const { auth, password } = security;
  if (auth === "off") return [];
  const applicationKey = basename(getSecretFilePath(password) ?? "password");
  return auth === "password"
    ? [applicationKey]
    : [applicationKey, ...ACL_USERS.filter((user) => user !== "application")];
}

/** The name of the port at which the steward tells its figures. */
export const METRICS_PORT_NAME = "figures";

/** Of the steward's container, which tells what it sees of the whole cluster. */
export function buildMetricsPort({ monitoring }: Topology): Pick<Container, "ports"> {
  if (monitoring === null) return {};
  return { ports: [{ name: METRICS_PORT_NAME, containerPort: monitoring.stewardPort, protocol: "TCP" }] };
}

/** As `kubectl apply` reads them. */
export function formatManifest(objects: readonly KubernetesObject[]): string {
  return objects
    .map((each) => `---\n${stringify(each, { lineWidth: 0, aliasDuplicateObjects: false })}`)
    .join("");
}
