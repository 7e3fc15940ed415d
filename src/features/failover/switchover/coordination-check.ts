import { describeError } from "../../../base/errors.ts";
import { formatAdvice } from "../../../base/program-name.ts";
import { advise, APPLY_CONFIG } from "../../../base/remedy.ts";
import { isFlaggedUnreachable } from "../../../cluster/sentinel-entries.ts";
import type { Address, Snapshot } from "../../../cluster/snapshot.ts";
import { findNode, findNodeByAddress, type NodeId, type Topology } from "../../../config/topology.ts";
import { queryNode, withNodeConnection, type Context } from "../../../engine/context.ts";
import { parseClientList } from "../../../engine/parse-diagnostics.ts";
import { queryInfo, type RedisConnection } from "../../../redis/connection.ts";
import { getReplicationInfo } from "../../../redis/info.ts";

// Decides whether a switchover can use `SENTINEL FAILOVER … COORDINATED`. Sentinel ignores the replies to the
// commands that it sends to the master, so a command that fails leaves writes paused. Every requirement is
// therefore checked first.

/** The commands that the leader sends to the master in a coordinated failover, with placeholder arguments. */
const COORDINATION_COMMANDS = [["FAILOVER"], ["CLIENT", "PAUSE", "1"], ["CLIENT", "UNPAUSE"]];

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

/** The identities that a coordinated failover needs, besides those in the snapshot. */
export interface CoordinationIdentities {
  /** The name of the leader's command connection on data nodes. */
  leaderClientName: string;
  /** The Sentinel whose hello message announces the promotion to the leader, and its ID (`SENTINEL MYID`). */
  peer: { node: NodeId; id: string };
}

/**
 * Returns what a coordinated failover needs, or null if the switchover must pause writes itself. If the
 * Sentinel supports coordination but cannot use it now, reports the reason. Changes nothing and never throws.
 */
export async function checkCoordination(
  ctx: Context,
  snapshot: Snapshot,
  participants: SwitchoverParticipants,
): Promise<CoordinationIdentities | null> {
  const { from, leader } = participants;
  const help = await queryNode(ctx, leader, "SENTINEL", "HELP").catch(() => null);
  const peer = snapshot.sentinels.find(({ node }) => node !== leader)?.node;
  if (!String(help).includes("COORDINATED") || peer === undefined) return null;
  let reason = findClusterBlocker(ctx.topology, snapshot, participants);
  try {
    if (reason === null) {
      const getId = async (node: NodeId) => String(await queryNode(ctx, node, "SENTINEL", "MYID"));
      const [leaderId, peerId] = await Promise.all([getId(leader), getId(peer)]);
      const leaderClientName = `sentinel-${leaderId.slice(0, 8)}-cmd`; // `sentinelSetClientName`
      const facts = await withNodeConnection(ctx, from, (redis) => queryMaster(redis, leaderClientName));
      reason = findMasterBlocker(ctx.topology, snapshot, participants, facts);
      if (reason === null) return { leaderClientName, peer: { node: peer, id: peerId } };
    }
  } catch (error) {
    reason = describeError(error);
  }
  ctx.report(
    `using the standard switchover, which pauses writes for longer than a coordinated one: ${reason}`,
  );
  return null;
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
): string | null {
  if (!canFilterClients) return `${from} does not run Valkey 9 or later`;
  if (!isLeaderConnected) return `${leader} is not connected to ${from}`;
  if (deniedCommands.length > 0)
    return formatAdvice(
      advise`the Sentinels may not run ${deniedCommands.join(", ")} on ${from}; run ${APPLY_CONFIG} to update the ACL users, and check that the command is not renamed`,
    );
  const entry = sentinels
    .find(({ node }) => node === leader)
    ?.replicas.find(({ host, port }) => findNodeByAddress(topology, host, port)?.id === to);
  if (entry === undefined || isFlaggedUnreachable(entry.flags)) return `${leader} is not connected to ${to}`;
  // `FAILOVER TO` compares the host as text (`findReplica`).
  const isListed = replicas.some(({ host, port }) => host === entry.host && port === entry.port);
  return isListed ? null : `${from} has no online replica at ${entry.host}:${entry.port}`;
}

async function queryMaster(
  redis: RedisConnection,
  leaderClientName: string,
): Promise<MasterCoordinationFacts> {
  // Valkey 9 added the NAME filter together with NOT-NAME, which the switchover needs to disconnect clients.
  const [clients] = await redis.callPipelined([["CLIENT", "LIST", "NAME", leaderClientName]]);
  const canFilterClients = !(clients instanceof Error);
  const user = canFilterClients ? parseClientList(clients)[0]?.user : undefined;
  if (user === undefined)
    return { canFilterClients, isLeaderConnected: false, deniedCommands: [], replicas: [] };
  const replies = await redis.callPipelined(
    COORDINATION_COMMANDS.map((command) => ["ACL", "DRYRUN", user, ...command] as const),
  );
  const denied = COORDINATION_COMMANDS.filter((_, i) => replies[i] !== "OK");
  const { replicas } = getReplicationInfo(await queryInfo(redis, "replication"));
  return {
    canFilterClients,
    isLeaderConnected: true,
    deniedCommands: denied.map((command) => command.slice(0, 2).join(" ")),
    replicas: replicas.filter(({ state }) => state === "online"),
  };
}
