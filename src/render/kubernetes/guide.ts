import type { Deployment } from "kubernetes-types/apps/v1.d.ts";
import type { ServiceAccount } from "kubernetes-types/core/v1.d.ts";
import type { Role, RoleBinding } from "kubernetes-types/rbac/v1.d.ts";
import { objectName } from "../../topology/kubernetes.ts";
import type { Topology } from "../../topology/model.ts";
import { fingerprint, labelsOf, metadata, withCommon } from "./objects.ts";
import { POD_PROGRAM, POD_SECRETS, POD_STATE } from "./places.ts";
import { apart, podSpec } from "./pod.ts";
import { OWN_NAMESPACE, rights } from "./steward.ts";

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
      selector: { matchLabels: labelsOf(topology, GUIDE) },
      template: {
        metadata: {
          labels: withCommon(topology, GUIDE),
          annotations: { "vedette.io/program": program, "vedette.io/topology": fingerprint(file) },
        },
        spec: podSpec(topology, GUIDE, parts, {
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
    },
  };
}
