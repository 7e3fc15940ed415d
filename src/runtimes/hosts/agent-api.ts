import type { Readable } from "node:stream";
import type { AuxServiceHost } from "../interface/aux-service-host.ts";
import type { HostInspector } from "../interface/host-inspector.ts";
import type { NodeDataFileManager } from "../interface/node-data.ts";
import type {
  EffectiveConfigReader,
  NodeConfigManager,
  NodeControl,
  NodeObserver,
  NodeProcessMonitor,
  NodeRecordReader,
  NodeResourceConflictFinder,
  RestartHolds,
} from "../interface/node-host.ts";
import type { RedisBinaryProvider, SupervisorControl } from "../runtime.ts";
import type { NodeId } from "../../config/topology.ts";
import type { AgentLocks } from "./agent-locks.ts";
import type { HostBackupFiles } from "../interface/backup-hosts.ts";

/** A log file on a host. `identity` stays the same when the file is rotated. */
export interface RemoteLogFile {
  path: string;
  identity: string;
  bytes: number;
  modifiedAtMs: number;
}

/** Identifies a write to a file that all hosts share. */
export interface SharedFileStamp {
  /** Relative to the state directory. */
  path: string;
  /** Orders the writes to one path. It is the time (Unix ms), or higher if an earlier write had a later time. */
  version: number;
  /** The name of the host, which orders writes with the same version. */
  writer: string;
}

/** The latest known write to a shared file. `content` is null if the file was deleted. */
export interface SharedFileEntry extends SharedFileStamp {
  content: string | null;
}

/** A position in a host's history file. The inode changes when the file is rotated. */
export interface HistoryCursor {
  inode: number;
  bytes: number;
}

export interface PublishOptions {
  /** If true, the call fails unless a majority of the hosts has synced the files to disk. */
  synced: boolean;
  /** Directories whose other shared files are deleted. */
  replacedDirs?: readonly string[];
}

/** The methods of `StateReplica` that other processes call. */
export interface ReplicaApi {
  publish(files: Record<string, string | null>, options: PublishOptions): Promise<void>;
  refresh(): Promise<void>;
  synchronize(hostNames: readonly string[]): Promise<void>;
  receive(entries: readonly SharedFileEntry[], synced: boolean): Promise<void>;
  getSummary(): Promise<{ stamps: SharedFileStamp[]; history: HistoryCursor }>;
  getEntries(paths: readonly string[]): Promise<SharedFileEntry[]>;
  readHistory(after: HistoryCursor | null): Promise<{ lines: string[]; cursor: HistoryCursor }>;
}

/**
 * The methods that a host's agent offers to the commands and supervisors on all hosts. They act on that host only.
 * Every method is asynchronous, and its arguments and result are JSON or a stream.
 */
export interface AgentApi {
  nodes: Pick<NodeObserver, "inspect">;
  control: NodeControl;
  holds: RestartHolds;
  processMonitor: Omit<NodeProcessMonitor, "getExitReason">;
  conflicts: NodeResourceConflictFinder;
  nodeRecords: { read: NodeRecordReader["read"]; readDataIds: NonNullable<NodeRecordReader["readDataIds"]> };
  config: NodeConfigManager;
  effectiveConfig: Omit<EffectiveConfigReader, "getAccess">;
  data: Omit<NodeDataFileManager, "fetch">;
  auxServices: Required<Omit<AuxServiceHost, "getRenewalAction">>;
  supervisor: Omit<SupervisorControl, "startPauseTimer" | "restartOutdated">;
  binaries: Pick<RedisBinaryProvider, "getSource"> & {
    /** Returns the output of `redis-server --version` from the directory `binaries`, or from PATH if it is null. */
    getVersion(binaries: string | null): Promise<string>;
  };
  stateDirectory: { bind(): Promise<void> };
  logs: {
    /** Returns the log files of a process, oldest first. */
    list(id: NodeId): Promise<RemoteLogFile[]>;
    /** Streams one of those files from byte `start`. */
    read(id: NodeId, identity: string, start: number): Promise<Readable>;
  };
  host: Omit<HostInspector, "collectSupportFiles">;
  support: Pick<HostInspector, "collectSupportFiles">;
  uploads: {
    /** Stores a stream in a temporary file, and returns the file's path on the host. */
    create(content: Readable): Promise<string>;
    deleteAll(): Promise<void>;
  };
  backups: HostBackupFiles;
  blobs: {
    exists(name: string): Promise<boolean>;
    read(name: string): Promise<Readable>;
    delete(name: string): Promise<void>;
  };
  locks: Pick<AgentLocks, "acquire" | "setWaiting" | "isRepairRunning" | "release">;
  replica: ReplicaApi;
}
