import { text } from "node:stream/consumers";
import { pollUntil } from "../base/clock.ts";
import { describeError, VedetteError } from "../base/errors.ts";
import { advise, vedette } from "../base/remedy.ts";
import { getDirectiveValue, type NodeId } from "../config/topology.ts";
import { MAX_AOF_MANIFEST_BYTES, parseAofManifest } from "../redis/aof-manifest.ts";
import { queryInfo } from "../redis/connection.ts";
import { getPersistenceInfo } from "../redis/info.ts";
import { withNodeConnection, type ObservingContext } from "./context.ts";

/** A rewrite starts only after a running save has ended. */
const REWRITE_START_TIMEOUT_MS = 20_000;

/**
 * Returns true if a running node may be appending to a file that it truncated while loading, so that its next start could
 * discard the new writes. `is_appending_to_truncated_aof` in assets/lib/file-evidence.sh has the same rule, and explains it.
 *
 * @throws if the node or its files cannot be read
 */
export async function isAppendingToTruncatedAof(ctx: ObservingContext, id: NodeId): Promise<boolean> {
  const node = ctx.topology.redis.nodes.find((each) => each.id === id);
  const { data } = ctx.runtime;
  if (node === undefined || data === null) return false; // safe start has not fenced such a server
  const dir = getDirectiveValue(node, "appenddirname") ?? "appendonlydir";
  const manifest = `${dir}/${getDirectiveValue(node, "appendfilename") ?? "appendonly.aof"}.manifest`;
  const loaded = parseAofManifest(await text(await data.read(id, manifest, 0, MAX_AOF_MANIFEST_BYTES)));
  const fileBytes = (await data.list(id, dir))
    .filter(({ name }) => name === loaded?.base || loaded?.increments.includes(name) === true)
    .reduce((sum, { bytes }) => sum + bytes, 0);
  const info = getPersistenceInfo(
    await withNodeConnection(ctx, id, (redis) => queryInfo(redis, "persistence")),
  );
  return (info.aofRewrites ?? 0) === 0 && fileBytes < (info.aofBytes ?? 0);
}

/**
 * Requests an AOF rewrite if a node is appending to a truncated file, or if its files cannot be read. Returns true
 * once new writes are safe. Reports an error instead of throwing it.
 */
export async function rewriteTruncatedAof(ctx: ObservingContext, id: NodeId): Promise<boolean> {
  if (!(await isAppendingToTruncatedAof(ctx, id).catch(() => true))) return true;
  try {
    return await withNodeConnection(ctx, id, async (redis) => {
      // The reply does not decide: a rewrite may only be scheduled, or may fail after it has opened a new file.
      const [reply] = await redis.callPipelined([["BGREWRITEAOF"]]);
      if ((getPersistenceInfo(await queryInfo(redis, "persistence")).aofRewrites ?? 0) > 0) return true;
      if (reply instanceof Error) throw reply;
      return false;
    });
  } catch (error) {
    ctx.report(`${id} cannot accept writes until an AOF rewrite starts: ${describeError(error)}`, {
      level: "warn",
      node: id,
    });
    return false;
  }
}

/**
 * Makes a replica's AOF safe for writes. Call it before promoting a replica that may not have synced since it started.
 *
 * @throws if a necessary rewrite does not start
 */
export async function prepareAofForPromotion(ctx: ObservingContext, id: NodeId): Promise<void> {
  const info = await withNodeConnection(ctx, id, (redis) => queryInfo(redis, "persistence"));
  const { aofEnabled, aofRewrites } = getPersistenceInfo(info);
  if (aofEnabled === false || (aofRewrites ?? 0) > 0) return;
  const options = {
    timeoutMs: REWRITE_START_TIMEOUT_MS,
    stretches: true,
    intervalMs: 1_000,
    clock: ctx.clock,
  };
  if (await pollUntil(() => rewriteTruncatedAof(ctx, id), options)) return;
  throw new VedetteError(
    `promoting ${id}: its AOF may end with an incomplete command, and the rewrite that protects new writes has not started`,
    { next: advise`retry once a running save has ended; ${vedette`logs ${id}`} shows other causes` },
  );
}
