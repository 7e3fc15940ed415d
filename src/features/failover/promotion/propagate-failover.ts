import { pollUntil } from "../../../base/clock.ts";
import { describeError } from "../../../base/errors.ts";
import type { ClusterNode, RedisNode } from "../../../config/topology.ts";
import { withNodeConnection, connectNode, type ObservingContext } from "../../../engine/context.ts";
import type { RedisConnection } from "../../../redis/connection.ts";
import { parseSentinelMaster } from "../../../redis/sentinel-replies.ts";

/**
 * The timeout of one command during a failover. It is short because a node is either up or refuses the
 * connection immediately.
 */
export const FAILOVER_COMMAND_TIMEOUT_MS = 500;
/** How long the leader may take to announce a promotion by itself. It polls the replica once per second. */
const ANNOUNCEMENT_TIMEOUT_MS = 3_000;

type Command = readonly [string, ...string[]];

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
 *
 * @returns true if a Sentinel accepted the new master immediately
 */
export async function propagateFailover(
  ctx: ObservingContext,
  { leader, leaderRunId, epoch, promoted, otherReplicas }: LeaderSentinelPromotion,
): Promise<boolean> {
  const { host, port } = promoted;
  const sentinelUpdates = ctx.topology.sentinel.nodes
    .filter((node) => node.id !== leader.id)
    .map((node) => publishPromotion(ctx, node, { node: leader, id: leaderRunId }, { epoch, promoted }));
  const replicaUpdates = otherReplicas.map(async (node) => {
    const replies = await sendBestEffort(ctx, node, [
      ["REPLICAOF", host, String(port)],
      ["CONFIG", "REWRITE"],
    ]);
    const error = replies.find((reply) => reply instanceof Error);
    if (error !== undefined) reportFailedUpdate(ctx, node, error);
  });
  const [accepted] = await Promise.all([Promise.all(sentinelUpdates), ...replicaUpdates]);
  return accepted.includes(true);
}

/**
 * Sends a Sentinel the hello message with which `sender` announces the new master. The sender must be another
 * Sentinel, because the recipient would add itself as a peer (`sentinelProcessHelloMessage`).
 *
 * A Sentinel may reject the message, or ignore it without an error, so only its config epoch shows the result. If that is
 * unchanged, this waits up to 3 s for the leader's own announcement.
 *
 * @returns true if the message took effect
 */
export async function publishPromotion(
  ctx: ObservingContext,
  recipient: ClusterNode,
  sender: { node: ClusterNode; id: string },
  { epoch, promoted }: Pick<LeaderSentinelPromotion, "epoch" | "promoted">,
): Promise<boolean> {
  const { host, port } = sender.node;
  const hello = [host, port, sender.id, epoch, ctx.topology.name, promoted.host, promoted.port, epoch];
  /** Sends the commands, and returns whether the Sentinel has reached the epoch, or null without a valid reply. */
  const hasEpochAfter = async (...commands: Command[]) => {
    const replies = await sendBestEffort(ctx, recipient, [
      ...commands,
      ["SENTINEL", "MASTER", ctx.topology.name],
    ]);
    const configEpoch = parseSentinelMaster(replies.at(-1))?.configEpoch ?? null;
    return configEpoch === null ? null : configEpoch >= epoch;
  };
  const isAccepted = await hasEpochAfter(["PUBLISH", "__sentinel__:hello", hello.join(",")]);
  if (isAccepted !== false) return isAccepted === true;
  ctx.report(
    `${recipient.id} did not accept the new master from Vedette; waiting for Sentinel's own announcement`,
    { level: "warn", node: recipient.id },
  );
  const options = { timeoutMs: ANNOUNCEMENT_TIMEOUT_MS, intervalMs: 50, clock: ctx.clock };
  await pollUntil(async () => (await hasEpochAfter()) !== false, options);
  return false;
}

/**
 * Sends commands to a node and only reports a failure, because Sentinel will reconfigure that node anyway.
 * Returns the replies, or none after a failure.
 */
export async function sendBestEffort(
  ctx: ObservingContext,
  node: ClusterNode,
  commands: Command[],
): Promise<unknown[]> {
  try {
    return await withNodeConnection(
      ctx,
      node,
      (redis) => redis.callPipelined(commands),
      FAILOVER_COMMAND_TIMEOUT_MS,
    );
  } catch (error) {
    reportFailedUpdate(ctx, node, error);
    return [];
  }
}

function reportFailedUpdate(ctx: ObservingContext, node: ClusterNode, error: unknown): void {
  ctx.report(`could not notify ${node.id} of the failover: ${describeError(error)}`, {
    level: "warn",
    node: node.id,
    err: error,
  });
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
