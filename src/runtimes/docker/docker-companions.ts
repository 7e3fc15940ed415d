import type { CompanionSeen } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../errors.ts";
import { companionService } from "../../render/compose-companions.ts";
import { proxyService } from "../../render/compose-proxy.ts";
import { withoutLogin } from "../../render/compose.ts";
import { filesInside } from "../../render/docker-bundle.ts";
import { containerName } from "../../topology/docker.ts";
import { PROXY } from "../../topology/proxy.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import {
  contained,
  isWatcher,
  monitoringOf,
  requireContained,
  urlOf,
  type CompanionKind,
  type Contained,
} from "../../topology/companions.ts";
import { throughProxy } from "../state/companion-files.ts";
import { NO_COMPANIONS, type CompanionChange, type CompanionHost } from "../companion-host.ts";
import {
  changeOf,
  markOf,
  noteMark,
  noteReload,
  companionsSeen,
  type CompanionMark,
} from "../state/companion-marks.ts";
import { CompanionPorts } from "../state/companion-ports.ts";
import type { StatePaths } from "../state/paths.ts";
import { withProxyForNow } from "../state/proxy-for-now.ts";
import { forgetNote, readSupervision, readWanted } from "../state/supervision.ts";
import type { ContainerMaker } from "./container-maker.ts";
import type { ContainerTable } from "./container-table.ts";
import { processOf, type Container } from "./containers.ts";
import type { Engine } from "./engine.ts";
import { thisMachineFrom } from "../own-addresses.ts";
import type { ComposeProject } from "./project.ts";
import { sendSignal, startContainer } from "./signals.ts";
import { runOnVolume, volumeOf } from "./volume.ts";

/** The parts that containers of companions are made and found with. */
interface Parts {
  engine: Engine;
  paths: StatePaths;
  table: ContainerTable;
  maker: ContainerMaker;
  project: Pick<ComposeProject, "openProxyGate">;
  /** As the engine has it now; null also for one that somebody else has made under the same name. */
  containerOf: (id: NodeId) => Promise<Container | null>;
}

/** No name that Prometheus takes for one of its own. */
const SET_ASIDE = '[ ! -e "/data/$1" ] || { mv "/data/$1" "/data/$2" && echo moved; }';

/** The companions of a cluster, as containers that Compose makes beside the nodes. */
export function dockerCompanions(topology: Topology, parts: Parts): CompanionHost {
  return contained(topology).length === 0 ? NO_COMPANIONS : new DockerCompanions(topology, parts);
}

class DockerCompanions implements CompanionHost {
  private readonly ports: CompanionPorts;

  constructor(
    private readonly topology: Topology,
    private readonly parts: Parts,
  ) {
    this.ports = new CompanionPorts(topology, parts.paths.root);
  }

  async inspect(): Promise<CompanionSeen[]> {
    const { table, paths } = this.parts;
    const containers = await table.all();
    const facts = { wanted: readWanted(paths), supervision: readSupervision(paths) };
    const seen = contained(this.topology).map((companion) => {
      const container = containers.find(({ node }) => node === companion.id) ?? null;
      const process = processOf(companion.id, container, null, table.endingOf(companion.id), facts);
      return { companion, process, missing: null };
    });
    return companionsSeen(this.topology, paths, this.ports, seen);
  }

  async pending(): Promise<CompanionChange[]> {
    const running = new Set((await this.inspect()).filter(({ pid }) => pid !== null).map(({ node }) => node));
    const changes = contained(this.topology)
      .filter(({ id }) => running.has(id))
      .map(async (each) => changeOf(this.parts.paths, each.id, await this.mark(each)));
    return (await Promise.all(changes)).filter((each) => each !== null);
  }

  async prepare(): Promise<void> {
    await this.parts.maker.makeCompanions(contained(this.topology));
  }

  async start(id: NodeId): Promise<{ pid: number; already: boolean }> {
    const { engine, paths, maker } = this.parts;
    const companion = requireContained(this.topology, id);
    const running = await this.pid(id);
    if (running !== null) return { pid: running, already: true };
    await maker.makeCompanions([companion]); // the topology may have changed it since it was made
    forgetNote(id, paths);
    noteMark(paths, id, await this.mark(companion));
    await startContainer(engine, this.nameOf(id));
    const pid = await this.pid(id);
    if (pid !== null) return { pid, already: false };
    throw new VedetteError(`starting ${id}: its container ended at once`, { next: `vedette logs ${id}` });
  }

  async reload(id: NodeId): Promise<void> {
    const { engine, paths, maker } = this.parts;
    const companion = requireContained(this.topology, id);
    await maker.makeCompanions([]); // only the files
    noteReload(paths, id, (await this.mark(companion)).config);
    await sendSignal(engine, this.nameOf(id), companion.kind === "proxy" ? "SIGUSR2" : "SIGHUP");
  }

  /** The proxy's master process starts a worker anew, which reads all of them. */
  renewal(kind: CompanionKind): CompanionChange["how"] {
    return kind === "proxy" ? "reload" : "restart";
  }

  /** The next one has its name, and so cannot begin before it is stopped. */
  async retireProxy(): Promise<void> {}

  async holdProxy(): Promise<void> {
    const { engine, paths, project } = this.parts;
    if ((await this.pid(PROXY)) === null) return;
    project.openProxyGate();
    noteReload(paths, PROXY, "held");
    await sendSignal(engine, this.nameOf(PROXY), "SIGUSR2");
  }

  async setAside(id: NodeId, part: string): Promise<string | null> {
    if ((await this.pid(id)) !== null) return null;
    // Each image has a user of its own.
    const use = { ...volumeOf(this.parts.engine, this.topology, id), user: "0:0" };
    const to = `aside-${Date.now()}-${part}`;
    const said = await runOnVolume(use, `setting ${part} of ${id} aside`, SET_ASIDE, [part, to]);
    return said.trim() === "" ? null : `${to} of volume ${use.volume}`;
  }

  private async mark(companion: Contained): Promise<CompanionMark> {
    const { topology } = this;
    const service = isWatcher(companion)
      ? companionService(topology, monitoringOf(topology), companion, ".")
      : proxyService(withoutLogin(topology), companion, ".");
    const files = await filesInside(
      withProxyForNow(topology),
      companion.kind,
      thisMachineFrom(topology.docker.subnet),
      throughProxy(true),
    );
    const content = files.map((each) => each.content);
    const reloads = companion.kind !== "grafana";
    return markOf(urlOf(topology, companion), [service, reloads ? [] : content], reloads ? content : []);
  }

  private async pid(id: NodeId): Promise<number | null> {
    return (await this.parts.containerOf(id))?.pid ?? null;
  }

  private nameOf(id: NodeId): string {
    return containerName(this.topology.name, id);
  }
}
