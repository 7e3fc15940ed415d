import { pollUntil, type Clock } from "../../base/clock.ts";
import type { NodeProcess, OperationKind, Progress } from "../../cluster/snapshot.ts";
import { formatStandbyMarker, type StandbyMarker } from "../../cluster/standby/standby-status.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { ConfChange } from "../../render/redis/conf-merge.ts";
import { listAllNodes, findNode, isOnLocalHost, type NodeId, type Topology } from "../../config/topology.ts";
import { hasNodeOrAuxService } from "../../config/aux-services.ts";
import type { Secrets } from "../interface/credentials.ts";
import { readProcessUsage } from "../shared/os/process-progress.ts";
import type { Lease, LeaseWaitOptions } from "../../state/cluster-store.ts";
import {
  type NodeResourceConflictFinder,
  type EffectiveConfigReader,
  type NodeConfigManager,
  type NodeControl,
  type NodeObserver,
  type NodeProcessMonitor,
  type RestartHolds,
  createUnsavedDataError,
  type InitialMaster,
  type ProcessFault,
  type StartResult,
  type StopMode,
  type StopResult,
  type ProcessUsage,
} from "../interface/node-host.ts";
import { formatRestartHold, isRestartHoldActive } from "../../render/node-start-env.ts";
import type { StateDirectoryBinding, SupervisableRuntime } from "../runtime.ts";
import { readTemporaryConfigOverrides } from "../shared/node-config/temporary-overrides.ts";
import { needsCheckBeforeApply } from "../shared/node-config/working-config.ts";
import {
  createCertificateManager,
  createEffectiveConfigReader,
  createPasswordRotator,
  createStateDirectoryBinding,
  createSupervisorControl,
  openControlHostState,
  readRecordedNodeAddresses,
  requireNode,
  type NodeAddressUpdater,
  type ControlHostState,
} from "../control-plane/control-plane.ts";
import { removeTree } from "../../state/state-files.ts";
import { listLogFiles } from "../../state/log-files.ts";
import {
  findPortOwner,
  describePortConflict,
  findPortConflicts,
} from "../control-plane/processes/port-probes.ts";
import { getPreviousStateDir } from "../../state/state-marker.ts";
import {
  clearRestartState,
  readRestartState,
  readDesiredState,
} from "../control-plane/supervisor/supervisor-records.ts";
import {
  listOwnedDirs,
  markDataDirOwnerCluster,
  findDataDirConflicts,
  LocalNodeDataFileManager,
} from "./local-data.ts";
import { createLocalAuxServices } from "./local-aux-services.ts";
import { readPidFile, toProcessStatus, createSigtermRepeater, FAULT_SIGNALS } from "./pid-files.ts";
import { isDataDirMissing, readLocalDataSetIds, readLocalClusterOnDiskState } from "./local-records.ts";
import { findOomKill } from "./kernel-log.ts";
import { writeStartFiles, writeStartCredentials } from "./start-files.ts";
import {
  findSavedBinary,
  saveServerBinary,
  createLocalBinaryProvider,
  collectLocalBinaryInfo,
} from "./local-binaries.ts";
import { LocalWorkingConfig } from "./local-working-copy.ts";
import { deleteLogs, listLogDirResources } from "../control-plane/log-directory.ts";
import { spawnStartScript, type ProcessLauncher } from "./process-launcher.ts";
import { createDirectAccess, type GetAccess, type ServerAccess } from "./server-access.ts";
import { findServerDataDirConflicts, markServerDataDir } from "./server-data-owner.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { runsAsServerUser } from "../../config/server-user.ts";
import { findStateLocationFile } from "../../state/state-location.ts";

/**
 * The bootstrap period, in ms: how long `up`'s observation that the cluster has no data stays valid. It only
 * needs to last until the nodes have started.
 */
const BOOTSTRAP_PERIOD_MS = 30_000;

/** The state of a host, and the access to its servers and its other processes. */
interface LocalHost extends ControlHostState {
  servers: ServerAccess;
  getAccess: GetAccess;
}

/** Replaces this process as the one that starts the servers and acts on their files. */
interface ServiceManager {
  launcher: ProcessLauncher;
  servers: ServerAccess;
  getAccess: GetAccess;
}

/**
 * Creates a runtime that runs nodes as local processes, which outlive the process that started them.
 */
export function createLocalRuntime(
  topology: Topology,
  secrets: Secrets,
  clock?: Clock,
  serviceManager?: ServiceManager,
): SupervisableRuntime {
  const state = openControlHostState(topology, secrets, clock);
  const { paths } = state;
  const servers = serviceManager?.servers ?? createDirectAccess(topology, paths);
  const host: LocalHost = { ...state, servers, getAccess: serviceManager?.getAccess ?? (() => servers) };
  const exitReasons = new Map<NodeId, string>();
  const launcher: ProcessLauncher = serviceManager?.launcher ?? {
    launch: (spec) => spawnStartScript(spec, paths, (reason) => void exitReasons.set(spec.id, reason)),
    cancelRestarts: async () => {},
  };
  const nodes = createNodeObserver(host);
  const processMonitor = createProcessMonitor(host, exitReasons);
  const data = new LocalNodeDataFileManager(topology, paths);
  const config = createNodeConfigManager(host);
  const effectiveConfig = createEffectiveConfigReader(host, nodes, servers.data, servers.processes);
  return {
    isLocal: true,
    autoRestarts: false,
    paths,
    store: host.store,
    stateDirectory: createLocalStateDirectory(host, nodes),
    supervisor: createSupervisorControl(host),
    nodes,
    processMonitor,
    conflicts: createConflictFinder(host),
    auxServices: createLocalAuxServices(topology, paths, secrets, launcher, host.getAccess),
    control: createNodeControl(host, { config, effectiveConfig, processMonitor, launcher }),
    holds: createRestartHolds(host),
    nodeRecords: {
      read: async () =>
        readLocalClusterOnDiskState(topology, paths, servers, readRecordedNodeAddresses(paths)),
      readDataIds: async () => readLocalDataSetIds(topology, servers),
    },
    data,
    logs: { listFiles: async (id) => listLogFiles(paths.log(id)) },
    config,
    effectiveConfig,
    passwords: createPasswordRotator(host),
    certificates: createCertificateManager(host),
    binaries: createLocalBinaryProvider(host, (id) => preserveRunningBinary(host, id)),
    backupHosts: null,
    resources: {
      list: async () => [
        ...listLogDirResources(paths),
        ...[findStateLocationFile(topology) ?? [], listOwnedDirs(topology, paths)]
          .flat()
          .map((name) => ({ kind: "path", name }) as const),
      ],
      delete: async ({ kind, name }) => (kind === "logs" ? deleteLogs(name) : removeTree(name)),
    },
    diagnostics: {
      getEnvironmentInfo: async () => ({ binaries: await collectLocalBinaryInfo(topology), docker: null }),
    },
  };
}

async function findPid({ getAccess }: LocalHost, id: NodeId): Promise<number | null> {
  return (await getAccess(id).processes.inspect(id)).pid;
}

/** Returns the directory of the binary that a node runs, or of its copy if a package upgrade has replaced it. */
async function preserveRunningBinary(host: LocalHost, id: NodeId): Promise<string | null> {
  const pid = await findPid(host, id);
  const binary = pid === null ? null : await host.servers.processes.identifyBinary(pid);
  if (binary === null || "dir" in binary) return binary?.dir ?? null;
  // With a server user, `writeStartFiles` has saved the copy.
  if (!runsAsServerUser(host.topology, id)) saveServerBinary(`/proc/${pid}/exe`, host.paths);
  return findSavedBinary(binary.deletedHash, host.paths);
}

function createLocalStateDirectory(host: LocalHost, nodes: NodeObserver): StateDirectoryBinding {
  const { paths } = host;
  const stateDirectory = createStateDirectoryBinding(host, nodes, createAddressUpdater(host));
  return {
    ...stateDirectory,

    /**
     * Acquires the operation lease, but allows only stopping if the cluster's directory was moved while nodes
     * run. They still rewrite their configuration at the old path, which may now belong to another cluster.
     */
    async acquireLease(name: string, kind: OperationKind, wait?: LeaseWaitOptions): Promise<Lease> {
      const from = getPreviousStateDir(paths);
      if (from === null || kind === "stop" || !(await nodes.inspect()).some(({ pid }) => pid !== null))
        return stateDirectory.acquireLease(name, kind, wait);
      throw new VedetteError(
        `starting ${name}: the cluster was moved here from ${from} while it was running, and its nodes still write to the old location`,
        { next: advise`run ${vedette`restart --all-at-once`}` },
      );
    },
  };
}

function createAddressUpdater(host: LocalHost): NodeAddressUpdater {
  return async (lastAddresses) => {
    for (const { id } of listAllNodes(host.topology))
      if ((await findPid(host, id)) === null) await getWorkingCopy(host, id).readdress(lastAddresses);
  };
}

function createNodeObserver({ topology, paths, servers }: LocalHost): NodeObserver {
  return {
    async inspect(): Promise<NodeProcess[]> {
      const desired = readDesiredState(paths);
      const restartState = readRestartState(paths);
      const nodes = listAllNodes(topology).filter((node) => isOnLocalHost(topology, node));
      return Promise.all(
        nodes.map(async ({ id }) =>
          toProcessStatus(id, await servers.processes.inspect(id), desired, restartState),
        ),
      );
    },

    watch: null,
  };
}

function createProcessMonitor(host: LocalHost, exitReasons: ReadonlyMap<NodeId, string>): NodeProcessMonitor {
  const { paths, getAccess } = host;
  return {
    async getProgress(id: NodeId): Promise<Progress | null> {
      const pid = await findPid(host, id);
      return pid === null ? null : getAccess(id).processes.getProgress(pid);
    },

    async getUsage(id: NodeId): Promise<ProcessUsage | null> {
      const pid = await findPid(host, id);
      return pid === null ? null : readProcessUsage(pid);
    },

    /**
     * Returns why a node's last process exited. The reason is known only if this process started it or the OOM
     * killer killed it.
     */
    getExitReason(id: NodeId, pid: number | null): string | null {
      const identity = readPidFile(paths.pid(id));
      const oomKill = identity === null || identity.pid !== pid ? null : findOomKill(identity);
      return oomKill ?? exitReasons.get(id) ?? null;
    },
  };
}

function createConflictFinder({ topology, paths, servers }: LocalHost): NodeResourceConflictFinder {
  return {
    async findStartBlockers(ids: readonly NodeId[]): Promise<string[]> {
      const ports = await findPortConflicts(ids.map((id) => requireNode(topology, id)));
      const dataDirs = RUNTIME_TRAITS[topology.runtime].hasServerUser
        ? await findServerDataDirConflicts(topology, paths, servers)
        : findDataDirConflicts(topology, paths);
      return [...dataDirs, ...ports.map(describePortConflict)];
    },

    async findPortOwner(id: NodeId) {
      return findPortOwner(requireNode(topology, id).port);
    },
  };
}

function createNodeConfigManager(host: LocalHost): NodeConfigManager {
  const { topology, paths, store, clock } = host;
  const { files } = host.servers;
  return {
    async getPendingChanges(id: NodeId): Promise<ConfChange[]> {
      return getWorkingCopy(host, id).listPendingChanges();
    },

    async updateStartCredentials(id: NodeId): Promise<void> {
      await writeStartCredentials(host, requireNode(topology, id));
    },

    async markApplied(id: NodeId, changes?: readonly ConfChange[]): Promise<void> {
      await getWorkingCopy(host, id).markApplied(changes);
    },

    async resetRole(id: NodeId, initialMaster: InitialMaster | null): Promise<void> {
      const node = requireNode(topology, id);
      if (initialMaster !== null) {
        if ((await findPid(host, id)) !== null)
          throw new VedetteError(`setting the initial master of ${id}: the node is still running`);
        await getWorkingCopy(host, id).createDirs();
        await getWorkingCopy(host, id).setInitialMaster(initialMaster);
      }
      // The data was replaced or given up on purpose, so safe start must not compare it with the previous files.
      if (
        node.kind === "redis" &&
        (initialMaster !== null || (await isDataDirMissing(node, paths, host.servers)))
      )
        await files.remove(paths.lastSeen(id));
      for (const recordFile of ["started", "sentinels"])
        await files.remove(`${paths.nodeDir(node)}/${recordFile}`);
    },

    async markStandby(id: NodeId, marker: StandbyMarker): Promise<void> {
      await files.replace(`${paths.nodeDir(requireNode(topology, id))}/standby`, formatStandbyMarker(marker));
    },

    async prepare(id: NodeId, initialMaster: InitialMaster | null): Promise<void> {
      const [node, copy] = [requireNode(topology, id), getWorkingCopy(host, id)];
      await copy.createDirs();
      // Write nothing below the mount point of a missing disk.
      if (node.kind === "redis" && !(await isDataDirMissing(node, paths, host.servers))) {
        await files.createDir(node.dataDir);
        if (runsAsServerUser(topology, id)) await markServerDataDir(node, paths, host.servers);
        else markDataDirOwnerCluster(node, paths);
      }
      await copy.createOrUpdate(initialMaster);
      await copy.applyOverrides(await readTemporaryConfigOverrides(store, clock.now()));
      await writeStartFiles(host, node);
      if (initialMaster?.bootstrap !== true) return;
      const untilSeconds = Math.ceil((clock.now() + BOOTSTRAP_PERIOD_MS) / 1000);
      await files.replace(`${paths.nodeDir(node)}/bootstrap`, `${untilSeconds}\n`);
    },
  };
}

interface NodeControlDependencies {
  config: NodeConfigManager;
  effectiveConfig: EffectiveConfigReader;
  processMonitor: NodeProcessMonitor;
  launcher: ProcessLauncher;
}

function createNodeControl(
  host: LocalHost,
  { config, effectiveConfig, processMonitor, launcher }: NodeControlDependencies,
): NodeControl {
  const { topology, paths, clock, servers, getAccess } = host;
  const { files } = servers;
  return {
    async start(id: NodeId, options: { force?: boolean } = {}): Promise<StartResult> {
      const node = requireNode(topology, id);
      const running = await servers.processes.inspect(id);
      // The force file must apply to this start only. If it were left behind, the next start would also become
      // master.
      const isStarting = running.pid === null || running.waitText !== null;
      if (options.force && isStarting) await files.replace(paths.force(id), "");
      else await files.remove(paths.force(id));
      if (running.pid !== null) return { pid: running.pid, alreadyRunning: true };
      if (!needsCheckBeforeApply(await config.getPendingChanges(id))) await config.prepare(id, null);
      await files.remove(paths.wait(id));
      clearRestartState(id, paths);
      const dir = paths.nodeDir(node);
      const pid = await launcher.launch({ id, script: [paths.startScript, dir], dir });
      return { pid, alreadyRunning: false };
    },

    async listOrphanedNodes(): Promise<NodeId[]> {
      const orphans: NodeId[] = [];
      for (const access of new Set([servers, getAccess("supervisor")]))
        for (const id of await access.processes.list()) {
          // A server must not pass off one of Vedette's own processes as an orphan.
          const isCandidate = getAccess(id) === access && !hasNodeOrAuxService(topology, id);
          if (isCandidate && (await findPid(host, id)) !== null) orphans.push(id);
        }
      return orphans;
    },

    async stop(id: NodeId, mode: StopMode, timeoutMs: number): Promise<StopResult> {
      const node = findNode(topology, id); // null if the node was removed from the topology
      const startedAt = clock.monotonic();
      const getElapsedMs = () => Math.round(clock.monotonic() - startedAt);
      await launcher.cancelRestarts(id);
      const { processes, logs } = getAccess(id);
      const { pid, waitText } = await processes.inspect(id);
      if (pid === null) return { node: id, outcome: "already-stopped", durationMs: 0 };
      const wasServing = waitText === null;
      const progress = async () => (await processMonitor.getProgress(id))?.done;
      const resendSigterm = createSigtermRepeater(() => processes.signal(pid, "SIGTERM"), clock);
      const hasExited = async () => {
        if ((await findPid(host, id)) !== null) {
          // With `saving`, another SIGTERM would repeat a failed save, which blocks the clients.
          if (mode === "graceful") await resendSigterm();
          return false;
        }
        // The start script's helpers share the server's process group, and would take seconds to notice the exit.
        await processes.killGroup(pid);
        return true;
      };
      const waitForExit = () => pollUntil(hasExited, { timeoutMs, intervalMs: 20, progress });
      if (mode !== "kill") {
        // A stopped (SIGSTOP) process handles SIGTERM only after it is resumed.
        await processes.signal(pid, "SIGTERM");
        await processes.signal(pid, "SIGCONT");
        if (await waitForExit()) {
          // A node that was only waiting to start has saved nothing, so the record of its previous shutdown
          // still applies.
          if (node?.kind === "redis" && wasServing) {
            await files.replace(`${paths.nodeDir(node)}/clean-stop`, "");
            if (mode === "saving") await files.replace(`${paths.nodeDir(node)}/clean-stop.saved`, "");
          }
          return { node: id, outcome: "graceful", durationMs: getElapsedMs() };
        }
        if (node?.kind === "redis" && !(await effectiveConfig.startsFromAof(id)))
          throw createUnsavedDataError(id, timeoutMs, await logs.formatTail(id));
      }
      await processes.signal(pid, "SIGKILL");
      if (await waitForExit()) return { node: id, outcome: "killed", durationMs: getElapsedMs() };
      throw new VedetteError(`stopping ${id}: pid ${pid} is still running ${timeoutMs} ms after SIGKILL`, {
        next: "check `dmesg`: a process that cannot be killed is usually blocked on a disk or a network file system",
      });
    },

    async injectFault(id: NodeId, fault: ProcessFault): Promise<void> {
      const pid = await findPid(host, requireNode(topology, id).id);
      if (fault === "disconnect" || fault === "reconnect")
        throw new VedetteError(
          `disconnecting ${id} from the network: not supported by the local runtime, where all nodes share the host's network`,
        );
      if (pid === null)
        throw new VedetteError(`sending ${FAULT_SIGNALS[fault]} to ${id}: the node is not running`);
      if (fault === "kill" || fault === "stop") await launcher.cancelRestarts(id);
      await servers.processes.signal(pid, FAULT_SIGNALS[fault]);
    },
  };
}

function createRestartHolds({ paths, clock, servers: { files } }: LocalHost): RestartHolds {
  return {
    async set(id: NodeId, untilMs: number, reason: string): Promise<void> {
      await files.replace(paths.hold(id), formatRestartHold(untilMs, reason));
    },

    async isHeld(id: NodeId): Promise<boolean> {
      return isRestartHoldActive(await files.read(paths.hold(id)), clock.now());
    },

    async release(id: NodeId): Promise<void> {
      await files.remove(paths.hold(id));
    },

    async keepFence(id: NodeId, isKept: boolean): Promise<void> {
      const file = `${paths.hold(id)}-fence`;
      await (isKept ? files.replace(file, "") : files.remove(file));
    },
  };
}

function getWorkingCopy(host: LocalHost, id: NodeId): LocalWorkingConfig {
  return new LocalWorkingConfig(host, requireNode(host.topology, id));
}
