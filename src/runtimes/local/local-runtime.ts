import { existsSync, rmSync } from "node:fs";
import { pollUntil, type Clock } from "../../base/clock.ts";
import type { NodeProcess, OperationKind, Progress } from "../../cluster/snapshot.ts";
import { tryOrNull, VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { ConfChange } from "../../render/redis/conf-merge.ts";
import { listAllNodes, findNode, type NodeId, type Topology } from "../../config/topology.ts";
import { hasNodeOrAuxService } from "../../config/aux-services.ts";
import type { Secrets } from "../interface/credentials.ts";
import { readLoadOrSaveProgress, readProcessUsage } from "../shared/os/process-progress.ts";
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
import { readText, removeTree, replaceFile } from "../../state/state-files.ts";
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
import {
  findLiveProcess,
  readPidFile,
  listNodesWithPidFile,
  getLocalProcessStatus,
  createSigtermRepeater,
  FAULT_SIGNALS,
  signalProcess,
} from "./pid-files.ts";
import { readLocalDataSetIds, readLocalClusterOnDiskState } from "./local-records.ts";
import { findOomKill } from "./kernel-log.ts";
import { writeStartFiles, writeStartScriptPassword } from "./start-files.ts";
import {
  preserveRunningBinary,
  createLocalBinaryProvider,
  collectLocalBinaryInfo,
} from "./local-binaries.ts";
import { LocalWorkingConfig } from "./local-working-copy.ts";
import { deleteLogs, listLogDirResources } from "../control-plane/log-directory.ts";
import { formatLogTail, spawnStartScript, type ProcessLauncher } from "./process-launcher.ts";

/**
 * The bootstrap period, in ms: how long `up`'s observation that the cluster has no data stays valid. It only
 * needs to last until the nodes have started.
 */
const BOOTSTRAP_PERIOD_MS = 30_000;

/**
 * Creates a runtime that runs nodes as local processes, which outlive the process that started them.
 * @param serviceManager starts the processes instead of this process
 */
export function createLocalRuntime(
  topology: Topology,
  secrets: Secrets,
  clock?: Clock,
  serviceManager?: ProcessLauncher,
): SupervisableRuntime {
  const host = openControlHostState(topology, secrets, clock);
  const { paths } = host;
  const exitReasons = new Map<NodeId, string>();
  const launcher: ProcessLauncher = serviceManager ?? {
    launch: (spec) => spawnStartScript(spec, paths, (reason) => void exitReasons.set(spec.id, reason)),
    cancelRestarts: async () => {},
  };
  const nodes = createNodeObserver(host);
  const processMonitor = createProcessMonitor(host, exitReasons);
  const data = new LocalNodeDataFileManager(topology, paths);
  const config = createNodeConfigManager(host);
  const effectiveConfig = createEffectiveConfigReader(host, nodes, data);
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
    auxServices: createLocalAuxServices(topology, paths, secrets, launcher),
    control: createNodeControl(host, { config, effectiveConfig, processMonitor, launcher }),
    holds: createRestartHolds(host),
    nodeRecords: {
      read: async () => readLocalClusterOnDiskState(topology, paths, readRecordedNodeAddresses(paths)),
      readDataIds: async () => readLocalDataSetIds(topology),
    },
    data,
    logs: { listFiles: async (id) => listLogFiles(paths.log(id)) },
    config,
    effectiveConfig,
    passwords: createPasswordRotator(host),
    certificates: createCertificateManager(host),
    binaries: createLocalBinaryProvider(host, async (id) => {
      const process = findLiveProcess(id, paths);
      return process === null ? null : preserveRunningBinary(process.pid, paths);
    }),
    backupHosts: null,
    resources: {
      list: async () => [
        ...listLogDirResources(paths),
        ...listOwnedDirs(topology, paths).map((name) => ({ kind: "path", name }) as const),
      ],
      delete: async ({ kind, name }) => (kind === "logs" ? deleteLogs(name) : removeTree(name)),
    },
    diagnostics: {
      getEnvironmentInfo: async () => ({ binaries: await collectLocalBinaryInfo(topology), docker: null }),
    },
  };
}

function createLocalStateDirectory(host: ControlHostState, nodes: NodeObserver): StateDirectoryBinding {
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

function createAddressUpdater(host: ControlHostState): NodeAddressUpdater {
  const { topology, paths } = host;
  return async (lastAddresses) => {
    const stopped = listAllNodes(topology).filter(({ id }) => findLiveProcess(id, paths) === null);
    for (const { id } of stopped) getWorkingCopy(host, id).readdress(lastAddresses);
  };
}

function createNodeObserver({ topology, paths }: ControlHostState): NodeObserver {
  return {
    async inspect(): Promise<NodeProcess[]> {
      const desired = readDesiredState(paths);
      const restartState = readRestartState(paths);
      return listAllNodes(topology).map((node) => getLocalProcessStatus(node, paths, desired, restartState));
    },

    watch: null,
  };
}

function createProcessMonitor(
  { paths }: ControlHostState,
  exitReasons: ReadonlyMap<NodeId, string>,
): NodeProcessMonitor {
  return {
    async getProgress(id: NodeId): Promise<Progress | null> {
      const process = findLiveProcess(id, paths);
      return process === null ? null : readLoadOrSaveProgress(process.pid);
    },

    async getUsage(id: NodeId): Promise<ProcessUsage | null> {
      const process = findLiveProcess(id, paths);
      return process === null ? null : readProcessUsage(process.pid);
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

function createConflictFinder({ topology, paths }: ControlHostState): NodeResourceConflictFinder {
  return {
    async findStartBlockers(ids: readonly NodeId[]): Promise<string[]> {
      const ports = await findPortConflicts(ids.map((id) => requireNode(topology, id)));
      return [...findDataDirConflicts(topology, paths), ...ports.map(describePortConflict)];
    },

    async findPortOwner(id: NodeId) {
      return findPortOwner(requireNode(topology, id).port);
    },
  };
}

function createNodeConfigManager(host: ControlHostState): NodeConfigManager {
  const { topology, paths, store, clock } = host;
  return {
    async getPendingChanges(id: NodeId): Promise<ConfChange[]> {
      return getWorkingCopy(host, id).listPendingChanges();
    },

    async updateStartCredentials(id: NodeId): Promise<void> {
      writeStartScriptPassword(host, requireNode(topology, id));
    },

    async markApplied(id: NodeId, changes?: readonly ConfChange[]): Promise<void> {
      getWorkingCopy(host, id).markApplied(changes);
    },

    async resetRole(id: NodeId, initialMaster: InitialMaster | null): Promise<void> {
      const node = requireNode(topology, id);
      if (initialMaster !== null) {
        if (findLiveProcess(id, paths) !== null)
          throw new VedetteError(`setting the initial master of ${id}: the node is still running`);
        getWorkingCopy(host, id).createDirs();
        getWorkingCopy(host, id).setInitialMaster(initialMaster);
        // The data was replaced on purpose, so safe start must not compare it with the previous files.
        rmSync(`${paths.nodeDir(node)}/last-seen`, { force: true });
      }
      for (const recordFile of ["started", "sentinels"])
        rmSync(`${paths.nodeDir(node)}/${recordFile}`, { force: true });
    },

    async prepare(id: NodeId, initialMaster: InitialMaster | null): Promise<void> {
      const [node, copy] = [requireNode(topology, id), getWorkingCopy(host, id)];
      copy.createDirs();
      if (node.kind === "redis") markDataDirOwnerCluster(node, paths);
      copy.createOrUpdate(initialMaster);
      copy.applyOverrides(await readTemporaryConfigOverrides(store, clock.now()));
      await writeStartFiles(host, node);
      if (initialMaster?.bootstrap !== true) return;
      const untilSeconds = Math.ceil((clock.now() + BOOTSTRAP_PERIOD_MS) / 1000);
      replaceFile(`${paths.nodeDir(node)}/bootstrap`, `${untilSeconds}\n`);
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
  { topology, paths, clock }: ControlHostState,
  { config, effectiveConfig, processMonitor, launcher }: NodeControlDependencies,
): NodeControl {
  return {
    async start(id: NodeId, options: { force?: boolean } = {}): Promise<StartResult> {
      const node = requireNode(topology, id);
      const running = findLiveProcess(id, paths);
      // The force file must apply to this start only. If it were left behind, the next start would also become
      // master.
      const isStarting = running === null || existsSync(paths.wait(id));
      if (options.force && isStarting) replaceFile(paths.force(id), "");
      else rmSync(paths.force(id), { force: true });
      if (running !== null) return { pid: running.pid, alreadyRunning: true };
      if (!needsCheckBeforeApply(await config.getPendingChanges(id))) await config.prepare(id, null);
      rmSync(paths.wait(id), { force: true });
      clearRestartState(id, paths);
      const dir = paths.nodeDir(node);
      const pid = await launcher.launch({ id, script: [paths.startScript, dir], dir });
      return { pid, alreadyRunning: false };
    },

    async listOrphanedNodes(): Promise<NodeId[]> {
      return listNodesWithPidFile(paths).filter(
        (id) => !hasNodeOrAuxService(topology, id) && findLiveProcess(id, paths) !== null,
      );
    },

    async stop(id: NodeId, mode: StopMode, timeoutMs: number): Promise<StopResult> {
      const node = findNode(topology, id); // null if the node was removed from the topology
      const startedAt = clock.monotonic();
      const getElapsedMs = () => Math.round(clock.monotonic() - startedAt);
      await launcher.cancelRestarts(id);
      const target = findLiveProcess(id, paths);
      if (target === null) return { node: id, outcome: "already-stopped", durationMs: 0 };
      const wasServing = !existsSync(paths.wait(id));
      const progress = async () => (await processMonitor.getProgress(id))?.done;
      // Another SIGTERM would repeat a failed save, which blocks the clients.
      const resendSigterm = mode === "graceful" ? createSigtermRepeater(target.pid, clock) : () => {};
      const hasExited = async () => {
        if (findLiveProcess(id, paths) !== null) {
          resendSigterm();
          return false;
        }
        // The start script's helpers share the server's process group, and would take seconds to notice the exit.
        tryOrNull(() => process.kill(-target.pid, "SIGKILL"));
        return true;
      };
      const waitForExit = () => pollUntil(hasExited, { timeoutMs, intervalMs: 20, progress });
      if (mode !== "kill") {
        // A stopped (SIGSTOP) process handles SIGTERM only after it is resumed.
        signalProcess(target.pid, "SIGTERM");
        signalProcess(target.pid, "SIGCONT");
        if (await waitForExit()) {
          // A node that was only waiting to start has saved nothing, so the record of its previous shutdown
          // still applies.
          if (node?.kind === "redis" && wasServing) {
            replaceFile(`${paths.nodeDir(node)}/clean-stop`, "");
            if (mode === "saving") replaceFile(`${paths.nodeDir(node)}/clean-stop.saved`, "");
          }
          return { node: id, outcome: "graceful", durationMs: getElapsedMs() };
        }
        if (node?.kind === "redis" && !(await effectiveConfig.startsFromAof(id)))
          throw createUnsavedDataError(id, timeoutMs, formatLogTail(id, paths));
      }
      signalProcess(target.pid, "SIGKILL");
      if (await waitForExit()) return { node: id, outcome: "killed", durationMs: getElapsedMs() };
      throw new VedetteError(
        `stopping ${id}: pid ${target.pid} is still running ${timeoutMs} ms after SIGKILL`,
        {
          next: "check `dmesg`: a process that cannot be killed is usually blocked on a disk or a network file system",
        },
      );
    },

    async injectFault(id: NodeId, fault: ProcessFault): Promise<void> {
      const target = findLiveProcess(requireNode(topology, id).id, paths);
      if (fault === "disconnect" || fault === "reconnect")
        throw new VedetteError(
          `disconnecting ${id} from the network: not supported by the local runtime, where all nodes share the host's network`,
        );
      if (target === null)
        throw new VedetteError(`sending ${FAULT_SIGNALS[fault]} to ${id}: the node is not running`);
      if (fault === "kill" || fault === "stop") await launcher.cancelRestarts(id);
      signalProcess(target.pid, FAULT_SIGNALS[fault]);
    },
  };
}

function createRestartHolds({ paths, clock }: ControlHostState): RestartHolds {
  return {
    async set(id: NodeId, untilMs: number, reason: string): Promise<void> {
      replaceFile(paths.hold(id), formatRestartHold(untilMs, reason));
    },

    async isHeld(id: NodeId): Promise<boolean> {
      return isRestartHoldActive(readText(paths.hold(id)), clock.now());
    },

    async release(id: NodeId): Promise<void> {
      rmSync(paths.hold(id), { force: true });
    },
  };
}

function getWorkingCopy(host: ControlHostState, id: NodeId): LocalWorkingConfig {
  return new LocalWorkingConfig(host, requireNode(host.topology, id));
}
