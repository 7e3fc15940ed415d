import { text } from "node:stream/consumers";
import { pollUntil } from "../../clock.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../errors.ts";
import { POD_NODE, POD_BUNDLE_DIR } from "../../render/kubernetes/places.ts";
import { POD_UID_ENV_VAR } from "../../render/kubernetes/steward.ts";
import { shellQuote } from "../../render/shell-word.ts";
import type { ConfChange } from "../../render/merge-conf.ts";
import {
  listAllNodes,
  findNode,
  type ClusterNode,
  type NodeId,
  type Topology,
} from "../../topology/model.ts";
import { isIpAddress } from "../../topology/names.ts";
import type { UserPasswords, AclUser } from "../../topology/users.ts";
import { readTemporaryOverrides } from "../for-now.ts";
import { createLocalSandbox } from "../local/local-stage.ts";
import { buildLocalInvocation } from "../local/programs-here.ts";
import { LogMirrors } from "../logs/log-mirrors.ts";
import type { NodeData } from "../node-data.ts";
import { NodeFiles, type NodeDisk } from "../node-files.ts";
import {
  createUnsavedDataError,
  type InitialMaster,
  type ProcessFault,
  type StartResult,
  type StopMode,
  type StopResult,
} from "../node-host.ts";
import { RemoteRuntime } from "../remote-nodes.ts";
import type { NodeRecords } from "../records.ts";
import type {
  BinaryInvocation,
  BinaryRunOptions,
  RedisBinaryName,
  Runtime,
  DesiredNodeState,
} from "../runtime.ts";
import type { Secrets } from "../secrets.ts";
import type { ValidationSandbox } from "../stage.ts";
import { requireRedisBinaries, getEnvWithBinariesPath } from "../state/binaries.ts";
import { listLogFiles } from "../state/log-files.ts";
import { readReplicationPositions, readDesiredState } from "../state/supervision.ts";
import { previewPromotedPasswordFiles } from "../state/rotation-files.ts";
import { readSecrets } from "../state/secrets.ts";
import { writeStateMarker } from "../state/state-dir.ts";
import { KubernetesApi } from "./api.ts";
import { KubernetesStore } from "./object-store.ts";
import { createPodDisk, PodNodeData } from "./pod-data.ts";
import { ClusterPods, isConnectionRefused } from "./pods.ts";
import { CONTAINER_PID_FILE, formatRestartHold, isHoldActive } from "../../render/start-facts.ts";

/** The signal that a fault sends to the server's process. */
const FAULT_SIGNALS: Partial<Record<ProcessFault, string>> = { kill: "KILL", hang: "STOP", continue: "CONT" };

/** Has the steward begin anew, without an end of its process. */
export const SUPERVISOR_RESTART_SIGNAL = "SIGUSR2";

const POD_SCRIPT = `sh ${POD_BUNDLE_DIR}/assets/pod.sh ${POD_NODE}`;

/** Has the server in a pod end, and stay away. */
const STOP_SCRIPT = `${POD_SCRIPT} end "$1" "$2"`;

/** Until the process of a node exists that was told to start: ms. */
const START_TIMEOUT_MS = 5_000;

/**
 * A machine that dies may refuse a connection first, and say nothing from then on. The steward that waited for it had the lease when the
 * Sentinels had decided, and could not spread that: ms.
 */
const HOLD_TIMEOUT_MS = 3_000;

/**
 * Nodes as pods, seen from the steward's, in which all commands run. Kubernetes starts what has ended, and who comes back as what is
 * decided in the pod, by assets/node-start.sh.
 */
export class KubernetesRuntime extends RemoteRuntime implements Runtime {
  readonly restartsByItself = "always";
  override readonly store: KubernetesStore;
  readonly data: NodeData;
  readonly pods: ClusterPods;
  private readonly files: NodeFiles;
  private readonly logs: LogMirrors;

  constructor(topology: Topology, secrets: Secrets, namespace: string) {
    super(topology, secrets);
    const podUid = process.env[POD_UID_ENV_VAR.name] ?? "";
    this.store = new KubernetesStore(topology, this.paths, this.clock, new KubernetesApi(namespace), podUid);
    this.pods = new ClusterPods(topology, namespace);
    this.files = new NodeFiles(topology, secrets);
    this.logs = new LogMirrors((...args) => this.pods.readLog(...args));
    this.data = new PodNodeData(this.pods);
  }

  /** Has Kubernetes tell what happens to pods, until `signal` aborts or it ends the answer. */
  async watch(signal: AbortSignal, onChange: () => void): Promise<void> {
    await this.pods.watch(signal, onChange);
  }

  /**
   * The marker has the cluster's identity, by which it knows its backups in a bucket. Behind other Services than it names this may be the copy of a
   * namespace whose original runs on, and must not prune that one's backups.
   */
  override async bindStateDir(): Promise<void> {
    const hosts = [this.getRecordedAddresses()[0]?.host ?? "", this.topology.redis.nodes[0].host];
    writeStateMarker(this.topology, this.paths, hosts.every(isIpAddress) && hosts[0] !== hosts[1]);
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
      await this.releaseHold(id); // a drill's: the pod would take it for a switchover's, and wait for that
      return this.pods.replace(id);
    }
    const signal = FAULT_SIGNALS[fault];
    if (signal === undefined)
      throw new VedetteError(
        `having ${id} fail (${fault}): on Kubernetes no pod is taken out of the network`,
      );
    const script = `read -r pid _ <${CONTAINER_PID_FILE} && kill -${signal} "$pid"`;
    await this.runInPod(id, script, `sending ${id} a SIG${signal}`);
  }

  /**
   * Nobody can write into a pod that has no process. None has to: the start script waits a second before it has a master back, and that
   * is time enough for the failover that this is about.
   */
  async hold(id: NodeId, untilMs: number, reason: string): Promise<void> {
    const { host, port } = this.requireNode(id);
    if (await isConnectionRefused(host, port)) return;
    const line = shellQuote(formatRestartHold(untilMs, reason).trimEnd());
    const action = `holding ${id} back`;
    const timerAbort = new AbortController();
    const timeout = this.clock.sleep(HOLD_TIMEOUT_MS, timerAbort.signal).then(() => {
      throw new VedetteError(`${action}: its pod has not answered within ${HOLD_TIMEOUT_MS / 1000} s`, {
        next: "try again; kubectl get nodes says whether its machine is there",
      });
    });
    const holdAttempt = Promise.race([this.runInPod(id, `${POD_SCRIPT} hold ${line}`, action), timeout]);
    await this.ignoreErrorIfStopped(id, holdAttempt).finally(() => timerAbort.abort());
  }

  async isHeld(id: NodeId): Promise<boolean> {
    const files = await this.getDisk(id).readFiles(POD_NODE, ["hold"]);
    return isHoldActive(files.get("hold") ?? null, this.clock.now());
  }

  async releaseHold(id: NodeId): Promise<void> {
    await this.runInPod(id, `rm -f ${POD_NODE}/hold`, `letting ${id} start`).catch(() => {}); // it ends by itself
  }

  /** Kubernetes starts what has ended by itself; this is for a node that was stopped, and stays so until it is told. */
  async start(id: NodeId, { force = false } = {}): Promise<StartResult> {
    const getPid = async () => (await this.inspect()).find(({ node }) => node === id)?.pid ?? null;
    const before = await getPid();
    if (before !== null && !force) return { pid: before, already: true };
    const script = `${force ? `echo now >${POD_NODE}/force; ` : ""}rm -f ${POD_NODE}/stopped`;
    await this.runInPod(id, script, `starting ${id}`);
    const started = await pollUntil(getPid, {
      timeoutMs: START_TIMEOUT_MS,
      intervalMs: 100,
      clock: this.clock,
    });
    return { pid: started, already: before !== null };
  }

  /** Its pod stays, with the node's disk in it; and a pod that takes its place does not start the node either. */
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
    if (output === "already") return buildResult("already");
    if (output === "gone") return buildResult(mode === "kill" ? "killed" : "graceful");
    if (findNode(this.topology, id)?.kind === "redis" && !(await this.startsFromAof(id)))
      throw createUnsavedDataError(id, timeoutMs);
    if ((await stopWithSignal("KILL")) !== "living") return buildResult("killed");
    throw new VedetteError(`stopping ${id}: its process survived SIGKILL for ${timeoutMs} ms`, {
      next: "a process that cannot be killed waits for a disk: look at `dmesg` of its pod's machine",
    });
  }

  async prepare(id: NodeId, initialMaster: InitialMaster | null): Promise<void> {
    const [disk, node] = [this.getDisk(id), this.requireNode(id)];
    const copy = await this.files.readWorkingCopy(disk, node);
    const overrides = await readTemporaryOverrides(this.store, this.clock.now());
    await this.files.updateWorkingCopy({ disk, node, copy }, initialMaster, overrides);
    // The password that the start script asks with.
    if (this.secrets.passwords !== null) await this.writePodPassword(id, this.secrets.passwords);
  }

  async markConfigApplied(id: NodeId, changes?: readonly ConfChange[]): Promise<void> {
    await this.files.markApplied(this.getDisk(id), this.requireNode(id), changes);
  }

  async resetRole(id: NodeId, initialMaster: InitialMaster | null): Promise<void> {
    const [disk, node] = [this.getDisk(id), this.requireNode(id)];
    if (initialMaster === null) return this.files.resetStartRecords(disk);
    await this.files.setInitialMaster(disk, node, initialMaster);
    await this.files.updateAddresses(disk, node, listAllNodes(this.topology)); // a copy made anew has to say where they are
  }

  /** The Secret first: should this pod end in between, it begins anew with what is there. */
  override async activateNextPasswords(users: readonly AclUser[]): Promise<void> {
    await this.pods.updatePasswordSecret(previewPromotedPasswordFiles(this.topology, users));
    await super.activateNextPasswords(users);
    const { passwords } = readSecrets(this.topology);
    if (passwords === null) return;
    // Probes ask with it, Sentinels' too: Kubernetes would begin them anew every few minutes. A pod that is away has it from its beginning.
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

  /** Of a pod that is not there nothing is known. */
  async readRecords(): Promise<NodeRecords> {
    const records = await this.files.readRecords(
      ({ id }, read) => read(this.getDisk(id)).catch(() => null),
      [],
    );
    return { ...records, positions: readReplicationPositions(this.paths) };
  }

  /** Each pod does that for itself before its server starts (prepare-pod.ts). */
  protected async updateAddresses(): Promise<void> {}

  /** Kubernetes has it run. */
  override async startSupervisor(): Promise<{ pid: number; already: boolean }> {
    return { pid: (await this.getSupervisorStatus()).pid ?? 0, already: true };
  }

  /** This very command runs beside it, and its end would be ours: so it reads all anew that another process would. */
  override async stopSupervisor(timeoutMs: number): Promise<void> {
    const { pid, startedAt } = await this.getSupervisorStatus();
    if (pid === null) return;
    process.kill(pid, SUPERVISOR_RESTART_SIGNAL);
    const hasRestarted = async () => {
      const status = await this.getSupervisorStatus();
      return status.running && status.startedAt !== startedAt;
    };
    if (await pollUntil(hasRestarted, { timeoutMs, intervalMs: 50, clock: this.clock })) return;
    throw new VedetteError(`having the steward begin anew: it has not within ${timeoutMs} ms`, {
      next: "see what keeps it: vedette logs steward",
    });
  }

  /** The steward's pod has the nodes' image, and so its programs. */
  async resolveBinary(name: RedisBinaryName, options: BinaryRunOptions = {}): Promise<BinaryInvocation> {
    return buildLocalInvocation(this.topology, this.secrets, name, options);
  }

  async getValidationSandbox(): Promise<ValidationSandbox> {
    return createLocalSandbox(this.topology, requireRedisBinaries(getEnvWithBinariesPath(this.topology)));
  }

  async getBinarySource(id: NodeId): Promise<string | null> {
    return this.pods.getImage(id);
  }

  /** `vedette clean` has kubectl do it. */
  async delete(): Promise<void> {}

  async listLogFiles(id: NodeId): Promise<string[]> {
    if (findNode(this.topology, id) === null) return listLogFiles(this.paths.log(id)); // the steward's
    return this.logs.getLogFiles(id, this.pods.getPodName(id));
  }

  /** A node without a process has no use for what was to be done in its pod, nor anybody who could do it. */
  private async ignoreErrorIfStopped(id: NodeId, pending: Promise<void>): Promise<void> {
    try {
      await pending;
    } catch (error) {
      if ((await this.inspect()).some(({ node, pid }) => node === id && pid !== null)) throw error;
    }
  }

  /** @param what for errors: `doing this`, to which the pod is added */
  private async runInPod(id: NodeId, script: string, action: string): Promise<void> {
    await text(await this.pods.createShell(id)(action, script, []));
  }

  private getDisk(id: NodeId): NodeDisk {
    return createPodDisk(this.pods.createShell(id));
  }
}
