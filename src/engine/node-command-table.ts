import { VedetteError } from "../base/errors.ts";
import { advise, vedette } from "../base/remedy.ts";
import { readRedisCommandTable, type RedisCommandTable } from "../redis/command-table.ts";
import { withNodeConnection, type Context } from "./context.ts";

/** Returns the command table of the first data node that responds. */
export async function fetchCommandTable(ctx: Context, action: string): Promise<RedisCommandTable> {
  let cause: unknown;
  for (const node of ctx.topology.redis.nodes) {
    try {
      return await withNodeConnection(ctx, node, (redis) => readRedisCommandTable(redis, node.directives));
    } catch (error) {
      cause = error;
    }
  }
  throw new VedetteError(`${action}: no data node returned its command table`, {
    cause,
    next: advise`run ${vedette`up`} to start the cluster`,
  });
}
