import { mentions, unsettled } from "../../cluster/settled.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { OldDoor } from "../../cluster/upkeep-seen.ts";
import type { OldWay } from "../../runtimes/old-way.ts";
import { companions } from "../../topology/companions.ts";
import { describeExposure, hasAnonymousUser } from "../../topology/exposure.ts";
import { allNodes, findNode, type ClusterNode, type NodeId, type Topology } from "../../topology/model.ts";
import { PROXY } from "../../topology/proxy.ts";
import type { TlsSettings } from "../../topology/security.ts";
import { USERS } from "../../topology/users.ts";
import type { Step } from "../steps.ts";
import { STOP_DEADLINE_MS } from "./plan-down.ts";

/** The state of a cluster that runs at other addresses, or lets others in otherwise, before it does as the topology says. */
export interface OldWayFacts {
  /** The topology with every node where it is now. */
  running: Topology;
  /** As it was seen there. */
  snapshot: Snapshot;
  /** The TLS that its nodes speak now; null for plain text. */
  tls: TlsSettings | null;
  /** Its users now, as a configuration has them: at data nodes, and at Sentinels. */
  users: OldWay["users"];
  /** The same as the topology has them. */
  next: OldWay["users"];
  /** Nobody leads on from an old address without a steward. */
  steward: boolean;
  /** The way that clients could still come since the change before this one. */
  before: OldWay | null;
  /** Wall clock ms. */
  now: number;
}

/** Users of Vedette's own. */
const OWN: ReadonlySet<string> = new Set(USERS.filter((user) => user !== "application"));

/** Why nodes cannot take it while they run, as the end of a sentence; null when they can. */
export function whyNotRunning(topology: Topology, { running, snapshot }: OldWayFacts): string | null {
  const why = whyNotNow(running, snapshot);
  if (why !== null) return why;
  return movingOrder(topology, running) === null ? "nodes take one another's places" : null;
}

/** Why the running cluster is not one in which nodes can be changed. */
function whyNotNow(running: Topology, snapshot: Snapshot): string | null {
  if (snapshot.pause !== null) return "failover is paused, which its Sentinels would forget";
  if (snapshot.guest) return `${snapshot.guest.host}:${snapshot.guest.port} is being adopted`;
  const missing = whatIsMissing(running, snapshot);
  if (missing !== null) return missing;
  return snapshot.master?.node == null ? "its master is no node of this cluster" : null;
}

/** Of nodes that run; one that was stopped starts in the new way. */
export function whatIsMissing(running: Topology, snapshot: Snapshot): string | null {
  const all = [...snapshot.nodes, ...snapshot.sentinels];
  const stopped = all.filter(({ pid, wanted }) => pid === null && !wanted).map(({ node }) => node);
  return unsettled(running, snapshot).find((line) => !mentions(line, stopped)) ?? null;
}

/** Data nodes in an order in which each finds its port free; null where they change places in a circle. */
function movingOrder({ redis }: Topology, running: Topology): NodeId[] | null {
  const portNow = (id: NodeId) => findNode(running, id)?.port;
  let left = [...redis.nodes];
  const order: NodeId[] = [];
  while (left.length > 0) {
    const isFree = ({ id, port }: ClusterNode) =>
      left.every((other) => other.id === id || portNow(other.id) !== port);
    const next = left.find(isFree);
    if (next === undefined) return null;
    order.push(next.id);
    left = left.filter(({ id }) => id !== next.id);
  }
  return order;
}

/** Why there cannot be both ways, and the beginning of a sentence that says how there can. */
export interface NotBoth {
  not: string;
  next: string;
}

/**
 * The way in that stays open beside the new one, so that clients can be told one after the other: old addresses lead on, and users come in
 * as before. Otherwise why there cannot be both.
 */
export function oldWayBeside(topology: Topology, facts: OldWayFacts): OldWay | NotBoth {
  const { running, tls, users, steward, before, now } = facts;
  const { security } = topology;
  const left = steward ? oldAddresses(topology, running) : [];
  // Clients that come in by the way before the last one go on, too: their users are among those of now.
  const kept = (before?.doors ?? []).filter((door) => isFree(topology, door));
  const why = whyNotBothTls(topology, tls, left);
  if (why !== null) return why;
  const everybody = users.redis.find(([name]) => name === "default");
  const wasOpen = everybody?.includes("nopass") === true;
  // Redis refuses a password of who need not say any (authCommand), and the other way round.
  if (security.auth === "password" && wasOpen)
    return {
      not: "clients without a password would be turned away",
      next: "take `security.auth: acl`, with which both work for a time; or ",
    };
  if (security.auth === "off" && everybody?.includes("on") === true && !wasOpen)
    return { not: "clients with a password would be turned away", next: "" };
  const doors = [...left, ...kept].map((door) => turned(door, tls, security.tls));
  const way = { since: now, doors, users: stillValid(topology, facts), exposure: describeExposure(topology) };
  const bypass = explainCertificateBypass(topology, facts, way);
  return bypass === null
    ? way
    : { not: bypass, next: "change `security.auth` and TLS in separate steps; or " };
}

/**
 * Explains how legacy access would admit a client that both the old and the new settings reject; null if it would not.
 *
 * Users apply to all ports. If one side relies on client certificates, its users must not meet the other side's ports.
 */
function explainCertificateBypass({ security }: Topology, facts: OldWayFacts, way: OldWay): string | null {
  const skipsCertificate = ({ plain, tls }: OldDoor) =>
    plain || (tls !== undefined && tls.clients !== "required");
  const requiredBefore = facts.tls?.clients === "required" && !facts.before?.doors.some(skipsCertificate);
  const requiredAfter = security.tls?.clients === "required";
  if (requiredBefore && !requiredAfter && security.auth !== "off" && way.users.redis.length > 0)
    return "the previous users would be accepted without the client certificate that they need now";
  const wasOpen = !requiredBefore && hasAnonymousUser(facts.users.redis);
  if (requiredAfter && security.auth === "off" && !wasOpen && way.doors.some(skipsCertificate))
    return "the previous ports would accept clients with neither a password nor a client certificate";
  return null;
}

/** A port speaks TLS or does not: where that is switched, each node has to leave a door behind. */
function whyNotBothTls(
  topology: Topology,
  was: TlsSettings | null,
  doors: readonly OldDoor[],
): NotBoth | null {
  if ((was === null) === (topology.security.tls === null)) return null;
  if (allNodes(topology).every(({ id }) => doors.some(({ node }) => node === id))) return null;
  const canChangePorts = topology.runtime !== "docker";
  return {
    not: `clients ${was === null ? "without TLS would find TLS" : "with TLS would find plain text"} at the same ports`,
    next: canChangePorts
      ? "give redis.port and sentinel.port other numbers as well, and the old ones lead on until nobody needs them; or "
      : "",
  };
}

/** Its clients go on speaking what they do, whatever the nodes spoke (`was`) and will. */
function turned(
  { plain, tls, ...place }: OldDoor,
  was: TlsSettings | null,
  will: TlsSettings | null,
): OldDoor {
  const theirs = plain ? null : (tls ?? was);
  if (theirs === null) return { ...place, plain: will !== null };
  return { ...place, plain: false, ...(will === null && { tls: theirs }) };
}

/** Where nodes were, and nobody is to be. */
function oldAddresses(topology: Topology, running: Topology): OldDoor[] {
  return allNodes(running)
    .map(({ id, host, port }) => ({ node: id, host, port, plain: false }))
    .filter((door) => isFree(topology, door));
}

function isFree(topology: Topology, { node, port }: OldDoor): boolean {
  const all = [...allNodes(topology), ...companions(topology)];
  return findNode(topology, node) !== null && all.every((each) => each.port !== port);
}

/** Names under which clients come: what is Vedette's own goes over to the new way by itself. */
function stillValid({ security }: Topology, { users, next }: OldWayFacts): OldWay["users"] {
  const kept = (kind: keyof OldWay["users"]) =>
    users[kind].flatMap((before): string[][] => {
      const [name = ""] = before;
      if (OWN.has(name) || !before.includes("on")) return [];
      const then = next[kind].find((rules) => rules[0] === name);
      // A client that need not authenticate has the user `default`, which is off where there are others.
      if (then === undefined || (name === "default" && security.auth === "acl")) return [before];
      const passwords = before.filter((rule) => rule.startsWith("#") && !then.includes(rule));
      return passwords.length === 0 ? [] : [[...then, ...passwords]];
    });
  return { redis: kept("redis"), sentinel: kept("sentinel") };
}

/**
 * Has running nodes go over to the new way: they keep their clients and their data, and take it between two commands. Sentinels have no
 * such setting: they end and start anew, and until then nobody would replace a master that dies.
 */
export function planNewWay(
  topology: Topology,
  { running, snapshot: { nodes, companions: beside } }: Pick<OldWayFacts, "running" | "snapshot">,
  oldWay: OldWay | null,
): Step[] {
  const sentinels = topology.sentinel.nodes.map(({ id }) => id);
  const isThere = (id: NodeId) => nodes.some(({ node, pid }) => node === id && pid !== null);
  const order = (movingOrder(topology, running) ?? []).filter(isThere);
  // One waits for another only where it is to have that one's port.
  const waits = topology.redis.nodes.some(({ id, port }) =>
    running.redis.nodes.some((other) => other.id !== id && other.port === port),
  );
  const together = waits ? order.map((id) => [id]) : [order];
  const proxyRuns = beside.some(({ node, pid }) => node === PROXY && pid !== null);
  const held: Step[] = proxyRuns ? [{ do: "hold-proxy" }] : [];
  return [
    { do: "stop-steward", deadlineMs: STOP_DEADLINE_MS },
    { do: "begin-new-way", oldWay },
    // It would throw out everybody once no majority of the Sentinels names a master; the master itself leaves its clients in peace.
    ...held,
    { do: "go-over", resting: sentinels, together, deadlineMs: STOP_DEADLINE_MS },
    { do: "note-places" },
    // It may have to come in otherwise now.
    ...(proxyRuns ? [{ do: "prepare-companions" } as const] : []),
    ...held,
    { do: "start-again", nodes: sentinels },
    // Here and not with all that `up` does next: where it has retired nobody new comes in before.
    ...(proxyRuns ? [{ do: "release-proxy" } as const] : []),
    { do: "end-new-way" },
  ];
}
