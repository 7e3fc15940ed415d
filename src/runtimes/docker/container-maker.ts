import { existsSync } from "node:fs";
import { explain, VedetteError } from "../../errors.ts";
import { containerName } from "../../topology/docker.ts";
import { allNodes, type ClusterNode, type NodeId, type Topology } from "../../topology/model.ts";
import type { Contained } from "../../topology/companions.ts";
import { clusterAround, ofCluster, type OtherCluster } from "../state/other-clusters.ts";
import { portOwner, takenPorts, portSentence } from "../state/ports.ts";
import { guestsInTheWay, takenSubnets } from "./network.ts";
import type { ContainerTable } from "./container-table.ts";
import { inspectContainer, type Container } from "./containers.ts";
import type { Engine } from "./engine.ts";
import { ensureImage, imageId } from "./images.ts";
import type { ComposeProject } from "./project.ts";

/** Has Compose make the containers that are missing. It leaves those that run as they are. */
export class ContainerMaker {
  constructor(
    private readonly engine: Engine,
    private readonly topology: Topology,
    private readonly table: ContainerTable,
    private readonly project: ComposeProject,
    private readonly report: (line: string) => void,
  ) {}

  async make(ids: readonly NodeId[]): Promise<void> {
    const outdated = [...new Set([...(await this.outdated(ids)), ...(await this.ofEarlierImage(ids))])];
    if (outdated.length === 0) return;
    await this.refuseForeign(allNodes(this.topology).map(({ id }) => id));
    await ensureImage(this.engine, this.topology.docker.images.redis, this.report);
    await this.create(outdated);
  }

  /** The same for companions. Those whose image cannot be had are left out, and why is told. */
  async makeCompanions(all: readonly Contained[]): Promise<void> {
    const outdated = await this.outdated(all.map(({ id }) => id));
    // A password that cannot be read is no reason to go without exporters.
    if (all.some(({ kind }) => kind === "grafana")) this.project.writeGrafanaPassword();
    const able = await this.withImages(all.filter(({ id }) => outdated.includes(id)));
    if (able.length === 0) return;
    await this.refuseForeign(able);
    await this.create(able);
  }

  /** Those of `ids` that do not run and have no container, or one of an earlier topology. */
  private async outdated(ids: readonly NodeId[]): Promise<NodeId[]> {
    const containers = await this.table.all();
    await this.project.write();
    const stopped = ids.filter((id) => containers.find(({ node }) => node === id)?.pid == null);
    return this.project.outdated(stopped, new Set(containers.map(({ node }) => node)));
  }

  /** Those that do not run, and were made before the tag of their image was pulled anew: nothing in Compose's file tells. */
  private async ofEarlierImage(ids: readonly NodeId[]): Promise<NodeId[]> {
    const stopped = (await this.table.all()).filter(({ node, pid }) => pid === null && ids.includes(node));
    const now = stopped.length === 0 ? null : await imageId(this.engine, this.topology.docker.images.redis);
    return stopped.filter((each) => now !== null && each.imageId !== now).map(({ node }) => node);
  }

  private async withImages(all: readonly Contained[]): Promise<NodeId[]> {
    const able: NodeId[] = [];
    const refused = new Set<string>();
    for (const { id, kind } of all) {
      const image = this.topology.docker.images[kind];
      if (refused.has(image)) continue;
      try {
        await ensureImage(this.engine, image, this.report);
        able.push(id);
      } catch (error) {
        refused.add(image);
        this.report(`${id} cannot be made: ${explain(error)}`);
      }
    }
    return able;
  }

  private async create(ids: readonly NodeId[]): Promise<void> {
    this.report(`making the containers ${ids.join(", ")} ...`);
    await this.project.create(ids);
  }

  /** Containers with the names of ours that somebody else has made, as sentences. */
  async foreign(ids: readonly NodeId[]): Promise<string[]> {
    const { name } = this.topology;
    const found = await Promise.all(ids.map((id) => inspectContainer(this.engine, containerName(name, id))));
    return found.flatMap((container) => {
      if (container === null || this.project.isMadeHere(container)) return [];
      return [foreignSentence(container)];
    });
  }

  /** The obstacles that keep nodes from starting, as sentences. */
  async obstacles(nodes: readonly ClusterNode[]): Promise<string[]> {
    const foreign = await this.foreign(allNodes(this.topology).map(({ id }) => id));
    const guests = await guestsInTheWay(this.engine, this.topology, await this.table.all());
    const [ports, subnets] = await Promise.all([takenPorts(nodes), takenSubnets(this.engine, this.topology)]);
    // A container of the same name has the ports as well.
    return [...guests, ...foreign, ...subnets, ...(foreign.length > 0 ? [] : ports.map(portSentence))];
  }

  /** The container or process that has the port of a node that is not there. */
  async portOwner({ id, port }: ClusterNode): Promise<string> {
    const container = await inspectContainer(this.engine, containerName(this.topology.name, id));
    if (container !== null && !this.project.isOurs(container))
      return `container ${container.name}${makerOf(container)}`;
    return portOwner(port) ?? "another process";
  }

  /** Compose would take containers of the same project name for its own, and make them anew. */
  private async refuseForeign(ids: readonly NodeId[]): Promise<void> {
    const [first] = await this.foreign(ids);
    if (first !== undefined) throw new VedetteError(`making containers of ${this.topology.name}: ${first}`);
  }
}

/** Whose a container is, as ` of cluster NAME in DIRECTORY` where Vedette has made it. */
export function makerOf(container: Container): string {
  const cluster = clusterThatMade(container);
  if (cluster !== null) return ofCluster(cluster);
  return container.project === null ? ", not made by Compose" : `, made by Compose in ${container.project}`;
}

/** Null also when another cluster is now where that one was. */
function clusterThatMade({ project, owner }: Container): OtherCluster | null {
  const cluster = project === null ? null : clusterAround(project);
  return cluster?.marker.id === owner ? cluster : null;
}

function foreignSentence(container: Container): string {
  const gone = container.project !== null && !existsSync(container.project);
  const cure = gone
    ? `that directory is no more: take the container away (docker rm --force ${container.name}), its data stays in its volume, which \`vedette up\` goes on with`
    : clusterThatMade(container) === null
      ? "take it down there (`docker compose down` keeps the data in its volumes, which `vedette up` goes on with)"
      : "give this cluster another `name` and other ports";
  return `there is a container ${container.name} already${makerOf(container)}: ${cure}`;
}
