import { basename } from "node:path";
import type { ObjectMeta } from "kubernetes-types/meta/v1.d.ts";
import { stringify } from "yaml";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { Topology } from "../../config/topology.ts";
import { getSecretFilePath } from "../../config/settings/security-settings.ts";
import { ACL_USERS } from "../../config/acl-users.ts";

/** The names and labels of a cluster's Kubernetes objects. They must match the Helm chart. */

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

/**
 * The name of the supervisor's pod and container. Commands also run in this pod, so no other client needs
 * access to the nodes or their passwords.
 */
export const SUPERVISOR_COMPONENT = "supervisor";

/** The name of the role labeler's Deployment and container. See chart/templates/role-labeler.yaml. */
export const ROLE_LABELER_COMPONENT = "role-labeler";

/** The name suffix of the ConfigMap with the cluster's state records, which the supervisor creates. */
export const STATE_CONFIG_MAP_SUFFIX = "state";

/** The Prometheus Operator's resources in the chart, by API version. Not every Kubernetes cluster has them. */
export const PROMETHEUS_OPERATOR_RESOURCES: Readonly<Record<string, readonly string[]>> = {
  "monitoring.coreos.com/v1": ["podmonitor", "servicemonitor", "prometheusrule"],
  "monitoring.coreos.com/v1alpha1": ["alertmanagerconfig"],
};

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
function getSelectorLabels({ name }: Topology, component?: PodComponent): Record<string, string> {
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
 * Builds the name and labels of an object that Vedette creates outside the chart.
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
    labels: {
      ...topology.kubernetes.labels,
      ...getSelectorLabels(topology, component),
      "app.kubernetes.io/managed-by": "vedette",
    },
  };
}

/** Returns the name of the Secret that holds the cluster's passwords, one key per user. */
export function getUsersSecretName({ name, kubernetes }: Topology): string {
  return kubernetes.usersSecret ?? getKubernetesObjectName(name, "users");
}

/** Returns the name of the Secret in which the supervisor keeps the passwords that the nodes accept. */
export function getActivePasswordsSecretName({ name }: Topology): string {
  return getKubernetesObjectName(name, "active-passwords");
}

/** Returns the name of the Secret with only the application's `username` and `password`. It exists only with ACLs. */
export function getApplicationSecretName({ name }: Topology): string {
  return getKubernetesObjectName(name, "app-credentials");
}

/**
 * Returns the name of the Secret that `vedette up` generates for the console's Service, or null if `kubernetes.values`
 * does not enable the console or names its own Secret.
 */
export function getGeneratedConsoleSecretName({ name, kubernetes }: Topology): string | null {
  const { enabled, existingSecret } = (kubernetes.values["console"] ?? {}) as Record<string, unknown>;
  return enabled === true && !existingSecret ? getKubernetesObjectName(name, "console") : null;
}

/**
 * The label that holds a data node's current role. The supervisor keeps it up to date, and Services select on
 * it.
 */
export const ROLE_LABEL = "vedette.io/role";

/**
 * Returns the default keys of the password Secret. They match the names of the password files in a state directory.
 */
export function listPasswordSecretKeys({ security }: Pick<Topology, "security">): string[] {
  const { auth, password } = security;
  if (auth === "off") return [];
  const applicationKey = basename(getSecretFilePath(password) ?? "password");
  return auth === "password"
    ? [applicationKey]
    : [applicationKey, ...ACL_USERS.filter((user) => user !== "application")];
}

/** Returns the name that one of the default keys has in the password Secret. */
export function getUsersSecretKey({ kubernetes }: Topology, defaultKey: string): string {
  return kubernetes.usersSecretKeys[defaultKey] ?? defaultKey;
}

/** Formats objects as multi-document YAML for `kubectl apply`. */
export function formatManifest(objects: readonly KubernetesObject[]): string {
  return objects
    .map((each) => `---\n${stringify(each, { lineWidth: 0, aliasDuplicateObjects: false })}`)
    .join("");
}
