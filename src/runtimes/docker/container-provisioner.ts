import { existsSync } from "node:fs";
import { describeError, VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, setting, shell, vedette } from "../../base/remedy.ts";
import { assertDefaultImageKeepsRelease } from "../../cluster/versions/default-image-policy.ts";
import { getContainerName } from "../../config/settings/docker-settings.ts";
import {
  findNode,
  listAllNodes,
  type ClusterNode,
  type NodeId,
  type Topology,
} from "../../config/topology.ts";
import type { ContainerAuxService } from "../../config/aux-services.ts";
import { replaceFileIfChanged } from "../../state/state-files.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import {
  findClusterByPath,
  formatOwningClusterSuffix,
  type OtherCluster,
} from "../control-plane/other-clusters.ts";
import {
  findPortOwner,
  findPortConflicts,
  describePortConflict,
} from "../control-plane/processes/port-probes.ts";
import { findNetworkRecreationBlockers, findSubnetConflicts } from "./docker-network.ts";
import type { ContainerStateCache } from "./container-cache.ts";
import { inspectContainer, type DockerContainer } from "./container-status.ts";
import type { DockerEngine } from "./docker-engine.ts";
import { ensureImage, getImageId } from "./docker-images.ts";
import type { ComposeProject } from "./compose-project.ts";
import type { PortOwner } from "../../cluster/advice/node-causes.ts";

/** Creates missing and outdated containers through Compose. Never changes a running container. */
export class ContainerProvisioner {
  constructor(
    private readonly engine: DockerEngine,
    private readonly topology: Topology,
    private readonly table: ContainerStateCache,
    private readonly project: ComposeProject,
    private readonly report: (line: string) => void,
  ) {}

  /** Throws if new containers would run another feature release only because the default image has changed. */
  async assertNoImplicitUpgrade(): Promise<void> {
    assertDefaultImageKeepsRelease(this.topology, await this.listNodeImages());
  }

  private async listNodeImages(): Promise<string[]> {
    const nodes = (await this.table.getAll()).filter(({ node }) => findNode(this.topology, node) !== null);
    return [...new Set(nodes.map(({ image }) => image))];
  }

  async provisionNodes(ids: readonly NodeId[]): Promise<void> {
    await this.assertNoImplicitUpgrade();
    const outdated = [
      ...new Set([...(await this.findOutdated(ids)), ...(await this.findWithOutdatedImage(ids))]),
    ];
    if (outdated.length > 0) {
      await this.assertNoNameConflicts(listAllNodes(this.topology).map(({ id }) => id));
      await ensureImage(this.engine, this.topology.images.redis, this.report);
      await this.create(outdated);
    }
    // An incomplete upgrade keeps the previous record.
    const [image, ...others] = await this.listNodeImages();
    if (image !== undefined && others.length === 0)
      replaceFileIfChanged(getStatePaths(this.topology).serverImage, image);
  }

  /**
   * Creates the missing and outdated containers of auxiliary services. Skips and reports those whose image is
   * unavailable.
   */
  async provisionAuxServices(services: readonly ContainerAuxService[]): Promise<void> {
    const outdated = await this.findOutdated(services.map(({ id }) => id));
    // Write the password only for Grafana, so that an unreadable password does not block the exporters.
    if (services.some(({ kind }) => kind === "grafana")) this.project.writeGrafanaPassword();
    const available = await this.ensureImages(services.filter(({ id }) => outdated.includes(id)));
    if (available.length === 0) return;
    await this.assertNoNameConflicts(available);
    await this.create(available);
  }

  /**
   * Returns the `ids` that are not running and whose container is missing or was created from an earlier
   * topology.
   */
  private async findOutdated(ids: readonly NodeId[]): Promise<NodeId[]> {
    const containers = await this.table.getAll();
    await this.project.write();
    const stopped = ids.filter((id) => containers.find(({ node }) => node === id)?.pid == null);
    return this.project.findOutdated(stopped, new Set(containers.map(({ node }) => node)));
  }

  /**
   * Returns the stopped nodes whose container was created before its image tag was pulled again. The Compose
   * file does not reveal this.
   */
  private async findWithOutdatedImage(ids: readonly NodeId[]): Promise<NodeId[]> {
    const stopped = (await this.table.getAll()).filter(({ node, pid }) => pid === null && ids.includes(node));
    const currentImageId =
      stopped.length === 0 ? null : await getImageId(this.engine, this.topology.images.redis);
    return stopped
      .filter((each) => currentImageId !== null && each.imageId !== currentImageId)
      .map(({ node }) => node);
  }

  private async ensureImages(services: readonly ContainerAuxService[]): Promise<NodeId[]> {
    const available: NodeId[] = [];
    const failedImages = new Set<string>();
    for (const { id, kind } of services) {
      const image = this.topology.images[kind];
      if (failedImages.has(image)) continue;
      try {
        await ensureImage(this.engine, image, this.report);
        available.push(id);
      } catch (error) {
        failedImages.add(image);
        this.report(`cannot create the container for ${id}: ${describeError(error)}`);
      }
    }
    return available;
  }

  private async create(ids: readonly NodeId[]): Promise<void> {
    this.report(`creating containers for ${ids.join(", ")} ...`);
    await this.project.create(ids);
  }

  /** Returns one sentence for each foreign container that has the name of a managed container. */
  async findNameConflicts(ids: readonly NodeId[]): Promise<string[]> {
    const { name } = this.topology;
    const containers = await Promise.all(
      ids.map((id) => inspectContainer(this.engine, getContainerName(name, id))),
    );
    return containers.flatMap((container) => {
      if (container === null || this.project.isCreatedHere(container)) return [];
      return [describeNameConflict(container)];
    });
  }

  /** Returns one sentence for each problem that prevents the nodes from starting. */
  async findStartBlockers(nodes: readonly ClusterNode[]): Promise<string[]> {
    const foreign = await this.findNameConflicts(listAllNodes(this.topology).map(({ id }) => id));
    const networkBlockers = await findNetworkRecreationBlockers(
      this.engine,
      this.topology,
      await this.table.getAll(),
    );
    const [ports, subnets] = await Promise.all([
      findPortConflicts(nodes),
      findSubnetConflicts(this.engine, this.topology),
    ]);
    // A foreign container with the same name also holds the ports, so do not report them separately.
    return [
      ...networkBlockers,
      ...foreign,
      ...subnets,
      ...(foreign.length > 0 ? [] : ports.map(describePortConflict)),
    ];
  }

  /** Identifies the container or process that uses the port of a node that is not running. */
  async findPortOwner({ id, port }: ClusterNode): Promise<PortOwner> {
    const container = await inspectContainer(this.engine, getContainerName(this.topology.name, id));
    if (container !== null && !this.project.isManaged(container))
      return { description: `container ${container.name}${describeContainerOwner(container)}` };
    return findPortOwner(port);
  }

  /**
   * Throws if a foreign container has a managed name. Compose would treat containers with the same project
   * name as its own and recreate them.
   */
  private async assertNoNameConflicts(ids: readonly NodeId[]): Promise<void> {
    const [first] = await this.findNameConflicts(ids);
    if (first !== undefined)
      throw new VedetteError(`creating the containers of ${this.topology.name}: ${first}`);
  }
}

/**
 * Describes who created a container, as a sentence suffix. For a Vedette container it is
 * ` of cluster NAME in DIRECTORY`.
 */
export function describeContainerOwner(container: DockerContainer): string {
  const cluster = findOwningCluster(container);
  if (cluster !== null) return formatOwningClusterSuffix(cluster);
  return container.projectDir === null
    ? ", not created by Compose"
    : `, created by Compose in ${container.projectDir}`;
}

/**
 * Returns the cluster that created a container. Returns null if there is none, or if its directory now holds
 * a different cluster.
 */
function findOwningCluster({ projectDir, owner }: DockerContainer): OtherCluster | null {
  const cluster = projectDir === null ? null : findClusterByPath(projectDir);
  return cluster?.marker.id === owner ? cluster : null;
}

function describeNameConflict(container: DockerContainer): string {
  const isProjectDeleted = container.projectDir !== null && !existsSync(container.projectDir);
  const remediation = isProjectDeleted
    ? advise`that directory no longer exists; remove the container with ${shell`docker rm --force ${container.name}`} (its volume keeps the data, and ${vedette`up`} reuses it)`
    : findOwningCluster(container) === null
      ? advise`run ${shell`docker compose down`} in that project (its volumes keep the data, and ${vedette`up`} reuses them)`
      : advise`give this cluster a different ${setting("name")} and different ports`;
  return `a container name is already in use by container ${container.name}${describeContainerOwner(container)}: ${formatAdvice(remediation)}`;
}
