import { text as readStreamText } from "node:stream/consumers";
import type { ConnectionOptions } from "node:tls";
import type { Pod, ContainerState, Service } from "kubernetes-types/core/v1.d.ts";
import { getErrorCode } from "../../base/errors.ts";
import type { RoleLabels } from "../../cluster/availability/role-labels.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import { listAllNodes, findNode, type NodeId, type Topology } from "../../config/topology.ts";
import {
  ROLE_LABEL,
  formatLabelSelector,
  SUPERVISOR_COMPONENT,
} from "../../render/kubernetes/object-helpers.ts";
import { POD_NODE } from "../../render/kubernetes/pod-paths.ts";
import { parseAddressComments, type NodeAddress } from "../shared/node-config/address-rewrite.ts";
import { KeptConnectProbes } from "../../redis/connect-probe.ts";
import { CONTAINER_LOG_LIMITS } from "../shared/logs/log-mirrors.ts";
import { MAX_LINE_LENGTH, parseLogLine, type LogLine } from "../shared/logs/log-lines.ts";
import { KubernetesApi, nullOnHttpStatus, type PodShell } from "./kubernetes-api.ts";
import { isServerAbsence, parseScriptEvent, toWait } from "../shared/logs/script-events.ts";
import { hasElapsed } from "../../base/time-window.ts";

/** The timeout of a label update, in ms. It is short, because a new master's label waits for that update. */
const LABEL_TIMEOUT_MS = 2_000;

/** Observes and manages the pods of a cluster's nodes through the Kubernetes API. */
export class ClusterPods {
  private readonly api: KubernetesApi;
  private readonly probes: KeptConnectProbes;

  /**
   * How often each node's server was observed to exit while its container kept running. The count
   * distinguishes successive processes in one container.
   */
  private readonly exitCounts = new Map<NodeId, number>();
  /** The nodes whose server was running at the last observation. */
  private readonly serving = new Set<NodeId>();
  /** When each node's server was last observed to have exited (Unix ms). */
  private readonly exitedAt = new Map<NodeId, number>();
  /** Caches the pod list, with its time (monotonic ms), until the next watch event. Null without a watch. */
  private listCache: { listed?: { pods: Map<string | undefined, Pod>; at: number } } | null = null;

  /** @param tls the options with which `inspect` probes the servers, if they use TLS */
  constructor(
    private readonly topology: Topology,
    namespace: string,
    tls: ConnectionOptions | null = null,
  ) {
    this.api = new KubernetesApi(namespace);
    this.probes = new KeptConnectProbes(tls);
  }

  getPodName(id: NodeId): string {
    return getKubernetesObjectName(this.topology.name, id);
  }

  /**
   * Calls `onChange` for each change to the cluster's pods, until `signal` aborts or Kubernetes closes the
   * watch.
   */
  async watch(signal: AbortSignal, onChange: () => void): Promise<void> {
    const action = `watching the pods of ${this.topology.name}`;
    // the API server's cache is enough, because events are only hints
    const query = { labelSelector: formatLabelSelector(this.topology), watch: "true", resourceVersion: "0" };
    try {
      for await (const _ of await this.api.stream("pods", { action, query, signal })) {
        this.listCache = {};
        onChange();
      }
    } finally {
      this.listCache = null;
    }
  }

  /**
   * Returns the process status of every node.
   *
   * @param desired whether each node should be running; nodes without an entry should be
   * @param only if set, the other servers are not probed if they were running last time. An unreachable one takes the whole timeout.
   */
  async inspect(desired: Record<NodeId, boolean>, only?: NodeId): Promise<NodeProcess[]> {
    const pods = await this.listPods();
    return Promise.all(
      listAllNodes(this.topology).map(async ({ id, port }) => {
        const pod = pods.get(this.getPodName(id)) ?? null;
        const container = { ...getPodProcessStatus(id, pod), shouldRun: desired[id] !== false };
        if (container.pid === null) return container;
        // A terminating pod loses its network before Kubernetes reports it, and then no longer refuses
        // connections.
        const hasLeft =
          pod?.metadata?.deletionTimestamp !== undefined && this.exitedAt.has(id) && !this.serving.has(id);
        const isSkipped = only !== undefined && id !== only && this.serving.has(id);
        const isGone =
          hasLeft || (!isSkipped && (await this.isConnectionRefused(pod?.status?.podIP ?? "", port)));
        const status = { ...container, pid: container.pid + this.trackExits(id, isGone) };
        if (!isGone) return status;
        const stopped = { ...status, state: "stopped", pid: null } as const;
        if (!status.shouldRun) return { ...stopped, reason: null };
        // Skip reading the log right after an exit: the node is not waiting yet, and its clients need a new
        // master quickly.
        const hasJustExited = !hasElapsed(this.exitedAt.get(id) ?? 0, RECENT_EXIT_MS, Date.now());
        const event = hasJustExited ? null : parseScriptEvent(await this.readLastLogLine(id));
        if (event !== null && isServerAbsence(event))
          return {
            ...stopped,
            reason: event.text,
            ...(event.token === "server-failed:startup" && { hasFailedToStart: true }),
          };
        const wait = toWait(event);
        if (wait === null && status.state !== "waiting")
          return { ...stopped, reason: "the server process exited" };
        return { ...status, state: "waiting", reason: null, ...wait };
      }),
    );
  }

  /**
   * Returns true if the pod's kernel refuses a connection. That means its server has exited, which the kubelet
   * notices only a second or two later. A hung or unreachable server does not refuse connections.
   */
  async isConnectionRefused(host: string, port: number): Promise<boolean> {
    const error = await this.probes.probe({ host, port, timeout: CONNECT_PROBE_TIMEOUT_MS });
    return getErrorCode(error) === "ECONNREFUSED";
  }

  private trackExits(id: NodeId, isGone: boolean): number {
    const before = this.exitCounts.get(id) ?? 0;
    const hasExited = isGone && this.serving.delete(id);
    const exitCount = hasExited ? before + 1 : before;
    if (hasExited) this.exitedAt.set(id, Date.now());
    if (!isGone) this.serving.add(id);
    this.exitCounts.set(id, exitCount);
    return exitCount;
  }

  /** Returns the image of a node's pod, or null if it has no pod. */
  async getImage(id: NodeId): Promise<string | null> {
    const spec = (await this.listPods()).get(this.getPodName(id))?.spec;
    return spec?.containers.find(({ name }) => name === this.getContainerName(id))?.image ?? null;
  }

  /** Returns the data nodes that run on the same Kubernetes node as the supervisor. */
  async listNodesOnSupervisorHost(): Promise<NodeId[]> {
    const pods = await this.listPods();
    const getHost = (id: NodeId) => pods.get(this.getPodName(id))?.spec?.nodeName;
    return this.topology.redis.nodes
      .map(({ id }) => id)
      .filter((id) => getHost(id) === getHost(`${SUPERVISOR_COMPONENT}-0`));
  }

  /** Returns the IP address of the supervisor's pod, or null if it has none. */
  async getSupervisorAddress(): Promise<string | null> {
    return (await this.listPods()).get(this.getPodName(`${SUPERVISOR_COMPONENT}-0`))?.status?.podIP ?? null;
  }

  /** Returns the IP address of a node's own Service, or null if it does not exist. */
  async getServiceAddress(id: NodeId): Promise<string | null> {
    const service = (await this.api
      .json(`services/${this.getPodName(id)}`, { action: `reading the Service of ${id}` })
      .catch(nullOnHttpStatus(404))) as Service | null;
    return service?.spec?.clusterIP ?? null;
  }

  /** Returns the addresses of all nodes with which a node's pod has started. */
  async readUsedAddresses(id: NodeId): Promise<NodeAddress[]> {
    const script = `sed -n '/^# /p' ${POD_NODE}/${this.getContainerName(id)}.conf`;
    const output = await this.createShell(id)("reading the node addresses", script, []);
    return parseAddressComments(await readStreamText(output));
  }

  private async listPods(): Promise<Map<string | undefined, Pod>> {
    const [cache, at] = [this.listCache ?? {}, performance.now()];
    if (cache.listed !== undefined && at - cache.listed.at < POD_LIST_TTL_MS) return cache.listed.pods;
    const action = `listing the pods of ${this.topology.name}`;
    const query = { labelSelector: formatLabelSelector(this.topology) };
    const { items } = (await this.api.json("pods", { action, query })) as { items: Pod[] };
    cache.listed = { pods: new Map(items.map((pod) => [pod.metadata?.name, pod])), at };
    return cache.listed.pods;
  }

  /** Returns the pod's last log line, which says why its server is not running. */
  private async readLastLogLine(id: NodeId): Promise<LogLine> {
    const query = {
      container: this.getContainerName(id),
      tailLines: "1",
      limitBytes: String(MAX_LINE_LENGTH),
    };
    const action = `reading the log of ${id}`;
    // the pod may be gone
    const lastLine = await this.api
      .text(`pods/${this.getPodName(id)}/log`, { action, query })
      .catch(() => "");
    return parseLogLine(id, lastLine.trimEnd(), null);
  }

  /** Returns the role label of each data node that has a pod. `fresh` bypasses the cached pod list. */
  async listRoleLabels({ fresh = false } = {}): Promise<RoleLabels> {
    if (fresh) this.invalidateListCache();
    const pods = await this.listPods();
    return new Map(
      this.topology.redis.nodes.flatMap(({ id }) => {
        const pod = pods.get(this.getPodName(id));
        return pod === undefined ? [] : [[id, pod.metadata?.labels?.[ROLE_LABEL] ?? null] as const];
      }),
    );
  }

  /** Sets the role label of a node's pod, or removes it if `role` is null. Does nothing if the pod is gone. */
  async setRoleLabel(id: NodeId, role: string | null): Promise<void> {
    const action = `labeling the pod of ${id}`;
    const body = { metadata: { labels: { [ROLE_LABEL]: role } } };
    await this.api
      .text(`pods/${this.getPodName(id)}`, { method: "PATCH", body, action, timeoutMs: LABEL_TIMEOUT_MS })
      .catch(nullOnHttpStatus(404));
    this.invalidateListCache();
  }

  private invalidateListCache(): void {
    if (this.listCache !== null) this.listCache = {};
  }

  /** Deletes a node's pod, as a drain would. Kubernetes creates a replacement. */
  async replace(id: NodeId): Promise<void> {
    await this.api.text(`pods/${this.getPodName(id)}`, {
      method: "DELETE",
      action: `deleting the pod of ${id}`,
    });
  }

  /**
   * Returns the server's log. The first read also includes the previous container's log, which may show why
   * it exited.
   */
  async readLog(id: NodeId, pod: string, since: string): Promise<string | null> {
    const action = `reading the log of ${id}`;
    const query = {
      container: this.getContainerName(id),
      timestamps: "true",
      limitBytes: String(CONTAINER_LOG_LIMITS.bytes),
      ...(since !== "" && { sinceTime: since }),
    };
    const read = async (
      extraQuery: Record<string, string>,
      lineCount = CONTAINER_LOG_LIMITS.lines,
    ): Promise<string | null> => {
      const text = await this.api
        .text(`pods/${pod}/log`, {
          action,
          query: { ...query, ...extraQuery, tailLines: String(lineCount) },
          timeoutMs: LOG_READ_TIMEOUT_MS,
        })
        .catch(() => null); // no such log exists
      // `limitBytes` drops the newest lines, which matter most, so ask for fewer lines instead.
      const isCut = text !== null && Buffer.byteLength(text) >= CONTAINER_LOG_LIMITS.bytes;
      return isCut && lineCount > 1 ? read(extraQuery, Math.ceil(lineCount / 16)) : text;
    };
    const previous = since === "" ? await read({ previous: "true" }) : null;
    const current = await read({});
    return previous === null ? current : `${previous}\n${current ?? ""}`;
  }

  /** Returns a shell in the container of a node's server. */
  createShell(id: NodeId): PodShell {
    return this.api.createShell(this.getPodName(id), this.getContainerName(id));
  }

  private getContainerName(id: NodeId): string {
    return findNode(this.topology, id)?.kind ?? "";
  }
}

/** The timeout for reading a pod's log, which is stored on a host that may be unreachable. */
const LOG_READ_TIMEOUT_MS = 2_000;

/**
 * The maximum age of the cached pod list, in ms. It is needed because a broken watch looks the same as one
 * without events.
 */
const POD_LIST_TTL_MS = 10_000;

const CONNECT_PROBE_TIMEOUT_MS = 300;

/** How long an exit counts as recent. Kubernetes takes at least a second to restart a container. */
const RECENT_EXIT_MS = 1_000;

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
    ...(pod?.metadata?.deletionTimestamp !== undefined && { isTerminating: true }),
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
  const failedInit = pod.status?.initContainerStatuses?.find(({ ready }) => !ready);
  const initError = (failedInit?.state?.terminated ?? failedInit?.lastState?.terminated)?.message;
  if (initError !== undefined) return `its init container failed: ${initError.trim().split("\n").at(-1)}`;
  const terminated = state?.terminated ?? lastState?.terminated;
  const exitReason =
    terminated === undefined ? null : `${terminated.reason ?? "exited"} (exit code ${terminated.exitCode})`;
  const waiting = state?.waiting;
  return [waiting?.message ?? waiting?.reason, exitReason].filter((each) => each != null).join("; ") || null;
}
