import type { ConfigMap, EventList } from "kubernetes-types/core/v1.d.ts";
import { CONTAINER_NODE_DIR } from "../../config/container-view.ts";
import { pollUntil, systemClock, type Clock } from "../../base/clock.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, shell } from "../../base/remedy.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import {
  formatManifest,
  PROMETHEUS_OPERATOR_RESOURCES,
  formatLabelSelector,
  type KubernetesObject,
  STATE_CONFIG_MAP_SUFFIX,
  SUPERVISOR_COMPONENT,
} from "../../render/kubernetes/object-helpers.ts";
import { BOOTSTRAP_DEADLINE_FILE } from "../../render/kubernetes/pod-paths.ts";
import { assertAdditionalUserSecretsUsable } from "./additional-user-secrets.ts";
import { keepDeployedStorage, getNonHelmStatefulSet } from "./deployment-checks.ts";
import { KUBECTL_APPLY_ARGS, diffKubernetesObjects, formatObjectRef, KubectlOperation } from "./kubectl.ts";
import { ensureConsoleSecret, ensureTlsSecret, ensureUsersSecret } from "./kubernetes-secrets.ts";
import { renderChart } from "./render-chart.ts";
import {
  computeRolloutStatus,
  describeCreateFailures,
  describeServerFailure,
  listUnreadyNodePods,
  type RolloutStatus,
} from "./rollout.ts";

/**
 * Deploys a cluster on Kubernetes from outside by applying the objects that the topology describes.
 * Kubernetes then replaces the pods one at a time, each after the previous one has rejoined, and a master
 * switches over before it stops.
 */

/**
 * Renders the objects to deploy, with the optional ones that the Kubernetes cluster supports. Changes nothing.
 *
 * @throws {VedetteError} if the chart refuses the configuration, the Secret of an additional user is unusable, or the volumes of a
 *   StatefulSet would change
 */
export async function renderDeployableObjects(
  topology: Topology,
  report: (line: string) => void = () => {},
): Promise<KubernetesObject[]> {
  const operation = new KubectlOperation(topology, `deploying cluster ${topology.name}`);
  await assertAdditionalUserSecretsUsable(operation);
  const objects = await renderChart(topology, (await operation.run(["api-versions"])).trim().split("\n"));
  return keepDeployedStorage(operation, objects, report);
}

/** Renders the manifest of all objects without passwords or certificates, for users who apply it themselves. */
export async function renderClusterManifest(topology: Topology): Promise<string> {
  return formatManifest(await renderChart(topology, Object.keys(PROMETHEUS_OPERATOR_RESOURCES)));
}

/** The components in shutdown order. */
const SHUTDOWN_ORDER = ["role-labeler", "supervisor", "sentinel", "redis"] as const;

/** The kinds of objects that create pods. */
const WORKLOAD_KINDS = "statefulsets,deployments";

/**
 * Applies the cluster's objects, waits for the rollout, and deletes obsolete objects. Validate the change
 * with `getDeployedImages` and `assertRollingUpdatePossible` first.
 *
 * @param rendered the result of `renderDeployableObjects`
 * @param report receives progress messages
 * @param onSupervisorReady runs once the supervisor's pod is ready, and does what the other pods need to
 *   become ready
 * @param onSecretsReady runs once the Secrets exist, before any pod is created or replaced
 */
export async function deployToKubernetes(
  topology: Topology,
  rendered: readonly KubernetesObject[],
  report: (line: string) => void,
  onSupervisorReady: () => Promise<void>,
  onSecretsReady?: (operation: KubectlOperation) => Promise<void>,
): Promise<void> {
  const operation = new KubectlOperation(topology, `deploying cluster ${topology.name}`);
  const objects = await addBootstrapDeadline(operation, rendered);
  await ensureUsersSecret(operation);
  await ensureConsoleSecret(operation);
  await ensureTlsSecret(operation, objects);
  await onSecretsReady?.(operation);
  report(`applying ${objects.length} Kubernetes objects`);
  await operation.apply(objects);
  report("waiting for the pods: new pods start in parallel, and changed pods are replaced one at a time");
  await waitForPodRollout(operation, report, onSupervisorReady);
  const obsolete = await findObsoleteObjects(operation, objects);
  if (obsolete.length > 0) await operation.run(["delete", ...obsolete]);
}

/**
 * Adds the bootstrap file to the ConfigMap if the cluster has no data volumes or data pods yet. There is then no
 * data, so the first master need not wait for all other nodes to confirm that. One of them might never be
 * scheduled.
 */
async function addBootstrapDeadline(
  operation: KubectlOperation,
  objects: readonly KubernetesObject[],
): Promise<readonly KubernetesObject[]> {
  if ((await operation.listNames("persistentvolumeclaims,pods", "redis")).length > 0) return objects;
  const configMap = `configmap/${getKubernetesObjectName(operation.topology.name, "topology")}`;
  const deadline = { [BOOTSTRAP_DEADLINE_FILE]: `${Math.ceil((Date.now() + BOOTSTRAP_PERIOD_MS) / 1000)}\n` };
  return objects.map((object) =>
    formatObjectRef(object) === configMap
      ? { ...object, data: { ...(object as ConfigMap).data, ...deadline } }
      : object,
  );
}

/**
 * The bootstrap period, in ms, which allows for scheduling pods and pulling images. A master that has
 * accepted writes has replicas long before its volume could be deleted.
 */
const BOOTSTRAP_PERIOD_MS = 5 * 60_000;

/**
 * Returns the deployed objects that the topology no longer includes: Services of removed nodes (their volumes
 * are kept), and the optional objects that were disabled.
 */
async function findObsoleteObjects(
  operation: KubectlOperation,
  objects: readonly KubernetesObject[],
): Promise<string[]> {
  const kinds = [
    "service",
    "configmap",
    "ingress",
    "networkpolicy",
    "poddisruptionbudget",
    ...(await listPrometheusKinds(operation)),
  ].join();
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
 * @param onSupervisorReady runs once, as soon as the supervisor's pod is up to date and ready
 * @throws {VedetteError} if the number of ready pods does not change for `ROLLOUT_STALL_TIMEOUT_MS`
 */
export async function waitForPodRollout(
  operation: Pick<KubectlOperation, "topology" | "action" | "run">,
  report: (line: string) => void,
  onSupervisorReady: (() => Promise<void>) | null = null,
  clock: Clock = systemClock,
): Promise<void> {
  const { topology, action } = operation;
  const supervisorName = getKubernetesObjectName(topology.name, SUPERVISOR_COMPONENT);
  let pendingCallback = onSupervisorReady;
  const reported = new Set<string>();
  let rollout: RolloutStatus = {
    done: false,
    ready: 0,
    desired: 0,
    problems: [],
    outdated: [],
    incomplete: [],
  };
  const checkRollout = async () => {
    const output = await operation.run([
      "get",
      `${WORKLOAD_KINDS},pods`,
      "-l",
      formatLabelSelector(topology),
      "-o",
      "json",
    ]);
    const { items } = JSON.parse(output) as { items: Parameters<typeof computeRolloutStatus>[0] };
    const supervisor = items.filter(({ metadata }) =>
      [supervisorName, `${supervisorName}-0`].includes(metadata?.name ?? ""),
    );
    if (pendingCallback !== null && computeRolloutStatus(supervisor).done) {
      await pendingCallback();
      pendingCallback = null;
    }
    const unready = listUnreadyNodePods(items, clock.now());
    rollout = computeRolloutStatus(items, await readServerFailures(operation, unready));
    if (rollout.incomplete.length > 0)
      rollout.problems.push(...(await listCreateFailures(operation, rollout)));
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
      next: advise`run ${shell`kubectl describe pods -l ${formatLabelSelector(topology)}`}; the pods start automatically once the problem is fixed`,
    },
  );
}

/** Returns, by pod name, why the servers in these pods cannot start. Omits pods whose log shows no failure. */
async function readServerFailures(
  operation: Pick<KubectlOperation, "run">,
  pods: readonly string[],
): Promise<Map<string, string>> {
  const failures = new Map<string, string>();
  for (const pod of pods) {
    // The pod may be gone, or the user may lack the permission to read logs.
    const log = await operation
      .run(["logs", pod, "--tail=1000", "--limit-bytes=4000000", "--request-timeout=5s"])
      .catch(() => "");
    const failure = describeServerFailure(log);
    if (failure === null) continue;
    // A client can forge that log line, but not the file that `wait_before_retry` in assets/lib/run-server.sh creates.
    const hasFailed = await operation
      .run(["exec", pod, "--", "test", "-e", `${CONTAINER_NODE_DIR}/failed`])
      .then(
        () => true,
        () => false,
      );
    if (hasFailed) failures.set(pod, failure);
  }
  return failures;
}

/** Returns why Kubernetes refuses to create pods or claims, for example because of a ResourceQuota. */
async function listCreateFailures(
  operation: Pick<KubectlOperation, "run">,
  { incomplete }: RolloutStatus,
): Promise<string[]> {
  const args = ["get", "events", "--field-selector=reason=FailedCreate", "-o", "json"];
  // The user may lack the permission to list events.
  const output = await operation.run(args).catch(() => null);
  return output === null
    ? []
    : describeCreateFailures((JSON.parse(output) as EventList).items, incomplete, Date.now());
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
  const objects = await renderDeployableObjects(topology);
  const [current, planned, obsolete] = await Promise.all([
    operation.run(["get", "--ignore-not-found", "-o", "json", "-f", "-"], formatManifest(objects)),
    operation.run([...KUBECTL_APPLY_ARGS, "--dry-run=server", "-o", "json"], formatManifest(objects)),
    findObsoleteObjects(operation, objects),
  ]);
  return [...diffKubernetesObjects(current, planned), ...obsolete.map((name) => `${name} deleted`)];
}

/**
 * Stops all pods of a cluster. Their persistent volumes are kept.
 * @param beforeStop runs once the stop can no longer be refused, while the supervisor's pod still exists
 */
export async function scaleClusterToZero(topology: Topology, beforeStop: () => Promise<void>): Promise<void> {
  const action = `stopping cluster ${topology.name}`;
  const operation = new KubectlOperation(topology, action);
  const getNextStep = (release: string) =>
    advise`run ${shell`helm uninstall ${release}`}, which deletes the pods but keeps any persistent volumes and the passwords for the next ${shell`helm install`}`;
  await getNonHelmStatefulSet(operation, getNextStep);
  const sets = await operation.listNames(WORKLOAD_KINDS);
  if (sets.length === 0)
    throw new VedetteError(`${action}: no cluster with that name exists in this namespace`, {
      next: advise`find its namespace with ${shell`kubectl get statefulsets --all-namespaces -l app.kubernetes.io/name=vedette`}`,
    });
  await beforeStop();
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
          code: "TIMEOUT",
          next: advise`run ${shell`kubectl get pods -l ${formatLabelSelector(topology)}`} to see which ones`,
        },
      );
  }
}

/** The shutdown timeout is long because a node without AOF first saves all of its data. */
const SCALE_DOWN_TIMEOUT_MS = 20 * 60_000;

/** Deletes all objects of a cluster, including the volumes with its data. Returns the deleted objects. */
export async function deleteClusterObjects(topology: Topology): Promise<{ kind: string; name: string }[]> {
  const operation = new KubectlOperation(topology, `deleting cluster ${topology.name}`);
  const getNextStep = (release: string) =>
    advise`run ${shell`helm uninstall ${release}`} first, then delete the volumes and passwords with ${shell`kubectl delete pvc,secret,configmap,service,lease,pod -l ${formatLabelSelector(topology)}`}`;
  await getNonHelmStatefulSet(operation, getNextStep);
  const managedKinds =
    "statefulset,deployment,poddisruptionbudget,networkpolicy,ingress,service,configmap,lease,secret,rolebinding,role,serviceaccount,persistentvolumeclaim";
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
