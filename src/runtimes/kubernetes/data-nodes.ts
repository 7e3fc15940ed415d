import type { StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import { tryOrNull, createRefusalError, VedetteError } from "../../errors.ts";
import { POD_STATE_DIR, TOPOLOGY_FILE } from "../../render/kubernetes/places.ts";
import { getKubernetesObjectName } from "../../topology/kubernetes.ts";
import { parseTopology } from "../../topology/load.ts";
import type { Topology } from "../../topology/model.ts";
import { Kubectl, KubectlOperation } from "./kubectl.ts";
import { computeRolloutStatus } from "./rollout.ts";

/**
 * The data nodes as Kubernetes has them; null where it has none.
 *
 * @param next what to do instead where a release of Helm has the cluster: two who make its objects would undo each other's work
 */
export async function getNonHelmStatefulSet(
  operation: KubectlOperation,
  next: string,
): Promise<StatefulSet | null> {
  const name = getKubernetesObjectName(operation.topology.name, "redis");
  const set = (await operation.find("statefulset", name)) as StatefulSet | null;
  if (set?.metadata?.labels?.["app.kubernetes.io/managed-by"] !== "Helm") return set;
  throw new VedetteError(`${operation.action}: it belongs to a release of Helm`, { next });
}

/** The topology file that the pods of a cluster have; empty where Kubernetes has none. */
export function readDeployedConfig(kubectl: Kubectl, name: string): Promise<string> {
  const path = `jsonpath={.data.${TOPOLOGY_FILE.replace(".", "\\.")}}`;
  const args = [
    "get",
    "configmap",
    getKubernetesObjectName(name, "topology"),
    "--ignore-not-found",
    "-o",
    path,
  ];
  return kubectl.run(`reading how ${name} is made`, args);
}

/**
 * @param pods how many data nodes there are; null without their StatefulSet
 * @throws for a change that pods cannot take one by one
 */
export async function assertChangeAllowed(topology: Topology, podCount: number | null): Promise<void> {
  const [kubectl, action] = [new Kubectl(topology.kubernetes), `bringing cluster ${topology.name} up`];
  const text = await readDeployedConfig(kubectl, topology.name);
  const deployed = text === "" ? null : tryParseDeployedConfig(text);
  if (deployed === null) return;
  // Pods outlive a StatefulSet that was deleted for other disks.
  const getFirstPodArgs = [
    "get",
    "pod",
    getKubernetesObjectName(topology.name, "redis-0"),
    "--ignore-not-found",
    "-o",
    "name",
  ];
  const isRunning = podCount === null ? (await kubectl.run(action, getFirstPodArgs)) !== "" : podCount > 0;
  const refusal =
    (podCount === null ? null : findStorageChangeBlocker(deployed, topology)) ??
    findRollingUpdateBlocker(deployed, topology, isRunning);
  if (refusal === null) return;
  const [reason, next] = refusal;
  throw createRefusalError(`${action}: ${reason}`, next);
}

/** One of another Vedette's that this one refuses must not keep a sound one away. */
function tryParseDeployedConfig(text: string): Topology | null {
  const file = `${POD_STATE_DIR}/${TOPOLOGY_FILE}`;
  return tryOrNull(() => parseTopology(text, file, TOPOLOGY_FILE, "kubernetes").topology);
}

/** With what to do instead. Pods that have taken another way in would not hear the others. */
export function findRollingUpdateBlocker(
  deployed: Topology,
  desired: Topology,
  isRunning: boolean,
): [string, string] | null {
  const formatPorts = ({ redis, sentinel }: Topology) =>
    `${redis.nodes[0].port} and ${sentinel.nodes[0].port}`;
  if (formatPorts(deployed) !== formatPorts(desired))
    return [
      `its nodes remember one another at the ports ${formatPorts(deployed)}`,
      "leave them: each node has an address of its own. Or have a cluster in another namespace adopt this one",
    ];
  if (!isRunning) return findScaleDownBlocker(deployed, desired);
  const next = "vedette down, then vedette up: nobody reads or writes for about a minute, and all data stays";
  const { tls, auth } = deployed.security;
  if ((tls === null) !== (desired.security.tls === null))
    return [`it runs ${tls === null ? "without" : "with"} TLS, and cannot change that as it runs`, next];
  if (auth === desired.security.auth) return null;
  return [`it runs with security.auth: ${auth}, and cannot change that as it runs`, next];
}

const STORAGE_KEYS = ["storage", "storageClass", "stewardStorage"] as const;

export function findStorageChangeBlocker(deployed: Topology, desired: Topology): [string, string] | null {
  const changedKey = STORAGE_KEYS.find((key) => deployed.kubernetes[key] !== desired.kubernetes[key]);
  if (changedKey === undefined) return null;
  return [
    `its disks were made with kubernetes.${changedKey}: ${deployed.kubernetes[changedKey] ?? "none"}, and Kubernetes changes that of no StatefulSet`,
    `put it back; a disk grows by its PersistentVolumeClaim (kubectl edit pvc). For those to come: kubectl delete statefulset --cascade=orphan -l app.kubernetes.io/instance=${deployed.name}, which leaves all pods, then vedette up with no other change`,
  ];
}

/** Sentinels whose master is no node any more would find no replica in sync with it to promote. */
function findScaleDownBlocker({ redis: { nodes } }: Topology, desired: Topology): [string, string] | null {
  if (desired.redis.nodes.length >= nodes.length) return null;
  return [
    "it is down, and its master may be one of the nodes that would leave",
    `vedette up with redis.replicas: ${nodes.length - 1} first, then with fewer`,
  ];
}

/** Has the pods end that the topology no longer has, and waits for that. */
export async function removeSurplusPods(
  { name, kubernetes, redis }: Topology,
  podCount: number,
): Promise<void> {
  const [kubectl, action] = [new Kubectl(kubernetes), `ending the pods that ${name} no longer has`];
  const set = getKubernetesObjectName(name, "redis");
  await kubectl.run(action, ["scale", `--replicas=${redis.nodes.length}`, `statefulset/${set}`]);
  const surplusPods = Array.from({ length: podCount }, (_, index) => `${set}-${index}`).slice(
    redis.nodes.length,
  );
  // `kubectl wait --for=delete` of 1.20 fails for one that is gone already.
  await kubectl.run(action, ["delete", "pod", "--ignore-not-found", "--timeout=5m", ...surplusPods]);
}

export interface DeployedImages {
  /** With which pods are made. */
  now: string;
  /** Before the last upgrade; null without one. */
  previous: string | null;
  /** How many data nodes there are to be. */
  podCount: number;
  /** There are pods, and all are ready and have `now`. */
  isWhole: boolean;
}

/** On the StatefulSet, and no note: the steward's pod has the nodes' image, and does not start with a wrong one. */
const PREVIOUS_IMAGE_ANNOTATION = "vedette.io/ran-before";

/** Of the data nodes; null where there are none. @throws where a release of Helm has them */
export async function getDeployedImages(topology: Topology): Promise<DeployedImages | null> {
  const operation = new KubectlOperation(topology, `bringing cluster ${topology.name} up`);
  const set = await getNonHelmStatefulSet(operation, `change it there: helm upgrade ${topology.name} CHART`);
  if (set === null) return null;
  const { done, desired } = computeRolloutStatus([set]);
  return {
    now: set.spec?.template.spec?.containers[0]?.image ?? "",
    previous: set.metadata?.annotations?.[PREVIOUS_IMAGE_ANNOTATION] ?? null,
    podCount: desired,
    isWhole: done && desired > 0,
  };
}

export async function recordRollbackImage({ name, kubernetes }: Topology, image: string): Promise<void> {
  const set = `statefulset/${getKubernetesObjectName(name, "redis")}`;
  const args = ["annotate", "--overwrite", set, `${PREVIOUS_IMAGE_ANNOTATION}=${image}`];
  await new Kubectl(kubernetes).run(`noting what ${name} runs`, args);
}
