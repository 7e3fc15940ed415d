import { doesMentionNode, listConvergenceIssues } from "../../cluster/settled.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { LegacyEndpoint } from "../../cluster/upkeep-seen.ts";
import type { LegacyAccess } from "../../runtimes/old-way.ts";
import { listAuxServices } from "../../topology/companions.ts";
import { describeExposure, hasAnonymousUser } from "../../topology/exposure.ts";
import {
  listAllNodes,
  findNode,
  type ClusterNode,
  type NodeId,
  type Topology,
} from "../../topology/model.ts";
import { PROXY_ID } from "../../topology/proxy.ts";
import type { TlsSettings } from "../../topology/security.ts";
import { ACL_USERS } from "../../topology/users.ts";
import type { Step } from "../steps.ts";
import { NODE_STOP_TIMEOUT_MS } from "./plan-down.ts";

/** The state of a cluster that runs at other addresses, or lets others in otherwise, before it does as the topology says. */
export interface AccessMigrationInputs {
  /** The topology with every node where it is now. */
  running: Topology;
  /** As it was seen there. */
  snapshot: Snapshot;
  /** The TLS that its nodes speak now; null for plain text. */
  tls: TlsSettings | null;
  /** Its users now, as a configuration has them: at data nodes, and at Sentinels. */
  users: LegacyAccess["users"];
  /** The same as the topology has them. */
  desiredUsers: LegacyAccess["users"];
  /** Nobody leads on from an old address without a steward. */
  hasSupervisor: boolean;
  /** The way that clients could still come since the change before this one. */
  previousLegacyAccess: LegacyAccess | null;
  /** Wall clock ms. */
  now: number;
}

/** Users of Vedette's own. */
const INTERNAL_USERS: ReadonlySet<string> = new Set(ACL_USERS.filter((user) => user !== "application"));

/** Why nodes cannot take it while they run, as the end of a sentence; null when they can. */
export function findOnlineMigrationBlocker(
  topology: Topology,
  { running, snapshot }: AccessMigrationInputs,
): string | null {
  const reason = findClusterStateBlocker(running, snapshot);
  if (reason !== null) return reason;
  return computePortMoveOrder(topology, running) === null ? "nodes take one another's places" : null;
}

/** Why the running cluster is not one in which nodes can be changed. */
function findClusterStateBlocker(running: Topology, snapshot: Snapshot): string | null {
  if (snapshot.pause !== null) return "failover is paused, which its Sentinels would forget";
  if (snapshot.guest) return `${snapshot.guest.host}:${snapshot.guest.port} is being adopted`;
  const problem = findUnsettledReason(running, snapshot);
  if (problem !== null) return problem;
  return snapshot.master?.node == null ? "its master is no node of this cluster" : null;
}

/** Of nodes that run; one that was stopped starts in the new way. */
export function findUnsettledReason(running: Topology, snapshot: Snapshot): string | null {
  const members = [...snapshot.nodes, ...snapshot.sentinels];
  const stopped = members.filter(({ pid, wanted }) => pid === null && !wanted).map(({ node }) => node);
  return listConvergenceIssues(running, snapshot).find((line) => !doesMentionNode(line, stopped)) ?? null;
}

/** Data nodes in an order in which each finds its port free; null where they change places in a circle. */
function computePortMoveOrder({ redis }: Topology, running: Topology): NodeId[] | null {
  const getCurrentPort = (id: NodeId) => findNode(running, id)?.port;
  let remaining = [...redis.nodes];
  const order: NodeId[] = [];
  while (remaining.length > 0) {
    const isPortFree = ({ id, port }: ClusterNode) =>
      remaining.every((other) => other.id === id || getCurrentPort(other.id) !== port);
    const next = remaining.find(isPortFree);
    if (next === undefined) return null;
    order.push(next.id);
    remaining = remaining.filter(({ id }) => id !== next.id);
  }
  return order;
}

/** Why there cannot be both ways, and the beginning of a sentence that says how there can. */
export interface LegacyAccessConflict {
  reason: string;
  hintPrefix: string;
}

/**
 * The way in that stays open beside the new one, so that clients can be told one after the other: old addresses lead on, and users come in
 * as before. Otherwise why there cannot be both.
 */
export function planLegacyAccess(
  topology: Topology,
  inputs: AccessMigrationInputs,
): LegacyAccess | LegacyAccessConflict {
  const { running, tls, users, hasSupervisor, previousLegacyAccess, now } = inputs;
  const { security } = topology;
  const vacated = hasSupervisor ? listVacatedAddresses(topology, running) : [];
  // Clients that come in by the way before the last one go on, too: their users are among those of now.
  const inherited = (previousLegacyAccess?.doors ?? []).filter((forwarder) =>
    canForwardPort(topology, forwarder),
  );
  const reason = findTlsConflict(topology, tls, vacated);
  if (reason !== null) return reason;
  const defaultUser = users.redis.find(([name]) => name === "default");
  const wasOpen = defaultUser?.includes("nopass") === true;
  // Redis refuses a password of who need not say any (authCommand), and the other way round.
  if (security.auth === "password" && wasOpen)
    return {
      reason: "clients without a password would be turned away",
      hintPrefix: "take `security.auth: acl`, with which both work for a time; or ",
    };
  if (security.auth === "off" && defaultUser?.includes("on") === true && !wasOpen)
    return { reason: "clients with a password would be turned away", hintPrefix: "" };
  const forwarders = [...vacated, ...inherited].map((forwarder) =>
    adaptForwarderTls(forwarder, tls, security.tls),
  );
  const legacyAccess = {
    since: now,
    doors: forwarders,
    users: selectLegacyUsers(topology, inputs),
    exposure: describeExposure(topology),
  };
  const bypass = explainCertificateBypass(topology, inputs, legacyAccess);
  return bypass === null
    ? legacyAccess
    : { reason: bypass, hintPrefix: "change `security.auth` and TLS in separate steps; or " };
}

/**
 * Explains how legacy access would admit a client that both the old and the new settings reject; null if it would not.
 *
 * Users apply to all ports. If one side relies on client certificates, its users must not meet the other side's ports.
 */
function explainCertificateBypass(
  { security }: Topology,
  inputs: AccessMigrationInputs,
  legacyAccess: LegacyAccess,
): string | null {
  const skipsCertificate = ({ plain, tls }: LegacyEndpoint) =>
    plain || (tls !== undefined && tls.clients !== "required");
  const requiredBefore =
    inputs.tls?.clients === "required" && !inputs.previousLegacyAccess?.doors.some(skipsCertificate);
  const requiredAfter = security.tls?.clients === "required";
  if (requiredBefore && !requiredAfter && security.auth !== "off" && legacyAccess.users.redis.length > 0)
    return "the previous users would be accepted without the client certificate that they need now";
  const wasOpen = !requiredBefore && hasAnonymousUser(inputs.users.redis);
  if (requiredAfter && security.auth === "off" && !wasOpen && legacyAccess.doors.some(skipsCertificate))
    return "the previous ports would accept clients with neither a password nor a client certificate";
  return null;
}

/** A port speaks TLS or does not: where that is switched, each node has to leave a door behind. */
function findTlsConflict(
  topology: Topology,
  currentTls: TlsSettings | null,
  forwarders: readonly LegacyEndpoint[],
): LegacyAccessConflict | null {
  if ((currentTls === null) === (topology.security.tls === null)) return null;
  if (listAllNodes(topology).every(({ id }) => forwarders.some(({ node }) => node === id))) return null;
  const canChangePorts = topology.runtime !== "docker";
  return {
    reason: `clients ${currentTls === null ? "without TLS would find TLS" : "with TLS would find plain text"} at the same ports`,
    hintPrefix: canChangePorts
      ? "give redis.port and sentinel.port other numbers as well, and the old ones lead on until nobody needs them; or "
      : "",
  };
}

/** Its clients go on speaking what they do, whatever the nodes spoke (`was`) and will. */
function adaptForwarderTls(
  { plain, tls, ...address }: LegacyEndpoint,
  currentTls: TlsSettings | null,
  desiredTls: TlsSettings | null,
): LegacyEndpoint {
  const clientTls = plain ? null : (tls ?? currentTls);
  if (clientTls === null) return { ...address, plain: desiredTls !== null };
  return { ...address, plain: false, ...(desiredTls === null && { tls: clientTls }) };
}

/** Where nodes were, and nobody is to be. */
function listVacatedAddresses(topology: Topology, running: Topology): LegacyEndpoint[] {
  return listAllNodes(running)
    .map(({ id, host, port }) => ({ node: id, host, port, plain: false }))
    .filter((forwarder) => canForwardPort(topology, forwarder));
}

function canForwardPort(topology: Topology, { node, port }: LegacyEndpoint): boolean {
  const members = [...listAllNodes(topology), ...listAuxServices(topology)];
  return findNode(topology, node) !== null && members.every((each) => each.port !== port);
}

/** Names under which clients come: what is Vedette's own goes over to the new way by itself. */
function selectLegacyUsers(
  { security }: Topology,
  { users, desiredUsers }: AccessMigrationInputs,
): LegacyAccess["users"] {
  const selectUsers = (kind: keyof LegacyAccess["users"]) =>
    users[kind].flatMap((currentRules): string[][] => {
      const [name = ""] = currentRules;
      if (INTERNAL_USERS.has(name) || !currentRules.includes("on")) return [];
      const desiredRules = desiredUsers[kind].find((rules) => rules[0] === name);
      // A client that need not authenticate has the user `default`, which is off where there are others.
      if (desiredRules === undefined || (name === "default" && security.auth === "acl"))
        return [currentRules];
      const passwords = currentRules.filter((rule) => rule.startsWith("#") && !desiredRules.includes(rule));
      return passwords.length === 0 ? [] : [[...desiredRules, ...passwords]];
    });
  return { redis: selectUsers("redis"), sentinel: selectUsers("sentinel") };
}

/**
 * Has running nodes go over to the new way: they keep their clients and their data, and take it between two commands. Sentinels have no
 * such setting: they end and start anew, and until then nobody would replace a master that dies.
 */
export function planAccessMigration(
  topology: Topology,
  {
    running,
    snapshot: { nodes, companions: auxServices },
  }: Pick<AccessMigrationInputs, "running" | "snapshot">,
  legacyAccess: LegacyAccess | null,
): Step[] {
  const sentinels = topology.sentinel.nodes.map(({ id }) => id);
  const isRunning = (id: NodeId) => nodes.some(({ node, pid }) => node === id && pid !== null);
  const order = (computePortMoveOrder(topology, running) ?? []).filter(isRunning);
  // One waits for another only where it is to have that one's port.
  const hasPortOverlap = topology.redis.nodes.some(({ id, port }) =>
    running.redis.nodes.some((other) => other.id !== id && other.port === port),
  );
  const batches = hasPortOverlap ? order.map((id) => [id]) : [order];
  const isProxyRunning = auxServices.some(({ node, pid }) => node === PROXY_ID && pid !== null);
  const holdProxySteps: Step[] = isProxyRunning ? [{ do: "hold-proxy" }] : [];
  return [
    { do: "stop-steward", deadlineMs: NODE_STOP_TIMEOUT_MS },
    { do: "begin-new-way", oldWay: legacyAccess },
    // It would throw out everybody once no majority of the Sentinels names a master; the master itself leaves its clients in peace.
    ...holdProxySteps,
    { do: "go-over", resting: sentinels, together: batches, deadlineMs: NODE_STOP_TIMEOUT_MS },
    { do: "note-places" },
    // It may have to come in otherwise now.
    ...(isProxyRunning ? [{ do: "prepare-companions" } as const] : []),
    ...holdProxySteps,
    { do: "start-again", nodes: sentinels },
    // Here and not with all that `up` does next: where it has retired nobody new comes in before.
    ...(isProxyRunning ? [{ do: "release-proxy" } as const] : []),
    { do: "end-new-way" },
  ];
}
