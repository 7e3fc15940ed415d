import { pollUntil, MAX_TIMER_MS } from "../../clock.ts";
import { VedetteError } from "../../errors.ts";
import { queryInfo, type RedisConnection } from "../../redis/client.ts";
import { getPersistenceInfo, type PersistenceInfo } from "../../redis/info.ts";
import { findNode, type NodeId } from "../../topology/model.ts";
import { loadEffectiveContext, withNode, type Context } from "../context.ts";
import { withProgressReports } from "./wait-teller.ts";
import { RedisError } from "../../redis/redis-error.ts";

/** For how long an append-only file that is written anew may show no progress: ms. */
const AOF_REWRITE_STALL_TIMEOUT_MS = 120_000;
/** The same of a save, whose progress not every system tells: ms. */
const SAVE_STALL_TIMEOUT_MS = 600_000;

/**
 * Has a node that is about to end write all that its next start reads. Which file that is, its own configuration says,
 * whatever was set on the running server or edited in the topology since.
 *
 * @throws when the node cannot be asked: whether anything is missing would not be known
 */
export async function persistBeforeStop(ctx: Context, id: NodeId): Promise<void> {
  const process = (await ctx.runtime.inspect()).find((each) => each.node === id);
  if (process?.state !== "running") return; // stopped, or waiting to start: it holds nothing
  const loadsAof = await ctx.runtime.startsFromAof(id);
  const running = await loadEffectiveContext(ctx);
  await withNode(running, id, async (redis) => {
    const info = await queryPersistenceInfo(redis);
    if (info.loading === true) return; // it has taken nothing yet
    if (loadsAof) await prepareAofForShutdown(ctx, redis, id, info);
    else if (!(await hasSavePoints(redis)))
      await withProgressReports(ctx, id, `${id} saves its data`, saveNow(ctx, redis, id));
  });
}

/**
 * An append-only file that was switched off (CONFIG SET appendonly no) is still there, and the next start reads nothing else:
 * all that was written since would be gone, whatever an RDB beside it holds.
 */
async function prepareAofForShutdown(
  ctx: Context,
  redis: RedisConnection,
  id: NodeId,
  info: PersistenceInfo,
): Promise<void> {
  if (info.aofEnabled === false) await reenableAof(ctx, redis, id);
  // With save points Redis writes an RDB at its end (server.c, prepareForShutdown): seconds for each gigabyte, read by no start
  // beside an append-only file that has everything. They are taken away in memory only; a refusal costs those seconds.
  if (isAofComplete(await queryPersistenceInfo(redis)))
    await redis.callPipelined([["CONFIG", "SET", "save", ""]]);
}

async function reenableAof(ctx: Context, redis: RedisConnection, id: NodeId): Promise<void> {
  ctx.report(`${id}: its append-only file was switched off; it is written anew before the node ends`);
  await redis.call("CONFIG", "SET", "appendonly", "yes");
  // aof.c, startAppendOnly: the rewrite begins at once, or when a save that is under way has ended.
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
    finished === null
      ? `for ${AOF_REWRITE_STALL_TIMEOUT_MS / 1000} s nothing has moved`
      : "Redis could not write it";
  throw new VedetteError(
    `writing the append-only file of ${id}, without which it would start with old data: ${reason}`,
    { next: `check free disk space, then vedette logs ${id}; it still runs` },
  );
}

/** Saves at once, which a server does before it answers anybody else. */
async function saveNow(ctx: Context, redis: RedisConnection, id: NodeId): Promise<void> {
  // A replica without its master, which ends first, answers SAVE with MASTERDOWN if it may not serve stale data. The
  // change ends with the process.
  await redis.call("CONFIG", "SET", "replica-serve-stale-data", "yes");
  let isFinished = false;
  const saved = redis.callWithTimeout(MAX_TIMER_MS, "SAVE").finally(() => (isFinished = true));
  saved.catch(() => {}); // awaited below, or given up with its connection
  const progress = async () => (await ctx.runtime.getProgress(id))?.done;
  const options = { timeoutMs: SAVE_STALL_TIMEOUT_MS, intervalMs: 10, clock: ctx.clock, progress };
  if ((await pollUntil(async () => isFinished, options)) === null) {
    const message = `saving the data of ${id}: for ${SAVE_STALL_TIMEOUT_MS / 1000} s nothing has moved`;
    throw new VedetteError(message, { next: `vedette logs ${id}` });
  }
  await saved;
}

/** False also of a server that does not tell: saving twice costs time alone. */
async function hasSavePoints(redis: RedisConnection): Promise<boolean> {
  const [points] = await redis.callPipelined([["CONFIG", "GET", "save"]]);
  return Array.isArray(points) && typeof points[1] === "string" && points[1] !== "";
}

/** After a full copy from the master the file is an old one until it was rewritten. */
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
 * Ends a script that keeps a server from hearing a request to end. False when that cannot be: it has written, and half of it
 * would stay (scriptKill answers UNKILLABLE), so that only the end of the server ends it.
 */
export async function killBlockingScript(ctx: Context, id: NodeId): Promise<boolean> {
  if (findNode(ctx.topology, id)?.kind !== "redis") return true;
  const running = await loadEffectiveContext(ctx);
  try {
    return await withNode(running, id, async (redis) => {
      const [pingReply] = await redis.callPipelined([["PING"]]);
      if (!(pingReply instanceof RedisError) || pingReply.reply !== "BUSY") return true;
      const [killReply] = await redis.callPipelined([["SCRIPT", "KILL"]]);
      return !(killReply instanceof RedisError && killReply.reply === "UNKILLABLE");
    });
  } catch {
    return true; // it does not answer at all: stopping it tells what becomes of it
  }
}
