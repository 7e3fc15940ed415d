import { UsageError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { withNodeConnection, type Context } from "../../engine/context.ts";
import { requireMaster } from "../../engine/observe-cluster.ts";
import { readRedisCommandTable } from "../../redis/command-table.ts";
import { readLostWrites } from "../../state/lost-writes-store.ts";
import type { KeyNames } from "../backup/key-restore/compare-keys.ts";
import { parseKeyId } from "./key-states.ts";
import { listKeys } from "./replay-decision.ts";
import { groupIntoReplayUnits, readLostWriteCommands } from "./stored-commands.ts";

/**
 * Returns the keys of a failover's saved writes, for `restore --lost-writes`. Writes that a replay has applied are no longer saved.
 * @throws UsageError if no writes are saved under that ID
 */
export async function readLostKeys(ctx: Context, id: string, action: string): Promise<KeyNames> {
  const { store } = ctx.runtime;
  if (!(await readLostWrites(store)).some((entry) => entry.id === id))
    throw new UsageError(`${action}: no lost writes are saved under the ID ${id}`, {
      next: advise`run ${vedette`lost-writes`} to list the entries`,
    });
  const master = await requireMaster(ctx, action);
  const table = await withNodeConnection(ctx, master.id, (redis) =>
    readRedisCommandTable(redis, ctx.topology.redis.nodes[0].directives),
  );
  const names = new Map<number, Set<string>>();
  for await (const unit of groupIntoReplayUnits(readLostWriteCommands(store, { id }, Infinity), table))
    for (const { db, key } of listKeys(unit).map(parseKeyId))
      names.set(db, (names.get(db) ?? new Set<string>()).add(key.toString("latin1")));
  return names;
}
