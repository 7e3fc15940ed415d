import { clientsInfo, parseInfo, sentinelInfo, serverInfo } from "../redis/info.ts";
import { letsAnybodyIn } from "../redis/access.ts";
import type { RedisError } from "../redis/redis-error.ts";
import {
  parseAddress,
  parseMaster,
  parsePeers,
  parsePeriods,
  parseQuorum,
  parseReplicas,
} from "../redis/sentinel-replies.ts";
import type { SentinelNode, Topology } from "../topology/model.ts";
import { isAway } from "./stale.ts";
import type { NodeReply } from "./ask.ts";
import { whySilent, processSeen } from "./redis-seen.ts";
import type { NodeProcess, SentinelSeen } from "./snapshot.ts";
import { redisAt } from "./view.ts";

/** Joins what a Sentinel said (the replies to `sentinelQuestions`, in their order) with its process. */
export function sentinelSeen(
  topology: Topology,
  node: SentinelNode,
  process: NodeProcess,
  heard: NodeReply,
): SentinelSeen {
  if ("error" in heard) return silent(node, process, heard.error);
  const [text, address, entry, replicas, peers, ckquorum, debug, user] = heard.replies;
  const info = parseInfo(typeof text === "string" ? text : "");
  const clients = clientsInfo(info);
  const said = parseMaster(entry);
  // Not the entry's own address: during a failover clients are told the promoted replica already.
  const master = parseAddress(address);
  const quorum = parseQuorum(ckquorum);
  return {
    node: node.id,
    host: node.host,
    port: node.port,
    up: true,
    reason: null,
    complaints: {},
    authError: false,
    open: letsAnybodyIn(user),
    foreign: null,
    master,
    masterNode: redisAt(topology, master),
    watches: redisAt(topology, said),
    epoch: said?.configEpoch ?? null,
    flags: said?.flags ?? [],
    quorumOk: quorum.ok,
    quorumMessage: quorum.message,
    quorum: said?.quorum ?? null,
    parallelSyncs: said?.parallelSyncs ?? null,
    tilt: sentinelInfo(info).tilt === true,
    replicas: parseReplicas(replicas).map(({ host, port, flags, linkUp, priority, offset, runId }) => ({
      host,
      port,
      flags,
      linkUp,
      // Sentinel assumes 100 until it has read the replica's INFO (SENTINEL_DEFAULT_SLAVE_PRIORITY).
      priority: priority ?? 100,
      offset,
      runId,
    })),
    otherSentinels: said?.otherSentinels ?? parsePeers(peers).length,
    peers: parsePeers(peers).map(({ host, port, flags, silentMs }) => ({
      host,
      port,
      up: !isAway(flags),
      silentMs,
    })),
    silentMs: said?.silentMs ?? null,
    pendingMs: said?.pendingMs ?? null,
    downAfterMs: said?.downAfterMs ?? null,
    clients: clients.connected,
    maxClients: clients.max,
    certificateUntil: heard.certificateUntil ?? null,
    periods: parsePeriods(debug),
    ...processSeen(process, serverInfo(info)),
  };
}

function silent(node: SentinelNode, process: NodeProcess, error: RedisError): SentinelSeen {
  const absent = process.state === "stopped" && error.kind === "refused";
  return {
    node: node.id,
    host: node.host,
    port: node.port,
    up: false,
    reason: absent || process.state === "waiting" ? process.reason : whySilent(process, error),
    complaints: {},
    authError: error.kind === "auth",
    open: false,
    foreign: null,
    master: null,
    masterNode: null,
    watches: null,
    epoch: null,
    flags: [],
    quorumOk: null,
    quorumMessage: null,
    tilt: false,
    replicas: [],
    otherSentinels: null,
    peers: [],
    silentMs: null,
    pendingMs: null,
    downAfterMs: null,
    clients: null,
    maxClients: null,
    certificateUntil: null,
    periods: null,
    ...processSeen(process, null),
  };
}
