import { createInterface } from "node:readline";
import * as z from "zod";
import { DOCKER_LABELS } from "../../render/compose/compose-node-service.ts";
import type { NodeId } from "../../config/topology.ts";
import {
  inspectContainer,
  listContainerIds,
  describeExitCode,
  type DockerContainer,
} from "./container-status.ts";
import type { DockerEngine } from "./docker-engine.ts";

const dockerEventSchema = z.object({
  Action: z.string(),
  Actor: z.object({ ID: z.string(), Attributes: z.record(z.string(), z.string()) }),
});

/**
 * The Docker events that change a container's state. The filter excludes health check events, which arrive
 * every few seconds.
 */
const STATE_CHANGE_EVENTS = [
  "create",
  "start",
  "die",
  "pause",
  "unpause",
  "destroy",
  "rename",
  "oom",
  "update",
];

/**
 * Tracks the containers of one cluster. Without a watch, every call queries the engine for all containers.
 * During a watch, only containers with new Docker events are inspected again.
 */
export class ContainerStateCache {
  private cached: Map<string, DockerContainer> | null = null;
  private readonly stale = new Set<string>();
  private readonly refreshing = new Map<string, Promise<void>>();
  private readonly exitReasons = new Map<NodeId, string>();
  /** The nodes that have had an OOM kill and whose container has not exited yet. */
  private readonly oomKilledNodes = new Set<NodeId>();
  private isWatching = false;

  constructor(
    private readonly engine: Pick<DockerEngine, "json" | "stream">,
    private readonly cluster: string,
    /**
     * Identifies this cluster's containers, because a cluster in another directory may have the same name.
     */
    private readonly isManaged: (container: DockerContainer) => boolean,
  ) {}

  async getAll(): Promise<DockerContainer[]> {
    if (this.cached === null || !this.isWatching) return this.refreshAll();
    const { cached } = this;
    for (const id of this.stale) this.refreshing.set(id, this.refresh(cached, id));
    // Also wait for refreshes that another caller started, because those entries are stale until they finish.
    await Promise.all(this.refreshing.values());
    return [...cached.values()];
  }

  /** Returns why a node's container last exited, or null if no exit was observed. */
  getExitReason(node: NodeId): string | null {
    return this.exitReasons.get(node) ?? null;
  }

  /**
   * Watches Docker events until `signal` aborts, and calls `onChange` for each event of the cluster's
   * containers.
   */
  async watch(signal: AbortSignal, onChange: () => void): Promise<void> {
    const stream = await this.engine.stream("GET", "/events", {
      action: "watching Docker events",
      query: {
        filters: JSON.stringify({
          type: ["container"],
          event: STATE_CHANGE_EVENTS,
          label: [`${DOCKER_LABELS.cluster}=${this.cluster}`],
        }),
      },
      signal,
      timeoutMs: 0,
    });
    this.cached = null; // events before the subscription were missed
    this.isWatching = true;
    const lines = createInterface({ input: stream, crlfDelay: Infinity });
    stream.once("error", () => lines.close()); // the connection to the engine was lost
    try {
      for await (const line of lines) {
        this.handleEvent(dockerEventSchema.parse(JSON.parse(line)));
        onChange();
      }
    } finally {
      this.isWatching = false;
    }
  }

  private handleEvent({ Action, Actor }: z.infer<typeof dockerEventSchema>): void {
    const node = Actor.Attributes[DOCKER_LABELS.node] ?? "";
    this.stale.add(Actor.ID);
    if (Action === "oom") this.oomKilledNodes.add(node);
    if (Action !== "die") return;
    const wasOomKilled = this.oomKilledNodes.delete(node);
    const exitCode = Number(Actor.Attributes["exitCode"]);
    this.exitReasons.set(
      node,
      wasOomKilled ? "killed by the kernel: out of memory" : describeExitCode(exitCode),
    );
  }

  private async refreshAll(): Promise<DockerContainer[]> {
    this.stale.clear(); // clear first, so that events during the query mark entries as stale again
    const ids = await listContainerIds(this.engine, this.cluster);
    const inspected = await Promise.all(ids.map((id) => inspectContainer(this.engine, id)));
    const containers = inspected.filter((each) => this.isNode(each));
    this.cached = new Map(containers.map((each) => [each.id, each]));
    return containers;
  }

  /**
   * Returns true for a managed node's container. The supervisor's container belongs to the cluster but is not
   * a node.
   */
  private isNode(container: DockerContainer | null): container is DockerContainer {
    return container !== null && container.node !== "" && this.isManaged(container);
  }

  private async refresh(cached: Map<string, DockerContainer>, id: string): Promise<void> {
    this.stale.delete(id); // delete first, so that an event during the query marks it as stale again
    try {
      const container = await inspectContainer(this.engine, id);
      if (this.isNode(container)) cached.set(id, container);
      else cached.delete(id);
    } catch (error) {
      this.stale.add(id);
      throw error;
    } finally {
      this.refreshing.delete(id);
    }
  }
}
