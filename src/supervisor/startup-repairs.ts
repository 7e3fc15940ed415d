import type { RedisStatus, Snapshot } from "../cluster/snapshot.ts";
import { getSentinelMajority, type NodeId, type RedisNode, type Topology } from "../config/topology.ts";
import type { RestartHolds } from "../runtimes/interface/node-host.ts";
import { describePromotionEviction, estimatePromotionEviction } from "../cluster/resources/eviction.ts";
import { isConnectedReplica } from "../cluster/cluster-view.ts";
import { hasDiverged } from "../cluster/failover/divergence.ts";
import { isEmptiedByResync } from "../cluster/status/external-master.ts";
import { FENCE_SETTINGS, getMinReplicasSettings } from "../cluster/failover/fence-settings.ts";
import { getReplacement } from "../cluster/recovery/takeover-status.ts";

/**
 * A repair that reverts temporary settings that safe start left on a node, or that keeps a replica from being
 * promoted (`planPromotionGuard`).
 *
 * The start script's helper normally reverts them, and the supervisor does so if that helper died. Both set
 * the same values, so running both is harmless.
 */
export interface SafeStartConfigRevert {
  node: NodeId;
  /** Alternating names and values for CONFIG SET. */
  settings: string[];
  /** True if the repair lets a master append writes to its AOF, which must first be checked for a truncation. */
  needsAofCheck?: boolean;
  reason: string;
  /** How long every observation must call for this repair before it is applied (ms). */
  delayMs: number;
  /** Identifies the server process and the config epoch. The delay restarts when either changes. */
  generation: string;
}

/** A repair with the monotonic time (ms) at which it was first observed. */
export interface PendingSafeStartConfigRevert extends SafeStartConfigRevert {
  since: number;
}

/**
 * Delays before the fence is lifted (ms). They must exceed those of `finish_start` in assets/lib/start-fence.sh, which takes under 2 s if all Sentinels
 * answer. If one is unreachable, it may be leading a failover: the script then waits 5 s, and about 12 s including its query timeouts.
 */
const FENCE_DELAY_MS = { allReachable: 3_000, someUnreachable: 15_000 };

/**
 * Lists the fenced nodes that have or may have a restart hold, during which the start script keeps the fence too.
 * An unreadable hold counts as active.
 *
 * @param holds null in watch-only mode, where the supervisor cannot read holds. Every fenced master is then listed.
 *   Replicas are not, because a hold only keeps a node from acting as master.
 */
export async function listHeldFencedNodes(
  { nodes }: Snapshot,
  holds: Pick<RestartHolds, "isHeld"> | null,
): Promise<NodeId[]> {
  const held: NodeId[] = [];
  for (const { node, role } of nodes.filter(({ fenced }) => fenced))
    if (holds === null ? role === "master" : await holds.isHeld(node).catch(() => true)) held.push(node);
  return held;
}

/**
 * Returns the repairs that a snapshot calls for, skipping nodes with a restart hold. `trackSafeStartConfigReverts` decides
 * when each is due.
 */
export function findSafeStartConfigReverts(
  topology: Topology,
  snapshot: Snapshot,
  heldNodes: readonly NodeId[] = [],
): SafeStartConfigRevert[] {
  return snapshot.nodes.flatMap((status) => {
    const node = topology.redis.nodes.find((each) => each.id === status.node);
    if (node === undefined || status.state !== "up" || heldNodes.includes(node.id)) return [];
    return status.role === "master"
      ? planFenceRepair(topology, node, status, snapshot)
      : [
          ...planPromotionGuard(status, snapshot),
          ...planPriorityRepair(node, status, snapshot),
          ...planReplicaFenceRepair(node, status, snapshot),
        ];
  });
}

/**
 * Updates the pending repairs with one observation. A repair is due when at least two consecutive observations, spanning its delay, have
 * called for it: a single observation may fall into the middle of a failover.
 *
 * @param observation monotonic times (ms); the delay counts from the end of the first observation to the start of the last
 */
export function trackSafeStartConfigReverts(
  before: readonly PendingSafeStartConfigRevert[],
  needed: readonly SafeStartConfigRevert[],
  observation: { startedAt: number; finishedAt: number },
): { pending: PendingSafeStartConfigRevert[]; due: SafeStartConfigRevert[] } {
  const getFirstObservedAt = ({ node, reason, generation }: SafeStartConfigRevert) =>
    before.find((each) => each.node === node && each.reason === reason && each.generation === generation)
      ?.since;
  return {
    pending: needed.map((repair) => ({
      ...repair,
      since: getFirstObservedAt(repair) ?? observation.finishedAt,
    })),
    due: needed.filter(
      (repair) => observation.startedAt - (getFirstObservedAt(repair) ?? Infinity) >= repair.delayMs,
    ),
  };
}

function planFenceRepair(
  topology: Topology,
  node: RedisNode,
  status: RedisStatus,
  snapshot: Snapshot,
): SafeStartConfigRevert[] {
  if (!status.fenced || snapshot.master?.node !== node.id || getReplacement(snapshot) !== null) return [];
  const reachable = snapshot.sentinels.filter((each) => each.up);
  const isStable = reachable.every(
    (sentinel) =>
      sentinel.masterNode === node.id &&
      sentinel.epoch === snapshot.epoch &&
      !sentinel.flags.some((flag) => flag === "o_down" || flag === "failover_in_progress"),
  );
  // One Sentinel that cannot reach the master is harmless, but a quorum of them can start a failover.
  const down = reachable.filter((each) => each.flags.includes("s_down"));
  const effectiveQuorums = reachable.map(({ quorum }) => quorum ?? topology.sentinel.quorum);
  if (down.length >= Math.min(topology.sentinel.quorum, ...effectiveQuorums)) return [];
  if (!isStable || reachable.length < getSentinelMajority(topology)) return [];
  const allReachable = reachable.length === topology.sentinel.nodes.length;
  return [
    {
      node: node.id,
      settings: getMinReplicasSettings(node),
      needsAofCheck: status.persistence?.aofEnabled === true,
      reason: "the Sentinels have confirmed it as master",
      delayMs: allReachable ? FENCE_DELAY_MS.allReachable : FENCE_DELAY_MS.someUnreachable,
      generation: `${status.runId} ${snapshot.epoch}`,
    },
  ];
}

/**
 * Makes a replica ineligible while it has diverged, has been emptied or would evict keys as master. The priority is the only way to influence a
 * failover that Sentinel starts itself. `planPriorityRepair` restores it.
 */
function planPromotionGuard(status: RedisStatus, snapshot: Snapshot): SafeStartConfigRevert[] {
  const reason = status.priority === 0 ? null : describeUnfitReplica(status, snapshot);
  if (reason === null) return [];
  const settings = ["replica-priority", "0"];
  return [{ node: status.node, settings, reason, delayMs: 0, generation: `${status.runId}` }];
}

/** The text identifies the repair across observations, so it must not contain a size. */
function describeUnfitReplica(status: RedisStatus, snapshot: Snapshot): string | null {
  if (hasDiverged(status)) return "it has rejected a replicated command";
  if (isEmptiedByResync(snapshot, status)) return "a full resync from the adopted server has left it empty";
  if (describePromotionEviction(snapshot, status) === null) return null;
  return "as master, it would evict keys that the current master keeps";
}

function planPriorityRepair(
  node: RedisNode,
  status: RedisStatus,
  snapshot: Snapshot,
): SafeStartConfigRevert[] {
  if (!isConnectedReplica(status) || status.priority !== 0 || node.priority === 0) return [];
  // A replica that started from its RDB has its AOF disabled (assets/lib/rdb-start.sh).
  const aof = node.appendOnly && status.persistence?.aofEnabled === false ? ["appendonly", "yes"] : [];
  const keepsKeys = !hasDiverged(status) && estimatePromotionEviction(snapshot, status) === 0;
  const minReplicas = getReplacement(snapshot) === null ? getMinReplicasSettings(node) : FENCE_SETTINGS;
  const settings = keepsKeys ? [...aof, "replica-priority", String(node.priority), ...minReplicas] : aof;
  if (settings.length === 0) return [];
  return [
    {
      node: node.id,
      settings,
      reason: "it is in sync with its master",
      delayMs: 0,
      generation: `${status.runId}`,
    },
  ];
}

/** Lifts the fence that an interrupted `down` has left on a replica, once the master accepts writes again. */
function planReplicaFenceRepair(
  node: RedisNode,
  status: RedisStatus,
  snapshot: Snapshot,
): SafeStartConfigRevert[] {
  const { nodes, master } = snapshot;
  if (status.isFencedReplica !== true || getReplacement(snapshot) !== null || !isConnectedReplica(status))
    return [];
  if (!nodes.some((each) => each.node === master?.node && each.role === "master" && !each.fenced)) return [];
  const [settings, reason] = [getMinReplicasSettings(node), "its master accepts writes"];
  return [{ node: node.id, settings, reason, delayMs: 0, generation: `${status.runId}` }];
}
