import type { OperationKind, SupervisorStatus } from "../cluster/snapshot.ts";
import type { ConfChange } from "../render/merge-conf.ts";
import type { ClusterNode, NodeId } from "../topology/model.ts";
import type { AclUser } from "../topology/users.ts";
import type { ClusterStore, Lease, LeaseWaitOptions } from "./cluster-store.ts";
import type { AuxServiceHost } from "./companion-host.ts";
import type { NodeData } from "./node-data.ts";
import type { NodeHost } from "./node-host.ts";
import type { ClusterOrigin } from "./origin.ts";
import type { ValidationSandbox } from "./stage.ts";
import type { EffectiveAccess } from "./way-in.ts";
import type { CertificateInfo } from "../certificates/pem.ts";

/** Something that `clean` deletes. */
export interface OwnedResource {
  kind: "path" | "container" | "volume" | "network";
  /** A path is absolute. */
  name: string;
}

export type RedisBinaryName =
  | "redis-server"
  | "redis-cli"
  | "redis-check-rdb"
  | "redis-check-aof"
  | "redis-benchmark";

export interface BinaryRunOptions {
  /** The program talks to a person. */
  terminal?: boolean;
  /** Absolute path of a directory in which it reads and writes files of ours. */
  dir?: string;
  /**
   * Ends before anybody else where memory runs out: the kernel is told so (oom_score_adj). A process of this machine also ends
   * with its standard input, which therefore has to be a pipe.
   */
  expendable?: boolean;
}

/** How one of Redis' own programs is called. */
export interface BinaryInvocation {
  /** Absolute. */
  path: string;
  /** In front of the program's own. */
  args: string[];
  /** Has it speak TLS, where the nodes do: behind `args`. */
  tlsArgs: string[];
  /** The address at which it reaches a node. */
  getAddress(node: Pick<ClusterNode, "host" | "port" | "reach">): { host: string; port: number };
}

/** The changes that a running node has yet to take, and how it is reached until then (as `Runtime.inForce` tells). */
export interface PendingMigration {
  changes: ConfChange[];
  effectiveAccess: EffectiveAccess | null;
}

/** An `up` that waits in a process of its own. Of its two methods the first that is called counts. */
export interface RecoveryProcess {
  dismiss(): void;
  /** Has it go on now. Returns the file that it writes into; null where it was dismissed, or could not be started. */
  trigger(): string | null;
}

/** Keeps the notes of nodes that take other addresses, or another way in, while they run. */
export interface AccessMigrationHost {
  /** Why running nodes cannot take it, as the end of a sentence; null when they can. */
  findBlocker(): Promise<string | null>;
  /** Has another `up` with these options go on should this process end, in whatever way, before it has dismissed that. */
  startRecoveryProcess(options: { steward: boolean; finish?: boolean }): RecoveryProcess;
  /** Reads ahead what `toTake` tells: later each moment counts. */
  prefetch(nodes: readonly NodeId[]): Promise<void>;
  getPendingMigration(node: NodeId): Promise<PendingMigration>;
  /** Before a node is told of a master's new address: so that it does not take that for a failover at its next start. */
  begin(node: NodeId): Promise<void>;
  /** It has taken these changes: its next start begins with them. */
  markApplied(node: NodeId, changes: readonly ConfChange[]): Promise<void>;
  /** From now on the nodes are where the topology has them, and what stopped nodes remember of others says so. */
  finish(): Promise<void>;
}

/** Whether a node is meant to be up. `down-for-now`: not before the operation under way has ended, however it ends. */
export type DesiredNodeState = boolean | "down-for-now";

/** Where a cluster runs: its nodes, what stands beside them, and what all share who work on it. */
export interface Runtime extends NodeHost {
  /**
   * Its nodes and programs are processes of this machine: its paths, process ids and free memory are theirs, and a look at their files
   * costs nothing. Elsewhere that takes a container, or a command in a pod.
   */
  readonly runsHere: boolean;
  /**
   * Whether a node that ends by itself is started again without the steward, and before it can look; `always`: whoever has ended it.
   */
  readonly restartsByItself: boolean | "always";
  /** Exporters, Prometheus and others that watch the cluster. */
  readonly companions: AuxServiceHost;
  /** The files of Redis nodes. */
  readonly data: NodeData;
  /** Lease, notes and history, shared by all who work on the cluster. */
  readonly store: ClusterStore;
  /**
   * Where the running nodes are reached and how they let us in, whatever the topology says by now; null when none runs.
   *
   * @param of whose way in it is; else that of the first that runs
   */
  getEffectiveAccess(node?: NodeId): Promise<EffectiveAccess | null>;
  /** Whether the next start of a node reads its append-only file and nothing else: an edited topology does not tell. */
  startsFromAof(node: NodeId): Promise<boolean>;
  /** Null for whoever changes no nodes. */
  readonly newWay: AccessMigrationHost | null;
  /** The steward that supervises this cluster, from its claim. */
  getSupervisorStatus(): Promise<SupervisorStatus>;
  /** How the running nodes' addresses differ from the topology's, as a sentence; null when they do not, or nothing runs. */
  describeAddressDrift(): Promise<string | null>;
  /**
   * Marks the state directory as this topology's, and has what stopped nodes remember of one another say where the topology
   * has them now. Throws when the cluster runs elsewhere.
   */
  bindStateDir(): Promise<void>;
  /** Where configurations are tried before nodes get them. Throws with what to install when there is no server. */
  getValidationSandbox(): Promise<ValidationSandbox>;
  /** Records which nodes are meant to be up; the steward restarts those, and only those. */
  setDesiredState(desired: Partial<Record<NodeId, DesiredNodeState>>): Promise<void>;
  /** As whose its backups are known; null for a cluster that was never brought up. */
  getOrigin(): Promise<ClusterOrigin | null>;
  /**
   * Starts a process of its own that resumes once the noted pause is over, should nobody else have done so. It ends
   * with the note.
   */
  startPauseTimer(): Promise<void>;
  /** The store's, unless the cluster is not where its topology has it: then only what stops nodes may begin. */
  acquireLease(name: string, kind: OperationKind, wait?: LeaseWaitOptions): Promise<Lease>;
  /** Makes the passwords that are to come, beside those in use. `given` is the path of a file with the application's. */
  generateNextPasswords(users: readonly AclUser[], given: string | null): Promise<void>;
  /** The new passwords take the place of the old ones, which are kept beside them. */
  activateNextPasswords(users: readonly AclUser[]): Promise<void>;
  deletePreviousPasswords(users: readonly AclUser[]): Promise<void>;
  /** The certificates as they are on this machine; null for a cluster in plain text. Throws for a file that is none. */
  readCertificates(): CertificateStatus[] | null;
  /**
   * Makes all certificates anew but the authority's, or checks those of the user, and hands them to where nodes read
   * them; running nodes do not notice.
   */
  renewCertificates(): Promise<void>;
  /** One of Redis' own programs, to be run beside the nodes. Throws with what to install. */
  resolveBinary(name: RedisBinaryName, options?: BinaryRunOptions): Promise<BinaryInvocation>;
  /** Starts the steward if none runs; returns once it has its claim. */
  startSupervisor(): Promise<{ pid: number; already: boolean }>;
  stopSupervisor(timeoutMs: number): Promise<void>;
  /** SIGKILL, for drills; resolves once its claim is free. Does nothing when none runs. */
  killSupervisor(): Promise<void>;
  /** Everything that `clean` deletes and that exists, in the order in which it can be deleted. */
  listOwnedResources(): Promise<OwnedResource[]>;
  delete(resource: OwnedResource): Promise<void>;
  /** How the engine finds out whether a node's container is healthy: the command, null for not at all. Empty without containers. */
  getHealthCheckCommands(): Promise<ReadonlyMap<NodeId, readonly string[] | null>>;
  /** The programs that nodes run with and their versions, or an engine and its containers. */
  getEnvironmentInfo(): Promise<EnvironmentInfo>;
  /** The log files of a node, oldest first. */
  listLogFiles(node: NodeId): Promise<string[]>;
}

/** Whose certificate it is: a node's, `client` (Vedette's own, and redis-cli's), or the `authority`'s. */
export interface CertificateStatus extends CertificateInfo {
  who: string;
  /** Absolute. */
  file: string;
}

/** The programs and containers that nodes and companions run with. Values for JSON, for people: their form may differ between versions of Docker. */
export interface EnvironmentInfo {
  programs: BinaryInfo[];
  /** Null where nodes are plain processes. */
  docker: { engine: Record<string, unknown>; containers: Record<string, unknown>[] } | null;
}

export interface BinaryInfo {
  name: string;
  /** Absolute; null when it is not there. */
  path: string | null;
  /** The line in which it tells its version; null when it tells none. */
  version: string | null;
}
