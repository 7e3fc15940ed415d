import { explain } from "../../../errors.ts";
import type { ClusterNode, RedisNode } from "../../../topology/model.ts";
import { withNode, connectNode, type Context } from "../../context.ts";
import type { RedisConnection } from "../../../redis/client.ts";

/** One command to one node, which is up or refuses at once: ms. */
export const COMMAND_DEADLINE_MS = 500;

/** The decision of a leading Sentinel, and the nodes that have not heard of it yet. */
export interface FailoverDecision {
  leader: ClusterNode;
  id: string;
  epoch: number;
  promoted: RedisNode;
  others: readonly RedisNode[];
}

/**
 * Tells the other Sentinels and points the other replicas. Both or none: a leader that hears its own configuration
 * back before it has pointed the replicas drops that step, and they would follow nobody for failover-timeout.
 */
export async function spread(
  ctx: Context,
  { leader, id, epoch, promoted, others }: FailoverDecision,
): Promise<void> {
  const { host, port } = promoted;
  const hello = [leader.host, leader.port, id, epoch, ctx.topology.name, host, port, epoch].join(",");
  const told = ctx.topology.sentinel.nodes
    .filter((node) => node.id !== leader.id)
    .map((node) => tell(ctx, node, [["PUBLISH", "__sentinel__:hello", hello]]));
  const pointed = others.map((node) =>
    tell(ctx, node, [
      ["REPLICAOF", host, String(port)],
      ["CONFIG", "REWRITE"],
    ]),
  );
  await Promise.all([...told, ...pointed]);
}

/** A node that does not answer hears of it from Sentinel, as it would have anyway. */
async function tell(ctx: Context, node: ClusterNode, commands: [string, ...string[]][]): Promise<void> {
  try {
    await withNode(ctx, node, (redis) => redis.callAll(commands), COMMAND_DEADLINE_MS);
  } catch (error) {
    ctx.report(`${node.id} was not told of the failover: ${explain(error)}`);
  }
}

/** Asks one node for its role over and over. The promotion itself kills the connection (CLIENT KILL TYPE normal). */
export class RoleWatch {
  private line: RedisConnection | null = null;

  constructor(
    private readonly ctx: Context,
    private readonly node: RedisNode,
  ) {}

  async isMaster(): Promise<boolean> {
    try {
      this.line ??= await connectNode(this.ctx, this.node, COMMAND_DEADLINE_MS);
      const role = await this.line.call("ROLE");
      return Array.isArray(role) && String(role[0]) === "master";
    } catch {
      this.close(); // killed by the promotion, or the node has ended, too: the next attempt tells
      return false;
    }
  }

  close(): void {
    this.line?.close();
    this.line = null;
  }
}
