import { isEligibleForSentinel } from "./candidates.ts";
import { getForeignListenerHint, listDisplacedNodes, describeForeignListeners } from "./foreign.ts";
import { isExternalMaster } from "./guest.ts";
import { describePause } from "./pause.ts";
import { checkAddressMismatch, getPreventPromotionHint, checkForeignReplicas } from "./judge/foreign.ts";
import { checkUnfinishedRestore } from "./judge/unfinished.ts";
import { formatList, type OperationRefusal, type ClusterView } from "./view.ts";
import type { RedisStatus, SentinelStatus } from "./snapshot.ts";
import { listPromotableForeignReplicas } from "./stale.ts";
import { isAtMaxClients } from "./trouble.ts";

/** One thing that an operation needs: null when it is so. */
export type Precondition = (view: ClusterView) => OperationRefusal | null;

/** The usual advice when nodes are missing. */
export const START_NODES_HINT = "vedette up, then vedette health";

/** Where addresses were changed since the start, each name may stand for another node than the one that answers. */
export function checkAddressesUnchanged(view: ClusterView): OperationRefusal | null {
  const finding = checkAddressMismatch(view);
  return finding === null ? null : { reason: finding.message, next: finding.action };
}

/**
 * Another directory's cluster is none of our business, and we are none of its. A cluster of ours that lives
 * is not stopped by somebody who has the address of a dead replica.
 */
export function checkClusterIsManaged(view: ClusterView): OperationRefusal | null {
  const isRunning =
    checkReportedMasterUp(view) === null && view.snapshot.sentinels.every(({ foreign }) => foreign === null);
  return isRunning ? null : checkNoForeignListeners(view);
}

/** For what has a Sentinel choose among those that answer where it knows a replica. */
export function checkNoForeignListeners({ topology, snapshot }: ClusterView): OperationRefusal | null {
  const displaced = listDisplacedNodes(snapshot);
  if (displaced.length === 0) return null;
  return {
    reason: `${describeForeignListeners(displaced)}, not by ${topology.name} as it is kept in ${topology.stateDir}`,
    next: getForeignListenerHint(displaced[0]?.foreign),
  };
}

export function checkNoOtherOperation({ snapshot: { operation } }: ClusterView): OperationRefusal | null {
  // A repair by the steward ends by itself: the lease waits for it, and whoever has it looks again.
  if (operation === null || operation.kind === "repair") return null;
  return {
    reason: `${operation.name} is under way (process ${operation.pid})`,
    next: "wait until it has ended: vedette status --watch",
  };
}

/** For whatever would delete old data: it may be the only way back. */
export function checkNoPendingRestore(view: ClusterView): OperationRefusal | null {
  const finding = checkUnfinishedRestore(view);
  return finding === null ? null : { reason: finding.message, next: finding.action };
}

/** For whatever needs a failover to be possible. */
export function checkNotPaused({ snapshot: { pause, observedAt } }: ClusterView): OperationRefusal | null {
  if (pause === null) return null;
  return { reason: describePause(pause, observedAt), next: "vedette resume" };
}

/** A Sentinel that lives and does not listen would go on with its short down-after as soon as it wakes up. */
export function checkSentinelsResponsive({ snapshot }: ClusterView): OperationRefusal | null {
  const unresponsive = snapshot.sentinels.filter((sentinel) => !sentinel.up && sentinel.pid !== null);
  const [first] = unresponsive;
  if (first === undefined) {
    const isAnyUp = snapshot.sentinels.some((sentinel) => sentinel.up);
    return isAnyUp ? null : { reason: "no Sentinel runs: there is nothing to pause", next: START_NODES_HINT };
  }
  return {
    reason: `${formatList(unresponsive.map((sentinel) => sentinel.node))} cannot be told: ${first.reason ?? "no answer"}`,
    next: `vedette restart ${first.node}, then pause again`,
  };
}

/** Silence from before the pause would count against its length; within one it does not. */
export function checkMasterUpUnlessPaused(view: ClusterView): OperationRefusal | null {
  return view.snapshot.pause === null ? checkReportedMasterUp(view) : null;
}

/** A node that a Sentinel forgets while the node is away may not be found again: an old master would come back as a second one. */
export function checkAllNodesPresent({ snapshot, master }: ClusterView): OperationRefusal | null {
  const unhealthy = [
    ...snapshot.nodes.filter((node) => node !== master && (node.state !== "up" || node.link !== "up")),
    ...snapshot.sentinels.filter((sentinel) => !sentinel.up || sentinel.tilt),
  ].map((each) => each.node);
  if (unhealthy.length === 0) return null;
  return {
    reason: `${formatList(unhealthy)} ${unhealthy.length > 1 ? "are" : "is"} not well and would be forgotten: a node that the Sentinels do not know is neither redirected nor demoted when it returns, and a forgotten Sentinel makes the majority smaller`,
    next: "vedette up, or take out of vedette.yaml what is gone for good",
  };
}

export function checkQuorumAvailable({ snapshot }: ClusterView): OperationRefusal | null {
  const { ok, needed, reachable } = snapshot.quorum;
  if (ok) return null;
  const refusing = snapshot.sentinels.find((sentinel) => sentinel.quorumOk === false);
  const reason =
    reachable < needed || refusing === undefined
      ? `${reachable} of ${snapshot.sentinels.length} Sentinels answer and ${needed} must agree on a failover`
      : `${refusing.node} cannot reach a quorum: ${refusing.quorumMessage ?? "no reason given"}`;
  return { reason, next: "vedette up, then vedette health" };
}

/** Sentinels that are gone count as voters until they are forgotten: as many as ours, and there is no majority, which a reset alone mends. */
export function checkQuorumIgnoringStalePeers(view: ClusterView): OperationRefusal | null {
  const { quorum: configuredQuorum, sentinels } = view.snapshot;
  const isOkOrHasStalePeers = ({ quorumOk, otherSentinels }: SentinelStatus) =>
    quorumOk !== false || (otherSentinels ?? 0) >= sentinels.length;
  return configuredQuorum.reachable >= configuredQuorum.needed && sentinels.every(isOkOrHasStalePeers)
    ? null
    : checkQuorumAvailable(view);
}

export function checkReportedMasterUp({ snapshot, master }: ClusterView): OperationRefusal | null {
  if (snapshot.master === null) {
    return { reason: "no majority of the Sentinels names a master", next: "vedette sentinel-status" };
  }
  if (master === null) {
    const { host, port } = snapshot.master;
    return {
      reason: `the named master ${host}:${port} is no node of this cluster`,
      next: "vedette sentinel-status",
    };
  }
  if (isAtMaxClients(master))
    return { reason: `the master ${master.node} turns new clients away, us too`, next: "vedette status" };
  if (master.state !== "up") {
    return { reason: `the master ${master.node} is ${master.state}`, next: "vedette status --watch" };
  }
  if (master.role === "master") return null;
  return { reason: `${master.node} is named as master but is a replica`, next: "vedette status" };
}

export function checkSingleMaster({ snapshot }: ClusterView): OperationRefusal | null {
  const masters = snapshot.nodes.filter((node) => node.role === "master" && !node.fenced);
  if (masters.length < 2) return null;
  return {
    reason: `${formatList(masters.map((node) => node.node))} are both masters`,
    next: "vedette status",
  };
}

export function checkMasterWritable({ master }: ClusterView): OperationRefusal | null {
  if (master?.fenced !== true) return null;
  return {
    reason: `${master.node} refuses writes until the Sentinels have confirmed it`,
    next: "vedette status --watch",
  };
}

export function checkNoFailoverInProgress({ isFailingOver }: ClusterView): OperationRefusal | null {
  if (!isFailingOver) return null;
  return { reason: "a failover is under way", next: "vedette status --watch" };
}

/** A server that is none of ours would become master, and our clients would follow it there. */
export function checkNoForeignCandidate(view: ClusterView): OperationRefusal | null {
  const finding = checkForeignReplicas(view).find(({ severity }) => severity !== "info");
  if (finding !== undefined) return { reason: finding.message, next: finding.action };
  const [foreignReplica] = view.reachableSentinels.flatMap((sentinel) =>
    listPromotableForeignReplicas(view.topology, sentinel),
  );
  if (foreignReplica === undefined) return null;
  // A master that was replaced has the default priority for a Sentinel until that has polled it as a replica (sentinelRefreshInstanceInfo).
  if (isExternalMaster(view.snapshot, foreignReplica))
    return {
      reason: `the Sentinels may promote ${foreignReplica.host}:${foreignReplica.port}, the adopted server`,
      next: `after a switchover that ends within seconds: try again; else log in to it with redis-cli and type CONFIG SET replica-priority 0`,
    };
  const reason = `${foreignReplica.host}:${foreignReplica.port} is not yours, and the Sentinels may promote it`;
  return {
    reason,
    next: `${getPreventPromotionHint(view.topology, foreignReplica)}; vedette reset has the Sentinels forget one that has gone`,
  };
}

/** A replica that every reachable Sentinel would take: whichever of them leads must find it. */
export function checkFailoverCandidateExists(view: ClusterView): OperationRefusal | null {
  const linked = listLinkedReplicas(view);
  if (linked.length === 0)
    return { reason: "no replica could take over: none has a link to the master", next: START_NODES_HINT };
  const promotable = linked.filter((node) => (node.priority ?? 0) > 0);
  if (promotable.length === 0) {
    return { reason: "no replica may be promoted: all have replica-priority 0", next: START_NODES_HINT };
  }
  const eligible = promotable.filter((node) =>
    view.reachableSentinels.every((sentinel) => isEligibleForSentinel(view, sentinel, node)),
  );
  if (eligible.length > 0) return null;
  return {
    reason: `no replica is known as good to every Sentinel yet: they ask every ${view.topology.sentinel.periods.info / 1000} s`,
    next: "wait a little: vedette sentinel-status",
  };
}

export function checkLinkedReplicaExists(view: ClusterView): OperationRefusal | null {
  if (listLinkedReplicas(view).length > 0) return null;
  return { reason: "no replica has a link to the master", next: START_NODES_HINT };
}

export function listLinkedReplicas({ snapshot }: ClusterView): RedisStatus[] {
  return snapshot.nodes.filter(
    (node) => node.state === "up" && node.role === "replica" && node.link === "up",
  );
}

/** The named master, or a linked replica, which has its data. */
export function checkBackupSourceExists(view: ClusterView): OperationRefusal | null {
  return listLinkedReplicas(view).length > 0 ? null : checkReportedMasterUp(view);
}
