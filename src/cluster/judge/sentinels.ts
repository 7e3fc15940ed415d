import { cannotReach, isNew } from "../settled.ts";
import { isHiddenNode } from "../../topology/model.ts";
import { finding, type Finding } from "../finding.ts";
import { isGuest } from "../guest.ts";
import type { SentinelSeen } from "../snapshot.ts";
import { staleEntries } from "../stale.ts";
import { listed, nameAt, sameNode, type View } from "../view.ts";
import { cureOfQuorum } from "./cure.ts";
import { sentinelAbsence } from "./absence.ts";

/** Can the Sentinels decide, do they agree, and do they know the cluster as it is? */
export function judgeSentinels(view: View): Finding[] {
  return [
    ...noQuorum(view),
    disagreement(view),
    ...view.snapshot.sentinels.flatMap((sentinel) =>
      sentinel.up ? knowledge(view, sentinel) : [sentinelAbsence(view, sentinel)],
    ),
  ].filter((each) => each !== null);
}

function noQuorum(view: View): Finding[] {
  const { snapshot, reachable } = view;
  const { needed, reachable: count } = snapshot.quorum;
  if (count < needed) {
    const message = `${count} of ${snapshot.sentinels.length} Sentinels answer, ${needed} must agree: nobody can name a master or fail over${masterGone(view)}`;
    return [finding("NO_QUORUM", "error", null, { message, action: cureOfQuorum(view) })];
  }
  return reachable
    .filter((sentinel) => sentinel.quorumOk === false && sentinel.master !== null)
    .map(({ node, quorumMessage }) =>
      finding("NO_QUORUM", "error", node, {
        message: `${node} cannot reach a quorum: ${quorumMessage ?? "no reason given"}`,
        action: "vedette sentinel-status",
      }),
    );
}

/** Without a quorum nobody names a master; a Sentinel that is left still knows who it was. */
function masterGone({ snapshot, reachable }: View): string {
  const last = reachable.find(({ masterNode }) => masterNode !== null)?.masterNode;
  const seen = snapshot.nodes.find(({ node }) => node === last);
  return seen === undefined || seen.state === "up"
    ? ""
    : `; ${seen.node}, the last master, does not answer, so that nobody takes writes`;
}

/** A majority that names a master, and a minority that does not. Without a majority it is NO_MASTER. */
function disagreement({ topology, snapshot, reachable, failover }: View): Finding | null {
  const { master, epoch } = snapshot;
  if (master === null || failover) return null;
  const others = reachable.filter(
    (sentinel) =>
      sentinel.master !== null && (!sameNode(topology, sentinel.master, master) || sentinel.epoch !== epoch),
  );
  if (others.length === 0) return null;
  const opinions = others.map(
    (sentinel) =>
      `${sentinel.node} names ${nameAt(topology, sentinel.master ?? master)} at epoch ${sentinel.epoch ?? "unknown"}`,
  );
  return finding("SENTINELS_DISAGREE", "warning", null, {
    message: `the majority names ${nameAt(topology, master)} and the highest epoch is ${epoch ?? "unknown"}, but ${listed(opinions)}`,
    action: `right after a failover wait some seconds: vedette status --watch; if it stays, vedette connect ${others[0]?.node} -- SENTINEL REMOVE ${topology.name}, then vedette restart ${others[0]?.node}`,
  });
}

/** A Sentinel that watches nothing knows nothing, and needs no list of what. */
function knowledge(view: View, sentinel: SentinelSeen): (Finding | null)[] {
  if (sentinel.master === null) return [notMonitoring(view, sentinel)];
  return [
    tilt(view, sentinel),
    seesDown(view, sentinel),
    missesReplica(view, sentinel),
    missesPeer(view, sentinel),
    otherQuorum(view, sentinel),
    staleEntry(view, sentinel),
  ];
}

function notMonitoring({ topology }: View, { node }: SentinelSeen): Finding {
  return finding("SENTINEL_NOT_MONITORING", "error", node, {
    message: `${node} answers but does not watch a master called ${topology.name}`,
    action: `vedette restart ${node}`,
  });
}

function tilt({ topology }: View, { node, tilt: tilted }: SentinelSeen): Finding | null {
  if (!tilted) return null;
  return finding("SENTINEL_TILT", "warning", node, {
    message: `${node} is in TILT: its clock jumped or it was paused, and for ${topology.sentinel.periods.tilt / 1000} s it acts on nothing`,
    action: "vedette status --watch; if it returns, look for a paused or overloaded machine",
  });
}

/** It holds a node for down that answers us: wrong credentials, an address that only we can reach. */
function seesDown(view: View, sentinel: SentinelSeen): Finding | null {
  const { snapshot, topology, failover } = view;
  if (failover) return null;
  const answering = snapshot.nodes.filter((node) => node.state === "up");
  const wrong = answering.filter((node) => {
    if (sentinel.masterNode === node.node) return sentinel.flags.includes("s_down");
    const entry = sentinel.replicas.find((replica) => sameNode(topology, replica, node));
    return entry?.flags.includes("s_down") ?? false;
  });
  if (wrong.length === 0) return null;
  return finding("SENTINEL_SEES_DOWN", "warning", sentinel.node, {
    message: `${sentinel.node} holds ${listed(wrong.map((node) => node.node))} for down, though it answers us`,
    action: `vedette logs ${sentinel.node}; if it stays so: vedette restart ${sentinel.node}`,
  });
}

/** A replica that a Sentinel has not met is no candidate of its failover. */
function missesReplica({ snapshot, topology }: View, sentinel: SentinelSeen): Finding | null {
  const missing = snapshot.nodes.filter(
    (node) =>
      node.role === "replica" &&
      node.link === "up" &&
      node.node !== sentinel.masterNode &&
      !isHiddenNode(topology, node.node) &&
      !sentinel.replicas.some((replica) => sameNode(topology, replica, node)),
  );
  if (missing.length === 0) return null;
  return finding("SENTINEL_MISSES_REPLICA", "warning", sentinel.node, {
    message: `${sentinel.node} does not know ${listed(missing.map((node) => node.node))} yet: it asks the master every ${topology.sentinel.periods.info / 1000} s`,
    action: "vedette status --watch",
  });
}

function missesPeer({ topology, reachable }: View, sentinel: SentinelSeen): Finding | null {
  const { node, otherSentinels } = sentinel;
  const unreached = reachable.filter((other) => !isNew(other) && cannotReach(topology, sentinel, other));
  if (unreached.length > 0)
    return finding("SENTINEL_MISSES_PEER", "warning", node, {
      message: `${node} does not reach ${listed(unreached.map((other) => other.node))}, though Vedette does: a failover may have two leaders`,
      action: `vedette status --watch; if it stays, vedette logs ${node}`,
    });
  const expected = reachable.length - 1;
  if (otherSentinels === null || otherSentinels >= expected) return null;
  return finding("SENTINEL_MISSES_PEER", "warning", node, {
    message: `${node} knows ${otherSentinels} other Sentinels, expected ${expected}`,
    action: `vedette status --watch; if it stays, vedette logs ${node}`,
  });
}

/** Somebody used SENTINEL SET: failovers come by this number, and not by the one in the file. */
function otherQuorum({ topology }: View, { node, quorum }: SentinelSeen): Finding | null {
  const expected = topology.sentinel.quorum;
  if (quorum == null || quorum === expected) return null;
  return finding("SENTINEL_QUORUM", "warning", node, {
    message: `${node} begins a failover once ${quorum} Sentinels take the master for down, expected ${expected}`,
    action: "vedette doctor --fix",
  });
}

/**
 * Sentinel's lists only grow. A stale peer counts as a voter, a stale replica as a candidate. A server that is adopted has a
 * finding of its own, dead or alive: right after a failover its link seems to be down, until the Sentinel has asked it.
 */
function staleEntry({ topology, snapshot }: View, sentinel: SentinelSeen): Finding | null {
  const replicas = sentinel.replicas.filter((each) => !isGuest(snapshot, each));
  const strangers = staleEntries(topology, snapshot.sentinels.length, { ...sentinel, replicas });
  if (strangers.length === 0) return null;
  return finding("SENTINEL_STALE_ENTRY", "warning", sentinel.node, {
    message: `${sentinel.node} remembers ${listed(strangers)}, which vedette.yaml does not have`,
    action: "vedette reset",
  });
}
