import type { AuxServiceStatus } from "../cluster/snapshot.ts";
import type { AuxServiceKind } from "../topology/companions.ts";
import type { NodeId } from "../topology/model.ts";

/** A change of the topology that a running companion has yet to take over. */
export interface AuxServiceChange {
  id: NodeId;
  how: "reload" | "restart";
  /** Why it could not listen once it has ended: somebody else has the port that it is to have now. */
  blocked?: string;
}

/**
 * Where companions (exporters, Prometheus, Alertmanager, Grafana) run. None of them takes part in the cluster: whatever
 * fails here, the cluster goes on. They end through the runtime's own `stop`, like nodes.
 */
export interface AuxServiceHost {
  /** Looks at the process of every companion that the topology wants. */
  inspect(): Promise<AuxServiceStatus[]>;
  /** The changes for which running companions would have to reload, or be started again. */
  getPendingChanges(): Promise<AuxServiceChange[]>;
  /** Brings their files to what the topology says; those that run do not notice. */
  prepare(): Promise<void>;
  /** Starts one unless it runs; it must have been prepared. */
  start(id: NodeId): Promise<{ pid: number; already: boolean }>;
  /** Has a running one read its configuration again. */
  reload(id: NodeId): Promise<void>;
  /** The action that makes a running companion take other passwords and certificates. */
  getRenewalAction(kind: AuxServiceKind): AuxServiceChange["how"];
  /**
   * Has the proxy take nobody any more, and leave those that it has where they are for some seconds, whatever becomes of the Sentinels.
   * Another one may be started meanwhile. Does nothing where there is no room for two.
   */
  drainProxy(): Promise<void>;
  /**
   * Has the proxy keep its clients while no Sentinel runs. Where it can read another configuration it also leads new ones to the node that
   * says it is master; elsewhere it retires. Ends with `reload`, or `start`.
   */
  holdProxy(): Promise<void>;
  /**
   * Moves a part of what a stopped one keeps out of its sight, and returns where to; null when there is none of that name,
   * or the companion runs.
   */
  setAside(id: NodeId, part: string): Promise<string | null>;
}

/** For a place that runs none. */
export const NO_AUX_SERVICES: AuxServiceHost = {
  inspect: async () => [],
  getPendingChanges: async () => [],
  prepare: async () => {},
  start: async (id) => {
    throw new Error(`starting ${id}: nothing is started from here`);
  },
  reload: async () => {},
  getRenewalAction: () => "restart",
  drainProxy: async () => {},
  holdProxy: async () => {},
  setAside: async () => null,
};
