import { createHash } from "node:crypto";
import { readFileSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { buffer } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { pack } from "tar-stream";
import { pollUntil, systemClock, type Clock } from "../../base/clock.ts";
import { VedetteError } from "../../base/errors.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import { PROMETHEUS_OPERATOR_RESOURCES } from "../../render/kubernetes/kubernetes-monitoring.ts";
import {
  buildKubernetesObjects,
  BUNDLE_CONFIG_MAP_COUNT,
  type VedetteBundle,
} from "../../render/kubernetes/kubernetes-objects.ts";
import {
  formatManifest,
  formatLabelSelector,
  type KubernetesObject,
} from "../../render/kubernetes/object-helpers.ts";
import { BOOTSTRAP_DEADLINE_FILE } from "../../render/kubernetes/pod-paths.ts";
import { STATE_CONFIG_MAP_SUFFIX, SUPERVISOR_COMPONENT } from "../../render/kubernetes/supervisor-objects.ts";
import { readStandaloneScript, resolvePackageFile } from "../host/package-files.ts";
import { getNonHelmStatefulSet } from "./deployment-checks.ts";
import { KUBECTL_APPLY_ARGS, diffKubernetesObjects, formatObjectRef, KubectlOperation } from "./kubectl.ts";
import { ensureTlsSecret, ensureUsersSecret } from "./kubernetes-secrets.ts";
import { computeRolloutStatus, type RolloutStatus } from "./rollout.ts";

/**
 * Deploys a cluster on Kubernetes from outside by applying the objects that the topology describes.
 * Kubernetes then replaces the pods one at a time, each after the previous one has rejoined, and a master
 * switches over before it stops.
 */

async function renderObjects(
  topology: Topology,
  pdbApiVersion: string,
  extraFiles: Record<string, string> = {},
): Promise<KubernetesObject[]> {
  const bundle = await packVedetteBundle(topology.kubernetes.vedetteImage !== null);
  return buildKubernetesObjects(topology, readConfigText(topology), bundle, pdbApiVersion, extraFiles);
}

/** Renders the objects with the API versions that the target Kubernetes cluster supports. */
async function renderSupportedObjects(
  operation: KubectlOperation,
  extraFiles?: Record<string, string>,
): Promise<KubernetesObject[]> {
  const versions = (await operation.run(["api-versions"])).split("\n");
  const objects = await renderObjects(
    operation.topology,
    versions.includes(PDB_API_VERSION) ? PDB_API_VERSION : LEGACY_PDB_API_VERSION,
    extraFiles,
  );
  return objects.filter(
    ({ apiVersion }) => !(apiVersion in PROMETHEUS_OPERATOR_RESOURCES) || versions.includes(apiVersion),
  );
}

/** The API version of PodDisruptionBudget since Kubernetes 1.21. */
const PDB_API_VERSION = "policy/v1";
const LEGACY_PDB_API_VERSION = "policy/v1beta1";

/**
 * Renders the manifest of all objects except the password Secret, for users who apply it themselves.
 *
 * @param bundleOnly render only the ConfigMaps with the Vedette bundle, which are too large for a Helm
 *   release
 * @param minor the minor version of the target Kubernetes cluster, such as 20 for 1.20
 */
export async function renderClusterManifest(
  topology: Topology,
  bundleOnly: boolean,
  minor = Infinity,
): Promise<string> {
  const objects = await renderObjects(topology, minor < 21 ? LEGACY_PDB_API_VERSION : PDB_API_VERSION);
  return formatManifest(bundleOnly ? objects.filter((each) => "binaryData" in each) : objects);
}

/** The components in shutdown order. */
const SHUTDOWN_ORDER = ["role-labeler", "supervisor", "sentinel", "redis"] as const;

/** The kinds of objects that create pods. */
const WORKLOAD_KINDS = "statefulsets,deployments";

/**
 * Applies the cluster's objects, waits for the rollout, and deletes obsolete objects. Validate the change
 * with `getDeployedImages` and `assertRollingUpdatePossible` first.
 *
 * @param report receives progress messages
 * @param onSupervisorReady runs once the supervisor's pod is ready, and does what the other pods need to
 *   become ready
 */
export async function deployToKubernetes(
  topology: Topology,
  report: (line: string) => void,
  onSupervisorReady: () => Promise<void>,
): Promise<void> {
  const operation = new KubectlOperation(topology, `deploying cluster ${topology.name}`);
  const objects = await renderSupportedObjects(operation, await buildBootstrapFiles(operation));
  await ensureUsersSecret(operation);
  await ensureTlsSecret(operation, objects);
  report(`applying ${objects.length} Kubernetes objects`);
  await operation.apply(objects);
  report("waiting for the pods: new pods start in parallel, and changed pods are replaced one at a time");
  const supervisorStatusArgs = [
    "rollout",
    "status",
    `statefulset/${getKubernetesObjectName(topology.name, SUPERVISOR_COMPONENT)}`,
  ];
  await Promise.all([
    waitForPodRollout(operation, report),
    operation
      .run([...supervisorStatusArgs, `--timeout=${ROLLOUT_STALL_TIMEOUT_MS}ms`])
      .then(onSupervisorReady),
  ]);
  const obsolete = await findObsoleteObjects(operation, objects);
  if (obsolete.length > 0) await operation.run(["delete", ...obsolete]);
}

/**
 * Returns the bootstrap file if the cluster has no data volumes yet. There is then no data, so the first
 * master need not wait for all other nodes to confirm that. One of them might never be scheduled.
 */
async function buildBootstrapFiles(operation: KubectlOperation): Promise<Record<string, string>> {
  if ((await operation.listNames("persistentvolumeclaims", "redis")).length > 0) return {};
  return { [BOOTSTRAP_DEADLINE_FILE]: `${Math.ceil((Date.now() + BOOTSTRAP_PERIOD_MS) / 1000)}\n` };
}

/**
 * The bootstrap period, in ms, which allows for scheduling pods and pulling images. A master that has
 * accepted writes has replicas long before its volume could be deleted.
 */
const BOOTSTRAP_PERIOD_MS = 5 * 60_000;

/**
 * Returns the deployed objects that the topology no longer includes: Services of removed nodes (their volumes
 * are kept), a network policy, and Prometheus resources.
 */
async function findObsoleteObjects(
  operation: KubectlOperation,
  objects: readonly KubernetesObject[],
): Promise<string[]> {
  const kinds = ["service", "configmap", "networkpolicy", ...(await listPrometheusKinds(operation))].join();
  const deployed = await operation.listNames(kinds);
  const desired = new Set(objects.map(formatObjectRef));
  desired.add(`configmap/${getKubernetesObjectName(operation.topology.name, STATE_CONFIG_MAP_SUFFIX)}`);
  // Strip the API group from names such as `podmonitor.monitoring.coreos.com/NAME`.
  return deployed.filter((name) => !desired.has(name.replace(/\..*\//, "/")));
}

/** Returns the object kinds of the Prometheus Operator, or none if it is not installed. */
async function listPrometheusKinds(operation: KubectlOperation): Promise<string[]> {
  const versions = await operation.run(["api-versions"]);
  return versions.split("\n").flatMap((version) => PROMETHEUS_OPERATOR_RESOURCES[version] ?? []);
}

/** A rollout that makes no progress for this long (ms) is considered stuck. */
const ROLLOUT_STALL_TIMEOUT_MS = 5 * 60_000;

/**
 * Waits until all pods are up to date and ready, and reports what delays them.
 *
 * @throws {VedetteError} if the number of ready pods does not change for `ROLLOUT_STALL_TIMEOUT_MS`
 */
export async function waitForPodRollout(
  operation: Pick<KubectlOperation, "topology" | "action" | "run">,
  report: (line: string) => void,
  clock: Clock = systemClock,
): Promise<void> {
  const { topology, action } = operation;
  const reported = new Set<string>();
  let rollout: RolloutStatus = { done: false, ready: 0, desired: 0, problems: [], outdated: [] };
  const checkRollout = async () => {
    const output = await operation.run([
      "get",
      `${WORKLOAD_KINDS},pods`,
      "-l",
      formatLabelSelector(topology),
      "-o",
      "json",
    ]);
    rollout = computeRolloutStatus(
      (JSON.parse(output) as { items: Parameters<typeof computeRolloutStatus>[0] }).items,
    );
    for (const problem of rollout.problems) if (!reported.has(problem)) report(problem);
    for (const problem of rollout.problems) reported.add(problem);
    if (rollout.outdated.length > 0)
      await operation.run(["delete", "pod", "--ignore-not-found", "--wait=false", ...rollout.outdated]);
    return rollout.done;
  };
  const progress = async () => rollout.ready;
  const pollOptions = { timeoutMs: ROLLOUT_STALL_TIMEOUT_MS, intervalMs: 1_000, clock, progress };
  if ((await pollUntil(checkRollout, pollOptions)) !== null) return;
  const { ready, desired, problems } = rollout;
  throw new VedetteError(
    `${action}: ${ready} of ${desired} pods are ready; ${problems[0] ?? "Kubernetes reports no reason for the others"}`,
    {
      next: `run \`kubectl describe pods -l ${formatLabelSelector(topology)}\`; the pods start automatically once the problem is fixed`,
    },
  );
}

/**
 * Replaces the pod of one node, or of all nodes if `node` is null. Each pod is replaced after the previous
 * one has rejoined. Returns the nodes in that order.
 */
export async function replacePods(
  topology: Topology,
  node: NodeId | null,
  report: (line: string) => void,
): Promise<NodeId[]> {
  const operation = new KubectlOperation(topology, `restarting ${topology.name}`);
  if (node !== null) {
    report(`replacing the pod of ${node}`);
    await operation.run([
      "delete",
      "pod",
      "--ignore-not-found",
      getKubernetesObjectName(topology.name, node),
    ]);
    await waitForPodRollout(operation, report);
    return [node];
  }
  const kinds = ["sentinel", "redis"] as const;
  for (const kind of kinds) {
    report(`replacing the ${kind} pods`);
    await operation.run([
      "rollout",
      "restart",
      `statefulset/${getKubernetesObjectName(topology.name, kind)}`,
    ]);
    await waitForPodRollout(operation, report);
  }
  // A StatefulSet updates its pods in reverse order.
  return kinds.flatMap((kind) => topology[kind].nodes.map(({ id }) => id).toReversed());
}

/** Returns the changes that `deployToKubernetes` would make, one line per object. */
export async function previewDeployChanges(topology: Topology): Promise<string[]> {
  const operation = new KubectlOperation(
    topology,
    `comparing the configuration of ${topology.name} with the deployed cluster`,
  );
  const objects = await renderSupportedObjects(operation);
  const [current, planned, obsolete] = await Promise.all([
    operation.run(["get", "--ignore-not-found", "-o", "json", "-f", "-"], formatManifest(objects)),
    operation.run([...KUBECTL_APPLY_ARGS, "--dry-run=server", "-o", "json"], formatManifest(objects)),
    findObsoleteObjects(operation, objects),
  ]);
  return [...diffKubernetesObjects(current, planned), ...obsolete.map((name) => `${name} deleted`)];
}

/** Stops all pods of a cluster. Their volumes are kept. */
export async function scaleClusterToZero(topology: Topology): Promise<void> {
  const action = `stopping cluster ${topology.name}`;
  const operation = new KubectlOperation(topology, action);
  const next = `run \`helm uninstall ${topology.name}\`, which deletes the pods but keeps the volumes and passwords for the next \`helm install\``;
  await getNonHelmStatefulSet(operation, next);
  const sets = await operation.listNames(WORKLOAD_KINDS);
  if (sets.length === 0)
    throw new VedetteError(`${action}: no cluster with that name exists in this namespace`, {
      next: "find its namespace with `kubectl get statefulsets --all-namespaces -l app.kubernetes.io/name=vedette`",
    });
  // Stop the supervisor first, because it would treat each exit as a crash. Stop the data nodes last and
  // together, so that no failover is needed.
  for (const kind of SHUTDOWN_ORDER) {
    const set = sets.find((name) => name.endsWith(`/${getKubernetesObjectName(topology.name, kind)}`));
    if (set === undefined) continue;
    await operation.run(["scale", "--replicas=0", set]);
    const arePodsGone = async () => (await operation.listNames("pods", kind)).length === 0;
    if ((await pollUntil(arePodsGone, { timeoutMs: SCALE_DOWN_TIMEOUT_MS, intervalMs: 500 })) === null)
      throw new VedetteError(
        `${action}: some pods are still running after ${SCALE_DOWN_TIMEOUT_MS / 60_000} minutes`,
        {
          next: `run \`kubectl get pods -l ${formatLabelSelector(topology)}\` to see which ones`,
        },
      );
  }
}

/** The shutdown timeout is long because a node without AOF first saves all of its data. */
const SCALE_DOWN_TIMEOUT_MS = 20 * 60_000;

/** Deletes all objects of a cluster, including the volumes with its data. Returns the deleted objects. */
export async function deleteClusterObjects(topology: Topology): Promise<{ kind: string; name: string }[]> {
  const operation = new KubectlOperation(topology, `deleting cluster ${topology.name}`);
  const next =
    "run `helm uninstall` first, then `vedette clean` to delete the remaining objects, such as volumes";
  await getNonHelmStatefulSet(operation, next);
  const managedKinds =
    "statefulset,deployment,poddisruptionbudget,networkpolicy,service,configmap,lease,secret,rolebinding,role,serviceaccount,persistentvolumeclaim";
  const kinds = [managedKinds, ...(await listPrometheusKinds(operation))].join();
  const output = await operation.run([
    "delete",
    kinds,
    "--wait",
    "-o",
    "name",
    "-l",
    formatLabelSelector(topology),
  ]);
  // kubectl prints lines such as `statefulset.apps/NAME`, or "No resources found".
  return [...output.matchAll(/^(\w+)\S*\/(\S+)$/gm)].map(([, kind = "", name = ""]) => ({ kind, name }));
}

function readConfigText({ file, name }: Topology): string {
  if (file === null) return `name: ${name}\nruntime: kubernetes\n`;
  const text = readFileSync(file, "utf8");
  if (/^\s*include:/m.test(text))
    throw new VedetteError(
      `sending ${file} to Kubernetes: it uses \`include\`, but the included files are not available in pods`,
      {
        next: "copy the directives from the included files into this file",
      },
    );
  return text;
}

/** Pods need neither the library entry points nor source maps. */
const EXCLUDED_FILE_PATTERN = /^(?:index\.c?js|library-.*|types)$|\.map$/;

/**
 * Packs this Vedette installation into a bundle for the pods. The same files always produce the same archive.
 *
 * @param isInImage true if an image already contains Vedette, in which case the bundle has no parts
 */
async function packVedetteBundle(isInImage: boolean): Promise<VedetteBundle> {
  const root = dirname(resolvePackageFile("package.json"));
  const files = ["dist", "assets", "assets/lib"].flatMap((dir) =>
    readdirSync(join(root, dir), { withFileTypes: true })
      .flatMap((entry) => (entry.isDirectory() ? [] : [entry.name]))
      .filter((name) => !EXCLUDED_FILE_PATTERN.test(name))
      .sort()
      .map((name) => join(dir, name)),
  );
  const archive = pack();
  const packed = buffer(archive);
  for (const name of ["package.json", ...files])
    archive.entry({ name, mode: 0o644, mtime: new Date(0) }, readFileSync(join(root, name)));
  archive.finalize();
  const bytes = gzipSync(await packed, { level: 9 });
  const partBytes = Math.ceil(bytes.length / BUNDLE_CONFIG_MAP_COUNT);
  const parts = Array.from({ length: isInImage ? 0 : BUNDLE_CONFIG_MAP_COUNT }, (_, part) =>
    bytes.subarray(part * partBytes, (part + 1) * partBytes).toString("base64"),
  );
  return {
    parts,
    id: createHash("sha256").update(bytes).digest("hex").slice(0, 16),
    scripts: ["node-start.sh", "node-runner.sh"].map((name) => readStandaloneScript(name)),
  };
}
