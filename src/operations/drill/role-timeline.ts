import type { RedisConnection } from "../../redis/client.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { ClusterNode, NodeId } from "../../topology/model.ts";
import { connectNode, type Context } from "../context.ts";
import type { ObservedRole } from "./record.ts";
import type { Clock } from "../../clock.ts";

/** How often every node is asked, and how long it may take: ms. */
const EVERY_MS = 50;
const ANSWER_WITHIN_MS = 300;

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
  readonly stretches: RolePeriod[] = [];
  readonly accepted: Accepted[] = [];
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
      this.note(await this.state());
      await this.ctx.clock.sleep(EVERY_MS, signal);
    }
    this.close();
  }

  private note(state: ObservedRole): void {
    if (this.stretches.at(-1)?.state === state) return;
    const at = this.ctx.clock.monotonic();
    this.stretches.push({ at, state });
    this.onChange(this.node.id, state, at);
  }

  private async state(): Promise<ObservedRole> {
    const kept = this.redis !== null;
    try {
      return await this.ask(await this.open());
    } catch (error) {
      this.close();
      // A promotion ends every connection (CLIENT KILL): only one that cannot be made again tells of a dead node.
      if (kept && error instanceof RedisError && error.kind === "closed") return this.state();
      return stateWithout(error);
    }
  }

  private async open(): Promise<RedisConnection> {
    this.redis ??= await connectNode(this.ctx, this.node, ANSWER_WITHIN_MS);
    return this.redis;
  }

  private async ask(redis: RedisConnection): Promise<ObservedRole> {
    if (this.node.kind === "sentinel") {
      await redis.call("PING");
      return "watching";
    }
    const role = await redis.call("ROLE");
    if (!Array.isArray(role)) return "silent";
    if (role[0] === "master") return this.prove(redis);
    return role[3] === "connected" ? "replica" : "unlinked";
  }

  private async prove(redis: RedisConnection): Promise<ObservedRole> {
    try {
      this.accepted.push(await timedWrite(this.ctx.clock, redis, this.key, this.node.id));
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

function stateWithout(error: unknown): ObservedRole {
  if (!(error instanceof RedisError)) return "down";
  if (error.kind === "timeout") return "silent";
  if (error.kind === "auth") return "locked";
  return error.kind === "loading" ? "loading" : "down";
}

/** A write that a node took, whoever is master. */
export interface Accepted {
  /** When it was done, by the node's own clock: monotonic ms. */
  at: number;
  node: NodeId;
}

/** The key goes by itself if nobody is left to delete it: s. */
const EXPIRY_S = 900;

/**
 * Writes the node's name, and returns when that was done. By the node's own clock: a client may be told much later, on a
 * busy machine or because the server froze between the write and its answer.
 *
 * @throws RedisError when the write was not taken
 */
export async function timedWrite(
  clock: Clock,
  redis: RedisConnection,
  key: string,
  node: NodeId,
  deadlineMs?: number,
): Promise<Accepted> {
  const write = [["TIME"], ["SET", key, node, "EX", EXPIRY_S]] as const;
  const [time, done] = await redis.callAll([...write], deadlineMs);
  if (done instanceof Error) throw done;
  const [seconds = NaN, micros = NaN] = Array.isArray(time) ? time.map(Number) : [];
  return { at: clock.monotonic() - clock.now() + seconds * 1000 + micros / 1000, node };
}
