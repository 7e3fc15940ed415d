import type { Pod } from "kubernetes-types/core/v1.d.ts";
import type { NodeProcess, Snapshot } from "../../cluster/snapshot.ts";
import { errorCode } from "../../errors.ts";
import { ROLE, usersSecret, selector } from "../../render/kubernetes/objects.ts";
import { STEWARD } from "../../render/kubernetes/steward.ts";
import { objectName } from "../../topology/kubernetes.ts";
import { allNodes, findNode, type NodeId, type Topology } from "../../topology/model.ts";
import { KubernetesApi, type PodShell } from "./api.ts";
import { processOfPod } from "./pod-process.ts";
import { connectError } from "../state/ports.ts";

/** The pods of a cluster's nodes, and what runs in them, as Kubernetes tells of them. */
export class Pods {
  private readonly api: KubernetesApi;
  /** The value of the label of each node's pod; a new pod has none. */
  private readonly labelled = new Map<NodeId, string | null>();

  /** How often a node's server was seen gone in a container that stayed: another one there is another process. */
  private readonly ends = new Map<NodeId, number>();
  /** Nodes whose server was there at the last look. */
  private readonly serving = new Set<NodeId>();
  /** When a server was last seen gone that had been there before: wall clock ms. */
  private readonly endedAt = new Map<NodeId, number>();
  /** The pods as they were listed since the watch last told of anything, and when (monotonic ms); null without a watch. */
  private sinceChange: { listed?: { pods: Map<string | undefined, Pod>; at: number } } | null = null;

  constructor(
    private readonly topology: Topology,
    namespace: string,
  ) {
    this.api = new KubernetesApi(namespace);
  }

  nameOf(id: NodeId): string {
    return objectName(this.topology.name, id);
  }

  /** Has Kubernetes tell what happens to pods, until `signal` aborts or it ends the answer. */
  async watch(signal: AbortSignal, onChange: () => void): Promise<void> {
    const doing = `watching the pods of ${this.topology.name}`;
    const query = { labelSelector: selector(this.topology), watch: "true", resourceVersion: "0" }; // from its cache: it is only a hint
    try {
      for await (const _ of await this.api.stream("pods", { doing, query, signal })) {
        this.sinceChange = {};
        onChange();
      }
    } finally {
      this.sinceChange = null;
    }
  }

  /** @param wanted which nodes are meant to be up; all that it does not name */
  async inspect(wanted: Record<NodeId, boolean>): Promise<NodeProcess[]> {
    const pods = await this.all();
    return Promise.all(
      allNodes(this.topology).map(async ({ id, port }) => {
        const pod = pods.get(this.nameOf(id)) ?? null;
        this.labelled.set(id, pod?.metadata?.labels?.[ROLE] ?? null);
        const container = { ...processOfPod(id, pod), wanted: wanted[id] !== false };
        if (container.pid === null) return container;
        // A pod that ends loses its network before Kubernetes says so, and refuses nothing any more.
        const hasLeft =
          pod?.metadata?.deletionTimestamp !== undefined && this.endedAt.has(id) && !this.serving.has(id);
        const isGone = hasLeft || (await refuses(pod?.status?.podIP ?? "", port));
        const seen = { ...container, pid: container.pid + this.countEnds(id, isGone) };
        if (!isGone) return seen;
        const stopped = { ...seen, state: "stopped", pid: null } as const;
        if (!seen.wanted) return { ...stopped, reason: null };
        // Right after its end nothing waits but its clients, for another master: its log need not be asked.
        const justEnded = Date.now() - (this.endedAt.get(id) ?? 0) < JUST_MS;
        const waits = justEnded ? null : await this.whyWaiting(id);
        if (waits === null && seen.state !== "waiting") return { ...stopped, reason: "its server has ended" };
        return { ...seen, state: "waiting", reason: waits };
      }),
    );
  }

  private countEnds(id: NodeId, isGone: boolean): number {
    const before = this.ends.get(id) ?? 0;
    const hasEnded = isGone && this.serving.delete(id);
    const ends = hasEnded ? before + 1 : before;
    if (hasEnded) this.endedAt.set(id, Date.now());
    if (!isGone) this.serving.add(id);
    this.ends.set(id, ends);
    return ends;
  }

  /** The image of a node's pod; null where it has none. */
  async imageOf(id: NodeId): Promise<string | null> {
    const spec = (await this.all()).get(this.nameOf(id))?.spec;
    return spec?.containers.find(({ name }) => name === this.containerOf(id))?.image ?? null;
  }

  /** Data nodes that share the steward's machine. */
  async besideSteward(): Promise<NodeId[]> {
    const pods = await this.all();
    const machineOf = (id: NodeId) => pods.get(this.nameOf(id))?.spec?.nodeName;
    return this.topology.redis.nodes
      .map(({ id }) => id)
      .filter((id) => machineOf(id) === machineOf(`${STEWARD}-0`));
  }

  private async all(): Promise<Map<string | undefined, Pod>> {
    const [known, at] = [this.sinceChange ?? {}, performance.now()];
    if (known.listed !== undefined && at - known.listed.at < LISTED_MS) return known.listed.pods;
    const doing = `looking at the pods of ${this.topology.name}`;
    const query = { labelSelector: selector(this.topology) };
    const { items } = (await this.api.json("pods", { doing, query })) as { items: Pod[] };
    known.listed = { pods: new Map(items.map((pod) => [pod.metadata?.name, pod])), at };
    return known.listed.pods;
  }

  /** The reason for waiting that the start script has given; null when that was not the last that was said. */
  private async whyWaiting(id: NodeId): Promise<string | null> {
    const query = { container: this.containerOf(id), tailLines: "1" };
    const doing = `reading the log of ${id}`;
    const said = await this.api.text(`pods/${this.nameOf(id)}/log`, { doing, query }).catch(() => ""); // it may be gone by now
    return /(?<=: waits: ).*$/m.exec(said)?.[0] ?? null;
  }

  /**
   * Has the Services `NAME-master` and `NAME-replicas` lead where they say. Who follows them instead of asking the Sentinels finds a new master
   * some tenths of a second later.
   */
  async labelRoles(snapshot: Snapshot): Promise<void> {
    for (const [node, role] of rolesOf(snapshot)) {
      if (this.labelled.get(node) === role) continue;
      const doing = `labelling the pod of ${node}`;
      const change = { metadata: { labels: { [ROLE]: role } } };
      await this.api.text(`pods/${this.nameOf(node)}`, { method: "PATCH", change, doing });
      this.labelled.set(node, role);
    }
  }

  /** The same for whoever does not look at pods otherwise. */
  async lead(snapshot: Snapshot): Promise<void> {
    const pods = await this.all();
    for (const { node } of snapshot.nodes)
      this.labelled.set(node, pods.get(this.nameOf(node))?.metadata?.labels?.[ROLE] ?? null);
    await this.labelRoles(snapshot);
  }

  /** As when its machine is drained; another pod takes its place. */
  async replace(id: NodeId): Promise<void> {
    await this.api.text(`pods/${this.nameOf(id)}`, { method: "DELETE", doing: `ending the pod of ${id}` });
  }

  /** Changes the Secret with the passwords, with which each pod begins: files by name, null for one that goes. */
  async keepPasswords(files: Readonly<Record<string, string | null>>): Promise<void> {
    const data = Object.entries(files).map(([name, held]) => [
      name,
      held === null ? null : Buffer.from(held).toString("base64"),
    ]);
    await this.api.text(`secrets/${usersSecret(this.topology)}`, {
      method: "PATCH",
      change: { data: Object.fromEntries(data) as object },
      doing: `keeping passwords of ${this.topology.name}`,
    });
  }

  /** The server's log, and at first that of the one before it, since that may be why it ended. */
  async readLog(id: NodeId, pod: string, since: string): Promise<string | null> {
    const doing = `reading the log of ${id}`;
    const query = {
      container: this.containerOf(id),
      timestamps: "true",
      ...(since !== "" && { sinceTime: since }),
    };
    const read = (more: Record<string, string>) =>
      this.api
        .text(`pods/${pod}/log`, { doing, query: { ...query, ...more }, deadlineMs: LOG_MS })
        .catch(() => null); // there is none
    const before = since === "" ? await read({ previous: "true" }) : null;
    const now = await read({});
    return before === null ? now : `${before}${now ?? ""}`;
  }

  /** A shell beside the server of a node. */
  shellIn(id: NodeId): PodShell {
    return this.api.shellIn(this.nameOf(id), this.containerOf(id));
  }

  private containerOf(id: NodeId): string {
    return findNode(this.topology, id)?.kind ?? "";
  }
}

/** The role that the label of each node's pod is to say, first who is no master any more: of two clients would reach either. */
export function rolesOf({ master, nodes }: Snapshot): [NodeId, "master" | "replica" | null][] {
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
export async function refuses(host: string, port: number): Promise<boolean> {
  return errorCode(await connectError({ host, port, timeout: REFUSED_WITHIN_MS })) === "ECONNREFUSED";
}

/** A machine that is out of reach has the logs of its pods. */
const LOG_MS = 2_000;

/** A watch that is cut off is as silent as one to which nothing happens: ms. */
const LISTED_MS = 10_000;

const REFUSED_WITHIN_MS = 300;

/** Kubernetes takes a second and more to begin a container again. */
const JUST_MS = 1_000;
