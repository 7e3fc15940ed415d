import { describeError } from "../base/errors.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { getDirectiveValue, type RedisNode } from "../config/topology.ts";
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
  // If another process has preserved the files and demoted the node, any newer files come from the resync.
  if (epoch !== null && ((await pin(`${epoch}.`)) || (await isConfirmedReplica(ctx, node)))) return;
  // The node's scripts use seconds, so milliseconds cannot collide with their sets.
  await pin(`unknown-${Math.floor(ctx.clock.now())}.`);
}

/** Returns true only if the node replies that it is a replica. Never throws. */
export async function isConfirmedReplica(ctx: ObservingContext, node: RedisNode): Promise<boolean> {
  const queryRole = () => queryNode(ctx, node, "ROLE");
  // Query twice, because a demotion closes the connection.
  const reply = await queryRole()
    .catch(queryRole)
    .catch(() => null);
  return Array.isArray(reply) && reply[0] === "slave";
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
