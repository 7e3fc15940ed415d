import type { NodeId } from "../../topology/model.ts";
import type { InstalledServer } from "../build.ts";

/**
 * The evidence that `doctor` looks at beyond a snapshot: settings in force, logs, the host, backups. As a snapshot it is taken once and
 * judged afterwards, and what could not be seen is null. It holds no secrets: `CONFIG GET` gives them away, so they are
 * replaced when they are read.
 */
export interface ClusterDiagnostics {
  /** Wall clock ms. */
  examinedAt: number;
  host: HostDiagnostics;
  /** The data nodes that answered. */
  nodes: NodeDiagnostics[];
  /** The Sentinels that answered. */
  sentinels: SentinelDiagnostics[];
  access: AccessDiagnostics;
  /** Addresses that Sentinels tell to clients and that nothing here can connect to. */
  deadAddresses: { host: string; port: number; node: NodeId; reason: string }[];
  /** Whether a client of the proxy comes to a master; null when none runs. */
  proxyLeads: boolean | null;
  backups: BackupDiagnostics;
  /** The systemd unit that starts the cluster at boot, and its programs that are not there; null without one. */
  service: {
    file: string;
    unit: string;
    user: boolean;
    missing: string[];
    /** Running nodes and Sentinels that are not in the unit's cgroup, or whose cgroup cannot be read. */
    nodesOutside: NodeId[];
    /** The supervisor's pid if the same applies to it. */
    supervisorPidOutside: number | null;
  } | null;
  /** The server with which nodes would start now; null where that cannot be had. */
  installed: InstalledServer | null;
  /** With the local runtime: the server binary, with symbolic links resolved. Otherwise, or when it is not found, null. */
  serverPath: string | null;
}

/** The access that the running processes allow, regardless of the topology file. */
export interface AccessDiagnostics {
  /** The data nodes and Sentinels that answered. */
  nodes: NodeAccess[];
  /** False if no proxy runs. */
  proxyAcceptsPlaintext: boolean;
}

export interface NodeAccess {
  node: NodeId;
  enabledUsers: { name: string; needsPassword: boolean }[];
  acceptsPlaintext: boolean;
}

/** The machine on which `doctor` runs; with containers on Linux it is theirs, too. */
export interface HostDiagnostics {
  /** `MemTotal` and `MemAvailable`: bytes. */
  memoryBytes: number | null;
  availableBytes: number | null;
  /** `vm.overcommit_memory`. */
  overcommit: number | null;
  /** The mode of transparent huge pages that is chosen: `always`, `madvise` or `never`. */
  hugePages: string | null;
  /** `net.core.somaxconn`. */
  somaxconn: number | null;
}

export interface NodeDiagnostics {
  node: NodeId;
  /** `CONFIG GET *`; a secret is "(set)" where there is one and "" where there is none. */
  settings: Record<string, string>;
  /** The fields of `INFO everything` as numbers, those that are. */
  figures: Record<string, number>;
  /** Per second, between two looks. Null when it restarted or stopped answering in between. */
  rates: NodeActivityRates | null;
  /** The slow log, newest first. */
  slow: SlowCommand[];
  bigKeys: { sampled: number; found: BigKey[] } | null;
  /** Its users and their rights; null where it does not tell. */
  users: AclUserDiagnostics[] | null;
  /** The refusals by ACL or password, newest first. */
  refusals: AclDenial[];
  /** Clients that write to it though it is a replica. */
  astray: string[];
  /** Of a master: what waits in the connection of each replica that it has; the port is not the one at which it listens. Bytes. */
  replicaBuffers: { host: string; bytes: number }[];
  /** By how much its clock is ahead of the one of this machine: ms, at least so much; negative when behind. */
  clockAheadMs: number | null;
  /** The last lines of its log, oldest first. */
  log: DiagnosticLogLine[];
  /** How many files its process may have open (the soft limit). */
  fileLimit: number | null;
  /** Of the file system that holds its data: bytes. */
  disk: { freeBytes: number; totalBytes: number } | null;
  /** Whether what it has written is where its next start looks for it; null where that cannot be seen. */
  files: boolean | null;
  /** Whether it would go to a master with a login that nodes let in; null where it does not tell. */
  masterLogin: boolean | null;
  /** Users whose passwords or rules have changed in the topology, and not yet here. */
  pendingUsers: string[];
  /** The host name of the master that it follows, when it does not resolve here; null when it does, or is an address. */
  unknownMaster: string | null;
  /** The health check of its container, as the engine runs it; null where there is none. */
  healthCheck: readonly string[] | null;
}

export interface NodeActivityRates {
  seconds: number;
  /** Connections that were opened, without those of the exporter and the steward as far as they can be told. */
  connections: number;
  evicted: number;
  /** Writes that were refused because the node is a replica. */
  readOnlyErrors: number;
  /** How fast the replication offset grows: bytes. */
  written: number;
}

export interface SlowCommand {
  /** Wall clock ms. */
  time: number;
  ms: number;
  /** Its name alone: arguments are users' data. */
  command: string;
}

export interface BigKey {
  database: number;
  key: string;
  bytes: number;
}

export interface AclUserDiagnostics {
  name: string;
  /** It comes in without a password. */
  open: boolean;
  /** The same where passwords and rules are, and tells neither. */
  mark: string;
  /** It is one of the topology's, and does not get in with the password that this has for it. */
  refused: boolean;
  /** For a user of the topology: the passwords and permissions that it has beyond those in the topology. */
  excess?: string[];
  /** For any other user: whether it may run administrative commands. */
  isAdmin?: boolean;
}

export interface AclDenial {
  reason: string;
  /** The command, key or channel that was asked for; `AUTH` of a login. */
  what: string;
  user: string;
  count: number;
  /** Wall clock ms of the last time. */
  time: number;
  client: string | null;
}

export interface DiagnosticLogLine {
  /** Wall clock ms. */
  time: number | null;
  message: string;
}

export interface SentinelDiagnostics {
  node: NodeId;
  quorum: number | null;
  failoverTimeoutMs: number | null;
  parallelSyncs: number | null;
  /** Where it tells others to find it: "" and 0 when they are to find out; null before Redis 6.2. */
  announced: { host: string; port: number } | null;
  log: DiagnosticLogLine[];
}

/** `failed`: why the place of the backups could not be asked. */
export type BackupDiagnostics =
  | {
      newest: BackupStatus | null;
      newestGood: BackupStatus | null;
      /** Those that say they were made later than now; they are not the newest. */
      ahead: { id: string; time: number }[];
      expectedEveryMs: number | null;
    }
  | { failed: string };

export interface BackupStatus {
  /** Wall clock ms. */
  time: number;
  bytes: number;
  good: boolean;
}
