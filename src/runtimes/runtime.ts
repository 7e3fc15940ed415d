import type { OperationKind, SupervisorStatus } from "../cluster/snapshot.ts";
import type { ConfChange } from "../render/redis/conf-merge.ts";
import type { ClusterNode, NodeId } from "../config/topology.ts";
import type { AclUser } from "../config/acl-users.ts";
import type { ClusterStore, Lease, LeaseWaitOptions } from "../state/cluster-store.ts";
import type { AuxServiceHost } from "./aux-service-host.ts";
import type { NodeDataFileManager } from "./node-data.ts";
import type { NodeHost } from "./node-host.ts";
import type { OwnBackupOrigin } from "../state/backup-origin.ts";
import type { ConfigValidationSandbox } from "./validation-sandbox.ts";
import type { EffectiveAccess } from "./access-settings.ts";
import type { CertificateInfo } from "../certificates/pem.ts";

/** A resource that `clean` deletes. */
export interface OwnedResource {
  kind: "path" | "container" | "volume" | "network";
  /** The resource's name. For the kind `path`, an absolute path. */
  name: string;
}

export type RedisBinaryName =
  | "redis-server"
  | "redis-cli"
  | "redis-check-rdb"
  | "redis-check-aof"
  | "redis-benchmark";

export interface BinaryRunOptions {
  /** True if the binary runs interactively in a terminal. */
  terminal?: boolean;
  /** The absolute path of a directory in which the binary reads and writes Vedette's files. */
  dir?: string;
  /**
   * Makes the process the OOM killer's first choice (`oom_score_adj`). A local process also exits when its
   * standard input closes, so that must be a pipe.
   */
  expendable?: boolean;
}

/** Describes how to invoke a Redis binary. */
export interface BinaryInvocation {
  /** The absolute path of the executable. */
  path: string;
  /** The arguments that precede the binary's own arguments. */
  args: string[];
  /** The arguments that enable TLS if the nodes use it. They go after `args`. */
  tlsArgs: string[];
  /** Returns the address at which the binary reaches a node. */
  getAddress(node: Pick<ClusterNode, "host" | "port" | "connectAddress">): { host: string; port: number };
}

/**
 * The changes that a running node has not applied yet, and its effective access settings until then (see
 * `Runtime.getEffectiveAccess`).
 */
export interface PendingAccessMigration {
  changes: ConfChange[];
  effectiveAccess: EffectiveAccess | null;
}

/**
 * A handle to a separate process that is ready to run `up` if this one fails. Only the first method call
 * takes effect.
 */
export interface RecoveryProcess {
  dismiss(): void;
  /**
   * Makes the recovery process run `up` now. Returns the path of its log file, or null if it was dismissed or
   * could not be started.
   */
  trigger(): string | null;
}

/** Updates the persisted state of nodes that change their addresses or access settings while running. */
export interface RuntimeAccessMigrator {
  /**
   * Returns the reason why the running nodes cannot migrate, as the end of a sentence, or null if they can.
   */
  findBlocker(): Promise<string | null>;
  /**
   * Starts a watchdog that reruns `up` with these options if this process exits for any reason before
   * `dismiss()` is called.
   */
  startRecoveryProcess(options: { supervisor: boolean; commit?: boolean }): RecoveryProcess;
  /**
   * Preloads the results of `RuntimeAccessMigrator.getPendingMigration`, because the later steps are
   * time-critical.
   */
  prefetch(nodes: readonly NodeId[]): Promise<void>;
  getPendingMigration(node: NodeId): Promise<PendingAccessMigration>;
  /**
   * Prepares a node for its master's new address, so that its next start does not mistake the change for a
   * failover. Call it before reconfiguring the node.
   */
  begin(node: NodeId): Promise<void>;
  /** Records that the node has applied these changes, so that it also uses them at its next start. */
  markApplied(node: NodeId, changes: readonly ConfChange[]): Promise<void>;
  /** Records the topology's addresses as current, and updates them in the files of stopped nodes. */
  finish(): Promise<void>;
}

/**
 * Whether a node should be running. `temporarily-down` keeps it stopped until the current operation ends,
 * whatever the outcome.
 */
export type DesiredNodeState = boolean | "temporarily-down";

/**
 * The environment in which a cluster runs. Provides access to its nodes, auxiliary services and shared state.
 */
export interface Runtime extends NodeHost {
  /**
   * True if nodes and binaries run as local processes. They then share this host's paths, PIDs and free
   * memory, and reading their files is cheap. Otherwise it requires a container or a command in a pod.
   */
  readonly isLocal: boolean;
  /**
   * True if the platform restarts a node that exits by itself, before the supervisor can observe the exit.
   * `always` means that it also restarts a node that was stopped deliberately.
   */
  readonly autoRestarts: boolean | "always";
  /** The auxiliary services, such as exporters and Prometheus. */
  readonly auxServices: AuxServiceHost;
  /** The data files of the Redis nodes. */
  readonly data: NodeDataFileManager;
  /** The lease, state records and history, shared by all processes that work on the cluster. */
  readonly store: ClusterStore;
  /**
   * Returns the addresses and access settings that the running nodes actually use, even if the topology has
   * changed. Returns null if no node is running.
   *
   * @param node the node whose access settings to return (default: the first running node)
   */
  getEffectiveAccess(node?: NodeId): Promise<EffectiveAccess | null>;
  /**
   * Returns true if the node's next start loads only its AOF. The topology cannot answer this, because it may
   * have been edited.
   */
  startsFromAof(node: NodeId): Promise<boolean>;
  /** Support for access migrations. Null if this runtime does not reconfigure nodes. */
  readonly accessMigration: RuntimeAccessMigrator | null;
  /** Returns the status of the cluster's supervisor, based on its lock. */
  getSupervisorStatus(): Promise<SupervisorStatus>;
  /**
   * Returns a sentence that describes how the running nodes' addresses differ from the topology. Returns null
   * if they match or no node is running.
   */
  describeAddressDrift(): Promise<string | null>;
  /**
   * Marks the state directory as belonging to this topology, and updates the addresses in the files of
   * stopped nodes. Throws if the cluster is running at other addresses.
   */
  bindStateDir(): Promise<void>;
  /**
   * Returns the sandbox in which configurations are validated before nodes receive them. Throws with
   * installation instructions if no server is available.
   */
  getValidationSandbox(): Promise<ConfigValidationSandbox>;
  /** Records which nodes should be running. The supervisor restarts only those. */
  setDesiredState(desired: Partial<Record<NodeId, DesiredNodeState>>): Promise<void>;
  /** Returns the origin that identifies this cluster's backups, or null if the cluster was never started. */
  getOrigin(): Promise<OwnBackupOrigin | null>;
  /**
   * Starts a separate process that resumes failover when the recorded pause expires, unless that has already
   * been done. The process exits when the pause record is deleted.
   */
  startPauseTimer(): Promise<void>;
  /**
   * Acquires the operation lease from the store. If the cluster's addresses differ from the topology, only
   * operations that stop nodes are allowed.
   */
  acquireLease(name: string, kind: OperationKind, wait?: LeaseWaitOptions): Promise<Lease>;
  /**
   * Generates the next passwords and stores them next to the current ones. `given` is the path of a file with
   * the application's new password.
   */
  generateNextPasswords(users: readonly AclUser[], given: string | null): Promise<void>;
  /** Makes the next passwords current, and keeps the old ones as the previous passwords. */
  activateNextPasswords(users: readonly AclUser[]): Promise<void>;
  deletePreviousPasswords(users: readonly AclUser[]): Promise<void>;
  /**
   * Reads the certificates on this host. Returns null if the cluster does not use TLS. Throws if a file is
   * not a valid certificate.
   */
  readCertificates(): CertificateStatus[] | null;
  /**
   * Regenerates all certificates except the CA's, or validates the user-provided ones, and installs them
   * where the nodes read them. Running nodes are not affected.
   */
  renewCertificates(): Promise<void>;
  /**
   * Returns how to run a Redis binary in the nodes' environment. Throws with installation instructions if it
   * is missing.
   */
  resolveBinary(name: RedisBinaryName, options?: BinaryRunOptions): Promise<BinaryInvocation>;
  /** Starts the supervisor unless it is running, and resolves once it holds its lock. */
  startSupervisor(): Promise<{ pid: number; alreadyRunning: boolean }>;
  stopSupervisor(timeoutMs: number): Promise<void>;
  /**
   * Kills the supervisor with SIGKILL, for drills, and resolves once its lock is free. Does nothing if it is
   * not running.
   */
  killSupervisor(): Promise<void>;
  /** Lists the existing resources that `clean` deletes, in a valid deletion order. */
  listOwnedResources(): Promise<OwnedResource[]>;
  delete(resource: OwnedResource): Promise<void>;
  /**
   * Returns the health check command of each node's container, or null for a container without one. The map
   * is empty if nodes do not run in containers.
   */
  getHealthCheckCommands(): Promise<ReadonlyMap<NodeId, readonly string[] | null>>;
  /** Returns the nodes' binaries and their versions, or the Docker engine and its containers. */
  getEnvironmentInfo(): Promise<BinariesAndContainersInfo>;
  /** Returns the log files of a node, oldest first. */
  listLogFiles(node: NodeId): Promise<string[]>;
}

/**
 * A certificate file and its owner: a node ID, `client` (used by Vedette and `redis-cli`), or `ca`
 * (the CA).
 */
export interface CertificateStatus extends CertificateInfo {
  owner: string;
  /** The absolute path of the certificate. */
  file: string;
}

/**
 * The binaries and containers that run the nodes and auxiliary services. The values are JSON for display
 * only, and their structure may vary between Docker versions.
 */
export interface BinariesAndContainersInfo {
  binaries: BinaryInfo[];
  /** Null if the nodes run as plain processes. */
  docker: { engine: Record<string, unknown>; containers: Record<string, unknown>[] } | null;
}

export interface BinaryInfo {
  name: string;
  /** The absolute path, or null if the binary was not found. */
  path: string | null;
  /** The version line that the binary prints, or null if it prints none. */
  version: string | null;
}
