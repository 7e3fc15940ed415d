import { describeError } from "../../../errors.ts";
import type { ClusterNode, RedisNode } from "../../../topology/model.ts";
import { withNode, connectNode, type Context } from "../../context.ts";
import type { RedisConnection } from "../../../redis/client.ts";

/** One command to one node, which is up or refuses at once: ms. */
export const FAILOVER_COMMAND_TIMEOUT_MS = 500;

/** The decision of a leading Sentinel, and the nodes that have not heard of it yet. */
export interface FailoverDecision {
  leader: ClusterNode;
  leaderRunId: string;
  epoch: number;
  promoted: RedisNode;
  otherReplicas: readonly RedisNode[];
}

/**
 * Tells the other Sentinels and points the other replicas. Both or none: a leader that hears its own configuration
 * back before it has pointed the replicas drops that step, and they would follow nobody for failover-timeout.
 */
export async function propagateFailover(
  ctx: Context,
  { leader, leaderRunId, epoch, promoted, otherReplicas }: FailoverDecision,
): Promise<void> {
  const { host, port } = promoted;
  const hello = [leader.host, leader.port, leaderRunId, epoch, ctx.topology.name, host, port, epoch].join(
    ",",
  );
  const sentinelUpdates = ctx.topology.sentinel.nodes
    .filter((node) => node.id !== leader.id)
    .map((node) => sendBestEffort(ctx, node, [["PUBLISH", "__sentinel__:hello", hello]]));
  const replicaUpdates = otherReplicas.map((node) =>
    sendBestEffort(ctx, node, [
      ["REPLICAOF", host, String(port)],
      ["CONFIG", "REWRITE"],
    ]),
  );
  await Promise.all([...sentinelUpdates, ...replicaUpdates]);
}

/** A node that does not answer hears of it from Sentinel, as it would have anyway. */
async function sendBestEffort(
  ctx: Context,
  node: ClusterNode,
  commands: [string, ...string[]][],
): Promise<void> {
  try {
    await withNode(ctx, node, (redis) => redis.callPipelined(commands), FAILOVER_COMMAND_TIMEOUT_MS);
  } catch (error) {
    ctx.report(`${node.id} was not told of the failover: ${describeError(error)}`);
  }
}

/** Asks one node for its role over and over. The promotion itself kills the connection (CLIENT KILL TYPE normal). */
export class RolePoller {
  private connection: RedisConnection | null = null;

  constructor(
    private readonly ctx: Context,
    private readonly node: RedisNode,
  ) {}

  async isMaster(): Promise<boolean> {
    try {
      this.connection ??= await connectNode(this.ctx, this.node, FAILOVER_COMMAND_TIMEOUT_MS);
      const role = await this.connection.call("ROLE");
      return Array.isArray(role) && String(role[0]) === "master";
    } catch {
      this.close(); // killed by the promotion, or the node has ended, too: the next attempt tells
      return false;
    }
  }

  close(): void {
    this.connection?.close();
    this.connection = null;
  }
}
