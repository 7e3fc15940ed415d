import type { ContainerState, Pod } from "kubernetes-types/core/v1.d.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../config/topology.ts";

/** Linux's maximum PID. No local process has a higher one. */
const LINUX_MAX_PID = 4_194_304;

/**
 * Derives a pseudo-PID from a container ID. Kubernetes does not report PIDs, but each new container means a
 * new process.
 */
function toPseudoPid(containerId: string | undefined): number {
  return LINUX_MAX_PID + parseInt(/[0-9a-f]{8}/.exec(containerId ?? "")?.[0] ?? "0", 16);
}

/** Derives a node's process status from its pod. `pod` is null if the node has none. */
export function getPodProcessStatus(node: NodeId, pod: Pod | null): NodeProcess {
  const container = pod?.status?.containerStatuses?.find(({ name }) => node.startsWith(name));
  const running = container?.state?.running;
  const state = running === undefined ? "stopped" : container?.started === true ? "running" : "waiting";
  return {
    node,
    state,
    pid: running === undefined ? null : toPseudoPid(container?.containerID),
    startedAt: running?.startedAt === undefined ? null : Date.parse(running.startedAt),
    reason: running === undefined ? describeStopReason(pod, container?.state, container?.lastState) : null,
    shouldRun: true,
    isInBackoff: false,
    ...(pod?.spec?.nodeName !== undefined && { hostName: pod.spec.nodeName }),
  };
}

function describeStopReason(
  pod: Pod | null,
  state?: ContainerState,
  lastState?: ContainerState,
): string | null {
  if (pod === null) return "the pod does not exist";
  const unscheduled = pod.status?.conditions?.find(
    ({ type, status }) => type === "PodScheduled" && status === "False",
  );
  if (unscheduled !== undefined)
    return `the pod cannot be scheduled: ${unscheduled.message ?? unscheduled.reason}`;
  const terminated = state?.terminated ?? lastState?.terminated;
  const exitReason =
    terminated === undefined ? null : `${terminated.reason ?? "exited"} (exit code ${terminated.exitCode})`;
  const waiting = state?.waiting;
  return [waiting?.message ?? waiting?.reason, exitReason].filter((each) => each != null).join("; ") || null;
}
