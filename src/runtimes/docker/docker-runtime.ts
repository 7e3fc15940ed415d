import { existsSync, rmSync } from "node:fs";
import type { Clock } from "../../clock.ts";
import type { NodeProcess, Progress } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../errors.ts";
import type { ConfChange } from "../../render/merge-conf.ts";
import { containerName } from "../../topology/docker.ts";
import { allNodes, findNode, type NodeId, type Topology } from "../../topology/model.ts";
import { isOurs } from "../../topology/companions.ts";
import type { CompanionHost } from "../companion-host.ts";
import type { NodeData } from "../node-data.ts";
import { NodeFiles, type NodeDisk } from "../node-files.ts";
import { processProgress, processUsage, serverIn } from "../process-progress.ts";
import type { Placed } from "../readdress.ts";
import type { Records } from "../records.ts";
import type { Secrets } from "../secrets.ts";
import type { InitialMaster, ProcessFault, StartResult, StopMode, StopResult, Usage } from "../node-host.ts";
import { holdLine, isHoldActive } from "../../render/start-facts.ts";
import type { NewWay, OwnedResource, Program, ProgramUse, RedisProgram, Runtime } from "../runtime.ts";
import { concernsData } from "../unread-data.ts";
import type { WorkingCopy } from "../working-text.ts";
import { ControlPlane } from "../state/control-plane.ts";
import { readText, replaceShared } from "../state/files.ts";
import { logFilesOf } from "../state/log-files.ts";
import { readPositions, readSupervision, readWanted, forgetNote } from "../state/supervision.ts";
import { diskOf } from "./archive.ts";
import { ownedResources } from "./owned-resources.ts";
import { clearNetwork } from "./network.ts";
import { ContainerMaker } from "./container-maker.ts";
import { ContainerTable } from "./container-table.ts";
import { inspectContainer, processOf, type Container } from "./containers.ts";
import { dockerCompanions } from "./docker-companions.ts";
import { DockerData } from "./docker-data.ts";
import { dockerStage } from "./docker-stage.ts";
import { LogMirrors } from "../logs/log-mirrors.ts";
import { endContainer, endRestarts, causeFault, startContainer } from "./signals.ts";
import { engineSocket, Engine, remove } from "./engine.ts";
import { ensureImage, keptImage } from "./images.ts";
import { readLog } from "./multiplexed.ts";
import { dockerNewWay } from "./new-way.ts";
import { NodeVolumes } from "./node-volumes.ts";
import { RestingSentinels } from "./resting-sentinels.ts";
import { programInContainer } from "./programs.ts";
import { ComposeProject } from "./project.ts";
import { placeFacts } from "./place-facts.ts";
import { readForNow } from "../for-now.ts";

/**
 * Nodes as containers of this machine's Docker engine, made by Compose from the file that people may use without us.
 *
 * The engine starts a container again that has ended by itself; who is to come back as what is decided inside, by
 * assets/node-start.sh.
 */
export class DockerRuntime extends ControlPlane implements Runtime {
  readonly runsHere = false;
  readonly restartsByItself = true;
  readonly newWay: NewWay;
  readonly companions: CompanionHost;
  readonly data: NodeData;
  private readonly engine: Engine;
  private readonly table: ContainerTable;
  private readonly files: NodeFiles;
  private readonly project: ComposeProject;
  private readonly maker: ContainerMaker;
  private readonly volumes: NodeVolumes;
  private readonly logs: LogMirrors;
  private readonly resting: RestingSentinels;

  constructor(
    topology: Topology,
    secrets: Secrets,
    private readonly report: (line: string) => void = () => {},
    clock?: Clock,
  ) {
    super(topology, secrets, clock);
    this.engine = new Engine(engineSocket(process.env));
    this.project = new ComposeProject(topology, this.paths, secrets, this.engine.socket);
    this.table = new ContainerTable(this.engine, topology.name, (each) => this.project.isOurs(each));
    this.files = new NodeFiles(topology, secrets);
    this.maker = new ContainerMaker(this.engine, topology, this.table, this.project, report);
    this.logs = new LogMirrors((...asked) => readLog(this.engine, ...asked));
    this.data = new DockerData(this.engine, topology);
    const { engine, paths, table, maker, project } = this;
    this.resting = new RestingSentinels(engine, project, this.files, this.clock);
    const containerOf = (id: NodeId) => this.containerOf(id);
    this.volumes = new NodeVolumes(this.engine, topology, this.files, containerOf, report);
    const parts = { engine, paths, table, maker, project, containerOf };
    this.companions = dockerCompanions(topology, parts);
    this.newWay = dockerNewWay(
      { ...parts, topology },
      {
        toTake: async (id) => {
          const copy = await this.volumes.copyOf(this.node(id));
          return { changes: this.files.pending(copy, this.node(id)), inForce: this.wayIn(copy.live) };
        },
        took: (id, changes) => this.files.markApplied(this.diskOf(id), this.node(id), changes),
        done: () => this.takePlaces(),
      },
    );
  }

  async inspect(): Promise<NodeProcess[]> {
    const containers = await this.table.all();
    const facts = { wanted: readWanted(this.paths), supervision: readSupervision(this.paths) };
    return allNodes(this.topology).map((node) => {
      const container = containers.find((each) => each.node === node.id) ?? null;
      const waits = readText(this.project.shared(node.id, "wait"));
      return this.resting.asSeen(processOf(node.id, container, waits, this.endingOf(node.id), facts));
    });
  }

  async progress(id: NodeId): Promise<Progress | null> {
    const pid = serverIn((await this.containerOf(id))?.pid ?? 0);
    return pid === null ? null : processProgress(pid);
  }

  async usage(id: NodeId): Promise<Usage | null> {
    const pid = serverIn((await this.table.all()).find(({ node }) => node === id)?.pid ?? 0);
    return pid === null ? null : processUsage(pid);
  }

  /** Has the engine tell what happens to containers, until `signal` aborts. */
  async watch(signal: AbortSignal, onChange: () => void): Promise<void> {
    await this.table.watch(signal, onChange);
  }

  endingOf(node: NodeId): string | null {
    return this.table.endingOf(node);
  }

  override async claimState(): Promise<void> {
    await super.claimState();
    await clearNetwork(this.engine, this.topology, await this.table.all());
    await this.maker.make(allNodes(this.topology).map(({ id }) => id));
  }

  override async renewCertificates(): Promise<void> {
    await super.renewCertificates();
    this.project.writeSecrets();
  }

  async records(): Promise<Records> {
    return { ...(await this.volumes.records(this.placed())), positions: readPositions(this.paths) };
  }

  protected async readdress(placed: readonly Placed[]): Promise<void> {
    await this.volumes.readdress(placed);
  }

  async dataSets(): Promise<Record<NodeId, string | null>> {
    return this.volumes.dataSets(await this.table.all());
  }

  async pending(id: NodeId) {
    return this.files.pending(await this.volumes.copyOf(this.node(id)), this.node(id));
  }

  async markConfigApplied(id: NodeId, changes?: readonly ConfChange[]): Promise<void> {
    await this.files.markApplied(this.diskOf(id), this.node(id), changes);
  }

  async overrule(id: NodeId, first: InitialMaster | null): Promise<void> {
    if (first === null) return this.files.forget(this.diskOf(id));
    if ((await this.containerOf(id))?.pid) throw new VedetteError(`telling ${id} who is master: it runs`);
    await this.maker.make([id]);
    await this.files.setInitialMaster(this.diskOf(id), this.node(id), first);
  }

  async stage() {
    await ensureImage(this.engine, this.topology.docker.images.redis, this.report);
    return dockerStage(this.engine, this.topology);
  }

  async obstacles(ids: readonly NodeId[]): Promise<string[]> {
    return this.maker.obstacles(ids.map((id) => this.node(id)));
  }

  async portOwner(id: NodeId): Promise<string> {
    return this.maker.portOwner(this.node(id));
  }

  async prepare(id: NodeId, first: InitialMaster | null): Promise<void> {
    await this.carryOver(id, await this.volumes.copyOf(this.node(id)), first);
  }

  async start(id: NodeId, options: { force?: boolean } = {}): Promise<StartResult> {
    await this.endRestarts(id); // the engine would take it for started
    const running = (await this.containerOf(id))?.pid ?? null;
    const starts = running === null || existsSync(this.project.shared(id, "wait"));
    if (options.force && starts) replaceShared(this.project.shared(id, "force"), "now\n");
    else rmSync(this.project.shared(id, "force"), { force: true });
    const node = this.node(id);
    const forNow = () => readForNow(this.store, this.clock.now());
    if (running !== null) return { pid: running, already: !(await this.resting.startAgain(node, forNow)) };
    this.resting.forget(id);
    const copy = await this.volumes.copyOf(node);
    if (!concernsData(this.files.pending(copy, node))) await this.carryOver(id, copy, null);
    rmSync(this.project.shared(id, "wait"), { force: true });
    forgetNote(id, this.paths);
    await startContainer(this.engine, this.nameOf(id));
    return { pid: (await this.containerOf(id))?.pid ?? null, already: false };
  }

  async droppedNodes(): Promise<NodeId[]> {
    const containers = await this.table.all();
    return containers.flatMap(({ node, pid }) => (pid === null || isOurs(this.topology, node) ? [] : [node]));
  }

  async stop(id: NodeId, mode: StopMode, deadlineMs: number): Promise<StopResult> {
    const node = findNode(this.topology, id); // null for one that the topology has dropped
    const begun = this.clock.monotonic();
    const ms = () => Math.round(this.clock.monotonic() - begun);
    const pid = async () => (await this.containerOf(id))?.pid ?? null;
    await this.endRestarts(id);
    if ((await pid()) === null) return { node: id, how: "already", ms: ms() };
    if (mode === "briefly" && node?.kind === "sentinel" && (await this.resting.add(id, this.nameOf(id))))
      return { node: id, how: "graceful", ms: ms() };
    const served = !existsSync(this.project.shared(id, "wait"));
    const unsaved = node?.kind === "redis" && !(await this.startsFromAppendOnly(id));
    const ended = { node: id, name: this.nameOf(id), pid, unsaved };
    const how = await endContainer(this.engine, ended, mode, { deadlineMs, clock: this.clock });
    const clean = how === "graceful" && node?.kind === "redis" && served;
    if (clean) replaceShared(this.project.shared(id, "clean-stop"), "");
    return { node: id, how, ms: ms() };
  }

  async fault(id: NodeId, fault: ProcessFault): Promise<void> {
    await causeFault(this.engine, this.topology, this.node(id), fault);
  }

  async hold(id: NodeId, untilMs: number, reason: string): Promise<void> {
    replaceShared(this.project.shared(id, "hold"), holdLine(untilMs, reason));
  }

  async isHeld(id: NodeId): Promise<boolean> {
    return isHoldActive(readText(this.project.shared(id, "hold")), this.clock.now());
  }

  async releaseHold(id: NodeId): Promise<void> {
    rmSync(this.project.shared(id, "hold"), { force: true });
  }

  async program(name: RedisProgram, use: ProgramUse = {}): Promise<Program> {
    return programInContainer(this.engine, this.topology, name, {
      ...use,
      tls: this.project.certificates("client"),
    });
  }

  async ownedResources(): Promise<OwnedResource[]> {
    return ownedResources(this.engine, this.topology, this.paths, (each) => this.project.isOurs(each));
  }

  async delete({ kind, name }: OwnedResource): Promise<void> {
    if (kind === "path") rmSync(name, { recursive: true, force: true });
    else await remove(this.engine, kind, name);
  }

  async logFiles(id: NodeId): Promise<string[]> {
    if (id === "steward") return logFilesOf(this.paths.log(id)); // a process of this machine
    return this.logs.files(id, (await this.containerOf(id))?.id ?? null);
  }

  async place() {
    return placeFacts(this.engine, this.topology.name);
  }

  async ranBy(id: NodeId): Promise<string | null> {
    const container = (await this.table.all()).find(({ node }) => node === id);
    return container === undefined ? null : keptImage(this.engine, container);
  }

  async healthCommands(): Promise<ReadonlyMap<NodeId, readonly string[] | null>> {
    return new Map((await this.table.all()).map(({ node, healthCheck }) => [node, healthCheck]));
  }

  /** Each look into a volume costs the engine a process: what was read before the container is made holds afterwards. */
  private async carryOver(id: NodeId, copy: WorkingCopy, first: InitialMaster | null): Promise<void> {
    await this.maker.make([id]);
    const into = { disk: this.diskOf(id), node: this.node(id), copy };
    await this.files.bringUpToDate(into, first, await readForNow(this.store, this.clock.now()));
  }

  /** Null also for one that somebody else has made under the same name. */
  private async containerOf(id: NodeId): Promise<Container | null> {
    const container = await inspectContainer(this.engine, this.nameOf(id));
    return container !== null && this.project.isOurs(container) ? container : null;
  }

  private endRestarts(id: NodeId): Promise<void> {
    return endRestarts(this.engine, this.nameOf(id), () => this.containerOf(id), this.clock);
  }

  private diskOf(id: NodeId): NodeDisk {
    return diskOf(this.engine, this.nameOf(id));
  }

  private nameOf(id: NodeId): string {
    return containerName(this.topology.name, id);
  }
}
