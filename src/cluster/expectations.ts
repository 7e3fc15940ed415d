import { listAllNodes, type ClusterNode, type Topology } from "../config/topology.ts";
import { getReplacement } from "./recovery/takeover-status.ts";
import type { Snapshot } from "./snapshot.ts";

/** The parts that a cluster should have. The absence of any other part is not a problem. */
export interface Expectations {
  /** A master, and with it writes, failovers and replication links that stay up while idle. */
  master: boolean;
  /** Sentinels that run and monitor the master. */
  sentinels: boolean;
  /** Its own backups and archive. Without them, the cluster must not change the backup store. */
  backups: boolean;
  /** Operator actions other than `up`, such as a switchover or the restart of one node. */
  actions: boolean;
  /** Why a part is absent, for display. `master` and `writes` are clauses, and the others are sentences. */
  reasons: Partial<Record<"master" | "writes" | "backups" | "actions", string>>;
}

/** Returns what the cluster should have. A standby has only data nodes. */
export function getExpectations({ standby }: Pick<Snapshot, "standby">): Expectations {
  if (!standby) return { master: true, sentinels: true, backups: true, actions: true, reasons: {} };
  const reasons = {
    master: "the cluster is a standby",
    // In this phase, the promotion has already made a node master.
    ...(standby.phase !== "starting" && {
      writes: `the cluster is a read-only standby of ${standby.source}`,
    }),
    backups: "A standby creates no backups until its promotion.",
    actions: "A standby has no actions for a single node.",
  };
  return { master: false, sentinels: false, backups: false, actions: false, reasons };
}

/** Returns the data nodes and Sentinels that should reply. */
export function listExpectedNodes(topology: Topology, snapshot: Snapshot): readonly ClusterNode[] {
  return getExpectations(snapshot).sentinels ? listAllNodes(topology) : topology.redis.nodes;
}

/** Returns true if the cluster extends an archive. That of a replaced cluster must keep its end. */
export function isArchivingCluster({ backup }: Topology, snapshot: Snapshot): boolean {
  return backup.pointInTime && getExpectations(snapshot).backups && getReplacement(snapshot) === null;
}
