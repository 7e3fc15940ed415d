import type { Deployment, StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import type { EnvVar, ServiceAccount } from "kubernetes-types/core/v1.d.ts";
import type { PolicyRule, Role, RoleBinding } from "kubernetes-types/rbac/v1.d.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import { listAllNodes, type Topology } from "../../config/topology.ts";
import {
  buildMetricsPort,
  buildVolumeClaim,
  computeFingerprint,
  buildObjectMetadata,
  getUsersSecretName,
  type PodComponent,
} from "./object-helpers.ts";
import {
  POD_LIVENESS_FILE,
  POD_BUNDLE_DIR,
  POD_SECRETS_DIR,
  POD_STATE_DIR,
  TOPOLOGY_FILE,
} from "./pod-paths.ts";
import { buildAntiAffinity, DELAYED_STOP_LIFECYCLE, buildPodTemplate } from "./pod-template.ts";

/**
 * The name of the supervisor's pod and container. Commands also run in this pod, so no other client needs
 * access to the nodes or their passwords.
 */
export const SUPERVISOR_COMPONENT = "supervisor";

/** Passes the pod's namespace to a container that calls the Kubernetes API. */
const NAMESPACE_ENV_VAR: EnvVar = {
  name: "VEDETTE_NAMESPACE",
  valueFrom: { fieldRef: { fieldPath: "metadata.namespace" } },
};

/**
 * The name suffix of the ConfigMap with the cluster's state records. The supervisor creates it, like its
 * Lease, because a GitOps tool must not own either.
 */
export const STATE_CONFIG_MAP_SUFFIX = "state";

/** Passes the pod UID, which distinguishes the supervisor's pod from its predecessor with the same name. */
export const POD_UID_ENV_VAR = {
  name: "VEDETTE_POD",
  valueFrom: { fieldRef: { fieldPath: "metadata.uid" } },
} satisfies EnvVar;

/**
 * Succeeds if the supervisor has truncated the liveness file since the last probe. A missing file also
 * passes: a chart may run a Vedette version that predates this probe.
 */
const LIVENESS_SCRIPT = '[ ! -e "$0" ] || { [ ! -s "$0" ] && echo asked >"$0"; }';

/**
 * Renders the supervisor's RBAC objects. The supervisor may read pod status and logs, run commands in the
 * pods of the cluster's nodes, and delete those pods.
 */
export function renderSupervisorRbac(topology: Topology): [ServiceAccount, Role, RoleBinding] {
  const nodes = listAllNodes(topology).map(({ id }) => getKubernetesObjectName(topology.name, id));
  return renderRbac(topology, "supervisor", [
    { apiGroups: [""], resources: ["pods"], verbs: ["get", "list", "watch"] },
    { apiGroups: [""], resources: ["pods/log"], verbs: ["get"] },
    { apiGroups: [""], resources: ["pods"], resourceNames: nodes, verbs: ["delete", "patch"] },
    // `vedette rotate password` stores the new passwords in the Secret so that they outlive the pods.
    {
      apiGroups: [""],
      resources: ["secrets"],
      resourceNames: [getUsersSecretName(topology)],
      verbs: ["patch"],
    },
    // The required verb depends on the Kubernetes version.
    { apiGroups: [""], resources: ["pods/exec"], resourceNames: nodes, verbs: ["get", "create"] },
    {
      apiGroups: ["coordination.k8s.io"],
      resources: ["leases"],
      resourceNames: [getKubernetesObjectName(topology.name, SUPERVISOR_COMPONENT)],
      verbs: ["get", "create", "update"],
    },
    {
      apiGroups: [""],
      resources: ["configmaps"],
      resourceNames: [getKubernetesObjectName(topology.name, STATE_CONFIG_MAP_SUFFIX)],
      verbs: ["create", "patch"],
    },
  ]);
}

/**
 * Renders a dedicated ServiceAccount for a component, with a Role and RoleBinding that grant only `rules`.
 */
function renderRbac(
  topology: Topology,
  component: PodComponent,
  rules: PolicyRule[],
): [ServiceAccount, Role, RoleBinding] {
  const meta = buildObjectMetadata(topology, component, component);
  const name = getKubernetesObjectName(topology.name, component);
  const group = "rbac.authorization.k8s.io";
  return [
    { apiVersion: "v1", kind: "ServiceAccount", metadata: meta },
    { apiVersion: `${group}/v1`, kind: "Role", metadata: meta, rules },
    {
      apiVersion: `${group}/v1`,
      kind: "RoleBinding",
      metadata: meta,
      roleRef: { apiGroup: group, kind: "Role", name },
      subjects: [{ kind: "ServiceAccount", name }],
    },
  ];
}

/**
 * Renders the supervisor's single-replica StatefulSet, which replaces its pod only after the previous one is
 * known to be gone. If an operator force-deletes a pod that still runs, a Lease decides which supervisor is
 * active.
 *
 * @param bundleVersion a value that identifies the Vedette version
 * @param configText the contents of the configuration file, which the pod reads at startup
 */
export function renderSupervisorStatefulSet(
  topology: Topology,
  partCount: number,
  bundleVersion: string,
  configText: string,
): StatefulSet {
  const { supervisorStorage, environmentSecret } = topology.kubernetes;
  return {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: buildObjectMetadata(topology, SUPERVISOR_COMPONENT, "supervisor"),
    spec: {
      serviceName: getKubernetesObjectName(topology.name, "pods"),
      replicas: 1,
      ...buildPodTemplate(topology, "supervisor", partCount, {
        annotations: {
          "vedette.io/bundle": bundleVersion,
          "vedette.io/topology": computeFingerprint(configText),
        },
        persistentMounts: [{ name: "state", mountPath: POD_STATE_DIR }],
        serviceAccountName: getKubernetesObjectName(topology.name, SUPERVISOR_COMPONENT),
        automountServiceAccountToken: true,
        terminationGracePeriodSeconds: 10,
        containers: [
          {
            name: SUPERVISOR_COMPONENT,
            // Use the Redis image, because commands need its binaries to load backups and connect to nodes.
            image: topology.images.redis,
            workingDir: POD_STATE_DIR,
            command: [
              `${POD_BUNDLE_DIR}/node`,
              "--max-semi-space-size=1",
              `${POD_BUNDLE_DIR}/dist/supervisor.js`,
              "-f",
              `${POD_STATE_DIR}/${TOPOLOGY_FILE}`,
              "--runtime",
              "kubernetes",
            ],
            env: [NAMESPACE_ENV_VAR, POD_UID_ENV_VAR, { name: "HOME", value: POD_STATE_DIR }],
            ...(environmentSecret !== null && { envFrom: [{ secretRef: { name: environmentSecret } }] }),
            // The probe fails long after the Lease has expired, so a supervisor that is only slow would
            // already have exited by itself.
            livenessProbe: {
              exec: { command: ["sh", "-c", LIVENESS_SCRIPT, POD_LIVENESS_FILE] },
              periodSeconds: 20,
              timeoutSeconds: 10,
              failureThreshold: 4,
            },
            lifecycle: DELAYED_STOP_LIFECYCLE,
            ...buildMetricsPort(topology),
            resources: { requests: { cpu: "50m", memory: "128Mi" } },
          },
        ],
      }),
      volumeClaimTemplates: [buildVolumeClaim(topology, "supervisor", "state", supervisorStorage)],
    },
  };
}

/**
 * The name of the role labeler, which covers for the supervisor while the supervisor's host is lost. It keeps
 * the Services pointing at the master, and read-only commands run in its pod.
 *
 * The lost host may also have run the master, and Kubernetes starts no new supervisor while the old one might
 * still be running. Without the role labeler, clients that only know a Service would be routed to a dead
 * master indefinitely, and operators could not query the status. Like the supervisor, it also propagates the
 * Sentinels' failover decision to Sentinels and replicas.
 */
export const ROLE_LABELER_COMPONENT = "role-labeler";

/**
 * Renders the role labeler's RBAC objects. The role labeler may read pods and their logs, and patch the pods
 * of data nodes.
 */
export function renderRoleLabelerRbac(topology: Topology): [ServiceAccount, Role, RoleBinding] {
  const nodes = topology.redis.nodes.map(({ id }) => getKubernetesObjectName(topology.name, id));
  return renderRbac(topology, ROLE_LABELER_COMPONENT, [
    { apiGroups: [""], resources: ["pods"], verbs: ["get", "list"] },
    { apiGroups: [""], resources: ["pods/log"], verbs: ["get"] },
    { apiGroups: [""], resources: ["pods"], resourceNames: nodes, verbs: ["patch"] },
  ]);
}

/**
 * Renders the role labeler's Deployment. The role labeler is stateless and makes no decisions, so Kubernetes
 * can safely start a replacement while the old pod may still be running.
 */
export function renderRoleLabelerDeployment(
  topology: Topology,
  partCount: number,
  bundleVersion: string,
  configText: string,
): Deployment {
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: buildObjectMetadata(topology, ROLE_LABELER_COMPONENT, ROLE_LABELER_COMPONENT),
    spec: {
      replicas: 1,
      ...buildPodTemplate(topology, ROLE_LABELER_COMPONENT, partCount, {
        annotations: {
          "vedette.io/bundle": bundleVersion,
          "vedette.io/topology": computeFingerprint(configText),
        },
        affinity: buildAntiAffinity(topology, "supervisor"),
        serviceAccountName: getKubernetesObjectName(topology.name, ROLE_LABELER_COMPONENT),
        automountServiceAccountToken: true,
        terminationGracePeriodSeconds: 1,
        persistentMounts: [],
        containers: [
          {
            name: ROLE_LABELER_COMPONENT,
            image: topology.images.redis,
            workingDir: POD_STATE_DIR,
            command: [
              `${POD_BUNDLE_DIR}/node`,
              "--max-semi-space-size=1",
              `${POD_BUNDLE_DIR}/dist/role-labeler.js`,
            ],
            env: [NAMESPACE_ENV_VAR, { name: "HOME", value: POD_STATE_DIR }],
            volumeMounts: [
              { name: "vedette", mountPath: POD_BUNDLE_DIR },
              { name: "tmp", mountPath: POD_STATE_DIR },
              { name: "secrets", mountPath: POD_SECRETS_DIR },
            ],
            resources: { requests: { cpu: "10m", memory: "64Mi" }, limits: { memory: "256Mi" } },
          },
        ],
      }),
    },
  };
}
