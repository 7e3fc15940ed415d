import type { NodeProcess, Progress } from "../../cluster/snapshot.ts";
import type { StandbyMarker } from "../../cluster/standby/standby-status.ts";
import type { ConfChange } from "../../render/redis/conf-merge.ts";
import type { NodeId } from "../../config/topology.ts";
import type { ClusterOnDiskState } from "./node-records.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { EffectiveAccess } from "../shared/node-config/access-settings.ts";
import type { PortOwner } from "../../cluster/advice/node-causes.ts";

// The parts of a runtime that act on nodes. Most arguments and results are JSON, so the nodes' host may be
// remote. test/support/hosts/host-contract.ts defines the required behavior and runs it against processes and
// containers through a JSON boundary.
//
// Nodes are identified by name. A returned `pid` is only for display and for detecting restarts, and may not
// be a local PID.

/**
 * How to stop a process. `graceful` requests a shutdown and kills the process after a timeout. `kill` kills
 * it immediately. `saving` is `graceful` for a node without an AOF that has confirmed that it saves on SIGTERM. The
 * runtime records its exit as evidence for safe start (assets/lib/file-evidence.sh).
 */
export type StopMode = "graceful" | "saving" | "kill";

/** The faults that a drill can inject into a process. */
export type ProcessFault = "kill" | "stop" | "hang" | "continue" | NetworkFault;

/** Faults that are available only if the nodes have their own network. */
export type NetworkFault = "disconnect" | "reconnect";

export interface StopResult {
  node: NodeId;
  /** `already-stopped` if the process was not running. `killed` if it was killed after the timeout. */
  outcome: "already-stopped" | "graceful" | "killed";
  durationMs: number;
}

export interface StartResult {
  /** Null if the process has already exited. Observe the cluster to find the reason. */
  pid: number | null;
  /** True if the node was already running. */
  alreadyRunning: boolean;
}

/** The current resource usage of a node's process. */
export interface ProcessUsage {
  /**
   * True if the process is running or waiting for a CPU. False if it is stopped (SIGSTOP) or blocked, for
   * example on disk I/O.
   */
  isRunnable: boolean;
  /** True if a signal or a debugger has stopped the process. */
  isSuspended: boolean;
  /** The CPU time of its main thread since the start, in ms. It stays 0 if the kernel does not report it. */
  cpuMs: number;
  /** The resident set size. */
  memoryBytes: number;
}

/** The master that a newly created configuration starts with. */
export interface InitialMaster {
  master: { host: string; port: number };
  /** The config epoch that new Sentinels start with, which is the highest one in any record. */
  epoch: number;
  /**
   * True if no node holds data. A runtime may then start the master without waiting for all other nodes to
   * confirm that.
   */
  bootstrap?: boolean;
}

/** Observes the processes of the nodes. */
export interface NodeObserver {
  /** Returns the status of every process in the topology. A dead process is not an error. */
  inspect(): Promise<NodeProcess[]>;
  /** Like `inspect`, but asks no other host and reports their processes as unknown. Only plain hosts have it. */
  inspectLocal?(): Promise<NodeProcess[]>;
  /** Like `inspect`, but may miss a recent exit of any node except `id`. Only Kubernetes has it, where each check is a connection. */
  inspectForExit?(id: NodeId): Promise<NodeProcess[]>;
  /**
   * Calls `onChange` whenever a node's process may have changed, until `signal` aborts or the platform ends
   * the subscription. Null if the platform has no such events.
   */
  readonly watch: ((signal: AbortSignal, onChange: () => void) => Promise<void>) | null;
}

/** Returns the status of the nodes' processes without waiting for another host's agent. */
export function inspectLocalNodes(nodes: NodeObserver): Promise<NodeProcess[]> {
  return nodes.inspectLocal?.() ?? nodes.inspect();
}

/**
 * Starts and stops nodes. No method chooses the master. Every start uses safe start: the node becomes a
 * replica of the master that the Sentinels report, becomes master if they report the node itself, or waits.
 */
export interface NodeControl {
  /**
   * Starts a node and returns its PID as soon as the process exists. Does nothing if it is already running.
   * Without a preceding `NodeConfigManager.prepare`, the node starts with its existing data location even if the
   * topology has changed.
   * `force` starts a Redis node as master regardless of the Sentinels. It is the only way to bypass safe
   * start.
   */
  start(node: NodeId, options?: { force?: boolean }): Promise<StartResult>;
  /** Stops a node's process, and escalates after `timeoutMs`. */
  stop(node: NodeId, mode: StopMode, timeoutMs: number): Promise<StopResult>;
  /**
   * Returns the nodes that are still running but are no longer in the topology. `NodeControl.stop` accepts their
   * IDs.
   */
  listOrphanedNodes(): Promise<NodeId[]>;
  /**
   * Injects a fault into a node's process, or removes it. Rejects if there is no managed process, or for a
   * network fault if the node has no network of its own. After `kill` or `stop`, the node stays down until the
   * caller or the supervisor starts it, unless `autoRestarts` is `always`.
   */
  injectFault(node: NodeId, fault: ProcessFault): Promise<void>;
  /**
   * Records whether a drill has changed a node's passwords in memory, so that the runtime restarts the node if the
   * drill is killed. Absent if the runtime cannot detect that.
   */
  readonly markPartitioned?: (node: NodeId, isActive: boolean) => Promise<void>;
}

/** Keeps a former master from starting as master during a failover. */
export interface RestartHolds {
  /**
   * Prevents `node` from starting as master until `untilMs` (Unix ms) or until the hold is released. Set the
   * hold before requesting a failover, so that the old master cannot return during it.
   */
  set(node: NodeId, untilMs: number, reason: string): Promise<void>;
  release(node: NodeId): Promise<void>;
  /** Returns whether a hold on `node` is in effect. Rejects if the hold cannot be read. */
  isHeld(node: NodeId): Promise<boolean>;
  /** Makes the node's scripts set the fence where they would lift it, also after a restart, or ends that. It does not expire. */
  keepFence(node: NodeId, isKept: boolean): Promise<void>;
}

/** Reads what the operating system knows about the nodes' processes. */
export interface NodeProcessMonitor {
  /**
   * Returns the load or save progress of a node that is too busy to reply. Returns null if it is doing
   * neither or the progress is unavailable.
   */
  getProgress(node: NodeId): Promise<Progress | null>;
  /**
   * Returns the resource usage of a node's process, or null if there is no process or the usage is
   * unavailable. Must be cheap, because every observation calls it.
   */
  getUsage(node: NodeId): Promise<ProcessUsage | null>;
  /** Describes how the node's last process exited, or returns null if that is unknown. */
  getExitReason(node: NodeId, pid: number | null): string | null;
}

/** Reads what the nodes have recorded on disk. Works for stopped nodes too. */
export interface NodeRecordReader {
  /** Reads the roles that data nodes and Sentinels have recorded on disk. */
  read(): Promise<ClusterOnDiskState>;
  /**
   * Returns the ID of the data set that each Redis node holds, as in its record. Null if the runtime cannot
   * read the IDs cheaply enough for every observation.
   */
  readonly readDataIds: (() => Promise<Record<NodeId, string | null>>) | null;
}

/** Writes the working copies of the nodes' configuration files. */
export interface NodeConfigManager {
  /** Returns the topology changes that have not been applied to the node's configuration yet. */
  getPendingChanges(node: NodeId): Promise<ConfChange[]>;
  /**
   * Creates the node's configuration, or applies the topology's changes to it. Never overwrites what Redis or
   * Sentinel has rewritten. The initial master is required only if the node has no configuration yet.
   */
  prepare(node: NodeId, initialMaster: InitialMaster | null): Promise<void>;
  /** Gives a node's start script the current passwords, without changing the node's configuration. */
  updateStartCredentials(node: NodeId): Promise<void>;
  /** Records that the running server has applied and persisted `changes` (default: all pending changes). */
  markApplied(node: NodeId, changes?: readonly ConfChange[]): Promise<void>;
  /**
   * Discards a node's record of its last start after an operator override (`--force-master`). Given an
   * initial master, it also resets a stopped node's role, epochs and known Sentinels so that the node starts
   * with that master. Callers that have replaced the cluster's data need this. A node whose data directory is
   * missing then starts without it.
   */
  resetRole(node: NodeId, initialMaster: InitialMaster | null): Promise<void>;
  /** Writes the marker that makes a node's next starts those of a standby, or ordinary ones again. */
  markStandby(node: NodeId, marker: StandbyMarker): Promise<void>;
}

/** Reads the settings that nodes actually use, which differ from the topology after it was edited. */
export interface EffectiveConfigReader {
  /**
   * Returns the addresses and access settings that the running nodes actually use, even if the topology has
   * changed. Returns null if no node is running.
   */
  getAccess(): Promise<EffectiveAccess | null>;
  /**
   * Returns true if the node's next start loads only its AOF. The topology cannot answer this, because it may
   * have been edited.
   */
  startsFromAof(node: NodeId): Promise<boolean>;
  /**
   * Returns true if the node would persist all its data on shutdown. Does not query the node, so it also
   * works for an unresponsive one.
   */
  persistsOnShutdown(node: NodeId): Promise<boolean>;
}

/** Finds other users of the ports, directories and names that the nodes need. */
export interface NodeResourceConflictFinder {
  /** Identifies the foreign process that listens on a node's address. */
  findPortOwner(node: NodeId): Promise<PortOwner>;
  /**
   * Returns one sentence for each problem that prevents these nodes from starting, such as a port that is in
   * use.
   */
  findStartBlockers(nodes: readonly NodeId[]): Promise<string[]>;
}

/** Locates the logs of the nodes, the auxiliary services and the supervisor. */
export interface NodeLogs {
  /**
   * Returns the log files of a node, oldest first.
   * @param tailBytes allows the runtime to omit everything before this many final bytes, to save a transfer
   */
  listFiles(node: NodeId, tailBytes?: number): Promise<string[]>;
}

/**
 * Creates the error for a node that did not shut down in time and would lose unsaved data if killed. `more`
 * is appended to the message.
 */
export function createUnsavedDataError(id: NodeId, timeoutMs: number, more = ""): VedetteError {
  return new VedetteError(
    `stopping ${id}: the process did not exit within ${timeoutMs} ms, and killing it would lose unsaved data${more}`,
    {
      code: "TIMEOUT",
      next: advise`fix the problem that prevents the save, or accept the data loss and run ${vedette`stop ${id} --force`}`,
    },
  );
}
