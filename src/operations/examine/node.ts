import { lookup } from "node:dns/promises";
import { statfs } from "node:fs/promises";
import type {
  NodeDiagnostics,
  NodeActivityRates,
  DiagnosticLogLine,
} from "../../cluster/doctor/examination.ts";
import type { RedisConnection } from "../../redis/client.ts";
import type { NodeId, RedisNode } from "../../topology/model.ts";
import { connectNode, type Context } from "../context.ts";
import { collectUserDiagnostics } from "./acl-users.ts";
import { findBigKeys } from "./key-sample.ts";
import { findMisdirectedClients } from "./clients.ts";
import {
  parseInfoMetrics,
  parseReplicaBuffers,
  parseAclLog,
  parseConfigReply,
  parseSlowCommands,
} from "./replies.ts";
import { readOpenFileLimit } from "./host.ts";
import { openLogs } from "../logs/logs.ts";

/** For everything that one node is asked: ms. */
const NODE_QUERY_TIMEOUT_MS = 5_000;

/** The facts that the snapshot between the two looks tells of the node. */
interface NodeCollectionInputs {
  pid: number | null;
  /** Where the host's /proc is found. */
  root: string;
  /** Its keys are to be looked at. */
  shouldSampleKeys: boolean;
  /** The host of the master that it follows. */
  masterHost: string | null;
  healthCheck: readonly string[] | null;
  files: boolean | null;
}

/** A node of which the first look is done; the second tells rates. */
export interface NodeDiagnosticsCollector {
  id: NodeId;
  finish(inputs: NodeCollectionInputs): Promise<NodeDiagnostics | null>;
  close(): void;
}

/** The first look at a node, over a connection that stays open for the second; null when it does not answer. */
export async function startNodeDiagnostics(
  ctx: Context,
  node: RedisNode,
): Promise<NodeDiagnosticsCollector | null> {
  const redis = await connectNode(ctx, node, NODE_QUERY_TIMEOUT_MS).catch(() => null);
  if (redis === null) return null; // the snapshot says why
  try {
    const first = await sampleMetrics(ctx, redis);
    return {
      id: node.id,
      // Null when it ended meanwhile: the snapshot says so.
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
  { pid, root, shouldSampleKeys, masterHost, healthCheck, files }: NodeCollectionInputs,
): Promise<NodeDiagnostics> {
  const second = await sampleMetrics(ctx, redis);
  const before = ctx.clock.now();
  const [time] = await redis.callPipelined([["TIME"]]);
  const clockAheadMs = estimateClockSkewMs(time, before, ctx.clock.now());
  const [config, slowlog, aclLog, replicaClients, aclList] = await redis.callPipelined([
    ["CONFIG", "GET", "*"],
    ["SLOWLOG", "GET", 128],
    ["ACL", "LOG", 128],
    ["CLIENT", "LIST", "TYPE", "replica"],
    ["ACL", "LIST"],
  ]);
  const measuredRates = computeRates(first, second);
  // A list of thousands holds the server: only where somebody is in it who should not.
  const isWrittenTo = measuredRates !== null && measuredRates.readOnlyErrors > 0;
  const normalClients = isWrittenTo ? await redis.call("CLIENT", "LIST", "TYPE", "normal") : "";
  const { runsHere } = ctx.runtime;
  const { settings, isMasterAuthValid } = parseConfigReply(config, ctx);
  return {
    node: node.id,
    settings,
    figures: second.metrics,
    rates: measuredRates,
    slow: parseSlowCommands(slowlog),
    bigKeys: shouldSampleKeys ? await findBigKeys(redis, second.metrics) : null,
    users: await collectUserDiagnostics(ctx, node, redis, aclList),
    refusals: parseAclLog(aclLog, ctx.clock.now()),
    astray: findMisdirectedClients(normalClients).map(({ client }) => client),
    replicaBuffers: parseReplicaBuffers(replicaClients),
    clockAheadMs,
    log: await readNodeLogTail(ctx, node.id),
    fileLimit: runsHere && pid !== null ? await readOpenFileLimit(pid, root) : null,
    disk: runsHere ? await readDiskSpace(node.dataDir) : null,
    files,
    masterLogin: isMasterAuthValid,
    pendingUsers: await listPendingUsers(ctx, node.id),
    unknownMaster: await findUnresolvableHost(masterHost),
    healthCheck,
  };
}

/** The configuration that a container was started with is in its volume, which is read at its start alone. */
async function listPendingUsers({ runtime }: Context, id: NodeId): Promise<string[]> {
  const pending = runtime.runsHere ? await runtime.getPendingChanges(id) : [];
  return pending.flatMap(({ name }) => /^user (.+)$/.exec(name)?.[1] ?? []);
}

/** Counters that went back were set back by a restart, or by CONFIG RESETSTAT. */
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
    written: computeRate("master_repl_offset"),
  };
}

/** As much as is certain: the reply was made at some moment between `before` and `after`. */
function estimateClockSkewMs(reply: unknown, before: number, after: number): number | null {
  if (!Array.isArray(reply)) return null;
  const time = Number(reply[0]) * 1000 + Number(reply[1]) / 1000;
  if (!Number.isFinite(time)) return null;
  return Math.round(time > after ? time - after : time < before ? time - before : 0);
}

async function readDiskSpace(dir: string): Promise<NodeDiagnostics["disk"]> {
  try {
    const { bavail, blocks, bsize } = await statfs(dir);
    return { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
  } catch {
    return null; // not of this machine
  }
}

/** A name is looked up on this machine, which is the node's as well; an address always resolves. */
async function findUnresolvableHost(host: string | null): Promise<string | null> {
  if (host === null) return null;
  try {
    await lookup(host);
    return null;
  } catch {
    return host;
  }
}

/** How many lines of each log are read: a full copy writes some twenty, a link that fails four a second. */
const LOG_TAIL_LINES = 400;

/** The last lines of a node's log; none where it cannot be read. */
export async function readNodeLogTail(ctx: Context, id: NodeId): Promise<DiagnosticLogLine[]> {
  try {
    const [reader] = openLogs(ctx, [id]);
    const lines = (await reader?.tail(LOG_TAIL_LINES)) ?? [];
    return lines.map(({ time, message }) => ({ time, message }));
  } catch {
    return [];
  }
}
