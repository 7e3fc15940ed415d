import { type Advice, advise, APPLY_CONFIG } from "../../../base/remedy.ts";
import { isFlaggedUnreachable } from "../../../cluster/failover/sentinel-entries.ts";
import type { Address, Snapshot } from "../../../cluster/snapshot.ts";
import { findNode, findNodeByAddress, type NodeId, type Topology } from "../../../config/topology.ts";

/** The leader aborts if less than a second of `failover-timeout` remains (`sentinelFailoverSendFailover`). */
const MIN_FAILOVER_TIMEOUT_MS = 2_000;

/** The nodes that take part in a switchover, and the Sentinel that will lead it. */
export interface SwitchoverParticipants {
  from: string;
  to: NodeId;
  leader: NodeId;
  /** True if a proxy is running. */
  hasProxy: boolean;
}

/** The master's replies that show whether it can hand over its role on the leader's command. */
export interface MasterCoordinationFacts {
  /** False before Valkey 9. The other fields are then empty. */
  canFilterClients: boolean;
  /** True if the leader has a command connection to the master. */
  isLeaderConnected: boolean;
  /** The commands in `COORDINATION_COMMANDS` that the leader's user may not run. */
  deniedCommands: string[];
  /** The online replicas, with the addresses that `FAILOVER TO` accepts. */
  replicas: Address[];
}

/** Returns the reason why the state of the cluster rules out a coordinated failover, or null. */
export function findClusterBlocker(
  topology: Topology,
  { sentinels }: Snapshot,
  { from, leader, hasProxy }: SwitchoverParticipants,
): string | null {
  // Without propagation, clients would find the new master a second later, at the leader's next poll.
  if (!topology.failover.propagate) return "failover.propagate is off";
  if (topology.sentinel.failoverTimeoutMs < MIN_FAILOVER_TIMEOUT_MS)
    return `sentinel.failoverTimeout is shorter than ${MIN_FAILOVER_TIMEOUT_MS / 1000} s`;
  if (hasProxy) return "clients of the proxy would receive READONLY errors until its next health check";
  if (findNode(topology, from) === null) return `${from} is not a node of this cluster`;
  // The leader asks for votes only once, and waits for `failover-timeout` if it gets too few.
  const unavailable = sentinels.find(({ up, tilt }) => !up || tilt);
  if (unavailable !== undefined) return `${unavailable.node} is not responding or is in TILT mode`;
  const peers = sentinels.find(({ node }) => node === leader)?.peers ?? [];
  const isConnectedToAll = peers.length === sentinels.length - 1 && peers.every(({ up }) => up);
  return isConnectedToAll
    ? null
    : `${leader} is not connected to exactly the other Sentinels of this cluster`;
}

/** Returns the reason why the master could not execute the leader's commands, or null. */
export function findMasterBlocker(
  topology: Topology,
  { sentinels }: Snapshot,
  { from, to, leader }: SwitchoverParticipants,
  { canFilterClients, isLeaderConnected, deniedCommands, replicas }: MasterCoordinationFacts,
): Advice | null {
  if (!canFilterClients) return `${from} does not run Valkey 9 or later`;
  if (!isLeaderConnected) return `${leader} is not connected to ${from}`;
  if (deniedCommands.length > 0)
    return advise`the Sentinels may not run ${deniedCommands.join(", ")} on ${from}; run ${APPLY_CONFIG} to update the ACL users, and check that the command is not renamed`;
  const entry = sentinels
    .find(({ node }) => node === leader)
    ?.replicas.find(({ host, port }) => findNodeByAddress(topology, host, port)?.id === to);
  if (entry === undefined || isFlaggedUnreachable(entry.flags)) return `${leader} is not connected to ${to}`;
  // `FAILOVER TO` compares the host as text (`findReplica`).
  const isListed = replicas.some(({ host, port }) => host === entry.host && port === entry.port);
  return isListed ? null : `${from} has no online replica at ${entry.host}:${entry.port}`;
}
