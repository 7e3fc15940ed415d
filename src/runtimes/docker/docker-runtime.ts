import { existsSync, rmSync } from "node:fs";
import type { NodeProcess, Progress } from "../../cluster/snapshot.ts";
import { RESUME_LEASE_NAME } from "../../cluster/failover/failover-pause.ts";
import { VedetteError } from "../../base/errors.ts";
import type { ConfChange } from "../../render/redis/conf-merge.ts";
import { getContainerName } from "../../config/settings/docker-settings.ts";
import { listAllNodes, findNode, type NodeId, type Topology } from "../../config/topology.ts";
import { hasNodeOrAuxService } from "../../config/aux-services.ts";
import { ContainerNodeConfigFiles, type NodeDiskAccess } from "../shared/node-config/node-files.ts";
import { readLoadOrSaveProgress, readProcessUsage, findServerPid } from "../shared/os/process-progress.ts";
import type { Secrets } from "../interface/credentials.ts";
import type {
  EffectiveConfigReader,
  NodeConfigManager,
  NodeControl,
  NodeLogs,
  NodeObserver,
  NodeProcessMonitor,
  RestartHolds,
  InitialMaster,
  ProcessFault,
  StartResult,
  StopMode,
  StopResult,
  ProcessUsage,
} from "../interface/node-host.ts";
import { formatRestartHold, isRestartHoldActive } from "../../render/node-start-env.ts";
import type {
  CertificateManager,
  RedisBinaryProvider,
  ClusterResourceCleaner,
  StateDirectoryBinding,
  SupervisableRuntime,
  OwnedResource,
  BinaryInvocation,
  BinaryRunOptions,
  RedisBinaryName,
} from "../runtime.ts";
import { needsCheckBeforeApply, type WorkingConfig } from "../shared/node-config/working-config.ts";
import {
  createCertificateManager,
  createEffectiveConfigReader,
  createPasswordRotator,
  createStateDirectoryBinding,
  createSupervisorControl,
  openControlHostState,
  readRecordedNodeAddresses,
  requireNode,
  type ControlHostState,
} from "../control-plane/control-plane.ts";
import { readText, replaceWorldReadableFile } from "../../state/state-files.ts";
import { listLogFiles } from "../../state/log-files.ts";
import {
  readRecordedPositions,
  readRestartState,
  readDesiredState,
  clearRestartState,
} from "../control-plane/supervisor/supervisor-records.ts";
import { createContainerDiskAccess } from "./container-files.ts";
import { listDockerResources } from "./docker-resources.ts";
import { removeStaleNetworkResources } from "./docker-network.ts";
import { ContainerProvisioner } from "./container-provisioner.ts";
import { ContainerStateCache } from "./container-cache.ts";
import { inspectContainer, getContainerProcessStatus, type DockerContainer } from "./container-status.ts";
import { createDockerAuxServices } from "./docker-aux-services.ts";
import { createDockerDataFileManager } from "./docker-data.ts";
import { createDockerValidationSandbox, buildContainerBinaryInvocation } from "./container-binaries.ts";
import { ContainerLogMirrors } from "../shared/logs/log-mirrors.ts";
import { stopContainer, stopRestartLoop, injectContainerFault, startContainer } from "./container-control.ts";
import { resolveDockerSocket, DockerEngine, removeDockerResource } from "./docker-engine.ts";
import { ensureImage, pinContainerImage } from "./docker-images.ts";
import { readContainerLog } from "./multiplexed-stream.ts";
import { NodeVolumeFileAccess } from "./docker-volumes.ts";
import { ComposeProject } from "./compose-project.ts";
import { collectDockerInfo } from "./docker-environment-info.ts";
import { readTemporaryConfigOverrides } from "../shared/node-config/temporary-overrides.ts";
import { deleteLogs } from "../control-plane/log-directory.ts";

/** The host's state and the access to the cluster's containers, which the parts of the runtime share. */
interface DockerCluster extends ControlHostState {
  engine: DockerEngine;
  project: ComposeProject;
  cache: ContainerStateCache;
  files: ContainerNodeConfigFiles;
  provisioner: ContainerProvisioner;
  volumes: NodeVolumeFileAccess;
  /** Returns a node's container, or null if it is missing or is a foreign container with the same name. */
  findContainer: (id: NodeId) => Promise<DockerContainer | null>;
  getDisk: (id: NodeId) => NodeDiskAccess;
  report: (line: string) => void;
}

/**
 * Creates a runtime that runs nodes as containers of the local Docker engine. Compose creates them from a
 * file that also works without Vedette.
 *
 * The engine restarts a container that exits by itself. Inside the container, assets/node-start.sh decides
 * which role the node starts with.
 */
export function createDockerRuntime(
  topology: Topology,
  secrets: Secrets,
  report: (line: string) => void,
): SupervisableRuntime {
  const docker = openDockerCluster(openControlHostState(topology, secrets), report);
  const { paths, engine, cache, provisioner, volumes } = docker;
  const nodes = createNodeObserver(docker);
  const data = createDockerDataFileManager(engine, topology);
  const effectiveConfig = createEffectiveConfigReader(docker, nodes, data);
  return {
    isLocal: false,
    autoRestarts: true,
    paths,
    store: docker.store,
    stateDirectory: createDockerStateDirectory(docker, nodes),
    supervisor: createSupervisorControl(docker),
    nodes,
    processMonitor: createProcessMonitor(docker),
    conflicts: {
      findStartBlockers: async (ids) =>
        provisioner.findStartBlockers(ids.map((id) => requireNode(topology, id))),
      findPortOwner: async (id) => provisioner.findPortOwner(requireNode(topology, id)),
    },
    auxServices: createDockerAuxServices(topology, docker),
    control: createNodeControl(docker, effectiveConfig),
    holds: createRestartHolds(docker),
    nodeRecords: {
      read: async () => ({
        ...(await volumes.readRecords(readRecordedNodeAddresses(paths))),
        positions: readRecordedPositions(paths),
      }),
      readDataIds: async () => volumes.readDataIds(await cache.getAll()),
    },
    data,
    logs: createNodeLogs(docker),
    config: createNodeConfigManager(docker),
    effectiveConfig,
    passwords: createPasswordRotator(docker),
    certificates: createDockerCertificateManager(docker),
    binaries: createBinaryProvider(docker),
    backupHosts: null,
    resources: createResourceCleaner(docker),
    diagnostics: {
      getEnvironmentInfo: () => collectDockerInfo(engine, topology.name),
    },
  };
}

function openDockerCluster(host: ControlHostState, report: (line: string) => void): DockerCluster {
  const { topology, secrets, paths } = host;
  const engine = new DockerEngine(resolveDockerSocket(process.env));
  const project = new ComposeProject(topology, paths, secrets, engine.socket);
  const cache = new ContainerStateCache(engine, topology.name, (each) => project.isManaged(each));
  const files = new ContainerNodeConfigFiles(topology, secrets);
  const findContainer = async (id: NodeId) => {
    const container = await inspectContainer(engine, getContainerName(topology.name, id));
    return container !== null && project.isManaged(container) ? container : null;
  };
  return {
    ...host,
    engine,
    project,
    cache,
    files,
    provisioner: new ContainerProvisioner(engine, topology, cache, project, report),
    volumes: new NodeVolumeFileAccess(engine, topology, files, findContainer, report),
    findContainer,
    getDisk: (id) => createContainerDiskAccess(engine, getContainerName(topology.name, id)),
    report,
  };
}

function createDockerStateDirectory(docker: DockerCluster, nodes: NodeObserver): StateDirectoryBinding {
  const { topology, engine, cache, provisioner, volumes } = docker;
  const stateDirectory = createStateDirectoryBinding(docker, nodes, (previous) =>
    volumes.updateAddresses(previous),
  );
  return {
    ...stateDirectory,

    async acquireLease(name, kind, wait) {
      // Refuse before the operation stops a node that it could not start again.
      if (!["stop", "move-master", "repair"].includes(kind) && name !== RESUME_LEASE_NAME)
        await provisioner.assertNoImplicitUpgrade();
      return stateDirectory.acquireLease(name, kind, wait);
    },

    async bind(): Promise<void> {
      await stateDirectory.bind();
      await removeStaleNetworkResources(engine, topology, await cache.getAll());
      await provisioner.provisionNodes(listAllNodes(topology).map(({ id }) => id));
    },
  };
}

function createNodeObserver({ topology, paths, cache, project }: DockerCluster): NodeObserver {
  return {
    async inspect(): Promise<NodeProcess[]> {
      const containers = await cache.getAll();
      const facts = { wanted: readDesiredState(paths), supervision: readRestartState(paths) };
      return listAllNodes(topology).map((node) => {
        const container = containers.find((each) => each.node === node.id) ?? null;
        const waitReason = readText(project.getSharedPath(node.id, "wait"));
        const status = getContainerProcessStatus(
          node.id,
          container,
          waitReason,
          cache.getExitReason(node.id),
          facts,
        );
        const hasFailedToStart =
          status.pid === null && existsSync(project.getSharedPath(node.id, "wait.starting"));
        return { ...status, ...(hasFailedToStart && { hasFailedToStart }) };
      });
    },

    watch: (signal, onChange) => cache.watch(signal, onChange),
  };
}

function createProcessMonitor({ cache, findContainer }: DockerCluster): NodeProcessMonitor {
  return {
    async getProgress(id: NodeId): Promise<Progress | null> {
      const pid = findServerPid((await findContainer(id))?.pid ?? 0);
      return pid === null ? null : readLoadOrSaveProgress(pid);
    },

    async getUsage(id: NodeId): Promise<ProcessUsage | null> {
      const pid = findServerPid((await cache.getAll()).find(({ node }) => node === id)?.pid ?? 0);
      return pid === null ? null : readProcessUsage(pid);
    },

    getExitReason: (id) => cache.getExitReason(id),
  };
}

function createNodeControl(docker: DockerCluster, effectiveConfig: EffectiveConfigReader): NodeControl {
  const { topology, paths, clock } = docker;
  const { engine, project, cache, files, volumes, findContainer } = docker;
  const endRestartLoop = (id: NodeId) =>
    stopRestartLoop(engine, getContainerName(topology.name, id), () => findContainer(id), clock);
  return {
    async start(id: NodeId, options: { force?: boolean } = {}): Promise<StartResult> {
      await endRestartLoop(id); // the engine would treat a restarting container as started
      const runningPid = (await findContainer(id))?.pid ?? null;
      const isStarting = runningPid === null || existsSync(project.getSharedPath(id, "wait"));
      if (options.force && isStarting) replaceWorldReadableFile(project.getSharedPath(id, "force"), "now\n");
      else rmSync(project.getSharedPath(id, "force"), { force: true });
      const node = requireNode(topology, id);
      if (runningPid !== null) return { pid: runningPid, alreadyRunning: true };
      const copy = await volumes.readWorkingCopy(node);
      if (!needsCheckBeforeApply(files.getPendingChanges(copy, node)))
        await updateNodeConfig(docker, id, copy, null);
      rmSync(project.getSharedPath(id, "wait"), { force: true });
      clearRestartState(id, paths);
      await startContainer(engine, getContainerName(topology.name, id));
      return { pid: (await findContainer(id))?.pid ?? null, alreadyRunning: false };
    },

    async listOrphanedNodes(): Promise<NodeId[]> {
      const containers = await cache.getAll();
      return containers.flatMap(({ node, pid }) =>
        pid === null || hasNodeOrAuxService(topology, node) ? [] : [node],
      );
    },

    async stop(id: NodeId, mode: StopMode, timeoutMs: number): Promise<StopResult> {
      const node = findNode(topology, id); // null if the node was removed from the topology
      const startedAt = clock.monotonic();
      const getElapsedMs = () => Math.round(clock.monotonic() - startedAt);
      const getPid = async () => (await findContainer(id))?.pid ?? null;
      await endRestartLoop(id);
      if ((await getPid()) === null)
        return { node: id, outcome: "already-stopped", durationMs: getElapsedMs() };
      const wasServing = !existsSync(project.getSharedPath(id, "wait"));
      const killLosesData = node?.kind === "redis" && !(await effectiveConfig.startsFromAof(id));
      const target = { node: id, name: getContainerName(topology.name, id), getPid, killLosesData };
      const outcome = await stopContainer(engine, target, mode, { timeoutMs, clock });
      const isCleanStop = outcome === "graceful" && node?.kind === "redis" && wasServing;
      if (isCleanStop) replaceWorldReadableFile(project.getSharedPath(id, "clean-stop"), "");
      if (isCleanStop && mode === "saving")
        replaceWorldReadableFile(project.getSharedPath(id, "clean-stop.saved"), "");
      return { node: id, outcome, durationMs: getElapsedMs() };
    },

    async injectFault(id: NodeId, fault: ProcessFault): Promise<void> {
      await injectContainerFault(engine, topology, requireNode(topology, id), fault);
    },
  };
}

function createRestartHolds({ project, clock }: DockerCluster): RestartHolds {
  return {
    async set(id: NodeId, untilMs: number, reason: string): Promise<void> {
      replaceWorldReadableFile(project.getSharedPath(id, "hold"), formatRestartHold(untilMs, reason));
    },

    async isHeld(id: NodeId): Promise<boolean> {
      return isRestartHoldActive(readText(project.getSharedPath(id, "hold")), clock.now());
    },

    async release(id: NodeId): Promise<void> {
      rmSync(project.getSharedPath(id, "hold"), { force: true });
    },

    async keepFence(id: NodeId, isKept: boolean): Promise<void> {
      const file = `${project.getSharedPath(id, "hold")}-fence`;
      if (isKept) replaceWorldReadableFile(file, "");
      else rmSync(file, { force: true });
    },
  };
}

function createNodeLogs({ paths, engine, findContainer }: DockerCluster): NodeLogs {
  const logs = new ContainerLogMirrors((...args) => readContainerLog(engine, ...args));
  return {
    async listFiles(id: NodeId): Promise<string[]> {
      if (id === "supervisor") return listLogFiles(paths.log(id)); // the supervisor is a local process
      return logs.getLogFiles(id, (await findContainer(id))?.id ?? null);
    },
  };
}

function createNodeConfigManager(docker: DockerCluster): NodeConfigManager {
  const { topology, files, provisioner, volumes, findContainer, getDisk } = docker;
  return {
    async getPendingChanges(id: NodeId) {
      return files.getPendingChanges(
        await volumes.readWorkingCopy(requireNode(topology, id)),
        requireNode(topology, id),
      );
    },

    async updateStartCredentials(): Promise<void> {
      docker.project.writeSecrets();
    },

    async markApplied(id: NodeId, changes?: readonly ConfChange[]): Promise<void> {
      await files.markApplied(getDisk(id), requireNode(topology, id), changes);
    },

    markStandby: async (id, marker) => files.markStandby(getDisk(id), marker),

    async resetRole(id: NodeId, initialMaster: InitialMaster | null): Promise<void> {
      if (initialMaster === null) return files.resetStartRecords(getDisk(id));
      if ((await findContainer(id))?.pid)
        throw new VedetteError(`setting the initial master of ${id}: the node is still running`);
      await provisioner.provisionNodes([id]);
      await files.setInitialMaster(getDisk(id), requireNode(topology, id), initialMaster);
    },

    async prepare(id: NodeId, initialMaster: InitialMaster | null): Promise<void> {
      await updateNodeConfig(
        docker,
        id,
        await volumes.readWorkingCopy(requireNode(topology, id)),
        initialMaster,
      );
    },
  };
}

/**
 * Creates the node's container if needed and updates its configuration. The caller passes in the working
 * copy because each volume access costs the engine a process, and creating the container does not change
 * the copy.
 */
async function updateNodeConfig(
  { topology, store, clock, files, provisioner, getDisk }: DockerCluster,
  id: NodeId,
  copy: WorkingConfig,
  initialMaster: InitialMaster | null,
): Promise<void> {
  await provisioner.provisionNodes([id]);
  const target = { disk: getDisk(id), node: requireNode(topology, id), copy };
  await files.updateWorkingCopy(
    target,
    initialMaster,
    await readTemporaryConfigOverrides(store, clock.now()),
  );
}

function createDockerCertificateManager(docker: DockerCluster): CertificateManager {
  const certificates = createCertificateManager(docker);
  return {
    ...certificates,
    ...(certificates.setAdoptedCa && {
      async setAdoptedCa(pem: string | null): Promise<void> {
        await certificates.setAdoptedCa?.(pem);
        docker.project.writeSecrets();
      },
    }),

    async renew(): Promise<void> {
      await certificates.renew();
      docker.project.writeSecrets();
    },
  };
}

function createBinaryProvider({
  topology,
  engine,
  project,
  cache,
  provisioner,
  report,
}: DockerCluster): RedisBinaryProvider {
  return {
    async resolve(name: RedisBinaryName, options: BinaryRunOptions = {}): Promise<BinaryInvocation> {
      return buildContainerBinaryInvocation(engine, topology, name, {
        ...options,
        tls: project.getCertificateDir("client"),
      });
    },

    async getValidationSandbox() {
      await provisioner.assertNoImplicitUpgrade(); // `restart --all-at-once` validates before it stops the nodes
      await ensureImage(engine, topology.images.redis, report);
      return createDockerValidationSandbox(engine, topology);
    },

    async getSource(id: NodeId): Promise<string | null> {
      const container = (await cache.getAll()).find(({ node }) => node === id);
      return container === undefined ? null : pinContainerImage(engine, container);
    },
  };
}

function createResourceCleaner({ topology, paths, engine, project }: DockerCluster): ClusterResourceCleaner {
  return {
    async list(): Promise<OwnedResource[]> {
      return listDockerResources(engine, topology, paths, (each) => project.isManaged(each));
    },

    async delete({ kind, name }: OwnedResource): Promise<void> {
      if (kind === "path") rmSync(name, { recursive: true, force: true });
      else if (kind === "logs") deleteLogs(name);
      else await removeDockerResource(engine, kind, name);
    },
  };
}
