import type { NodeId } from "../../config/topology.ts";
import type { LargeKey } from "../key-groups/key-census.ts";
import type { InstalledServerBuild } from "../versions/server-build.ts";

/**
 * The data that `vedette doctor` collects in addition to a snapshot: effective settings, logs, host settings
 * and backups.
 *
 * Like a snapshot, it is collected once and evaluated afterwards, and unavailable values are null. It
 * contains no secrets: those that `CONFIG GET` returns are redacted when they are read.
 */
export interface ClusterDiagnostics {
  /** When the diagnostics were collected (wall clock ms). */
  collectedAt: number;
  host: HostDiagnostics;
  /** The entries in `hosts` whose agent replied. They replace `host`. Absent with other runtimes. */
  hosts?: InspectedHost[];
  /** The data nodes that replied. */
  nodes: NodeDiagnostics[];
  /** The Sentinels that replied. */
  sentinels: SentinelDiagnostics[];
  access: AccessDiagnostics;
  /** Addresses that the Sentinels announce to clients but that this host cannot connect to. */
  unreachableAddresses: { host: string; port: number; node: NodeId; reason: string }[];
  /** The running proxies that do not route connections to a master. */
  nonRoutingProxies: string[];
  backups: BackupDiagnostics;
  /** The largest keys of the last key census, largest first. */
  largeKeys: LargeKey[];
  /**
   * The systemd unit that starts the cluster at boot, or null if there is none. `missing` lists the
   * executables that it references but that do not exist.
   */
  service: {
    file: string;
    unit: string;
    user: boolean;
    missing: string[];
    /** Running nodes and Sentinels that are not in the unit's cgroup, or whose cgroup cannot be read. */
    nodesOutside: NodeId[];
    /**
     * The supervisor's PID if it is not in the unit's cgroup or its cgroup cannot be read, otherwise null.
     */
    supervisorPidOutside: number | null;
  } | null;
  /** The server that nodes would run if they started now, or null if it cannot be determined. */
  installed: InstalledServerBuild | null;
  /** The same for each entry in `hosts`, where it replaces `installed`. Empty while a host is unreachable. */
  installedByHost?: ReadonlyMap<string, InstalledServerBuild>;
  /**
   * The path of the server binary, with symbolic links resolved. Null if it is not found or the nodes run
   * in containers.
   */
  serverPath: string | null;
  areNodesRunAsRoot: boolean;
}

/** The access that the running processes actually allow, regardless of the configuration file. */
export interface AccessDiagnostics {
  /** The data nodes and Sentinels that replied. */
  nodes: NodeAuthExposure[];
  /** False if no proxy is running. */
  proxyAcceptsPlaintext: boolean;
}

export interface NodeAuthExposure {
  node: NodeId;
  enabledUsers: { name: string; needsPassword: boolean }[];
  acceptsPlaintext: boolean;
}

/**
 * The memory and kernel settings of the host that runs `vedette doctor`. On Linux, they also apply to
 * containers.
 */
export interface HostDiagnostics {
  /** `MemTotal` and `MemAvailable` from `/proc/meminfo`, in bytes. */
  memoryBytes: number | null;
  availableBytes: number | null;
  /** The kernel setting `vm.overcommit_memory`. */
  overcommit: number | null;
  /** The transparent huge pages mode: `always`, `madvise` or `never`. */
  hugePages: string | null;
}

/** What a host's agent reports about its host. */
export interface HostFacts extends HostDiagnostics, Pick<NodeDiagnostics, "fileLimit" | "disk"> {
  /** The version of the running agent, and a hash of its code. */
  build: string;
  /** A hash of the `vedette.yaml` that the agent has loaded. */
  configHash: string;
  /** Whether the cluster's target starts at boot, as `systemctl is-enabled` prints it. Null if unknown. */
  bootState: string | null;
  /** When unattended-upgrades reboots the host, such as `02:00` or `now`. Null if it never does, and absent if unknown. */
  automaticRebootTime?: string | null;
  /** The host's clock (Unix ms). */
  time: number;
}

export interface InspectedHost extends HostFacts {
  name: string;
  /** A lower bound for how far its clock is ahead of this host's, in ms. Negative if it is behind. */
  clockAheadMs: number;
}

export interface NodeDiagnostics {
  node: NodeId;
  /** The result of `CONFIG GET *`. Secrets are redacted to `(set)`, or are empty if unset. */
  settings: Record<string, string>;
  /** The numeric fields of `INFO everything`. */
  metrics: Record<string, number>;
  /** Per-second rates between two samples. Null if the node restarted or stopped replying in between. */
  rates: NodeActivityRates | null;
  /** The CPU time of a new TLS connection, in ms. Measured only if the node has many clients and does not limit handshakes. */
  handshakeMs: number | null;
  /** The slow log, newest first. */
  slowLog: SlowCommand[];
  /** The job queue frameworks whose keys were found. Null if this node was not searched. */
  jobQueues: string[] | null;
  /** The node's ACL users, or null if they could not be read. */
  users: AclUserDiagnostics[] | null;
  /** The denied commands and failed logins from `ACL LOG`, newest first. */
  aclDenials: AclDenial[];
  /** Clients that send writes to this node although it is a replica. */
  misdirectedWriters: string[];
  /**
   * On a master, the output buffer size of each replica connection, in bytes. The connection's port is not
   * the replica's listening port.
   */
  replicaBuffers: { host: string; bytes: number }[];
  /** A lower bound for how far the node's clock is ahead of this host's, in ms. Negative if it is behind. */
  clockAheadMs: number | null;
  /** The last lines of the node's log, oldest first. */
  log: DiagnosticLogLine[];
  /** The soft limit on open files of the node's process. */
  fileLimit: number | null;
  /** The free and total space of the file system that holds the node's data, in bytes. */
  disk: { freeBytes: number; totalBytes: number } | null;
  /**
   * Whether the node's data files are where its next start will look for them, or null if that cannot be
   * checked.
   */
  hasDataFiles: boolean | null;
  /**
   * Whether the other nodes would accept this node's `masteruser` and `masterauth`, or null if those could
   * not be read.
   */
  isMasterAuthValid: boolean | null;
  /**
   * Users whose passwords or rules have changed in the topology but have not been applied to this node yet.
   */
  pendingUsers: string[];
  /**
   * The host name of this replica's master if it does not resolve from this host. Null if it resolves or is
   * an IP address.
   */
  unresolvedMasterHost: string | null;
}

export interface NodeActivityRates {
  seconds: number;
  /**
   * New connections per second, excluding those of the exporter and the supervisor where they can be
   * identified.
   */
  connections: number;
  evicted: number;
  /** Writes per second that were rejected because the node is a replica. */
  readOnlyErrors: number;
  /** Growth of the replication offset, in bytes per second. */
  writtenBytes: number;
}

export interface SlowCommand {
  /** When the command ran (wall clock ms). */
  time: number;
  ms: number;
  /** The command name only. Arguments are omitted because they contain user data. */
  command: string;
  /** The fixed parts of the client's name and its address, such as `worker-* at 10.0.0.5:50412`. */
  client?: string;
}

export interface AclUserDiagnostics {
  name: string;
  /** True if the user can authenticate without a password. */
  isPasswordless: boolean;
  /**
   * A fingerprint of the user's passwords and rules, which allows comparing nodes without revealing either.
   */
  fingerprint: string;
  /** True if the user is in the topology and the node rejects its configured password. */
  isRejected: boolean;
  /** For a user in the topology, the passwords and permissions that it has beyond the configured ones. */
  excess?: string[];
  /** For a user that is not in the topology, whether it may run administrative commands. */
  isAdmin?: boolean;
}

export interface AclDenial {
  reason: string;
  /** The denied command, key or channel, or `AUTH` for a failed login. */
  object: string;
  user: string;
  count: number;
  /** When the denial last occurred (wall clock ms). */
  time: number;
  client: string | null;
}

export interface DiagnosticLogLine {
  /** When the line was logged (wall clock ms), or null if unknown. */
  time: number | null;
  message: string;
}

export interface SentinelDiagnostics {
  node: NodeId;
  quorum: number | null;
  failoverTimeoutMs: number | null;
  parallelSyncs: number | null;
  /** The Sentinel's `announce-ip` and `announce-port`, empty and 0 if unset. Null before Redis 6.2. */
  announced: { host: string; port: number } | null;
  log: DiagnosticLogLine[];
}

/** A summary of the backup store's contents, or the error if the store could not be read. */
export type BackupDiagnostics =
  | {
      newest: BackupDiagnosticsEntry | null;
      newestVerified: BackupDiagnosticsEntry | null;
      /** Backups whose timestamp is in the future. They never count as the newest backup. */
      futureDated: { id: string; time: number }[];
      expectedIntervalMs: number | null;
    }
  | { error: string };

export interface BackupDiagnosticsEntry {
  /** When the backup was created (wall clock ms). */
  time: number;
  bytes: number;
  isVerified: boolean;
}
