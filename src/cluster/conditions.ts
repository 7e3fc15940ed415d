import { accepts } from "./candidates.ts";
import { foreignCure, foreignNodes, foreignSentence } from "./foreign.ts";
import { isGuest } from "./guest.ts";
import { pauseSentence } from "./pause.ts";
import { judgeElsewhere, forbid, judgeForeignReplicas } from "./judge/foreign.ts";
import { judgeRestore } from "./judge/unfinished.ts";
import { listed, type Refusal, type View } from "./view.ts";
import type { RedisSeen, SentinelSeen } from "./snapshot.ts";
import { rivals } from "./stale.ts";
import { isFull } from "./trouble.ts";

/** One thing that an operation needs: null when it is so. */
export type Condition = (view: View) => Refusal | null;

/** The usual advice when nodes are missing. */
export const UP = "vedette up, then vedette health";

/** Where addresses were changed since the start, each name may stand for another node than the one that answers. */
export function inPlace(view: View): Refusal | null {
  const finding = judgeElsewhere(view);
  return finding === null ? null : { reason: finding.message, next: finding.action };
}

/**
 * Another directory's cluster is none of our business, and we are none of its. A cluster of ours that lives
 * is not stopped by somebody who has the address of a dead replica.
 */
export function ours(view: View): Refusal | null {
  const lives =
    namedMasterUp(view) === null && view.snapshot.sentinels.every(({ foreign }) => foreign === null);
  return lives ? null : nobodyElse(view);
}

/** For what has a Sentinel choose among those that answer where it knows a replica. */
export function nobodyElse({ topology, snapshot }: View): Refusal | null {
  const found = foreignNodes(snapshot);
  if (found.length === 0) return null;
  return {
    reason: `${foreignSentence(found)}, not by ${topology.name} as it is kept in ${topology.stateDir}`,
    next: foreignCure(found[0]?.foreign),
  };
}

export function noOtherOperation({ snapshot: { operation } }: View): Refusal | null {
  // A repair by the steward ends by itself: the lease waits for it, and whoever has it looks again.
  if (operation === null || operation.kind === "repair") return null;
  return {
    reason: `${operation.name} is under way (process ${operation.pid})`,
    next: "wait until it has ended: vedette status --watch",
  };
}

/** For whatever would delete old data: it may be the only way back. */
export function noRestore(view: View): Refusal | null {
  const finding = judgeRestore(view);
  return finding === null ? null : { reason: finding.message, next: finding.action };
}

/** For whatever needs a failover to be possible. */
export function notPaused({ snapshot: { pause, observedAt } }: View): Refusal | null {
  if (pause === null) return null;
  return { reason: pauseSentence(pause, observedAt), next: "vedette resume" };
}

/** A Sentinel that lives and does not listen would go on with its short down-after as soon as it wakes up. */
export function sentinelsListen({ snapshot }: View): Refusal | null {
  const deaf = snapshot.sentinels.filter((sentinel) => !sentinel.up && sentinel.pid !== null);
  const [first] = deaf;
  if (first === undefined) {
    const heard = snapshot.sentinels.some((sentinel) => sentinel.up);
    return heard ? null : { reason: "no Sentinel runs: there is nothing to pause", next: UP };
  }
  return {
    reason: `${listed(deaf.map((sentinel) => sentinel.node))} cannot be told: ${first.reason ?? "no answer"}`,
    next: `vedette restart ${first.node}, then pause again`,
  };
}

/** Silence from before the pause would count against its length; within one it does not. */
export function masterUpUnlessPaused(view: View): Refusal | null {
  return view.snapshot.pause === null ? namedMasterUp(view) : null;
}

/** A node that a Sentinel forgets while the node is away may not be found again: an old master would come back as a second one. */
export function nobodyMissing({ snapshot, master }: View): Refusal | null {
  const away = [
    ...snapshot.nodes.filter((node) => node !== master && (node.state !== "up" || node.link !== "up")),
    ...snapshot.sentinels.filter((sentinel) => !sentinel.up || sentinel.tilt),
  ].map((each) => each.node);
  if (away.length === 0) return null;
  return {
    reason: `${listed(away)} ${away.length > 1 ? "are" : "is"} not well and would be forgotten: a node that the Sentinels do not know is neither redirected nor demoted when it returns, and a forgotten Sentinel makes the majority smaller`,
    next: "vedette up, or take out of vedette.yaml what is gone for good",
  };
}

export function quorum({ snapshot }: View): Refusal | null {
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
export function quorumButForTheGone(view: View): Refusal | null {
  const { quorum: own, sentinels } = view.snapshot;
  const countsOthers = ({ quorumOk, otherSentinels }: SentinelSeen) =>
    quorumOk !== false || (otherSentinels ?? 0) >= sentinels.length;
  return own.reachable >= own.needed && sentinels.every(countsOthers) ? null : quorum(view);
}

export function namedMasterUp({ snapshot, master }: View): Refusal | null {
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
  if (isFull(master))
    return { reason: `the master ${master.node} turns new clients away, us too`, next: "vedette status" };
  if (master.state !== "up") {
    return { reason: `the master ${master.node} is ${master.state}`, next: "vedette status --watch" };
  }
  if (master.role === "master") return null;
  return { reason: `${master.node} is named as master but is a replica`, next: "vedette status" };
}

export function oneMaster({ snapshot }: View): Refusal | null {
  const masters = snapshot.nodes.filter((node) => node.role === "master" && !node.fenced);
  if (masters.length < 2) return null;
  return { reason: `${listed(masters.map((node) => node.node))} are both masters`, next: "vedette status" };
}

export function writable({ master }: View): Refusal | null {
  if (master?.fenced !== true) return null;
  return {
    reason: `${master.node} refuses writes until the Sentinels have confirmed it`,
    next: "vedette status --watch",
  };
}

export function noFailover({ failover }: View): Refusal | null {
  if (!failover) return null;
  return { reason: "a failover is under way", next: "vedette status --watch" };
}

/** A server that is none of ours would become master, and our clients would follow it there. */
export function noStrangerFirst(view: View): Refusal | null {
  const finding = judgeForeignReplicas(view).find(({ severity }) => severity !== "info");
  if (finding !== undefined) return { reason: finding.message, next: finding.action };
  const [rival] = view.reachable.flatMap((sentinel) => rivals(view.topology, sentinel));
  if (rival === undefined) return null;
  // A master that was replaced has the default priority for a Sentinel until that has polled it as a replica (sentinelRefreshInstanceInfo).
  if (isGuest(view.snapshot, rival))
    return {
      reason: `the Sentinels may promote ${rival.host}:${rival.port}, the adopted server`,
      next: `after a switchover that ends within seconds: try again; else log in to it with redis-cli and type CONFIG SET replica-priority 0`,
    };
  const reason = `${rival.host}:${rival.port} is not yours, and the Sentinels may promote it`;
  return {
    reason,
    next: `${forbid(view.topology, rival)}; vedette reset has the Sentinels forget one that has gone`,
  };
}

/** A replica that every reachable Sentinel would take: whichever of them leads must find it. */
export function candidate(view: View): Refusal | null {
  const linked = replicasWithLink(view);
  if (linked.length === 0)
    return { reason: "no replica could take over: none has a link to the master", next: UP };
  const promotable = linked.filter((node) => (node.priority ?? 0) > 0);
  if (promotable.length === 0) {
    return { reason: "no replica may be promoted: all have replica-priority 0", next: UP };
  }
  const taken = promotable.filter((node) =>
    view.reachable.every((sentinel) => accepts(view, sentinel, node)),
  );
  if (taken.length > 0) return null;
  return {
    reason: `no replica is known as good to every Sentinel yet: they ask every ${view.topology.sentinel.periods.info / 1000} s`,
    next: "wait a little: vedette sentinel-status",
  };
}

export function linkedReplica(view: View): Refusal | null {
  if (replicasWithLink(view).length > 0) return null;
  return { reason: "no replica has a link to the master", next: UP };
}

export function replicasWithLink({ snapshot }: View): RedisSeen[] {
  return snapshot.nodes.filter(
    (node) => node.state === "up" && node.role === "replica" && node.link === "up",
  );
}

/** The named master, or a linked replica, which has its data. */
export function source(view: View): Refusal | null {
  return replicasWithLink(view).length > 0 ? null : namedMasterUp(view);
}
