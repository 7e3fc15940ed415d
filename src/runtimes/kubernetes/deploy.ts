import { readFileSync } from "node:fs";
import { PROMETHEUS_OPERATOR_API } from "../../render/kubernetes/monitoring.ts";
import { buildKubernetesObjects } from "../../render/kubernetes/manifest.ts";
import {
  formatManifest,
  formatLabelSelector,
  type KubernetesObject,
} from "../../render/kubernetes/objects.ts";
import { BOOTSTRAP_FILE } from "../../render/kubernetes/places.ts";
import { STATE_CONFIG_MAP_SUFFIX, SUPERVISOR_COMPONENT } from "../../render/kubernetes/steward.ts";
import { KUBECTL_APPLY_ARGS, diffKubernetesObjects, formatObjectRef, KubectlOperation } from "./kubectl.ts";
import { packBundle } from "./program.ts";
import { ensureTlsSecret, ensureUsersSecret } from "./secrets.ts";
import { computeRolloutStatus, type RolloutStatus } from "./rollout.ts";
import { pollUntil } from "../../clock.ts";
import { getKubernetesObjectName } from "../../topology/kubernetes.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import { VedetteError } from "../../errors.ts";
import { getNonHelmStatefulSet } from "./data-nodes.ts";

/**
 * Deploying a cluster on Kubernetes from outside: its objects are brought to what the topology says. Kubernetes does the rest: it
 * replaces pods one by one, each when the one before takes part again, and has a master hand over first.
 */

async function renderObjects(
  topology: Topology,
  pdbApiVersion: string,
  extraFiles: Record<string, string> = {},
): Promise<KubernetesObject[]> {
  const bundle = await packBundle(topology.kubernetes.vedetteImage !== null);
  return buildKubernetesObjects(topology, readConfigText(topology), bundle, pdbApiVersion, extraFiles);
}

/** With the versions of objects that this Kubernetes has. */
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
    ({ apiVersion }) => apiVersion !== PROMETHEUS_OPERATOR_API || versions.includes(PROMETHEUS_OPERATOR_API),
  );
}

/** Since Kubernetes 1.21. */
const PDB_API_VERSION = "policy/v1";
const LEGACY_PDB_API_VERSION = "policy/v1beta1";

/**
 * All objects but the Secret with the passwords, for those who hand them to Kubernetes themselves.
 *
 * @param onlyProgram those with Vedette's program, which a release of Helm has no room for
 * @param minor of the Kubernetes that they are for: 20 of 1.20
 */
export async function renderClusterManifest(
  topology: Topology,
  bundleOnly: boolean,
  minor = Infinity,
): Promise<string> {
  const objects = await renderObjects(topology, minor < 21 ? LEGACY_PDB_API_VERSION : PDB_API_VERSION);
  return formatManifest(bundleOnly ? objects.filter((each) => "binaryData" in each) : objects);
}

/** In the order in which they end. */
const SHUTDOWN_ORDER = ["guide", "steward", "sentinel", "redis"] as const;

/** The kinds of objects that create pods. */
const WORKLOAD_KINDS = "statefulsets,deployments";

/**
 * For a change that `imagesOf` and `assertMayChange` have let through.
 *
 * @param report told what is under way
 * @param meanwhile what has to be done for all pods to get ready, once the steward's is
 */
export async function deployToKubernetes(
  topology: Topology,
  report: (line: string) => void,
  onSupervisorReady: () => Promise<void>,
): Promise<void> {
  const operation = new KubectlOperation(topology, `bringing cluster ${topology.name} up`);
  const objects = await renderSupportedObjects(operation, await buildBootstrapFiles(operation));
  await ensureUsersSecret(operation);
  await ensureTlsSecret(operation, objects);
  report(`tells Kubernetes of ${objects.length} objects`);
  await operation.apply(objects);
  report("waits for its pods: new ones come side by side, changed ones are replaced one by one");
  const supervisorStatusArgs = [
    "rollout",
    "status",
    `statefulset/${getKubernetesObjectName(topology.name, SUPERVISOR_COMPONENT)}`,
  ];
  await Promise.all([
    waitForRollout(operation, report),
    operation
      .run([...supervisorStatusArgs, `--timeout=${ROLLOUT_STALL_TIMEOUT_MS}ms`])
      .then(onSupervisorReady),
  ]);
  const obsolete = await findObsoleteObjects(operation, objects);
  if (obsolete.length > 0) await operation.run(["delete", ...obsolete]);
}

/** Without any disk there is no data, and the first master need not wait until all others have said so: one may find no machine. */
async function buildBootstrapFiles(operation: KubectlOperation): Promise<Record<string, string>> {
  if ((await operation.listNames("persistentvolumeclaims", "redis")).length > 0) return {};
  return { [BOOTSTRAP_FILE]: `${Math.ceil((Date.now() + BOOTSTRAP_PERIOD_MS) / 1000)}\n` };
}

/** Time to find machines and to fetch images. A master that took writes has others who follow it long before somebody deletes its disk. */
const BOOTSTRAP_PERIOD_MS = 5 * 60_000;

/** The objects that the topology no longer has: the addresses of nodes, whose disks stay, a network policy, and what a Prometheus was told. */
async function findObsoleteObjects(
  operation: KubectlOperation,
  objects: readonly KubernetesObject[],
): Promise<string[]> {
  const kinds = ["service", "configmap", "networkpolicy", ...(await listPrometheusKinds(operation))].join();
  const deployed = await operation.listNames(kinds);
  const desired = new Set(objects.map(formatObjectRef));
  desired.add(`configmap/${getKubernetesObjectName(operation.topology.name, STATE_CONFIG_MAP_SUFFIX)}`);
  // `podmonitor.monitoring.coreos.com/NAME`
  return deployed.filter((name) => !desired.has(name.replace(/\..*\//, "/")));
}

/** Of the objects that Prometheus' operator has, where there is one. */
async function listPrometheusKinds(operation: KubectlOperation): Promise<string[]> {
  const versions = await operation.run(["api-versions"]);
  return versions.split("\n").includes(PROMETHEUS_OPERATOR_API) ? ["podmonitor", "prometheusrule"] : [];
}

/** Without any change of its pods for so long a cluster does not get ready by itself: ms. */
const ROLLOUT_STALL_TIMEOUT_MS = 5 * 60_000;

/** Waits until all pods are as they should be, and tells what keeps them from it. */
async function waitForRollout(operation: KubectlOperation, report: (line: string) => void): Promise<void> {
  const { topology, action } = operation;
  const reported = new Set<string>();
  let rollout: RolloutStatus | null = null;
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
  const progress = async () => rollout?.ready;
  if (
    (await pollUntil(checkRollout, { timeoutMs: ROLLOUT_STALL_TIMEOUT_MS, intervalMs: 1_000, progress })) !==
    null
  )
    return;
  const { ready, wanted: desired, troubles: problems } = rollout ?? { ready: 0, wanted: 0, troubles: [] };
  throw new VedetteError(
    `${action}: ${ready} of ${desired} pods are ready; ${problems[0] ?? "the others do not say why"}`,
    {
      next: `kubectl describe pods -l ${formatLabelSelector(topology)}; once it is fixed they come up by themselves`,
    },
  );
}

/** Replaces the pod of a node, or those of all: each when the one before takes part again. Returns the nodes in that order. */
export async function replacePods(
  topology: Topology,
  node: NodeId | null,
  report: (line: string) => void,
): Promise<NodeId[]> {
  const operation = new KubectlOperation(topology, `restarting ${topology.name}`);
  if (node !== null) {
    report(`replaces ${node}`);
    await operation.run([
      "delete",
      "pod",
      "--ignore-not-found",
      getKubernetesObjectName(topology.name, node),
    ]);
    await waitForRollout(operation, report);
    return [node];
  }
  const kinds = ["sentinel", "redis"] as const;
  for (const kind of kinds) {
    report(`replaces the pods of ${kind}`);
    await operation.run([
      "rollout",
      "restart",
      `statefulset/${getKubernetesObjectName(topology.name, kind)}`,
    ]);
    await waitForRollout(operation, report);
  }
  // A StatefulSet begins with its last pod.
  return kinds.flatMap((kind) => topology[kind].nodes.map(({ id }) => id).toReversed());
}

/** The changes that `deploy` would make, an object a line. */
export async function previewDeployChanges(topology: Topology): Promise<string[]> {
  const operation = new KubectlOperation(topology, `comparing cluster ${topology.name} with what runs`);
  const objects = await renderSupportedObjects(operation);
  const [current, planned, obsolete] = await Promise.all([
    operation.run(["get", "--ignore-not-found", "-o", "json", "-f", "-"], formatManifest(objects)),
    operation.run([...KUBECTL_APPLY_ARGS, "--dry-run=server", "-o", "json"], formatManifest(objects)),
    findObsoleteObjects(operation, objects),
  ]);
  return [...diffKubernetesObjects(current, planned), ...obsolete.map((name) => `${name} deleted`)];
}

/** Ends all pods. What is on their disks stays. */
export async function scaleClusterToZero(topology: Topology): Promise<void> {
  const action = `stopping cluster ${topology.name}`;
  const operation = new KubectlOperation(topology, action);
  const next = `helm uninstall ${topology.name} ends its pods, and leaves disks and passwords for the next helm install`;
  await getNonHelmStatefulSet(operation, next);
  const sets = await operation.listNames(WORKLOAD_KINDS);
  if (sets.length === 0)
    throw new VedetteError(`${action}: Kubernetes has none of that name there`, {
      next: "see where it is: kubectl get statefulsets --all-namespaces -l app.kubernetes.io/name=vedette",
    });
  // The steward first: it would take each end for a death. Data nodes last, and together: nobody has to take over.
  for (const kind of SHUTDOWN_ORDER) {
    const set = sets.find((name) => name.endsWith(`/${getKubernetesObjectName(topology.name, kind)}`));
    if (set === undefined) continue;
    await operation.run(["scale", "--replicas=0", set]);
    const arePodsGone = async () => (await operation.listNames("pods", kind)).length === 0;
    if ((await pollUntil(arePodsGone, { timeoutMs: SCALE_DOWN_TIMEOUT_MS, intervalMs: 500 })) === null)
      throw new VedetteError(
        `${action}: pods have not ended after ${SCALE_DOWN_TIMEOUT_MS / 60_000} minutes`,
        {
          next: `see which: kubectl get pods -l ${formatLabelSelector(topology)}`,
        },
      );
  }
}

/** A node without an append-only file saves all of its data first. */
const SCALE_DOWN_TIMEOUT_MS = 20 * 60_000;

/** Every object of the cluster, disks with their data included. Returns those that there were. */
export async function deleteClusterObjects(topology: Topology): Promise<{ kind: string; name: string }[]> {
  const operation = new KubectlOperation(topology, `deleting cluster ${topology.name}`);
  const next = "first: helm uninstall; then vedette clean deletes what that leaves, such as disks";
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
  // `statefulset.apps/NAME`; of none it says "No resources found".
  return [...output.matchAll(/^(\w+)\S*\/(\S+)$/gm)].map(([, kind = "", name = ""]) => ({ kind, name }));
}

function readConfigText({ file, name }: Topology): string {
  if (file === null) return `name: ${name}\nruntime: kubernetes\n`;
  const text = readFileSync(file, "utf8");
  if (/^\s*include:/m.test(text))
    throw new VedetteError(`sending ${file} to Kubernetes: it includes files, which no pod has`, {
      next: "write their directives into it",
    });
  return text;
}
