import { buffer } from "node:stream/consumers";
import { VedetteError } from "../../../errors.ts";
import { persistenceInfo, replicationInfo, serverInfo, type Info } from "../../../redis/info.ts";
import { askInfo, type RedisConnection } from "../../../redis/client.ts";
import type { RedisNode } from "../../../topology/model.ts";
import { PATIENT_MS, withNode, type Context } from "../../context.ts";
import { parseAofManifest } from "./aof-format.ts";
import type { ArchivePosition } from "../../../runtimes/notes.ts";
import type { AofSeen } from "./judge-chain.ts";

/** Names of a node's append-only files, as it was told them. */
export interface AofPlace {
  node: RedisNode;
  dir: string;
  manifest: string;
}

export async function placeOf(ctx: Context, node: RedisNode, doing: string): Promise<AofPlace> {
  return withNode(ctx, node, async (redis) => {
    const setting = async (name: string) =>
      ((await redis.call("CONFIG", "GET", name)) as string[])[1] ?? null;
    const dir = await setting("appenddirname");
    if (dir === null)
      throw new VedetteError(
        `${doing}: ${node.id} is older than Redis 7, whose append-only files tell no time`,
      );
    if ((await setting("aof-timestamp-enabled")) !== "yes" || (await setting("appendonly")) !== "yes")
      throw new VedetteError(
        `${doing}: ${node.id} was not told yet to write an append-only file with times`,
        {
          next: "vedette up tells it",
        },
      );
    return { node, dir, manifest: `${(await setting("appendfilename")) ?? "appendonly.aof"}.manifest` };
  });
}

/** Null while a node has no whole append-only file, or one that is just being replaced. */
export async function seeAof(ctx: Context, { node, dir, manifest }: AofPlace): Promise<AofSeen | null> {
  const listed = await ctx.runtime.data.list(node.id, dir);
  if (!listed.some(({ name }) => name === manifest)) return null;
  const text = await buffer(await ctx.runtime.data.read(node.id, `${dir}/${manifest}`, 0));
  const files = parseAofManifest(text.toString("utf8"));
  const base = listed.find(({ name }) => name === files?.base);
  if (files === null || base === undefined) return null;
  // After the files: what came past them in between shows then.
  const { runId, version, position } = await withNode(ctx, node, whereIs);
  return { runId, version, files, base, position };
}

async function whereIs(redis: RedisConnection): Promise<Pick<AofSeen, "runId" | "version" | "position">> {
  const info = await askInfo(redis);
  const field = (section: string, name: string) => info.get(section)?.get(name) ?? null;
  const { replId } = replicationInfo(info);
  const offset = field("replication", "slave_read_repl_offset");
  const position: ArchivePosition = {
    replId,
    received: Number(field("stats", "total_net_repl_input_bytes") ?? 0),
    offset: offset === null ? null : Number(offset),
    before: historyBefore(info),
  };
  return { runId: field("server", "run_id") ?? "", version: serverInfo(info).version, position };
}

/** `second_repl_offset` is that of the first byte that was no more of the history before (replication.c, shiftReplicationId). */
function historyBefore(info: Info): ArchivePosition["before"] {
  const { replId2 } = replicationInfo(info);
  const first = Number(info.get("replication")?.get("second_repl_offset") ?? -1);
  return replId2 === null || first < 0 ? null : { replId: replId2, offset: first - 1 };
}

/** Asks for a new base; false while another save or rewrite keeps the node from it. */
export async function askRewrite(ctx: Context, node: RedisNode, doing: string): Promise<boolean> {
  return withNode(ctx, node, async (redis) => {
    try {
      await redis.call("BGREWRITEAOF");
      return true;
    } catch (cause) {
      if (cause instanceof Error && /in progress/i.test(cause.message)) return false;
      throw new VedetteError(`${doing}: asking ${node.id} for a new append-only file`, { cause });
    }
  });
}

/** Returns whether an AOF rewrite is running or scheduled on the node. Throws if the node is unreachable. */
export async function isRewritePending(ctx: Context, node: RedisNode): Promise<boolean> {
  const info = await withNode(ctx, node, (redis) => askInfo(redis, "persistence"), PATIENT_MS);
  const { aofRewriteInProgress, aofRewriteScheduled } = persistenceInfo(info);
  return aofRewriteInProgress === true || aofRewriteScheduled === true;
}
