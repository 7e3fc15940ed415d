import { pollUntil } from "../../base/clock.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { queryInfo, type RedisConnection } from "../../redis/connection.ts";
import {
  getMemoryInfo,
  getPersistenceInfo,
  getReplicationInfo,
  isFirstAofPending,
  type PersistenceInfo,
} from "../../redis/info.ts";
import { findNode, type NodeId } from "../../config/topology.ts";
import { loadContextForRunningNodes, requireNode, withNodeConnection, type Context } from "../context.ts";
import { withProgressReports } from "./wait-reporter.ts";
import { RedisError } from "../../redis/redis-error.ts";

/** How long an AOF rewrite may show no progress. */
const AOF_REWRITE_STALL_TIMEOUT_MS = 120_000;
/** How long a background save may show no progress. */
const SAVE_STALL_TIMEOUT_MS = 600_000;

/**
 * Makes a node that is about to stop persist its data to the file that its next start will load. The node's
 * own configuration file determines whether that is the AOF or the RDB, regardless of `CONFIG SET` or later
 * edits to `vedette.yaml`.
 * @param isMasterStopped true if its master has just been stopped. The link then stays up until the kernel has freed
 *   the master's memory.
 * @throws if the node cannot be queried, because it is then unknown whether data is unsaved
 */
export async function persistBeforeStop(ctx: Context, id: NodeId, isMasterStopped = false): Promise<void> {
  const process = (await ctx.runtime.nodes.inspect()).find((each) => each.node === id);
  if (process?.state !== "running" && process?.state !== "unknown") return; // stopped or waiting to start, so it has no data in memory
  const loadsAof = await ctx.runtime.effectiveConfig.startsFromAof(id);
  const running = await loadContextForRunningNodes(ctx);
  await withNodeConnection(running, id, async (redis) => {
    const info = await queryPersistenceInfo(redis);
    if (info.loading === true) return; // it has not accepted any writes yet
    if (loadsAof) await prepareAofForShutdown(ctx, redis, id, { info, isMasterStopped });
    // Redis then saves and exits in one step, and keeps running if the save fails (`finishShutdown`). If the stop
    // never follows, the setting has no effect on clients.
    else if (!(await querySavesOnSigterm(redis)))
      await redis.call("CONFIG", "SET", "shutdown-on-sigterm", "save");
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
  { info, isMasterStopped }: { info: PersistenceInfo; isMasterStopped: boolean },
): Promise<void> {
  if (info.aofEnabled === false) await reenableAof(ctx, redis, id);
  else if (isFirstAofPending(info)) await finishFirstAofRewrite(ctx, redis, id, info);
  // With save points, Redis writes an RDB at shutdown (`prepareForShutdown` in server.c). That takes seconds
  // per gigabyte, so remove the save points if the next start will not load it. The change is in memory only;
  // if it is refused, the shutdown is merely slower.
  if (!(await hasAllWritesInAof(ctx, redis, id))) return;
  if (isMasterStopped || !(await shouldSaveForPartialResync(ctx, redis, id)))
    await redis.callPipelined([["CONFIG", "SET", "save", ""]]);
}

/**
 * Like `isAofComplete`, but also true during an ordinary rewrite, which a busy node runs for much of the time. Only the
 * first rewrite after a full resync or after the AOF was enabled leaves the AOF outdated. `INFO` does not tell the two
 * apart, but Redis then appends to a temporary file (`openNewIncrAofForAppend` in aof.c).
 */
async function hasAllWritesInAof(ctx: Context, redis: RedisConnection, id: NodeId): Promise<boolean> {
  const info = await queryPersistenceInfo(redis);
  if (info.aofRewriteInProgress !== true) return isAofComplete(info);
  const files = await ctx.runtime.data.listFileSizes(id, null).catch(() => null);
  if (files === null || Object.keys(files).some((path) => /\/temp-[^/]*\.incr$/.test(path))) return false;
  // A rewrite that has failed in the meantime has deleted its temporary file.
  return isAofComplete({ ...(await queryPersistenceInfo(redis)), aofRewriteInProgress: false });
}

/**
 * Gives a node without save points the configured ones, which undoes `persistBeforeStop` if the stop never followed.
 * Only reports a failure, because the node's AOF has all its data.
 */
export async function restoreSavePoints(ctx: Context, id: NodeId): Promise<void> {
  const { directives } = requireNode(ctx.topology, id);
  const configured = directives.flatMap(({ name, args }) => (name === "save" ? args : [])).join(" ");
  try {
    await withNodeConnection(ctx, id, async (redis) => {
      const reply = await redis.call("CONFIG", "GET", "save");
      if (Array.isArray(reply) && reply[1] === "") await redis.call("CONFIG", "SET", "save", configured);
    });
  } catch (error) {
    ctx.report(`could not restore the save points of ${id}: ${describeError(error)}`, { level: "warn" });
  }
}

/**
 * Completes the first AOF rewrite after a start from the RDB. Redis would exit without a rewrite that is only
 * scheduled, and it ignores SIGTERM during one that runs (`finishShutdown`).
 */
async function finishFirstAofRewrite(
  ctx: Context,
  redis: RedisConnection,
  id: NodeId,
  info: PersistenceInfo,
): Promise<void> {
  if (info.lastAofRewriteOk !== true) {
    // A replica can resync, whereas a master may have the only copy of its latest writes.
    if (getReplicationInfo(await queryInfo(redis, "replication")).role === "replica") return;
    // Redis delays its own retries by up to an hour (`aofRewriteLimited`). Ignore an error reply, because
    // `waitForAofRewrite` throws unless a rewrite succeeds.
    await redis.callPipelined([["BGREWRITEAOF"]]);
  }
  ctx.report(`waiting for ${id} to finish its AOF rewrite`);
  await waitForAofRewrite(ctx, redis, id);
}

/**
 * Returns true for a connected replica, whose next start can load the RDB for a partial resync
 * (assets/lib/rdb-start.sh).
 * Returns false if the save might fail, because Redis would then refuse to exit (`finishShutdown`).
 */
async function shouldSaveForPartialResync(
  ctx: Context,
  redis: RedisConnection,
  id: NodeId,
): Promise<boolean> {
  const info = await queryInfo(redis);
  if (getReplicationInfo(info).linkUp !== true || getPersistenceInfo(info).lastSaveOk !== true) return false;
  const disk = await ctx.runtime.data.getDiskUsage(id).catch(() => null);
  // An RDB is smaller than the data in memory.
  return disk !== null && disk.freeBytes > (getMemoryInfo(info).usedBytes ?? Infinity);
}

async function reenableAof(ctx: Context, redis: RedisConnection, id: NodeId): Promise<void> {
  ctx.report(`${id}: AOF was disabled at runtime; rewriting the append-only file before the node stops`);
  await redis.call("CONFIG", "SET", "appendonly", "yes");
  await waitForAofRewrite(ctx, redis, id);
}

async function waitForAofRewrite(ctx: Context, redis: RedisConnection, id: NodeId): Promise<void> {
  // The rewrite starts immediately, or after a running save has finished (`startAppendOnly` in aof.c).
  let info = await queryPersistenceInfo(redis);
  const hasEnded = async () => {
    info = await queryPersistenceInfo(redis);
    // A failed first rewrite stays scheduled (`backgroundRewriteDoneHandler`).
    const hasFailed = info.lastAofRewriteOk === false && !info.saveInProgress;
    return !info.aofRewriteInProgress && (!info.aofRewriteScheduled || hasFailed);
  };
  const progress = () => info.savedKeys;
  const finished = await pollUntil(hasEnded, {
    timeoutMs: AOF_REWRITE_STALL_TIMEOUT_MS,
    clock: ctx.clock,
    progress,
  });
  if (finished !== null && info.lastAofRewriteOk) return;
  const reason =
    finished === null ? `no progress for ${AOF_REWRITE_STALL_TIMEOUT_MS / 1000} s` : "the AOF rewrite failed";
  throw new VedetteError(
    `rewriting the append-only file of ${id} so that it does not restart with stale data: ${reason}`,
    { next: advise`check free disk space and run ${vedette`logs ${id}`}; the node is still running` },
  );
}

/**
 * Waits until a restarted node has all its data in its AOF, for as long as the rewrite makes progress. Does
 * nothing for a Sentinel or a node without AOF.
 * @returns true if it had to wait
 * @throws {VedetteError} if the AOF stays disabled, the rewrite keeps failing, or the node is unreachable
 */
export async function waitForCompleteAof(ctx: Context, id: NodeId, signal: AbortSignal): Promise<boolean> {
  if (findNode(ctx.topology, id)?.kind !== "redis") return false;
  if (!(await ctx.runtime.effectiveConfig.startsFromAof(id))) return false;
  let savedKeys: number | null = null;
  const isComplete = async () => {
    const info = await withNodeConnection(ctx, id, queryPersistenceInfo).catch(() => null);
    // Redis retries a failed rewrite, which is not progress.
    if (info?.lastAofRewriteOk === true) savedKeys = info.savedKeys;
    return info !== null && isAofComplete(info);
  };
  if (await isComplete()) return false;
  ctx.report(`waiting for ${id} to finish its AOF rewrite`);
  const finished = await pollUntil(isComplete, {
    timeoutMs: AOF_REWRITE_STALL_TIMEOUT_MS,
    intervalMs: 100,
    clock: ctx.clock,
    progress: () => savedKeys,
    signal,
  });
  signal.throwIfAborted();
  if (finished !== null) return true;
  throw new VedetteError(
    `waiting for ${id} to rewrite its append-only file: no progress for ${AOF_REWRITE_STALL_TIMEOUT_MS / 1000} s`,
    { next: advise`check free disk space and run ${vedette`logs ${id}`}` },
  );
}

/**
 * Saves an RDB file in the background and waits for it, so that the node has current files once its AOF is disabled.
 * @throws {VedetteError} if the save fails or makes no progress; the AOF must then stay enabled
 */
export async function saveBeforeDisablingAof(
  ctx: Context,
  redis: RedisConnection,
  id: NodeId,
): Promise<void> {
  let info = await queryPersistenceInfo(redis);
  let hasStarted = false;
  const hasEnded = async () => {
    info = await queryPersistenceInfo(redis);
    if (info.saveInProgress !== false || info.aofRewriteInProgress !== false) return false;
    if (hasStarted) return true;
    // Redis refuses if it has just started a save or a rewrite itself. Any other error fails the save as well.
    const [reply] = await redis.callPipelined([["BGSAVE"]]);
    // allow-text-match: an error reply of Redis
    hasStarted = !(reply instanceof RedisError && /in progress|child process/i.test(reply.message));
    if (hasStarted && reply instanceof RedisError) throw reply;
    return false;
  };
  const options = { timeoutMs: SAVE_STALL_TIMEOUT_MS, clock: ctx.clock, progress: () => info.savedKeys };
  const saved = await withProgressReports(ctx, id, `${id} is saving its data`, pollUntil(hasEnded, options));
  if (saved !== null && info.lastSaveOk === true) return;
  throw new VedetteError(
    `saving the data of ${id} before disabling its AOF: the save ${saved === null ? "made no progress" : "failed"}`,
    {
      next: advise`check free disk space and run ${vedette`logs ${id}`}; the AOF is still enabled`,
    },
  );
}

/**
 * Returns true if the node's next start loads its RDB file, and the server confirms that it saves that file when it is
 * stopped. Returns false if the node is unreachable.
 */
export async function willSaveOnSigterm(ctx: Context, id: NodeId): Promise<boolean> {
  if (findNode(ctx.topology, id)?.kind !== "redis") return false;
  try {
    if (await ctx.runtime.effectiveConfig.startsFromAof(id)) return false;
    return await withNodeConnection(await loadContextForRunningNodes(ctx), id, querySavesOnSigterm);
  } catch {
    return false; // safe start then compares the node's file with the data of the other nodes
  }
}

async function querySavesOnSigterm(redis: RedisConnection): Promise<boolean> {
  const [savePoints, flags] = (
    await redis.callPipelined([
      ["CONFIG", "GET", "save"],
      ["CONFIG", "GET", "shutdown-on-sigterm"],
    ])
  ).map((reply) => (Array.isArray(reply) && typeof reply[1] === "string" ? reply[1] : null));
  return typeof savePoints === "string" && typeof flags === "string" && savesOnSigterm(savePoints, flags);
}

/**
 * Returns true if a server with these settings exits on SIGTERM only after it has saved its RDB file.
 * @param savePoints the value of `save`
 * @param flags the value of `shutdown-on-sigterm`; with `force`, the server exits even if the save fails
 */
export function savesOnSigterm(savePoints: string, flags: string): boolean {
  const words = flags.split(" ");
  if (words.includes("nosave") || words.includes("force")) return false;
  return words.includes("save") || savePoints !== "";
}

/**
 * Returns true if the AOF contains all data. After a full resync or a start from the RDB, the file is outdated
 * until it has been rewritten.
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
