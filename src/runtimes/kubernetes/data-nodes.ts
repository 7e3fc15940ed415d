import type { StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import { orNull, untouched, VedetteError } from "../../errors.ts";
import { POD_STATE, TOPOLOGY_FILE } from "../../render/kubernetes/places.ts";
import { objectName } from "../../topology/kubernetes.ts";
import { parseTopology } from "../../topology/load.ts";
import type { Topology } from "../../topology/model.ts";
import { Kubectl, Errand } from "./kubectl.ts";
import { rolloutOf } from "./rollout.ts";

/**
 * The data nodes as Kubernetes has them; null where it has none.
 *
 * @param next what to do instead where a release of Helm has the cluster: two who make its objects would undo each other's work
 */
export async function dataNodesUnlessHelms(errand: Errand, next: string): Promise<StatefulSet | null> {
  const name = objectName(errand.topology.name, "redis");
  const set = (await errand.find("statefulset", name)) as StatefulSet | null;
  if (set?.metadata?.labels?.["app.kubernetes.io/managed-by"] !== "Helm") return set;
  throw new VedetteError(`${errand.doing}: it belongs to a release of Helm`, { next });
}

/** The topology file that the pods of a cluster have; empty where Kubernetes has none. */
export function fileThere(kubectl: Kubectl, name: string): Promise<string> {
  const path = `jsonpath={.data.${TOPOLOGY_FILE.replace(".", "\\.")}}`;
  const asked = ["get", "configmap", objectName(name, "topology"), "--ignore-not-found", "-o", path];
  return kubectl.run(`reading how ${name} is made`, asked);
}

/**
 * @param pods how many data nodes there are; null without their StatefulSet
 * @throws for a change that pods cannot take one by one
 */
export async function assertMayChange(topology: Topology, pods: number | null): Promise<void> {
  const [kubectl, doing] = [new Kubectl(topology.kubernetes), `bringing cluster ${topology.name} up`];
  const text = await fileThere(kubectl, topology.name);
  const there = text === "" ? null : readIfSound(text);
  if (there === null) return;
  // Pods outlive a StatefulSet that was deleted for other disks.
  const first = ["get", "pod", objectName(topology.name, "redis-0"), "--ignore-not-found", "-o", "name"];
  const runs = pods === null ? (await kubectl.run(doing, first)) !== "" : pods > 0;
  const refusal =
    (pods === null ? null : whyNotOtherDisks(there, topology)) ?? whyNotOneByOne(there, topology, runs);
  if (refusal === null) return;
  const [why, next] = refusal;
  throw untouched(`${doing}: ${why}`, next);
}

/** One of another Vedette's that this one refuses must not keep a sound one away. */
function readIfSound(text: string): Topology | null {
  const file = `${POD_STATE}/${TOPOLOGY_FILE}`;
  return orNull(() => parseTopology(text, file, TOPOLOGY_FILE, "kubernetes").topology);
}

/** With what to do instead. Pods that have taken another way in would not hear the others. */
export function whyNotOneByOne(there: Topology, wanted: Topology, runs: boolean): [string, string] | null {
  const portsOf = ({ redis, sentinel }: Topology) => `${redis.nodes[0].port} and ${sentinel.nodes[0].port}`;
  if (portsOf(there) !== portsOf(wanted))
    return [
      `its nodes remember one another at the ports ${portsOf(there)}`,
      "leave them: each node has an address of its own. Or have a cluster in another namespace adopt this one",
    ];
  if (!runs) return whyNotFewer(there, wanted);
  const next = "vedette down, then vedette up: nobody reads or writes for about a minute, and all data stays";
  const { tls, auth } = there.security;
  if ((tls === null) !== (wanted.security.tls === null))
    return [`it runs ${tls === null ? "without" : "with"} TLS, and cannot change that as it runs`, next];
  if (auth === wanted.security.auth) return null;
  return [`it runs with security.auth: ${auth}, and cannot change that as it runs`, next];
}

const DISKS = ["storage", "storageClass", "stewardStorage"] as const;

export function whyNotOtherDisks(there: Topology, wanted: Topology): [string, string] | null {
  const disk = DISKS.find((key) => there.kubernetes[key] !== wanted.kubernetes[key]);
  if (disk === undefined) return null;
  return [
    `its disks were made with kubernetes.${disk}: ${there.kubernetes[disk] ?? "none"}, and Kubernetes changes that of no StatefulSet`,
    `put it back; a disk grows by its PersistentVolumeClaim (kubectl edit pvc). For those to come: kubectl delete statefulset --cascade=orphan -l app.kubernetes.io/instance=${there.name}, which leaves all pods, then vedette up with no other change`,
  ];
}

/** Sentinels whose master is no node any more would find no replica in sync with it to promote. */
function whyNotFewer({ redis: { nodes } }: Topology, wanted: Topology): [string, string] | null {
  if (wanted.redis.nodes.length >= nodes.length) return null;
  return [
    "it is down, and its master may be one of the nodes that would leave",
    `vedette up with redis.replicas: ${nodes.length - 1} first, then with fewer`,
  ];
}

/** Has the pods end that the topology no longer has, and waits for that. */
export async function dropPods({ name, kubernetes, redis }: Topology, pods: number): Promise<void> {
  const [kubectl, doing] = [new Kubectl(kubernetes), `ending the pods that ${name} no longer has`];
  const set = objectName(name, "redis");
  await kubectl.run(doing, ["scale", `--replicas=${redis.nodes.length}`, `statefulset/${set}`]);
  const leaving = Array.from({ length: pods }, (_, at) => `${set}-${at}`).slice(redis.nodes.length);
  // `kubectl wait --for=delete` of 1.20 fails for one that is gone already.
  await kubectl.run(doing, ["delete", "pod", "--ignore-not-found", "--timeout=5m", ...leaving]);
}

export interface Images {
  /** With which pods are made. */
  now: string;
  /** Before the last upgrade; null without one. */
  before: string | null;
  /** How many data nodes there are to be. */
  pods: number;
  /** There are pods, and all are ready and have `now`. */
  isWhole: boolean;
}

/** On the StatefulSet, and no note: the steward's pod has the nodes' image, and does not start with a wrong one. */
const RAN_BEFORE = "vedette.io/ran-before";

/** Of the data nodes; null where there are none. @throws where a release of Helm has them */
export async function imagesOf(topology: Topology): Promise<Images | null> {
  const errand = new Errand(topology, `bringing cluster ${topology.name} up`);
  const set = await dataNodesUnlessHelms(errand, `change it there: helm upgrade ${topology.name} CHART`);
  if (set === null) return null;
  const { done, wanted } = rolloutOf([set]);
  return {
    now: set.spec?.template.spec?.containers[0]?.image ?? "",
    before: set.metadata?.annotations?.[RAN_BEFORE] ?? null,
    pods: wanted,
    isWhole: done && wanted > 0,
  };
}

export async function noteWayBack({ name, kubernetes }: Topology, image: string): Promise<void> {
  const set = `statefulset/${objectName(name, "redis")}`;
  const noted = ["annotate", "--overwrite", set, `${RAN_BEFORE}=${image}`];
  await new Kubectl(kubernetes).run(`noting what ${name} runs`, noted);
}
