import prettyMs from "pretty-ms";
import { finding, type Finding } from "../finding.ts";
import type { RedisSeen, SentinelSeen } from "../snapshot.ts";
import { cutShort, isGuest } from "../guest.ts";
import { isAway } from "../stale.ts";
import { pauseSentence } from "../pause.ts";
import { isFull, NOT_YET } from "../trouble.ts";
import { bestCandidate } from "../candidates.ts";
import { replicasWithLink } from "../conditions.ts";
import { configured, listed, nameAt, type View } from "../view.ts";
import { whyIrreplaceable } from "../replaceable.ts";
import { cureOf, cureOfWaiting } from "./cure.ts";
import { overrule } from "./foreign.ts";

/** Is there one master, the one that the Sentinels name, and does it take writes? */
export function judgeMaster(view: View): Finding[] {
  return [
    noMaster(view),
    masterUnknown(view),
    adopting(view),
    masterDown(view),
    masterIsReplica(view),
    ...strayMasters(view),
    ...fencedMasters(view),
    tooFewReplicas(view),
    failoverInProgress(view),
  ].filter((each) => each !== null);
}

/** Too few Sentinels to name anybody is NO_QUORUM, and a failover that has not been told yet is no dispute. */
function noMaster({ topology, snapshot, reachable, failover }: View): Finding | null {
  if (snapshot.master !== null || failover || snapshot.quorum.reachable < snapshot.quorum.needed) return null;
  const opinions = reachable.map(
    ({ node, master }) => `${node} names ${master === null ? "nobody" : nameAt(topology, master)}`,
  );
  if (reachable.every(({ master }) => master === null)) return null;
  return finding("NO_MASTER", "error", null, {
    message: `no majority of the Sentinels names one master: ${listed(opinions)}`,
    action: "vedette sentinel-status",
  });
}

function masterUnknown(view: View): Finding | null {
  const { master } = view.snapshot;
  if (master === null || master.node !== null || isGuest(view.snapshot, master)) return null;
  // A replica that the Sentinels have not polled yet is fit a moment later.
  const heir = bestCandidate(view) ?? replicasWithLink(view)[0]?.node ?? null;
  return finding("MASTER_UNKNOWN", "error", null, {
    message: `the Sentinels name ${master.host}:${master.port} as master, which is no node of this cluster`,
    action:
      heir === null
        ? "vedette down, then vedette up --force-master NODE, with the node whose data you want to keep"
        : view.topology.security.auth === "off"
          ? `vedette switchover --to ${heir}`
          : overrule(view),
  });
}

/** Meant so, until the old server is not needed any more. */
function adopting({ topology, snapshot, reachable }: View): Finding | null {
  const { guest, master } = snapshot;
  if (!guest) return null;
  const server = `${guest.host}:${guest.port}`;
  const found = (severity: Finding["severity"], message: string, action: string) =>
    finding("ADOPTING", severity, null, { message, action });
  const half = cutShort(guest);
  if (half !== null) return found("warning", half.reason, half.next);
  if (master !== null && isGuest(snapshot, master))
    return found(
      "info",
      `the master is ${server}, which ${topology.name} copies to take its place`,
      "vedette switchover makes a node of the cluster master; vedette adopt --back leaves that server as it was",
    );
  // A failover makes each Sentinel forget what it knew of a replica: one without a run id it has not asked since.
  const mayCopy = ({ linkUp, flags, runId }: SentinelSeen["replicas"][number]) =>
    runId === null ? !flags.includes("s_down") : linkUp && !isAway(flags);
  const copies = reachable.some(({ replicas }) =>
    replicas.some((each) => isGuest(snapshot, each) && mayCopy(each)),
  );
  // The Sentinels' knowledge is up to ten seconds old: they may have asked while it waited for the proxy, as a master still.
  const followers = snapshot.nodes.find(({ node }) => node === master?.node)?.connectedReplicas ?? 0;
  const isCounted =
    reachable.length > 0 &&
    reachable.every(
      ({ replicas }) => replicas.some((each) => isGuest(snapshot, each)) && replicas.length === followers,
    );
  if (!copies && !isCounted)
    return found(
      "warning",
      `${server}, whose place ${topology.name} has taken, does not copy the master: what clients write there is lost`,
      "stop it, then vedette adopt --finish",
    );
  return found(
    "info",
    `${server}, whose place ${topology.name} has taken, copies the master: the way back`,
    "once no client is there any more: stop it, then vedette adopt --finish; vedette adopt --back makes it master again",
  );
}

/** A master that rejects our password, is full or still loads has its own finding. */
function masterDown(view: View): Finding | null {
  const { master, masterUp, failover, topology, snapshot } = view;
  if (master === null || masterUp || master.authError || isFull(master)) return null;
  const after = prettyMs(topology.sentinel.downAfterMs);
  const { pause } = snapshot;
  const others = snapshot.nodes.filter(({ node, state }) => node !== master.node && state === "up");
  const why = whyIrreplaceable(topology, snapshot, master.node);
  // A Sentinel begins one also where there is nobody to promote (sentinelFailoverSelectSlave then gives it up).
  const underWay = failover && others.length > 0;
  const willFailOver = pause === null && why === null;
  const outlook = underWay
    ? "a failover is under way"
    : willFailOver
      ? `the Sentinels promote a replica once it has been silent for ${after}`
      : pause === null
        ? `no failover can happen: ${why}`
        : `nobody is promoted: ${pauseSentence(pause, snapshot.observedAt)}`;
  return finding("MASTER_DOWN", "error", master.node, {
    message: `the master ${master.node} ${silence(master)}; ${outlook}`,
    action:
      willFailOver || underWay
        ? "vedette status --watch"
        : (cureOf(view, master) ??
          `${bringBack(view, master)}${pause === null ? "" : ", or vedette resume"}`),
  });
}

/** A node that hangs, or waits to start, runs already: `start` would do nothing. */
function bringBack(view: View, seen: RedisSeen): string {
  const { node, state, reason } = seen;
  if (reason === NOT_YET) return "vedette status --watch";
  if (state === "waiting") return cureOfWaiting(view, seen);
  return `vedette ${state === "unreachable" ? "restart" : "start"} ${node}`;
}

function silence({ state, reason }: RedisSeen): string {
  const what =
    state === "waiting"
      ? "waits to be started"
      : state === "unreachable"
        ? "does not answer"
        : "is not running";
  return reason === null ? what : `${what} (${reason})`;
}

/** The node that everybody is sent to refuses writes: configurations were put back after a failover. */
function masterIsReplica({ master, topology, failover }: View): Finding | null {
  if (master === null || master.role !== "replica" || failover) return null;
  const follows = master.follows === null ? "another node" : nameAt(topology, master.follows);
  return finding("MASTER_IS_REPLICA", "error", master.node, {
    message: `the Sentinels name ${master.node} as master but it is a replica of ${follows}`,
    action: `vedette restart ${master.node}`,
  });
}

/** Masters beside the named one. A fenced one takes no writes and is reported as such. */
function strayMasters(view: View): Finding[] {
  const { snapshot, master, failover } = view;
  const writable = snapshot.nodes.filter((node) => node.role === "master" && !node.fenced);
  const strays = writable.filter((node) => node.node !== master?.node);
  if (writable.length > 1) {
    const others = master !== null && strays.length < writable.length ? strays : writable;
    return others.map((node) => twoMasters(view, node, writable));
  }
  if (failover || snapshot.master === null) return [];
  return strays.map((node) => notNamed(view, node));
}

function twoMasters({ master }: View, node: RedisSeen, writable: RedisSeen[]): Finding {
  const names = listed(writable.map((each) => each.node));
  const fate =
    master === null || master.node === node.node
      ? "only one of them keeps its writes"
      : `${master.node} is the named one, so ${node.node} will be demoted and loses what it takes now`;
  return finding("TWO_MASTERS", "error", node.node, {
    message: `${names} both take writes as master: ${fate}`,
    action:
      master === null || master.node === node.node
        ? "vedette sentinel-status"
        : `vedette restart ${node.node}`,
  });
}

function notNamed({ snapshot, topology }: View, node: RedisSeen): Finding {
  const named = snapshot.master === null ? "nobody" : nameAt(topology, snapshot.master);
  return finding("MASTER_NOT_NAMED", "error", node.node, {
    message: `${node.node} takes writes as master but the Sentinels name ${named}: its writes will be lost`,
    action: `vedette restart ${node.node}`,
  });
}

function fencedMasters({ snapshot, master }: View): Finding[] {
  return snapshot.nodes
    .filter((node) => node.fenced)
    .map((node) =>
      finding("MASTER_FENCED", node.node === master?.node ? "error" : "warning", node.node, {
        message: `${node.node} started as master and refuses writes until the Sentinels have confirmed it twice`,
        action: `vedette status --watch; if it stays, vedette logs ${node.node}`,
      }),
    );
}

/** `min-replicas-to-write` unmet: the master answers NOREPLICAS to every write. A linked replica that hangs does not count. */
function tooFewReplicas(view: View): Finding | null {
  const { master, snapshot } = view;
  if (master === null || master.minReplicas === null || master.fenced) return null;
  const { toWrite, good } = master.minReplicas;
  if (good >= toWrite) return null;
  const hung = snapshot.nodes.find(({ node, state }) => node !== master.node && state === "unreachable");
  // More than the topology asks for: `up` would change nothing.
  const byHand = toWrite > (configured(view, master.node)?.minReplicas.toWrite ?? toWrite);
  return finding("TOO_FEW_REPLICAS", "error", master.node, {
    message: `${master.node} refuses writes: ${good} replicas acknowledge them, min-replicas-to-write asks for ${toWrite}`,
    action:
      hung === undefined ? (byHand ? "vedette doctor --fix" : "vedette up") : `vedette restart ${hung.node}`,
  });
}

function failoverInProgress({ failover, reachable }: View): Finding | null {
  if (!failover) return null;
  const leaders = reachable
    .filter(({ flags }) => flags.includes("failover_in_progress"))
    .map(({ node }) => node);
  return finding("FAILOVER_IN_PROGRESS", "warning", null, {
    message: `a failover is under way, led by ${listed(leaders)}`,
    action: "vedette status --watch",
  });
}
