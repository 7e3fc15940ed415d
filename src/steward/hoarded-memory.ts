import { hasLargeScriptCache } from "../cluster/judge/application.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { describeError } from "../errors.ts";
import { withNode, queryNode, type Context } from "../operations/context.ts";
import type { NodeId, SentinelNode } from "../topology/model.ts";
import type { RedisConnection } from "../redis/client.ts";
import type { OverloadRecorder } from "./overload-recorder.ts";

/**
 * Empties caches of scripts that grow without an end. A node keeps every script that anybody has sent, and nothing limits them: their
 * memory counts to `maxmemory`, so everybody's keys go for it, and when there are none left the machine's is used up. Clients send a
 * script again that a node does not know.
 *
 * Does nothing without `supervise.restrictApplication: on`.
 */
export async function flushLargeScriptCaches(
  ctx: Context,
  { nodes }: Pick<Snapshot, "nodes">,
): Promise<void> {
  if (!ctx.topology.supervise.restrictApplication) return;
  const flush = async (id: NodeId) => {
    try {
      await queryNode(ctx, id, "SCRIPT", "FLUSH", "ASYNC");
      ctx.report(`${id}: emptied its cache of scripts, which an application has filled`);
    } catch (error) {
      ctx.report(`${id}: could not empty its cache of scripts: ${describeError(error)}`);
    }
  };
  const large = nodes.filter(hasLargeScriptCache);
  await Promise.all(large.map(({ node }) => flush(node)));
}

/** A Sentinel has some 20 MB, and what its clients may take (`maxmemory-clients`) comes to 256 MB: bytes. */
const MAX_SENTINEL_MEMORY_BYTES = 512 * 1024 * 1024;
/** It may be reading a long name: ms. */
const CLIENT_KILL_TIMEOUT_MS = 10_000;
/** Memory is given back some time after it was freed: ms. */
const DISCONNECT_COOLDOWN_MS = 30_000;

/**
 * Ends what the application has subscribed to at a Sentinel that has grown large. Names of channels count for no client
 * (getClientMemoryUsage), may be of some megabytes each, and no setting limits them.
 *
 * Without `supervise.restrictApplication: on` it only records the overload.
 */
export class SentinelMemoryGuard {
  /** Monotonic ms. */
  private readonly lastDisconnectAt = new Map<NodeId, number>();

  constructor(
    private readonly ctx: Context,
    private readonly overloads: OverloadRecorder,
  ) {}

  async onSnapshot(): Promise<void> {
    const { clock, runtime, topology } = this.ctx;
    if (topology.security.auth !== "acl") return;
    const now = clock.monotonic();
    const checkSentinel = async ({ id }: SentinelNode) => {
      const isLarge = ((await runtime.getUsage(id))?.memoryBytes ?? 0) > MAX_SENTINEL_MEMORY_BYTES;
      if (!isLarge) return;
      if (!topology.supervise.restrictApplication) await this.overloads.record("sentinel-memory", id);
      else if (now - (this.lastDisconnectAt.get(id) ?? -Infinity) > DISCONNECT_COOLDOWN_MS)
        await this.disconnectSubscribers(id, now);
    };
    await Promise.all(topology.sentinel.nodes.map(checkSentinel));
  }

  private async disconnectSubscribers(id: NodeId, now: number): Promise<void> {
    const { topology, report } = this.ctx;
    const { name } = topology.security.application;
    this.lastDisconnectAt.set(id, now);
    try {
      const kill = (redis: RedisConnection) => redis.call("CLIENT", "KILL", "TYPE", "pubsub", "USER", name);
      const killed = await withNode(this.ctx, id, kill, CLIENT_KILL_TIMEOUT_MS);
      report(
        `${id}: takes more than 512 MB; ended ${String(killed)} connections of ${name} that had subscribed`,
      );
    } catch (error) {
      report(`${id}: could not end what ${name} has subscribed to: ${describeError(error)}`);
    }
  }
}
