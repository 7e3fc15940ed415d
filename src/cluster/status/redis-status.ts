import {
  getClientsInfo,
  getKeyspaceInfo,
  getMemoryInfo,
  hasExpiringKeys,
  parseInfo,
  getPersistenceInfo,
  isFirstAofPending,
  getReplicationInfo,
  getServerInfo,
  getStatsInfo,
  type ParsedInfo,
  type PersistenceInfo,
  type ReplicationInfo,
  type ServerInfo,
} from "../../redis/info.ts";
import { isPasswordlessDefaultUser } from "../../redis/access.ts";
import type { RedisError } from "../../redis/redis-error.ts";
import { START_FENCE_MIN_REPLICAS } from "../../config/settings/durability.ts";
import type { NodeId, RedisNode } from "../../config/topology.ts";
import { getMemoryOverheadInfo } from "../../redis/memory-overhead.ts";
import type { NodeBatchResult } from "./batch-query.ts";
import { classifyQueryFailure } from "../advice/failure-cause.ts";
import type { NodeProcess, NodeState, Progress, RedisStatus } from "../snapshot.ts";
import type { MasterMemory } from "../changes/memory-change.ts";

/** The state and reason of a node that is still loading its data set. */
export const LOADING_STATE = { state: "loading", reason: "loading the data set into memory" } as const;

/**
 * Builds a data node's status from its replies and the runtime's information about its process. `lagBytes` is
 * left null and filled in later.
 */
export function buildRedisStatus(node: RedisNode, process: NodeProcess, reply: NodeBatchResult): RedisStatus {
  if ("error" in reply) return buildUnavailableStatus(node, process, reply.error);
  const [text, priority, minReplicas, defaultUser] = reply.replies;
  const info = parseInfo(typeof text === "string" ? text : "");
  const toWrite = parseConfigNumber(minReplicas);
  const replication = getReplicationInfo(info);
  const memory = getMemoryInfo(info);
  const stats = getStatsInfo(info);
  const clients = getClientsInfo(info);
  const isMaster = replication.role === "master";
  const loading = getPersistenceInfo(info).loading === true;
  return {
    node: node.id,
    host: node.host,
    port: node.port,
    ...(loading ? LOADING_STATE : { state: "up", reason: null }),
    logErrors: {},
    authError: false,
    allowsAnonymous: isPasswordlessDefaultUser(defaultUser),
    foreignListener: null,
    role: replication.role,
    link: getLinkState(replication),
    replicaOf: getReplicationSource(replication),
    offset: isMaster ? replication.masterOffset : replication.replicaOffset,
    replId: replication.replId,
    replId2: replication.replId2,
    previousHistoryEnd: replication.previousHistoryEnd,
    lagBytes: null,
    lagSeconds: replication.lastIoSeconds ?? replication.linkDownSeconds,
    rejectedCommands: stats.rejectedCommands,
    priority: parseConfigNumber(priority) ?? replication.priority,
    fenced: isMaster && toWrite !== null && toWrite >= START_FENCE_MIN_REPLICAS,
    ...(!isMaster && toWrite === START_FENCE_MIN_REPLICAS && { isFencedReplica: true }),
    connectedReplicas: isMaster ? countOnlineReplicas(replication) : null,
    ...(isMaster && { replicaLinks: replication.replicas.filter(({ state }) => state === "online") }),
    minReplicas: getMinReplicasStatus(replication, toWrite),
    memoryBytes: memory.usedBytes,
    maxMemoryBytes: memory.maxBytes,
    maxBacklogBytes: replication.maxBacklogBytes,
    memoryOverhead: getMemoryOverheadInfo(info),
    scriptBytes: memory.scriptBytes,
    evictionPolicy: memory.policy,
    clients: clients.connected,
    maxClients: clients.max,
    opsPerSecond: stats.opsPerSecond,
    evictedKeys: stats.evictedKeys,
    fullResyncs: stats.fullResyncs,
    trackedKeys: stats.trackedKeys,
    keys: getKeyspaceInfo(info),
    hasExpiringKeys: hasExpiringKeys(info),
    progress: getProgress(getPersistenceInfo(info), replication),
    certificateChain: reply.certificateChain ?? null,
    persistence: getPersistenceStatus(info),
    ...buildProcessStatus(process, getServerInfo(info)),
  };
}

/** Reads a node's `INFO`. Returns null unless it is a master that has loaded its data. */
export function toMasterMemory(node: NodeId, info: ParsedInfo): MasterMemory | null {
  if (getReplicationInfo(info).role !== "master" || getPersistenceInfo(info).loading === true) return null;
  const { usedBytes, maxBytes, policy } = getMemoryInfo(info);
  const keys = getKeyspaceInfo(info);
  return { node, memoryBytes: usedBytes, maxMemoryBytes: maxBytes, evictionPolicy: policy, keys };
}

function buildUnavailableStatus(node: RedisNode, process: NodeProcess, error: RedisError): RedisStatus {
  const state = deriveNodeState(process, error);
  return {
    node: node.id,
    host: node.host,
    port: node.port,
    state,
    ...(state === "waiting" || state === "down"
      ? explainProcessState(process)
      : explainQueryError(process, error)),
    queryFailure: classifyQueryFailure(error),
    logErrors: {},
    ...(error.reply === "BUSY" && { isInScript: true }),
    authError: error.kind === "auth",
    allowsAnonymous: false,
    foreignListener: null,
    role: null,
    link: null,
    replicaOf: null,
    offset: null,
    replId: null,
    lagBytes: null,
    lagSeconds: null,
    priority: null,
    fenced: false,
    connectedReplicas: null,
    minReplicas: null,
    memoryBytes: null,
    maxMemoryBytes: null,
    evictionPolicy: null,
    clients: null,
    maxClients: null,
    opsPerSecond: null,
    evictedKeys: null,
    keys: null,
    progress: null,
    certificateChain: null,
    persistence: null,
    ...buildProcessStatus(process, null),
  };
}

/**
 * Builds the process-related status fields of a data node or Sentinel. `server` is the parsed `INFO server`
 * section, or null if the node did not reply.
 */
export function buildProcessStatus(
  { state, pid, isInBackoff, isUnitStopped, hasFailedToStart, crashLoop, shouldRun }: NodeProcess,
  server: ServerInfo | null,
) {
  return {
    runId: server?.runId ?? null,
    product: server?.product ?? null,
    version: server?.version ?? null,
    build: server?.build ?? null,
    uptimeSeconds: server?.uptimeSeconds ?? null,
    // Prefer the PID of the server that replies on the node's port, even if the runtime started another
    // process.
    pid: server?.pid ?? pid,
    ...(state === "unknown" && { isProcessUnknown: true }),
    ...(isUnitStopped && { isUnitStopped }),
    ...(hasFailedToStart && { hasFailedToStart }),
    isInBackoff,
    ...(crashLoop && { crashLoop }),
    shouldRun,
  };
}

type Explanation = Pick<RedisStatus, "reason" | "cause">;

/** Returns why a process is waiting or stopped. */
export function explainProcessState({ reason, cause }: NodeProcess): Explanation {
  return { reason, ...(cause !== undefined && { cause }) };
}

/** Returns why a node did not reply. A running process that refuses connections is reported as still starting. */
export function explainQueryError(
  { state }: NodeProcess,
  { kind, message, detail }: RedisError,
): Explanation {
  if (state === "running" && kind === "refused")
    return { reason: "the process has just started and is not listening yet", cause: "starting" };
  return { reason: message, ...(detail !== null && { cause: detail }) };
}

/**
 * Derives a node's state from the error of a failed query.
 *
 * A node that rejects the query or hangs is `unreachable`, even if the runtime knows no process for it. It is
 * `down` only if it neither accepts connections nor has a process.
 */
function deriveNodeState(process: NodeProcess, error: RedisError): NodeState {
  if (error.kind === "auth" || error.kind === "reply" || error.kind === "tls") return "unreachable";
  if (error.kind === "loading") return "loading";
  if (process.state === "waiting") return "waiting";
  if (process.state === "running" || process.state === "unknown") return "unreachable";
  return error.kind === "timeout" ? "unreachable" : "down";
}

function getMinReplicasStatus(
  { role, goodReplicas }: ReplicationInfo,
  toWrite: number | null,
): RedisStatus["minReplicas"] {
  return role === "master" && goodReplicas !== null && toWrite !== null
    ? { toWrite, good: goodReplicas }
    : null;
}

function getLinkState({ role, linkUp, syncing }: ReplicationInfo): RedisStatus["link"] {
  if (role !== "replica") return null;
  if (syncing === true) return "sync";
  return linkUp === true ? "up" : "down";
}

function getReplicationSource({ role, masterHost, masterPort }: ReplicationInfo): RedisStatus["replicaOf"] {
  if (role !== "replica" || masterHost === null || masterPort === null) return null;
  return { host: masterHost, port: masterPort };
}

function getProgress(persistence: PersistenceInfo, { syncing, ...sync }: ReplicationInfo): Progress | null {
  const { loading, loadedBytes, loadTotalBytes, saveInProgress, savedKeys, saveTotalKeys } = persistence;
  const createByteProgress = (
    work: Progress["work"],
    done: number | null,
    total: number | null,
  ): Progress => ({
    work,
    done: done ?? 0,
    total: total || null,
    unit: "bytes",
  });
  if (loading === true)
    return createByteProgress(syncing === true ? "load-sync" : "load", loadedBytes, loadTotalBytes);
  if (syncing === true) return createByteProgress("sync", sync.syncReadBytes, sync.syncTotalBytes);
  if (saveInProgress !== true || savedKeys === null) return null;
  return { work: "save", done: savedKeys, total: saveTotalKeys || null, unit: "keys" };
}

/**
 * Extracts the persistence status from `INFO`. A result that the server does not report counts as successful.
 */
function getPersistenceStatus(info: ParsedInfo): RedisStatus["persistence"] {
  const persistence = getPersistenceInfo(info);
  if (persistence.aofEnabled === null) return null;
  const { aofBytes: bytes, aofBaseBytes: rewritten } = persistence;
  return {
    aofEnabled: persistence.aofEnabled,
    lastSaveOk: persistence.lastSaveOk ?? true,
    lastAofWriteOk: persistence.lastAofWriteOk ?? true,
    lastAofRewriteOk: persistence.lastAofRewriteOk ?? true,
    firstAofPending: isFirstAofPending(persistence),
    aofSize: bytes === null || rewritten === null ? null : { bytes, baseBytes: rewritten },
  };
}

/**
 * Parses the numeric reply to `CONFIG GET` for one parameter. Returns null if the command was rejected, for
 * example by an ACL or `rename-command`.
 */
function parseConfigNumber(reply: unknown): number | null {
  if (!Array.isArray(reply) || typeof reply[1] !== "string" || !/^\d+$/.test(reply[1])) return null;
  return Number(reply[1]);
}

/**
 * Counts a master's online replicas by distinct address, because Vedette's backlog reader announces the
 * address of a data node. Ignores port 0, which indicates a tool such as `redis-cli --rdb`.
 */
export function countOnlineReplicas({ replicas }: Pick<ReplicationInfo, "replicas">): number {
  const online = replicas.filter(({ state, port }) => state === "online" && port > 0);
  return new Set(online.map(({ host, port }) => `${host}:${port}`)).size;
}
