import { type Advice, advise, CONFIG_FILE, START_PROCESSES, vedette } from "../../base/remedy.ts";
import { isQuorumUnknown } from "../resources/client-limits.ts";
import { isPromotableBySentinel } from "../failover/failover-candidates.ts";
import {
  getForeignListenerHint,
  listNodesWithAddressTaken,
  describeForeignListeners,
} from "../advice/foreign-listeners.ts";
import { checkAdoptedMasterUp, isExternalMaster } from "../status/external-master.ts";
import { isOnlyLate, isAtMaxClients } from "../advice/failure-cause.ts";
import { describeFailoverPause } from "../failover/failover-pause.ts";
import {
  checkAddressMismatch,
  getPreventPromotionHint,
  checkForeignReplicaEntries,
} from "../checks/foreign-server-checks.ts";
import { checkUnfinishedRestore } from "../checks/unfinished-operation-checks.ts";
import {
  isConnectedReplica,
  formatList,
  isWritableMaster,
  type OperationRefusal,
  type SnapshotWithTopology,
} from "../cluster-view.ts";
import type { RedisStatus, SentinelStatus } from "../snapshot.ts";
import { isFlaggedUnreachable, listPromotableForeignReplicas } from "../failover/sentinel-entries.ts";
import { canBeRunning } from "../status/host-status.ts";

/**
 * A requirement that must hold before an operation starts. Returns null if it holds, or the reason for
 * refusing.
 */
export type Precondition = (view: SnapshotWithTopology) => OperationRefusal | null;

/** The suggested next step when nodes are down. */
export const START_NODES_HINT = advise`run ${START_PROCESSES}, then ${vedette`health`}`;

/**
 * Refuses if the configured addresses differ from those of the running nodes, because a node name could then
 * refer to the wrong server.
 */
export function checkAddressesUnchanged(view: SnapshotWithTopology): OperationRefusal | null {
  const finding = checkAddressMismatch(view);
  return finding === null ? null : { reason: finding.message, next: finding.remedy };
}

/**
 * Refuses if the configured addresses are served by another cluster, such as one started from a different
 * directory.
 *
 * Passes while this cluster's master is up and no Sentinel address is taken: a foreign process on a dead
 * replica's address does not block operations.
 */
export function checkClusterIsManaged(view: SnapshotWithTopology): OperationRefusal | null {
  const isRunning =
    checkReportedMasterUp(view) === null &&
    view.snapshot.sentinels.every(({ foreignListener }) => foreignListener === null);
  return isRunning ? null : checkNoForeignListeners(view);
}

/**
 * Refuses if a foreign process listens on any node's address. Required by operations that make a Sentinel
 * select a replica, because it could select that process.
 */
export function checkNoForeignListeners({
  topology,
  snapshot,
}: SnapshotWithTopology): OperationRefusal | null {
  const displaced = listNodesWithAddressTaken(snapshot);
  if (displaced.length === 0) return null;
  return {
    reason: `${describeForeignListeners(displaced)}, not by ${topology.name} (state directory ${topology.stateDir})`,
    next: getForeignListenerHint(displaced[0]),
  };
}

/** Refuses while another operation holds the lease, except for a repair by the supervisor. */
export function checkNoOtherOperation({
  snapshot: { operation },
}: SnapshotWithTopology): OperationRefusal | null {
  // A supervisor repair finishes on its own. Acquiring the lease waits for it, and the new holder observes
  // the cluster again.
  if (operation === null || operation.kind === "repair") return null;
  return {
    reason: `${operation.name} is in progress (process ${operation.pid})`,
    next: advise`wait for it to finish; run ${vedette`status --watch`} to follow the progress`,
  };
}

/**
 * Refuses while a restore is unfinished or uncommitted. Required by operations that delete old data, which a
 * rollback may need.
 */
export function checkNoPendingRestore(view: SnapshotWithTopology): OperationRefusal | null {
  const finding = checkUnfinishedRestore(view);
  return finding === null ? null : { reason: finding.message, next: finding.remedy };
}

/** Refuses while automatic failover is paused. Required by operations that depend on a failover. */
export function checkFailoverNotPaused({
  snapshot: { pause, observedAt },
}: SnapshotWithTopology): OperationRefusal | null {
  if (pause === null) return null;
  return { reason: describeFailoverPause(pause, observedAt), next: advise`run ${vedette`resume`}` };
}

/**
 * Refuses a pause if no Sentinel is running, or if one is running but does not reply. An unresponsive
 * Sentinel would miss the pause and use its short `down-after-milliseconds` as soon as it recovers.
 */
export function checkSentinelsResponsive({ snapshot }: SnapshotWithTopology): OperationRefusal | null {
  const unresponsive = snapshot.sentinels.filter((sentinel) => !sentinel.up && canBeRunning(sentinel));
  const [first] = unresponsive;
  if (first === undefined) {
    const isAnyUp = snapshot.sentinels.some((sentinel) => sentinel.up);
    return isAnyUp
      ? null
      : { reason: "no Sentinel is running, so there is nothing to pause", next: START_NODES_HINT };
  }
  return {
    reason: `cannot apply the pause to ${formatList(unresponsive.map((sentinel) => sentinel.node))}: ${first.reason ?? "not responding"}`,
    next:
      first.isProcessUnknown === true
        ? `bring host ${snapshot.hostByNode?.get(first.node)} back, then pause again`
        : isOnlyLate(first)
          ? advise`pause again once ${vedette`status`} shows that it responds`
          : advise`run ${vedette`restart ${first.node}`}, then pause again`,
  };
}

/**
 * Requires the master to be up when a pause starts, because earlier downtime would count against the length
 * of the pause. An active pause can be extended regardless.
 */
export function checkMasterUpUnlessPaused(view: SnapshotWithTopology): OperationRefusal | null {
  return view.snapshot.pause === null ? checkReportedMasterUp(view) : null;
}

/**
 * Refuses a Sentinel reset unless all replicas and Sentinels are healthy. A node that is down during the
 * reset may never be rediscovered, so an old master could return as a second master.
 */
export function checkAllNodesPresent({ snapshot, master }: SnapshotWithTopology): OperationRefusal | null {
  const unhealthy = [
    ...snapshot.nodes.filter((node) => node !== master && (node.state !== "up" || node.link !== "up")),
    ...snapshot.sentinels.filter((sentinel) => !sentinel.up || sentinel.tilt),
  ].map((each) => each.node);
  if (unhealthy.length === 0) return null;
  return {
    reason: `${formatList(unhealthy)} ${unhealthy.length > 1 ? "are" : "is"} unhealthy and would not be rediscovered after the reset: the Sentinels cannot redirect or demote an unknown node when it returns, and an unknown Sentinel lowers the required majority`,
    next: advise`run ${vedette`up`}, or remove permanently lost nodes from ${CONFIG_FILE}`,
  };
}

/** Refuses a Sentinel reset while a replica follows another server. Sentinel discovers replicas only in the master's `INFO`. */
export function checkNoChainedReplica(view: SnapshotWithTopology): OperationRefusal | null {
  const chained = view.snapshot.nodes.find(({ hasWrongMaster }) => hasWrongMaster);
  if (chained === undefined) return null;
  return {
    reason: `${chained.node} does not replicate from the master and would not be rediscovered after the reset`,
    next: advise`${getWrongMasterAdvice(view, chained)}; then retry`,
  };
}

/** Advises how to reconnect a replica that follows another server. Its restart ends in a full resync from the master. */
export function getWrongMasterAdvice(
  { master, reachableSentinels }: SnapshotWithTopology,
  { node, replId }: RedisStatus,
): Advice {
  // Only the Sentinels observe an external master.
  const isReportedUp =
    reachableSentinels.length > 0 && reachableSentinels.every(({ flags }) => !flags.includes("s_down"));
  if (!(master === null ? isReportedUp : isWritableMaster(master)))
    return `leave ${node} running until the cluster has a working master, because it may have the newest data`;
  const restart = advise`run ${vedette`restart ${node}`}`;
  return replId === master?.replId
    ? restart
    : advise`copy any keys that only ${node} has, and ${restart}, which replaces its data with the master's`;
}

/**
 * Refuses unless enough Sentinels are reachable to authorize a failover and none reports a failed
 * `SENTINEL CKQUORUM`.
 */
export function checkQuorumAvailable({ snapshot }: SnapshotWithTopology): OperationRefusal | null {
  const { ok, needed, reachable } = snapshot.quorum;
  if (ok) return null;
  if (isQuorumUnknown(snapshot))
    return {
      reason: "the quorum is unknown, because Sentinels at maxclients reject Vedette's connections",
      next: advise`stop the client that holds the Sentinels' connections (${vedette`status`} names it), then retry`,
    };
  const refusing = snapshot.sentinels.find((sentinel) => sentinel.quorumOk === false);
  const reason =
    reachable < needed || refusing === undefined
      ? `${reachable} of ${snapshot.sentinels.length} Sentinels are reachable, but a failover requires ${needed}`
      : `${refusing.node} cannot reach a quorum: ${refusing.quorumMessage ?? "no reason given"}`;
  const hasStalePeers = reachable >= needed && (refusing?.otherSentinels ?? 0) >= snapshot.sentinels.length;
  return {
    reason,
    next: hasStalePeers ? advise`run ${vedette`sentinel reset`}, then retry` : START_NODES_HINT,
  };
}

/**
 * Checks the quorum, but ignores a failure that is caused by stale Sentinel entries.
 *
 * Removed Sentinels count as voters until `SENTINEL RESET`. With as many stale entries as live Sentinels
 * there is no majority, and only a reset repairs that.
 */
export function checkQuorumIgnoringStalePeers(view: SnapshotWithTopology): OperationRefusal | null {
  const { quorum: configuredQuorum, sentinels } = view.snapshot;
  const isOkOrHasStalePeers = ({ quorumOk, otherSentinels }: SentinelStatus) =>
    quorumOk !== false || (otherSentinels ?? 0) >= sentinels.length;
  return configuredQuorum.reachable >= configuredQuorum.needed && sentinels.every(isOkOrHasStalePeers)
    ? null
    : checkQuorumAvailable(view);
}

/**
 * Refuses unless a majority of Sentinels reports a master that is a managed node, is up, and has the master
 * role.
 */
export function checkReportedMasterUp({ snapshot, master }: SnapshotWithTopology): OperationRefusal | null {
  if (snapshot.master === null) {
    return {
      reason: "no master is reported by a majority of the Sentinels",
      next: advise`run ${vedette`sentinel-status`}`,
    };
  }
  if (master === null) {
    const { host, port } = snapshot.master;
    return (
      checkAdoptedMasterUp({ snapshot }) ?? {
        reason: `the Sentinels report ${host}:${port} as master, which is not a node of this cluster`,
        next: advise`run ${vedette`sentinel-status`}`,
      }
    );
  }
  if (isAtMaxClients(master))
    return {
      reason: `the master ${master.node} has reached maxclients and rejects new connections, including Vedette's`,
      next: advise`run ${vedette`status`}`,
    };
  if (master.state !== "up") {
    return {
      reason: `the master ${master.node} is ${master.state}`,
      next: advise`run ${vedette`status --watch`}`,
    };
  }
  if (master.role === "master") return null;
  return {
    reason: `the Sentinels report ${master.node} as master, but it is a replica`,
    next: advise`run ${vedette`status`}`,
  };
}

/**
 * Refuses a Sentinel reset unless the master is up, because a Sentinel rediscovers everything through it. An adopted
 * master qualifies: if its own Sentinels have stopped, only a reset restores the majority for the switchover.
 */
export function checkMasterUpForReset(view: SnapshotWithTopology): OperationRefusal | null {
  const { snapshot } = view;
  const isAdopted = snapshot.master !== null && isExternalMaster(snapshot, snapshot.master);
  const isUpForAll = view.reachableSentinels.every(({ flags }) => !isFlaggedUnreachable(flags));
  return isAdopted && isUpForAll ? null : checkReportedMasterUp(view);
}

/** Refuses if more than one unfenced node has the master role. */
export function checkSingleMaster({ snapshot }: SnapshotWithTopology): OperationRefusal | null {
  const masters = snapshot.nodes.filter((node) => node.role === "master" && !node.fenced);
  if (masters.length < 2) return null;
  return {
    reason: `more than one node is master: ${formatList(masters.map((node) => node.node))}`,
    next: advise`run ${vedette`status`}`,
  };
}

/** Refuses while the master is fenced and therefore rejects writes. */
export function checkMasterWritable({ master }: SnapshotWithTopology): OperationRefusal | null {
  if (master?.fenced !== true) return null;
  return {
    reason: `${master.node} does not accept writes until the Sentinels confirm it as master`,
    next: advise`run ${vedette`status --watch`}`,
  };
}

/** Refuses while any Sentinel reports a failover in progress. */
export function checkNoFailoverInProgress({ isFailingOver }: SnapshotWithTopology): OperationRefusal | null {
  if (!isFailingOver) return null;
  return { reason: "a failover is in progress", next: advise`run ${vedette`status --watch`}` };
}

/**
 * Refuses if the Sentinels could promote an unmanaged server, because clients would then be directed to it.
 */
export function checkNoPromotableForeignReplica(view: SnapshotWithTopology): OperationRefusal | null {
  const finding = checkForeignReplicaEntries(view).find(({ severity }) => severity !== "info");
  if (finding !== undefined) return { reason: finding.message, next: finding.remedy };
  const [foreignReplica] = view.reachableSentinels.flatMap((sentinel) =>
    listPromotableForeignReplicas(view.topology, sentinel),
  );
  if (foreignReplica === undefined) return null;
  // Sentinel assumes the default priority for a demoted master until it has polled it as a replica
  // (sentinelRefreshInstanceInfo).
  if (isExternalMaster(view.snapshot, foreignReplica))
    return {
      reason: `the Sentinels may promote ${foreignReplica.host}:${foreignReplica.port}, the adopted server`,
      next: `right after a switchover, try again in a few seconds; otherwise connect to that server with redis-cli and run CONFIG SET replica-priority 0`,
    };
  const reason = `${foreignReplica.host}:${foreignReplica.port} is not a node of this cluster, but the Sentinels may promote it`;
  return {
    reason,
    next: advise`${getPreventPromotionHint(view, foreignReplica)}; if it is already stopped, run ${vedette`sentinel reset`} to remove it from the Sentinels`,
  };
}

/**
 * Refuses unless some replica is eligible for promotion on every reachable Sentinel, because any of them may
 * lead the failover.
 */
export function checkFailoverCandidateExists(view: SnapshotWithTopology): OperationRefusal | null {
  const linked = listConnectedReplicas(view);
  if (linked.length === 0)
    return { reason: "no replica can be promoted: none is connected to the master", next: START_NODES_HINT };
  const promotable = linked.filter((node) => (node.priority ?? 0) > 0);
  if (promotable.length === 0) {
    return { reason: "no replica can be promoted: all have replica-priority 0", next: START_NODES_HINT };
  }
  const eligible = promotable.filter((node) =>
    view.reachableSentinels.every((sentinel) => isPromotableBySentinel(view, sentinel, node)),
  );
  if (eligible.length > 0) return null;
  return {
    reason: `no replica is eligible for promotion on every Sentinel yet (Sentinels poll replicas every ${view.topology.sentinel.periods.info / 1000} s)`,
    next: advise`try again shortly; run ${vedette`sentinel-status`} to see each Sentinel's view`,
  };
}

/** Refuses unless at least one replica has a working replication link. */
export function checkConnectedReplicaExists(view: SnapshotWithTopology): OperationRefusal | null {
  if (listConnectedReplicas(view).length > 0) return null;
  return { reason: "no replica is connected to the master", next: START_NODES_HINT };
}

/** Returns the replicas that have a working link to the master. */
export function listConnectedReplicas({ snapshot }: SnapshotWithTopology): RedisStatus[] {
  return snapshot.nodes.filter(isConnectedReplica);
}

/**
 * Refuses unless a node can supply current data: a replica with a working replication link, or the master.
 */
export function checkBackupSourceExists(view: SnapshotWithTopology): OperationRefusal | null {
  return listConnectedReplicas(view).length > 0 ? null : checkReportedMasterUp(view);
}
