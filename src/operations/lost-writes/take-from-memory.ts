import { until } from "../../clock.ts";
import { VedetteError } from "../../errors.ts";
import { replicationInfo } from "../../redis/info.ts";
import { encoded, type HistoryPart } from "../../redis/replication-stream.ts";
import { readPartings, streamOf } from "../../runtimes/lost-writes.ts";
import type { RedisNode } from "../../topology/model.ts";
import { withNode, type Context } from "../context.ts";
import { number, readBacklog, replicationOf } from "./parting.ts";

/** The node takes no writes meanwhile, and whoever reads there reads what is old: ms. */
const DEADLINE_MS = 2_000;

/**
 * Sets aside what a master without an append-only file has taken and its successor never got: its backlog has it until it follows.
 * It must take no more writes when this is called.
 *
 * @throws when nobody can tell where the histories part, or the backlog does not reach back so far
 */
export async function takeFromMemory(ctx: Context, node: RedisNode): Promise<void> {
  const { clock, runtime } = ctx;
  const noted = async () => (await readPartings(runtime.store)).findLast(({ from }) => from === node.id);
  const parting = await until(noted, { deadlineMs: DEADLINE_MS, clock });
  if (parting === null)
    throw new VedetteError(`reading the last writes of ${node.id}: nobody noted where its successor left it`);
  const info = await replicationOf(ctx, node.id);
  const replId = replicationInfo(info).replId ?? "";
  const part = { replId, from: parting.offset + 1, until: number(info, "master_repl_offset") + 1 };
  if (part.until <= part.from) return;
  const missing = number(info, "repl_backlog_first_byte_offset") - part.from;
  if (missing > 0)
    throw new VedetteError(
      `reading the last writes of ${node.id}: its backlog begins ${missing} bytes after the first of them`,
      { next: "a larger repl-backlog-size keeps more" },
    );
  const commands = taken(ctx, node, part, parting.db ?? (await onlyDatabase(ctx, node)));
  await streamOf(runtime.store, parting).write(commands, { synced: false }); // its clients wait
}

async function* taken(ctx: Context, node: RedisNode, part: HistoryPart, db: number): AsyncGenerator<Buffer> {
  const { clock, topology } = ctx;
  const end = clock.monotonic() + DEADLINE_MS;
  let bytes = 0;
  yield encoded(["SELECT", String(db)]);
  for await (const chunk of readBacklog(ctx, node.id, part, DEADLINE_MS)) {
    yield chunk;
    bytes += chunk.length;
    if (bytes > topology.lostWrites.maxBytes || clock.monotonic() > end) return;
  }
}

/** A history names a database when another one is written to: where there is one alone, that was long ago. */
async function onlyDatabase(ctx: Context, node: RedisNode): Promise<number> {
  const text = String(await withNode(ctx, node, (redis) => redis.call("INFO", "keyspace")));
  return Number(/^db(\d+):/m.exec(text)?.[1] ?? 0);
}
