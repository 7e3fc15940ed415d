import { describeError } from "../../../base/errors.ts";
import type { ClusterNode, RedisNode } from "../../../config/topology.ts";
import { withNodeConnection, connectNode, type ObservingContext } from "../../../engine/context.ts";
import type { RedisConnection } from "../../../redis/connection.ts";

/**
 * The timeout of one command during a failover. It is short because a node is either up or refuses the
 * connection immediately.
 */
export const FAILOVER_COMMAND_TIMEOUT_MS = 500;

/** The leader Sentinel's failover decision, and the replicas that still have to be reconfigured. */
export interface LeaderSentinelPromotion {
  leader: ClusterNode;
  leaderRunId: string;
  epoch: number;
  promoted: RedisNode;
  otherReplicas: readonly RedisNode[];
}

/**
 * Publishes the new master to the other Sentinels and points the other replicas at it.
 *
 * Both are required. A leader that receives its own configuration back before it has reconfigured the
 * replicas skips that step, which would leave them without a master for `failover-timeout`.
 */
export async function propagateFailover(
  ctx: ObservingContext,
  { leader, leaderRunId, epoch, promoted, otherReplicas }: LeaderSentinelPromotion,
): Promise<void> {
  const { host, port } = promoted;
  const sentinelUpdates = ctx.topology.sentinel.nodes
    .filter((node) => node.id !== leader.id)
    .map((node) => publishPromotion(ctx, node, { node: leader, id: leaderRunId }, { epoch, promoted }));
  const replicaUpdates = otherReplicas.map((node) =>
    sendBestEffort(ctx, node, [
      ["REPLICAOF", host, String(port)],
      ["CONFIG", "REWRITE"],
    ]),
  );
  await Promise.all([...sentinelUpdates, ...replicaUpdates]);
}

/**
 * Sends a Sentinel the hello message with which `sender` announces the new master. The sender must be another
 * Sentinel, because the recipient would add itself as a peer (`sentinelProcessHelloMessage`).
 */
export function publishPromotion(
  ctx: ObservingContext,
  recipient: ClusterNode,
  sender: { node: ClusterNode; id: string },
  { epoch, promoted }: Pick<LeaderSentinelPromotion, "epoch" | "promoted">,
): Promise<void> {
  const { host, port } = sender.node;
  const hello = [host, port, sender.id, epoch, ctx.topology.name, promoted.host, promoted.port, epoch];
  return sendBestEffort(ctx, recipient, [["PUBLISH", "__sentinel__:hello", hello.join(",")]]);
}

/**
 * Sends commands to a node and only reports a failure, because Sentinel will reconfigure that node anyway.
 */
export async function sendBestEffort(
  ctx: ObservingContext,
  node: ClusterNode,
  commands: (readonly [string, ...string[]])[],
): Promise<void> {
  try {
    await withNodeConnection(
      ctx,
      node,
      (redis) => redis.callPipelined(commands),
      FAILOVER_COMMAND_TIMEOUT_MS,
    );
  } catch (error) {
    ctx.report(`could not notify ${node.id} of the failover: ${describeError(error)}`, {
      level: "warn",
      node: node.id,
      err: error,
    });
  }
}

/**
 * Polls one node's role. It reconnects as needed, because the promotion itself closes the connection
 * (`CLIENT KILL TYPE normal`).
 */
export class RolePoller {
  private connection: RedisConnection | null = null;

  constructor(
    private readonly ctx: ObservingContext,
    private readonly node: RedisNode,
  ) {}

  async isMaster(): Promise<boolean> {
    try {
      this.connection ??= await connectNode(this.ctx, this.node, FAILOVER_COMMAND_TIMEOUT_MS);
      const role = await this.connection.call("ROLE");
      return Array.isArray(role) && String(role[0]) === "master";
    } catch {
      this.close(); // closed by the promotion, or the node has exited too; the next attempt shows which
      return false;
    }
  }

  close(): void {
    this.connection?.close();
    this.connection = null;
  }
}
