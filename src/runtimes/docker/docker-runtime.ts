import { existsSync, rmSync } from "node:fs";
import type { Clock } from "../../base/clock.ts";
import type { NodeProcess, Progress } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../base/errors.ts";
import type { ConfChange } from "../../render/redis/conf-merge.ts";
import { getContainerName } from "../../config/settings/docker-settings.ts";
import { listAllNodes, findNode, type NodeId, type Topology } from "../../config/topology.ts";
import { hasNodeOrAuxService } from "../../config/aux-services.ts";
import type { AuxServiceHost } from "../aux-service-host.ts";
import type { NodeDataFileManager } from "../node-data.ts";
import { ContainerNodeConfigFiles, type NodeDiskAccess } from "../node-files.ts";
import { readLoadOrSaveProgress, readProcessUsage, findServerPid } from "../process-progress.ts";
import type { NodeAddress } from "../address-rewrite.ts";
import type { ClusterOnDiskState } from "../node-records.ts";
import type { Secrets } from "../credentials.ts";
import type {
  InitialMaster,
  ProcessFault,
  StartResult,
  StopMode,
  StopResult,
  ProcessUsage,
} from "../node-host.ts";
import { formatRestartHold, isRestartHoldActive } from "../../render/node-start-env.ts";
import type {
  RuntimeAccessMigrator,
  OwnedResource,
  BinaryInvocation,
  BinaryRunOptions,
  RedisBinaryName,
  Runtime,
} from "../runtime.ts";
import { affectsDataLoading } from "../orphaned-data.ts";
import type { WorkingConfig } from "../working-config.ts";
import { HostStateRuntimeBase } from "../host/control-plane.ts";
import { readText, replaceWorldReadableFile } from "../../state/state-files.ts";
import { listLogFiles } from "../../state/log-files.ts";
import {
  readRecordedPositions,
  readRestartState,
  readDesiredState,
  clearRestartState,
} from "../host/supervisor-records.ts";
import { createContainerDiskAccess } from "./container-files.ts";
import { listDockerResources } from "./docker-resources.ts";
import { removeStaleNetworkResources } from "./docker-network.ts";
import { ContainerProvisioner } from "./container-provisioner.ts";
import { ContainerStateCache } from "./container-cache.ts";
import { inspectContainer, getContainerProcessStatus, type DockerContainer } from "./container-status.ts";
import { createDockerAuxServices } from "./docker-aux-services.ts";
import { DockerNodeDataFileManager } from "./docker-data.ts";
import { createDockerValidationSandbox } from "./docker-sandbox.ts";
import { ContainerLogMirrors } from "../logs/log-mirrors.ts";
import { stopContainer, stopRestartLoop, injectContainerFault, startContainer } from "./container-control.ts";
import { resolveDockerSocket, DockerEngine, removeDockerResource } from "./docker-engine.ts";
import { ensureImage, pinContainerImage } from "./docker-images.ts";
import { readContainerLog } from "./multiplexed-stream.ts";
import { createDockerAccessMigrator } from "./docker-access-migration.ts";
import { NodeVolumeFileAccess } from "./node-volumes.ts";
import { SentinelSuspender } from "./suspended-sentinels.ts";
import { buildContainerBinaryInvocation } from "./container-binaries.ts";
import { ComposeProject } from "./compose-project.ts";
import { collectDockerInfo } from "./docker-environment-info.ts";
import { readTemporaryConfigOverrides } from "../temporary-overrides.ts";

/**
 * Runs nodes as containers of the local Docker engine. Compose creates them from a file that also works
 * without Vedette.
 *
 * The engine restarts a container that exits by itself. Inside the container, assets/node-start.sh decides
 * which role the node starts with.
 */
export class DockerRuntime extends HostStateRuntimeBase implements Runtime {
  readonly isLocal = false;
  readonly autoRestarts = true;
  readonly accessMigration: RuntimeAccessMigrator;
  readonly auxServices: AuxServiceHost;
  readonly data: NodeDataFileManager;
  private readonly engine: DockerEngine;
  private readonly cache: ContainerStateCache;
  private readonly files: ContainerNodeConfigFiles;
  private readonly project: ComposeProject;
  private readonly provisioner: ContainerProvisioner;
  private readonly volumes: NodeVolumeFileAccess;
  private readonly logs: ContainerLogMirrors;
  private readonly suspendedSentinels: SentinelSuspender;

  constructor(
    topology: Topology,
    secrets: Secrets,
    private readonly report: (line: string) => void = () => {},
    clock?: Clock,
  ) {
    super(topology, secrets, clock);
    this.engine = new DockerEngine(resolveDockerSocket(process.env));
    this.project = new ComposeProject(topology, this.paths, secrets, this.engine.socket);
    this.cache = new ContainerStateCache(this.engine, topology.name, (each) => this.project.isManaged(each));
    this.files = new ContainerNodeConfigFiles(topology, secrets);
    this.provisioner = new ContainerProvisioner(this.engine, topology, this.cache, this.project, report);
    this.logs = new ContainerLogMirrors((...args) => readContainerLog(this.engine, ...args));
    this.data = new DockerNodeDataFileManager(this.engine, topology);
    const { engine, paths, cache, provisioner, project } = this;
    this.suspendedSentinels = new SentinelSuspender(engine, project, this.files, this.clock);
    const findContainer = (id: NodeId) => this.findContainer(id);
    this.volumes = new NodeVolumeFileAccess(this.engine, topology, this.files, findContainer, report);
    const deps = { engine, paths, cache, provisioner, project, findContainer };
    this.auxServices = createDockerAuxServices(topology, deps);
    this.accessMigration = createDockerAccessMigrator(
      { ...deps, topology },
      {
        getPendingMigration: async (id) => {
          const copy = await this.volumes.readWorkingCopy(this.requireNode(id));
          return {
            changes: this.files.getPendingChanges(copy, this.requireNode(id)),
            effectiveAccess: this.readEffectiveAccess(copy.live),
          };
        },
        markApplied: (id, changes) => this.files.markApplied(this.getDisk(id), this.requireNode(id), changes),
        finish: () => this.applyConfiguredAddresses(),
      },
    );
  }

  async inspect(): Promise<NodeProcess[]> {
    const containers = await this.cache.getAll();
    const facts = { wanted: readDesiredState(this.paths), supervision: readRestartState(this.paths) };
    return listAllNodes(this.topology).map((node) => {
      const container = containers.find((each) => each.node === node.id) ?? null;
      const waitReason = readText(this.project.getSharedPath(node.id, "wait"));
      return this.suspendedSentinels.adjustProcessStatus(
        getContainerProcessStatus(node.id, container, waitReason, this.getExitReason(node.id), facts),
      );
    });
  }

  async getProgress(id: NodeId): Promise<Progress | null> {
    const pid = findServerPid((await this.findContainer(id))?.pid ?? 0);
    return pid === null ? null : readLoadOrSaveProgress(pid);
  }

  async getUsage(id: NodeId): Promise<ProcessUsage | null> {
    const pid = findServerPid((await this.cache.getAll()).find(({ node }) => node === id)?.pid ?? 0);
    return pid === null ? null : readProcessUsage(pid);
  }

  /** Calls `onChange` for each Docker event of the cluster's containers, until `signal` aborts. */
  async watch(signal: AbortSignal, onChange: () => void): Promise<void> {
    await this.cache.watch(signal, onChange);
  }

  getExitReason(node: NodeId): string | null {
    return this.cache.getExitReason(node);
  }

  override async bindStateDir(): Promise<void> {
    await super.bindStateDir();
    await removeStaleNetworkResources(this.engine, this.topology, await this.cache.getAll());
    await this.provisioner.provisionNodes(listAllNodes(this.topology).map(({ id }) => id));
  }

  override async renewCertificates(): Promise<void> {
    await super.renewCertificates();
    this.project.writeSecrets();
  }

  async readRecords(): Promise<ClusterOnDiskState> {
    return {
      ...(await this.volumes.readRecords(this.getRecordedAddresses())),
      positions: readRecordedPositions(this.paths),
    };
  }

  protected async updateAddresses(lastAddresses: readonly NodeAddress[]): Promise<void> {
    await this.volumes.updateAddresses(lastAddresses);
  }

  async readDataIds(): Promise<Record<NodeId, string | null>> {
    return this.volumes.readDataIds(await this.cache.getAll());
  }

  async getPendingChanges(id: NodeId) {
    return this.files.getPendingChanges(
      await this.volumes.readWorkingCopy(this.requireNode(id)),
      this.requireNode(id),
    );
  }

  async markConfigApplied(id: NodeId, changes?: readonly ConfChange[]): Promise<void> {
    await this.files.markApplied(this.getDisk(id), this.requireNode(id), changes);
  }

  async resetRole(id: NodeId, initialMaster: InitialMaster | null): Promise<void> {
    if (initialMaster === null) return this.files.resetStartRecords(this.getDisk(id));
    if ((await this.findContainer(id))?.pid)
      throw new VedetteError(`setting the initial master of ${id}: the node is still running`);
    await this.provisioner.provisionNodes([id]);
    await this.files.setInitialMaster(this.getDisk(id), this.requireNode(id), initialMaster);
  }

  async getValidationSandbox() {
    await ensureImage(this.engine, this.topology.images.redis, this.report);
    return createDockerValidationSandbox(this.engine, this.topology);
  }

  async findStartBlockers(ids: readonly NodeId[]): Promise<string[]> {
    return this.provisioner.findStartBlockers(ids.map((id) => this.requireNode(id)));
  }

  async describePortOwner(id: NodeId): Promise<string> {
    return this.provisioner.describePortOwner(this.requireNode(id));
  }

  async prepare(id: NodeId, initialMaster: InitialMaster | null): Promise<void> {
    await this.updateNodeConfig(id, await this.volumes.readWorkingCopy(this.requireNode(id)), initialMaster);
  }

  async start(id: NodeId, options: { force?: boolean } = {}): Promise<StartResult> {
    await this.stopRestartLoop(id); // the engine would treat a restarting container as started
    const runningPid = (await this.findContainer(id))?.pid ?? null;
    const isStarting = runningPid === null || existsSync(this.project.getSharedPath(id, "wait"));
    if (options.force && isStarting)
      replaceWorldReadableFile(this.project.getSharedPath(id, "force"), "now\n");
    else rmSync(this.project.getSharedPath(id, "force"), { force: true });
    const node = this.requireNode(id);
    const readOverrides = () => readTemporaryConfigOverrides(this.store, this.clock.now());
    if (runningPid !== null)
      return {
        pid: runningPid,
        alreadyRunning: !(await this.suspendedSentinels.resume(node, readOverrides)),
      };
    this.suspendedSentinels.clearSuspension(id);
    const copy = await this.volumes.readWorkingCopy(node);
    if (!affectsDataLoading(this.files.getPendingChanges(copy, node)))
      await this.updateNodeConfig(id, copy, null);
    rmSync(this.project.getSharedPath(id, "wait"), { force: true });
    clearRestartState(id, this.paths);
    await startContainer(this.engine, this.getContainerName(id));
    return { pid: (await this.findContainer(id))?.pid ?? null, alreadyRunning: false };
  }

  async listOrphanedNodes(): Promise<NodeId[]> {
    const containers = await this.cache.getAll();
    return containers.flatMap(({ node, pid }) =>
      pid === null || hasNodeOrAuxService(this.topology, node) ? [] : [node],
    );
  }

  async stop(id: NodeId, mode: StopMode, timeoutMs: number): Promise<StopResult> {
    const node = findNode(this.topology, id); // null if the node was removed from the topology
    const startedAt = this.clock.monotonic();
    const getElapsedMs = () => Math.round(this.clock.monotonic() - startedAt);
    const getPid = async () => (await this.findContainer(id))?.pid ?? null;
    await this.stopRestartLoop(id);
    if ((await getPid()) === null)
      return { node: id, outcome: "already-stopped", durationMs: getElapsedMs() };
    if (
      mode === "restart" &&
      node?.kind === "sentinel" &&
      (await this.suspendedSentinels.suspend(id, this.getContainerName(id)))
    )
      return { node: id, outcome: "graceful", durationMs: getElapsedMs() };
    const wasServing = !existsSync(this.project.getSharedPath(id, "wait"));
    const killLosesData = node?.kind === "redis" && !(await this.startsFromAof(id));
    const target = { node: id, name: this.getContainerName(id), getPid, killLosesData };
    const outcome = await stopContainer(this.engine, target, mode, { timeoutMs, clock: this.clock });
    const isCleanStop = outcome === "graceful" && node?.kind === "redis" && wasServing;
    if (isCleanStop) replaceWorldReadableFile(this.project.getSharedPath(id, "clean-stop"), "");
    return { node: id, outcome, durationMs: getElapsedMs() };
  }

  async injectFault(id: NodeId, fault: ProcessFault): Promise<void> {
    await injectContainerFault(this.engine, this.topology, this.requireNode(id), fault);
  }

  async hold(id: NodeId, untilMs: number, reason: string): Promise<void> {
    replaceWorldReadableFile(this.project.getSharedPath(id, "hold"), formatRestartHold(untilMs, reason));
  }

  async isHeld(id: NodeId): Promise<boolean> {
    return isRestartHoldActive(readText(this.project.getSharedPath(id, "hold")), this.clock.now());
  }

  async releaseHold(id: NodeId): Promise<void> {
    rmSync(this.project.getSharedPath(id, "hold"), { force: true });
  }

  async resolveBinary(name: RedisBinaryName, options: BinaryRunOptions = {}): Promise<BinaryInvocation> {
    return buildContainerBinaryInvocation(this.engine, this.topology, name, {
      ...options,
      tls: this.project.getCertificateDir("client"),
    });
  }

  async listOwnedResources(): Promise<OwnedResource[]> {
    return listDockerResources(this.engine, this.topology, this.paths, (each) =>
      this.project.isManaged(each),
    );
  }

  async delete({ kind, name }: OwnedResource): Promise<void> {
    if (kind === "path") rmSync(name, { recursive: true, force: true });
    else await removeDockerResource(this.engine, kind, name);
  }

  async listLogFiles(id: NodeId): Promise<string[]> {
    if (id === "supervisor") return listLogFiles(this.paths.log(id)); // the supervisor is a local process
    return this.logs.getLogFiles(id, (await this.findContainer(id))?.id ?? null);
  }

  async getEnvironmentInfo() {
    return collectDockerInfo(this.engine, this.topology.name);
  }

  async getBinarySource(id: NodeId): Promise<string | null> {
    const container = (await this.cache.getAll()).find(({ node }) => node === id);
    return container === undefined ? null : pinContainerImage(this.engine, container);
  }

  async getHealthCheckCommands(): Promise<ReadonlyMap<NodeId, readonly string[] | null>> {
    return new Map((await this.cache.getAll()).map(({ node, healthCheck }) => [node, healthCheck]));
  }

  /**
   * Creates the node's container if needed and updates its configuration. The caller passes in the working
   * copy because each volume access costs the engine a process, and creating the container does not change
   * the copy.
   */
  private async updateNodeConfig(
    id: NodeId,
    copy: WorkingConfig,
    initialMaster: InitialMaster | null,
  ): Promise<void> {
    await this.provisioner.provisionNodes([id]);
    const target = { disk: this.getDisk(id), node: this.requireNode(id), copy };
    await this.files.updateWorkingCopy(
      target,
      initialMaster,
      await readTemporaryConfigOverrides(this.store, this.clock.now()),
    );
  }

  /** Returns a node's container, or null if it is missing or is a foreign container with the same name. */
  private async findContainer(id: NodeId): Promise<DockerContainer | null> {
    const container = await inspectContainer(this.engine, this.getContainerName(id));
    return container !== null && this.project.isManaged(container) ? container : null;
  }

  private stopRestartLoop(id: NodeId): Promise<void> {
    return stopRestartLoop(this.engine, this.getContainerName(id), () => this.findContainer(id), this.clock);
  }

  private getDisk(id: NodeId): NodeDiskAccess {
    return createContainerDiskAccess(this.engine, this.getContainerName(id));
  }

  private getContainerName(id: NodeId): string {
    return getContainerName(this.topology.name, id);
  }
}
