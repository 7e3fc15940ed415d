import type { Deployment, StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import type { EnvVar, ServiceAccount } from "kubernetes-types/core/v1.d.ts";
import type { PolicyRule, Role, RoleBinding } from "kubernetes-types/rbac/v1.d.ts";
import { objectName } from "../../topology/kubernetes.ts";
import { allNodes, type Topology } from "../../topology/model.ts";
import { figuresPort, claim, fingerprint, metadata, usersSecret, type Component } from "./objects.ts";
import { POD_ALIVE, POD_PROGRAM, POD_SECRETS, POD_STATE, TOPOLOGY_FILE } from "./places.ts";
import { apart, LINGERS, podsOf } from "./pod.ts";

/** The steward's pod, in which commands run as well: nobody else has to reach the nodes, or know a password. */
export const STEWARD = "steward";

/** Of a container that asks Kubernetes. */
const OWN_NAMESPACE: EnvVar = {
  name: "VEDETTE_NAMESPACE",
  valueFrom: { fieldRef: { fieldPath: "metadata.namespace" } },
};

/** The ConfigMap with the cluster's notes. The steward makes it, as it does its Lease: whoever applies objects from Git must not own them. */
export const NOTES = "notes";

/** Tells the steward's pod from the one before it, which had the same name. */
export const OWN_POD = {
  name: "VEDETTE_POD",
  valueFrom: { fieldRef: { fieldPath: "metadata.uid" } },
} satisfies EnvVar;

/** Without the file it is a Vedette from before this probe, as a chart may find one. */
const HAS_ANSWERED = '[ ! -e "$0" ] || { [ ! -s "$0" ] && echo asked >"$0"; }';

/** The steward's rights in Kubernetes: to ask how pods are and what they have said, to run a command in those of the cluster's nodes, and to have them end. */
export function stewardRights(topology: Topology): [ServiceAccount, Role, RoleBinding] {
  const nodes = allNodes(topology).map(({ id }) => objectName(topology.name, id));
  return rights(topology, "steward", [
    { apiGroups: [""], resources: ["pods"], verbs: ["get", "list", "watch"] },
    { apiGroups: [""], resources: ["pods/log"], verbs: ["get"] },
    { apiGroups: [""], resources: ["pods"], resourceNames: nodes, verbs: ["delete", "patch"] },
    // `vedette rotate password` has new ones outlive every pod.
    { apiGroups: [""], resources: ["secrets"], resourceNames: [usersSecret(topology)], verbs: ["patch"] },
    // Which verb it is depends on the version of Kubernetes.
    { apiGroups: [""], resources: ["pods/exec"], resourceNames: nodes, verbs: ["get", "create"] },
    {
      apiGroups: ["coordination.k8s.io"],
      resources: ["leases"],
      resourceNames: [objectName(topology.name, STEWARD)],
      verbs: ["get", "create", "update"],
    },
    {
      apiGroups: [""],
      resources: ["configmaps"],
      resourceNames: [objectName(topology.name, NOTES)],
      verbs: ["create", "patch"],
    },
  ]);
}

/** An account of its own for the pods of a component, which may do this and nothing else. */
function rights(
  topology: Topology,
  component: Component,
  rules: PolicyRule[],
): [ServiceAccount, Role, RoleBinding] {
  const own = metadata(topology, component, component);
  const name = objectName(topology.name, component);
  const group = "rbac.authorization.k8s.io";
  return [
    { apiVersion: "v1", kind: "ServiceAccount", metadata: own },
    { apiVersion: `${group}/v1`, kind: "Role", metadata: own, rules },
    {
      apiVersion: `${group}/v1`,
      kind: "RoleBinding",
      metadata: own,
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
export function stewardSet(topology: Topology, parts: number, program: string, file: string): StatefulSet {
  const { stewardStorage, environmentSecret } = topology.kubernetes;
  return {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: metadata(topology, STEWARD, "steward"),
    spec: {
      serviceName: objectName(topology.name, "pods"),
      replicas: 1,
      ...podsOf(topology, "steward", parts, {
        annotations: { "vedette.io/program": program, "vedette.io/topology": fingerprint(file) },
        disk: [{ name: "state", mountPath: POD_STATE }],
        serviceAccountName: objectName(topology.name, STEWARD),
        automountServiceAccountToken: true,
        terminationGracePeriodSeconds: 10,
        containers: [
          {
            name: STEWARD,
            // With Redis' own programs beside it: commands load backups, and talk to nodes.
            image: topology.docker.images.redis,
            workingDir: POD_STATE,
            command: [
              `${POD_PROGRAM}/node`,
              "--max-semi-space-size=1",
              `${POD_PROGRAM}/dist/steward.js`,
              "-f",
              `${POD_STATE}/${TOPOLOGY_FILE}`,
              "--runtime",
              "kubernetes",
            ],
            env: [OWN_NAMESPACE, OWN_POD, { name: "HOME", value: POD_STATE }],
            ...(environmentSecret !== null && { envFrom: [{ secretRef: { name: environmentSecret } }] }),
            // Its Lease has run out long before: one that is merely slow would have ended by itself.
            livenessProbe: {
              exec: { command: ["sh", "-c", HAS_ANSWERED, POD_ALIVE] },
              periodSeconds: 20,
              timeoutSeconds: 10,
              failureThreshold: 4,
            },
            lifecycle: LINGERS,
            ...figuresPort(topology),
            resources: { requests: { cpu: "50m", memory: "128Mi" } },
          },
        ],
      }),
      volumeClaimTemplates: [claim(topology, "steward", "state", stewardStorage)],
    },
  };
}

/**
 * The guide stands in for the steward while its machine is lost: it has Services lead to the master, and commands that only look are carried out
 * beside it. The same machine may have had the master, and Kubernetes begins no other steward as long as that one might still run: clients
 * that know a Service alone would be led to a dead master for good, and nobody could ask what is wrong. It also tells Sentinels and
 * replicas whom the Sentinels have promoted then, as the steward would.
 */
export const GUIDE = "guide";

export function guideRights(topology: Topology): [ServiceAccount, Role, RoleBinding] {
  const nodes = topology.redis.nodes.map(({ id }) => objectName(topology.name, id));
  return rights(topology, GUIDE, [
    { apiGroups: [""], resources: ["pods"], verbs: ["get", "list"] },
    { apiGroups: [""], resources: ["pods/log"], verbs: ["get"] },
    { apiGroups: [""], resources: ["pods"], resourceNames: nodes, verbs: ["patch"] },
  ]);
}

/** It decides nothing and keeps nothing, so that there may be two of it for a while: Kubernetes begins another one elsewhere. */
export function guide(topology: Topology, parts: number, program: string, file: string): Deployment {
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: metadata(topology, GUIDE, GUIDE),
    spec: {
      replicas: 1,
      ...podsOf(topology, GUIDE, parts, {
        annotations: { "vedette.io/program": program, "vedette.io/topology": fingerprint(file) },
        affinity: apart(topology, "steward"),
        serviceAccountName: objectName(topology.name, GUIDE),
        automountServiceAccountToken: true,
        terminationGracePeriodSeconds: 1,
        disk: [],
        containers: [
          {
            name: GUIDE,
            image: topology.docker.images.redis,
            workingDir: POD_STATE,
            command: [`${POD_PROGRAM}/node`, "--max-semi-space-size=1", `${POD_PROGRAM}/dist/guide.js`],
            env: [OWN_NAMESPACE, { name: "HOME", value: POD_STATE }],
            volumeMounts: [
              { name: "vedette", mountPath: POD_PROGRAM },
              { name: "tmp", mountPath: POD_STATE },
              { name: "secrets", mountPath: POD_SECRETS },
            ],
            resources: { requests: { cpu: "10m", memory: "64Mi" }, limits: { memory: "256Mi" } },
          },
        ],
      }),
    },
  };
}
