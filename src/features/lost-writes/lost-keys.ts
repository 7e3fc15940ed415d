import { UsageError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { withNodeConnection, type Context } from "../../engine/context.ts";
import { requireMaster } from "../../engine/observe-cluster.ts";
import { readRedisCommandTable } from "../../redis/command-table.ts";
import { readKeyDigests, readLostWrites, UNTRACKED } from "../../state/lost-writes-store.ts";
import type { LostKeys } from "../restore/keys/compare-keys.ts";
import { fetchKeyStates, ABSENT } from "./key-states.ts";
import { parseKeyId } from "../../data/commands/command-keys.ts";
import { listKeys } from "./replay-decision.ts";
import { BEING_REPLAYED } from "./replay-progress.ts";
import { groupIntoReplayUnits, readLostWriteCommands } from "./stored-commands.ts";

/** The recorded states that do not show that a missing key has been deleted. */
const UNMODIFIED_OR_UNKNOWN: ReadonlySet<unknown> = new Set([ABSENT, UNTRACKED, BEING_REPLAYED]);

/**
 * Returns the keys of a failover's saved writes, for `restore --lost-writes`. Writes that a replay has applied are no longer saved.
 * Leaves out a key that was modified since the failover and is gone, such as a queue whose jobs workers have finished.
 * @throws UsageError if no writes are saved under that ID
 */
export async function readLostKeys(ctx: Context, id: string, action: string): Promise<LostKeys> {
  const { store } = ctx.runtime;
  if (!(await readLostWrites(store)).some((entry) => entry.id === id))
    throw new UsageError(`${action}: no lost writes are saved under the ID ${id}`, {
      next: advise`run ${vedette`lost-writes`} to list the entries`,
    });
  const master = await requireMaster(ctx, action);
  const table = await withNodeConnection(ctx, master.id, (redis) =>
    readRedisCommandTable(redis, ctx.topology.redis.nodes[0].directives),
  );
  const all = new Set<string>();
  for await (const unit of groupIntoReplayUnits(readLostWriteCommands(store, { id }, Infinity), table))
    for (const key of listKeys(unit)) all.add(key);
  const digests = await readKeyDigests(store, { id });
  const modified = [...all].filter((key) => key in digests && !UNMODIFIED_OR_UNKNOWN.has(digests[key]));
  const states = await withNodeConnection(ctx, master.id, (redis) => fetchKeyStates(redis, modified));
  const remaining = [...all].filter((key) => states.get(key) !== ABSENT);
  const keys = new Map<number, Set<string>>();
  for (const { db, name: key } of remaining.map(parseKeyId))
    keys.set(db, (keys.get(db) ?? new Set<string>()).add(key.toString("latin1")));
  return { id, keys, deleted: all.size - remaining.length };
}
