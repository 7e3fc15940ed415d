import type { Deployment, StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import type { EnvVar, ServiceAccount } from "kubernetes-types/core/v1.d.ts";
import type { PolicyRule, Role, RoleBinding } from "kubernetes-types/rbac/v1.d.ts";
import { getKubernetesObjectName } from "../../topology/kubernetes.ts";
import { listAllNodes, type Topology } from "../../topology/model.ts";
import {
  buildMetricsPort,
  buildVolumeClaim,
  computeFingerprint,
  buildObjectMetadata,
  getUsersSecretName,
  type PodComponent,
} from "./objects.ts";
import {
  POD_LIVENESS_FILE,
  POD_BUNDLE_DIR,
  POD_SECRETS_DIR,
  POD_STATE_DIR,
  TOPOLOGY_FILE,
} from "./places.ts";
import { buildAntiAffinity, DELAYED_STOP_LIFECYCLE, buildPodTemplate } from "./pod.ts";

/** The steward's pod, in which commands run as well: nobody else has to reach the nodes, or know a password. */
export const SUPERVISOR_COMPONENT = "steward";

/** Of a container that asks Kubernetes. */
const NAMESPACE_ENV_VAR: EnvVar = {
  name: "VEDETTE_NAMESPACE",
  valueFrom: { fieldRef: { fieldPath: "metadata.namespace" } },
};

/** The ConfigMap with the cluster's notes. The steward makes it, as it does its Lease: whoever applies objects from Git must not own them. */
export const STATE_CONFIG_MAP_SUFFIX = "notes";

/** Tells the steward's pod from the one before it, which had the same name. */
export const POD_UID_ENV_VAR = {
  name: "VEDETTE_POD",
  valueFrom: { fieldRef: { fieldPath: "metadata.uid" } },
} satisfies EnvVar;

/** Without the file it is a Vedette from before this probe, as a chart may find one. */
const LIVENESS_SCRIPT = '[ ! -e "$0" ] || { [ ! -s "$0" ] && echo asked >"$0"; }';

/** The steward's rights in Kubernetes: to ask how pods are and what they have said, to run a command in those of the cluster's nodes, and to have them end. */
export function renderSupervisorRbac(topology: Topology): [ServiceAccount, Role, RoleBinding] {
  const nodes = listAllNodes(topology).map(({ id }) => getKubernetesObjectName(topology.name, id));
  return renderRbac(topology, "steward", [
    { apiGroups: [""], resources: ["pods"], verbs: ["get", "list", "watch"] },
    { apiGroups: [""], resources: ["pods/log"], verbs: ["get"] },
    { apiGroups: [""], resources: ["pods"], resourceNames: nodes, verbs: ["delete", "patch"] },
    // `vedette rotate password` has new ones outlive every pod.
    {
      apiGroups: [""],
      resources: ["secrets"],
      resourceNames: [getUsersSecretName(topology)],
      verbs: ["patch"],
    },
    // Which verb it is depends on the version of Kubernetes.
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

/** An account of its own for the pods of a component, which may do this and nothing else. */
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
 * One: a StatefulSet replaces its pod when the one before is known to be gone. Where a person says so wrongly, a Lease decides.
 *
 * @param program tells one version of Vedette from another
 * @param file the text of the topology file, which the pod reads when it begins
 */
export function renderSupervisorStatefulSet(
  topology: Topology,
  partCount: number,
  bundleVersion: string,
  configText: string,
): StatefulSet {
  const { stewardStorage, environmentSecret } = topology.kubernetes;
  return {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: buildObjectMetadata(topology, SUPERVISOR_COMPONENT, "steward"),
    spec: {
      serviceName: getKubernetesObjectName(topology.name, "pods"),
      replicas: 1,
      ...buildPodTemplate(topology, "steward", partCount, {
        annotations: {
          "vedette.io/program": bundleVersion,
          "vedette.io/topology": computeFingerprint(configText),
        },
        persistentMounts: [{ name: "state", mountPath: POD_STATE_DIR }],
        serviceAccountName: getKubernetesObjectName(topology.name, SUPERVISOR_COMPONENT),
        automountServiceAccountToken: true,
        terminationGracePeriodSeconds: 10,
        containers: [
          {
            name: SUPERVISOR_COMPONENT,
            // With Redis' own programs beside it: commands load backups, and talk to nodes.
            image: topology.docker.images.redis,
            workingDir: POD_STATE_DIR,
            command: [
              `${POD_BUNDLE_DIR}/node`,
              "--max-semi-space-size=1",
              `${POD_BUNDLE_DIR}/dist/steward.js`,
              "-f",
              `${POD_STATE_DIR}/${TOPOLOGY_FILE}`,
              "--runtime",
              "kubernetes",
            ],
            env: [NAMESPACE_ENV_VAR, POD_UID_ENV_VAR, { name: "HOME", value: POD_STATE_DIR }],
            ...(environmentSecret !== null && { envFrom: [{ secretRef: { name: environmentSecret } }] }),
            // Its Lease has run out long before: one that is merely slow would have ended by itself.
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
      volumeClaimTemplates: [buildVolumeClaim(topology, "steward", "state", stewardStorage)],
    },
  };
}

/**
 * The guide stands in for the steward while its machine is lost: it has Services lead to the master, and commands that only look are carried out
 * beside it. The same machine may have had the master, and Kubernetes begins no other steward as long as that one might still run: clients
 * that know a Service alone would be led to a dead master for good, and nobody could ask what is wrong. It also tells Sentinels and
 * replicas whom the Sentinels have promoted then, as the steward would.
 */
export const ROLE_LABELER_COMPONENT = "guide";

export function renderRoleLabelerRbac(topology: Topology): [ServiceAccount, Role, RoleBinding] {
  const nodes = topology.redis.nodes.map(({ id }) => getKubernetesObjectName(topology.name, id));
  return renderRbac(topology, ROLE_LABELER_COMPONENT, [
    { apiGroups: [""], resources: ["pods"], verbs: ["get", "list"] },
    { apiGroups: [""], resources: ["pods/log"], verbs: ["get"] },
    { apiGroups: [""], resources: ["pods"], resourceNames: nodes, verbs: ["patch"] },
  ]);
}

/** It decides nothing and keeps nothing, so that there may be two of it for a while: Kubernetes begins another one elsewhere. */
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
          "vedette.io/program": bundleVersion,
          "vedette.io/topology": computeFingerprint(configText),
        },
        affinity: buildAntiAffinity(topology, "steward"),
        serviceAccountName: getKubernetesObjectName(topology.name, ROLE_LABELER_COMPONENT),
        automountServiceAccountToken: true,
        terminationGracePeriodSeconds: 1,
        persistentMounts: [],
        containers: [
          {
            name: ROLE_LABELER_COMPONENT,
            image: topology.docker.images.redis,
            workingDir: POD_STATE_DIR,
            command: [`${POD_BUNDLE_DIR}/node`, "--max-semi-space-size=1", `${POD_BUNDLE_DIR}/dist/guide.js`],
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
