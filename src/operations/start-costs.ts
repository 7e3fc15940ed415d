import prettyBytes from "pretty-bytes";
import prettyMs from "pretty-ms";
import { newlyEvicted } from "../cluster/eviction.ts";
import { asItRuns, type Context } from "./context.ts";
import { look } from "./look.ts";
import { showBytes } from "../topology/units.ts";
import type { RedisSeen, Snapshot } from "../cluster/snapshot.ts";
import { settingOf, type NodeId, type RedisNode } from "../topology/model.ts";
import { LogReader } from "../runtimes/logs/log-reader.ts";

/** The cost of a start with less memory than the keys take: Redis deletes until it fits. Null where all stays. */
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

/** More than a failover takes: worth a word before somebody restarts a node. ms. */
const LONG_MS = 5_000;
/** No server reads its data faster, whatever it holds: bytes of memory a second. */
const FASTEST_LOAD = 500e6;
/** A node writes a few lines for each save, and nothing else on a good day. */
const LINES = 20_000;
/** The log line that Redis 6.2 to 8 and Valkey write when they have read all (loadDataFromDisk). */
const LOADED = /DB loaded from (?:disk|append only file): ([\d.]+) seconds/;

/** Why a start of this node takes long, such as `redis-master took 1m 42s to read its data at its last start`; or null. */
export async function whyLongStart(ctx: Context, { nodes }: Snapshot, id: NodeId): Promise<string | null> {
  const node = ctx.topology.redis.nodes.find((each) => each.id === id);
  const seen = nodes.find((each) => each.node === id);
  if (node === undefined || seen === undefined) return null;
  const lines = await new LogReader(id, () => ctx.runtime.logFiles(id)).tail(LINES);
  const last = lines.map(({ message }) => LOADED.exec(message)?.[1]).findLast((each) => each !== undefined);
  return longStart(node, seen, Number(last ?? 0) * 1000);
}

/** `lastMs`: how long the last one took. It may have held less then, and more may have been written since. */
export function longStart(node: RedisNode, { memoryBytes, keys }: RedisSeen, lastMs: number): string | null {
  const bytes = memoryBytes ?? 0;
  const count = Object.values(keys ?? {}).reduce((sum, each) => sum + each, 0);
  // For those who try out what a slow disk does to them: µs a key.
  const delay = Number(settingOf(node, "key-load-delay") ?? 0);
  const leastMs = Math.max((bytes / FASTEST_LOAD) * 1000, (count * delay) / 1000);
  if (Math.max(lastMs, leastMs) < LONG_MS) return null;
  const span = (ms: number) => prettyMs(ms, { unitCount: 2, secondsDecimalDigits: 0 });
  if (lastMs >= leastMs) return `${node.id} took ${span(lastMs)} to read its data at its last start`;
  return `${node.id} needs ${span(leastMs)} or more to read its data (${count} keys, ${prettyBytes(bytes)})`;
}
