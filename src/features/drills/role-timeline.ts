import { stretchTimeout } from "../../base/cpu-starvation.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { ClusterNode, NodeId } from "../../config/topology.ts";
import { connectNode, type Context } from "../../engine/context.ts";
import type { Clock } from "../../base/clock.ts";
import type { DrillNodeState } from "../history/role-timeline.ts";

/** The interval and timeout for querying each node, in ms. */
const POLL_INTERVAL_MS = 50;
const QUERY_TIMEOUT_MS = 300;

/** A node's state from a point in time until the next change. */
export interface RolePeriod {
  /** The start of the period on the monotonic clock, in ms. */
  at: number;
  state: DrillNodeState;
}

/**
 * Polls one node's role and records its changes. A node that reports the master role is tested with a write,
 * which detects split brain regardless of what the Sentinels report.
 */
export class NodeRoleRecorder {
  readonly periods: RolePeriod[] = [];
  readonly accepted: AcceptedWrite[] = [];
  private redis: RedisConnection | null = null;

  constructor(
    private readonly ctx: Context,
    readonly node: ClusterNode,
    /** The key for the test writes. These writes are not part of the audit. */
    private readonly key: string,
    private readonly onChange: (node: NodeId, state: DrillNodeState, at: number) => void,
  ) {}

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      this.recordState(await this.readState());
      await this.ctx.clock.sleep(POLL_INTERVAL_MS, signal);
    }
    this.close();
  }

  private recordState(state: DrillNodeState): void {
    if (this.periods.at(-1)?.state === state) return;
    const at = this.ctx.clock.monotonic();
    this.periods.push({ at, state });
    this.onChange(this.node.id, state, at);
  }

  private async readState(retries = 2): Promise<DrillNodeState> {
    try {
      return await this.queryRole(await this.open());
    } catch (error) {
      this.close();
      // Both Sentinel and Vedette close all connections at a role change (`CLIENT KILL`), even a new one.
      if (retries > 0 && error instanceof RedisError && error.kind === "closed")
        return this.readState(retries - 1);
      return getStateFromError(error);
    }
  }

  private async open(): Promise<RedisConnection> {
    this.redis ??= await connectNode(this.ctx, this.node, stretchTimeout(QUERY_TIMEOUT_MS));
    return this.redis;
  }

  private async queryRole(redis: RedisConnection): Promise<DrillNodeState> {
    if (this.node.kind === "sentinel") {
      await redis.call("PING");
      return "watching";
    }
    const role = await redis.call("ROLE");
    if (!Array.isArray(role)) return "unreachable";
    if (role[0] === "master") return this.testWrite(redis);
    return role[3] === "connected" ? "replica" : "link-down";
  }

  private async testWrite(redis: RedisConnection): Promise<DrillNodeState> {
    try {
      this.accepted.push(await writeWithServerTime(this.ctx.clock, redis, this.key, this.node.id));
      return "master";
    } catch (error) {
      if (error instanceof RedisError && error.reply !== null) return "rejecting-writes";
      throw error;
    }
  }

  private close(): void {
    this.redis?.close();
    this.redis = null;
  }
}

function getStateFromError(error: unknown): DrillNodeState {
  if (!(error instanceof RedisError)) return "down";
  if (error.kind === "timeout") return "unreachable";
  if (error.kind === "auth") return "locked";
  return error.kind === "loading" ? "loading" : "down";
}

/** A write that a node accepted, whether or not it was the current master. */
export interface AcceptedWrite {
  /** When the node ran the write according to its own clock, converted to local monotonic time in ms. */
  at: number;
  node: NodeId;
}

/** The TTL of the test key in seconds, in case the drill is killed before it deletes the key. */
const KEY_TTL_SECONDS = 900;

/**
 * Writes the node's name to `key` and returns when the node ran the write.
 *
 * Uses the node's own clock, because the reply may arrive much later on a busy host, or if the server freezes
 * between the write and the reply.
 * @throws RedisError if the write was not accepted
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
