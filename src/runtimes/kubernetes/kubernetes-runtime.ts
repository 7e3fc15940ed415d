import { text } from "node:stream/consumers";
import { pollUntil } from "../../base/clock.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../base/errors.ts";
import { POD_NODE, POD_BUNDLE_DIR } from "../../render/kubernetes/pod-paths.ts";
import { POD_UID_ENV_VAR } from "../../render/kubernetes/supervisor-objects.ts";
import { shellQuote } from "../../base/shell-quote.ts";
import type { ConfChange } from "../../render/redis/conf-merge.ts";
import {
  listAllNodes,
  findNode,
  type ClusterNode,
  type NodeId,
  type Topology,
} from "../../config/topology.ts";
import { isIpAddress } from "../../config/names-and-addresses.ts";
import type { UserPasswords, AclUser } from "../../config/acl-users.ts";
import { readTemporaryConfigOverrides } from "../temporary-overrides.ts";
import { createLocalValidationSandbox } from "../local/local-sandbox.ts";
import { buildLocalBinaryInvocation } from "../local/local-binaries.ts";
import { ContainerLogMirrors } from "../logs/log-mirrors.ts";
import type { NodeDataFileManager } from "../node-data.ts";
import { ContainerNodeConfigFiles, type NodeDiskAccess } from "../node-files.ts";
import {
  createUnsavedDataError,
  type InitialMaster,
  type ProcessFault,
  type StartResult,
  type StopMode,
  type StopResult,
} from "../node-host.ts";
import { RemoteRuntime } from "../remote-runtime.ts";
import type { ClusterOnDiskState } from "../node-records.ts";
import type {
  BinaryInvocation,
  BinaryRunOptions,
  RedisBinaryName,
  Runtime,
  DesiredNodeState,
} from "../runtime.ts";
import type { Secrets } from "../credentials.ts";
import type { ConfigValidationSandbox } from "../validation-sandbox.ts";
import { requireRedisBinaries, getEnvWithBinariesPath } from "../host/binaries.ts";
import { listLogFiles } from "../../state/log-files.ts";
import { readRecordedPositions, readDesiredState } from "../host/supervisor-records.ts";
import { previewPromotedPasswordFiles } from "../host/password-rotation-files.ts";
import { readSecrets } from "../host/cluster-secrets.ts";
import { writeStateDirMarker } from "../../state/state-marker.ts";
import { KubernetesApi } from "./kubernetes-api.ts";
import { KubernetesClusterStore } from "./kubernetes-store.ts";
import { createPodDiskAccess, PodNodeDataFileManager } from "./pod-data.ts";
import { ClusterPods, isConnectionRefused } from "./cluster-pods.ts";
import { CONTAINER_PID_FILE, formatRestartHold, isRestartHoldActive } from "../../render/node-start-env.ts";

/** The signal that each fault sends to the server's process. */
const FAULT_SIGNALS: Partial<Record<ProcessFault, string>> = { kill: "KILL", hang: "STOP", continue: "CONT" };

/** The signal that makes the supervisor restart within its process. */
export const SUPERVISOR_RESTART_SIGNAL = "SIGUSR2";

const POD_SCRIPT = `sh ${POD_BUNDLE_DIR}/assets/pod.sh ${POD_NODE}`;

/** Stops the server in a pod and keeps it stopped. */
const STOP_SCRIPT = `${POD_SCRIPT} stop "$1" "$2"`;

/** How long to wait, in ms, for a node's process to appear after a start request. */
const START_TIMEOUT_MS = 5_000;

/**
 * The timeout for setting a restart hold, in ms. A dying host may refuse one connection and then stop
 * responding. A supervisor that kept waiting for it would still hold the lease when the Sentinels decide, and
 * could not propagate their decision.
 */
const HOLD_TIMEOUT_MS = 3_000;

/**
 * Manages nodes as pods from inside the supervisor's pod, where all commands run. Kubernetes restarts
 * containers that exit. Inside the pod, assets/node-start.sh decides which role the node starts with.
 */
export class KubernetesRuntime extends RemoteRuntime implements Runtime {
  readonly autoRestarts = "always";
  override readonly store: KubernetesClusterStore;
  readonly data: NodeDataFileManager;
  readonly pods: ClusterPods;
  private readonly files: ContainerNodeConfigFiles;
  private readonly logs: ContainerLogMirrors;

  constructor(topology: Topology, secrets: Secrets, namespace: string) {
    super(topology, secrets);
    const podUid = process.env[POD_UID_ENV_VAR.name] ?? "";
    this.store = new KubernetesClusterStore(
      topology,
      this.paths,
      this.clock,
      new KubernetesApi(namespace),
      podUid,
    );
    this.pods = new ClusterPods(topology, namespace);
    this.files = new ContainerNodeConfigFiles(topology, secrets);
    this.logs = new ContainerLogMirrors((...args) => this.pods.readLog(...args));
    this.data = new PodNodeDataFileManager(this.pods);
  }

  /**
   * Calls `onChange` for each change to the cluster's pods, until `signal` aborts or Kubernetes closes the
   * watch.
   */
  async watch(signal: AbortSignal, onChange: () => void): Promise<void> {
    await this.pods.watch(signal, onChange);
  }

  /**
   * Writes the marker with the cluster ID, which identifies the cluster's backups in a bucket. If the Service
   * addresses differ from the marker's, this may be a copy of a namespace whose original still runs, and it
   * must not prune the original's backups.
   */
  override async bindStateDir(): Promise<void> {
    const hosts = [this.getRecordedAddresses()[0]?.host ?? "", this.topology.redis.nodes[0].host];
    writeStateDirMarker(this.topology, this.paths, hosts.every(isIpAddress) && hosts[0] !== hosts[1]);
    await this.store.persistFile(this.paths.marker);
  }

  override async setDesiredState(desired: Partial<Record<NodeId, DesiredNodeState>>): Promise<void> {
    await super.setDesiredState(desired);
    await this.store.persistFile(this.paths.desiredState);
  }

  async inspect(): Promise<NodeProcess[]> {
    return this.pods.inspect(readDesiredState(this.paths));
  }

  async injectFault(id: NodeId, fault: ProcessFault): Promise<void> {
    if (fault === "stop") {
      await this.releaseHold(id); // the pod would mistake a drill's hold for a switchover's and wait
      return this.pods.replace(id);
    }
    const signal = FAULT_SIGNALS[fault];
    if (signal === undefined)
      throw new VedetteError(
        `injecting the ${fault} fault into ${id}: network faults are not supported on Kubernetes`,
      );
    const script = `read -r pid _ <${CONTAINER_PID_FILE} && kill -${signal} "$pid"`;
    await this.runInPod(id, script, `sending SIG${signal} to ${id}`);
  }

  /**
   * Sets a restart hold in the node's pod. A pod without a process cannot be written to, but needs no hold:
   * the start script waits a second before it restarts a master, which is enough time for the failover.
   */
  async hold(id: NodeId, untilMs: number, reason: string): Promise<void> {
    const { host, port } = this.requireNode(id);
    if (await isConnectionRefused(host, port)) return;
    const line = shellQuote(formatRestartHold(untilMs, reason).trimEnd());
    const action = `setting a restart hold on ${id}`;
    const timerAbort = new AbortController();
    const timeout = this.clock.sleep(HOLD_TIMEOUT_MS, timerAbort.signal).then(() => {
      throw new VedetteError(`${action}: the pod did not respond within ${HOLD_TIMEOUT_MS / 1000} s`, {
        next: "try again; run `kubectl get nodes` to check whether the pod's Kubernetes node is ready",
      });
    });
    const holdAttempt = Promise.race([this.runInPod(id, `${POD_SCRIPT} hold ${line}`, action), timeout]);
    await this.ignoreErrorIfStopped(id, holdAttempt).finally(() => timerAbort.abort());
  }

  async isHeld(id: NodeId): Promise<boolean> {
    const files = await this.getDisk(id).readFiles(POD_NODE, ["hold"]);
    return isRestartHoldActive(files.get("hold") ?? null, this.clock.now());
  }

  async releaseHold(id: NodeId): Promise<void> {
    // the hold expires by itself
    await this.runInPod(id, `rm -f ${POD_NODE}/hold`, `releasing the restart hold on ${id}`).catch(() => {});
  }

  /**
   * Starts a node that was stopped explicitly and stays stopped until this call. Kubernetes itself restarts
   * nodes that exit.
   */
  async start(id: NodeId, { force = false } = {}): Promise<StartResult> {
    const getPid = async () => (await this.inspect()).find(({ node }) => node === id)?.pid ?? null;
    const before = await getPid();
    if (before !== null && !force) return { pid: before, alreadyRunning: true };
    const script = `${force ? `echo now >${POD_NODE}/force; ` : ""}rm -f ${POD_NODE}/stopped`;
    await this.runInPod(id, script, `starting ${id}`);
    const started = await pollUntil(getPid, {
      timeoutMs: START_TIMEOUT_MS,
      intervalMs: 100,
      clock: this.clock,
    });
    return { pid: started, alreadyRunning: before !== null };
  }

  /**
   * Stops a node's server. Its pod keeps running with the volume mounted, and a replacement pod does not
   * start the node either.
   */
  async stop(id: NodeId, mode: StopMode, timeoutMs: number): Promise<StopResult> {
    const startedAt = this.clock.monotonic();
    const stopWithSignal = async (signal: "TERM" | "KILL") => {
      const args = [signal, String(Math.ceil(timeoutMs / 1000))];
      return (await text(await this.pods.createShell(id)(`stopping ${id}`, STOP_SCRIPT, args))).trim();
    };
    const buildResult = (outcome: StopResult["outcome"]): StopResult => {
      return { node: id, outcome, durationMs: Math.round(this.clock.monotonic() - startedAt) };
    };
    const output = await stopWithSignal(mode === "kill" ? "KILL" : "TERM");
    if (output === "not-running") return buildResult("already-stopped");
    if (output === "exited") return buildResult(mode === "kill" ? "killed" : "graceful");
    if (findNode(this.topology, id)?.kind === "redis" && !(await this.startsFromAof(id)))
      throw createUnsavedDataError(id, timeoutMs);
    if ((await stopWithSignal("KILL")) !== "timeout") return buildResult("killed");
    throw new VedetteError(`stopping ${id}: the process is still running ${timeoutMs} ms after SIGKILL`, {
      next: "check `dmesg` on the pod's Kubernetes node; a process that cannot be killed is usually blocked on a disk",
    });
  }

  async prepare(id: NodeId, initialMaster: InitialMaster | null): Promise<void> {
    const [disk, node] = [this.getDisk(id), this.requireNode(id)];
    const copy = await this.files.readWorkingCopy(disk, node);
    const overrides = await readTemporaryConfigOverrides(this.store, this.clock.now());
    await this.files.updateWorkingCopy({ disk, node, copy }, initialMaster, overrides);
    // The start script needs the password for its queries.
    if (this.secrets.passwords !== null) await this.writePodPassword(id, this.secrets.passwords);
  }

  async markConfigApplied(id: NodeId, changes?: readonly ConfChange[]): Promise<void> {
    await this.files.markApplied(this.getDisk(id), this.requireNode(id), changes);
  }

  async resetRole(id: NodeId, initialMaster: InitialMaster | null): Promise<void> {
    const [disk, node] = [this.getDisk(id), this.requireNode(id)];
    if (initialMaster === null) return this.files.resetStartRecords(disk);
    await this.files.setInitialMaster(disk, node, initialMaster);
    // a new working copy must record the node addresses
    await this.files.updateAddresses(disk, node, listAllNodes(this.topology));
  }

  /** Updates the Secret first, so that this pod restarts with the new passwords if it exits in between. */
  override async activateNextPasswords(users: readonly AclUser[]): Promise<void> {
    await this.pods.updatePasswordSecret(previewPromotedPasswordFiles(this.topology, users));
    await super.activateNextPasswords(users);
    const { passwords } = readSecrets(this.topology);
    if (passwords === null) return;
    // The probes of nodes and Sentinels need the password, or Kubernetes would restart them every few
    // minutes. A pod that is down gets it at startup.
    const updatePod = ({ id }: ClusterNode) =>
      this.ignoreErrorIfStopped(id, this.writePodPassword(id, passwords));
    await Promise.all(listAllNodes(this.topology).map(updatePod));
  }

  private async writePodPassword(id: NodeId, { operator }: UserPasswords): Promise<void> {
    await this.getDisk(id).write(POD_NODE, new Map([["secret", operator]]));
  }

  override async deletePreviousPasswords(users: readonly AclUser[]): Promise<void> {
    await super.deletePreviousPasswords(users);
    await this.pods.updatePasswordSecret(Object.fromEntries(users.map((user) => [`${user}.previous`, null])));
  }

  /** Reads the nodes' records. A node whose pod is unavailable gets an empty record. */
  async readRecords(): Promise<ClusterOnDiskState> {
    const records = await this.files.readRecords(
      ({ id }, read) => read(this.getDisk(id)).catch(() => null),
      [],
    );
    return { ...records, positions: readRecordedPositions(this.paths) };
  }

  /** Does nothing, because each pod updates its addresses before its server starts (see `preparePod`). */
  protected async updateAddresses(): Promise<void> {}

  /** Returns the running supervisor, which Kubernetes starts. */
  override async startSupervisor(): Promise<{ pid: number; alreadyRunning: boolean }> {
    return { pid: (await this.getSupervisorStatus()).pid ?? 0, alreadyRunning: true };
  }

  /**
   * Restarts the supervisor within its process, so that it reloads everything as a new process would. It
   * cannot exit, because this command runs in the same container and would exit with it.
   */
  override async stopSupervisor(timeoutMs: number): Promise<void> {
    const { pid, startedAt } = await this.getSupervisorStatus();
    if (pid === null) return;
    process.kill(pid, SUPERVISOR_RESTART_SIGNAL);
    const hasRestarted = async () => {
      const status = await this.getSupervisorStatus();
      return status.running && status.startedAt !== startedAt;
    };
    if (await pollUntil(hasRestarted, { timeoutMs, intervalMs: 50, clock: this.clock })) return;
    throw new VedetteError(`restarting the supervisor: timed out after ${timeoutMs} ms`, {
      next: "run `vedette logs supervisor` to find the cause",
    });
  }

  /** Returns a local binary, because the supervisor's pod uses the nodes' image. */
  async resolveBinary(name: RedisBinaryName, options: BinaryRunOptions = {}): Promise<BinaryInvocation> {
    return buildLocalBinaryInvocation(this.topology, this.secrets, name, options);
  }

  async getValidationSandbox(): Promise<ConfigValidationSandbox> {
    return createLocalValidationSandbox(
      this.topology,
      requireRedisBinaries(getEnvWithBinariesPath(this.topology)),
    );
  }

  async getBinarySource(id: NodeId): Promise<string | null> {
    return this.pods.getImage(id);
  }

  /** Does nothing, because `vedette clean` deletes the objects with kubectl. */
  async delete(): Promise<void> {}

  async listLogFiles(id: NodeId): Promise<string[]> {
    if (findNode(this.topology, id) === null) return listLogFiles(this.paths.log(id)); // the supervisor's log
    return this.logs.getLogFiles(id, this.pods.getPodName(id));
  }

  /**
   * Waits for an action in a node's pod and ignores its failure if the node has no process. Such a node
   * cannot run the action and does not need it.
   */
  private async ignoreErrorIfStopped(id: NodeId, pending: Promise<void>): Promise<void> {
    try {
      await pending;
    } catch (error) {
      if ((await this.inspect()).some(({ node, pid }) => node === id && pid !== null)) throw error;
    }
  }

  /**
   * Runs a shell script in a node's pod.
   *
   * @param action the action, for error messages; the pod name is appended
   */
  private async runInPod(id: NodeId, script: string, action: string): Promise<void> {
    await text(await this.pods.createShell(id)(action, script, []));
  }

  private getDisk(id: NodeId): NodeDiskAccess {
    return createPodDiskAccess(this.pods.createShell(id));
  }
}
