import type { CertificateChain } from "../certificates/certificate-expiry.ts";
import type { MemoryOverhead } from "./key-groups/key-census.ts";
import type { RecordedOperationsAndIncidents } from "./status/maintenance-status.ts";
import type { NodeId } from "../config/topology.ts";
import type { SentinelPeriods } from "../config/settings/failover-profiles.ts";
import type { AuxServiceKind } from "../config/aux-services.ts";
import type { LoggedError, PortOwner, UnavailableCause, WaitCause } from "./advice/node-causes.ts";
import type { StandbyStatus } from "./standby/standby-status.ts";

/** The host and TCP port of a server. */

export interface Address {
  host: string;
  port: number;
}

/**
 * The observed state of a data node.
 *
 * - `up`: replies to commands.
 * - `waiting`: safe start is holding it back; the process exists, but Redis has not started.
 * - `loading`: is loading its data set.
 * - `unreachable`: the process runs but hangs, refuses connections or rejects the password; see `reason`.
 * - `down`: has no process.
 */
export type NodeState = "up" | "waiting" | "loading" | "unreachable" | "down";

/** A node's process as the runtime reports it, without querying Redis. */
export interface NodeProcess {
  node: NodeId;
  /** `unknown` if the node's host does not respond. The process may then be running although `pid` is null. */
  state: "running" | "waiting" | "stopped" | "unknown";
  pid: number | null;
  /** When the process started (wall clock ms), or null if unknown. */
  startedAt: number | null;
  /** Why the process is waiting, how it exited, or that the supervisor gave up restarting it. */
  reason: string | null;
  /** The cause of a wait, if it is one that code must tell apart. */
  cause?: WaitCause;
  /** True if the user started the node (`up`, `start`) and has not stopped it since. */
  shouldRun: boolean;
  /** True if the process is down and in a crash loop. */
  isInBackoff: boolean;
  /** Null or absent unless the process exits repeatedly. */
  crashLoop?: CrashLoop | null;
  /**
   * The `process_id` that the node's own server reports in `INFO`. Null if the node has no server process, so
   * any reply comes from a foreign one. Absent if the runtime cannot determine it.
   */
  serverPid?: number | null;
  /** The host that runs the process. Absent if all nodes share one host. */
  hostName?: string;
  /** True if an administrator has stopped the process's systemd unit, so that Vedette cannot start it. */
  isUnitStopped?: boolean;
  /**
   * True if a data node's last process exited before it had loaded its data, according to the start script. Only then
   * is the end of its log free of lines that a client has written.
   */
  hasFailedToStart?: boolean;
  /** True if Kubernetes is terminating the process's pod. */
  isTerminating?: boolean;
  /** True if the state is unknown because the operator excluded the host (`--exclude-host`). */
  isExcluded?: boolean;
  /** True if the process's host has missed a deployment, or may have missed a change of the cluster state. */
  isHostOutdated?: boolean;
}

/** The state of a process that exits repeatedly. Cleared once the process has stayed up long enough. */
export interface CrashLoop {
  /** Why the process exited, including its last log message if there is one. */
  reason: string;
  /** When the supervisor will restart the process (wall clock ms), or null while it is running. */
  nextRetryAt: number | null;
}

/** The process of an auxiliary service, such as an exporter, Prometheus, Alertmanager or Grafana. */
export interface AuxServiceStatus extends NodeProcess {
  kind: AuxServiceKind;
  /** The URL at which the service is reached from its own host. */
  url: string;
  /** Why the service cannot run on this host and how to fix that, or null if it can run. */
  unavailableReason: string | null;
  /**
   * Describes the conflict if another process holds the service's port. Null if the port is free or the
   * service is running.
   */
  portConflict: string | null;
  /** For a proxy with `proxy.virtualIp`: whether its host has that address now. Absent if the host is unreachable. */
  hasVirtualIp?: boolean;
}

/** A node's progress in loading, syncing or saving its data set. */
export interface Progress {
  /**
   * `load` reads data from disk, `sync` receives a full resync, `load-sync` loads the received data, and
   * `save` writes an RDB file.
   */
  work: "load" | "sync" | "load-sync" | "save";
  done: number;
  /** Null if the total is unknown, as in a diskless sync. */
  total: number | null;
  unit: "bytes" | "keys";
}

/**
 * Error messages from a node's own log that explain why it exited, lost its replication link, failed to save,
 * or failed to write its AOF. A field is absent if the log has no such message.
 */
export interface NodeLogErrors {
  exit?: LoggedError;
  link?: LoggedError;
  save?: LoggedError;
  aofWrite?: LoggedError;
}

/**
 * How the query of a server failed.
 *
 * - `rejected`: the server's host refused or closed the connection, or the server is loading or busy.
 * - `timeout`: no reply arrived in time.
 * - `network`: the host name did not resolve, or there is no route to the host.
 * - `inconclusive`: the failure concerns only Vedette, such as a rejected password or too many open files.
 */
export type QueryFailure = "rejected" | "timeout" | "network" | "inconclusive";

/** The status fields that data nodes and Sentinels have in common. */
interface ServerStatus extends Address {
  node: NodeId;
  /** Why the server is not up: the reason it is waiting, or the query error. Null while it is up. */
  reason: string | null;
  /** The cause behind `reason`, if it is one that code must tell apart. `reason` is only for display. */
  cause?: UnavailableCause | undefined;
  /** Absent if the server replied. */
  queryFailure?: QueryFailure;
  /** Set if the query timed out while the observer was starved. */
  mayBeSlow?: true;
  /** Set if the query timed out and the kernel reports the process as stopped, for example by SIGSTOP. */
  isSuspended?: true;
  logErrors: NodeLogErrors;
  /** True if the server rejected the credentials with `NOAUTH` or `WRONGPASS`. */
  authError: boolean;
  /** True if the server accepts clients without a password although the cluster is configured with one. */
  allowsAnonymous: boolean;
  /**
   * Describes the foreign process that listens on this node's address, or null if there is none. No other
   * field contains data from that process.
   */
  foreignListener: string | null;
  foreignListenerKind?: PortOwner["kind"];
  clients: number | null;
  /** `maxclients`, or null if the server does not report it. */
  maxClients: number | null;
  /** The TLS certificate that the server serves, with its issuers. Null without TLS or without a reply. */
  certificateChain: CertificateChain | null;
  runId: string | null;
  /** `Redis` or `Valkey`. Versions are only comparable within one product. */
  product: string | null;
  version: string | null;
  /** The build ID of the server binary. It also differs between two packages of the same version. */
  build: string | null;
  uptimeSeconds: number | null;
  pid: number | null;
  /** True if the server's host does not report its processes. A null `pid` then proves nothing; see `canBeRunning`. */
  isProcessUnknown?: boolean;
  /** See `NodeProcess.isUnitStopped`. */
  isUnitStopped?: boolean;
  /** See `NodeProcess.hasFailedToStart`. */
  hasFailedToStart?: boolean;
  isInBackoff: boolean;
  /** Null or absent unless the server's process exits repeatedly. */
  crashLoop?: CrashLoop | null;
  shouldRun: boolean;
}

export interface RedisStatus extends ServerStatus {
  state: NodeState;
  /**
   * True if the node replied `BUSY`: it is running a script and serves no client until the script finishes.
   * Absent means false.
   */
  isInScript?: boolean;
  role: "master" | "replica" | null;
  /** The state of a replica's replication link. Null on a master. */
  link: "up" | "sync" | "down" | null;
  /** The address of the master that this replica replicates from. */
  replicaOf: Address | null;
  /** True if `replicaOf` is known not to be the cluster's master. The link may be up nevertheless. */
  hasWrongMaster?: boolean;
  /** The replication offset in bytes: `master_repl_offset` on a master, `slave_repl_offset` on a replica. */
  offset: number | null;
  replId: string | null;
  /**
   * The previous replication ID (`master_replid2`), all zeros if there is none. Null or absent if unknown.
   */
  replId2?: string | null;
  /** The last offset under `replId2`, in bytes. Null or absent if there is none. */
  previousHistoryEnd?: number | null;
  /**
   * Replication lag. `lagBytes` is the offset difference to the serving master;
   * `lagSeconds` is the time since the replica last received data.
   */
  lagBytes: number | null;
  lagSeconds: number | null;
  /** The number of commands from a master or from the AOF that have failed since the start. Null or absent if unknown. */
  rejectedCommands?: number | null;
  /** The effective `replica-priority`. */
  priority: number | null;
  /** True while safe start blocks writes on this master. */
  fenced: boolean;
  /** Set on a replica that has the same fence, and would reject writes after a promotion. */
  isFencedReplica?: true;
  /**
   * The number of replicas that the master lists as online. Excludes clients without a listening port, such
   * as `redis-cli --rdb`.
   */
  connectedReplicas: number | null;
  /**
   * The online replication connections of a master, including tools without a port and replicas that the Sentinels do
   * not announce. `offset` (bytes) and `lagSeconds` describe the last acknowledgment. Absent on other nodes.
   */
  replicaLinks?: (Address & { offset: number | null; lagSeconds: number | null })[];
  /**
   * The effective `min-replicas-to-write`, and the number of replicas that the master counts as acknowledging
   * in time. Null if the setting is disabled.
   */
  minReplicas: { toWrite: number; good: number } | null;
  memoryBytes: number | null;
  /** `maxmemory`; 0 means no limit. */
  maxMemoryBytes: number | null;
  /** `repl-backlog-size`. Null or absent if unknown. */
  maxBacklogBytes?: number | null;
  /** The parts of `memoryBytes` that are not keys. Absent if unknown. */
  memoryOverhead?: MemoryOverhead;
  /** Memory used by scripts that clients have sent. Null or absent if unknown. */
  scriptBytes?: number | null;
  /** The effective `maxmemory-policy`. */
  evictionPolicy: string | null;
  opsPerSecond: number | null;
  evictedKeys: number | null;
  /** The number of full resyncs that this process has begun to serve. Null or absent if it is unknown. */
  fullResyncs?: number | null;
  /** The number of keys in the `CLIENT TRACKING` table. Null or absent if unknown. */
  trackedKeys?: number | null;
  /** The key count per database, keyed by name such as `db0`. */
  keys: Record<string, number> | null;
  /** Whether any key has a TTL. Absent if unknown. */
  hasExpiringKeys?: boolean;
  /** When the files that the node loads were last written (wall clock ms). Read only when the nodes must be compared. */
  lastWriteAt?: number;
  /** True if the node stays fenced until an AOF rewrite starts. Read only for a master whose fence has outlasted a normal start. */
  hasTruncatedAof?: boolean;
  /** Null unless the node is loading, syncing or saving. */
  progress: Progress | null;
  persistence: {
    aofEnabled: boolean;
    lastSaveOk: boolean;
    lastAofWriteOk: boolean;
    lastAofRewriteOk: boolean;
    /** True until a node that started without its AOF has finished the first rewrite. */
    firstAofPending?: boolean;
    /** The current size of the AOF and its size after the last rewrite, in bytes. */
    aofSize?: { bytes: number; baseBytes: number } | null;
  } | null;
}

export interface SentinelStatus extends ServerStatus {
  up: boolean;
  /** The master address that this Sentinel returns to clients. */
  master: Address | null;
  /** The managed node at the master address, or null if there is none. */
  masterNode: NodeId | null;
  /**
   * The node in this Sentinel's own master table. While the Sentinel leads a failover, this is still the old
   * master, although clients already receive the new one.
   */
  monitoredNode: NodeId | null;
  /** The `config-epoch` of the master entry. */
  epoch: number | null;
  /** The flags of the master entry, such as `master`, `s_down`, `o_down` and `failover_in_progress`. */
  flags: string[];
  /** The result of `SENTINEL CKQUORUM`, or null if the query failed. */
  quorumOk: boolean | null;
  quorumMessage: string | null;
  /**
   * The effective quorum: how many Sentinels must consider the master down before a failover starts. Null or
   * absent if unknown.
   */
  quorum?: number | null;
  /**
   * The effective `parallel-syncs`: how many replicas are reconfigured at once after a failover. Null or
   * absent if unknown.
   */
  parallelSyncs?: number | null;
  /** True in TILT mode, in which a Sentinel takes no action. */
  tilt: boolean;
  replicas: {
    host: string;
    port: number;
    flags: string[];
    linkUp: boolean;
    priority: number;
    /** The replica's `slave_repl_offset` at the Sentinel's last poll, in bytes. */
    offset: number | null;
    runId: string | null;
  }[];
  /** The number of other Sentinels that this Sentinel knows. */
  otherSentinels: number | null;
  /**
   * The other Sentinels that this Sentinel knows, whether each is reachable from it, and the time since each
   * last replied to `PING` (ms).
   */
  peers: (Address & { up: boolean; lastPingReplyMs: number | null })[];
  /**
   * Time since the master last replied to this Sentinel's `PING`, in ms. Values up to about one ping period
   * are normal.
   */
  lastPingReplyMs: number | null;
  /**
   * `down-after-milliseconds`: how long a node may be unresponsive before this Sentinel considers it down.
   */
  downAfterMs: number | null;
  /**
   * The Sentinel's timer periods in ms. Null on Redis 6.2, which cannot report them and always uses the
   * defaults.
   */
  periods: SentinelPeriods | null;
}

export interface SupervisorStatus {
  /** False if the supervisor has exited or is hung. A hung supervisor still has a `pid`. */
  running: boolean;
  pid: number | null;
  startedAt: number | null;
  /** The time of a hung supervisor's last heartbeat (Unix ms). Absent unless it is hung. */
  hungSince?: number;
  /** Why Prometheus cannot scrape the supervisor's metrics. Null or absent if it can. */
  metricsError?: string | null;
  /** True if the cause of `metricsError` is that `monitoring.metricsBind` is not an address of the host. */
  isMetricsBindMissing?: boolean;
  /** The host of this supervisor, if each host has one. */
  hostName?: string;
  /** See `NodeProcess.isUnitStopped`. */
  isUnitStopped?: boolean;
  /** The supervisors of all reachable hosts, if each host has one. The other fields then describe one of them. */
  perHost?: SupervisorStatus[];
}

/**
 * The category of an operation that changes the cluster. Other processes act on the category; the operation's
 * name is only for display.
 */
export type OperationKind =
  | "change"
  /** Only stops nodes, regardless of the addresses they listen on. */
  | "stop"
  /** Moves the master role, and demotes the old master itself once its last write is accounted for. */
  | "move-master"
  /** A drill that injects failures. The supervisor handles them like real ones. */
  | "drill"
  | "restore"
  | "rotate"
  /** A repair by the supervisor. It may run while another operation is only waiting. */
  | "repair";

/** The operation that holds the cluster's lease. */
export interface RunningOperationStatus {
  name: string;
  kind: OperationKind;
  pid: number;
  /** The host of the process `pid`, if commands can run on several hosts. */
  hostName?: string;
  since: number;
  token: number;
  /** True while the operation is only waiting, so the supervisor may make repairs. */
  isWaiting: boolean;
}

/** A user-requested pause of automatic failover and of the supervisor's actions. Times are wall clock ms. */
export interface FailoverPauseStatus {
  by: string;
  /** Empty if the user gave no reason. */
  reason: string;
  since: number;
  until: number;
}

/** Whether the Sentinels can authorize a failover. */
export interface Quorum {
  /** Enough Sentinels are reachable, and none reports that it lacks a quorum. Also false while it is unknown. */
  ok: boolean;
  /** The votes that a failover needs: the majority, or the configured quorum if that is higher. */
  needed: number;
  /** The number of Sentinels that replied. */
  reachable: number;
}

/**
 * The state of the cluster at one moment, as collected by `collectSnapshot`. Checks evaluate it afterwards. A
 * dead node is recorded as a value and never causes an exception.
 */
export interface Snapshot extends Omit<ProcessAndStoredState, "processes"> {
  cluster: string;
  /** When the snapshot was taken (wall clock ms). */
  observedAt: number;
  /** When its first query was sent. A server that does not reply delays `observedAt`. */
  startedAt?: number;
  /** The master that a majority of all configured Sentinels reports, or null if there is no majority. */
  master: (Address & { node: NodeId | null }) | null;
  /** The highest config epoch that any Sentinel reports. */
  epoch: number | null;
  quorum: Quorum;
  nodes: RedisStatus[];
  sentinels: SentinelStatus[];
  /** Absent unless the cluster is a standby. */
  standby?: StandbyStatus;
  /** Set if the observing process was waiting for a CPU most of the time, so that its timeouts prove nothing. */
  isObserverStarved?: true;
  /** The host of each node. Present only if the cluster spans several hosts and they are known. */
  hostByNode?: ReadonlyMap<NodeId, string>;
  /** The hosts whose agent does not respond, each with the reason. Absent if there are none. */
  unreachableHosts?: ReadonlyMap<string, string>;
  /** The reachable hosts that the last operation excluded, or that have no cluster state. Absent if there are none. */
  outdatedHosts?: ReadonlySet<string>;
  /** The nodes on the hosts that the operator excluded. An operation neither changes them nor waits for them. */
  excludedNodes?: ReadonlySet<NodeId>;
}

/**
 * The parts of a snapshot that come from the runtime and the state directory instead of from Redis queries.
 */
export interface ProcessAndStoredState extends RecordedOperationsAndIncidents {
  processes: NodeProcess[];
  supervisor: SupervisorStatus;
  operation: RunningOperationStatus | null;
  /**
   * The active failover pause. Null once it has expired, even if the settings that it changed have not been
   * restored yet.
   */
  pause: FailoverPauseStatus | null;
  auxServices: AuxServiceStatus[];
}
