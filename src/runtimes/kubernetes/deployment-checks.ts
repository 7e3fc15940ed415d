import { isDeepStrictEqual } from "node:util";
import type { StatefulSet, StatefulSetList } from "kubernetes-types/apps/v1.d.ts";
import { isSameFeatureRelease } from "../../cluster/versions/default-image-policy.ts";
import { createRefusalError, VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, setting, shell, vedette, type Advice } from "../../base/remedy.ts";
import { isLaterBuild, VERSION } from "../../base/version.ts";
import { STATE_FORMAT_VERSION } from "../../state/state-format.ts";
import { formatLabelSelector, type KubernetesObject } from "../../render/kubernetes/object-helpers.ts";
import { POD_STATE_DIR, TOPOLOGY_FILE } from "../../render/kubernetes/pod-paths.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import { parseTopology } from "../../config/load-topology.ts";
import type { Topology } from "../../config/topology.ts";
import { checkEngineUnchanged } from "../../config/settings/server-engine.ts";
import { Kubectl, KubectlOperation } from "./kubectl.ts";
import { computeRolloutStatus } from "./rollout.ts";
import { parseWithDeployedDefaults } from "../../config/changed-defaults.ts";

/**
 * Returns the StatefulSet of the data nodes, or null if there is none. Throws if a Helm release manages the
 * cluster, because Helm and Vedette would undo each other's changes.
 *
 * @param getNextStep returns the next step to suggest in that error, given the name of the release
 */
export async function getNonHelmStatefulSet(
  operation: KubectlOperation,
  getNextStep: (release: string) => Advice,
): Promise<StatefulSet | null> {
  const name = getKubernetesObjectName(operation.topology.name, "redis");
  const set = (await operation.find("statefulset", name)) as StatefulSet | null;
  if (set?.metadata?.labels?.["app.kubernetes.io/managed-by"] !== "Helm") return set;
  // Argo CD renders the chart without creating a release, so the annotation can be missing.
  const release = set.metadata.annotations?.["meta.helm.sh/release-name"] ?? operation.topology.name;
  throw new VedetteError(`${operation.action}: the cluster is managed by a Helm release`, {
    next: getNextStep(release),
  });
}

/**
 * Returns false if the deployed data nodes use ephemeral storage, whatever the configuration file says now.
 * Without their StatefulSet, returns the configured setting.
 */
export async function hasPersistentVolumes(topology: Topology): Promise<boolean> {
  const operation = new KubectlOperation(topology, `checking the storage of ${topology.name}`);
  const name = getKubernetesObjectName(topology.name, "redis");
  const set = (await operation.find("statefulset", name)) as StatefulSet | null;
  return set === null ? topology.kubernetes.persistence : set.spec?.volumeClaimTemplates?.[0] !== undefined;
}

type ObjectField = readonly [kind: string, nameSuffix: string, jsonPath: string];

const DEPLOYED_CONFIG: ObjectField = ["configmap", "topology", `.data.${TOPOLOGY_FILE.replace(".", "\\.")}`];
/** The chart always sets this annotation. An operator removes it to skip the check. */
const RECORDED_IMAGE: ObjectField = [
  "configmap",
  "topology",
  ".metadata.annotations.vedette\\.io/server-image",
];
const DEFAULTS_VERSION_FIELD: ObjectField = [
  "configmap",
  "topology",
  ".metadata.annotations.vedette\\.io/defaults",
];
const STATE_FORMAT_FIELD: ObjectField = [
  "configmap",
  "topology",
  ".metadata.annotations.vedette\\.io/state-format",
];
const CHART_VERSION_FIELD: ObjectField = [
  "configmap",
  "topology",
  ".metadata.annotations.vedette\\.io/chart-version",
];
const FIRST_POD_IMAGE: ObjectField = ["pod", "redis-0", '.spec.containers[?(@.name=="redis")].image'];

/** Returns "" if the object or its field does not exist. */
function readField(kubectl: Kubectl, name: string, [kind, suffix, path]: ObjectField): Promise<string> {
  const object = getKubernetesObjectName(name, suffix);
  const args = ["get", kind, object, "--ignore-not-found", "-o", `jsonpath={${path}}`];
  return kubectl.run(`reading the deployed configuration of ${name}`, args);
}

/** Returns the configuration file that a cluster's pods use, or "" if none is deployed. */
export function readDeployedConfig(kubectl: Kubectl, name: string): Promise<string> {
  return readField(kubectl, name, DEPLOYED_CONFIG);
}

/** Returns the `DEFAULTS_VERSION` with which an existing cluster was deployed. */
export async function readDeployedDefaultsVersion({ kubernetes, name }: Topology): Promise<number> {
  return Number((await readField(new Kubectl(kubernetes), name, DEFAULTS_VERSION_FIELD)) || 1);
}

/** Returns a warning if a later version of Vedette has deployed the cluster, or else null. */
export async function describeDowngrade({ kubernetes, name }: Topology): Promise<string | null> {
  const deployed = await readField(new Kubectl(kubernetes), name, CHART_VERSION_FIELD);
  return isLaterBuild(deployed, VERSION) ? `this downgrades the chart from ${deployed} to ${VERSION}` : null;
}

/** Throws if the cluster's state has a later format than this version's. chart/templates/_upgrade.tpl has the same rule. */
async function assertDeployedFormatSupported({ kubernetes, name }: Topology): Promise<void> {
  const format = Number(await readField(new Kubectl(kubernetes), name, STATE_FORMAT_FIELD));
  if (!(format > STATE_FORMAT_VERSION)) return;
  const correction = shell`kubectl annotate configmap ${getKubernetesObjectName(name, "topology")} vedette.io/state-format-`;
  throw createRefusalError(
    `deploying cluster ${name}: this is a downgrade: the cluster has state format ${format}, and Vedette ${VERSION} reads formats up to ${STATE_FORMAT_VERSION}`,
    advise`install the Vedette that deployed the cluster, or a later one, because a migration cannot be undone; if its supervisor has never started, run ${correction} in the cluster's namespace instead`,
  );
}

/**
 * Returns the deployed configuration, or null if there is none.
 * @throws {VedetteError} if the cluster's state has a later format than this version's
 */
export async function readDeployedTopology(topology: Topology): Promise<Topology | null> {
  // This check comes first, because this version may also reject a later version's configuration.
  await assertDeployedFormatSupported(topology);
  const text = await readDeployedConfig(new Kubectl(topology.kubernetes), topology.name);
  if (text === "") return null;
  const version = await readDeployedDefaultsVersion(topology);
  return parseWithDeployedDefaults(text, version, (each) => parseDeployedConfig(topology, each));
}

/**
 * Checks that the deployed cluster can be changed to this topology.
 *
 * @param podCount the number of data nodes, or null if their StatefulSet does not exist
 * @throws if the change cannot be applied as a rolling update
 */
export async function assertRollingUpdatePossible(
  topology: Topology,
  podCount: number | null,
): Promise<void> {
  const [kubectl, action] = [new Kubectl(topology.kubernetes), `deploying cluster ${topology.name}`];
  const text = await readDeployedConfig(kubectl, topology.name);
  if (text === "") return;
  const deployed = parseDeployedConfig(topology, text);
  // Pods outlive a StatefulSet that was deleted to change its storage settings.
  const podImage = podCount === null ? await readField(kubectl, topology.name, FIRST_POD_IMAGE) : "";
  const isRunning = podImage !== "" || (podCount ?? 0) > 0;
  const hasOnlyVolumes = podCount === null && !isRunning && deployed.kubernetes.persistence;
  const orphanImage = hasOnlyVolumes ? await readField(kubectl, topology.name, RECORDED_IMAGE) : podImage;
  const refusal =
    findRollingUpdateBlocker(deployed, topology, isRunning) ??
    findOrphanImageBlocker(orphanImage, topology, hasOnlyVolumes);
  if (refusal === null) return;
  const [reason, next] = refusal;
  throw createRefusalError(`${action}: ${reason}`, next);
}

/** Refuses another release for pods or volumes without a StatefulSet, because the checks and the rollback of an upgrade need one. */
function findOrphanImageBlocker(
  image: string,
  { name, images }: Topology,
  isRecorded: boolean,
): [string, Advice] | null {
  if (image === "" || isSameFeatureRelease(image, images.redis)) return null;
  const next = advise`run ${vedette`up`} with ${setting("images.redis", image)} first`;
  const correction = shell`kubectl annotate configmap ${getKubernetesObjectName(name, "topology")} vedette.io/server-image-`;
  return [
    `its nodes use ${image}, and cannot change to ${images.redis} while their StatefulSet is missing`,
    isRecorded
      ? advise`${next}; if no volume has data from that image, run ${correction} in the cluster's namespace instead`
      : next,
  ];
}

/**
 * Parses the deployed configuration.
 * @throws {VedetteError} if it is invalid for this version of Vedette, because a change could then not be checked
 */
export function parseDeployedConfig({ name }: Topology, text: string): Topology {
  try {
    // The cluster must not choose which files of this workstation are read.
    return parseTopology(text, `${POD_STATE_DIR}/${TOPOLOGY_FILE}`, TOPOLOGY_FILE, "kubernetes", () => "")
      .topology;
  } catch (cause) {
    throw new VedetteError(
      `comparing cluster ${name} with its deployed configuration, which this version of Vedette rejects`,
      {
        cause,
        code: "REFUSED",
        next: advise`correct only those keys with ${shell`kubectl edit configmap ${getKubernetesObjectName(name, "topology")}`} in the cluster's namespace, then repeat the command`,
      },
    );
  }
}

/**
 * Returns the reason and the remediation if a change cannot be applied as a rolling update, or null if it
 * can. Pods with new access settings could not communicate with the others.
 */
export function findRollingUpdateBlocker(
  deployed: Topology,
  desired: Topology,
  isRunning: boolean,
): [string, Advice] | null {
  const refusal = checkEngineUnchanged(deployed.engine, desired.engine);
  if (refusal !== null) return [refusal.reason, refusal.next];
  const formatPorts = ({ redis, sentinel }: Topology) =>
    `${redis.nodes[0].port} and ${sentinel.nodes[0].port}`;
  if (formatPorts(deployed) !== formatPorts(desired))
    return [
      `the ports cannot be changed, because the nodes have stored each other's addresses with ports ${formatPorts(deployed)}`,
      "keep the current ports (each node has its own address, so they cannot conflict), or deploy a cluster in another namespace and use it to adopt this one",
    ];
  if (!isRunning) return findScaleDownBlocker(deployed, desired);
  const dataOutcome = deployed.kubernetes.persistence
    ? "no data is lost"
    : "all data is lost, because the storage is ephemeral";
  const next = advise`run ${vedette`down`}, then ${vedette`up`}; reads and writes stop for about a minute, and ${dataOutcome}`;
  const { tls, auth } = deployed.security;
  if ((tls === null) !== (desired.security.tls === null))
    return [`TLS cannot be ${tls === null ? "enabled" : "disabled"} while the cluster is running`, next];
  if (auth === desired.security.auth) return null;
  return [`security.auth (currently ${auth}) cannot be changed while the cluster is running`, next];
}

/**
 * Returns the objects with the volume claim templates of the deployed StatefulSets, which Kubernetes does
 * not allow to change.
 *
 * @throws {VedetteError} if the configuration asks for other volumes
 */
export async function keepDeployedStorage(
  operation: Pick<KubectlOperation, "topology" | "action" | "run">,
  rendered: readonly KubernetesObject[],
  report: (line: string) => void,
): Promise<KubernetesObject[]> {
  const { topology, action } = operation;
  const output = await operation.run([
    "get",
    "statefulsets",
    "-l",
    formatLabelSelector(topology),
    "-o",
    "json",
  ]);
  const deployed = (JSON.parse(output) as StatefulSetList).items;
  const objects = structuredClone([...rendered]);
  const desired = objects.filter(({ kind }) => kind === "StatefulSet") as StatefulSet[];
  const { storage, supervisorStorage } = topology.kubernetes;
  for (const [component, configured] of Object.entries({ redis: storage, supervisor: supervisorStorage })) {
    const name = getKubernetesObjectName(topology.name, component);
    const [kept, requests] = [
      getVolumeRequests(deployed, name)?.["storage"],
      getVolumeRequests(desired, name),
    ];
    if (configured !== null || kept === undefined || requests?.["storage"] === undefined) continue;
    if (parseQuantity(kept) < parseQuantity(requests["storage"]))
      report(
        `warning: ${name} keeps its volume size of ${kept}, but maxmemory now calls for ${requests["storage"]}; expand its volumes with ${formatAdvice(shell`kubectl edit pvc`)}`,
      );
    requests["storage"] = kept;
  }
  const change = findStorageChange(deployed, desired);
  if (change === null) return objects;
  throw createRefusalError(
    `${action}: ${change}, and Kubernetes does not allow this in a StatefulSet`,
    advise`revert the change. To grow an existing volume, edit its PersistentVolumeClaim (${shell`kubectl edit pvc`}). To apply the setting to future volumes, run ${shell`kubectl delete statefulset --cascade=orphan -l app.kubernetes.io/instance=${topology.name}`}, which keeps all pods running, then ${vedette`up`} with no other change`,
  );
}

function getVolumeRequests(sets: readonly StatefulSet[], name: string): Record<string, string> | undefined {
  const set = sets.find(({ metadata }) => metadata?.name === name);
  return set?.spec?.volumeClaimTemplates?.[0]?.spec?.resources?.requests;
}

/** Describes the first difference between the volumes of the deployed and the desired StatefulSets, if any. */
export function findStorageChange(
  deployed: readonly StatefulSet[],
  desired: readonly StatefulSet[],
): string | null {
  for (const { metadata, spec } of desired) {
    const current = deployed.find((each) => each.metadata?.name === metadata?.name);
    if (current === undefined) continue;
    const [from, to] = [describeVolumes(current.spec), describeVolumes(spec)];
    if (from.id !== to.id)
      return `the volumes of ${metadata?.name} would change from ${from.text} to ${to.text}`;
    const [before, after] = [current.spec, spec].map(
      (each) => each?.volumeClaimTemplates?.[0]?.metadata?.annotations ?? {},
    );
    if (!isDeepStrictEqual(before, after)) return `the volume annotations of ${metadata?.name} would change`;
  }
  return null;
}

/** Converts a quantity to bytes. Kubernetes normalizes quantities, for example 1.5Gi to 1536Mi. */
function parseQuantity(size: string): number {
  const [, amount = "", prefix = "", binary] = /^([\d.]+)([kKMGT]?)(i)?$/.exec(size) ?? [];
  const bytes =
    Number(amount) * (binary ? 1024 : 1000) ** ["", "K", "M", "G", "T"].indexOf(prefix.toUpperCase());
  return Math.round(bytes);
}

function describeVolumes(spec: StatefulSet["spec"]): { id: string; text: string } {
  const claim = spec?.volumeClaimTemplates?.[0]?.spec;
  if (claim === undefined) return { id: "", text: "ephemeral storage" };
  const size = claim.resources?.requests?.["storage"] ?? "";
  const storageClass = claim.storageClassName ?? "the default StorageClass";
  return { id: `${parseQuantity(size)} ${storageClass}`, text: `${size} on ${storageClass}` };
}

/**
 * Refuses to remove nodes from a stopped cluster. If the master were among them, the Sentinels would find no
 * synchronized replica to promote.
 */
function findScaleDownBlocker(
  { redis: { nodes }, kubernetes }: Topology,
  desired: Topology,
): [string, Advice] | null {
  if (!kubernetes.persistence || desired.redis.nodes.length >= nodes.length) return null;
  return [
    "cannot remove nodes while the cluster is down, because one of them may be the master",
    advise`run ${vedette`up`} with ${setting("redis.replicas", nodes.length - 1)} first, then reduce the number of replicas`,
  ];
}

export interface DeployedImages {
  /** The image that new pods are created with. */
  current: string;
  /** The image before the last upgrade, or null if there was no upgrade. */
  previous: string | null;
  /** The desired number of data nodes. */
  podCount: number;
  /** True if there are pods and all of them are ready with the current image. */
  isRolledOut: boolean;
}

/**
 * The annotation with the previous image. It is on the StatefulSet rather than in a state record, because the
 * supervisor's pod needs the nodes' image and does not start with a broken one.
 */
const PREVIOUS_IMAGE_ANNOTATION = "vedette.io/previous-image";

/**
 * Returns the current and previous image of the data nodes, or null if they are not deployed.
 *
 * @throws if a Helm release manages the cluster
 */
export async function getDeployedImages(topology: Topology): Promise<DeployedImages | null> {
  const operation = new KubectlOperation(topology, `deploying cluster ${topology.name}`);
  const set = await getNonHelmStatefulSet(
    operation,
    (release) =>
      advise`apply changes with ${shell`helm upgrade ${release} CHART`}; to start a stopped node, run ${vedette`start NODE`}`,
  );
  if (set === null) return null;
  const { done, desired } = computeRolloutStatus([set]);
  return {
    current: set.spec?.template.spec?.containers[0]?.image ?? "",
    previous: set.metadata?.annotations?.[PREVIOUS_IMAGE_ANNOTATION] ?? null,
    podCount: desired,
    isRolledOut: done && desired > 0,
  };
}

/** Records the image to roll back to as an annotation on the data nodes' StatefulSet. */
export async function recordRollbackImage({ name, kubernetes }: Topology, image: string): Promise<void> {
  const set = `statefulset/${getKubernetesObjectName(name, "redis")}`;
  const args = ["annotate", "--overwrite", set, `${PREVIOUS_IMAGE_ANNOTATION}=${image}`];
  await new Kubectl(kubernetes).run(`recording the rollback image of ${name}`, args);
}
