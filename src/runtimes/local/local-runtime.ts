import { existsSync, rmSync } from "node:fs";
import { pollUntil } from "../../base/clock.ts";
import type { NodeProcess, OperationKind, Progress } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../base/errors.ts";
import type { ConfChange } from "../../render/redis/conf-merge.ts";
import { listAllNodes, findNode, type NodeId } from "../../config/topology.ts";
import { hasNodeOrAuxService } from "../../config/aux-services.ts";
import type { AuxServiceHost } from "../aux-service-host.ts";
import type { NodeDataFileManager } from "../node-data.ts";
import { readLoadOrSaveProgress, readProcessUsage } from "../process-progress.ts";
import type { NodeAddress } from "../address-rewrite.ts";
import type { ClusterOnDiskState } from "../node-records.ts";
import type { Lease, LeaseWaitOptions } from "../../state/cluster-store.ts";
import {
  createUnsavedDataError,
  type InitialMaster,
  type ProcessFault,
  type StartResult,
  type StopMode,
  type StopResult,
  type ProcessUsage,
} from "../node-host.ts";
import { formatRestartHold, isRestartHoldActive } from "../../render/node-start-env.ts";
import type {
  OwnedResource,
  BinaryInvocation,
  BinaryRunOptions,
  RedisBinaryName,
  Runtime,
  BinariesAndContainersInfo,
} from "../runtime.ts";
import { readTemporaryConfigOverrides } from "../temporary-overrides.ts";
import { affectsDataLoading } from "../orphaned-data.ts";
import type { ConfigValidationSandbox } from "../validation-sandbox.ts";
import { HostStateRuntimeBase } from "../host/control-plane.ts";
import { requireRedisBinaries, getEnvWithBinariesPath } from "../host/binaries.ts";
import { readText, removeTree, replaceFile } from "../../state/state-files.ts";
import { listLogFiles } from "../../state/log-files.ts";
import { describePortHolder, describePortConflict, findPortConflicts } from "../host/port-probes.ts";
import { getPreviousStateDir } from "../../state/state-marker.ts";
import { clearRestartState, readRestartState, readDesiredState } from "../host/supervisor-records.ts";
import { listOwnedDirs, markDataDirOwnerCluster, findDataDirConflicts } from "./data-owner.ts";
import { createLocalAuxServices } from "./local-aux-services.ts";
import { LocalNodeDataFileManager } from "./local-data.ts";
import {
  findLiveProcess,
  readPidFile,
  listNodesWithPidFile,
  getLocalProcessStatus,
  createSigtermRepeater,
  FAULT_SIGNALS,
  signalProcess,
} from "./pid-files.ts";
import { createLocalValidationSandbox } from "./local-sandbox.ts";
import { readLocalDataSetIds, readLocalClusterOnDiskState } from "./local-records.ts";
import { findOomKill } from "./kernel-log.ts";
import { createLocalAccessMigrator, writeStartFiles } from "./start-files.ts";
import { formatLogTail, spawnStartScript } from "./spawn-start-script.ts";
import {
  preserveRunningBinary,
  buildLocalBinaryInvocation,
  collectLocalBinaryInfo,
} from "./local-binaries.ts";
import { LocalWorkingConfig } from "./local-working-copy.ts";

/**
 * The bootstrap period, in ms: how long `up`'s observation that the cluster has no data stays valid. It only
 * needs to last until the nodes have started.
 */
const BOOTSTRAP_PERIOD_MS = 30_000;

/** Runs nodes as local processes that outlive the process that started them. */
export class LocalRuntime extends HostStateRuntimeBase implements Runtime {
  readonly isLocal = true;
  readonly autoRestarts = false;
  private readonly exitReasons = new Map<NodeId, string>();
  readonly data: NodeDataFileManager = new LocalNodeDataFileManager(this.topology, this.paths);
  readonly auxServices: AuxServiceHost = createLocalAuxServices(
    this.topology,
    this.paths,
    this.secrets,
    (id, exitReason) => this.exitReasons.set(id, exitReason),
  );

  readonly accessMigration = createLocalAccessMigrator(this, (id) => this.requireNode(id), {
    getPendingMigration: async (id) => ({
      changes: await this.getPendingChanges(id),
      effectiveAccess: await this.getEffectiveAccess(id),
    }),
    finish: () => this.applyConfiguredAddresses(),
  });

  async inspect(): Promise<NodeProcess[]> {
    const desired = readDesiredState(this.paths);
    const restartState = readRestartState(this.paths);
    return listAllNodes(this.topology).map((node) =>
      getLocalProcessStatus(node, this.paths, desired, restartState),
    );
  }

  async getProgress(id: NodeId): Promise<Progress | null> {
    const process = findLiveProcess(id, this.paths);
    return process === null ? null : readLoadOrSaveProgress(process.pid);
  }

  async getUsage(id: NodeId): Promise<ProcessUsage | null> {
    const process = findLiveProcess(id, this.paths);
    return process === null ? null : readProcessUsage(process.pid);
  }

  async readRecords(): Promise<ClusterOnDiskState> {
    return readLocalClusterOnDiskState(this.topology, this.paths, this.getRecordedAddresses());
  }

  protected async updateAddresses(lastAddresses: readonly NodeAddress[]): Promise<void> {
    // Running nodes have already been reconfigured directly.
    const stopped = listAllNodes(this.topology).filter(({ id }) => findLiveProcess(id, this.paths) === null);
    for (const { id } of stopped) this.getWorkingCopy(id).readdress(lastAddresses);
  }

  async readDataIds(): Promise<Record<NodeId, string | null>> {
    return readLocalDataSetIds(this.topology);
  }

  async getPendingChanges(id: NodeId): Promise<ConfChange[]> {
    return this.getWorkingCopy(id).listPendingChanges();
  }

  async markConfigApplied(id: NodeId, changes?: readonly ConfChange[]): Promise<void> {
    this.getWorkingCopy(id).markApplied(changes);
  }

  async resetRole(id: NodeId, initialMaster: InitialMaster | null): Promise<void> {
    const node = this.requireNode(id);
    if (initialMaster !== null) {
      if (findLiveProcess(id, this.paths) !== null)
        throw new VedetteError(`setting the initial master of ${id}: the node is still running`);
      this.getWorkingCopy(id).createDirs();
      this.getWorkingCopy(id).setInitialMaster(initialMaster);
    }
    for (const recordFile of ["started", "sentinels"])
      rmSync(`${this.paths.nodeDir(node)}/${recordFile}`, { force: true });
  }

  async getValidationSandbox(): Promise<ConfigValidationSandbox> {
    return createLocalValidationSandbox(
      this.topology,
      requireRedisBinaries(getEnvWithBinariesPath(this.topology)),
    );
  }

  async findStartBlockers(ids: readonly NodeId[]): Promise<string[]> {
    const ports = await findPortConflicts(ids.map((id) => this.requireNode(id)));
    return [...findDataDirConflicts(this.topology, this.paths), ...ports.map(describePortConflict)];
  }

  /**
   * Acquires the operation lease, but allows only stopping if the cluster's directory was moved while nodes
   * run. They still rewrite their configuration at the old path, which may now belong to another cluster.
   */
  override async acquireLease(name: string, kind: OperationKind, wait?: LeaseWaitOptions): Promise<Lease> {
    const from = getPreviousStateDir(this.paths);
    if (from === null || kind === "stop" || !(await this.inspect()).some(({ pid }) => pid !== null))
      return super.acquireLease(name, kind, wait);
    throw new VedetteError(
      `starting ${name}: the cluster was moved here from ${from} while it was running, and its nodes still write to the old location`,
      { next: "run `vedette restart --all-at-once`" },
    );
  }

  async describePortOwner(id: NodeId): Promise<string> {
    return describePortHolder(this.requireNode(id).port) ?? "another process";
  }

  async prepare(id: NodeId, initialMaster: InitialMaster | null): Promise<void> {
    const [node, copy] = [this.requireNode(id), this.getWorkingCopy(id)];
    copy.createDirs();
    if (node.kind === "redis") markDataDirOwnerCluster(node, this.paths);
    copy.createOrUpdate(initialMaster);
    copy.applyOverrides(await readTemporaryConfigOverrides(this.store, this.clock.now()));
    await writeStartFiles(this, node);
    if (initialMaster?.bootstrap !== true) return;
    const untilSeconds = Math.ceil((this.clock.now() + BOOTSTRAP_PERIOD_MS) / 1000);
    replaceFile(`${this.paths.nodeDir(node)}/bootstrap`, `${untilSeconds}\n`);
  }

  async start(id: NodeId, options: { force?: boolean } = {}): Promise<StartResult> {
    const node = this.requireNode(id);
    const running = findLiveProcess(id, this.paths);
    // The force file must apply to this start only. If it were left behind, the next start would also become
    // master.
    const isStarting = running === null || existsSync(this.paths.wait(id));
    if (options.force && isStarting) replaceFile(this.paths.force(id), "");
    else rmSync(this.paths.force(id), { force: true });
    if (running !== null) return { pid: running.pid, alreadyRunning: true };
    if (!affectsDataLoading(await this.getPendingChanges(id))) await this.prepare(id, null);
    rmSync(this.paths.wait(id), { force: true });
    clearRestartState(id, this.paths);
    const dir = this.paths.nodeDir(node);
    const pid = await spawnStartScript(
      { id, script: [this.paths.startScript, dir], dir },
      this.paths,
      (exitReason) => this.exitReasons.set(id, exitReason),
    );
    return { pid, alreadyRunning: false };
  }

  async listOrphanedNodes(): Promise<NodeId[]> {
    return listNodesWithPidFile(this.paths).filter(
      (id) => !hasNodeOrAuxService(this.topology, id) && findLiveProcess(id, this.paths) !== null,
    );
  }

  async stop(id: NodeId, mode: StopMode, timeoutMs: number): Promise<StopResult> {
    const node = findNode(this.topology, id); // null if the node was removed from the topology
    const startedAt = this.clock.monotonic();
    const getElapsedMs = () => Math.round(this.clock.monotonic() - startedAt);
    const target = findLiveProcess(id, this.paths);
    if (target === null) return { node: id, outcome: "already-stopped", durationMs: 0 };
    const wasServing = !existsSync(this.paths.wait(id));
    const progress = async () => (await this.getProgress(id))?.done;
    const resendSigterm = mode !== "kill" ? createSigtermRepeater(target.pid, this.clock) : () => {};
    const hasExited = async () => {
      if (findLiveProcess(id, this.paths) === null) return true;
      resendSigterm();
      return false;
    };
    const waitForExit = () =>
      pollUntil(hasExited, { timeoutMs, intervalMs: mode === "restart" ? 5 : 20, progress });
    if (mode !== "kill") {
      // A stopped (SIGSTOP) process handles SIGTERM only after it is resumed.
      signalProcess(target.pid, "SIGTERM");
      signalProcess(target.pid, "SIGCONT");
      if (await waitForExit()) {
        // A node that was only waiting to start has saved nothing, so the record of its previous shutdown
        // still applies.
        if (node?.kind === "redis" && wasServing) replaceFile(`${this.paths.nodeDir(node)}/clean-stop`, "");
        return { node: id, outcome: "graceful", durationMs: getElapsedMs() };
      }
      if (node?.kind === "redis" && !(await this.startsFromAof(id)))
        throw createUnsavedDataError(id, timeoutMs, this.formatLogTail(id));
    }
    signalProcess(target.pid, "SIGKILL");
    if (await waitForExit()) return { node: id, outcome: "killed", durationMs: getElapsedMs() };
    throw new VedetteError(
      `stopping ${id}: pid ${target.pid} is still running ${timeoutMs} ms after SIGKILL`,
      {
        next: "check `dmesg`: a process that cannot be killed is usually blocked on a disk or a network file system",
      },
    );
  }

  async injectFault(id: NodeId, fault: ProcessFault): Promise<void> {
    const target = findLiveProcess(this.requireNode(id).id, this.paths);
    if (fault === "disconnect" || fault === "reconnect")
      throw new VedetteError(
        `disconnecting ${id} from the network: not supported by the local runtime, where all nodes share the host's network`,
      );
    if (target === null)
      throw new VedetteError(`sending ${FAULT_SIGNALS[fault]} to ${id}: the node is not running`);
    signalProcess(target.pid, FAULT_SIGNALS[fault]);
  }

  async hold(id: NodeId, untilMs: number, reason: string): Promise<void> {
    replaceFile(this.paths.hold(id), formatRestartHold(untilMs, reason));
  }

  async isHeld(id: NodeId): Promise<boolean> {
    return isRestartHoldActive(readText(this.paths.hold(id)), this.clock.now());
  }

  async releaseHold(id: NodeId): Promise<void> {
    rmSync(this.paths.hold(id), { force: true });
  }

  async resolveBinary(name: RedisBinaryName, options: BinaryRunOptions = {}): Promise<BinaryInvocation> {
    return buildLocalBinaryInvocation(this.topology, this.secrets, name, options);
  }

  async getBinarySource(id: NodeId): Promise<string | null> {
    const process = findLiveProcess(id, this.paths);
    return process === null ? null : preserveRunningBinary(process.pid, this.paths);
  }

  async listOwnedResources(): Promise<OwnedResource[]> {
    return listOwnedDirs(this.topology, this.paths).map((name) => ({ kind: "path", name }));
  }

  async delete({ name }: OwnedResource): Promise<void> {
    await removeTree(name);
  }

  /**
   * Returns why a node's last process exited. The reason is known only if this process started it or the OOM
   * killer killed it.
   */
  getExitReason(id: NodeId, pid: number | null): string | null {
    const identity = readPidFile(this.paths.pid(id));
    const oomKill = identity === null || identity.pid !== pid ? null : findOomKill(identity);
    return oomKill ?? this.exitReasons.get(id) ?? null;
  }

  async listLogFiles(id: NodeId): Promise<string[]> {
    return listLogFiles(this.paths.log(id));
  }

  async getEnvironmentInfo(): Promise<BinariesAndContainersInfo> {
    return { binaries: await collectLocalBinaryInfo(this.topology), docker: null };
  }

  async getHealthCheckCommands(): Promise<ReadonlyMap<NodeId, null>> {
    return new Map();
  }

  /** Returns the last lines of a node's log, formatted for appending to an error message, or "". */
  formatLogTail(id: NodeId): string {
    return formatLogTail(this.requireNode(id).id, this.paths);
  }

  private getWorkingCopy(id: NodeId): LocalWorkingConfig {
    return new LocalWorkingConfig(this, this.requireNode(id));
  }
}
