import { isDeepStrictEqual } from "node:util";
import { describeError } from "../base/errors.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { getDirectiveValue, type RedisNode } from "../config/topology.ts";
import {
  getTaskHardLinkDir,
  type DataFile,
  type NodeDataFileManager,
} from "../runtimes/interface/node-data.ts";
import { queryNode, type ObservingContext } from "./context.ts";

/** Sentinel demotes a replaced master after 8 s by default, and could then promote it before the caller's demotion arrives. */
const TIMEOUT_MS = 4_000;

/**
 * Hard-links the AOF of a replaced master for `vedette lost-writes`. Call it before any demotion that may lose writes,
 * because the resync deletes these files. Does nothing in a process that cannot reach them.
 *
 * @param epoch the config epoch in which the node was replaced. If it is null, or other files already have it, the files get
 *   an entry of their own. With a guessed epoch, they could be taken for those of an earlier failover, and deleted.
 */
export async function preserveAof(
  ctx: ObservingContext,
  node: RedisNode,
  epoch: number | null,
): Promise<void> {
  const { data } = ctx.runtime;
  if (data === null) return;
  const dir = getDirectiveValue(node, "appenddirname") ?? "appendonlydir";
  const pin = (prefix: string) => data.pinAofFiles(node.id, "lost-writes", dir, prefix);
  if (epoch !== null) {
    if (await pin(`${epoch}.`)) return;
    // The files that a resync adds need no set. Until it has finished, however, the numbered files are the old ones.
    if ((await queryInfoFields(ctx, node)).has("master_link_status:up")) {
      const areLinked = await hasNumberedIncrements(data, node, dir, `${epoch}.`).catch(() => false);
      if (areLinked || (await hasFinishedResync(ctx, node))) return;
    }
  }
  // The node's scripts use seconds, so milliseconds cannot collide with their sets.
  await pin(`unknown-${Math.floor(ctx.clock.now())}.`);
}

/**
 * Returns true if the node appends to a temporary AOF file, as it does while it rebuilds its AOF. A hard link cannot
 * preserve that file, because a full resync truncates it (openNewIncrAofForAppend in the Redis source).
 *
 * @throws if the node's files cannot be listed
 */
export async function hasTemporaryIncrement(
  data: Pick<NodeDataFileManager, "list">,
  node: RedisNode,
): Promise<boolean> {
  const files = await data.list(node.id, getDirectiveValue(node, "appenddirname") ?? "appendonlydir");
  return files.some(({ name }) => name.endsWith(".incr"));
}

/** Returns true if `dir` has numbered incremental files, and the preserved set with this prefix has all of them. */
async function hasNumberedIncrements(
  data: Pick<NodeDataFileManager, "list">,
  { id }: RedisNode,
  dir: string,
  prefix: string,
): Promise<boolean> {
  const [current, preserved] = await Promise.all([
    data.list(id, dir),
    data.list(id, getTaskHardLinkDir("lost-writes")),
  ]);
  const increments = current.filter(({ name }) => name.endsWith(".incr.aof"));
  const isPreserved = (file: DataFile) =>
    preserved.some((each) => isDeepStrictEqual(each, { ...file, name: prefix + file.name }));
  return increments.length > 0 && increments.every(isPreserved);
}

/**
 * Returns true only if the node replies that it is a replica, and its process is known to be new. Never throws.
 *
 * @param earlier the last known run ID of the node as master, and whether it had no process when it was replaced
 */
export async function isRestartedReplica(
  ctx: ObservingContext,
  node: RedisNode,
  earlier: { runId: string | null; hadExited: boolean },
): Promise<boolean> {
  const fields = await queryInfoFields(ctx, node);
  const isNewProcess = earlier.runId === null ? earlier.hadExited : !fields.has(`run_id:${earlier.runId}`);
  return fields.has("role:slave") && isNewProcess;
}

/**
 * Returns true only if the node replies that it is a replica whose AOF has no unreplicated writes left. After a full resync,
 * the old files remain until a rewrite succeeds (restartAOFAfterSYNC in the Redis source). Never throws.
 */
export async function hasFinishedResync(ctx: ObservingContext, node: RedisNode): Promise<boolean> {
  const fields = await queryInfoFields(ctx, node);
  return [
    "master_link_status:up",
    "aof_rewrite_in_progress:0",
    "aof_rewrite_scheduled:0",
    "aof_last_bgrewrite_status:ok",
  ].every((field) => fields.has(field));
}

/** Returns the `NAME:VALUE` lines of a node's `INFO`, or none if the query fails. */
async function queryInfoFields(ctx: ObservingContext, node: RedisNode): Promise<Set<string>> {
  const query = () => queryNode(ctx, node, "INFO");
  // Query twice, because a write pause or a demotion closes the connection.
  const reply = await query()
    .catch(query)
    .catch(() => "");
  return new Set(String(reply).split("\r\n"));
}

/**
 * Runs `preserveAof` if `id` is a node of the cluster that has an AOF. Reports a failure or timeout instead of throwing, because a
 * second master must be demoted in any case.
 */
export async function tryPreserveAof(
  ctx: ObservingContext,
  id: string,
  { nodes, epoch }: Pick<Snapshot, "nodes" | "epoch">,
): Promise<void> {
  const node = ctx.topology.redis.nodes.find((each) => each.id === id);
  const persistence = nodes.find((each) => each.node === id)?.persistence;
  if (node === undefined || !(persistence?.aofEnabled ?? node.appendOnly)) return;
  const finished = new AbortController();
  const failure = await Promise.race([
    preserveAof(ctx, node, epoch).then(() => null, describeError),
    ctx.clock.sleep(TIMEOUT_MS, finished.signal).then(() => `timed out after ${TIMEOUT_MS / 1000} s`),
  ]);
  finished.abort();
  if (failure !== null)
    ctx.report(`could not preserve the last writes of ${id}: ${failure}`, { level: "error" });
}
