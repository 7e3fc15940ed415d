import type { RedisConnection } from "../../redis/client.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { ClusterNode, NodeId } from "../../topology/model.ts";
import { connectNode, type Context } from "../context.ts";
import type { ObservedRole } from "./record.ts";
import type { Clock } from "../../clock.ts";

/** How often every node is asked, and how long it may take: ms. */
const POLL_INTERVAL_MS = 50;
const QUERY_TIMEOUT_MS = 300;

/** A node's state from one moment to the next change. */
export interface RolePeriod {
  /** Monotonic ms. */
  at: number;
  state: ObservedRole;
}

/**
 * Asks one node over and over what it is, and whoever says that it is master is made to prove it with a write: two
 * nodes that take writes at one time are found whatever the Sentinels think.
 */
export class RoleTimeline {
  readonly periods: RolePeriod[] = [];
  readonly accepted: AcceptedWrite[] = [];
  private redis: RedisConnection | null = null;

  constructor(
    private readonly ctx: Context,
    readonly node: ClusterNode,
    /** A key of the drill's own: what is written there is no part of the checked writes. */
    private readonly key: string,
    private readonly onChange: (node: NodeId, state: ObservedRole, at: number) => void,
  ) {}

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      this.recordState(await this.readState());
      await this.ctx.clock.sleep(POLL_INTERVAL_MS, signal);
    }
    this.close();
  }

  private recordState(state: ObservedRole): void {
    if (this.periods.at(-1)?.state === state) return;
    const at = this.ctx.clock.monotonic();
    this.periods.push({ at, state });
    this.onChange(this.node.id, state, at);
  }

  private async readState(): Promise<ObservedRole> {
    const wasConnected = this.redis !== null;
    try {
      return await this.queryRole(await this.open());
    } catch (error) {
      this.close();
      // A promotion ends every connection (CLIENT KILL): only one that cannot be made again tells of a dead node.
      if (wasConnected && error instanceof RedisError && error.kind === "closed") return this.readState();
      return getStateFromError(error);
    }
  }

  private async open(): Promise<RedisConnection> {
    this.redis ??= await connectNode(this.ctx, this.node, QUERY_TIMEOUT_MS);
    return this.redis;
  }

  private async queryRole(redis: RedisConnection): Promise<ObservedRole> {
    if (this.node.kind === "sentinel") {
      await redis.call("PING");
      return "watching";
    }
    const role = await redis.call("ROLE");
    if (!Array.isArray(role)) return "silent";
    if (role[0] === "master") return this.testWrite(redis);
    return role[3] === "connected" ? "replica" : "unlinked";
  }

  private async testWrite(redis: RedisConnection): Promise<ObservedRole> {
    try {
      this.accepted.push(await writeWithServerTime(this.ctx.clock, redis, this.key, this.node.id));
      return "master";
    } catch (error) {
      if (error instanceof RedisError && error.reply !== null) return "refusing";
      throw error;
    }
  }

  private close(): void {
    this.redis?.close();
    this.redis = null;
  }
}

function getStateFromError(error: unknown): ObservedRole {
  if (!(error instanceof RedisError)) return "down";
  if (error.kind === "timeout") return "silent";
  if (error.kind === "auth") return "locked";
  return error.kind === "loading" ? "loading" : "down";
}

/** A write that a node took, whoever is master. */
export interface AcceptedWrite {
  /** When it was done, by the node's own clock: monotonic ms. */
  at: number;
  node: NodeId;
}

/** The key goes by itself if nobody is left to delete it: s. */
const KEY_TTL_SECONDS = 900;

/**
 * Writes the node's name, and returns when that was done. By the node's own clock: a client may be told much later, on a
 * busy machine or because the server froze between the write and its answer.
 *
 * @throws RedisError when the write was not taken
 */
export async function writeWithServerTime(
  clock: Clock,
  redis: RedisConnection,
  key: string,
  node: NodeId,
  timeoutMs?: number,
): Promise<AcceptedWrite> {
  const write = [["TIME"], ["SET", key, node, "EX", KEY_TTL_SECONDS]] as const;
  const [time, setReply] = await redis.callPipelined([...write], timeoutMs);
  if (setReply instanceof Error) throw setReply;
  const [seconds = NaN, micros = NaN] = Array.isArray(time) ? time.map(Number) : [];
  return { at: clock.monotonic() - clock.now() + seconds * 1000 + micros / 1000, node };
}
