import { lookup } from "node:dns/promises";
import { readDiskSpace } from "../../../../base/disk-space.ts";
import { readOpenFileLimit } from "../../../../base/file-limit.ts";
import type {
  HostFacts,
  NodeDiagnostics,
  NodeActivityRates,
  DiagnosticLogLine,
  AclUserDiagnostics,
} from "../../../../cluster/status/diagnostic-data.ts";
import type { NodeId, RedisNode } from "../../../../config/topology.ts";
import { connectNode, type Context } from "../../../../engine/context.ts";
import {
  parseInfoMetrics,
  parseReplicaBuffers,
  parseAclLog,
  parseConfigReply,
  parseSlowCommands,
  parseAclUsers,
} from "../../../../engine/parse-diagnostics.ts";
import type { RedisConnection } from "../../../../redis/connection.ts";
import { listTopologyAclUsers } from "../../../../runtimes/shared/node-config/auth-config.ts";
import { openLogs } from "../../../history/cluster-logs.ts";
import { allowsAdminCommands, findExcessAclPermissions, type AclCategories } from "../acl-excess.ts";
import { findClientsWritingToReplica } from "./client-activity.ts";
import { measureHandshakeMs } from "./handshake-cost.ts";
import { findJobQueues } from "./job-queues.ts";

/** Timeout for each request to the node, in ms. */
const NODE_QUERY_TIMEOUT_MS = 5_000;

/** Inputs for the second sample of a node, mostly from the snapshot taken between the two samples. */
interface NodeCollectionInputs {
  pid: number | null;
  /** The directory that contains the host's `/proc`. */
  root: string;
  /** Whether to sample this node's keys. */
  shouldSampleKeys: boolean;
  /** The host of the master that the node replicates from. */
  masterHost: string | null;
  files: boolean | null;
  /** The facts of the node's entry in `hosts`. Undefined with other runtimes, or if its agent does not reply. */
  host: HostFacts | undefined;
}

/**
 * Collects diagnostics from a node whose first sample has been taken. `finish` takes the second sample and
 * computes rates.
 */
export interface NodeDiagnosticsCollector {
  id: NodeId;
  finish(inputs: NodeCollectionInputs): Promise<NodeDiagnostics | null>;
  close(): void;
}

/**
 * Takes the first sample of a node and keeps the connection open for the second. Returns null if the node
 * does not reply.
 */
export async function startNodeDiagnostics(
  ctx: Context,
  node: RedisNode,
): Promise<NodeDiagnosticsCollector | null> {
  const redis = await connectNode(ctx, node, NODE_QUERY_TIMEOUT_MS).catch(() => null);
  if (redis === null) return null; // the snapshot reports the reason
  try {
    const first = await sampleMetrics(ctx, redis);
    return {
      id: node.id,
      // Returns null if the node has exited since the first sample; the snapshot reports that.
      finish: (inputs) => finishNodeDiagnostics(ctx, node, redis, first, inputs).catch(() => null),
      close: () => redis.close(),
    };
  } catch {
    redis.close();
    return null;
  }
}

interface MetricsSample {
  at: number;
  metrics: Record<string, number>;
}

async function sampleMetrics(ctx: Context, redis: RedisConnection): Promise<MetricsSample> {
  const metrics = parseInfoMetrics(String(await redis.call("INFO", "everything")));
  return { at: ctx.clock.monotonic(), metrics };
}

async function finishNodeDiagnostics(
  ctx: Context,
  node: RedisNode,
  redis: RedisConnection,
  first: MetricsSample,
  { pid, root, shouldSampleKeys, masterHost, files, host }: NodeCollectionInputs,
): Promise<NodeDiagnostics> {
  const second = await sampleMetrics(ctx, redis);
  const before = ctx.clock.now();
  const [time] = await redis.callPipelined([["TIME"]]);
  const nodeTime = parseTimeReply(time);
  const clockAheadMs = nodeTime === null ? null : estimateClockSkewMs(nodeTime, before, ctx.clock.now());
  const [config, slowlog, aclLog, replicaClients, aclList] = await redis.callPipelined([
    ["CONFIG", "GET", "*"],
    ["SLOWLOG", "GET", 128],
    ["ACL", "LOG", 128],
    ["CLIENT", "LIST", "TYPE", "replica"],
    ["ACL", "LIST"],
  ]);
  const measuredRates = computeRates(first, second);
  // `CLIENT LIST` blocks a server with thousands of clients, so run it only if the node has just rejected
  // writes with READONLY.
  const isWrittenTo = measuredRates !== null && measuredRates.readOnlyErrors > 0;
  const normalClients = isWrittenTo ? await redis.call("CLIENT", "LIST", "TYPE", "normal") : "";
  const { isLocal } = ctx.runtime;
  const { settings, isMasterAuthValid } = parseConfigReply(config, ctx);
  const clients = second.metrics["connected_clients"] ?? 0;
  return {
    node: node.id,
    settings,
    metrics: second.metrics,
    rates: measuredRates,
    handshakeMs: await measureHandshakeMs(ctx, node, redis, { settings, clients }).catch(() => null),
    slowLog: parseSlowCommands(slowlog),
    jobQueues: shouldSampleKeys ? await findJobQueues(redis).catch(() => null) : null,
    users: await collectAclUserDiagnostics(ctx, node, redis, aclList),
    aclDenials: parseAclLog(aclLog, ctx.clock.now()),
    misdirectedWriters: findClientsWritingToReplica(normalClients).map(({ client }) => client),
    replicaBuffers: parseReplicaBuffers(replicaClients),
    clockAheadMs,
    log: await readNodeLogTail(ctx, node.id),
    fileLimit: isLocal && pid !== null ? await readOpenFileLimit(pid, root) : (host?.fileLimit ?? null),
    disk: isLocal ? await readDiskSpace(node.dataDir) : (host?.disk ?? null),
    hasDataFiles: files,
    isMasterAuthValid,
    pendingUsers: isLocal || host !== undefined ? await listPendingUsers(ctx, node.id) : [],
    unresolvedMasterHost: await findUnresolvableHost(masterHost),
  };
}

/**
 * Lists the ACL users that have unapplied configuration changes. Do not call it for a container, because
 * its startup configuration is in its volume, which is only read when it starts.
 */
async function listPendingUsers({ runtime }: Context, id: NodeId): Promise<string[]> {
  const pending = await runtime.config.getPendingChanges(id);
  return pending.flatMap(({ name }) => /^user (.+)$/.exec(name)?.[1] ?? []);
}

/**
 * Computes per-second rates from two samples. Returns null after a restart; a counter reset by
 * `CONFIG RESETSTAT` gives a rate of 0.
 */
function computeRates(first: MetricsSample, second: MetricsSample): NodeActivityRates | null {
  if (first.metrics["process_id"] !== second.metrics["process_id"]) return null;
  const seconds = (second.at - first.at) / 1000;
  const computeRate = (...fields: string[]) => {
    const [before = 0, after = 0] = [first, second].map(({ metrics }) =>
      fields.reduce((sum, field) => sum + (metrics[field] ?? 0), 0),
    );
    return Math.max(0, after - before) / seconds;
  };
  return {
    seconds,
    connections: computeRate("total_connections_received"),
    evicted: computeRate("evicted_keys"),
    readOnlyErrors: computeRate("errorstat_READONLY"),
    writtenBytes: computeRate("master_repl_offset"),
  };
}

function parseTimeReply(reply: unknown): number | null {
  const time = Array.isArray(reply) ? Number(reply[0]) * 1000 + Number(reply[1]) / 1000 : NaN;
  return Number.isFinite(time) ? time : null;
}

/**
 * Returns how far a remote clock is ahead of the local clock, in ms (negative if behind). The result is a
 * lower bound, because `time` was read at an unknown moment between `before` and `after`.
 */
export function estimateClockSkewMs(time: number, before: number, after: number): number {
  return Math.round(time > after ? time - after : time < before ? time - before : 0);
}

/**
 * Returns `host` if it does not resolve, otherwise null. The lookup runs locally, on the same host as the
 * node. An IP address always resolves.
 */
async function findUnresolvableHost(host: string | null): Promise<string | null> {
  if (host === null) return null;
  try {
    await lookup(host);
    return null;
  } catch {
    return host;
  }
}

/**
 * Number of lines to read from each log. A full resync logs about 20 lines, and a failing replication link
 * logs four per second.
 */
const LOG_TAIL_LINES = 400;

/** Returns the last lines of a node's log, or an empty array if the log cannot be read. */
export async function readNodeLogTail(ctx: Context, id: NodeId): Promise<DiagnosticLogLine[]> {
  try {
    const [reader] = openLogs(ctx, [id]);
    const lines = (await reader?.tail(LOG_TAIL_LINES)) ?? [];
    return lines.map(({ time, message }) => ({ time, message }));
  } catch {
    return [];
  }
}

/**
 * Describes the users of a node and, with `auth: acl`, compares each with the topology.
 *
 * @param aclList the reply to `ACL LIST`
 * @returns null if the node does not list its users
 */
async function collectAclUserDiagnostics(
  ctx: Context,
  node: RedisNode,
  redis: RedisConnection,
  aclList: unknown,
): Promise<AclUserDiagnostics[] | null> {
  const users = parseAclUsers(aclList, ctx);
  if (users === null || !Array.isArray(aclList) || ctx.topology.security.auth !== "acl") return users;
  const categories = await readCategories(redis);
  const defined = listTopologyAclUsers(ctx.topology, node, ctx.secrets);
  return users.map((user, index) => {
    const rules = String(aclList[index]).split(" ").slice(2);
    const expected = defined.find(([name]) => name === user.name)?.slice(1);
    return expected === undefined
      ? { ...user, isAdmin: allowsAdminCommands(rules, categories) }
      : { ...user, excess: findExcessAclPermissions(rules, expected, categories) };
  });
}

async function readCategories(redis: RedisConnection): Promise<AclCategories> {
  const toNames = (reply: unknown) => {
    if (!Array.isArray(reply)) throw new TypeError("the reply to ACL CAT is not a list", { cause: reply });
    return reply.map((name) => String(name).toLowerCase());
  };
  const names = toNames(await redis.call("ACL", "CAT"));
  const replies = await redis.callPipelined(names.map((name) => ["ACL", "CAT", name] as const));
  return new Map(names.map((name, index) => [name, toNames(replies[index])]));
}
