import { pollUntil, MAX_TIMER_MS } from "../../base/clock.ts";
import { VedetteError } from "../../base/errors.ts";
import { queryInfo, type RedisConnection } from "../../redis/connection.ts";
import { getPersistenceInfo, type PersistenceInfo } from "../../redis/info.ts";
import { findNode, type NodeId } from "../../config/topology.ts";
import { loadContextForRunningNodes, withNodeConnection, type Context } from "../context.ts";
import { withProgressReports } from "./wait-reporter.ts";
import { RedisError } from "../../redis/redis-error.ts";

/** How long an AOF rewrite may show no progress. */
const AOF_REWRITE_STALL_TIMEOUT_MS = 120_000;
/**
 * How long a `SAVE` may show no progress. It is longer because not every system reports the progress of a
 * save.
 */
const SAVE_STALL_TIMEOUT_MS = 600_000;

/**
 * Makes a node that is about to stop persist its data to the file that its next start will load. The node's
 * own configuration file determines whether that is the AOF or the RDB, regardless of `CONFIG SET` or later
 * edits to `vedette.yaml`.
 * @throws if the node cannot be queried, because it is then unknown whether data is unsaved
 */
export async function persistBeforeStop(ctx: Context, id: NodeId): Promise<void> {
  const process = (await ctx.runtime.nodes.inspect()).find((each) => each.node === id);
  if (process?.state !== "running" && process?.state !== "unknown") return; // stopped or waiting to start, so it has no data in memory
  const loadsAof = await ctx.runtime.effectiveConfig.startsFromAof(id);
  const running = await loadContextForRunningNodes(ctx);
  await withNodeConnection(running, id, async (redis) => {
    const info = await queryPersistenceInfo(redis);
    if (info.loading === true) return; // it has not accepted any writes yet
    if (loadsAof) await prepareAofForShutdown(ctx, redis, id, info);
    else if (!(await hasSavePoints(redis)))
      await withProgressReports(ctx, id, `${id} is saving its data`, saveNow(ctx, redis, id));
  });
}

/**
 * Ensures that the AOF is complete before a shutdown. After `CONFIG SET appendonly no`, the old AOF still
 * exists and the next start loads only that file, so all later writes would be lost even if the RDB has them.
 */
async function prepareAofForShutdown(
  ctx: Context,
  redis: RedisConnection,
  id: NodeId,
  info: PersistenceInfo,
): Promise<void> {
  if (info.aofEnabled === false) await reenableAof(ctx, redis, id);
  // With save points, Redis writes an RDB at shutdown (`prepareForShutdown` in server.c). That takes seconds
  // per gigabyte and is never loaded if the AOF is complete. So remove the save points, in memory only; if
  // that is refused, the shutdown is merely slower.
  if (isAofComplete(await queryPersistenceInfo(redis)))
    await redis.callPipelined([["CONFIG", "SET", "save", ""]]);
}

async function reenableAof(ctx: Context, redis: RedisConnection, id: NodeId): Promise<void> {
  ctx.report(`${id}: AOF was disabled at runtime; rewriting the append-only file before the node stops`);
  await redis.call("CONFIG", "SET", "appendonly", "yes");
  // The rewrite starts immediately, or after a running save has finished (`startAppendOnly` in aof.c).
  let info = await queryPersistenceInfo(redis);
  const isRewritten = async () => {
    info = await queryPersistenceInfo(redis);
    return !info.aofRewriteInProgress && !info.aofRewriteScheduled;
  };
  const progress = () => info.savedKeys;
  const finished = await pollUntil(isRewritten, {
    timeoutMs: AOF_REWRITE_STALL_TIMEOUT_MS,
    clock: ctx.clock,
    progress,
  });
  if (finished !== null && info.lastAofRewriteOk) return;
  const reason =
    finished === null ? `no progress for ${AOF_REWRITE_STALL_TIMEOUT_MS / 1000} s` : "the AOF rewrite failed";
  throw new VedetteError(
    `rewriting the append-only file of ${id} so that it does not restart with stale data: ${reason}`,
    { next: `check free disk space and run \`vedette logs ${id}\`; the node is still running` },
  );
}

/** Runs a blocking `SAVE`, during which the server answers no other client. */
async function saveNow(ctx: Context, redis: RedisConnection, id: NodeId): Promise<void> {
  // The master stops first, and a replica without its master rejects `SAVE` with `MASTERDOWN` unless it may
  // serve stale data. This setting lasts only until the process exits.
  await redis.call("CONFIG", "SET", "replica-serve-stale-data", "yes");
  let isFinished = false;
  const saved = redis.callWithTimeout(MAX_TIMER_MS, "SAVE").finally(() => (isFinished = true));
  saved.catch(() => {}); // awaited below, or abandoned together with its connection
  const progress = async () => (await ctx.runtime.processMonitor?.getProgress(id))?.done;
  const options = { timeoutMs: SAVE_STALL_TIMEOUT_MS, intervalMs: 10, clock: ctx.clock, progress };
  if ((await pollUntil(async () => isFinished, options)) === null) {
    const message = `saving the data of ${id}: no progress for ${SAVE_STALL_TIMEOUT_MS / 1000} s`;
    throw new VedetteError(message, { next: `run \`vedette logs ${id}\`` });
  }
  await saved;
}

/**
 * Returns true if the server has save points and therefore saves at shutdown. Returns false if that cannot be
 * determined, because saving twice only costs time.
 */
async function hasSavePoints(redis: RedisConnection): Promise<boolean> {
  const [points] = await redis.callPipelined([["CONFIG", "GET", "save"]]);
  return Array.isArray(points) && typeof points[1] === "string" && points[1] !== "";
}

/**
 * Returns true if the AOF contains all data. After a full resync, the file is outdated until it has been
 * rewritten.
 */
function isAofComplete(info: PersistenceInfo): boolean {
  const rewritten = info.aofRewriteInProgress === false && info.aofRewriteScheduled === false;
  return (
    info.aofEnabled === true && info.lastAofWriteOk === true && info.lastAofRewriteOk === true && rewritten
  );
}

async function queryPersistenceInfo(redis: RedisConnection): Promise<PersistenceInfo> {
  return getPersistenceInfo(await queryInfo(redis, "persistence"));
}

/**
 * Kills a running script that would keep the server from handling a shutdown request.
 * @returns false if the script has already written and is `UNKILLABLE` (`scriptKill`), so that only killing
 *   the server stops it
 */
export async function killBlockingScript(ctx: Context, id: NodeId): Promise<boolean> {
  if (findNode(ctx.topology, id)?.kind !== "redis") return true;
  const running = await loadContextForRunningNodes(ctx);
  try {
    return await withNodeConnection(running, id, async (redis) => {
      const [pingReply] = await redis.callPipelined([["PING"]]);
      if (!(pingReply instanceof RedisError) || pingReply.reply !== "BUSY") return true;
      const [killReply] = await redis.callPipelined([["SCRIPT", "KILL"]]);
      return !(killReply instanceof RedisError && killReply.reply === "UNKILLABLE");
    });
  } catch {
    return true; // the node is unreachable; the stop step reports the outcome
  }
}
