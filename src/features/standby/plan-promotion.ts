import { createRefusalError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { formatDuration, formatUtcTime } from "../../base/units.ts";
import { hasDiverged } from "../../cluster/failover/divergence.ts";
import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import { describeMemoryShortage, MEMORY_SHORTAGE_ADVICE } from "../../cluster/standby/standby-memory.ts";
import {
  getSilenceLimitMs,
  isStillArchiving,
  PARKED_ADDRESS,
  type SourceArchiveEnd,
  type StandbyPosition,
  type StandbyProgress,
  type StandbyRecord,
} from "../../cluster/standby/standby-status.ts";
import { listAllNodes, type NodeId, type Topology } from "../../config/topology.ts";
import { createStopStep, SETTLE_TIMEOUT_MS } from "../../engine/common-steps.ts";
import type { Step } from "../../engine/steps.ts";
import type { ClusterOnDiskState } from "../../runtimes/interface/node-records.ts";
import { classifyUpstream } from "./plan-feeding.ts";

export type Promotion = NonNullable<StandbyRecord["promotion"]>;

/**
 * Returns why the source may still accept writes, or null if it has stopped.
 *
 * @param heartbeat the time in the source's heartbeat file (Unix ms) and its interval. It continues while its archive fails or starts a chain
 */
export function describeLiveSource(
  archive: SourceArchiveEnd,
  heartbeat: { at: number | null; intervalMs: number },
  now: number,
): string | null {
  const limitMs = getSilenceLimitMs(archive);
  if (isStillArchiving(archive, now)) {
    const silentMs = Math.max(0, Math.round((now - archive.changedAt) / 1000) * 1000);
    return `is still archiving: its archive changed ${silentMs / 1000} s ago, and counts as stopped after ${formatDuration(limitMs)}`;
  }
  if (heartbeat.at === null || heartbeat.at < archive.until + limitMs) return null;
  return now - heartbeat.at > 2 * heartbeat.intervalMs
    ? null
    : `was still running at ${formatUtcTime(heartbeat.at)}, although its archive ends at ${formatUtcTime(archive.until)}`;
}

/** Returns true if a report shows that a node has at least the archive up to `end`. */
export function hasAppliedArchive(
  { archive, isCaughtUp, completeUntil }: StandbyProgress,
  end: SourceArchiveEnd,
): boolean {
  return (isCaughtUp && archive?.mark === end.mark) || (completeUntil ?? 0) > end.until;
}

/** Returns a node's position if it still has the data of the feeder's last report. */
function findPosition(status: RedisStatus, progress: StandbyProgress | null): StandbyPosition | null {
  const position = progress?.positions[status.node];
  const isCurrent = position?.replId === status.replId && position.offset <= (status.offset ?? 0);
  return isCurrent && !hasDiverged(status) ? position : null;
}

/** Throws if a node would evict keys or reject writes as master. */
export function assertHasMemory(
  { name }: Topology,
  status: RedisStatus,
  progress: StandbyProgress | null,
): void {
  const shortage = describeMemoryShortage(status, progress?.archive ?? null);
  if (shortage !== null) throw createRefusalError(`promoting ${name}: ${shortage}`, MEMORY_SHORTAGE_ADVICE);
}

/**
 * Selects the node with the most of the archive. If no position is known, as after a crash of all nodes, it selects the one
 * with the most keys. The others then keep their data as safety copies.
 *
 * @throws {VedetteError} if no node has data, or it has too little memory to be the master
 */
export function selectPromotedNode(topology: Topology, snapshot: Snapshot): Omit<Promotion, "epoch"> {
  const action = `promoting ${topology.name}`;
  const progress = snapshot.standby?.progress ?? null;
  const [best] = snapshot.nodes
    .filter(({ state, node }) => state === "up" && !snapshot.excludedNodes?.has(node))
    .map((status) => ({
      status,
      position: findPosition(status, progress),
      keys: Object.values(status.keys ?? {}).reduce((sum, count) => sum + count, 0),
      isPromotable: topology.redis.nodes.some(({ id, priority }) => id === status.node && priority > 0),
    }))
    .filter(({ position, keys }) => position !== null || keys > 0)
    .toSorted(
      (a, b) =>
        (b.position?.completeUntil ?? 0) - (a.position?.completeUntil ?? 0) ||
        (a.position && a.status.replId === b.status.replId
          ? (b.status.offset ?? 0) - (a.status.offset ?? 0)
          : b.keys - a.keys) ||
        Number(b.isPromotable) - Number(a.isPromotable) ||
        Number(b.status.node === progress?.fedNode) - Number(a.status.node === progress?.fedNode),
    );
  if (best === undefined)
    throw createRefusalError(
      `${action}: no running node has the source's data`,
      advise`run ${vedette`up`}, then ${vedette`status`}`,
    );
  const { status, position } = best;
  assertHasMemory(topology, status, progress);
  return {
    node: status.node,
    completeUntil: position?.completeUntil ?? null,
    lastWriteAt: position?.lastWriteAt ?? null,
  };
}

/**
 * Returns the phase with which an interrupted promotion continues. If its master has restarted with the marker, that node is
 * parked, and must be detached again unless the Sentinels have replaced it.
 */
export function selectResumedPhase(
  { phase, promotion }: StandbyRecord,
  { redis, sentinels }: ClusterOnDiskState,
): StandbyRecord["phase"] {
  if (phase !== "starting" || promotion === undefined) return phase;
  const isParked = redis.some(
    ({ node, replicaOf }) => node === promotion.node && replicaOf?.port === PARKED_ADDRESS.port,
  );
  return isParked && sentinels.every(({ epoch }) => epoch <= promotion.epoch) ? "detaching" : phase;
}

/**
 * Plans the rest of a promotion whose node is chosen. The markers stay until that node is a master, so a node that restarts
 * before then keeps its data. From then on, it waits for the Sentinels like any other.
 */
export function planPromotion(
  topology: Topology,
  record: StandbyRecord & { promotion: Promotion },
  { snapshot, onDisk }: { snapshot: Snapshot; onDisk: ClusterOnDiskState },
): Step[] {
  const { node, epoch } = record.promotion;
  const isIncluded = (id: NodeId): boolean => snapshot.excludedNodes?.has(id) !== true;
  const { host, port } = topology.redis.nodes.find(({ id }) => id === node) ?? topology.redis.nodes[0];
  const chosen = snapshot.nodes.find((each) => each.node === node);
  const others = snapshot.nodes.filter((each) => each !== chosen && isIncluded(each.node));
  // A node rejects REPLICAOF while it loads its data. The supervisor attaches it afterward.
  const replicas = others.filter(({ role, state }) => role === "replica" && state === "up");
  const unsynced = replicas.filter(({ replId, link }) => replId !== chosen?.replId || link === "sync");
  const synced = replicas.filter((each) => !unsynced.includes(each));
  // A node with the marker keeps no safety copy in a resync, and its data may be newer than the master's.
  const resyncing: Step[] =
    record.phase === "detaching" && unsynced.length > 0
      ? [{ do: "resync-standby", node, replicas: unsynced.map((each) => each.node) }]
      : [];
  const detaching: Step[] = [
    { do: "record-standby", record },
    { do: "detach-standby", node, replicas: synced.map((each) => each.node) },
    { do: "record-standby", record: { ...record, phase: "starting" } },
  ];
  const sentinels = topology.sentinel.nodes.map(({ id }) => id).filter(isIncluded);
  // A Sentinel that has this epoch may already have decided on a failover.
  const unassigned = sentinels.filter(
    (id) => !onDisk.sentinels.some((each) => each.node === id && each.epoch >= epoch),
  );
  const nodes = listAllNodes(topology)
    .map(({ id }) => id)
    .filter(isIncluded);
  const resumed = record.phase === "starting" ? snapshot.nodes.filter((each) => isIncluded(each.node)) : [];
  const started = [...sentinels, ...resumed.map((each) => each.node)];
  return [
    ...(record.phase === "detaching" ? detaching : []),
    ...unassigned.flatMap((id): Step[] => [
      createStopStep(id, "kill"),
      { do: "set-initial-master", node: id, initialMaster: { master: { host, port }, epoch } },
    ]),
    { do: "mark-standby", nodes, marker: { state: "promoted", of: record.of } },
    ...resyncing,
    ...listUnattached(topology, resumed, node).map((id) => createStopStep(id)),
    { do: "set-desired-state", nodes, up: true },
    ...started.map((id): Step => ({ do: "start", node: id, force: false })),
    { do: "await", condition: "sentinels-reachable", stallTimeoutMs: 15_000 },
    { do: "record-standby", record: { ...record, phase: "promoted" } },
    { do: "start-supervisor" },
    { do: "shorten-info-period" },
    {
      do: "await",
      condition: "settled",
      stallTimeoutMs: SETTLE_TIMEOUT_MS,
      except: others
        .filter(({ state }) => state === "down" || state === "unreachable")
        .map((each) => each.node),
    },
    { do: "set-periods" },
    { do: "set-down-after" },
  ];
}

/**
 * Returns the replicas that an interrupted promotion has not attached, or that have been parked by a restart since. The
 * Sentinels may have replaced the promoted node, so only a safe start can give them their master.
 */
function listUnattached(topology: Topology, nodes: readonly RedisStatus[], promoted: NodeId): NodeId[] {
  const masters = [promoted, ...nodes.filter(({ role }) => role === "master").map(({ node }) => node)];
  const isUnattached = ({ replicaOf, link, priority }: RedisStatus): boolean =>
    replicaOf !== null &&
    (!masters.includes(classifyUpstream(topology, replicaOf)) || (link === "sync" && priority !== 0));
  return nodes.filter(isUnattached).map(({ node }) => node);
}

/**
 * Plans the promotion's steps for the hosts that were excluded from it, whose markers keep their nodes out of the cluster.
 * It leaves those nodes stopped, for an ordinary `up` to start.
 */
export function planLatePromotion(
  topology: Topology,
  { of, promotion }: StandbyRecord,
  { snapshot, onDisk }: { snapshot: Snapshot; onDisk: ClusterOnDiskState },
): Step[] {
  const master = topology.redis.nodes.find(({ id }) => id === promotion?.node) ?? topology.redis.nodes[0];
  const epoch = promotion?.epoch ?? 0;
  const initialMaster = { master: { host: master.host, port: master.port }, epoch };
  // If every Sentinel has lost its state, the promoted node may have stopped being the master long ago.
  const hasEpoch = onDisk.sentinels.some((each) => each.epoch >= epoch);
  return topology.sentinel.nodes.flatMap(({ id, hostName }): Step[] => {
    if (snapshot.excludedNodes?.has(id) === true) return [];
    if (onDisk.sentinels.some((each) => each.node === id && each.epoch >= epoch)) return [];
    const node = topology.redis.nodes.find((each) => each.hostName === hostName)?.id;
    const status = snapshot.nodes.find((each) => each.node === node);
    // A standby's Sentinel is stopped or monitors nothing. Its node is parked only if it has restarted.
    const isIdle =
      hasEpoch &&
      onDisk.sentinels.some((each) => each.node === id && each.hasConfig) &&
      snapshot.sentinels.some((each) => each.node === id && each.master === null);
    if (!isIdle && status?.replicaOf?.port !== PARKED_ADDRESS.port) return [];
    // A node that kept replicating from the promoted one can have become the master since.
    const stopped = node === undefined || status?.role === "master" ? [] : [node];
    return [
      // Otherwise the supervisor starts them before `up` does, which then reports that it has started nothing.
      { do: "set-desired-state", nodes: [id, ...stopped], up: false },
      createStopStep(id, "kill"),
      {
        do: "mark-standby",
        nodes: node === undefined ? [id] : [id, node],
        marker: { state: "promoted", of },
      },
      ...stopped.map((each) => createStopStep(each)),
      // This comes last, because a repeated `up` skips a host whose Sentinel has the epoch.
      { do: "set-initial-master", node: id, initialMaster },
    ];
  });
}
