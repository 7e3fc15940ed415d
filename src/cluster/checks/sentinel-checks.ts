import { isPeerLinkDown, isSentinelJustStarted } from "../convergence.ts";
import { isHiddenNode } from "../../config/topology.ts";
import { createFinding, type Finding } from "../finding.ts";
import { isExternalMaster } from "../external-master.ts";
import type { SentinelStatus } from "../snapshot.ts";
import { listStaleSentinelEntries } from "../sentinel-entries.ts";
import { formatList, formatNodeOrAddress, isSameNode, type SnapshotWithTopology } from "../cluster-view.ts";
import { getQuorumHint } from "./remediation-hints.ts";
import { createSentinelDownFinding } from "./availability-checks.ts";

/** Checks that the Sentinels have a quorum, agree on the master, and have an accurate view of the cluster. */
export function checkSentinels(view: SnapshotWithTopology): Finding[] {
  return [
    ...checkSentinelQuorum(view),
    checkSentinelAgreement(view),
    ...view.snapshot.sentinels.flatMap((sentinel) =>
      sentinel.up ? checkReachableSentinel(view, sentinel) : [createSentinelDownFinding(view, sentinel)],
    ),
  ].filter((each) => each !== null);
}

function checkSentinelQuorum(view: SnapshotWithTopology): Finding[] {
  const { snapshot, reachableSentinels } = view;
  const { needed, reachable: count } = snapshot.quorum;
  if (count < needed) {
    const message = `${count} of ${snapshot.sentinels.length} Sentinels are reachable, but ${needed} are required to confirm a master or fail over${describeLastMasterDown(view)}`;
    return [createFinding("NO_QUORUM", "error", null, { message, action: getQuorumHint(view) })];
  }
  return reachableSentinels
    .filter((sentinel) => sentinel.quorumOk === false && sentinel.master !== null)
    .map(({ node, quorumMessage }) =>
      createFinding("NO_QUORUM", "error", node, {
        message: `${node} cannot reach a quorum: ${quorumMessage ?? "no reason given"}`,
        action: "vedette sentinel-status",
      }),
    );
}

/**
 * Returns a message suffix if the last known master is not up. Without a quorum there may be no agreed
 * master, but a remaining Sentinel still knows the last one.
 */
function describeLastMasterDown({ snapshot, reachableSentinels }: SnapshotWithTopology): string {
  const lastMaster = reachableSentinels.find(({ masterNode }) => masterNode !== null)?.masterNode;
  const status = snapshot.nodes.find(({ node }) => node === lastMaster);
  return status === undefined || status.state === "up"
    ? ""
    : `; the last known master, ${status.node}, is not responding, so no node accepts writes`;
}

/**
 * Reports Sentinels that disagree with the majority about the master or have an older config epoch. Without a
 * majority, the finding is `NO_MASTER` instead.
 */
function checkSentinelAgreement({
  topology,
  snapshot,
  reachableSentinels,
  isFailingOver,
}: SnapshotWithTopology): Finding | null {
  const { master, epoch } = snapshot;
  if (master === null || isFailingOver) return null;
  const dissenting = reachableSentinels.filter(
    (sentinel) =>
      sentinel.master !== null &&
      (!isSameNode(topology, sentinel.master, master) || sentinel.epoch !== epoch),
  );
  if (dissenting.length === 0) return null;
  const reports = dissenting.map(
    (sentinel) =>
      `${sentinel.node} reports ${formatNodeOrAddress(topology, sentinel.master ?? master)} at epoch ${sentinel.epoch ?? "unknown"}`,
  );
  return createFinding("SENTINELS_DISAGREE", "warning", null, {
    message: `most Sentinels report ${formatNodeOrAddress(topology, master)} as master and the highest epoch is ${epoch ?? "unknown"}, but ${formatList(reports)}`,
    action: `after a failover, wait a few seconds (vedette status --watch); if this persists, run vedette connect ${dissenting[0]?.node} -- SENTINEL REMOVE ${topology.name}, then vedette restart ${dissenting[0]?.node}`,
  });
}

/**
 * Checks one reachable Sentinel's view of the cluster. A Sentinel that does not monitor the master gets only
 * that finding.
 */
function checkReachableSentinel(view: SnapshotWithTopology, sentinel: SentinelStatus): (Finding | null)[] {
  if (sentinel.master === null) return [createNotMonitoringFinding(view, sentinel)];
  return [
    checkTilt(view, sentinel),
    checkFalseDownFlags(view, sentinel),
    checkReplicaDiscovery(view, sentinel),
    checkPeerDiscovery(view, sentinel),
    checkQuorumSetting(view, sentinel),
    checkStaleEntries(view, sentinel),
  ];
}

function createNotMonitoringFinding({ topology }: SnapshotWithTopology, { node }: SentinelStatus): Finding {
  return createFinding("SENTINEL_NOT_MONITORING", "error", node, {
    message: `${node} is running but does not monitor a master named ${topology.name}`,
    action: `vedette restart ${node}`,
  });
}

function checkTilt(
  { topology }: SnapshotWithTopology,
  { node, tilt: isInTilt }: SentinelStatus,
): Finding | null {
  if (!isInTilt) return null;
  return createFinding("SENTINEL_TILT", "warning", node, {
    message: `${node} is in TILT mode because its clock jumped or its process stalled; it takes no action for ${topology.sentinel.periods.tilt / 1000} s`,
    action: "vedette status --watch; if this recurs, check whether the host is overloaded or being suspended",
  });
}

/**
 * Reports a Sentinel that considers a node down although Vedette can reach it. Typical causes are wrong
 * credentials or an address that the Sentinel cannot reach.
 */
function checkFalseDownFlags(view: SnapshotWithTopology, sentinel: SentinelStatus): Finding | null {
  const { snapshot, topology, isFailingOver } = view;
  if (isFailingOver) return null;
  const upNodes = snapshot.nodes.filter((node) => node.state === "up");
  const flaggedDown = upNodes.filter((node) => {
    if (sentinel.masterNode === node.node) return sentinel.flags.includes("s_down");
    const entry = sentinel.replicas.find((replica) => isSameNode(topology, replica, node));
    return entry?.flags.includes("s_down") ?? false;
  });
  if (flaggedDown.length === 0) return null;
  return createFinding("SENTINEL_SEES_DOWN", "warning", sentinel.node, {
    message: `${sentinel.node} considers ${formatList(flaggedDown.map((node) => node.node))} down, but Vedette's own health check succeeds`,
    action: `vedette logs ${sentinel.node}; if this persists, run vedette restart ${sentinel.node}`,
  });
}

/** Reports replicas that a Sentinel has not discovered and therefore could not promote. */
function checkReplicaDiscovery(
  { snapshot, topology }: SnapshotWithTopology,
  sentinel: SentinelStatus,
): Finding | null {
  const missing = snapshot.nodes.filter(
    (node) =>
      node.role === "replica" &&
      node.link === "up" &&
      node.node !== sentinel.masterNode &&
      !isHiddenNode(topology, node.node) &&
      !sentinel.replicas.some((replica) => isSameNode(topology, replica, node)),
  );
  if (missing.length === 0) return null;
  return createFinding("SENTINEL_MISSES_REPLICA", "warning", sentinel.node, {
    message: `${sentinel.node} has not discovered ${formatList(missing.map((node) => node.node))} yet: it polls the master every ${topology.sentinel.periods.info / 1000} s`,
    action: "vedette status --watch",
  });
}

function checkPeerDiscovery(
  { topology, reachableSentinels }: SnapshotWithTopology,
  sentinel: SentinelStatus,
): Finding | null {
  const { node, otherSentinels } = sentinel;
  const unreached = reachableSentinels.filter(
    (other) => !isSentinelJustStarted(other) && isPeerLinkDown(topology, sentinel, other),
  );
  if (unreached.length > 0)
    return createFinding("SENTINEL_MISSES_PEER", "warning", node, {
      message: `${node} cannot reach ${formatList(unreached.map((other) => other.node))}, although Vedette can: a failover may have two leaders`,
      action: `vedette status --watch; if this persists, run vedette logs ${node}`,
    });
  const expected = reachableSentinels.length - 1;
  if (otherSentinels === null || otherSentinels >= expected) return null;
  return createFinding("SENTINEL_MISSES_PEER", "warning", node, {
    message: `${node} has discovered ${otherSentinels} other Sentinels, expected ${expected}`,
    action: `vedette status --watch; if this persists, run vedette logs ${node}`,
  });
}

/**
 * Reports a quorum that was changed with `SENTINEL SET`. Failovers use that value instead of the one in the
 * configuration file.
 */
function checkQuorumSetting(
  { topology }: SnapshotWithTopology,
  { node, quorum }: SentinelStatus,
): Finding | null {
  const expected = topology.sentinel.quorum;
  if (quorum == null || quorum === expected) return null;
  return createFinding("SENTINEL_QUORUM", "warning", node, {
    message: `${node} uses a quorum of ${quorum} to declare the master down, expected ${expected}`,
    action: "vedette doctor --fix",
  });
}

/**
 * Reports stale entries in a Sentinel's lists. Sentinel never removes entries, so a stale peer counts as a
 * voter and a stale replica as a candidate.
 *
 * An adopted server is skipped because it has its own finding. Right after a failover, its link appears down
 * until the Sentinel polls it.
 */
function checkStaleEntries(
  { topology, snapshot }: SnapshotWithTopology,
  sentinel: SentinelStatus,
): Finding | null {
  const replicas = sentinel.replicas.filter((each) => !isExternalMaster(snapshot, each));
  const stale = listStaleSentinelEntries(topology, snapshot.sentinels.length, { ...sentinel, replicas });
  if (stale.length === 0) return null;
  return createFinding("SENTINEL_STALE_ENTRY", "warning", sentinel.node, {
    message: `${sentinel.node} has stale entries that are not in vedette.yaml: ${formatList(stale)}`,
    action: "vedette sentinel reset",
  });
}
