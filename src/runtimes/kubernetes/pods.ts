import type { Pod } from "kubernetes-types/core/v1.d.ts";
import type { NodeProcess, Snapshot } from "../../cluster/snapshot.ts";
import { getErrorCode } from "../../errors.ts";
import { ROLE_LABEL, getUsersSecretName, formatLabelSelector } from "../../render/kubernetes/objects.ts";
import { SUPERVISOR_COMPONENT } from "../../render/kubernetes/steward.ts";
import { getKubernetesObjectName } from "../../topology/kubernetes.ts";
import { listAllNodes, findNode, type NodeId, type Topology } from "../../topology/model.ts";
import { KubernetesApi, type PodShell } from "./api.ts";
import { getPodProcessStatus } from "./pod-process.ts";
import { probeConnect } from "../state/ports.ts";

/** The pods of a cluster's nodes, and what runs in them, as Kubernetes tells of them. */
export class ClusterPods {
  private readonly api: KubernetesApi;
  /** The value of the label of each node's pod; a new pod has none. */
  private readonly roleLabels = new Map<NodeId, string | null>();

  /** How often a node's server was seen gone in a container that stayed: another one there is another process. */
  private readonly exitCounts = new Map<NodeId, number>();
  /** Nodes whose server was there at the last look. */
  private readonly serving = new Set<NodeId>();
  /** When a server was last seen gone that had been there before: wall clock ms. */
  private readonly exitedAt = new Map<NodeId, number>();
  /** The pods as they were listed since the watch last told of anything, and when (monotonic ms); null without a watch. */
  private listCache: { listed?: { pods: Map<string | undefined, Pod>; at: number } } | null = null;

  constructor(
    private readonly topology: Topology,
    namespace: string,
  ) {
    this.api = new KubernetesApi(namespace);
  }

  getPodName(id: NodeId): string {
    return getKubernetesObjectName(this.topology.name, id);
  }

  /** Has Kubernetes tell what happens to pods, until `signal` aborts or it ends the answer. */
  async watch(signal: AbortSignal, onChange: () => void): Promise<void> {
    const action = `watching the pods of ${this.topology.name}`;
    const query = { labelSelector: formatLabelSelector(this.topology), watch: "true", resourceVersion: "0" }; // from its cache: it is only a hint
    try {
      for await (const _ of await this.api.stream("pods", { action, query, signal })) {
        this.listCache = {};
        onChange();
      }
    } finally {
      this.listCache = null;
    }
  }

  /** @param wanted which nodes are meant to be up; all that it does not name */
  async inspect(desired: Record<NodeId, boolean>): Promise<NodeProcess[]> {
    const pods = await this.listPods();
    return Promise.all(
      listAllNodes(this.topology).map(async ({ id, port }) => {
        const pod = pods.get(this.getPodName(id)) ?? null;
        this.roleLabels.set(id, pod?.metadata?.labels?.[ROLE_LABEL] ?? null);
        const container = { ...getPodProcessStatus(id, pod), wanted: desired[id] !== false };
        if (container.pid === null) return container;
        // A pod that ends loses its network before Kubernetes says so, and refuses nothing any more.
        const hasLeft =
          pod?.metadata?.deletionTimestamp !== undefined && this.exitedAt.has(id) && !this.serving.has(id);
        const isGone = hasLeft || (await isConnectionRefused(pod?.status?.podIP ?? "", port));
        const status = { ...container, pid: container.pid + this.trackExits(id, isGone) };
        if (!isGone) return status;
        const stopped = { ...status, state: "stopped", pid: null } as const;
        if (!status.wanted) return { ...stopped, reason: null };
        // Right after its end nothing waits but its clients, for another master: its log need not be asked.
        const hasJustExited = Date.now() - (this.exitedAt.get(id) ?? 0) < RECENT_EXIT_MS;
        const waitReason = hasJustExited ? null : await this.readWaitReason(id);
        if (waitReason === null && status.state !== "waiting")
          return { ...stopped, reason: "its server has ended" };
        return { ...status, state: "waiting", reason: waitReason };
      }),
    );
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

  /** The image of a node's pod; null where it has none. */
  async getImage(id: NodeId): Promise<string | null> {
    const spec = (await this.listPods()).get(this.getPodName(id))?.spec;
    return spec?.containers.find(({ name }) => name === this.getContainerName(id))?.image ?? null;
  }

  /** Data nodes that share the steward's machine. */
  async listNodesOnSupervisorHost(): Promise<NodeId[]> {
    const pods = await this.listPods();
    const getHost = (id: NodeId) => pods.get(this.getPodName(id))?.spec?.nodeName;
    return this.topology.redis.nodes
      .map(({ id }) => id)
      .filter((id) => getHost(id) === getHost(`${SUPERVISOR_COMPONENT}-0`));
  }

  private async listPods(): Promise<Map<string | undefined, Pod>> {
    const [cache, at] = [this.listCache ?? {}, performance.now()];
    if (cache.listed !== undefined && at - cache.listed.at < POD_LIST_TTL_MS) return cache.listed.pods;
    const action = `looking at the pods of ${this.topology.name}`;
    const query = { labelSelector: formatLabelSelector(this.topology) };
    const { items } = (await this.api.json("pods", { action, query })) as { items: Pod[] };
    cache.listed = { pods: new Map(items.map((pod) => [pod.metadata?.name, pod])), at };
    return cache.listed.pods;
  }

  /** The reason for waiting that the start script has given; null when that was not the last that was said. */
  private async readWaitReason(id: NodeId): Promise<string | null> {
    const query = { container: this.getContainerName(id), tailLines: "1" };
    const action = `reading the log of ${id}`;
    const lastLine = await this.api
      .text(`pods/${this.getPodName(id)}/log`, { action, query })
      .catch(() => ""); // it may be gone by now
    return /(?<=: waits: ).*$/m.exec(lastLine)?.[0] ?? null;
  }

  /**
   * Has the Services `NAME-master` and `NAME-replicas` lead where they say. Who follows them instead of asking the Sentinels finds a new master
   * some tenths of a second later.
   */
  async labelRoles(snapshot: Snapshot): Promise<void> {
    for (const [node, role] of computeRoleLabels(snapshot)) {
      if (this.roleLabels.get(node) === role) continue;
      const action = `labelling the pod of ${node}`;
      const body = { metadata: { labels: { [ROLE_LABEL]: role } } };
      await this.api.text(`pods/${this.getPodName(node)}`, { method: "PATCH", body, action });
      this.roleLabels.set(node, role);
    }
  }

  /** The same for whoever does not look at pods otherwise. */
  async syncRoleLabels(snapshot: Snapshot): Promise<void> {
    const pods = await this.listPods();
    for (const { node } of snapshot.nodes)
      this.roleLabels.set(node, pods.get(this.getPodName(node))?.metadata?.labels?.[ROLE_LABEL] ?? null);
    await this.labelRoles(snapshot);
  }

  /** As when its machine is drained; another pod takes its place. */
  async replace(id: NodeId): Promise<void> {
    await this.api.text(`pods/${this.getPodName(id)}`, {
      method: "DELETE",
      action: `ending the pod of ${id}`,
    });
  }

  /** Changes the Secret with the passwords, with which each pod begins: files by name, null for one that goes. */
  async updatePasswordSecret(files: Readonly<Record<string, string | null>>): Promise<void> {
    const data = Object.entries(files).map(([name, content]) => [
      name,
      content === null ? null : Buffer.from(content).toString("base64"),
    ]);
    await this.api.text(`secrets/${getUsersSecretName(this.topology)}`, {
      method: "PATCH",
      body: { data: Object.fromEntries(data) as object },
      action: `keeping passwords of ${this.topology.name}`,
    });
  }

  /** The server's log, and at first that of the one before it, since that may be why it ended. */
  async readLog(id: NodeId, pod: string, since: string): Promise<string | null> {
    const action = `reading the log of ${id}`;
    const query = {
      container: this.getContainerName(id),
      timestamps: "true",
      ...(since !== "" && { sinceTime: since }),
    };
    const read = (extraQuery: Record<string, string>) =>
      this.api
        .text(`pods/${pod}/log`, {
          action,
          query: { ...query, ...extraQuery },
          timeoutMs: LOG_READ_TIMEOUT_MS,
        })
        .catch(() => null); // there is none
    const previous = since === "" ? await read({ previous: "true" }) : null;
    const current = await read({});
    return previous === null ? current : `${previous}${current ?? ""}`;
  }

  /** A shell beside the server of a node. */
  createShell(id: NodeId): PodShell {
    return this.api.createShell(this.getPodName(id), this.getContainerName(id));
  }

  private getContainerName(id: NodeId): string {
    return findNode(this.topology, id)?.kind ?? "";
  }
}

/** The role that the label of each node's pod is to say, first who is no master any more: of two clients would reach either. */
export function computeRoleLabels({ master, nodes }: Snapshot): [NodeId, "master" | "replica" | null][] {
  const roles = nodes.map(({ node, state, role, link }): [NodeId, "master" | "replica" | null] => {
    if (node === master?.node) return [node, role === "master" && state === "up" ? "master" : null];
    return [node, role === "replica" && link === "up" ? "replica" : null];
  });
  return roles.toSorted(([, a], [, b]) => Number(a === "master") - Number(b === "master"));
}

/**
 * Whether a pod's own kernel says that nobody listens: then its server has ended, which the kubelet finds out a second or two later. Whoever
 * hangs, or is out of reach, refuses nothing.
 */
export async function isConnectionRefused(host: string, port: number): Promise<boolean> {
  return (
    getErrorCode(await probeConnect({ host, port, timeout: CONNECT_PROBE_TIMEOUT_MS })) === "ECONNREFUSED"
  );
}

/** A machine that is out of reach has the logs of its pods. */
const LOG_READ_TIMEOUT_MS = 2_000;

/** A watch that is cut off is as silent as one to which nothing happens: ms. */
const POD_LIST_TTL_MS = 10_000;

const CONNECT_PROBE_TIMEOUT_MS = 300;

/** Kubernetes takes a second and more to begin a container again. */
const RECENT_EXIT_MS = 1_000;
