import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import { countKeys } from "../../cluster/failover/data-choice.ts";
import { isWritableMaster } from "../../cluster/cluster-view.ts";
import type {
  ReplicationPosition,
  ReplicationPositions,
  ClusterOnDiskState,
} from "../../runtimes/interface/node-records.ts";
import {
  type RuntimeKind,
  getSentinelMajority,
  type NodeId,
  type RedisNode,
  type Topology,
} from "../../config/topology.ts";
import { estimatePromotionEviction } from "../../cluster/resources/eviction.ts";
import { hasDiverged } from "../../cluster/failover/divergence.ts";

/** How much older than the last write a position may be (ms). The supervisor records positions at least every 2 s. */
const MAX_POSITION_AGE_MS = 5_000;

/**
 * Returns the recorded replication positions of all nodes, updated from a snapshot.
 *
 * Updates only a confirmed master and replicas whose link is up. A restarted node that has not synced reports
 * offset 1 regardless of its data, and must not overwrite its earlier position. Neither must a replica
 * whose AOF is outdated, because a crash would take it back to that position. A replica that has diverged has no
 * position, because its offset does not describe its data.
 */
export function updateReplicationPositions(
  topology: Topology,
  previous: ReplicationPositions | null,
  snapshot: Snapshot,
  dataIds: Readonly<Record<NodeId, string | null>>,
): ReplicationPositions {
  const nodes: Record<NodeId, ReplicationPosition> = { ...previous?.nodes };
  for (const status of snapshot.nodes) {
    if (hasDiverged(status)) delete nodes[status.node];
    if (hasDiverged(status) || (status.role === "replica" && hasOutdatedAof(topology, status))) continue;
    const position = getPosition(status, snapshot, dataIds[status.node] ?? null);
    if (position !== null) nodes[status.node] = position;
  }
  const epoch = Math.max(previous?.epoch ?? 0, snapshot.epoch ?? 0);
  return { at: snapshot.observedAt, epoch, master: snapshot.master?.node ?? previous?.master ?? null, nodes };
}

/**
 * Returns true if the positions differ in more than their timestamps, so that an idle cluster causes no
 * writes.
 */
export function haveReplicationPositionsChanged(
  previous: ReplicationPositions | null,
  next: ReplicationPositions,
): boolean {
  return previous === null || serializeWithoutTimes(previous) !== serializeWithoutTimes(next);
}

function hasOutdatedAof({ redis }: Topology, { node, persistence }: RedisStatus): boolean {
  if (persistence === null || !redis.nodes.some(({ id, appendOnly }) => id === node && appendOnly))
    return false;
  return !persistence.aofEnabled || persistence.firstAofPending === true;
}

function getPosition(
  status: RedisStatus,
  snapshot: Snapshot,
  dataId: string | null,
): ReplicationPosition | null {
  const isMaster = isWritableMaster(status) && status.node === snapshot.master?.node;
  const isReplica = status.role === "replica" && status.link === "up";
  if (status.state !== "up" || !(isMaster || isReplica) || status.offset === null || status.replId === null)
    return null;
  const keys = countKeys(status) ?? 0;
  const role = isMaster ? "master" : "replica";
  const appended = isMaster ? status.persistence?.aofSize : null;
  const { replId, offset } = status;
  return {
    at: snapshot.observedAt,
    role,
    replId,
    offset,
    keys,
    dataId,
    ...(appended && { aofSize: appended }),
  };
}

function serializeWithoutTimes(positions: ReplicationPositions): string {
  const nodes = Object.entries(positions.nodes).map(([id, position]) => [id, { ...position, at: 0 }]);
  return JSON.stringify([positions.epoch, positions.master, nodes]);
}

/**
 * Returns the replicas that may be promoted although they have not synced since their restart: those whose
 * recorded positions show that no surviving node has newer data.
 *
 * A last resort, used only if `needsFreshestReplica` is true. Live offsets cannot be compared here, because a
 * node that starts from its AOF reports offset 1.
 */
export function findFreshestReplicas(
  topology: Topology,
  snapshot: Snapshot,
  records: ClusterOnDiskState,
): NodeId[] {
  const master = snapshot.master?.node ?? null;
  const { positions } = records;
  if (master === null || positions === null) return [];
  // The positions predate the last failover. A running supervisor has already raised their epoch, but not seen the new master.
  if (positions.epoch < (snapshot.epoch ?? 0) || positions.nodes[master]?.role === "replica") return [];
  const candidates = topology.redis.nodes.filter((node) => node.id !== master);
  const replId =
    positions.nodes[master]?.replId ?? getCommonReplId(candidates.map((node) => positions.nodes[node.id]));
  // A node without a recorded position may have newer data.
  if (replId === null || candidates.some((node) => positions.nodes[node.id] === undefined)) return [];
  const intact = candidates
    .filter(({ id }) => hasExactPosition(snapshot, id) || hasRecordedData(id, records, positions))
    .map((node) => ({ node, position: getPositionOnDisk(node, snapshot, positions) }));
  const bestOffset = Math.max(...intact.map(({ position }) => position?.offset ?? -1));
  return intact
    .filter(({ node }) => node.priority > 0 && isWaitingReplica(snapshot, node.id))
    .filter(({ node, position }) => !hasLoadedOlderRdb(snapshot, node.id, position))
    .filter(({ position }) => isAtBestOffset(position, replId, bestOffset))
    .filter(
      ({ node }) =>
        hasExactPosition(snapshot, node.id) || !hasMissedMasterFiles(snapshot, positions, node.id),
    )
    .filter(({ node, position }) => !hasLaterWritesElsewhere(snapshot, node.id, position?.at ?? 0))
    .map(({ node }) => node.id);
}

/**
 * Returns true if a node reports the position of the RDB file that it has loaded. That position counts only after safe
 * start has compared it with the master's files.
 */
function hasExactPosition(snapshot: Snapshot, id: NodeId): boolean {
  const offset = snapshot.nodes.find(({ node }) => node === id)?.offset ?? 0;
  return offset > 1 && hasRejectedMasterFiles(snapshot);
}

/** Returns the position that a node's files hold: that of its RDB file, or else the last one that was recorded. */
function getPositionOnDisk(
  { id }: RedisNode,
  snapshot: Snapshot,
  positions: ReplicationPositions,
): ReplicationPosition | undefined {
  const recorded = positions.nodes[id];
  const {
    replId = null,
    offset = null,
    lastWriteAt = 0,
  } = snapshot.nodes.find(({ node }) => node === id) ?? {};
  if (recorded === undefined || replId === null || offset === null || !hasExactPosition(snapshot, id))
    return recorded;
  return { ...recorded, replId, offset, at: lastWriteAt };
}

/**
 * Returns true if the master waits with files of its own, and was still running after this node's last position. The node had
 * then stopped, lost its link or stopped writing its AOF, so those files may be newer.
 */
function hasMissedMasterFiles(
  { master, nodes }: Snapshot,
  positions: ReplicationPositions,
  id: NodeId,
): boolean {
  const waiting = nodes.find(({ node, state }) => node === master?.node && state === "waiting");
  if (waiting?.lastWriteAt === undefined) return false;
  return (positions.nodes[id]?.at ?? 0) < (positions.nodes[waiting.node]?.at ?? 0);
}

/**
 * Returns true if another node wrote to its files well after the time of this node's position (Unix ms), as when the
 * supervisor had stopped recording positions. It ignores a master that is down, whose files may be damaged, and a replica whose
 * offset can be compared exactly.
 */
function hasLaterWritesElsewhere(snapshot: Snapshot, id: NodeId, positionAt: number): boolean {
  const isComparable = (other: NodeId) => hasExactPosition(snapshot, id) && hasExactPosition(snapshot, other);
  return snapshot.nodes.some(
    (other) =>
      other.node !== id &&
      (other.state === "waiting" || ((countKeys(other) ?? 0) > 0 && !isComparable(other.node))) &&
      (other.lastWriteAt ?? 0) > positionAt + MAX_POSITION_AGE_MS,
  );
}

/**
 * Whether the recorded positions can show which replica has a confirmed write. On plain hosts they are seconds old,
 * and after a power cut much older, so the cluster waits for the master's host instead.
 */
const HAS_CURRENT_POSITIONS: Record<RuntimeKind, boolean> = {
  local: true,
  docker: true,
  kubernetes: true,
  hosts: false,
};

/**
 * Returns true if the master is down and no replica is promotable, which justifies reading every node's
 * records to find the freshest replica.
 *
 * The master counts as down if a majority of the Sentinels flags it, or if it was also down in the snapshot
 * `before`, like a server that keeps exiting because it cannot read its data. The Sentinels' first failover
 * attempt must find a candidate, because the next one comes only after twice `failover-timeout`.
 *
 * A waiting master is replaced only if safe start has rejected its files. In any other wait, it may have the newest data.
 */
export function needsFreshestReplica(
  topology: Topology,
  before: Snapshot | null,
  snapshot: Snapshot,
): boolean {
  if (!HAS_CURRENT_POSITIONS[topology.runtime]) return false;
  const promotable = snapshot.nodes.some((node) => node.role === "replica" && (node.priority ?? 0) > 0);
  const state = getMasterState(snapshot);
  if (promotable || (state !== "down" && !hasRejectedMasterFiles(snapshot))) return false;
  const isStillDown = state === "down" && before !== null && getMasterState(before) === "down";
  const reportingDown = snapshot.sentinels.filter(
    (each) => each.flags.includes("o_down") || each.flags.includes("s_down"),
  );
  return isStillDown || reportingDown.length >= getSentinelMajority(topology);
}

function hasRejectedMasterFiles({ master, nodes }: Snapshot): boolean {
  const waiting = nodes.find(({ node, state }) => node === master?.node && state === "waiting");
  const cause = waiting?.cause;
  return cause === "empty-data" || cause === "missing-data-dir" || cause === "outdated-files";
}

function getMasterState({ master, nodes }: Snapshot): RedisStatus["state"] | null {
  return nodes.find((node) => node.node === master?.node)?.state ?? null;
}

/**
 * Returns true if the node still has the data set whose position was recorded. A wipe changes or removes the
 * data ID; being down does not.
 */
function hasRecordedData(id: NodeId, records: ClusterOnDiskState, positions: ReplicationPositions): boolean {
  const record = records.redis.find((each) => each.node === id);
  const dataId = positions.nodes[id]?.dataId ?? null;
  return record !== undefined && record.hasData && dataId !== null && record.dataId === dataId;
}

/** Excludes a replica that may have priority 0 because it has diverged or would evict keys. */
function isWaitingReplica(snapshot: Snapshot, id: NodeId): boolean {
  return snapshot.nodes.some(
    (node) =>
      node.node === id &&
      node.state === "up" &&
      node.role === "replica" &&
      node.priority === 0 &&
      !hasDiverged(node) &&
      estimatePromotionEviction(snapshot, node) === 0,
  );
}

/** Returns true if the node has started from an RDB, which holds its offset, and is behind its recorded position. */
function hasLoadedOlderRdb(
  { nodes }: Snapshot,
  id: NodeId,
  position: ReplicationPosition | undefined,
): boolean {
  const status = nodes.find(({ node }) => node === id);
  return (
    position !== undefined && status?.replId === position.replId && (status.offset ?? 0) < position.offset
  );
}

function isAtBestOffset(
  position: ReplicationPosition | undefined,
  replId: string,
  bestOffset: number,
): boolean {
  return position !== undefined && position.replId === replId && position.offset === bestOffset;
}

function getCommonReplId(positions: (ReplicationPosition | undefined)[]): string | null {
  const [first, ...rest] = positions;
  return first !== undefined && rest.every((each) => each?.replId === first.replId) ? first.replId : null;
}
