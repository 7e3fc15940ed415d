import type { NodeProcess, Progress } from "../cluster/snapshot.ts";
import type { ConfChange } from "../render/merge-conf.ts";
import type { NodeId } from "../topology/model.ts";
import type { NodeRecords } from "./records.ts";
import { VedetteError } from "../errors.ts";

/**
 * How to end a process: politely within a deadline, then by force; or by force at once. `briefly`: politely, and it starts again at once, so
 * that what is around it may stay.
 */
export type StopMode = "graceful" | "briefly" | "kill";

/** Faults that a drill or `test-failover` may cause to a process. */
export type ProcessFault = "kill" | "stop" | "hang" | "continue" | NetworkFault;

/** Only where nodes have a network of their own. */
export type NetworkFault = "disconnect" | "reconnect";

export interface StopResult {
  node: NodeId;
  /** `already` when nothing ran. `killed` when the deadline passed and force was used. */
  outcome: "already" | "graceful" | "killed";
  durationMs: number;
}

export interface StartResult {
  /** Null when it has ended again by now: why is for whoever observes the cluster. */
  pid: number | null;
  /** It ran before. */
  already: boolean;
}

/** The resources that a node's process takes of its machine at this moment. */
export interface ProcessUsage {
  /** It computes, or would if there were a processor: neither stopped (SIGSTOP) nor waiting for a disk. */
  isRunnable: boolean;
  /** Resident. */
  memoryBytes: number;
}

/** Which master a configuration that is made for the first time starts from. */
export interface InitialMaster {
  master: { host: string; port: number };
  /** The config epoch that new Sentinels start from: the highest that any record knows. */
  epoch: number;
  /** No node holds any data: a runtime may have the master start without waiting until all others are up and say so. */
  newborn?: boolean;
}

/**
 * The work that one machine does for the nodes that run there. Arguments and results are JSON, so that it may be another machine than the one on
 * which somebody types. test/kit/host-contract.ts has what any has to do, and is run over processes and containers behind JSON.
 * Nodes go by their names. A `pid` in an answer is for people, and to tell one process of a node from the next: it may be none of this machine.
 *
 * No method decides who is master. Start always goes through safe start: a node that is started becomes a replica of the master that the
 * Sentinels name, or that master itself, or waits.
 */
export interface NodeHost {
  /** Looks at every process of the topology. Never throws for a dead one. */
  inspect(): Promise<NodeProcess[]>;
  /**
   * How far a node's process is with its data, for one that is too busy to answer. Null when it does nothing of the kind,
   * or nobody can tell.
   */
  getProgress(node: NodeId): Promise<Progress | null>;
  /** Null without a process, and where nobody can tell. Cheap: it is asked for at each look. */
  getUsage(node: NodeId): Promise<ProcessUsage | null>;
  /**
   * Whether a node that is told to end leaves all its data on disk, as far as that can be told without asking it: for one
   * that answers nobody.
   */
  persistsOnShutdown(node: NodeId): Promise<boolean>;
  /** The nodes' and Sentinels' own notes of their roles. */
  readRecords(): Promise<NodeRecords>;
  /** The names of the data sets that Redis nodes hold, as in their records; asked for often. */
  readDataIds(): Promise<Record<NodeId, string | null>>;
  /** Changes of the topology since the node's own configuration was last brought up to date. */
  getPendingChanges(node: NodeId): Promise<ConfChange[]>;
  /**
   * Makes the node's own configuration, or carries over what the topology changed; never overwrites what Redis
   * and Sentinel have rewritten. `first` is needed only for a node that has none yet.
   */
  prepare(node: NodeId, initialMaster: InitialMaster | null): Promise<void>;
  /** Records that the running server has applied and persisted `changes` (default: all pending changes). */
  markConfigApplied(node: NodeId, changes?: readonly ConfChange[]): Promise<void>;
  /**
   * Drops what a node remembers of its last start, when a person has overruled it (`--force-master`). With `first` also what a stopped one
   * remembers of roles, epochs and Sentinels, so that it starts as that says: for who has given the cluster other data.
   */
  resetRole(node: NodeId, initialMaster: InitialMaster | null): Promise<void>;
  /** The process that answers at a node's address in its place, as `command (pid N) of cluster NAME in DIRECTORY`. */
  describePortOwner(node: NodeId): Promise<string>;
  /** Obstacles to starting these nodes (ports that somebody else has), as sentences. */
  findStartBlockers(nodes: readonly NodeId[]): Promise<string[]>;
  /**
   * Starts one node and returns its pid as soon as the process exists. Does nothing if it runs already. Without a
   * `prepare` before, it comes back where its data is, whatever the topology says by now.
   * `force` starts a Redis node as master whatever the Sentinels say (the one override of safe start).
   */
  start(node: NodeId, options?: { force?: boolean }): Promise<StartResult>;
  /** Ends one node's process, escalating after `deadlineMs`. */
  stop(node: NodeId, mode: StopMode, timeoutMs: number): Promise<StopResult>;
  /** Living processes of nodes that the topology no longer names; `stop` takes them. */
  listOrphanedNodes(): Promise<NodeId[]>;
  /** Causes a fault to a node's process, or ends it; refuses when no process of ours is there, or it has no network. */
  injectFault(node: NodeId, fault: ProcessFault): Promise<void>;
  /**
   * Keeps `node` from starting as master until `untilMs` (wall clock) or release: taken before a failover is
   * asked for, so that the old master cannot come back in between.
   */
  hold(node: NodeId, untilMs: number, reason: string): Promise<void>;
  releaseHold(node: NodeId): Promise<void>;
  /** Returns whether a hold on `node` is in effect. Rejects if the hold cannot be read. */
  isHeld(node: NodeId): Promise<boolean>;
  /**
   * With what this node could be run again as it runs now, whatever is installed since: the directory of its programs, or its image.
   * Null where nobody can tell.
   */
  getBinarySource(node: NodeId): Promise<string | null>;
}

/** A node that did not end when it was told to: killing it would lose what it holds. `more` is said behind that. */
export function createUnsavedDataError(id: NodeId, timeoutMs: number, more = ""): VedetteError {
  return new VedetteError(
    `stopping ${id}: it did not end within ${timeoutMs} ms, and killing it would lose what it has not saved${more}`,
    { next: `fix what keeps it from saving, or accept the loss with \`vedette stop ${id} --force\`` },
  );
}
