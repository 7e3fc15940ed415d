import { describeError } from "../../../base/errors.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { NodeId } from "../../../config/topology.ts";
import { queryNode, withNodeConnection, type Context } from "../../../engine/context.ts";
import { parseClientList } from "../../../engine/parse-diagnostics.ts";
import { queryInfo, type RedisConnection } from "../../../redis/connection.ts";
import { getReplicationInfo } from "../../../redis/info.ts";
import {
  type SwitchoverParticipants,
  type MasterCoordinationFacts,
  findClusterBlocker,
  findMasterBlocker,
} from "./coordination-decision.ts";
import type { Advice } from "../../../base/remedy.ts";
import { formatAdvice } from "../../../base/program-name.ts";

// Decides whether a switchover can use `SENTINEL FAILOVER … COORDINATED`. Sentinel ignores the replies to the
// commands that it sends to the master, so a command that fails leaves writes paused. Every requirement is
// therefore checked first.

/** The commands that the leader sends to the master in a coordinated failover, with placeholder arguments. */
const COORDINATION_COMMANDS = [["FAILOVER"], ["CLIENT", "PAUSE", "1"], ["CLIENT", "UNPAUSE"]];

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
  let reason: Advice | null = findClusterBlocker(ctx.topology, snapshot, participants);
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
    `using the standard switchover, which pauses writes for longer than a coordinated one: ${formatAdvice(reason)}`,
  );
  return null;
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
