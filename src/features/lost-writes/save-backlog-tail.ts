import { pollUntil } from "../../base/clock.ts";
import { VedetteError } from "../../base/errors.ts";
import { getReplicationInfo } from "../../redis/info.ts";
import { encodeRespCommand, type ReplicationRange } from "../../redis/replication-stream.ts";
import { readDivergencePoints, getSavedReplicationStreamBlob } from "../../state/lost-writes-store.ts";
import type { RedisNode } from "../../config/topology.ts";
import { withNodeConnection, type ObservingContext } from "../../engine/context.ts";
import { getNumericReplicationField, readBacklog, fetchReplicationInfo } from "./record-divergence.ts";

/**
 * Timeout for each phase of saving the backlog. It is short because the node rejects writes and serves stale
 * reads in the meantime.
 */
const BACKLOG_SAVE_TIMEOUT_MS = 2_000;

/**
 * Saves the writes that a former master without AOF accepted and its successor never received. They stay in
 * its replication backlog until it becomes a replica. The node must already be rejecting writes.
 *
 * @throws {VedetteError} if the divergence point is unknown or the backlog does not reach back to it
 */
export async function saveUnreplicatedBacklog(ctx: ObservingContext, node: RedisNode): Promise<void> {
  const { clock, runtime } = ctx;
  const findDivergence = async () =>
    (await readDivergencePoints(runtime.store)).findLast(({ from }) => from === node.id);
  const divergence = await pollUntil(findDivergence, { timeoutMs: BACKLOG_SAVE_TIMEOUT_MS, clock });
  if (divergence === null)
    throw new VedetteError(
      `reading the last writes of ${node.id}: the point at which the new master diverged from it was not recorded`,
    );
  const info = await fetchReplicationInfo(ctx, node.id);
  const replId = getReplicationInfo(info).replId ?? "";
  const range = {
    replId,
    from: divergence.offset + 1,
    until: getNumericReplicationField(info, "master_repl_offset") + 1,
  };
  if (range.until <= range.from) return;
  const missingBytes = getNumericReplicationField(info, "repl_backlog_first_byte_offset") - range.from;
  if (missingBytes > 0)
    throw new VedetteError(
      `reading the last writes of ${node.id}: its replication backlog starts ${missingBytes} bytes after the first lost write`,
      { next: "increase repl-backlog-size so that the backlog holds more writes" },
    );
  const commands = readBacklogWithinLimits(
    ctx,
    node,
    range,
    divergence.db ?? (await findFirstUsedDatabase(ctx, node)),
  );
  // skip fsync: the node's clients are waiting
  await getSavedReplicationStreamBlob(runtime.store, divergence).write(commands, { synced: false });
}

async function* readBacklogWithinLimits(
  ctx: ObservingContext,
  node: RedisNode,
  range: ReplicationRange,
  db: number,
): AsyncGenerator<Buffer> {
  const { clock, topology } = ctx;
  const deadline = clock.monotonic() + BACKLOG_SAVE_TIMEOUT_MS;
  let bytes = 0;
  yield encodeRespCommand(["SELECT", String(db)]);
  for await (const chunk of readBacklog(ctx, node.id, range, BACKLOG_SAVE_TIMEOUT_MS)) {
    yield chunk;
    bytes += chunk.length;
    if (bytes > topology.lostWrites.maxBytes || clock.monotonic() > deadline) return;
  }
}

/**
 * Returns the first database that has keys. The replication stream contains `SELECT` only when the database
 * changes, so with a single database the backlog may no longer contain one.
 */
async function findFirstUsedDatabase(ctx: ObservingContext, node: RedisNode): Promise<number> {
  const text = String(await withNodeConnection(ctx, node, (redis) => redis.call("INFO", "keyspace")));
  return Number(/^db(\d+):/m.exec(text)?.[1] ?? 0);
}
