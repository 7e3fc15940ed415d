import type { MaintenanceStatus } from "./upkeep-seen.ts";
import type { NodeId } from "../topology/model.ts";
import type { SentinelPeriods } from "../topology/failover-profiles.ts";
import type { AuxServiceKind } from "../topology/companions.ts";

/** The state of the cluster now. A snapshot is taken once by `observe` and judged afterwards; a dead node is a value in it, never an exception. */

export interface Address {
  host: string;
  port: number;
}

/**
 * `up` answers commands; `waiting` its start is held back by safe start (the process is there, Redis is not); `loading` reads its data
 * set; `unreachable` the process lives but does not answer us (hung, refused, or it rejects our password: see `reason`); `down` no process.
 */
export type NodeState = "up" | "waiting" | "loading" | "unreachable" | "down";

/** The runtime's view of a process, without asking Redis. */
export interface NodeProcess {
  node: NodeId;
  state: "running" | "waiting" | "stopped";
  pid: number | null;
  /** Wall clock ms of the start, if known. */
  startedAt: number | null;
  /** Why it waits, how it ended, or that the steward gave it up. */
  reason: string | null;
  /** True when the user asked for it to be up (`up`, `start`) and nobody has asked otherwise since. */
  wanted: boolean;
  /** It is down, and `failing`. */
  gaveUp: boolean;
  /** Null or absent for one that does not end again and again. */
  failing?: CrashLoop | null;
  /**
   * The `process_id` that the node's own server answers with; null when it has none, so that whoever answers is somebody
   * else. Absent where the runtime cannot tell.
   */
  serves?: number | null;
  /** The machine it is on; absent where all nodes are on one. */
  machine?: string;
}

/** Of what ends again and again, until it has been up for long enough. */
export interface CrashLoop {
  /** With its own last words, where there are any. */
  why: string;
  /** When the steward tries it again: wall clock ms; null while it runs. */
  nextTryAt: number | null;
}

/** The process of a companion: an exporter, Prometheus, Alertmanager, Grafana. */
export interface AuxServiceStatus extends NodeProcess {
  kind: AuxServiceKind;
  /** Where it is reached from this machine. */
  url: string;
  /** Why it cannot run here at all, with what to do; null when it can. */
  missing: string | null;
  /** Why it could not listen now, since somebody else has its port; null when it could, and while it runs. */
  blocked: string | null;
}

/** How far a node is with work that takes longer the more data there is. */
export interface Progress {
  /** Reads what it has on disk, copies its master's data, reads that copy, or saves. */
  work: "load" | "copy" | "load-copy" | "save";
  done: number;
  /** Null when nobody can know, as of a copy that its master sends without saving it first. */
  total: number | null;
  unit: "bytes" | "keys";
}

/**
 * The complaints of a node in trouble, from its own log: why it ended, has no link to its master, could not save, or not write its
 * append-only file. Nothing where it does not tell.
 */
export interface NodeLogErrors {
  end?: string;
  link?: string;
  save?: string;
  append?: string;
}

/** The facts that every server tells of itself, and its process. */
interface ServerStatus extends Address {
  node: NodeId;
  /** Set when it is not up: the waiting reason, or the error that we met. */
  reason: string | null;
  complaints: NodeLogErrors;
  /** `NOAUTH` or `WRONGPASS` when the node rejected our credentials. */
  authError: boolean;
  /** It lets in who gives no password, though the cluster has one. */
  open: boolean;
  /** The server that answers at its address in its place, of which nothing else is told here; null for none. */
  foreign: string | null;
  clients: number | null;
  /** `maxclients`; null when it is not told. */
  maxClients: number | null;
  /** Until when the certificate that it shows is valid: wall clock ms; null without TLS. */
  certificateUntil: number | null;
  runId: string | null;
  /** `Redis` or `Valkey`. Versions are only comparable within one product. */
  product: string | null;
  version: string | null;
  /** Of the program: differs also between two packages of one version. */
  build: string | null;
  uptimeSeconds: number | null;
  pid: number | null;
  gaveUp: boolean;
  /** As of its process. */
  failing?: CrashLoop | null;
  wanted: boolean;
}

export interface RedisStatus extends ServerStatus {
  state: NodeState;
  /** It says that it is in a script, and hears nobody until that ends. Absent: it does not. */
  isInScript?: boolean;
  role: "master" | "replica" | null;
  /** A replica's link to its master; null on a master. */
  link: "up" | "sync" | "down" | null;
  /** The address a replica follows. */
  follows: Address | null;
  /** `master_repl_offset` of a master, `slave_repl_offset` of a replica: bytes. */
  offset: number | null;
  replId: string | null;
  /** The name of the history before it, of zeroes when there is none; null or absent when unknown. */
  replId2?: string | null;
  /** Behind the master that a majority names: bytes by offset, seconds since it last heard from it. */
  lagBytes: number | null;
  lagSeconds: number | null;
  /** `replica-priority` in force. */
  priority: number | null;
  /** True while safe start keeps a master from taking writes. */
  fenced: boolean;
  /** Replicas that the master itself lists as online. A copy without a port, as redis-cli makes, is none. */
  connectedReplicas: number | null;
  /**
   * How many replicas a write needs (`min-replicas-to-write` in force), and how many have acknowledged in time as the
   * master counts them; null without such a rule.
   */
  minReplicas: { toWrite: number; good: number } | null;
  memoryBytes: number | null;
  /** 0 = no limit. */
  maxMemoryBytes: number | null;
  /** The memory taken by scripts that anybody has sent; null or absent when unknown. */
  scriptBytes?: number | null;
  /** `maxmemory-policy` in force. */
  evictionPolicy: string | null;
  /** The number of the last entry of its slow log: it counts them, and begins anew when the server does. */
  lastSlowId: number | null;
  opsPerSecond: number | null;
  evictedKeys: number | null;
  /** Key names in the table of CLIENT TRACKING; null or absent when unknown. */
  trackedKeys?: number | null;
  /** Keys per database, `db0` → n. */
  keys: Record<string, number> | null;
  /** Null while it does nothing of the kind. */
  progress: Progress | null;
  persistence: {
    aofEnabled: boolean;
    lastSaveOk: boolean;
    lastAofWriteOk: boolean;
    lastAofRewriteOk: boolean;
    /** How far its append-only files go, and how far they went when they were last written anew: bytes. */
    appended?: { bytes: number; rewritten: number } | null;
    /** Changes of keys since it saved last, and when that was: seconds since the epoch. */
    changed?: { changes: number; savedAt: number } | null;
  } | null;
}

export interface SentinelStatus extends ServerStatus {
  up: boolean;
  /** The master's address as this Sentinel tells it to clients. */
  master: Address | null;
  /** The node at that address, null when it is none of ours. */
  masterNode: NodeId | null;
  /** The node in its own table of masters: in a failover that it leads still the old one, though clients are told the new. */
  watches: NodeId | null;
  /** config-epoch of the master's entry. */
  epoch: number | null;
  /** `master`, `s_down`, `o_down`, `failover_in_progress`, … */
  flags: string[];
  /** `SENTINEL CKQUORUM`: null when it could not be asked. */
  quorumOk: boolean | null;
  quorumMessage: string | null;
  /** How many Sentinels must take the master for down before it begins a failover, in force; null or absent when unknown. */
  quorum?: number | null;
  /** How many replicas it has follow a new master at the same time, in force; null or absent when unknown. */
  parallelSyncs?: number | null;
  /** In TILT a Sentinel acts on nothing. */
  tilt: boolean;
  replicas: {
    host: string;
    port: number;
    flags: string[];
    linkUp: boolean;
    priority: number;
    /** `slave_repl_offset` of its last poll, bytes. */
    offset: number | null;
    runId: string | null;
  }[];
  /** How many other Sentinels it knows. */
  otherSentinels: number | null;
  /** Where it knows them, and whether they answer it; `silentMs` as of its master. */
  peers: (Address & { up: boolean; silentMs: number | null })[];
  /** Since the master last answered its PING: ms. It comes close to its ping period while all is well. */
  silentMs: number | null;
  /** Since the PING that the master has not answered yet: ms; 0 when there is none. */
  pendingMs: number | null;
  /** How long a node must be silent before it takes it for down: ms. */
  downAfterMs: number | null;
  /** Its own timers, ms; null when it cannot tell them (Redis 6.2, which always runs with the stock ones). */
  periods: SentinelPeriods | null;
}

export interface SupervisorStatus {
  running: boolean;
  pid: number | null;
  startedAt: number | null;
  /** Why Prometheus cannot ask it for its figures; null or absent when it can. */
  unserved?: string | null;
}

/** The kind of an operation that changes the cluster, as far as others need to know it. Its name is for people. */
export type OperationKind =
  | "change"
  /** Only ends nodes, wherever they listen. */
  | "stop"
  /** Has running nodes listen, and let in, as the topology says by now. */
  | "new-way"
  /** Has the master moved, and demotes the old one itself once its last write is accounted for. */
  | "move-master"
  /** Makes nodes fail to see what the cluster does: the steward reacts as to real failures. */
  | "practise"
  | "restore"
  | "rotate"
  /** The steward's own, which it may do beside an operation that only waits. */
  | "repair";

/** The operation that holds the cluster's lease. */
export interface OperationStatus {
  name: string;
  kind: OperationKind;
  pid: number;
  since: number;
  token: number;
  /** It changes nothing now, and leaves repairs to the steward. */
  waits: boolean;
}

/** Failover and the steward's own acting are held until a time, by a person. Times are wall clock ms. */
export interface PauseStatus {
  by: string;
  /** "" when none was given. */
  reason: string;
  since: number;
  until: number;
}

export interface Snapshot extends Omit<RuntimeStatus, "processes"> {
  cluster: string;
  /** Wall clock ms. */
  observedAt: number;
  /** Null unless a majority of all configured Sentinels names it. */
  master: (Address & { node: NodeId | null }) | null;
  /** The highest config epoch that any Sentinel reports. */
  epoch: number | null;
  /** Sentinels: how many must vote, how many answered us, and whether that is enough. */
  quorum: { ok: boolean; needed: number; reachable: number };
  nodes: RedisStatus[];
  sentinels: SentinelStatus[];
  /** On which machine each node is, as far as there are several and that is known. */
  machines?: ReadonlyMap<NodeId, string>;
}

/** Facts of the runtime, which `observe` gathers beside the wire. */
export interface RuntimeStatus extends MaintenanceStatus {
  processes: NodeProcess[];
  steward: SupervisorStatus;
  operation: OperationStatus | null;
  /** Null also when a pause has run out, whether or not everything it changed was put back. */
  pause: PauseStatus | null;
  companions: AuxServiceStatus[];
}
