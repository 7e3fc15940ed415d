import { readFileSync } from "node:fs";
import { systemClock, type Clock } from "../../base/clock.ts";
import type { NodeProcess, OperationKind, SupervisorStatus } from "../../cluster/snapshot.ts";
import { UsageError, VedetteError } from "../../base/errors.ts";
import {
  findNode,
  type ClusterNode,
  type NodeId,
  type RedisNode,
  type Topology,
} from "../../config/topology.ts";
import {
  PARTIAL_ACCESS_MIGRATION_MESSAGE,
  RESTART_REQUIRED_MESSAGE,
  getAddressOrAccessDriftAdvice,
} from "../../config/drift-advice.ts";
import { ACCESS_MIGRATION_RECORD } from "../../state/legacy-access-record.ts";
import type { NodeDataFileManager } from "../node-data.ts";
import { isAppendingToAof, findServerPid } from "../process-progress.ts";
import type { OwnBackupOrigin } from "../../state/backup-origin.ts";
import type { NodeAddress } from "../address-rewrite.ts";
import type { DesiredNodeState, CertificateStatus } from "../runtime.ts";
import type { Secrets } from "../credentials.ts";
import type { ClusterStore, Lease, LeaseWaitOptions } from "../../state/cluster-store.ts";
import type { AclUser } from "../../config/acl-users.ts";
import { parsePersistenceMode } from "../orphaned-data.ts";
import type { EffectiveAccess } from "../access-settings.ts";
import { listRestartOnlyAddressChanges } from "./address-changes.ts";
import { ensureCertificates, readCertificates } from "./certificate-files.ts";
import {
  promoteNextPasswordFiles,
  deletePreviousPasswordFiles,
  createNextPasswordFiles,
} from "./password-rotation-files.ts";
import { FileClusterStore, readStateRecord } from "./file-store.ts";
import { readEffectiveAccessSettings } from "./effective-access.ts";
import { getStatePaths, type StatePaths } from "../../state/state-paths.ts";
import {
  assertStateDirUsable,
  findAbandonedStateDir,
  listChangedAddresses,
  describeSecurityDrift,
  getBackupOrigin,
  readStateDirMarker,
  writeStateDirMarker,
} from "../../state/state-marker.ts";
import {
  killSupervisorProcess,
  startSupervisorProcess,
  getSupervisorLock,
  stopSupervisorProcess,
} from "./supervisor-process.ts";
import { updateDesiredState, readRestartState, SUPERVISOR_OWN_PROBLEMS_KEY } from "./supervisor-records.ts";
import { FAILOVER_PAUSE_RECORD } from "../../state/state-records.ts";
import { getHelperProcessEnv } from "./child-environment.ts";
import { resolvePackageFile } from "./package-files.ts";
import { spawnLogged } from "./detached-process.ts";

/**
 * Base class for runtimes that keep state on the host where commands run, regardless of where the nodes run.
 * Manages the operation lease, the desired state of the nodes, pauses and the supervisor process.
 */
export abstract class HostStateRuntimeBase {
  readonly paths: StatePaths;
  readonly store: ClusterStore;

  constructor(
    readonly topology: Topology,
    readonly secrets: Secrets,
    protected readonly clock: Clock = systemClock,
  ) {
    this.paths = getStatePaths(topology);
    assertStateDirUsable(topology, this.paths);
    this.store = new FileClusterStore(topology, this.paths, clock);
  }

  async getSupervisorStatus(): Promise<SupervisorStatus> {
    const lock = getSupervisorLock(this.paths);
    if (lock === null) return { running: false, pid: null, startedAt: null };
    const unserved = readRestartState(this.paths)[SUPERVISOR_OWN_PROBLEMS_KEY]?.reason ?? null;
    return { running: true, pid: lock.pid, startedAt: lock.since, metricsError: unserved };
  }

  /** Returns true if a cluster was ever started from this state directory. */
  wasStarted(): boolean {
    return readStateDirMarker(this.paths) !== null;
  }

  async bindStateDir(): Promise<void> {
    const previousDir = findAbandonedStateDir(this.topology, this.paths);
    if (previousDir !== null) {
      throw new UsageError(`opening ${this.paths.root}: the cluster's state and data are in ${previousDir}`, {
        next: "stop the cluster if it is running and move that directory to the new path (mv), or revert the change to stateDir",
      });
    }
    if (listChangedAddresses(this.topology, this.paths).length > 0)
      await this.assertNoAddressDrift("opening the state directory");
    await this.applyConfiguredAddresses();
  }

  /** Makes the configured addresses effective: updates the nodes' saved state and the state marker. */
  protected async applyConfiguredAddresses(): Promise<void> {
    if (listChangedAddresses(this.topology, this.paths).length > 0)
      await this.updateAddresses(this.getRecordedAddresses());
    writeStateDirMarker(this.topology, this.paths);
  }

  /** Returns the node addresses from the last `up`. */
  protected getRecordedAddresses(): NodeAddress[] {
    return readStateDirMarker(this.paths)?.nodes ?? [];
  }

  /** Rewrites the saved state of the stopped nodes with each other's current addresses. */
  protected abstract updateAddresses(previousAddresses: readonly NodeAddress[]): Promise<void>;

  abstract inspect(): Promise<NodeProcess[]>;

  abstract readonly data: NodeDataFileManager;

  async getEffectiveAccess(nodeId?: NodeId): Promise<EffectiveAccess | null> {
    const running = await this.inspect();
    const node = this.topology.redis.nodes.find(
      ({ id }) =>
        (nodeId === undefined || nodeId === id) &&
        running.some((each) => each.node === id && each.state === "running"),
    );
    return node === undefined ? null : this.readEffectiveAccess(await this.data.readConfig(node));
  }

  /**
   * Returns the effective access settings, or null if the cluster was never started.
   * @param conf the configuration file as a running node has rewritten it
   */
  protected readEffectiveAccess(conf: string | null): EffectiveAccess | null {
    const marker = readStateDirMarker(this.paths);
    return marker === null
      ? null
      : readEffectiveAccessSettings(this.topology, this.paths, marker, conf ?? "");
  }

  async persistsOnShutdown(id: NodeId): Promise<boolean> {
    const pid = (await this.inspect()).find(({ node }) => node === id)?.pid ?? null;
    const { aofName, hasSavePoints } = parsePersistenceMode(
      (await this.data.readConfig(this.requireRedisNode(id))) ?? "",
    );
    return aofName === null
      ? hasSavePoints
      : pid !== null && isAppendingToAof(findServerPid(pid) ?? pid, aofName);
  }

  async startsFromAof(id: NodeId): Promise<boolean> {
    const node = this.requireRedisNode(id);
    const conf = await this.data.readConfig(node);
    return conf === null ? node.appendOnly : parsePersistenceMode(conf).aofName !== null;
  }

  async describeAddressDrift(): Promise<string | null> {
    const migration = await this.store.read(ACCESS_MIGRATION_RECORD);
    if (migration !== null && (await this.inspect()).some(({ pid }) => pid !== null))
      return PARTIAL_ACCESS_MIGRATION_MESSAGE;
    const restartOnly = listRestartOnlyAddressChanges(this.topology, readStateDirMarker(this.paths));
    const moved = restartOnly.length > 0 ? restartOnly : listChangedAddresses(this.topology, this.paths);
    const security = describeSecurityDrift(this.topology, this.paths);
    if (moved.length === 0 && security === null) return null;
    if ((await this.inspect()).every(({ pid }) => pid === null)) return null;
    const [first, ...others] = moved;
    if (first === undefined) return security;
    const more = others.length === 0 ? "" : `, ${others.length} more`;
    const drift = `the addresses in vedette.yaml have changed (${first}${more}), but the cluster is still running with the old addresses`;
    return restartOnly.length > 0 ? `${drift}; ${RESTART_REQUIRED_MESSAGE}` : drift;
  }

  private async assertNoAddressDrift(action: string): Promise<void> {
    const drift = await this.describeAddressDrift();
    if (drift === null) return;
    throw new UsageError(`${action} (cluster ${this.topology.name}): ${drift}`, {
      next: getAddressOrAccessDriftAdvice(drift),
    });
  }

  async getOrigin(): Promise<OwnBackupOrigin | null> {
    return getBackupOrigin(this.topology, this.paths);
  }

  async startPauseTimer(): Promise<void> {
    startPauseTimer(this.topology, this.paths);
  }

  async generateNextPasswords(users: readonly AclUser[], given: string | null): Promise<void> {
    createNextPasswordFiles(this.topology, users, given);
  }

  async activateNextPasswords(users: readonly AclUser[]): Promise<void> {
    promoteNextPasswordFiles(this.topology, users);
  }

  async deletePreviousPasswords(users: readonly AclUser[]): Promise<void> {
    deletePreviousPasswordFiles(this.topology, users);
  }

  readCertificates(): CertificateStatus[] | null {
    return readCertificates(this.topology);
  }

  async renewCertificates(): Promise<void> {
    await ensureCertificates(this.topology, this.clock.now(), { renew: true });
  }

  async setDesiredState(desired: Partial<Record<NodeId, DesiredNodeState>>): Promise<void> {
    updateDesiredState(this.paths, desired);
  }

  async acquireLease(name: string, kind: OperationKind, wait?: LeaseWaitOptions): Promise<Lease> {
    // A stop acts on processes, so their addresses do not matter.
    if (kind !== "stop" && kind !== "access-migration") await this.assertNoAddressDrift(`starting ${name}`);
    return this.store.acquireLease(name, kind, wait);
  }

  async startSupervisor(): Promise<{ pid: number; alreadyRunning: boolean }> {
    return startSupervisorProcess(this.topology, this.secrets, this.paths);
  }

  async stopSupervisor(timeoutMs: number): Promise<void> {
    await stopSupervisorProcess(this.paths, timeoutMs);
  }

  async killSupervisor(): Promise<void> {
    await killSupervisorProcess(this.paths);
  }

  protected requireNode(id: NodeId): ClusterNode {
    const node = findNode(this.topology, id);
    if (node === null)
      throw new VedetteError(
        `looking up node ${id}: cluster ${this.topology.name} has no node with that name`,
      );
    return node;
  }

  protected requireRedisNode(id: NodeId): RedisNode {
    const node = this.requireNode(id);
    if (node.kind === "redis") return node;
    throw new VedetteError(`accessing the data of ${id}: the node is a Sentinel and stores no data`);
  }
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
    env: getHelperProcessEnv(),
  });
  child.on("error", () => {}); // `sh` is missing; the supervisor and every command also end an expired pause
}
