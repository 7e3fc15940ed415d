import { lookup } from "node:dns/promises";
import { statfs } from "node:fs/promises";
import type { NodeExamined, NodeRatesExamined, LogLineExamined } from "../../cluster/doctor/examination.ts";
import type { RedisConnection } from "../../redis/client.ts";
import type { NodeId, RedisNode } from "../../topology/model.ts";
import { connectNode, type Context } from "../context.ts";
import { examineUsers } from "./acl-users.ts";
import { bigKeys } from "./key-sample.ts";
import { astrayIn } from "./clients.ts";
import { figuresOf, bufferedReplicas, refusalsOf, settingsOf, slowOf } from "./replies.ts";
import { fileLimit } from "./host.ts";
import { openLogs } from "../logs/logs.ts";

/** For everything that one node is asked: ms. */
const DEADLINE_MS = 5_000;

/** The facts that the snapshot between the two looks tells of the node. */
interface Facts {
  pid: number | null;
  /** Where the host's /proc is found. */
  root: string;
  /** Its keys are to be looked at. */
  sampled: boolean;
  /** The host of the master that it follows. */
  followed: string | null;
  healthCheck: readonly string[] | null;
  files: boolean | null;
}

/** A node of which the first look is done; the second tells rates. */
export interface Begun {
  id: NodeId;
  finish(facts: Facts): Promise<NodeExamined | null>;
  close(): void;
}

/** The first look at a node, over a connection that stays open for the second; null when it does not answer. */
export async function beginNode(ctx: Context, node: RedisNode): Promise<Begun | null> {
  const redis = await connectNode(ctx, node, DEADLINE_MS).catch(() => null);
  if (redis === null) return null; // the snapshot says why
  try {
    const first = await counted(ctx, redis);
    return {
      id: node.id,
      // Null when it ended meanwhile: the snapshot says so.
      finish: (facts) => closer(ctx, node, redis, first, facts).catch(() => null),
      close: () => redis.close(),
    };
  } catch {
    redis.close();
    return null;
  }
}

interface Counted {
  at: number;
  figures: Record<string, number>;
}

async function counted(ctx: Context, redis: RedisConnection): Promise<Counted> {
  const figures = figuresOf(String(await redis.call("INFO", "everything")));
  return { at: ctx.clock.monotonic(), figures };
}

async function closer(
  ctx: Context,
  node: RedisNode,
  redis: RedisConnection,
  first: Counted,
  { pid, root, sampled, followed, healthCheck, files }: Facts,
): Promise<NodeExamined> {
  const second = await counted(ctx, redis);
  const before = ctx.clock.now();
  const [time] = await redis.callAll([["TIME"]]);
  const clockAheadMs = aheadBy(time, before, ctx.clock.now());
  const [config, slow, refused, clients, users] = await redis.callAll([
    ["CONFIG", "GET", "*"],
    ["SLOWLOG", "GET", 128],
    ["ACL", "LOG", 128],
    ["CLIENT", "LIST", "TYPE", "replica"],
    ["ACL", "LIST"],
  ]);
  const rated = rates(first, second);
  // A list of thousands holds the server: only where somebody is in it who should not.
  const isWrittenTo = rated !== null && rated.readOnlyErrors > 0;
  const normal = isWrittenTo ? await redis.call("CLIENT", "LIST", "TYPE", "normal") : "";
  const { runsHere } = ctx.runtime;
  const { settings, masterLogin } = settingsOf(config, ctx);
  return {
    node: node.id,
    settings,
    figures: second.figures,
    rates: rated,
    slow: slowOf(slow),
    bigKeys: sampled ? await bigKeys(redis, second.figures) : null,
    users: await examineUsers(ctx, node, redis, users),
    refusals: refusalsOf(refused, ctx.clock.now()),
    astray: astrayIn(normal).map(({ client }) => client),
    replicaBuffers: bufferedReplicas(clients),
    clockAheadMs,
    log: await tailOf(ctx, node.id),
    fileLimit: runsHere && pid !== null ? await fileLimit(pid, root) : null,
    disk: runsHere ? await diskOf(node.dataDir) : null,
    files,
    masterLogin,
    pendingUsers: await pendingUsers(ctx, node.id),
    unknownMaster: await unknownName(followed),
    healthCheck,
  };
}

/** The configuration that a container was started with is in its volume, which is read at its start alone. */
async function pendingUsers({ runtime }: Context, id: NodeId): Promise<string[]> {
  const pending = runtime.runsHere ? await runtime.pending(id) : [];
  return pending.flatMap(({ name }) => /^user (.+)$/.exec(name)?.[1] ?? []);
}

/** Counters that went back were set back by a restart, or by CONFIG RESETSTAT. */
function rates(first: Counted, second: Counted): NodeRatesExamined | null {
  if (first.figures["process_id"] !== second.figures["process_id"]) return null;
  const seconds = (second.at - first.at) / 1000;
  const rate = (...fields: string[]) => {
    const [before = 0, after = 0] = [first, second].map(({ figures }) =>
      fields.reduce((sum, field) => sum + (figures[field] ?? 0), 0),
    );
    return Math.max(0, after - before) / seconds;
  };
  return {
    seconds,
    connections: rate("total_connections_received"),
    evicted: rate("evicted_keys"),
    readOnlyErrors: rate("errorstat_READONLY"),
    written: rate("master_repl_offset"),
  };
}

/** As much as is certain: the reply was made at some moment between `before` and `after`. */
function aheadBy(reply: unknown, before: number, after: number): number | null {
  if (!Array.isArray(reply)) return null;
  const time = Number(reply[0]) * 1000 + Number(reply[1]) / 1000;
  if (!Number.isFinite(time)) return null;
  return Math.round(time > after ? time - after : time < before ? time - before : 0);
}

async function diskOf(dir: string): Promise<NodeExamined["disk"]> {
  try {
    const { bavail, blocks, bsize } = await statfs(dir);
    return { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
  } catch {
    return null; // not of this machine
  }
}

/** A name is looked up on this machine, which is the node's as well; an address always resolves. */
async function unknownName(host: string | null): Promise<string | null> {
  if (host === null) return null;
  try {
    await lookup(host);
    return null;
  } catch {
    return host;
  }
}

/** How many lines of each log are read: a full copy writes some twenty, a link that fails four a second. */
const LINES = 400;

/** The last lines of a node's log; none where it cannot be read. */
export async function tailOf(ctx: Context, id: NodeId): Promise<LogLineExamined[]> {
  try {
    const [reader] = openLogs(ctx, [id]);
    const lines = (await reader?.tail(LINES)) ?? [];
    return lines.map(({ time, message }) => ({ time, message }));
  } catch {
    return [];
  }
}
