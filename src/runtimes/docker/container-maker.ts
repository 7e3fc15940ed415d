import { existsSync } from "node:fs";
import { describeError, VedetteError } from "../../errors.ts";
import { getContainerName } from "../../topology/docker.ts";
import { listAllNodes, type ClusterNode, type NodeId, type Topology } from "../../topology/model.ts";
import type { ContainerAuxService } from "../../topology/companions.ts";
import { findClusterByPath, formatClusterSuffix, type OtherCluster } from "../state/other-clusters.ts";
import { describePortHolder, findPortConflicts, describePortConflict } from "../state/ports.ts";
import { findNetworkBlockers, findSubnetConflicts } from "./network.ts";
import type { ContainerCache } from "./container-table.ts";
import { inspectContainer, type DockerContainer } from "./containers.ts";
import type { DockerEngine } from "./engine.ts";
import { ensureImage, getImageId } from "./images.ts";
import type { ComposeProject } from "./project.ts";

/** Has Compose make the containers that are missing. It leaves those that run as they are. */
export class ContainerProvisioner {
  constructor(
    private readonly engine: DockerEngine,
    private readonly topology: Topology,
    private readonly table: ContainerCache,
    private readonly project: ComposeProject,
    private readonly report: (line: string) => void,
  ) {}

  async provisionNodes(ids: readonly NodeId[]): Promise<void> {
    const outdated = [
      ...new Set([...(await this.findOutdated(ids)), ...(await this.findWithOutdatedImage(ids))]),
    ];
    if (outdated.length === 0) return;
    await this.assertNoNameConflicts(listAllNodes(this.topology).map(({ id }) => id));
    await ensureImage(this.engine, this.topology.docker.images.redis, this.report);
    await this.create(outdated);
  }

  /** The same for companions. Those whose image cannot be had are left out, and why is told. */
  async provisionAuxServices(services: readonly ContainerAuxService[]): Promise<void> {
    const outdated = await this.findOutdated(services.map(({ id }) => id));
    // A password that cannot be read is no reason to go without exporters.
    if (services.some(({ kind }) => kind === "grafana")) this.project.writeGrafanaPassword();
    const available = await this.ensureImages(services.filter(({ id }) => outdated.includes(id)));
    if (available.length === 0) return;
    await this.assertNoNameConflicts(available);
    await this.create(available);
  }

  /** Those of `ids` that do not run and have no container, or one of an earlier topology. */
  private async findOutdated(ids: readonly NodeId[]): Promise<NodeId[]> {
    const containers = await this.table.getAll();
    await this.project.write();
    const stopped = ids.filter((id) => containers.find(({ node }) => node === id)?.pid == null);
    return this.project.findOutdated(stopped, new Set(containers.map(({ node }) => node)));
  }

  /** Those that do not run, and were made before the tag of their image was pulled anew: nothing in Compose's file tells. */
  private async findWithOutdatedImage(ids: readonly NodeId[]): Promise<NodeId[]> {
    const stopped = (await this.table.getAll()).filter(({ node, pid }) => pid === null && ids.includes(node));
    const currentImageId =
      stopped.length === 0 ? null : await getImageId(this.engine, this.topology.docker.images.redis);
    return stopped
      .filter((each) => currentImageId !== null && each.imageId !== currentImageId)
      .map(({ node }) => node);
  }

  private async ensureImages(services: readonly ContainerAuxService[]): Promise<NodeId[]> {
    const available: NodeId[] = [];
    const failedImages = new Set<string>();
    for (const { id, kind } of services) {
      const image = this.topology.docker.images[kind];
      if (failedImages.has(image)) continue;
      try {
        await ensureImage(this.engine, image, this.report);
        available.push(id);
      } catch (error) {
        failedImages.add(image);
        this.report(`${id} cannot be made: ${describeError(error)}`);
      }
    }
    return available;
  }

  private async create(ids: readonly NodeId[]): Promise<void> {
    this.report(`making the containers ${ids.join(", ")} ...`);
    await this.project.create(ids);
  }

  /** Containers with the names of ours that somebody else has made, as sentences. */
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

  /** The obstacles that keep nodes from starting, as sentences. */
  async findStartBlockers(nodes: readonly ClusterNode[]): Promise<string[]> {
    const foreign = await this.findNameConflicts(listAllNodes(this.topology).map(({ id }) => id));
    const networkBlockers = await findNetworkBlockers(this.engine, this.topology, await this.table.getAll());
    const [ports, subnets] = await Promise.all([
      findPortConflicts(nodes),
      findSubnetConflicts(this.engine, this.topology),
    ]);
    // A container of the same name has the ports as well.
    return [
      ...networkBlockers,
      ...foreign,
      ...subnets,
      ...(foreign.length > 0 ? [] : ports.map(describePortConflict)),
    ];
  }

  /** The container or process that has the port of a node that is not there. */
  async describePortOwner({ id, port }: ClusterNode): Promise<string> {
    const container = await inspectContainer(this.engine, getContainerName(this.topology.name, id));
    if (container !== null && !this.project.isManaged(container))
      return `container ${container.name}${describeContainerOwner(container)}`;
    return describePortHolder(port) ?? "another process";
  }

  /** Compose would take containers of the same project name for its own, and make them anew. */
  private async assertNoNameConflicts(ids: readonly NodeId[]): Promise<void> {
    const [first] = await this.findNameConflicts(ids);
    if (first !== undefined) throw new VedetteError(`making containers of ${this.topology.name}: ${first}`);
  }
}

/** Whose a container is, as ` of cluster NAME in DIRECTORY` where Vedette has made it. */
export function describeContainerOwner(container: DockerContainer): string {
  const cluster = findOwningCluster(container);
  if (cluster !== null) return formatClusterSuffix(cluster);
  return container.projectDir === null
    ? ", not made by Compose"
    : `, made by Compose in ${container.projectDir}`;
}

/** Null also when another cluster is now where that one was. */
function findOwningCluster({ projectDir, owner }: DockerContainer): OtherCluster | null {
  const cluster = projectDir === null ? null : findClusterByPath(projectDir);
  return cluster?.marker.id === owner ? cluster : null;
}

function describeNameConflict(container: DockerContainer): string {
  const isProjectDeleted = container.projectDir !== null && !existsSync(container.projectDir);
  const remediation = isProjectDeleted
    ? `that directory is no more: take the container away (docker rm --force ${container.name}), its data stays in its volume, which \`vedette up\` goes on with`
    : findOwningCluster(container) === null
      ? "take it down there (`docker compose down` keeps the data in its volumes, which `vedette up` goes on with)"
      : "give this cluster another `name` and other ports";
  return `there is a container ${container.name} already${describeContainerOwner(container)}: ${remediation}`;
}
