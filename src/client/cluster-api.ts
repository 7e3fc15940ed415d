import type { Address } from "../cluster/snapshot.ts";
import type { StatusJson } from "../cluster/status/status-json.ts";
import type { ClientOptions } from "./connector/sentinel-connector.ts";
import type { NodeId } from "../config/topology.ts";

/** The master's node name and address, as reported by the Sentinels. */
export interface Master extends Address {
  node: NodeId;
}

/** A read-only handle to a cluster. */
export interface Cluster {
  /** The cluster's name. Sentinel clients use it as the master name. */
  readonly name: string;
  readonly sentinels: readonly Address[];
  /** The names of all Redis nodes and Sentinels. */
  readonly nodes: readonly NodeId[];
  /**
   * Returns options for an ioredis client that finds the master through the Sentinels, including the
   * application's credentials: `new Redis(cluster.clientOptions())`.
   */
  clientOptions(): ClientOptions;
  /**
   * Returns the master that a majority of the Sentinels reports.
   * @throws {VedetteError} if there is no such master
   */
  master(): Promise<Master>;
  /** Returns the status that `vedette status --json` prints. Nodes that are down do not cause an error. */
  status(): Promise<StatusJson>;
  /**
   * Waits until the cluster could survive the loss of its master: all nodes are up and in sync, and all
   * Sentinels agree.
   * @throws {VedetteError} listing the unmet conditions, after `timeoutMs` (default 60 s)
   */
  settled(timeoutMs?: number): Promise<StatusJson>;
  /**
   * Waits until a majority of the Sentinels reports a master other than `from` and that master accepts
   * writes.
   * @throws {VedetteError} after `timeoutMs` (default 60 s)
   */
  failedOver(from: NodeId, timeoutMs?: number): Promise<Master>;
}

/**
 * A cluster started by `startCluster`. Declare it with `await using`, or call `stop` in a `finally` block.
 */
export interface RunningCluster extends Cluster, AsyncDisposable {
  /** The directory that holds the cluster's configuration file, state and data. */
  readonly dir: string;
  /**
   * Kills a node with SIGKILL and resolves when its process has exited. The node is not restarted unless the
   * supervisor is enabled.
   */
  killNode(node: NodeId): Promise<void>;
  /** Stops a node cleanly. It stays down until `startNode` is called. */
  stopNode(node: NodeId): Promise<void>;
  /** Starts a node as `vedette start` does, so it never comes back as a second master. */
  startNode(node: NodeId): Promise<void>;
  /** Stops all processes and deletes `dir`. Calling it again has no effect. */
  stop(): Promise<void>;
}
