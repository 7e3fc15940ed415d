import { getSentinelMajority, type NodeId, type Topology } from "../../config/topology.ts";
import { findServingMaster } from "../availability/availability.ts";
import { getRequiredFailoverVotes } from "../failover/failover-readiness.ts";
import type { Address, RedisStatus, ProcessAndStoredState, SentinelStatus, Snapshot } from "../snapshot.ts";
import { findRedisNodeIdAt, isSameNode } from "../cluster-view.ts";
import { toStandbyStatus } from "../standby/standby-status.ts";

/**
 * Combines the runtime's facts and the status of each Redis node and Sentinel into a snapshot, deriving the
 * master, config epoch, quorum and replica lag. `observedAt` is in ms since the Unix epoch.
 */
export function assembleSnapshot(
  topology: Topology,
  { processes, ...facts }: ProcessAndStoredState,
  observed: { nodes: RedisStatus[]; sentinels: SentinelStatus[]; observedAt: number },
): Snapshot {
  const { nodes, sentinels, observedAt } = observed;
  const master = findMajorityMaster(topology, sentinels);
  const servers = { master, nodes, sentinels };
  const unreachableHosts = new Map(
    processes.flatMap(({ state, hostName, reason }) =>
      state === "unknown" && hostName !== undefined ? [[hostName, reason ?? "unknown reason"]] : [],
    ),
  );
  const excludedNodes = new Set(processes.filter(({ isExcluded }) => isExcluded).map(({ node }) => node));
  const outdatedHosts = new Set(
    processes.flatMap(({ isHostOutdated, hostName }) => (isHostOutdated ? (hostName ?? []) : [])),
  );
  const { standbyRecord: record = null, standbyProgress: progress = null } = facts;
  const standby = toStandbyStatus(topology, { record, progress }, servers);
  return {
    ...facts,
    ...(standby !== null && { standby }),
    ...(outdatedHosts.size > 0 && { outdatedHosts }),
    ...(excludedNodes.size > 0 && { excludedNodes }),
    ...(unreachableHosts.size > 0 && { unreachableHosts }),
    cluster: topology.name,
    observedAt,
    master,
    epoch: findMax(sentinels.map((sentinel) => sentinel.epoch)),
    quorum: computeQuorum(topology, sentinels),
    nodes: withReplicaLag(markWrongMasters(topology, servers), findServingMaster(servers)),
    sentinels,
    hostByNode: new Map(
      processes.flatMap(({ node, hostName: host }) => (host === undefined ? [] : [[node, host]])),
    ),
  };
}

/**
 * Returns the master that a majority of the configured Sentinels reports, or null. Unreachable Sentinels
 * still count toward the total.
 */
export function findMajorityMaster(
  topology: Topology,
  sentinels: readonly Pick<SentinelStatus, "master">[],
): Snapshot["master"] {
  const votes = new Map<string, { address: Address; count: number }>();
  for (const { master } of sentinels) {
    if (master === null) continue;
    const key = `${master.host} ${master.port}`;
    votes.set(key, { address: master, count: (votes.get(key)?.count ?? 0) + 1 });
  }
  const winner = [...votes.values()].find(({ count }) => count >= getSentinelMajority(topology));
  if (winner === undefined) return null;
  const { host, port } = winner.address;
  return { host, port, node: findRedisNodeIdAt(topology, winner.address) };
}

function computeQuorum(topology: Topology, sentinels: SentinelStatus[]): Snapshot["quorum"] {
  const needed = getRequiredFailoverVotes(topology, sentinels);
  const reachable = sentinels.filter((sentinel) => sentinel.up).length;
  const hasFailedQuorumCheck = sentinels.some((sentinel) => sentinel.up && sentinel.quorumOk === false);
  return { ok: reachable >= needed && !hasFailedQuorumCheck, needed, reachable };
}

/** Returns the nodes with `hasWrongMaster` set. Without a majority of Sentinels, compares with the serving master. */
export function markWrongMasters(
  topology: Topology,
  servers: Pick<Snapshot, "master" | "nodes" | "sentinels">,
): RedisStatus[] {
  const master = servers.master ?? servers.nodes.find(({ node }) => node === findServingMaster(servers));
  return servers.nodes.map((status) =>
    master === undefined || status.replicaOf === null || isSameNode(topology, status.replicaOf, master)
      ? status
      : { ...status, hasWrongMaster: true },
  );
}

/**
 * Adds each replica's lag in bytes. Offsets are only comparable within one replication ID, so a replica with
 * a different ID (restarted, not yet synced, or replicating from another master) gets no lag.
 */
function withReplicaLag(nodes: RedisStatus[], masterId: NodeId | null): RedisStatus[] {
  const master = nodes.find((node) => node.node === masterId && node.role === "master");
  return nodes.map((node) => {
    if (node.role !== "replica" || node.offset === null) return node;
    if (master === undefined || master.offset === null || master.replId !== node.replId) return node;
    return { ...node, lagBytes: Math.max(0, master.offset - node.offset) };
  });
}

function findMax(numbers: (number | null)[]): number | null {
  const known = numbers.filter((number) => number !== null);
  return known.length > 0 ? Math.max(...known) : null;
}
