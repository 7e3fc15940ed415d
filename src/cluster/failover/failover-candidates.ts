import { advise, APPLY_CONFIG, CONFIG_FILE, START_PROCESSES, vedette } from "../../base/remedy.ts";
import { formatBytes } from "../../base/units.ts";
import { findNodeByAddress, type NodeId, type RedisNode, type Topology } from "../../config/topology.ts";
import {
  findRedisNodeConfig,
  formatList,
  formatNodeOrAddress,
  isSameNode,
  type OperationRefusal,
  type SnapshotWithTopology,
  createSnapshotWithTopology,
} from "../cluster-view.ts";
import { evaluateFailover, findServingMaster } from "../availability/availability.ts";
import { findFailoverBlocker } from "./failover-readiness.ts";
import { isFlaggedUnreachable } from "./sentinel-entries.ts";
import type { RedisStatus, SentinelStatus, Snapshot } from "../snapshot.ts";
import { isOlderRelease } from "../versions/version-compatibility.ts";
import { describePromotionEviction, PROMOTION_EVICTION_HINT } from "../resources/eviction.ts";
import { checkNotDiverged, hasDiverged } from "./divergence.ts";

/**
 * Maximum replication lag of a switchover target, in bytes. Writes stay paused while the target catches up.
 */
export const MAX_SWITCHOVER_LAG_BYTES = 10_000_000;

/**
 * Returns true if the Sentinel considers the node eligible for promotion, based on its last poll of the node.
 */
export function isPromotableBySentinel(
  { topology }: SnapshotWithTopology,
  sentinel: SentinelStatus,
  node: RedisStatus,
): boolean {
  const entry = sentinel.replicas.find((replica) => isSameNode(topology, replica, node));
  if (entry === undefined || entry.priority === 0) return false;
  return entry.linkUp && !isFlaggedUnreachable(entry.flags);
}

/** Returns the reason why the node cannot be the target of a switchover now, or null if it can. */
export function checkSwitchoverTarget(view: SnapshotWithTopology, id: NodeId): OperationRefusal | null {
  const config = findRedisNodeConfig(view, id);
  const status = view.snapshot.nodes.find((node) => node.node === id);
  if (config === null || status === undefined) return refuseUnknownTarget(view, id);
  if (view.master?.node === id)
    return { reason: `${id} is already the master`, next: advise`run ${vedette`status`}` };
  return (
    checkConfiguredPriority(config) ??
    checkNotDiverged(status) ??
    checkPromotionKeepsKeys(view, status) ??
    checkAdoptedDataFits(view, status) ??
    checkReplicaState(status) ??
    checkReplicationSource(view, status) ??
    checkEligibleForSentinels(view, status)
  );
}

function refuseUnknownTarget({ topology }: SnapshotWithTopology, id: NodeId): OperationRefusal {
  const isSentinel = topology.sentinel.nodes.some((node) => node.id === id);
  const names = topology.redis.nodes.map((node) => node.id);
  const reason = isSentinel ? `${id} is a Sentinel` : `there is no node named ${id}`;
  return { reason, next: `use one of these nodes: ${formatList(names)}` };
}

function checkConfiguredPriority({ id, priority }: RedisNode): OperationRefusal | null {
  if (priority > 0) return null;
  const reason = `${id} has replica-priority 0 in vedette.yaml, so it must never be promoted`;
  return { reason, next: "choose another replica with --to" };
}

/** Refuses a replica whose memory settings would evict keys that the master keeps. */
export function checkPromotionKeepsKeys(
  { snapshot }: SnapshotWithTopology,
  status: RedisStatus,
): OperationRefusal | null {
  const reason = describePromotionEviction(snapshot, status);
  return reason === null ? null : { reason, next: PROMOTION_EVICTION_HINT };
}

/** Refuses a replica that would reject writes as master, because an adopted server's data has grown since the preflight. */
function checkAdoptedDataFits(
  { snapshot }: SnapshotWithTopology,
  { node, memoryBytes, maxMemoryBytes, evictionPolicy }: RedisStatus,
): OperationRefusal | null {
  if (snapshot.master?.node !== null || evictionPolicy !== "noeviction") return null;
  if (memoryBytes === null || !maxMemoryBytes || memoryBytes < maxMemoryBytes) return null;
  return {
    reason: `${node} uses ${formatBytes(memoryBytes)} but has maxmemory ${formatBytes(maxMemoryBytes)}, so as master it would reject writes`,
    next: advise`raise maxmemory in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
  };
}

function checkReplicaState(status: RedisStatus): OperationRefusal | null {
  const id = status.node;
  if (status.state !== "up")
    return { reason: `${id} is ${status.state}`, next: advise`run ${START_PROCESSES}` };
  if (status.role !== "replica")
    return { reason: `${id} is not a replica`, next: advise`run ${vedette`status`}` };
  if (status.link === "sync")
    return {
      reason: `${id} is performing a full resync`,
      next: advise`wait for the resync; run ${vedette`status --watch`} to follow the progress`,
    };
  if (status.link !== "up") {
    return {
      reason: `the replication link of ${id} is down`,
      next: advise`run ${START_PROCESSES}, then ${vedette`health`}`,
    };
  }
  if ((status.priority ?? 0) === 0) {
    return {
      reason: `${id} is not eligible for promotion yet`,
      next: advise`try again shortly; run ${vedette`status --watch`} to follow the progress`,
    };
  }
  const lagBytes = status.lagBytes;
  if (lagBytes === null || lagBytes <= MAX_SWITCHOVER_LAG_BYTES) return null;
  const reason = `${id} is ${lagBytes} bytes behind; writes would be paused until it has caught up`;
  return { reason, next: advise`run ${vedette`status --watch`}, and try again when the lag is lower` };
}

/**
 * Refuses a replica of the wrong master. After a failover, a replica may keep replicating through the old
 * master for a while.
 */
function checkReplicationSource(
  { topology, snapshot: { master } }: SnapshotWithTopology,
  { node, replicaOf }: RedisStatus,
): OperationRefusal | null {
  if (master === null || replicaOf === null || isSameNode(topology, replicaOf, master)) return null;
  return {
    reason: `${node} still replicates from ${formatNodeOrAddress(topology, replicaOf)}`,
    next: advise`try again shortly; run ${vedette`status --watch`} to follow the progress`,
  };
}

function checkEligibleForSentinels(view: SnapshotWithTopology, status: RedisStatus): OperationRefusal | null {
  const rejecting = view.reachableSentinels.find(
    (sentinel) => !isPromotableBySentinel(view, sentinel, status),
  );
  if (rejecting === undefined) return null;
  return {
    reason: `${rejecting.node} does not consider ${status.node} eligible for promotion yet (Sentinels poll replicas every ${view.topology.sentinel.periods.info / 1000} s)`,
    next: advise`try again shortly; run ${vedette`sentinel-status`} to see each Sentinel's view`,
  };
}

/**
 * Returns the replica that a failover would promote, or null if none is eligible.
 *
 * Uses Sentinel's order (sentinelSelectSlave: priority, then offset, then run ID), but with the replicas'
 * current state instead of Sentinel's last poll.
 */
export function selectFailoverCandidate(view: SnapshotWithTopology): NodeId | null {
  return selectBestReplica(view, listEligibleReplicas(view));
}

/**
 * Returns the target of a switchover without `--to`: the best eligible replica among those with the oldest
 * version. During a rolling upgrade, older replicas may be unable to load data from a newer master.
 */
export function selectSwitchoverTarget(view: SnapshotWithTopology): NodeId | null {
  const eligible = listEligibleReplicas(view);
  const oldest = eligible.filter((node) => !eligible.some((other) => isOlderRelease(other, node)));
  return selectBestReplica(view, oldest);
}

function listEligibleReplicas(view: SnapshotWithTopology): RedisStatus[] {
  return view.snapshot.nodes.filter((node) => checkSwitchoverTarget(view, node.node) === null);
}

function selectBestReplica(view: SnapshotWithTopology, eligible: readonly RedisStatus[]): NodeId | null {
  const getPriority = (node: RedisStatus) => findRedisNodeConfig(view, node.node)?.priority ?? Infinity;
  const [best] = eligible.toSorted(
    (a, b) =>
      getPriority(a) - getPriority(b) ||
      (b.offset ?? 0) - (a.offset ?? 0) ||
      (a.runId ?? "").localeCompare(b.runId ?? ""),
  );
  return best?.node ?? null;
}

/**
 * Returns the replica that the Sentinel would promote based on its last poll, or null if it considers none
 * eligible.
 *
 * Sentinel picks the lowest priority above 0, then the highest offset, then the smallest run ID
 * (compareSlavesForPromotion).
 */
export function predictSentinelReplicaChoice(topology: Topology, sentinel: SentinelStatus): NodeId | null {
  const eligible = sentinel.replicas.filter(
    ({ priority, flags }) =>
      priority > 0 &&
      !flags.some((flag) => flag === "s_down" || flag === "o_down" || flag === "disconnected"),
  );
  const [first] = eligible.toSorted(
    (a, b) => a.priority - b.priority || (b.offset ?? 0) - (a.offset ?? 0) || compareRunIds(a.runId, b.runId),
  );
  return first === undefined ? null : (findNodeByAddress(topology, first.host, first.port)?.id ?? null);
}

/** Compares run IDs like `strcasecmp`. An unknown run ID sorts last. */
function compareRunIds(left: string | null, right: string | null): number {
  if (left === null || right === null) return Number(left === null) - Number(right === null);
  const [a, b] = [left.toLowerCase(), right.toLowerCase()];
  return a < b ? -1 : Number(a > b);
}

export type SentinelReplicaChoiceQuality =
  /** The Sentinel would promote a replica that has all the surviving data. */
  | "good"
  /** A replica is still reading data that the failed master sent. */
  | "draining"
  /**
   * The Sentinel's last poll (up to 10 s old) would make it promote a replica that has less data than
   * another, or one that has diverged or whose priority is now 0.
   */
  | "stale";

/**
 * Checks whether a forced failover on this Sentinel would promote the most up-to-date replica.
 *
 * Sentinel compares the offsets from its last poll, but after a crash only the current offsets matter.
 * Priorities are the user's decision, so only replicas with the best priority are compared.
 */
export function evaluateSentinelReplicaChoice(
  topology: Topology,
  sentinel: SentinelStatus,
  snapshot: Snapshot,
): SentinelReplicaChoiceQuality {
  const choice = predictSentinelReplicaChoice(topology, sentinel);
  if (snapshot.nodes.some((each) => each.node === choice && (each.priority === 0 || hasDiverged(each))))
    return "stale";
  const promotable = snapshot.nodes.filter(
    (node) =>
      node.state === "up" && node.role === "replica" && (node.priority ?? 0) > 0 && !hasDiverged(node),
  );
  const bestPriority = Math.min(...promotable.map((node) => node.priority ?? Infinity));
  const contenders = promotable.filter((node) => node.priority === bestPriority);
  if (contenders.length < 2) return "good";
  const highest = Math.max(...contenders.map(getOffset));
  if (contenders.every((node) => getOffset(node) === highest)) return "good";
  if (contenders.some((node) => node.link === "up")) return "draining";
  const chosen = contenders.find((node) => node.node === choice);
  return chosen !== undefined && getOffset(chosen) === highest ? "good" : "stale";
}

function getOffset({ offset }: RedisStatus): number {
  return offset ?? 0;
}

/**
 * Returns a sentence that says which replica would take over if the master failed now, how soon, and how far
 * it lags.
 */
export function describeFailoverForecast(topology: Topology, snapshot: Snapshot): string {
  const { supervisor, nodes } = snapshot;
  const node = findServingMaster(snapshot);
  if (node === null) return "No node of this cluster is known to be the master.";
  const state = nodes.find((each) => each.node === node)?.state;
  const isDown = state === "down" || state === "unreachable";
  const condition = isDown
    ? `${node} ${state === "down" ? "is down" : "is not responding"}`
    : `If ${node} fails now`;
  const conjunction = isDown ? " and" : ",";
  const { ok, reason } = evaluateFailover(topology, snapshot);
  if (ok === null)
    return `${condition}${conjunction} it is unknown whether a replica can be promoted: ${reason}.`;
  if (!ok) return `${condition}${conjunction} no replica can be promoted: ${reason}.`;
  const successor = predictNextMaster(topology, snapshot);
  const lag = nodes.find((each) => each.node === successor)?.lagBytes ?? null;
  const lagText = lag === null ? "" : ` (replication lag: ${formatBytes(lag)})`;
  // A process that is still running may only be busy, so its failover has to wait for the down-after period.
  const isFast = supervisor.running && topology.failover.onCrash && state !== "unreachable";
  const delayText = isFast ? "immediately" : `after ${topology.sentinel.downAfterMs / 1000} s`;
  return `${condition}${conjunction} ${successor ?? "one of its replicas"} will be promoted ${delayText}${lagText}.`;
}

/**
 * Returns the replica that would be promoted if the master failed now, or null if there is none or it cannot
 * be determined.
 */
export function predictNextMaster(topology: Topology, snapshot: Snapshot): NodeId | null {
  const node = snapshot.master?.node ?? null;
  if (node === null || snapshot.pause !== null || findFailoverBlocker(topology, snapshot, node) !== null)
    return null;
  return selectFailoverCandidate(createSnapshotWithTopology(topology, snapshot));
}
