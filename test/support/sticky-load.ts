import { setTimeout as delay } from "node:timers/promises";
import { connect, type RedisConnection } from "../../src/redis/connection.ts";
import { parseMasterAddress } from "../../src/redis/sentinel-replies.ts";
import type { Topology } from "../../src/config/topology.ts";

/** The pause between two writes of one client, in ms. */
const WRITE_INTERVAL_MS = 2;
const CONNECTION_TIMEOUT_MS = 5_000;
const AUDIT_BATCH_SIZE = 1_000;

/**
 * A write load whose clients get the master's address from the Sentinels once, and query them again only
 * after a write fails.
 */
export class StickyLoad {
  /** The keys of acknowledged writes. */
  readonly acknowledged: string[] = [];
  errors = 0;
  /** The time of each acknowledgment, in monotonic ms. */
  private readonly ackTimes: number[] = [];
  private stopping = false;
  private loops: Promise<void>[] = [];

  constructor(
    private readonly topology: Topology,
    private readonly prefix: string,
  ) {}

  start(clients: number): this {
    this.loops = Array.from({ length: clients }, (_, i) => this.runWriter(`${this.prefix}${i}:`));
    return this;
  }

  async stop(): Promise<void> {
    this.stopping = true;
    await Promise.all(this.loops);
  }

  /** Returns the longest time without an acknowledged write since `from` (monotonic ms), in ms. */
  getLongestGapMs(from: number): number {
    const times = [from, ...this.ackTimes.filter((at) => at >= from)];
    // The array is too large to spread into `Math.max`.
    return times.reduce((longest, at, i) => Math.max(longest, at - (times[i - 1] ?? at)), 0);
  }

  /** Returns the number of acknowledged writes that are missing on the current master. */
  async countLostWrites(): Promise<number> {
    const redis = await this.connectToMaster();
    try {
      let lost = 0;
      for (let i = 0; i < this.acknowledged.length; i += AUDIT_BATCH_SIZE) {
        const keys = this.acknowledged.slice(i, i + AUDIT_BATCH_SIZE);
        const found = Number(await redis.call("EXISTS", ...keys));
        lost += keys.length - found;
      }
      return lost;
    } finally {
      redis.close();
    }
  }

  private async runWriter(prefix: string): Promise<void> {
    let redis: RedisConnection | null = null;
    for (let number = 0; !this.stopping; number++) {
      try {
        redis ??= await this.connectToMaster();
        await redis.call("SET", `${prefix}${number}`, "x");
        this.acknowledged.push(`${prefix}${number}`);
        this.ackTimes.push(performance.now());
      } catch {
        this.errors += 1;
        redis?.close();
        redis = null;
      }
      await delay(WRITE_INTERVAL_MS); // allow-sleep: sets the write rate
    }
    redis?.close();
  }

  private async connectToMaster(): Promise<RedisConnection> {
    for (const { host, port } of this.topology.sentinel.nodes) {
      const sentinel = await connect({ host, port, timeoutMs: CONNECTION_TIMEOUT_MS });
      const reply = await sentinel.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", this.topology.name);
      sentinel.close();
      const address = parseMasterAddress(reply);
      if (address !== null) return connect({ ...address, timeoutMs: CONNECTION_TIMEOUT_MS });
    }
    throw new Error("no Sentinel reports a master");
  }
}
