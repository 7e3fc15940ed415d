import { text } from "node:stream/consumers";
import { pollUntil } from "../../base/clock.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, shell, vedette } from "../../base/remedy.ts";
import { POD_NODE, POD_VEDETTE_DIR } from "../../render/kubernetes/pod-paths.ts";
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
import { readTemporaryConfigOverrides } from "../shared/node-config/temporary-overrides.ts";
import { ContainerLogMirrors } from "../shared/logs/log-mirrors.ts";
import { ContainerNodeConfigFiles, type NodeDiskAccess } from "../shared/node-config/node-files.ts";
import {
  type EffectiveConfigReader,
  type NodeConfigManager,
  type NodeControl,
  type NodeLogs,
  type NodeObserver,
  type NodeRecordReader,
  type RestartHolds,
  createUnsavedDataError,
  type InitialMaster,
  type ProcessFault,
  type StartResult,
  type StopMode,
  type StopResult,
} from "../interface/node-host.ts";
import {
  createEffectiveConfigReader,
  createPasswordRotator,
  createStateDirectoryBinding,
  createSupervisorControl,
  openControlHostState,
  readRecordedNodeAddresses,
  requireNode,
  type ControlHostState,
} from "../control-plane/control-plane.ts";
import type { ClusterOnDiskState } from "../interface/node-records.ts";
import type {
  ObservingRuntime,
  PasswordRotator,
  StateDirectoryBinding,
  SupervisableRuntime,
  SupervisorControl,
  DesiredNodeState,
} from "../runtime.ts";
import type { Secrets } from "../interface/credentials.ts";
import { listLogFiles } from "../../state/log-files.ts";
import { readRecordedPositions, readDesiredState } from "../control-plane/supervisor/supervisor-records.ts";
import { readSecrets } from "../control-plane/secrets/cluster-secrets.ts";
import { writeMarkerFormat, writeStateDirMarker } from "../../state/state-marker.ts";
import { KubernetesApi } from "./kubernetes-api.ts";
import { KubernetesClusterStore } from "./kubernetes-store.ts";
import { createPodBinaryProvider } from "./pod-binaries.ts";
import { createPodCertificateManager } from "./pod-certificates.ts";
import { PasswordSecrets } from "./password-secrets.ts";
import { createPodDiskAccess, createPodDataFileManager } from "./pod-data.ts";
import { ClusterPods } from "./cluster-pods.ts";
import { formatRestartHold, isRestartHoldActive } from "../../render/node-start-env.ts";

/** The signal that each fault sends to the server's process. */
const FAULT_SIGNALS: Partial<Record<ProcessFault, string>> = { kill: "KILL", hang: "STOP", continue: "CONT" };

/** The signal that makes the supervisor restart within its process. */
export const SUPERVISOR_RESTART_SIGNAL = "SIGUSR2";

const NODE_RUNNER = `sh ${POD_VEDETTE_DIR}/assets/node-runner.sh ${POD_NODE}`;

/** Stops the server in a pod and keeps it stopped. */
const STOP_SCRIPT = `${NODE_RUNNER} stop "$1" "$2"`;

/** How long to wait, in ms, for a node's process to appear after a start request. */
const START_TIMEOUT_MS = 5_000;

/**
 * The timeout for setting a restart hold, in ms. A dying host may refuse one connection and then stop
 * responding. A supervisor that kept waiting for it would still hold the lease when the Sentinels decide, and
 * could not propagate their decision.
 */
const HOLD_TIMEOUT_MS = 3_000;

/** The Kubernetes runtime, with the parts that the supervisor also uses directly. */
export interface KubernetesRuntime extends SupervisableRuntime {
  readonly store: KubernetesClusterStore;
  readonly pods: ClusterPods;
  readonly passwordSecrets: PasswordSecrets;
}

/** The supervisor's state and the access to the nodes' pods, which the parts of the runtime share. */
interface PodCluster extends ControlHostState {
  store: KubernetesClusterStore;
  pods: ClusterPods;
  files: ContainerNodeConfigFiles;
  nodes: NodeObserver;
}

/** Returns true if `createKubernetesRuntime` created the runtime. */
export function isKubernetesRuntime(runtime: ObservingRuntime): runtime is KubernetesRuntime {
  return runtime.store instanceof KubernetesClusterStore;
}

/**
 * Creates a runtime that manages nodes as pods from inside the supervisor's pod, where all commands run.
 * Kubernetes restarts containers that exit. Inside the pod, assets/node-start.sh decides which role the node
 * starts with.
 */
export function createKubernetesRuntime(
  topology: Topology,
  secrets: Secrets,
  namespace: string,
): KubernetesRuntime {
  const cluster = openPodCluster(openControlHostState(topology, secrets), namespace);
  const { paths, store, pods, nodes } = cluster;
  const data = createPodDataFileManager(pods);
  const effectiveConfig = createEffectiveConfigReader(cluster, nodes, data);
  const holds = createRestartHolds(cluster);
  const passwordSecrets = new PasswordSecrets(topology, new KubernetesApi(namespace), store);
  return {
    isLocal: false,
    autoRestarts: "always",
    paths,
    pods,
    passwordSecrets,
    store,
    stateDirectory: createPodStateDirectory(cluster),
    supervisor: createPodSupervisorControl(cluster),
    nodes,
    processMonitor: null,
    conflicts: null,
    auxServices: null,
    control: createNodeControl(cluster, holds, effectiveConfig),
    holds,
    nodeRecords: createNodeRecordReader(cluster),
    data,
    logs: createNodeLogs(cluster),
    config: createNodeConfigManager(cluster),
    effectiveConfig,
    passwords: createPodPasswordRotator(cluster, passwordSecrets),
    certificates: createPodCertificateManager(cluster, pods),
    binaries: createPodBinaryProvider(cluster, async (id) => pods.getImage(id)),
    backupHosts: null,
    resources: null,
    diagnostics: null,
  };
}

function openPodCluster(host: ControlHostState, namespace: string): PodCluster {
  const { topology, secrets, paths, clock } = host;
  const podUid = process.env["VEDETTE_POD"] ?? "";
  const store = new KubernetesClusterStore(topology, paths, clock, new KubernetesApi(namespace), podUid);
  const pods = new ClusterPods(topology, namespace, secrets.tls?.options);
  return {
    ...host,
    store,
    pods,
    files: new ContainerNodeConfigFiles(topology, secrets),
    nodes: {
      inspect: async () => pods.inspect(readDesiredState(paths)),
      inspectForExit: async (id) => pods.inspect(readDesiredState(paths), id),
      watch: (signal, onChange) => pods.watch(signal, onChange),
    },
  };
}

function createPodStateDirectory(cluster: PodCluster): StateDirectoryBinding {
  const { topology, paths, store, nodes } = cluster;
  return {
    // Each pod updates its own addresses before its server starts (see `preparePod`).
    ...createStateDirectoryBinding(cluster, nodes, null),

    /**
     * Writes the marker with the cluster ID, which identifies the cluster's backups in a bucket. If the Service
     * addresses differ from the marker's, this may be a copy of a namespace whose original still runs, and it
     * must not prune the original's backups.
     */
    async bind(): Promise<void> {
      const hosts = [readRecordedNodeAddresses(paths)[0]?.host ?? "", topology.redis.nodes[0].host];
      writeStateDirMarker(topology, paths, hosts.every(isIpAddress) && hosts[0] !== hosts[1]);
      await store.persistFile(paths.marker);
    },

    async setUnmigratedFormat(format: number | null): Promise<void> {
      writeMarkerFormat(paths, format);
      await store.persistFile(paths.marker);
    },
  };
}

function createPodSupervisorControl(cluster: PodCluster): SupervisorControl {
  const { paths, store, clock } = cluster;
  const supervisor = createSupervisorControl(cluster);
  return {
    ...supervisor,

    async setDesiredState(desired: Partial<Record<NodeId, DesiredNodeState>>): Promise<void> {
      await supervisor.setDesiredState(desired);
      await store.persistFile(paths.desiredState);
    },

    /** Returns the running supervisor, which Kubernetes starts. */
    async start(): Promise<{ pid: number; alreadyRunning: boolean }> {
      return { pid: (await supervisor.getStatus()).pid ?? 0, alreadyRunning: true };
    },

    /** Leaves a hung supervisor to the liveness probe. It is PID 1, which a command in its container cannot kill. */
    killIfHung: async () => null,

    /**
     * Restarts the supervisor within its process, so that it reloads everything as a new process would. It
     * cannot exit, because this command runs in the same container and would exit with it.
     */
    async stop(timeoutMs: number): Promise<void> {
      const { pid, startedAt } = await supervisor.getStatus();
      if (pid === null) return;
      process.kill(pid, SUPERVISOR_RESTART_SIGNAL);
      const hasRestarted = async () => {
        const status = await supervisor.getStatus();
        return status.running && status.startedAt !== startedAt;
      };
      if (await pollUntil(hasRestarted, { timeoutMs, intervalMs: 50, clock })) return;
      throw new VedetteError(`restarting the supervisor: timed out after ${timeoutMs} ms`, {
        code: "TIMEOUT",
        next: advise`run ${vedette`logs supervisor`} to find the cause`,
      });
    },
  };
}

function createNodeControl(
  { topology, clock, pods, nodes }: PodCluster,
  holds: RestartHolds,
  effectiveConfig: EffectiveConfigReader,
): NodeControl {
  return {
    /**
     * Starts a node that was stopped explicitly, or retries a failed one without its delay. The pod itself
     * restarts nodes that exit.
     */
    async start(id: NodeId, { force = false } = {}): Promise<StartResult> {
      const getPid = async () => (await nodes.inspect()).find(({ node }) => node === id)?.pid ?? null;
      const before = await getPid();
      const script = `${force ? `echo now >${POD_NODE}/force; ` : ""}rm -f ${POD_NODE}/stopped ${POD_NODE}/failed`;
      await runInPod(pods, id, script, `starting ${id}`);
      const started = await pollUntil(getPid, {
        timeoutMs: START_TIMEOUT_MS,
        intervalMs: 100,
        clock,
      });
      return { pid: started, alreadyRunning: before !== null };
    },

    /**
     * Stops a node's server. Its pod keeps running with the volume mounted, and a replacement pod does not
     * start the node either.
     */
    async stop(id: NodeId, mode: StopMode, timeoutMs: number): Promise<StopResult> {
      const startedAt = clock.monotonic();
      const stopWithSignal = async (signal: "TERM" | "KILL") => {
        const args = [signal, String(Math.ceil(timeoutMs / 1000))];
        return (await text(await pods.createShell(id)(`stopping ${id}`, STOP_SCRIPT, args))).trim();
      };
      const buildResult = (outcome: StopResult["outcome"]): StopResult => {
        return { node: id, outcome, durationMs: Math.round(clock.monotonic() - startedAt) };
      };
      const output = await stopWithSignal(mode === "kill" ? "KILL" : "TERM");
      if (output === "not-running") return buildResult("already-stopped");
      if (output === "exited") return buildResult(mode === "kill" ? "killed" : "graceful");
      if (findNode(topology, id)?.kind === "redis" && !(await effectiveConfig.startsFromAof(id)))
        throw createUnsavedDataError(id, timeoutMs);
      if ((await stopWithSignal("KILL")) !== "timeout") return buildResult("killed");
      throw new VedetteError(`stopping ${id}: the process is still running ${timeoutMs} ms after SIGKILL`, {
        next: "check `dmesg` on the pod's Kubernetes node; a process that cannot be killed is usually blocked on a disk",
      });
    },

    // Kubernetes deletes the pod of a node that leaves the topology.
    listOrphanedNodes: async () => [],

    async injectFault(id: NodeId, fault: ProcessFault): Promise<void> {
      if (fault === "stop") {
        await holds.release(id); // the pod would mistake a drill's hold for a switchover's and wait
        return pods.replace(id);
      }
      const signal = FAULT_SIGNALS[fault];
      if (signal === undefined)
        throw new VedetteError(
          `injecting the ${fault} fault into ${id}: network faults are not supported on Kubernetes`,
        );
      const script = `kill -${signal} "$(${NODE_RUNNER} pid)"`;
      await runInPod(pods, id, script, `sending SIG${signal} to ${id}`);
    },
  };
}

function createRestartHolds({ topology, clock, pods, nodes }: PodCluster): RestartHolds {
  return {
    /**
     * Sets a restart hold in the node's pod. A pod without a process cannot be written to, but needs no hold:
     * the start script waits a second before it restarts a master, which is enough time for the failover.
     */
    async set(id: NodeId, untilMs: number, reason: string): Promise<void> {
      const { host, port } = requireNode(topology, id);
      if (await pods.isConnectionRefused(host, port)) return;
      const line = shellQuote(formatRestartHold(untilMs, reason).trimEnd());
      const action = `setting a restart hold on ${id}`;
      const timerAbort = new AbortController();
      const timeout = clock.sleep(HOLD_TIMEOUT_MS, timerAbort.signal).then(() => {
        throw new VedetteError(`${action}: the pod did not respond within ${HOLD_TIMEOUT_MS / 1000} s`, {
          code: "TIMEOUT",
          next: advise`try again; run ${shell`kubectl get nodes`} to check whether the pod's Kubernetes node is ready`,
        });
      });
      const holdAttempt = Promise.race([runInPod(pods, id, `${NODE_RUNNER} hold ${line}`, action), timeout]);
      await ignoreErrorIfStopped(nodes, id, holdAttempt).finally(() => timerAbort.abort());
    },

    async isHeld(id: NodeId): Promise<boolean> {
      const files = await getDisk(pods, id).readFiles(POD_NODE, ["hold"]);
      return isRestartHoldActive(files.get("hold") ?? null, clock.now());
    },

    async release(id: NodeId): Promise<void> {
      // the hold expires by itself
      await runInPod(pods, id, `rm -f ${POD_NODE}/hold`, `releasing the restart hold on ${id}`).catch(
        () => {},
      );
    },

    async keepFence(id: NodeId, isKept: boolean): Promise<void> {
      await runInPod(
        pods,
        id,
        `${isKept ? "touch" : "rm -f"} ${POD_NODE}/hold-fence`,
        `marking the fence of ${id}`,
      );
    },
  };
}

function createNodeRecordReader({ paths, pods, files }: PodCluster): NodeRecordReader {
  return {
    /** Reads the nodes' records. A node whose pod is unavailable gets an empty record. */
    async read(): Promise<ClusterOnDiskState> {
      const records = await files.readRecords(
        ({ id }, read) => read(getDisk(pods, id)).catch(() => null),
        [],
      );
      return { ...records, positions: readRecordedPositions(paths) };
    },

    readDataIds: null,
  };
}

function createNodeLogs({ topology, paths, pods }: PodCluster): NodeLogs {
  const logs = new ContainerLogMirrors((...args) => pods.readLog(...args));
  return {
    async listFiles(id: NodeId): Promise<string[]> {
      if (findNode(topology, id) === null) return listLogFiles(paths.log(id)); // the supervisor's log
      return logs.getLogFiles(id, pods.getPodName(id));
    },
  };
}

function createNodeConfigManager({
  topology,
  secrets,
  store,
  clock,
  pods,
  files,
}: PodCluster): NodeConfigManager {
  const updateStartCredentials = async (id: NodeId) => {
    if (secrets.passwords !== null) await writePodPassword(pods, id, secrets.passwords);
  };
  return {
    // A topology change replaces the pods, so each node starts with the current configuration.
    getPendingChanges: async () => [],

    async prepare(id: NodeId, initialMaster: InitialMaster | null): Promise<void> {
      const [disk, node] = [getDisk(pods, id), requireNode(topology, id)];
      const copy = await files.readWorkingCopy(disk, node);
      const overrides = await readTemporaryConfigOverrides(store, clock.now());
      await files.updateWorkingCopy({ disk, node, copy }, initialMaster, overrides);
      await updateStartCredentials(id);
    },

    updateStartCredentials,

    async markApplied(id: NodeId, changes?: readonly ConfChange[]): Promise<void> {
      await files.markApplied(getDisk(pods, id), requireNode(topology, id), changes);
    },

    markStandby: async (id, marker) => files.markStandby(getDisk(pods, id), marker),

    async resetRole(id: NodeId, initialMaster: InitialMaster | null): Promise<void> {
      const [disk, node] = [getDisk(pods, id), requireNode(topology, id)];
      if (initialMaster === null) return files.resetStartRecords(disk);
      await files.setInitialMaster(disk, node, initialMaster);
      // a new working copy must record the node addresses
      await files.updateAddresses(disk, node, listAllNodes(topology));
    },
  };
}

function createPodPasswordRotator(cluster: PodCluster, secret: PasswordSecrets): PasswordRotator {
  const { topology, pods, nodes } = cluster;
  const rotator = createPasswordRotator(cluster);
  return {
    ...rotator,
    secret,

    async generateNext(users: readonly AclUser[], passwordFile: string | null): Promise<void> {
      await secret.restoreNext(users);
      await rotator.generateNext(users, passwordFile);
    },

    /** Updates the Secrets first, so that this pod restarts with the new passwords if it exits in between. */
    async activateNext(users: readonly AclUser[]): Promise<void> {
      await secret.publishNext(users);
      await rotator.activateNext(users);
      await secret.recordChanges();
      const { passwords } = readSecrets(topology);
      if (passwords === null) return;
      // The probes of nodes and Sentinels need the password, or Kubernetes would restart them every few
      // minutes. A pod that is down gets it at startup.
      const updatePod = ({ id }: ClusterNode) =>
        ignoreErrorIfStopped(nodes, id, writePodPassword(pods, id, passwords));
      await Promise.all(listAllNodes(topology).map(updatePod));
    },

    async deletePrevious(users: readonly AclUser[]): Promise<void> {
      await rotator.deletePrevious(users);
      await secret.deletePrevious(users);
    },
  };
}

async function writePodPassword(pods: ClusterPods, id: NodeId, { operator }: UserPasswords): Promise<void> {
  await getDisk(pods, id).write(POD_NODE, new Map([["secret", operator]]));
}

/**
 * Waits for an action in a node's pod and ignores its failure if the node has no process. Such a node
 * cannot run the action and does not need it.
 */
async function ignoreErrorIfStopped(nodes: NodeObserver, id: NodeId, pending: Promise<void>): Promise<void> {
  try {
    await pending;
  } catch (error) {
    if ((await nodes.inspect()).some(({ node, pid }) => node === id && pid !== null)) throw error;
  }
}

/**
 * Runs a shell script in a node's pod.
 *
 * @param action the action, for error messages; the pod name is appended
 */
async function runInPod(pods: ClusterPods, id: NodeId, script: string, action: string): Promise<void> {
  await text(await pods.createShell(id)(action, script, []));
}

function getDisk(pods: ClusterPods, id: NodeId): NodeDiskAccess {
  return createPodDiskAccess(pods.createShell(id));
}
