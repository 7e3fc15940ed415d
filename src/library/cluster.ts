import type { Address } from "../cluster/snapshot.ts";
import type { StatusJson } from "../cluster/status-json.ts";
import type { ClientOptions } from "../redis/connector/sentinel-connector.ts";
import type { NodeId } from "../topology/model.ts";

/** A master as the Sentinels name it. */
export interface Master extends Address {
  node: NodeId;
}

/** A cluster as seen from outside: reads only. */
export interface Cluster {
  /** The cluster's name, which is the master's name for Sentinel clients. */
  readonly name: string;
  readonly sentinels: readonly Address[];
  /** Names of all Redis nodes and Sentinels. */
  readonly nodes: readonly NodeId[];
  /** Options for an ioredis client that follows the master, secrets of the application included: `new Redis(cluster.clientOptions())`. */
  clientOptions(): ClientOptions;
  /** The master that a majority of the Sentinels names. Throws VedetteError when there is none. */
  master(): Promise<Master>;
  /** The status as `vedette status --json` prints it. Never throws for what is down. */
  status(): Promise<StatusJson>;
  /**
   * Waits until the cluster would survive the loss of its master: all nodes up and in sync, all Sentinels agreed.
   * Throws VedetteError with what is missing after `deadlineMs` (60 s).
   */
  settled(timeoutMs?: number): Promise<StatusJson>;
  /**
   * Waits until a majority of the Sentinels names another node than `from`, and that node takes writes.
   * Throws VedetteError after `deadlineMs` (60 s).
   */
  failedOver(from: NodeId, timeoutMs?: number): Promise<Master>;
}

/** A cluster that `startCluster` started. Use `await using`, or call `stop` in a `finally`. */
export interface RunningCluster extends Cluster, AsyncDisposable {
  /** Its topology file, state and data. */
  readonly dir: string;
  /** SIGKILL; resolves when the process is gone. Without a steward nobody brings it back. */
  killNode(node: NodeId): Promise<void>;
  /** Stops it cleanly; it stays down until `startNode`. */
  stopNode(node: NodeId): Promise<void>;
  /** Starts it as `vedette start` does: a node never comes back as a second master. */
  startNode(node: NodeId): Promise<void>;
  /** Ends every process and deletes `dir`. May be called again. */
  stop(): Promise<void>;
}
