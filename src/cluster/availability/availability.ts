import prettyMs from "pretty-ms";
import { getMajority, isHiddenNode, type NodeId, type Topology } from "../../config/topology.ts";
import type { RedisError } from "../../redis/redis-error.ts";
import {
  describeMissingMaster,
  formatList,
  formatNodeOrAddress,
  isSameNode,
  isWritableMaster,
} from "../cluster-view.ts";
import { getExpectations } from "../expectations.ts";
import { formatEndpointOutage, type EndpointAvailability } from "./endpoint-availability.ts";
import { isExternalMaster } from "../status/external-master.ts";
import { describeFailoverPause } from "../failover/failover-pause.ts";
import { findFailoverBlocker } from "../failover/failover-readiness.ts";
import { classifyQueryFailure, isAtMaxClients } from "../advice/failure-cause.ts";
import { formatHostNames, listUnreachableHosts } from "../status/host-status.ts";
import type { Address, RedisStatus, SentinelStatus, Snapshot } from "../snapshot.ts";
import { getReplacement } from "../recovery/takeover-status.ts";
import { isSameAddress } from "../../config/names-and-addresses.ts";

/** The answer to one availability question. */
export interface AvailabilityAnswer {
  /** Null if unknown. */
  ok: boolean | null;
  /**
   * Why `ok` is false or null.
   *
   * A clause for use in a sentence. Null if the answer is yes.
   */
  reason: string | null;
}

/** Why writes fail. The values are a stable interface: they are labels of a metric and an alert. */
export const WRITE_FAILURE_CAUSES = [
  "no-master",
  "down",
  "unresponsive",
  "maxmemory",
  "min-replicas",
  "persistence",
  "read-only",
  "loading",
  "busy",
  "replaced",
] as const;

export type WriteFailureCause = (typeof WRITE_FAILURE_CAUSES)[number];

/** The result of a write probe. */
export interface WriteAvailability extends AvailabilityAnswer {
  /**
   * The node to which clients write, even without a Sentinel majority. `HOST:PORT` for an adopted server.
   *
   * Null if there was no master to probe.
   */
  node: string | null;
  /** Null unless `ok` is false. */
  cause: WriteFailureCause | null;
  /** When writes started to fail (Unix ms), or null if that was not recorded. */
  since: number | null;
  /** The duration of the write probe, or null if it failed. */
  latencyMs: number | null;
  /**
   * The addresses that clients use. Empty if they were not probed, for example because the master is failing.
   *
   * Absent means empty.
   */
  endpoints?: EndpointAvailability[];
}

/**
 * Three independent answers about a cluster. For example, a master keeps accepting writes after the Sentinels
 * have lost their quorum.
 */
export interface Availability {
  /** Does the master accept writes? */
  writes: WriteAvailability;
  /** Can a new client discover the master through a Sentinel? */
  discovery: AvailabilityAnswer;
  /** Would the Sentinels promote a replica if the master failed now? */
  failover: AvailabilityAnswer;
}

type ObservedServers = Pick<Snapshot, "master" | "nodes" | "sentinels" | "standby">;

/** Why a starved process cannot answer. */
export const OVERLOADED_REASON =
  "this host is overloaded, so Vedette cannot tell a slow server from a failed one";

const YES: AvailabilityAnswer = { ok: true, reason: null };
const answerNo = (reason: string): AvailabilityAnswer => ({ ok: false, reason });
const answerUnknown = (reason: string): AvailabilityAnswer => ({ ok: null, reason });

/** Completes the result of a write probe with the two answers that need only the snapshot. */
export function evaluateAvailability(
  topology: Topology,
  snapshot: Snapshot,
  writes: WriteAvailability,
): Availability {
  return {
    writes,
    discovery: evaluateDiscovery(topology, snapshot),
    failover: evaluateFailover(topology, snapshot),
  };
}

/**
 * Returns the data node to which clients send writes, or null if there is none or it is ambiguous. The node
 * may be down. Use the result for reports only; `isConfirmedMaster` decides whether to route clients to it.
 *
 * Without a majority of Sentinels, connected clients keep using the master that they know. The remaining
 * Sentinels and the replication links show which node that is.
 */
export function findServingMaster(snapshot: ObservedServers): NodeId | null {
  const { master, nodes, sentinels } = snapshot;
  if (master !== null) return master.node;
  const reported = findNewestReport(sentinels);
  const writable = nodes.filter(isWritableMaster);
  const sole = getOnly(writable);
  // A master that replicas follow outweighs a Sentinel that may have missed the last failover.
  if (sole !== undefined && (reported === undefined || listFollowers(nodes, sole).length > 0))
    return sole.node;
  if (reported !== undefined) return reported.masterNode;
  // In a cluster that should have no master, the upstream node is a replica too.
  if (writable.length > 1 || !getExpectations(snapshot).master) return null;
  const isUpstream = (node: RedisStatus) => nodes.some(({ replicaOf }) => isSameAddress(node, replicaOf));
  return getOnly(nodes.filter((node) => node.role === "master" || isUpstream(node)))?.node ?? null;
}

/**
 * Returns true if the node is the master and no failover can have replaced it. At most one node qualifies.
 *
 * Without a majority of Sentinels, the missing ones may have promoted a replica on the other side of a
 * partition. The data nodes must then rule that out: most of them follow this master, and the others are
 * known not to be a master.
 */
export function isConfirmedMaster(snapshot: ObservedServers, id: NodeId): boolean {
  const { master, nodes, sentinels } = snapshot;
  const status = nodes.find(({ node }) => node === id);
  if (status === undefined || !isWritableMaster(status) || findServingMaster(snapshot) !== id) return false;
  // A failover leader announces the new master first, and the highest config epoch always wins.
  const newest = listNewestReports(sentinels);
  if (newest.length > 0 && newest.every(({ masterNode }) => masterNode !== id)) return false;
  if (master !== null) return true;
  const hasOtherCandidate = nodes.some(
    (node) => node !== status && node.role !== "replica" && !isStopped(node),
  );
  return !hasOtherCandidate && 1 + listFollowers(nodes, status).length > nodes.length / 2;
}

/** Returns the reachable Sentinels that have the highest config epoch. */
function listNewestReports(sentinels: readonly SentinelStatus[]): SentinelStatus[] {
  const reporting = sentinels.filter(({ up, master }) => up && master !== null);
  const highest = Math.max(...reporting.map(({ epoch }) => epoch ?? -1));
  return reporting.filter(({ epoch }) => (epoch ?? -1) === highest);
}

/** Returns one of the Sentinels with the highest config epoch, or undefined unless they all agree. */
function findNewestReport(sentinels: readonly SentinelStatus[]): SentinelStatus | undefined {
  const newest = listNewestReports(sentinels);
  return new Set(newest.map(({ masterNode }) => masterNode)).size === 1 ? newest[0] : undefined;
}

function listFollowers(nodes: readonly RedisStatus[], master: RedisStatus): RedisStatus[] {
  return nodes.filter(({ link, replicaOf }) => link === "up" && isSameAddress(master, replicaOf));
}

function getOnly<T>(items: readonly T[]): T | undefined {
  return items.length === 1 ? items[0] : undefined;
}

/** Returns true if Vedette could not query the server for a reason that need not affect connected clients. */
export function isInconclusive(server: RedisStatus | SentinelStatus): boolean {
  const { queryFailure, authError, foreignListener, pid, mayBeSlow = false } = server;
  const isFull = pid !== null && isAtMaxClients(server);
  return queryFailure === "inconclusive" || authError || foreignListener !== null || isFull || mayBeSlow;
}

/** Returns true if the node is known to have no Redis server. */
export function isStopped(node: RedisStatus): boolean {
  // A watch-only runtime knows no processes, so every node behind a broken network appears to be down.
  const isGuess = node.queryFailure === "network" && !node.shouldRun;
  return (node.state === "down" || node.state === "waiting") && !isGuess && !isInconclusive(node);
}

function describeInconclusive({ node, reason, mayBeSlow }: RedisStatus | SentinelStatus): string {
  if (mayBeSlow) return OVERLOADED_REASON;
  return `Vedette cannot query ${node}${reason === null ? "" : ` (${reason})`}`;
}

/**
 * Describes why this host cannot evaluate the cluster, or returns null if it can. If it gets no reply from a majority
 * of the hosts, those may have elected another master, unless the data nodes rule that out.
 */
export function describeIsolation(snapshot: Snapshot): string | null {
  const silent = listUnreachableHosts(snapshot).filter(({ condition }) => condition === "silent");
  const hostCount = snapshot.sentinels.length; // each host runs one Sentinel
  if (silent.length === 0 || hostCount - silent.length >= getMajority(hostCount)) return null;
  if (snapshot.nodes.some(({ node }) => isConfirmedMaster(snapshot, node))) return null;
  const names = formatHostNames(silent.map(({ name }) => name));
  return `this host cannot see the cluster: it gets no reply from ${names}, so either it is cut off or they are down`;
}

/** Returns why the snapshot answers none of the three questions, or null if it is usable. */
function describeUnusableSnapshot(snapshot: Snapshot): string | null {
  const { addressMismatch, nodes, sentinels } = snapshot;
  if (addressMismatch) return addressMismatch;
  const [changed] = snapshot.changedServices ?? [];
  if (changed !== undefined) return `the Service of ${changed.node} was deleted or recreated`;
  const isolation = describeIsolation(snapshot);
  if (isolation !== null) return isolation;
  const hasReply =
    sentinels.some(({ up }) => up) ||
    nodes.some(({ state, isInScript }) => state === "up" || state === "loading" || isInScript === true);
  if (hasReply || nodes.every(isStopped)) return null;
  const inconclusive = [...nodes, ...sentinels].find(isInconclusive);
  return inconclusive === undefined
    ? "Vedette cannot reach any node or Sentinel"
    : describeInconclusive(inconclusive);
}

/** Returns the address of the master that the Sentinels report if it is not a node of this cluster. */
function findUnmanagedMaster(snapshot: Snapshot): Address | null {
  if (findServingMaster(snapshot) !== null) return null;
  return snapshot.master ?? findNewestReport(snapshot.sentinels)?.master ?? null;
}

/** The server to probe for writes, or the answer if the snapshot already gives it. */
export type WriteProbePlan =
  | { answer: WriteAvailability }
  | { master: RedisStatus }
  | { externalMaster: Address };

/**
 * Selects the target of the write probe. It is never an address outside the topology, other than an adopted
 * server, or an address at which a different process may listen, because the probe sends a password.
 */
export function selectWriteTarget(snapshot: Snapshot): WriteProbePlan {
  if (snapshot.addressMismatch) return { answer: createUnknownWrites(null, snapshot.addressMismatch) };
  const unmanaged = findUnmanagedMaster(snapshot);
  if (unmanaged !== null && isExternalMaster(snapshot, unmanaged)) return { externalMaster: unmanaged };
  if (unmanaged !== null) return { answer: createUnknownWrites(null, describeUnmanagedMaster(unmanaged)) };
  const id = findServingMaster(snapshot);
  const master = snapshot.nodes.find(({ node }) => node === id);
  if (master === undefined) return { answer: evaluateWritesWithoutMaster(snapshot) };
  return master.foreignListener === null
    ? { master }
    : { answer: createUnknownWrites(master.node, describeInconclusive(master)) };
}

/**
 * Returns the write availability if the snapshot already determines it, for example because the master is down,
 * loading or a replica. Otherwise returns the server to probe. The snapshot must be current.
 */
export function planWriteProbe(snapshot: Snapshot): WriteProbePlan {
  const readOnly = getExpectations(snapshot).reasons.writes;
  if (readOnly !== undefined) return { answer: createNoMasterWrites(readOnly) };
  const unusable = describeUnusableSnapshot(snapshot);
  if (unusable !== null) return { answer: createUnknownWrites(null, unusable) };
  const target = selectWriteTarget(snapshot);
  if (!("master" in target)) return target;
  const { master } = target;
  const { node, state, role } = master;
  if (isInconclusive(master)) return { answer: createUnknownWrites(node, describeInconclusive(master)) };
  if (state === "down" || state === "waiting") return { answer: createFailedWrites(node, "down") };
  if (state === "loading") return { answer: createFailedWrites(node, "loading") };
  // A probe would count as a misdirected write in the replica's error statistics.
  return role === "replica" ? { answer: createFailedWrites(node, "read-only") } : target;
}

function evaluateWritesWithoutMaster(snapshot: Snapshot): WriteAvailability {
  const candidates = snapshot.nodes.filter((node) => node.role !== "replica" && !isStopped(node));
  if (candidates.length === 0) return createNoMasterWrites("no node is running as master");
  const names = formatList(candidates.map(({ node }) => node));
  return createUnknownWrites(null, `${describeMissingMaster(snapshot)}; the candidates are ${names}`);
}

function createNoMasterWrites(reason: string): WriteAvailability {
  return { ...createUnknownWrites(null, reason), ok: false, cause: "no-master" };
}

function describeUnmanagedMaster({ host, port }: Address): string {
  return `the Sentinels report ${host}:${port} as master, which is not a node of this cluster`;
}

/** Why an existing master does not accept writes. */
type MasterFailureCause = Exclude<WriteFailureCause, "no-master">;

/** Completes the clause "the master NODE ...". */
const WRITE_FAILURE_DESCRIPTIONS: Record<MasterFailureCause, string> = {
  down: "is down",
  unresponsive: "is not responding",
  maxmemory: "does not accept writes: it has reached maxmemory",
  "min-replicas": "does not accept writes: fewer replicas are in sync than min-replicas-to-write requires",
  persistence: "does not accept writes: it cannot persist data to disk",
  "read-only": "does not accept writes: it has become a replica",
  loading: "does not accept writes: it is still loading its data set",
  busy: "does not accept writes: it is busy running a script",
  replaced: "does not accept writes: another cluster has replaced this one",
};

/** The error codes with which Redis rejects every write (server.c, processCommand). */
const CAUSE_BY_ERROR_CODE = new Map<string | null, MasterFailureCause>(
  Object.entries({
    NOREPLICAS: "min-replicas",
    MISCONF: "persistence",
    OOM: "maxmemory",
    READONLY: "read-only",
    LOADING: "loading",
    BUSY: "busy",
  } as const),
);

/** Converts the error of a write probe to an answer. It is unknown unless the application's writes must fail too. */
export function explainWriteError(snapshot: Snapshot, node: string, error: RedisError): WriteAvailability {
  const status = snapshot.nodes.find((each) => each.node === node);
  const cause = CAUSE_BY_ERROR_CODE.get(error.reply);
  if (cause === "min-replicas" && status?.fenced === true) return createFencedWrites(snapshot, node);
  if (cause !== undefined) return createFailedWrites(node, cause);
  const failure = classifyQueryFailure(error);
  if (failure === "inconclusive" || error.detail === "max-clients")
    return createUnknownWrites(node, `the write probe could not run on ${node} (${error.message})`);
  if (failure === "rejected") return createFailedWrites(node, "down");
  if (failure === "timeout" && snapshot.isObserverStarved)
    return createUnknownWrites(node, OVERLOADED_REASON);
  // If no server replies, this process may be the one that has lost its network.
  const unusable = describeUnusableSnapshot(snapshot);
  if (unusable !== null) return createUnknownWrites(node, unusable);
  const isDown = status?.state === "down" || status?.state === "waiting";
  return createFailedWrites(node, isDown ? "down" : "unresponsive");
}

/** Creates the answer for a master that has accepted the write probe. */
export function createAcceptedWrites(node: string, latencyMs: number): WriteAvailability {
  return { ok: true, reason: null, node, cause: null, since: null, latencyMs };
}

/** Creates the answer for a master that does not accept writes. The start of the outage is left unknown. */
export function createFailedWrites(node: string, cause: MasterFailureCause): WriteAvailability {
  const reason = `the master ${node} ${WRITE_FAILURE_DESCRIPTIONS[cause]}`;
  return { ok: false, reason, node, cause, since: null, latencyMs: null };
}

/** Creates the answer for a master that is fenced. */
export function createFencedWrites(snapshot: Snapshot, node: string): WriteAvailability {
  if (getReplacement(snapshot) !== null) return createFailedWrites(node, "replaced");
  const reason = `the master ${node} is fenced until the Sentinels have confirmed it`;
  return { ...createFailedWrites(node, "min-replicas"), reason };
}

/** Creates the answer for a master of which Vedette cannot tell whether it accepts writes. */
export function createUnknownWrites(node: string | null, reason: string): WriteAvailability {
  return { ok: null, reason, node, cause: null, since: null, latencyMs: null };
}

/**
 * Answers whether a new client can discover the master. A client uses the first Sentinel that replies, so one
 * Sentinel is enough, and one that reports another node is enough to misdirect clients.
 */
export function evaluateDiscovery(topology: Topology, snapshot: Snapshot): AvailabilityAnswer {
  const readOnly = getExpectations(snapshot).reasons.writes;
  if (readOnly !== undefined) return answerNo(readOnly);
  const lost = snapshot.changedServices?.find(({ usedAddress }) =>
    snapshot.sentinels.some(({ master }) => master?.host === usedAddress),
  );
  if (lost !== undefined)
    return answerNo(`the Sentinels report ${lost.usedAddress} as master, a former address of ${lost.node}`);
  const unusable = describeUnusableSnapshot(snapshot);
  if (unusable !== null) return answerUnknown(unusable);
  const reporting = snapshot.sentinels.filter(({ up, master }) => up && master !== null);
  const addresses = reporting.flatMap(({ master }) => master ?? []);
  const [address] = addresses;
  if (address === undefined) {
    const inconclusive = snapshot.sentinels.find(isInconclusive);
    if (inconclusive !== undefined) return answerUnknown(describeInconclusive(inconclusive));
    return answerNo(`no Sentinel ${snapshot.quorum.reachable === 0 ? "is responding" : "reports a master"}`);
  }
  const names = [...new Set(addresses.map((each) => formatNodeOrAddress(topology, each)))];
  if (names.length > 1) return answerNo(`the Sentinels report different masters: ${formatList(names)}`);
  const status = snapshot.nodes.find((node) => isSameNode(topology, node, address));
  if (status === undefined && !isExternalMaster(snapshot, address))
    return answerNo(describeUnmanagedMaster(address));
  const report = `the Sentinels report ${names[0]} as master`;
  if (status?.role === "replica") return answerNo(`${report}, but it is a replica`);
  if (status !== undefined && isStopped(status)) return answerNo(`${report}, but it is down`);
  // Client libraries such as redis-py skip a master that has this flag.
  if (reporting.every(({ flags }) => flags.includes("s_down")))
    return answerNo(`${report}, but consider it down`);
  return YES;
}

/** Answers whether the Sentinels would promote a replica if the master failed now. */
export function evaluateFailover(topology: Topology, snapshot: Snapshot): AvailabilityAnswer {
  const { pause, observedAt, nodes, sentinels, quorum } = snapshot;
  const readOnly = getExpectations(snapshot).reasons.writes;
  if (readOnly !== undefined) return answerNo(readOnly);
  const unusable = describeUnusableSnapshot(snapshot);
  if (unusable !== null) return answerUnknown(unusable);
  if (pause !== null) return answerNo(describeFailoverPause(pause, observedAt));
  const master = findServingMaster(snapshot);
  const others = nodes.filter(({ node }) => node !== master);
  if (others.length === 0) return answerNo("the cluster has no replicas");
  const inconclusive = sentinels.filter(isInconclusive);
  const [first] = inconclusive;
  const missingVotes = quorum.needed - quorum.reachable;
  if (first !== undefined && missingVotes > 0 && missingVotes <= inconclusive.length)
    return answerUnknown(describeInconclusive(first));
  // For an external master, `master` is null, as is the monitored node of each Sentinel that reports it.
  const voters = sentinels.map((each) => (each.master === null ? { ...each, up: false } : each));
  const candidates = others.filter((node) => canBeSelected(topology, snapshot, node));
  const blocker = findFailoverBlocker(topology, { nodes: candidates, sentinels: voters }, master);
  if (blocker === null) {
    const hasLeader = voters.some(({ up, quorumOk }) => up && quorumOk !== false);
    return hasLeader ? YES : answerNo("the Sentinels cannot reach each other");
  }
  const unverified = others.find(isInconclusive);
  if (quorum.ok && unverified !== undefined) return answerUnknown(describeInconclusive(unverified));
  const inTilt = sentinels.filter(({ tilt }) => tilt).map(({ node }) => node);
  if (inTilt.length > 0) return answerNo(`${blocker} (TILT mode on ${formatList(inTilt)})`);
  const isFailingOver = sentinels.some(({ flags }) => flags.includes("failover_in_progress"));
  return answerNo(isFailingOver ? `a failover has not completed yet, and ${blocker}` : blocker);
}

/**
 * Returns false for a replica that the Sentinels would skip whatever its priority (sentinelSelectSlave): they
 * have not discovered it, or it lost its link to a running master more than ten times down-after ago.
 */
function canBeSelected(topology: Topology, { nodes, sentinels }: Snapshot, replica: RedisStatus): boolean {
  const isKnown =
    isHiddenNode(topology, replica.node) ||
    sentinels.some(({ replicas }) => replicas.some((entry) => isSameNode(topology, entry, replica)));
  const linkDownMs = replica.link === "up" ? 0 : (replica.lagSeconds ?? 0) * 1000;
  return isKnown && (linkDownMs <= 10 * topology.sentinel.downAfterMs || !nodes.some(isWritableMaster));
}

/** Returns true if no master is expected, or if it accepts writes and so does each address that clients use. */
export function areWritesAsExpected(snapshot: Snapshot, { ok, endpoints = [] }: WriteAvailability): boolean {
  return !getExpectations(snapshot).master || (ok === true && endpoints.every((each) => each.ok === true));
}

/** Formats write availability as a short label, such as `NO WRITES for 14s`. The label omits the reason. */
export function formatWriteAvailability({ ok, since, endpoints }: WriteAvailability, now: number): string {
  const outage = formatEndpointOutage(endpoints);
  if (outage !== null) return outage;
  if (ok === true) return "writes OK";
  if (ok === null) return "writes unknown";
  return since === null
    ? "NO WRITES"
    : `NO WRITES for ${prettyMs(Math.max(0, now - since), { compact: true })}`;
}
