import type { Remedy } from "../base/remedy.ts";
import type { Durability } from "../config/settings/durability.ts";
import type { OperationKind, SupervisorStatus } from "../cluster/snapshot.ts";
import type { PasswordSecretChanges } from "../cluster/status/maintenance-status.ts";
import type { ClusterNode, NodeId } from "../config/topology.ts";
import type { AclUser } from "../config/acl-users.ts";
import type { ClusterStore, Lease, LeaseWaitOptions } from "../state/cluster-store.ts";
import type { AuxServiceHost } from "./interface/aux-service-host.ts";
import type { HostInspector } from "./interface/host-inspector.ts";
import type { NodeDataFileManager } from "./interface/node-data.ts";
import type {
  NodeResourceConflictFinder,
  EffectiveConfigReader,
  NodeConfigManager,
  NodeControl,
  NodeLogs,
  NodeObserver,
  NodeRecordReader,
  NodeProcessMonitor,
  RestartHolds,
} from "./interface/node-host.ts";
import type { StatePaths } from "../state/state-paths.ts";
import type { OwnBackupOrigin } from "../state/backup-origin.ts";
import type { ConfigValidationSandbox } from "./interface/validation-sandbox.ts";
import type { WorkspaceOpener } from "./interface/workspace.ts";
import type { CertificateChain } from "../certificates/certificate-expiry.ts";
import type { CertificateInfo } from "../certificates/pem.ts";
import type { BackupHost } from "./interface/backup-hosts.ts";

/** A resource that `clean` deletes. */
export interface OwnedResource {
  kind: "path" | "logs" | "container" | "volume" | "network";
  /** The resource's name. For `path`, an absolute path; for `logs`, the directory that contains them. */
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
  /** Returns the path at which the binary finds a module of the nodes. Absent if the paths are the same. */
  getModulePath?(nodePath: string): string;
  /** True if the binary runs in a new container, to which the cgroup limits of this process do not apply. */
  startsContainer?: true;
}

/**
 * Whether a node should be running. `temporarily-down` keeps it stopped until the current operation ends,
 * whatever the outcome.
 */
export type DesiredNodeState = boolean | "temporarily-down";

/**
 * The parts of a runtime that are needed to observe a cluster. The watch-only supervisor and the role labeler
 * have only these, because they reach the nodes only over the network.
 *
 * A part that the runtime does not support is null. The caller decides whether to skip the work, report the
 * value as unknown, or refuse.
 */
export interface ObservingRuntime {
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
  /** The lease, state records and history, shared by all processes that work on the cluster. */
  readonly store: ClusterStore;
  readonly stateDirectory: StateDirectoryBinding;
  readonly supervisor: SupervisorControl;
  readonly nodes: NodeObserver;
  /** Null if the nodes' processes are not visible from this host. */
  readonly processMonitor: NodeProcessMonitor | null;
  /** Null if the nodes' ports and directories are not on this host. */
  readonly conflicts: NodeResourceConflictFinder | null;
  /** Null if the runtime runs no auxiliary services for this cluster. */
  readonly auxServices: AuxServiceHost | null;
  // A `Runtime` always has the remaining parts.
  readonly control: NodeControl | null;
  readonly holds: RestartHolds | null;
  readonly nodeRecords: NodeRecordReader | null;
  readonly data: NodeDataFileManager | null;
  readonly logs: NodeLogs | null;
}

/** The environment in which a cluster runs, with all the parts that operations need. */
export interface Runtime extends ObservingRuntime {
  readonly control: NodeControl;
  readonly holds: RestartHolds;
  readonly nodeRecords: NodeRecordReader;
  readonly data: NodeDataFileManager;
  readonly logs: NodeLogs;
  readonly config: NodeConfigManager;
  readonly effectiveConfig: EffectiveConfigReader;
  readonly passwords: PasswordRotator;
  readonly certificates: CertificateManager;
  readonly binaries: RedisBinaryProvider;
  /** The plain hosts that store backups, which are those with a data node. Null for the other runtimes. */
  readonly backupHosts: readonly BackupHost[] | null;
  /** Null on Kubernetes, where `vedette clean` deletes the objects with kubectl. */
  readonly resources: ClusterResourceCleaner | null;
  /** Null if the runtime cannot inspect the environment of the nodes. */
  readonly diagnostics: RuntimeDiagnostics | null;
}

/** A runtime with the paths of its state directory, in which the supervisor keeps its lock and its logs. */
export interface SupervisableRuntime extends Runtime {
  readonly paths: StatePaths;
}

/** Ties the state directory to the cluster that was started from it. */
export interface StateDirectoryBinding {
  /** Returns true if a cluster was ever started from this state directory. */
  wasStarted(): boolean;
  /** Returns the effective durability level at the last `bind`, or null if none is recorded. */
  getAppliedDurability(): Durability | null;
  /** Returns the result of `listClusterModules` at the last `bind`. It is empty if none is recorded. */
  getAppliedModules(): string[];
  /** Returns the result of `listProtections` at the last `bind`. It is empty if none is recorded. */
  getAppliedProtections(): string[];
  /** Returns the `DEFAULTS_VERSION` of the last `bind`, or the current one for a new cluster. */
  getAppliedDefaultsVersion(): number;
  /** Returns the build of Vedette at the last `bind`, or null if none is recorded. */
  getAppliedBuild(): string | null;
  /** Returns the earlier format that the state records may have, or null if they need no migration. */
  getUnmigratedFormat(): number | null;
  /** Raises the directory to the current format, which earlier versions refuse, and sets `getUnmigratedFormat`. */
  setUnmigratedFormat(format: number | null): Promise<void>;
  /**
   * Marks the state directory as belonging to this topology, and updates the addresses in the files of
   * stopped nodes. Also sets up `logs.dir`. Throws if the cluster is running at other addresses.
   */
  bind(): Promise<void>;
  /** Throws a `UsageError` if `bind` could not set up `logs.dir`. Changes nothing. */
  assertLogDirUsable(): void;
  /**
   * Returns a sentence that describes how the running nodes' addresses, authentication or TLS differ from the
   * topology. Returns null if they match or no node is running.
   */
  describeAddressDrift(): Promise<string | null>;
  /** Returns the result of `adviseOnChangedDefaults` for `vedette.yaml`, which takes precedence over other advice on a drift. */
  adviseOnChangedDefaults(): Remedy | null;
  /** Returns the origin that identifies this cluster's backups, or null if the cluster was never started. */
  getOrigin(): Promise<OwnBackupOrigin | null>;
  /** Gives a cluster that has turned out to be a copy its own ID for backups. The caller must hold the lease. */
  renewId(): Promise<void>;
  /**
   * Acquires the operation lease from the store. If the cluster's addresses differ from the topology, only
   * operations that stop nodes or end a pause are allowed.
   */
  acquireLease(name: string, kind: OperationKind, wait?: LeaseWaitOptions): Promise<Lease>;
}

/** Controls the background processes: the supervisor and the pause timer. */
export interface SupervisorControl {
  /** Returns the status of the cluster's supervisor, based on its lock. */
  getStatus(): Promise<SupervisorStatus>;
  /** Starts the supervisor unless it is running, and resolves once it holds its lock. */
  start(): Promise<{ pid: number; alreadyRunning: boolean }>;
  stop(timeoutMs: number): Promise<void>;
  /** Restarts the running supervisors whose configuration or secrets have changed. Only plain hosts have it. */
  restartOutdated?(): Promise<void>;
  /**
   * Kills the supervisor with SIGKILL, for drills, and resolves once its lock is free. Does nothing if it is
   * not running.
   */
  kill(): Promise<void>;
  /** Kills the supervisor if it is hung, and returns its PID. Returns null if it is responsive or not running. */
  killIfHung(): Promise<number | null>;
  /** Records which nodes should be running. The supervisor restarts only those. */
  setDesiredState(desired: Partial<Record<NodeId, DesiredNodeState>>): Promise<void>;
  /**
   * Starts a separate process that resumes failover when the recorded pause expires, unless that has already
   * been done. The process exits when the pause record is deleted.
   */
  startPauseTimer(): Promise<void>;
}

/** Stores the passwords during each phase of a rotation. */
export interface PasswordRotator {
  /**
   * Generates the next passwords and stores them next to the current ones. `given` is the path of a file with
   * the application's new password.
   */
  generateNext(users: readonly AclUser[], given: string | null): Promise<void>;
  /** Makes the next passwords current, and keeps the old ones as the previous passwords. */
  activateNext(users: readonly AclUser[]): Promise<void>;
  deletePrevious(users: readonly AclUser[]): Promise<void>;
  /** Only Kubernetes has it. */
  readonly secret?: PasswordSecret;
}

/** The Kubernetes Secret with the cluster's passwords, which other tools may change. */
export interface PasswordSecret {
  /** Compares the Secret with the passwords that the nodes accept. Returns null if they match. */
  findChanges(): Promise<PasswordSecretChanges | null>;
  /** Stores the passwords that the Secret has for these users as their next passwords. */
  copyToNext(users: readonly AclUser[]): Promise<void>;
}

/** Reads and renews the cluster's TLS certificates. */
export interface CertificateManager {
  /**
   * Reads the certificates on this host. Returns null if the cluster does not use TLS. Throws if a file is
   * not a valid certificate.
   */
  read(): CertificateStatus[] | null;
  /**
   * Regenerates all certificates except the CA's, or validates the user-provided ones, and installs them
   * where the nodes read them. Running nodes are not affected.
   */
  renew(): Promise<void>;
  /**
   * Waits until every running node can read the same certificate files as this process, and throws after a timeout.
   * Absent if `renew` installs the files.
   */
  awaitDistribution?(report: (line: string) => void): Promise<void>;
  /**
   * Replaces the CAs that the cluster trusts for an adoption (PEM, or null for none). Running nodes are not affected.
   * Absent if the servers read a CA file that only the operator can change.
   */
  setAdoptedCa?(pem: string | null): Promise<void>;
}

/** Provides the Redis binaries that the nodes use. */
export interface RedisBinaryProvider {
  /**
   * Returns how to run a Redis binary in the nodes' environment. Throws with installation instructions if it
   * is missing.
   */
  resolve(name: RedisBinaryName, options?: BinaryRunOptions): Promise<BinaryInvocation>;
  /** Present if the servers have their own user. Every binary that loads data must then run in a workspace. */
  openWorkspace?: WorkspaceOpener | undefined;
  /**
   * Returns the sandbox in which configurations are validated before nodes receive them. Throws with
   * installation instructions if no server is available.
   */
  getValidationSandbox(): Promise<ConfigValidationSandbox>;
  /**
   * Returns the binary directory or image that the node currently runs from, so that this version can be run
   * again after another one is installed. Returns null if it is unknown.
   */
  getSource(node: NodeId): Promise<string | null>;
  /**
   * Returns the output of `redis-server --version` on each host, by host name. Rejects if a host lacks the binary.
   * Absent if all nodes use the same installation.
   */
  getVersionsByHost?(): Promise<ReadonlyMap<string, string>>;
}

/** Lists and deletes the resources that belong to the cluster. */
export interface ClusterResourceCleaner {
  /** Lists the existing resources that `clean` deletes, in a valid deletion order. */
  list(): Promise<OwnedResource[]>;
  delete(resource: OwnedResource): Promise<void>;
}

/** Describes the nodes' environment for `doctor` and the support bundle. */
export interface RuntimeDiagnostics {
  /** Returns the nodes' binaries and their versions, or the Docker engine and its containers. */
  getEnvironmentInfo(): Promise<BinariesAndContainersInfo>;
  /** Returns the inspector of an entry in `hosts`. Absent with other runtimes. */
  readonly inspectHost?: (hostName: string) => HostInspector;
}

/**
 * A certificate file and its owner: a node ID, `client` (used by Vedette and `redis-cli`), or `ca`
 * (the CA).
 */
export interface CertificateStatus extends CertificateInfo {
  /** The certificate and its issuers. `notAfter` is the earliest expiry among them. */
  chain: CertificateChain;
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
