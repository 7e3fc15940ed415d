import { getClientsInfo, parseInfo, getSentinelTiltInfo, getServerInfo } from "../../redis/info.ts";
import { isPasswordlessDefaultUser } from "../../redis/access.ts";
import type { RedisError } from "../../redis/redis-error.ts";
import {
  parseMasterAddress,
  parseSentinelMaster,
  parseSentinelPeers,
  parseSentinelPeriods,
  parseQuorumCheck,
  parseSentinelReplicas,
} from "../../redis/sentinel-replies.ts";
import type { SentinelNode, Topology } from "../../config/topology.ts";
import { isFlaggedUnreachable } from "../failover/sentinel-entries.ts";
import type { NodeBatchResult } from "./batch-query.ts";
import { buildProcessStatus, explainProcessState, explainQueryError } from "./redis-status.ts";
import { classifyQueryFailure } from "../advice/failure-cause.ts";
import type { NodeProcess, SentinelStatus } from "../snapshot.ts";
import { findRedisNodeIdAt } from "../cluster-view.ts";

/**
 * Builds a Sentinel's status from its replies and the runtime's information about its process. The replies
 * must be in the order of `sentinelQuestions`.
 */
export function buildSentinelStatus(
  topology: Topology,
  node: SentinelNode,
  process: NodeProcess,
  reply: NodeBatchResult,
): SentinelStatus {
  if ("error" in reply) return buildUnavailableStatus(node, process, reply.error);
  const [text, address, entry, replicas, peers, ckquorum, debug, defaultUser] = reply.replies;
  const info = parseInfo(typeof text === "string" ? text : "");
  const clients = getClientsInfo(info);
  const monitored = parseSentinelMaster(entry);
  // Do not use the address in the master entry: during a failover, clients already receive the promoted
  // replica's address.
  const master = parseMasterAddress(address);
  const quorum = parseQuorumCheck(ckquorum);
  return {
    node: node.id,
    host: node.host,
    port: node.port,
    up: true,
    reason: null,
    logErrors: {},
    authError: false,
    allowsAnonymous: isPasswordlessDefaultUser(defaultUser),
    foreignListener: null,
    master,
    masterNode: findRedisNodeIdAt(topology, master),
    monitoredNode: findRedisNodeIdAt(topology, monitored),
    epoch: monitored?.configEpoch ?? null,
    flags: monitored?.flags ?? [],
    quorumOk: quorum.ok,
    quorumMessage: quorum.message,
    quorum: monitored?.quorum ?? null,
    parallelSyncs: monitored?.parallelSyncs ?? null,
    tilt: getSentinelTiltInfo(info).tilt === true,
    replicas: parseSentinelReplicas(replicas).map(
      ({ host, port, flags, linkUp, priority, offset, runId }) => ({
        host,
        port,
        flags,
        linkUp,
        // Sentinel assumes 100 until it has read the replica's INFO (SENTINEL_DEFAULT_SLAVE_PRIORITY).
        priority: priority ?? 100,
        offset,
        runId,
      }),
    ),
    otherSentinels: monitored?.otherSentinels ?? parseSentinelPeers(peers).length,
    peers: parseSentinelPeers(peers).map(({ host, port, flags, lastPingReplyMs }) => ({
      host,
      port,
      up: !isFlaggedUnreachable(flags),
      lastPingReplyMs,
    })),
    lastPingReplyMs: monitored?.lastPingReplyMs ?? null,
    downAfterMs: monitored?.downAfterMs ?? null,
    clients: clients.connected,
    maxClients: clients.max,
    certificateChain: reply.certificateChain ?? null,
    periods: parseSentinelPeriods(debug),
    ...buildProcessStatus(process, getServerInfo(info)),
  };
}

function buildUnavailableStatus(node: SentinelNode, process: NodeProcess, error: RedisError): SentinelStatus {
  const isStopped = process.state === "stopped" && error.kind === "refused";
  return {
    node: node.id,
    host: node.host,
    port: node.port,
    up: false,
    ...(isStopped || process.state === "waiting"
      ? explainProcessState(process)
      : explainQueryError(process, error)),
    queryFailure: classifyQueryFailure(error),
    logErrors: {},
    authError: error.kind === "auth",
    allowsAnonymous: false,
    foreignListener: null,
    master: null,
    masterNode: null,
    monitoredNode: null,
    epoch: null,
    flags: [],
    quorumOk: null,
    quorumMessage: null,
    tilt: false,
    replicas: [],
    otherSentinels: null,
    peers: [],
    lastPingReplyMs: null,
    downAfterMs: null,
    clients: null,
    maxClients: null,
    certificateChain: null,
    periods: null,
    ...buildProcessStatus(process, null),
  };
}
