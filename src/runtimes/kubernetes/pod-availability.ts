import type { Event, Pod } from "kubernetes-types/core/v1.d.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, shell, vedette } from "../../base/remedy.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { Topology } from "../../config/topology.ts";
import {
  formatLabelSelector,
  ROLE_LABELER_COMPONENT,
  SUPERVISOR_COMPONENT,
} from "../../render/kubernetes/object-helpers.ts";
import { KubectlOperation } from "./kubectl.ts";
import { computeRolloutStatus, describeCreateFailures, describeMountFailures } from "./rollout.ts";

type Workloads = Parameters<typeof computeRolloutStatus>[0];

/** Which of a cluster's pods can run commands, and why pods cannot start. */
export interface PodAvailability {
  /** Why the supervisor is not running, such as `its pod is still starting`. Null if it is running. */
  supervisorProblem: string | null;
  /** The name of a running pod of the role labeler, or null if there is none. */
  roleLabelerPod: string | null;
  /** Why pods cannot be created or started. Each line starts with the names of the pods or workloads. */
  problems: string[];
}

/** Reads the availability of a cluster's pods from Kubernetes. The read-only role is sufficient. */
export async function readPodAvailability(topology: Topology): Promise<PodAvailability> {
  const operation = new KubectlOperation(topology, `checking the pods of ${topology.name}`);
  const list = async (...args: string[]) =>
    (JSON.parse(await operation.run(["get", ...args, "-o", "json"])) as { items: unknown[] }).items;
  const [workloads, events] = await Promise.all([
    list("statefulsets,deployments,pods", "-l", formatLabelSelector(topology)),
    // The user may lack the permission to list events.
    list("events", "--field-selector=type=Warning").catch(() => []),
  ]);
  return evaluatePodAvailability(topology.name, workloads as Workloads, events as Event[], Date.now());
}

/**
 * Evaluates the availability of a cluster's pods.
 *
 * @param workloads the cluster's StatefulSets, Deployments and pods
 * @param events the warnings of the namespace
 * @param now Unix ms
 */
export function evaluatePodAvailability(
  cluster: string,
  workloads: Workloads,
  events: readonly Event[],
  now: number,
): PodAvailability {
  const pods = workloads.filter((each): each is Pod => each.kind === "Pod");
  const { problems, incomplete } = computeRolloutStatus(workloads);
  const createFailures = events.filter(({ reason }) => reason === "FailedCreate");
  // A pod on a lost Kubernetes node still appears to be running, but is not ready.
  const roleLabeler = pods.find(
    (pod) =>
      isContainerRunning(pod, ROLE_LABELER_COMPONENT) &&
      pod.metadata?.deletionTimestamp === undefined &&
      pod.status?.conditions?.some(({ type, status }) => type === "Ready" && status === "True"),
  );
  return {
    supervisorProblem: findSupervisorProblem(cluster, workloads, pods),
    roleLabelerPod: roleLabeler?.metadata?.name ?? null,
    problems: mergeEqualReasons([
      ...describeCreateFailures(createFailures, incomplete, now),
      ...describeMountFailures(events, pods),
      ...problems,
    ]),
  };
}

/** Creates the error for a command that needs the supervisor's pod, with the reasons why pods cannot start. */
export function createSupervisorUnavailableError(
  topology: Topology,
  { supervisorProblem, problems }: PodAvailability,
): VedetteError {
  const summary = `the supervisor of ${topology.name} is not running: ${supervisorProblem ?? "its container has just restarted"}`;
  return new VedetteError([summary, ...problems].join("\n  "), {
    next:
      supervisorProblem === NOT_DEPLOYED || supervisorProblem === STOPPED
        ? advise`check the namespace and the context, or start the cluster with ${vedette`up`} or ${shell`helm install`}`
        : advise`for details, run ${shell`kubectl describe pods -l ${formatLabelSelector(topology)}`}`,
  });
}

const NOT_DEPLOYED = "the cluster is not deployed in this namespace";
const STOPPED = "it is scaled to zero, for example by vedette down";

function findSupervisorProblem(cluster: string, workloads: Workloads, pods: readonly Pod[]): string | null {
  const name = getKubernetesObjectName(cluster, SUPERVISOR_COMPONENT);
  const pod = pods.find(({ metadata }) => metadata?.name === `${name}-0`);
  if (pod === undefined) {
    const set = workloads.find(({ metadata }) => metadata?.name === name);
    if (set?.spec === undefined) return NOT_DEPLOYED;
    return "replicas" in set.spec && set.spec.replicas === 0 ? STOPPED : "its pod does not exist";
  }
  if (isContainerRunning(pod, SUPERVISOR_COMPONENT)) return null;
  if (pod.metadata?.deletionTimestamp !== undefined) return "its pod is terminating";
  return pod.status?.phase === "Pending" ? "its pod has not started" : "its container has exited";
}

function isContainerRunning({ status }: Pod, container: string): boolean {
  return (status?.containerStatuses ?? []).some(
    ({ name, state }) => name === container && state?.running !== undefined,
  );
}

/** Merges lines of the form `NAME: REASON` that have the same reason, because one cause often affects all pods. */
function mergeEqualReasons(lines: readonly string[]): string[] {
  const names = new Map<string, string[]>();
  for (const line of lines) {
    const [name = "", reason = ""] = line.split(/: (.*)/s);
    names.getOrInsert(reason, []).push(name);
  }
  return [...names].map(([reason, affected]) => `${affected.join(", ")}: ${reason}`);
}
