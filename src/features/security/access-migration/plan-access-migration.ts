import { isIssueAbout, findConvergenceIssues } from "../../../cluster/convergence.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { ForwardedOldNodeAddress } from "../../../cluster/maintenance-status.ts";
import type { LegacyAccess } from "../../../state/legacy-access-record.ts";
import { listAuxServices } from "../../../config/aux-services.ts";
import { describeNetworkExposure, hasAnonymousUser } from "../../../config/exposure.ts";
import {
  listAllNodes,
  findNode,
  type ClusterNode,
  type NodeId,
  type Topology,
  type RuntimeKind,
} from "../../../config/topology.ts";
import { PROXY_ID } from "../../../config/settings/proxy-settings.ts";
import type { TlsSettings } from "../../../config/settings/security-settings.ts";
import { ACL_USERS } from "../../../config/acl-users.ts";
import type { Step } from "../../../engine/steps.ts";
import { NODE_STOP_TIMEOUT_MS } from "../../../engine/common-steps.ts";

/**
 * The state of a running cluster whose addresses or access settings differ from the topology, before it is
 * migrated.
 */
export interface AccessMigrationInputs {
  /** The topology with each node at its current address. */
  running: Topology;
  /** The snapshot taken at the current addresses. */
  snapshot: Snapshot;
  /** The TLS settings that the nodes currently use, or null for plaintext. */
  tls: TlsSettings | null;
  /** The current ACL users of the data nodes and Sentinels, in configuration file form. */
  users: LegacyAccess["users"];
  /** The ACL users that the topology defines, in configuration file form. */
  desiredUsers: LegacyAccess["users"];
  /** Whether the cluster has a supervisor, which is required to forward old ports. */
  hasSupervisor: boolean;
  /** The legacy access that is still open from the previous migration, if any. */
  previousLegacyAccess: LegacyAccess | null;
  /** The current time (Unix ms). */
  now: number;
}

/** The ACL users that Vedette itself uses. */
const INTERNAL_USERS: ReadonlySet<string> = new Set(ACL_USERS.filter((user) => user !== "application"));

/**
 * Returns why the nodes cannot be migrated while they run, as a clause for a message, or null if they can.
 */
export function findOnlineMigrationBlocker(
  topology: Topology,
  { running, snapshot }: AccessMigrationInputs,
): string | null {
  const reason = findClusterStateBlocker(running, snapshot);
  if (reason !== null) return reason;
  return computePortMoveOrder(topology, running) === null ? "nodes would swap ports with each other" : null;
}

/** Returns why the current state of the cluster does not allow changing nodes, or null if it does. */
function findClusterStateBlocker(running: Topology, snapshot: Snapshot): string | null {
  if (snapshot.pause !== null)
    return "failover is paused, and restarting the Sentinels would cancel the pause";
  if (snapshot.externalMaster)
    return `${snapshot.externalMaster.host}:${snapshot.externalMaster.port} is being adopted`;
  const problem = findClusterUnsettledReason(running, snapshot);
  if (problem !== null) return problem;
  return snapshot.master?.node == null ? "the master is not a node of this cluster" : null;
}

/**
 * Returns the first reason why the cluster is not settled, or null. Ignores nodes that were stopped on
 * purpose, since they will start with the new settings.
 */
export function findClusterUnsettledReason(running: Topology, snapshot: Snapshot): string | null {
  const members = [...snapshot.nodes, ...snapshot.sentinels];
  const stopped = members.filter(({ pid, shouldRun }) => pid === null && !shouldRun).map(({ node }) => node);
  return (
    findConvergenceIssues(running, snapshot).find((issue) => !isIssueAbout(issue, stopped))?.message ?? null
  );
}

/**
 * Orders the data nodes so that each node's new port is free when its turn comes. Returns null if the port
 * changes form a cycle.
 */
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

/**
 * The reason why legacy access cannot coexist with the new settings, and the start of a hint that names a
 * workaround.
 */
export interface LegacyAccessConflict {
  reason: string;
  hintPrefix: string;
}

/**
 * Computes the legacy access that stays open alongside the new settings, so that clients can be migrated one
 * at a time: old ports are forwarded and old users stay valid. Returns a conflict if the two cannot coexist.
 */
export function planLegacyAccess(
  topology: Topology,
  inputs: AccessMigrationInputs,
): LegacyAccess | LegacyAccessConflict {
  const { running, tls, users, hasSupervisor, previousLegacyAccess, now } = inputs;
  const { security } = topology;
  const vacated = hasSupervisor ? listVacatedAddresses(topology, running) : [];
  // Keep the forwarders of the previous migration as well. Its users are already among the current users.
  const inherited = (previousLegacyAccess?.forwarders ?? []).filter((forwarder) =>
    canForwardPort(topology, forwarder),
  );
  const reason = findTlsConflict(topology, tls, vacated);
  if (reason !== null) return reason;
  const defaultUser = users.redis.find(([name]) => name === "default");
  const wasOpen = defaultUser?.includes("nopass") === true;
  // Redis rejects a password for a user that needs none (authCommand), and vice versa.
  if (security.auth === "password" && wasOpen)
    return {
      reason: "clients without a password would be rejected",
      hintPrefix:
        "use `security.auth: acl`, which accepts clients with and without a password during the migration; or ",
    };
  if (security.auth === "off" && defaultUser?.includes("on") === true && !wasOpen)
    return { reason: "clients with a password would be rejected", hintPrefix: "" };
  const forwarders = [...vacated, ...inherited].map((forwarder) =>
    adaptForwarderTls(forwarder, tls, security.tls),
  );
  const legacyAccess = {
    since: now,
    forwarders,
    users: selectLegacyUsers(topology, inputs),
    exposure: describeNetworkExposure(topology),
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
  const skipsCertificate = ({ isPlaintext, tls }: ForwardedOldNodeAddress) =>
    isPlaintext || (tls !== undefined && tls.clients !== "required");
  const requiredBefore =
    inputs.tls?.clients === "required" && !inputs.previousLegacyAccess?.forwarders.some(skipsCertificate);
  const requiredAfter = security.tls?.clients === "required";
  if (requiredBefore && !requiredAfter && security.auth !== "off" && legacyAccess.users.redis.length > 0)
    return "the previous users would be accepted without the client certificate that they need now";
  const wasOpen = !requiredBefore && hasAnonymousUser(inputs.users.redis);
  if (requiredAfter && security.auth === "off" && !wasOpen && legacyAccess.forwarders.some(skipsCertificate))
    return "the previous ports would accept clients with neither a password nor a client certificate";
  return null;
}

/** Whether a running node can move to another port. Docker publishes a container's ports when it creates it. */
const CAN_CHANGE_PORTS_LIVE: Record<RuntimeKind, boolean> = {
  local: true,
  docker: false,
  kubernetes: true,
  hosts: false,
};

/**
 * Returns a conflict if TLS is switched on or off and some node has no vacated port to forward. A port serves
 * either TLS or plaintext, never both.
 */
function findTlsConflict(
  topology: Topology,
  currentTls: TlsSettings | null,
  forwarders: readonly ForwardedOldNodeAddress[],
): LegacyAccessConflict | null {
  if ((currentTls === null) === (topology.security.tls === null)) return null;
  if (listAllNodes(topology).every(({ id }) => forwarders.some(({ node }) => node === id))) return null;
  return {
    reason:
      currentTls === null
        ? "plaintext clients would be rejected because their ports would require TLS"
        : "TLS clients would be rejected because their ports would accept only plaintext",
    hintPrefix: CAN_CHANGE_PORTS_LIVE[topology.runtime]
      ? "also change redis.port and sentinel.port, so that the old ports are forwarded until no client uses them; or "
      : "",
  };
}

/**
 * Configures a port forwarder so that its clients can keep using their protocol (TLS or plaintext) when the
 * nodes switch to the desired TLS settings.
 */
function adaptForwarderTls(
  { isPlaintext, tls, ...address }: ForwardedOldNodeAddress,
  currentTls: TlsSettings | null,
  desiredTls: TlsSettings | null,
): ForwardedOldNodeAddress {
  const clientTls = isPlaintext ? null : (tls ?? currentTls);
  if (clientTls === null) return { ...address, isPlaintext: desiredTls !== null };
  return { ...address, isPlaintext: false, ...(desiredTls === null && { tls: clientTls }) };
}

/** Lists the nodes' current addresses whose ports are unused in the new topology. */
function listVacatedAddresses(topology: Topology, running: Topology): ForwardedOldNodeAddress[] {
  return listAllNodes(running)
    .map(({ id, host, port }) => ({ node: id, host, port, isPlaintext: false }))
    .filter((forwarder) => canForwardPort(topology, forwarder));
}

function canForwardPort(topology: Topology, { node, port }: ForwardedOldNodeAddress): boolean {
  const members = [...listAllNodes(topology), ...listAuxServices(topology)];
  return findNode(topology, node) !== null && members.every((each) => each.port !== port);
}

/**
 * Returns the ACL rules that keep the clients' old credentials valid. Vedette's internal users are excluded,
 * because they switch to the new settings automatically.
 */
function selectLegacyUsers(
  { security }: Topology,
  { users, desiredUsers }: AccessMigrationInputs,
): LegacyAccess["users"] {
  const selectUsers = (kind: keyof LegacyAccess["users"]) =>
    users[kind].flatMap((currentRules): string[][] => {
      const [name = ""] = currentRules;
      if (INTERNAL_USERS.has(name) || !currentRules.includes("on")) return [];
      const desiredRules = desiredUsers[kind].find((rules) => rules[0] === name);
      // Unauthenticated clients use the `default` user, which ACL mode disables, so keep its old rules.
      if (desiredRules === undefined || (name === "default" && security.auth === "acl"))
        return [currentRules];
      const passwords = currentRules.filter((rule) => rule.startsWith("#") && !desiredRules.includes(rule));
      return passwords.length === 0 ? [] : [[...desiredRules, ...passwords]];
    });
  return { redis: selectUsers("redis"), sentinel: selectUsers("sentinel") };
}

/**
 * Plans the migration of running nodes to new addresses and access settings.
 *
 * Data nodes apply the change online and keep their clients and data. Sentinels cannot be reconfigured that
 * way and are restarted, so there is no automatic failover until they are back.
 */
export function planAccessMigration(
  topology: Topology,
  { running, snapshot: { nodes, auxServices } }: Pick<AccessMigrationInputs, "running" | "snapshot">,
  legacyAccess: LegacyAccess | null,
): Step[] {
  const sentinels = topology.sentinel.nodes.map(({ id }) => id);
  const isRunning = (id: NodeId) => nodes.some(({ node, pid }) => node === id && pid !== null);
  const order = (computePortMoveOrder(topology, running) ?? []).filter(isRunning);
  // Migrate the nodes one at a time only if a node takes over another node's port.
  const hasPortOverlap = topology.redis.nodes.some(({ id, port }) =>
    running.redis.nodes.some((other) => other.id !== id && other.port === port),
  );
  const batches = hasPortOverlap ? order.map((id) => [id]) : [order];
  const isProxyRunning = auxServices.some(({ node, pid }) => node === PROXY_ID && pid !== null);
  const holdProxySteps: Step[] = isProxyRunning ? [{ do: "hold-proxy" }] : [];
  return [
    { do: "stop-supervisor", timeoutMs: NODE_STOP_TIMEOUT_MS },
    { do: "begin-access-migration", legacyAccess },
    // Hold the proxy: it would disconnect all clients once no majority of the Sentinels reports a master,
    // although the master itself keeps serving.
    ...holdProxySteps,
    { do: "migrate-access", stoppedNodes: sentinels, batches, timeoutMs: NODE_STOP_TIMEOUT_MS },
    { do: "record-addresses" },
    // The proxy may need different credentials or TLS settings now.
    ...(isProxyRunning ? [{ do: "prepare-aux-services" } as const] : []),
    ...holdProxySteps,
    { do: "start-nodes", nodes: sentinels },
    // Release the proxy now rather than later in `up`: a drained proxy accepts no new clients until then.
    ...(isProxyRunning ? [{ do: "release-proxy" } as const] : []),
    { do: "end-access-migration" },
  ];
}
