import { existsSync } from "node:fs";
import { allNodes, type ClusterNode, type NodeId, type Topology } from "../../topology/model.ts";
import type { Placed } from "../readdress.ts";
import type { Records } from "../records.ts";
import { NO_COPY, type WorkingCopy } from "../working-text.ts";
import { diskOf } from "./archive.ts";
import type { Container } from "./containers.ts";
import type { Engine } from "./engine.ts";
import type { NodeDisk, NodeFiles } from "../node-files.ts";
import { withVolume, volumeOf } from "./volume.ts";

/** The engine shows no file of a container that mounts one which is gone: its secrets, in a directory that was moved. */
function isWhereItWas({ project }: Container): boolean {
  return project === null || existsSync(project);
}

/** The contents of nodes' volumes, whether they have a container or not. */
export class NodeVolumes {
  /** By container: a data set gets its name when the node starts, and keeps it until the next start. */
  private readonly named = new Map<string, { startedAt: number | null; dataId: string | null }>();

  constructor(
    private readonly engine: Engine,
    private readonly topology: Topology,
    private readonly files: NodeFiles,
    private readonly containerOf: (id: NodeId) => Promise<Container | null>,
    private readonly report: (line: string) => void,
  ) {}

  /** The records that the nodes have written of their own roles. */
  async records(placed: readonly Placed[]): Promise<Omit<Records, "positions">> {
    return this.files.records((node, work) => this.within(node, work), placed);
  }

  /** The name of the data set of each node; null for one that has no container. */
  async dataSets(containers: readonly Container[]): Promise<Record<NodeId, string | null>> {
    const sets = this.topology.redis.nodes.map(async ({ id }): Promise<[NodeId, string | null]> => {
      const container = containers.find(({ node }) => node === id);
      return [id, container === undefined ? null : await this.dataSetOf(container)];
    });
    return Object.fromEntries(await Promise.all(sets));
  }

  private async dataSetOf({ id, startedAt }: Container): Promise<string | null> {
    const known = this.named.get(id);
    if (known?.startedAt === startedAt && known.dataId !== null) return known.dataId;
    const dataId = await this.files.dataId(diskOf(this.engine, id));
    this.named.set(id, { startedAt, dataId });
    return dataId;
  }

  /** Has all that stopped nodes remember of one another say where they are now. */
  async readdress(placed: readonly Placed[]): Promise<void> {
    const one = async (node: ClusterNode) => {
      // A node that runs rewrites the file itself.
      if ((await this.containerOf(node.id))?.pid != null) return;
      await this.within(node, (disk) => this.files.readdress(disk, node, placed));
    };
    await Promise.all(allNodes(this.topology).map(one));
  }

  async copyOf(node: ClusterNode): Promise<WorkingCopy> {
    return (await this.within(node, (disk) => this.files.copy(disk, node))) ?? NO_COPY;
  }

  /** Through the node's container, or one that has its volume for a moment; null where there is neither. */
  private async within<T>(node: ClusterNode, work: (disk: NodeDisk) => Promise<T>): Promise<T | null> {
    const container = await this.containerOf(node.id);
    if (container !== null && isWhereItWas(container)) return work(diskOf(this.engine, container.id));
    const use = volumeOf(this.engine, this.topology, node.id);
    return withVolume(use, this.report, (id) => work(diskOf(this.engine, id)));
  }
}
