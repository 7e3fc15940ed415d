import { existsSync } from "node:fs";
import { listAllNodes, type ClusterNode, type NodeId, type Topology } from "../../topology/model.ts";
import type { NodeAddress } from "../readdress.ts";
import type { NodeRecords } from "../records.ts";
import { EMPTY_WORKING_COPY, type WorkingCopy } from "../working-text.ts";
import { createContainerDisk } from "./archive.ts";
import type { DockerContainer } from "./containers.ts";
import type { DockerEngine } from "./engine.ts";
import type { NodeDisk, NodeFiles } from "../node-files.ts";
import { withVolumeContainer, getVolumeAccess } from "./volume.ts";

/** The engine shows no file of a container that mounts one which is gone: its secrets, in a directory that was moved. */
function hasProjectDir({ projectDir }: DockerContainer): boolean {
  return projectDir === null || existsSync(projectDir);
}

/** The contents of nodes' volumes, whether they have a container or not. */
export class NodeVolumes {
  /** By container: a data set gets its name when the node starts, and keeps it until the next start. */
  private readonly dataIdCache = new Map<string, { startedAt: number | null; dataId: string | null }>();

  constructor(
    private readonly engine: DockerEngine,
    private readonly topology: Topology,
    private readonly files: NodeFiles,
    private readonly findContainer: (id: NodeId) => Promise<DockerContainer | null>,
    private readonly report: (line: string) => void,
  ) {}

  /** The records that the nodes have written of their own roles. */
  async readRecords(lastAddresses: readonly NodeAddress[]): Promise<Omit<NodeRecords, "positions">> {
    return this.files.readRecords((node, work) => this.withDisk(node, work), lastAddresses);
  }

  /** The name of the data set of each node; null for one that has no container. */
  async readDataIds(containers: readonly DockerContainer[]): Promise<Record<NodeId, string | null>> {
    const entries = this.topology.redis.nodes.map(async ({ id }): Promise<[NodeId, string | null]> => {
      const container = containers.find(({ node }) => node === id);
      return [id, container === undefined ? null : await this.readDataId(container)];
    });
    return Object.fromEntries(await Promise.all(entries));
  }

  private async readDataId({ id, startedAt }: DockerContainer): Promise<string | null> {
    const cached = this.dataIdCache.get(id);
    if (cached?.startedAt === startedAt && cached.dataId !== null) return cached.dataId;
    const dataId = await this.files.readDataId(createContainerDisk(this.engine, id));
    this.dataIdCache.set(id, { startedAt, dataId });
    return dataId;
  }

  /** Has all that stopped nodes remember of one another say where they are now. */
  async updateAddresses(lastAddresses: readonly NodeAddress[]): Promise<void> {
    const updateNode = async (node: ClusterNode) => {
      // A node that runs rewrites the file itself.
      if ((await this.findContainer(node.id))?.pid != null) return;
      await this.withDisk(node, (disk) => this.files.updateAddresses(disk, node, lastAddresses));
    };
    await Promise.all(listAllNodes(this.topology).map(updateNode));
  }

  async readWorkingCopy(node: ClusterNode): Promise<WorkingCopy> {
    return (
      (await this.withDisk(node, (disk) => this.files.readWorkingCopy(disk, node))) ?? EMPTY_WORKING_COPY
    );
  }

  /** Through the node's container, or one that has its volume for a moment; null where there is neither. */
  private async withDisk<T>(node: ClusterNode, work: (disk: NodeDisk) => Promise<T>): Promise<T | null> {
    const container = await this.findContainer(node.id);
    if (container !== null && hasProjectDir(container))
      return work(createContainerDisk(this.engine, container.id));
    const mount = getVolumeAccess(this.engine, this.topology, node.id);
    return withVolumeContainer(mount, this.report, (id) => work(createContainerDisk(this.engine, id)));
  }
}
