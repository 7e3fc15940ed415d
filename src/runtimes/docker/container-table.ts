import { createInterface } from "node:readline";
import * as z from "zod";
import { DOCKER_LABELS } from "../../render/compose-service.ts";
import type { NodeId } from "../../topology/model.ts";
import { inspectContainer, listContainerIds, describeExitCode, type DockerContainer } from "./containers.ts";
import type { DockerEngine } from "./engine.ts";

const dockerEventSchema = z.object({
  Action: z.string(),
  Actor: z.object({ ID: z.string(), Attributes: z.record(z.string(), z.string()) }),
});

/** Events after which a container is another than before. Health checks alone come every few seconds. */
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
 * The containers of one cluster. Asked for once it asks the engine for all; while it watches, the engine tells what
 * changes, and only that is asked for again.
 */
export class ContainerCache {
  private cached: Map<string, DockerContainer> | null = null;
  private readonly stale = new Set<string>();
  private readonly refreshing = new Map<string, Promise<void>>();
  private readonly exitReasons = new Map<NodeId, string>();
  /** Nodes of which the kernel has killed a process for memory, and that have not ended yet. */
  private readonly oomKilledNodes = new Set<NodeId>();
  private isWatching = false;

  constructor(
    private readonly engine: Pick<DockerEngine, "json" | "stream">,
    private readonly cluster: string,
    /** Another directory's cluster may have the same name. */
    private readonly isManaged: (container: DockerContainer) => boolean,
  ) {}

  async getAll(): Promise<DockerContainer[]> {
    if (this.cached === null || !this.isWatching) return this.refreshAll();
    const { cached } = this;
    for (const id of this.stale) this.refreshing.set(id, this.refresh(cached, id));
    // Also those that another caller has begun: what they were begun for is not known before they are done.
    await Promise.all(this.refreshing.values());
    return [...cached.values()];
  }

  /** How a node's last container ended, as far as we have seen it. */
  getExitReason(node: NodeId): string | null {
    return this.exitReasons.get(node) ?? null;
  }

  /** Listens to the engine until `signal` aborts, and calls `onChange` for whatever happens to a container of ours. */
  async watch(signal: AbortSignal, onChange: () => void): Promise<void> {
    const stream = await this.engine.stream("GET", "/events", {
      action: "listening to Docker",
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
    this.cached = null; // whatever happened before we listened
    this.isWatching = true;
    const lines = createInterface({ input: stream, crlfDelay: Infinity });
    stream.once("error", () => lines.close()); // the engine has gone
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
    this.stale.clear(); // before asking: what happens meanwhile counts again
    const ids = await listContainerIds(this.engine, this.cluster);
    const inspected = await Promise.all(ids.map((id) => inspectContainer(this.engine, id)));
    const containers = inspected.filter((each) => this.isNode(each));
    this.cached = new Map(containers.map((each) => [each.id, each]));
    return containers;
  }

  /** A steward in a container is the cluster's, and no node. */
  private isNode(container: DockerContainer | null): container is DockerContainer {
    return container !== null && container.node !== "" && this.isManaged(container);
  }

  private async refresh(cached: Map<string, DockerContainer>, id: string): Promise<void> {
    this.stale.delete(id); // before asking, as above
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
