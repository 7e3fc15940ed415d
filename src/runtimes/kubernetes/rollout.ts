import type { Deployment, StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import type { ContainerStatus, Event, Pod } from "kubernetes-types/core/v1.d.ts";
import { findExitError } from "../shared/logs/log-errors.ts";
import { parseLogLine } from "../shared/logs/log-lines.ts";
import { isServerFailure, parseScriptEvent } from "../shared/logs/script-events.ts";

/** The rollout status of a cluster's pods. */
export interface RolloutStatus {
  /** True if all pods exist, are up to date and are ready. */
  done: boolean;
  /** The number of ready pods. */
  ready: number;
  desired: number;
  /**
   * Why pods are not ready, each reason prefixed with the pod's name. Omits pods that are only slow to start.
   */
  problems: string[];
  /**
   * The outdated pods that cannot start. Kubernetes replaces a pod only after the later ones are ready, and
   * those may be waiting for these (kubernetes.io/docs, "Forced rollback"). They run nothing, so deleting
   * them is safe.
   */
  outdated: string[];
  /** The names of the StatefulSets and Deployments that have fewer pods than desired. */
  incomplete: string[];
}

/**
 * Computes the rollout status of a cluster's workloads.
 *
 * @param items the StatefulSets, Deployments and pods from `kubectl get -o json`
 * @param serverFailures by pod name, why the server in a running container cannot start
 */
export function computeRolloutStatus(
  items: readonly (StatefulSet | Deployment | Pod)[],
  serverFailures: ReadonlyMap<string, string> = new Map(),
): RolloutStatus {
  const findProblem = (pod: Pod) =>
    findPodProblem(pod) ?? serverFailures.get(pod.metadata?.name ?? "") ?? null;
  const sets = items.filter((each): each is StatefulSet => each.kind === "StatefulSet");
  const deployments = items.filter((each): each is Deployment => each.kind === "Deployment");
  const pods = items.filter((each): each is Pod => each.kind === "Pod");
  const counts = [...sets, ...deployments].map((workload) => {
    const { metadata, spec, status } = workload;
    const desired = spec?.replicas ?? 1;
    const isObserved = status?.observedGeneration === metadata?.generation;
    // A recreated StatefulSet reports no pending update, although it is about to replace the pods that it adopted.
    const hasOldPods = sets.some((set) => set === workload && pods.some((pod) => isOldPodOf(set, pod)));
    const isUpdated = !hasOldPods && (status?.updatedReplicas === desired || hasNoPendingUpdate(workload));
    const [ready, existing] = [status?.readyReplicas ?? 0, status?.replicas ?? 0];
    return {
      name: metadata?.name ?? "",
      desired,
      existing,
      ready,
      done: isObserved && isUpdated && ready === desired && existing === desired,
    };
  });
  const sum = (field: "desired" | "ready") => counts.reduce((total, each) => total + each[field], 0);
  return {
    done: counts.length > 0 && counts.every(({ done }) => done),
    ready: sum("ready"),
    desired: sum("desired"),
    problems: pods.flatMap((pod) => {
      const problem = findProblem(pod);
      return problem === null ? [] : [`${pod.metadata?.name}: ${problem}`];
    }),
    incomplete: counts.filter(({ existing, desired }) => existing < desired).map(({ name }) => name),
    outdated: pods
      .filter((pod) => sets.some((set) => isOldPodOf(set, pod)) && findProblem(pod) !== null)
      .map(({ metadata }) => metadata?.name ?? ""),
  };
}

/** Returns true if the pod belongs to the StatefulSet and was created from an earlier revision. */
function isOldPodOf(set: StatefulSet, { metadata }: Pod): boolean {
  const isOwned = metadata?.ownerReferences?.some(({ name }) => name === set.metadata?.name) === true;
  return isOwned && metadata?.labels?.[REVISION_LABEL] !== set.status?.updateRevision;
}

/** How long a node's container may be unready before its log is worth reading, in ms. */
const NORMAL_START_MS = 10_000;

/**
 * Returns the names of the nodes' pods whose server may have failed. Their container keeps running, so only
 * the log shows a failure.
 *
 * @param now Unix ms
 */
export function listUnreadyNodePods(
  items: readonly (StatefulSet | Deployment | Pod)[],
  now: number,
): string[] {
  const isUnreadyServer = ({ name, ready, state }: ContainerStatus) =>
    ["redis", "sentinel"].includes(name) &&
    !ready &&
    now - Date.parse(state?.running?.startedAt ?? "") > NORMAL_START_MS;
  return items
    .filter((each): each is Pod => each.kind === "Pod")
    .filter(({ status }) => status?.containerStatuses?.some(isUnreadyServer))
    .map(({ metadata }) => metadata?.name ?? "");
}

/** Returns why a pod's server cannot start, or null unless the end of its log shows a failed attempt. */
export function describeServerFailure(log: string): string | null {
  const lines = log
    .trimEnd()
    .split("\n")
    .map((text) => parseLogLine("", text, null));
  if (!isServerFailure(parseScriptEvent(lines.at(-1)))) return null;
  return `the server cannot start: ${findExitError(lines)?.message ?? "its log gives no reason"}`;
}

/** How long a `FailedCreate` event counts as current, in ms. Kubernetes repeats it with a growing delay. */
const CREATE_FAILURE_MAX_AGE_MS = 10 * 60_000;

/**
 * Returns the latest reason why each workload could not create a pod or claim, prefixed with its name.
 *
 * @param events the `FailedCreate` events of the namespace
 * @param workloads the names of StatefulSets and Deployments
 * @param now Unix ms
 */
export function describeCreateFailures(
  events: readonly Event[],
  workloads: readonly string[],
  now: number,
): string[] {
  const getTime = ({ lastTimestamp }: Event) => Date.parse(lastTimestamp ?? "");
  const newestFirst = events
    .filter((event) => now - getTime(event) < CREATE_FAILURE_MAX_AGE_MS)
    .toSorted((a, b) => getTime(b) - getTime(a));
  return workloads.flatMap((workload) => {
    // The events of a Deployment belong to its ReplicaSet, whose name has a hash as its suffix.
    const event = newestFirst.find(
      ({ involvedObject: { kind, name = "" } }) =>
        (kind === "ReplicaSet" ? name.replace(/-\w+$/, "") : name) === workload,
    );
    // Omit the object's name, which is random for the pods of a Deployment.
    const reason = event?.message?.replace(/^.*? is forbidden: /, "");
    return reason === undefined
      ? []
      : [`${workload}: Kubernetes refuses to create a pod or claim: ${reason}`];
  });
}

/**
 * Returns why pods cannot mount a volume, such as a missing Secret, prefixed with the pod's name. Only the events have
 * this reason: the status of such a pod looks like a normal start.
 */
export function describeMountFailures(events: readonly Event[], pods: readonly Pod[]): string[] {
  return pods.flatMap(({ metadata, status }) => {
    // Kubernetes mounts all volumes before it starts the first init container.
    const isWaitingForVolumes =
      status?.initContainerStatuses?.[0]?.state?.waiting?.reason === "PodInitializing";
    const event = events.findLast(
      ({ reason, involvedObject }) =>
        involvedObject.uid === metadata?.uid && (reason === "FailedMount" || reason === "FailedAttachVolume"),
    );
    const reason = event?.message?.replace(/^.*? failed for volume ".*?" : /, "");
    return isWaitingForVolumes && reason !== undefined
      ? [`${metadata?.name}: cannot mount a volume: ${reason}`]
      : [];
  });
}

/**
 * Returns true for a StatefulSet with no update in progress. Such a StatefulSet counts none of its pods as
 * updated.
 */
function hasNoPendingUpdate({ kind, status }: StatefulSet | Deployment): boolean {
  const revisions = status as StatefulSet["status"];
  return kind === "StatefulSet" && revisions?.updateRevision === revisions?.currentRevision;
}

const REVISION_LABEL = "controller-revision-hash";

/** The container wait reasons that are part of a normal start. */
const NORMAL_WAIT_REASONS = new Set(["ContainerCreating", "PodInitializing"]);

function findPodProblem({ metadata, status }: Pod): string | null {
  const unscheduled = status?.conditions?.find(
    (each) => each.type === "PodScheduled" && each.status === "False",
  );
  if (unscheduled !== undefined) return `cannot be scheduled: ${unscheduled.message ?? unscheduled.reason}`;
  const containers: ContainerStatus[] = [
    ...(status?.initContainerStatuses ?? []),
    ...(status?.containerStatuses ?? []),
  ];
  const stuck = containers.find(({ state, restartCount }) => {
    // A crash-looping container alternates between the terminated and the waiting state.
    if (state?.terminated !== undefined)
      return state.terminated.exitCode !== 0 && restartCount > 0 && metadata?.deletionTimestamp === undefined;
    const reason = state?.waiting?.reason;
    return reason !== undefined && !NORMAL_WAIT_REASONS.has(reason);
  });
  if (stuck === undefined) return null;
  const { reason = "", message } = stuck.state?.waiting ?? { reason: stuck.state?.terminated?.reason };
  // allow-text-match: a reason of Kubernetes
  if (/Image/.test(reason)) return `cannot pull image ${stuck.image}`;
  // The termination message is the end of the container's log, whereas `message` only describes the backoff.
  const log = (stuck.state?.terminated ?? stuck.lastState?.terminated)?.message;
  return `${stuck.name}: ${log === undefined ? (message ?? reason) : extractFinalError(log)}`;
}

/** Returns Vedette's error at the end of a log, which can span several lines, or else the last line. */
function extractFinalError(log: string): string {
  const lines = log.trim().split("\n");
  const errorLines = lines.slice(lines.findLastIndex((line) => line.startsWith("vedette: ")));
  return errorLines.join(" ").replace("vedette: ", "").replaceAll(/\s+/g, " ");
}
