import prettyMs from "pretty-ms";
import { advise, START_PROCESSES, vedette, type Advice } from "../../base/remedy.ts";
import type { SentinelPeriods } from "../../config/settings/failover-profiles.ts";
import { isHiddenNode, type Topology } from "../../config/topology.ts";
import { findServingMaster, isInconclusive } from "../availability/availability.ts";
import { isQuorumUnknown, listRejectingSentinels } from "../resources/client-limits.ts";
import {
  isConnectedReplica,
  formatList,
  formatNodeOrAddress,
  isSameNode,
  isWritableMaster,
  type SnapshotWithTopology,
} from "../cluster-view.ts";
import { isPeerLinkDown, isSentinelJustStarted } from "../availability/convergence.ts";
import { isExternalMaster } from "../status/external-master.ts";
import { createFinding, type Finding } from "../finding.ts";
import { listStaleSentinelEntries } from "../failover/sentinel-entries.ts";
import { getDesiredSentinelTiming, planSentinelTimingChanges } from "../failover/sentinel-timing.ts";
import type { SentinelStatus } from "../snapshot.ts";
import { createSentinelDownFinding } from "./availability-checks.ts";
import { getQuorumHint } from "./remediation-hints.ts";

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
  if (isQuorumUnknown(snapshot)) {
    const full = listRejectingSentinels(snapshot).map(({ node }) => node);
    const message = `the quorum is unknown, because Vedette cannot query ${formatList(full)} at maxclients; the Sentinels can still fail over on their open connections`;
    return [createFinding("QUORUM_UNKNOWN", "warning", null, { message, action: getQuorumHint(view) })];
  }
  if (count < needed) {
    const message = `${count} of ${snapshot.sentinels.length} Sentinels are reachable, but ${needed} are required for a failover${describeServingMaster(view)}`;
    return [createFinding("NO_QUORUM", "error", null, { message, action: getQuorumHint(view) })];
  }
  return reachableSentinels
    .filter((sentinel) => sentinel.quorumOk === false && sentinel.master !== null)
    .map(({ node, quorumMessage }) =>
      createFinding("NO_QUORUM", "error", node, {
        message: `${node} cannot reach a quorum: ${quorumMessage ?? "no reason given"}`,
        action: vedette`sentinel-status`,
      }),
    );
}

/** Returns a message suffix about the node that clients still use as master, or an empty string. */
function describeServingMaster({ snapshot }: SnapshotWithTopology): string {
  const id = findServingMaster(snapshot);
  const status = snapshot.nodes.find(({ node }) => node === id);
  if (status === undefined) return "";
  if (isWritableMaster(status)) return `; ${id} is still the master, but cannot be replaced if it fails`;
  return status.state === "up" || isInconclusive(status)
    ? ""
    : `; the last known master, ${id}, is not responding, so no node accepts writes`;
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
  const [first] = dissenting;
  if (first === undefined) return null;
  const reports = dissenting.map(
    (sentinel) =>
      `${sentinel.node} reports ${formatNodeOrAddress(topology, sentinel.master ?? master)} at epoch ${sentinel.epoch ?? "unknown"}`,
  );
  return createFinding("SENTINELS_DISAGREE", "warning", null, {
    message: `most Sentinels report ${formatNodeOrAddress(topology, master)} as master and the highest epoch is ${epoch ?? "unknown"}, but ${formatList(reports)}`,
    action: advise`after a failover, wait a few seconds (${vedette`status --watch`}); if this persists, run ${vedette`connect ${first.node} -- SENTINEL REMOVE ${topology.name}`}, then ${vedette`restart ${first.node}`}`,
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
    action: vedette`restart ${node}`,
  });
}

function checkTilt(
  { topology }: SnapshotWithTopology,
  { node, tilt: isInTilt }: SentinelStatus,
): Finding | null {
  if (!isInTilt) return null;
  return createFinding("SENTINEL_TILT", "warning", node, {
    message: `${node} is in TILT mode because its clock jumped or its process stalled; it takes no action for ${topology.sentinel.periods.tilt / 1000} s`,
    action: advise`${vedette`status --watch`}; if this recurs, check whether the host is overloaded or being suspended`,
  });
}

/**
 * Reports a Sentinel that considers a node down although Vedette can reach it. Typical causes are an
 * overloaded host, wrong credentials or an address that the Sentinel cannot reach.
 */
function checkFalseDownFlags(view: SnapshotWithTopology, sentinel: SentinelStatus): Finding | null {
  const { snapshot, topology, isFailingOver } = view;
  if (isFailingOver) return null;
  // A node that cannot persist its data answers PING with MISCONF (processCommand), and has its own finding.
  const upNodes = snapshot.nodes.filter(
    ({ state, persistence }) =>
      state === "up" && persistence?.lastSaveOk !== false && persistence?.lastAofWriteOk !== false,
  );
  const flaggedDown = upNodes.filter((node) => {
    if (sentinel.masterNode === node.node) return sentinel.flags.includes("s_down");
    const entry = sentinel.replicas.find((replica) => isSameNode(topology, replica, node));
    return entry?.flags.includes("s_down") ?? false;
  });
  if (flaggedDown.length === 0) return null;
  return createFinding("SENTINEL_SEES_DOWN", "warning", sentinel.node, {
    message: `${sentinel.node} considers ${formatList(flaggedDown.map((node) => node.node))} down, but Vedette's own health check succeeds`,
    action: advise`${vedette`logs ${sentinel.node}`}; if this persists, check the load of both hosts and the network between them`,
  });
}

/** Reports replicas that a Sentinel has not discovered and therefore could not promote. */
function checkReplicaDiscovery(
  { snapshot, topology }: SnapshotWithTopology,
  sentinel: SentinelStatus,
): Finding | null {
  const missing = snapshot.nodes.filter(
    (node) =>
      isConnectedReplica(node) &&
      node.node !== sentinel.masterNode &&
      !isHiddenNode(topology, node.node) &&
      !sentinel.replicas.some((replica) => isSameNode(topology, replica, node)),
  );
  if (missing.length === 0) return null;
  return createFinding("SENTINEL_MISSES_REPLICA", "warning", sentinel.node, {
    message: `${sentinel.node} has not discovered ${formatList(missing.map((node) => node.node))} yet: it polls the master every ${topology.sentinel.periods.info / 1000} s`,
    action: vedette`status --watch`,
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
      action: advise`${vedette`status --watch`}; if this persists, run ${vedette`logs ${node}`}`,
    });
  const expected = reachableSentinels.length - 1;
  if (otherSentinels === null || otherSentinels >= expected) return null;
  return createFinding("SENTINEL_MISSES_PEER", "warning", node, {
    message: `${node} has discovered ${otherSentinels} other Sentinels, expected ${expected}`,
    action: advise`${vedette`status --watch`}; if this persists, run ${vedette`logs ${node}`}`,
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
    action: vedette`doctor --fix`,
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
    action: vedette`sentinel reset`,
  });
}

/**
 * Reports Sentinels whose periods or down-after differ from the topology because they were restarted, changed
 * manually, or run a version that is too old.
 */
export function checkSentinelTiming({
  topology,
  snapshot,
  reachableSentinels,
}: SnapshotWithTopology): Finding[] {
  // Operations change the periods temporarily and restore them afterwards.
  if (snapshot.operation !== null) return [];
  const action = snapshot.supervisor.running ? vedette`status --watch` : START_PROCESSES;
  const desired = getDesiredSentinelTiming(topology.sentinel, snapshot.pause, snapshot.observedAt);
  return reachableSentinels.flatMap(
    (sentinel) =>
      checkTimingSupported(desired, sentinel) ?? checkTimingDrift(desired, sentinel, action) ?? [],
  );
}

/**
 * Reports a Sentinel without `SENTINEL DEBUG`. It cannot shorten its periods and therefore cannot use the
 * configured down-after.
 */
function checkTimingSupported(desired: Topology["sentinel"], { node, periods, downAfterMs }: SentinelStatus) {
  if (periods !== null || downAfterMs === null || desired.downAfterMs >= desired.startDownAfterMs)
    return null;
  const message = `${node} does not support SENTINEL DEBUG, so its ping period stays at 1s and its down-after at ${prettyMs(downAfterMs)}, expected ${prettyMs(desired.downAfterMs)}`;
  const action = "use Redis 7.0 or newer, or set `failover.detection: standard`";
  return createFinding("SENTINEL_TIMING", "warning", node, { message, action });
}

function checkTimingDrift(desired: Topology["sentinel"], sentinel: SentinelStatus, action: Advice) {
  if (planSentinelTimingChanges(desired, sentinel).length === 0) return null;
  const { node, periods, downAfterMs } = sentinel;
  const differences = [
    describeDifference("down-after", downAfterMs, desired.downAfterMs),
    ...PERIOD_LABELS.map(([key, name]) =>
      describeDifference(name, periods?.[key] ?? null, desired.periods[key]),
    ),
  ].filter((text) => text !== null);
  const message = `${node} runs with ${formatList(differences)}`;
  return createFinding("SENTINEL_TIMING", "warning", node, { message, action });
}

const PERIOD_LABELS: [keyof SentinelPeriods, string][] = [
  ["ping", "ping period"],
  ["info", "INFO period"],
  ["ask", "ask period"],
  ["publish", "publish period"],
  ["tilt", "TILT period"],
];

function describeDifference(name: string, actual: number | null, expected: number): string | null {
  return actual === null || actual === expected
    ? null
    : `${name} ${prettyMs(actual)} (expected ${prettyMs(expected)})`;
}

/**
 * Backward clock jumps up to this size are ignored (ms). A Sentinel recovers on its own after the length of
 * the jump, so a restart is not worthwhile.
 */
const TOLERATED_CLOCK_JUMP_MS = 10_000;

/**
 * Returns how far a Sentinel's clock was set back since it last received a reply, in ms, or 0 for no jump or
 * a tolerated one.
 *
 * Sentinel schedules each PING by its clock (sentinelSendPeriodicCommands) and never flags an instance that
 * it has not pinged. If the master changed after the jump, only the peer entries reveal the jump: the
 * Sentinel does not connect to the new master until its clock catches up (sentinelReconnectInstance), and
 * considers it down.
 */
function getClockSetBackMs({ up, lastPingReplyMs, peers }: SentinelStatus): number {
  const jumpMs = -Math.min(
    0,
    ...[lastPingReplyMs, ...peers.map((peer) => peer.lastPingReplyMs)].map((ms) => ms ?? 0),
  );
  return up && jumpMs > TOLERATED_CLOCK_JUMP_MS ? jumpMs : 0;
}

/**
 * Returns true if a Sentinel reports a reply from the future. A long time without a reply is no evidence, because a
 * Sentinel that lacks CPU time reports the same.
 */
export function isSentinelClockSetBack(sentinel: SentinelStatus): boolean {
  return getClockSetBackMs(sentinel) > 0;
}

/**
 * Reports Sentinels whose clock was set back. Such a Sentinel sends no PINGs and would not detect a hung
 * master.
 */
export function checkSentinelClocks({ reachableSentinels, snapshot }: SnapshotWithTopology): Finding[] {
  return reachableSentinels.filter(isSentinelClockSetBack).map((sentinel) => {
    const willBeRestarted = snapshot.supervisor.running && snapshot.pause === null;
    return createFinding("SENTINEL_CLOCK_SET_BACK", "error", sentinel.node, {
      message: `the clock of ${sentinel.node} was set back by ${prettyMs(getClockSetBackMs(sentinel), { unitCount: 2 })}: until the clock catches up, this Sentinel sends no PINGs and cannot detect a hung master`,
      action: willBeRestarted
        ? advise`${vedette`status --watch`}; the supervisor will restart this Sentinel`
        : vedette`restart ${sentinel.node}`,
    });
  });
}
