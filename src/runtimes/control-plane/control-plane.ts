import { readFileSync, existsSync } from "node:fs";
import { join } from "node:path";
import { systemClock, type Clock } from "../../base/clock.ts";
import { UsageError, VedetteError } from "../../base/errors.ts";
import type { OperationKind, SupervisorStatus } from "../../cluster/snapshot.ts";
import { APPLY_BY_RESTART_ADVICE, UNDO_FOR_RESTORE_ADVICE } from "../../config/drift-advice.ts";
import { RESUME_LEASE_NAME } from "../../cluster/failover/failover-pause.ts";
import { isRestoreComplete, RESTORE_RECORD } from "../../state/restore-record.ts";
import { getTlsFiles, type TlsFiles } from "../../config/settings/security-settings.ts";
import {
  findNode,
  isOnLocalHost,
  listAllNodes,
  type ClusterNode,
  type NodeId,
  type RedisNode,
  type Topology,
} from "../../config/topology.ts";
import type { OwnBackupOrigin } from "../../state/backup-origin.ts";
import type { ClusterStore, Lease, LeaseWaitOptions } from "../../state/cluster-store.ts";
import { readText } from "../../state/state-files.ts";
import {
  assertStateDirUsable,
  findAbandonedStateDir,
  hasChangedAddresses,
  describeSecurityDrift,
  getBackupOrigin,
  getUnmigratedFormat,
  readStateDirMarker,
  writeCopyId,
  writeMarkerFormat,
  writeStateDirMarker,
  type StateDirMarker,
} from "../../state/state-marker.ts";
import { getStatePaths, type StatePaths } from "../../state/state-paths.ts";
import { FAILOVER_PAUSE_RECORD } from "../../state/state-records.ts";
import { type EffectiveAccess, findVedetteCredentials } from "../shared/node-config/access-settings.ts";
import type { NodeAddress } from "../shared/node-config/address-rewrite.ts";
import type { Secrets } from "../interface/credentials.ts";
import type { NodeDataFileManager } from "../interface/node-data.ts";
import type { EffectiveConfigReader, NodeObserver } from "../interface/node-host.ts";
import { parsePersistenceMode } from "../shared/node-data/orphaned-data.ts";
import { isAppendingToAof, findServerPid } from "../shared/os/process-progress.ts";
import type {
  CertificateManager,
  PasswordRotator,
  StateDirectoryBinding,
  SupervisorControl,
} from "../runtime.ts";
import { describeAddressChanges } from "./address-changes.ts";
import { writeAdoptedCa } from "../../state/adopted-ca.ts";
import { ensureCertificates, readCertificates } from "./secrets/certificate-files.ts";
import { getHelperProcessEnv } from "../shared/os/child-environment.ts";
import { loadClientTls, getTrustedServerUids } from "./secrets/cluster-secrets.ts";
import { spawnLogged } from "./processes/detached-process.ts";
import { FileClusterStore, readStateRecord } from "./file-store.ts";
import { applyLogDirSettings, assertLogDirUsable } from "./log-directory.ts";
import { resolvePackageFile } from "./package-files.ts";
import {
  promoteNextPasswordFiles,
  deletePreviousPasswordFiles,
  createNextPasswordFiles,
  getManagedPasswordFile,
} from "./secrets/password-rotation-files.ts";
import {
  getSupervisorHangTime,
  killHungSupervisorProcess,
  killSupervisorProcess,
  startSupervisorProcess,
  getSupervisorLock,
  stopSupervisorProcess,
} from "./supervisor/supervisor-process.ts";
import {
  updateDesiredState,
  readDesiredState,
  readRestartState,
  SUPERVISOR_OWN_PROBLEMS_KEY,
} from "./supervisor/supervisor-records.ts";
import { getLogSettingsOf, runsAsServerUser } from "../../config/server-user.ts";
import { adviseOnChangedDefaults, DEFAULTS_VERSION } from "../../config/changed-defaults.ts";
import { ignoreStoredFilesInGit } from "../../state/git-ignore.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";

// The parts of a runtime that work on the host where commands run, regardless of where the nodes run.

/** A cluster's settings and its state directory, from which the parts of a runtime are created. */
export interface ControlHostState {
  readonly topology: Topology;
  readonly secrets: Secrets;
  readonly paths: StatePaths;
  readonly store: ClusterStore;
  readonly clock: Clock;
}

/** Rewrites the saved state of the stopped nodes with each other's current addresses. */
export type NodeAddressUpdater = (previousAddresses: readonly NodeAddress[]) => Promise<void>;

/** Opens a cluster's state directory with a file-based store. Throws if the directory is not usable. */
export function openControlHostState(
  topology: Topology,
  secrets: Secrets,
  clock: Clock = systemClock,
): ControlHostState {
  const paths = getStatePaths(topology);
  assertStateDirUsable(topology, paths);
  return { topology, secrets, paths, clock, store: new FileClusterStore(topology, paths, clock) };
}

/**
 * Creates the part that checks the state directory's marker against the topology.
 * @param updateAddresses null if `bind` does not need to update the nodes' saved state
 */
export function createStateDirectoryBinding(
  host: ControlHostState,
  nodes: NodeObserver,
  updateAddresses: NodeAddressUpdater | null,
): StateDirectoryBinding {
  const { topology, paths, store } = host;

  async function describeAddressDrift(): Promise<string | null> {
    // On plain hosts, each host checks only its own nodes: a peer with a new address may have been replaced.
    const ownNodes = listAllNodes(topology).filter((node) => isOnLocalHost(topology, node));
    const moved = describeAddressChanges(topology, readStateDirMarker(paths), ownNodes);
    const drifts = [
      moved &&
        `the addresses in vedette.yaml have changed (${moved}), but the cluster is still running with the old addresses`,
      describeSecurityDrift(topology, paths),
    ].filter((drift) => drift !== null);
    if (drifts.length === 0) return null;
    const isStopped = (await nodes.inspect()).every(({ pid, state }) => pid === null && state !== "unknown");
    return isStopped ? null : drifts.join("; ");
  }

  function getAppliedDefaultsVersion(): number {
    const marker = readStateDirMarker(paths);
    if (marker !== null) return marker.defaults ?? 1;
    // Nodes without a marker may have run with any defaults. The other runtimes record them with the deployment.
    // `down` also writes the desired state of a cluster that has never run.
    const hasRun =
      Object.values(readDesiredState(paths)).includes(true) ||
      topology.redis.nodes.some(({ id }) => existsSync(paths.redis(id)));
    return hasRun && existsSync(paths.desiredState) && !RUNTIME_TRAITS[topology.runtime].spansHosts
      ? 1
      : DEFAULTS_VERSION;
  }

  async function assertNoAddressDrift(action: string): Promise<void> {
    const drift = await describeAddressDrift();
    if (drift === null) return;
    const restore = await store.read(RESTORE_RECORD);
    throw new UsageError(`${action} (cluster ${topology.name}): ${drift}`, {
      next:
        adviseOnChangedDefaults(topology, getAppliedDefaultsVersion()) ??
        (restore === null || isRestoreComplete(restore) ? APPLY_BY_RESTART_ADVICE : UNDO_FOR_RESTORE_ADVICE),
    });
  }

  return {
    describeAddressDrift,
    assertLogDirUsable: () => assertLogDirUsable(getLogSettingsOf(topology, "vedette"), paths),
    getAppliedProtections: () => readStateDirMarker(paths)?.protections ?? [],
    getAppliedDurability: () => readStateDirMarker(paths)?.durability ?? null,
    getAppliedModules: () => readStateDirMarker(paths)?.modules ?? [],

    getAppliedDefaultsVersion,
    adviseOnChangedDefaults: () => adviseOnChangedDefaults(topology, getAppliedDefaultsVersion()),

    getAppliedBuild: () => readStateDirMarker(paths)?.build ?? null,
    getUnmigratedFormat: () => getUnmigratedFormat(readStateDirMarker(paths)),
    setUnmigratedFormat: async (format) => writeMarkerFormat(paths, format),

    wasStarted(): boolean {
      return readStateDirMarker(paths) !== null;
    },

    async bind(): Promise<void> {
      const previousDir = findAbandonedStateDir(topology, paths);
      if (previousDir !== null) {
        throw new UsageError(`opening ${paths.root}: the cluster's state and data are in ${previousDir}`, {
          next: "stop the cluster if it is running and move that directory to the new path (mv), or revert the change to stateDir",
        });
      }
      if (hasChangedAddresses(topology, paths)) {
        await assertNoAddressDrift("opening the state directory");
        await updateAddresses?.(readRecordedNodeAddresses(paths));
      }
      writeStateDirMarker(topology, paths);
      ignoreStoredFilesInGit(topology);
      applyLogDirSettings(getLogSettingsOf(topology, "vedette"), paths);
    },

    async getOrigin(): Promise<OwnBackupOrigin | null> {
      return getBackupOrigin(topology, paths);
    },

    renewId: async () => writeCopyId(paths),

    async acquireLease(name: string, kind: OperationKind, wait?: LeaseWaitOptions): Promise<Lease> {
      // A stop acts on processes, so their addresses do not matter. `resume` connects with the running settings.
      if (kind !== "stop" && name !== RESUME_LEASE_NAME) await assertNoAddressDrift(`starting ${name}`);
      return store.acquireLease(name, kind, wait);
    },
  };
}

/** Returns the node addresses from the last `up`. */
export function readRecordedNodeAddresses(paths: StatePaths): NodeAddress[] {
  return readStateDirMarker(paths)?.nodes ?? [];
}

/** Creates the part that reads the effective settings from the nodes' own configuration files. */
export function createEffectiveConfigReader(
  host: ControlHostState,
  nodes: NodeObserver,
  data: Pick<NodeDataFileManager, "readConfig">,
  processes = {
    isAppendingToAof: async (pid: number, name: string) => isAppendingToAof(findServerPid(pid) ?? pid, name),
  },
): EffectiveConfigReader {
  const { topology, paths } = host;
  return {
    async getAccess(): Promise<EffectiveAccess | null> {
      const running = await nodes.inspect();
      const node = topology.redis.nodes.find(({ id }) =>
        running.some((each) => each.node === id && each.state === "running"),
      );
      const marker = readStateDirMarker(paths);
      if (node === undefined || marker === null) return null;
      return readEffectiveAccess(topology, paths, marker, (await data.readConfig(node)) ?? "");
    },

    async persistsOnShutdown(id: NodeId): Promise<boolean> {
      const pid = (await nodes.inspect()).find(({ node }) => node === id)?.pid ?? null;
      const { aofName, hasSavePoints } = parsePersistenceMode(
        (await data.readConfig(requireRedisNode(topology, id))) ?? "",
      );
      return aofName === null ? hasSavePoints : pid !== null && processes.isAppendingToAof(pid, aofName);
    },

    async startsFromAof(id: NodeId): Promise<boolean> {
      const node = requireRedisNode(topology, id);
      const conf = await data.readConfig(node);
      return conf === null ? node.appendOnly : parsePersistenceMode(conf).aofName !== null;
    },
  };
}

/** Creates the part that runs the supervisor and the pause timer as detached processes on this host. */
export function createSupervisorControl({
  topology,
  secrets,
  paths,
  clock,
}: ControlHostState): SupervisorControl {
  return {
    async getStatus(): Promise<SupervisorStatus> {
      const lock = getSupervisorLock(paths);
      if (lock === null) return { running: false, pid: null, startedAt: null };
      const hungSince = getSupervisorHangTime(paths, lock, clock.now());
      if (hungSince !== null) return { running: false, pid: lock.pid, startedAt: lock.since, hungSince };
      const unserved = readRestartState(paths)[SUPERVISOR_OWN_PROBLEMS_KEY];
      return {
        running: true,
        pid: lock.pid,
        startedAt: lock.since,
        metricsError: unserved?.reason ?? null,
        ...(unserved?.isBindMissing === true && { isMetricsBindMissing: true }),
      };
    },

    start: async () => startSupervisorProcess(topology, secrets, paths),
    stop: async (timeoutMs) => stopSupervisorProcess(paths, timeoutMs),
    kill: async () => killSupervisorProcess(paths),
    killIfHung: async () => killHungSupervisorProcess(paths, clock),
    setDesiredState: async (desired) => updateDesiredState(paths, desired),
    startPauseTimer: async () => startPauseTimer(topology, paths),
  };
}

/** Creates the part that rotates the password files in the state directory. */
export function createPasswordRotator({ topology }: ControlHostState): PasswordRotator {
  return {
    generateNext: async (users, given) => createNextPasswordFiles(topology, users, given),
    activateNext: async (users) => promoteNextPasswordFiles(topology, users),
    deletePrevious: async (users) => deletePreviousPasswordFiles(topology, users),
  };
}

/** Creates the part that manages the certificate files on this host. */
export function createCertificateManager({ topology, clock }: ControlHostState): CertificateManager {
  const { tls } = topology.security;
  const writesCaFile = tls?.providedFiles === null || RUNTIME_TRAITS[topology.runtime].hasServerUser;
  return {
    ...(tls !== null && writesCaFile && { setAdoptedCa: async (pem) => writeAdoptedCa(tls, pem) }),
    read: () => readCertificates(topology),
    async renew(): Promise<void> {
      await ensureCertificates(topology, clock.now(), { renew: true });
    },
  };
}

/** Returns the node with the given name. Throws if the topology has none. */
export function requireNode(topology: Topology, id: NodeId): ClusterNode {
  const node = findNode(topology, id);
  if (node === null)
    throw new VedetteError(`looking up node ${id}: cluster ${topology.name} has no node with that name`);
  return node;
}

function requireRedisNode(topology: Topology, id: NodeId): RedisNode {
  const node = requireNode(topology, id);
  if (node.kind === "redis") return node;
  throw new VedetteError(`accessing the data of ${id}: the node is a Sentinel and stores no data`);
}

/**
 * Starts `assets/pause-timer.sh` detached from this process and its terminal.
 *
 * Passes the script as an argument, because a shell reads a script file incrementally and the package may be
 * upgraded during a long pause.
 */
function startPauseTimer(topology: Topology, paths: StatePaths): void {
  const record = readStateRecord(paths.root, FAILOVER_PAUSE_RECORD);
  if (record === null) return;
  const fileArgs = topology.file === null ? [] : ["-f", topology.file];
  const resume = [
    process.execPath,
    resolvePackageFile("dist/vedette.js"),
    "resume",
    "--expired",
    ...fileArgs,
  ];
  const script = readFileSync(resolvePackageFile("assets/pause-timer.sh"), "utf8");
  const child = spawnLogged("sh", ["-c", script, "pause-timer", paths.pause, record.id, ...resume], {
    cwd: topology.baseDir,
    log: paths.log("pause"),
    paths,
    env: getHelperProcessEnv(),
  });
  child.on("error", () => {}); // `sh` is missing; the supervisor and every command also end an expired pause
}

/**
 * Returns the node addresses, credentials and TLS settings that the running cluster uses, which may differ
 * from `vedette.yaml`.
 * @param conf the configuration file as a running node has rewritten it
 */
function readEffectiveAccess(
  topology: Topology,
  paths: StatePaths,
  marker: StateDirMarker,
  conf: string,
): EffectiveAccess {
  const files = resolveTlsFiles(topology, marker);
  const nodes = marker.nodes.map(({ id, host, port, connectAddress = { host, port } }) => {
    return [id, { host, port, connectAddress }] as const;
  });
  const login = findVedetteCredentials(conf, listKnownPasswords(topology, paths));
  const tls = files && loadClientTls(files, paths.knownCertificates).options;
  const access = { ...login, tls, trustedUids: getTrustedServerUids(topology) };
  return { nodes: new Map(nodes), access };
}

/**
 * Returns the TLS files recorded in the state marker. Falls back to the configured paths if none were
 * recorded or the files moved with the state directory.
 */
function resolveTlsFiles(
  { security: { tls } }: Topology,
  { tls: recorded }: StateDirMarker,
): TlsFiles | null {
  if (recorded === null || (recorded !== undefined && existsSync(recorded.ca))) return recorded;
  return tls && getTlsFiles(tls, "client");
}

/**
 * Lists the candidate operator passwords. Includes those that nodes and containers were started with, because
 * the password file may have been regenerated since.
 */
function listKnownPasswords(topology: Topology, paths: StatePaths): string[] {
  const operatorFile = getManagedPasswordFile(topology, "operator");
  const nodeSecretFiles = topology.redis.nodes
    .filter(({ id }) => !runsAsServerUser(topology, id))
    .map(({ id }) => join(paths.redis(id), "secret"));
  const files = [
    operatorFile,
    `${operatorFile}.previous`,
    `${operatorFile}.next`,
    ...nodeSecretFiles,
    join(paths.root, "docker", "secret"),
  ];
  return files.flatMap((file) => readText(file)?.trim() ?? []);
}
