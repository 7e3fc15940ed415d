import { existsSync } from "node:fs";
import { listAllNodes, type ClusterNode, type NodeId, type Topology } from "../../config/topology.ts";
import type { NodeAddress } from "../address-rewrite.ts";
import type { ClusterOnDiskState } from "../node-records.ts";
import { EMPTY_WORKING_CONFIG, type WorkingConfig } from "../working-config.ts";
import { createContainerDiskAccess } from "./container-files.ts";
import type { DockerContainer } from "./container-status.ts";
import type { DockerEngine } from "./docker-engine.ts";
import type { NodeDiskAccess, ContainerNodeConfigFiles } from "../node-files.ts";
import { withVolumeContainer, getVolumeAccessParams } from "./docker-volumes.ts";

/**
 * Returns false if a container's Compose directory has been moved. Its secret mounts are then missing, and
 * Docker refuses access to any of its files.
 */
function hasProjectDir({ projectDir }: DockerContainer): boolean {
  return projectDir === null || existsSync(projectDir);
}

/** Access to the files in the nodes' volumes, whether or not a node has a container. */
export class NodeVolumeFileAccess {
  /**
   * Caches the data set ID by container. The ID is assigned when the node starts and does not change until
   * its next start.
   */
  private readonly dataIdCache = new Map<string, { startedAt: number | null; dataId: string | null }>();

  constructor(
    private readonly engine: DockerEngine,
    private readonly topology: Topology,
    private readonly files: ContainerNodeConfigFiles,
    private readonly findContainer: (id: NodeId) => Promise<DockerContainer | null>,
    private readonly report: (line: string) => void,
  ) {}

  /** Reads the roles that the nodes have recorded in their volumes. */
  async readRecords(lastAddresses: readonly NodeAddress[]): Promise<Omit<ClusterOnDiskState, "positions">> {
    return this.files.readRecords((node, work) => this.withDisk(node, work), lastAddresses);
  }

  /** Returns each node's data set ID, or null for a node without a container. */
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
    const dataId = await this.files.readDataId(createContainerDiskAccess(this.engine, id));
    this.dataIdCache.set(id, { startedAt, dataId });
    return dataId;
  }

  /** Updates the addresses in the files of all stopped nodes to match the topology. */
  async updateAddresses(lastAddresses: readonly NodeAddress[]): Promise<void> {
    const updateNode = async (node: ClusterNode) => {
      // A running node rewrites its own configuration.
      if ((await this.findContainer(node.id))?.pid != null) return;
      await this.withDisk(node, (disk) => this.files.updateAddresses(disk, node, lastAddresses));
    };
    await Promise.all(listAllNodes(this.topology).map(updateNode));
  }

  async readWorkingCopy(node: ClusterNode): Promise<WorkingConfig> {
    return (
      (await this.withDisk(node, (disk) => this.files.readWorkingCopy(disk, node))) ?? EMPTY_WORKING_CONFIG
    );
  }

  /**
   * Runs `work` on a node's disk, through its container or a temporary one that mounts its volume. Returns
   * null if there is neither a container nor a volume.
   */
  private async withDisk<T>(
    node: ClusterNode,
    work: (disk: NodeDiskAccess) => Promise<T>,
  ): Promise<T | null> {
    const container = await this.findContainer(node.id);
    if (container !== null && hasProjectDir(container))
      return work(createContainerDiskAccess(this.engine, container.id));
    const mount = getVolumeAccessParams(this.engine, this.topology, node.id);
    return withVolumeContainer(mount, this.report, (id) => work(createContainerDiskAccess(this.engine, id)));
  }
}
