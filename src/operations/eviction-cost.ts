import { newlyEvicted } from "../cluster/eviction.ts";
import { asItRuns } from "./as-it-runs.ts";
import type { Context } from "./context.ts";
import { look } from "./look.ts";
import { showBytes } from "../topology/units.ts";

/** What a start with less memory than the keys take costs: Redis deletes until it fits. Null where all stays. */
export async function evictionCost(ctx: Context): Promise<string | null> {
  if (!(await changesMemory(ctx))) return null;
  const { nodes, master: named } = await look(await asItRuns(ctx));
  if (named !== null && named.node === null) return null; // dropped from the topology: that is refused
  const master = nodes.find(({ role }) => role === "master");
  if (master === undefined) {
    const runs = nodes.some(({ pid }) => pid !== null);
    return runs
      ? "no node answers as master: whether its keys fit the new maxmemory is not known, and Redis deletes those that do not"
      : null;
  }
  const node = ctx.topology.redis.nodes.find(({ id }) => id === master.node);
  const bytes = node === undefined ? 0 : newlyEvicted(node, master);
  if (bytes === 0) return null;
  const keys = showBytes(bytes);
  return `with the new maxmemory ${master.node} deletes ${keys} of keys at once, and its replicas do, too`;
}

async function changesMemory({ runtime, topology }: Context): Promise<boolean> {
  const pending = await Promise.all(topology.redis.nodes.map(({ id }) => runtime.pending(id)));
  return pending.flat().some(({ name }) => name.startsWith("maxmemory"));
}
