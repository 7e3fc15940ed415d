import { setTimeout as delay } from "node:timers/promises";
import { systemClock } from "../../../src/base/clock.ts";
import { writeWithServerTime } from "../../../src/features/drills/role-timeline.ts";
import { connect, type RedisConnection } from "../../../src/redis/connection.ts";
import { RedisError } from "../../../src/redis/redis-error.ts";
import type { NodeId } from "../../../src/config/topology.ts";
import type { LiveCluster } from "../live-cluster.ts";

/**
 * Detects split brain by trying to write to every node every few milliseconds, starting as soon as the node
 * accepts a connection.
 */
export class WriteProber {
  /**
   * The accepted writes in reply order. `at` is when the node accepted the write according to its own clock,
   * in monotonic ms.
   */
  readonly accepted: { node: NodeId; at: number }[] = [];
  /**
   * How many writes each node refused with READONLY or NOREPLICAS. Tests use it to verify that a node was
   * probed.
   */
  readonly refused = new Map<NodeId, number>();
  private stopping = false;
  private readonly loops: Promise<void>[] = [];

  constructor(private readonly cluster: LiveCluster) {}

  start(nodes: NodeId[] = this.cluster.listDataNodeIds()): this {
    for (const node of nodes) this.loops.push(this.probe(node));
    return this;
  }

  async stop(): Promise<void> {
    this.stopping = true;
    await Promise.all(this.loops);
  }

  /**
   * Returns the nodes that still accepted a write after a newer master had started to accept writes. Empty if
   * there was only one master at a time.
   */
  findStaleMasters(): NodeId[] {
    const firstWriteAt = new Map<NodeId, number>();
    const staleMasters = new Set<NodeId>();
    for (const { node, at } of this.accepted) {
      const isSuperseded = [...firstWriteAt].some(
        ([other, otherFirstWriteAt]) =>
          other !== node &&
          otherFirstWriteAt > (firstWriteAt.get(node) ?? Infinity) &&
          at > otherFirstWriteAt,
      );
      if (isSuperseded) staleMasters.add(node);
      if (!firstWriteAt.has(node)) firstWriteAt.set(node, at);
    }
    return [...staleMasters];
  }

  private async probe(node: NodeId): Promise<void> {
    let redis: RedisConnection | null = null;
    while (!this.stopping) {
      try {
        redis ??= await this.connectTo(node);
        this.accepted.push(await writeWithServerTime(systemClock, redis, `probe:${node}`, node, 500));
      } catch (error) {
        if (error instanceof RedisError && error.reply !== null)
          this.refused.set(node, (this.refused.get(node) ?? 0) + 1);
        else {
          redis?.close();
          redis = null;
        }
      }
      await delay(8);
    }
    redis?.close();
  }

  private connectTo(id: NodeId): Promise<RedisConnection> {
    const node = this.cluster.topology.redis.nodes.find((each) => each.id === id);
    if (node === undefined) throw new Error(`unknown node ${id}`);
    return connect({ host: node.host, port: node.port, ...this.cluster.ctx.access, timeoutMs: 500 });
  }
}
