import { setTimeout as delay } from "node:timers/promises";
import type { Address } from "../../../src/cluster/snapshot.ts";
import { NO_CREDENTIALS, type ConnectionCredentials } from "../../../src/redis/access.ts";
import { connect, type RedisConnection } from "../../../src/redis/connection.ts";
import { parseMasterAddress } from "../../../src/redis/sentinel-replies.ts";
import type { Topology } from "../../../src/config/topology.ts";
import { waitFor } from "../wait-timeout.ts";

/** The pause between two writes of one client, and between two failed attempts to connect, in ms. */
const WRITE_INTERVAL_MS = 2;
const CONNECTION_TIMEOUT_MS = 5_000;
const WRITES_TIMEOUT_MS = 60_000;
const AUDIT_BATCH_SIZE = 1_000;

/**
 * A write load whose clients get the master's address from the Sentinels once, and query them again only
 * after a write fails. Each write increments a new key, so that an audit also detects a write that was applied
 * twice.
 *
 * The clients add as little as possible to a write gap: they share an open connection to a Sentinel, and
 * reconnect without a delay.
 */
export class StickyLoad {
  /** The keys of acknowledged writes. */
  readonly acknowledged: string[] = [];
  errors = 0;
  /** The time of each acknowledgment, in monotonic ms. */
  private readonly ackTimes: number[] = [];
  private stopping = false;
  private loops: Promise<void>[] = [];
  private sentinel: RedisConnection | null = null;
  private sentinelIndex = 0;
  private pendingLookup: Promise<Address> | null = null;

  constructor(
    private readonly topology: Topology,
    private readonly prefix: string,
    private readonly access: ConnectionCredentials = NO_CREDENTIALS,
  ) {}

  start(clients: number): this {
    this.loops = Array.from({ length: clients }, (_, i) => this.runWriter(`${this.prefix}${i}:`));
    return this;
  }

  async stop(): Promise<void> {
    this.stopping = true;
    await Promise.all(this.loops);
    this.closeSentinel();
  }

  /** Waits until this many further writes have been acknowledged. Throws on timeout. */
  async waitForWrites(count = 500): Promise<void> {
    const goal = this.acknowledged.length + count;
    await waitFor(`${count} acknowledged writes`, async () => this.acknowledged.length >= goal, {
      timeoutMs: WRITES_TIMEOUT_MS,
      describeState: () => `${goal - this.acknowledged.length} are missing`,
    });
  }

  /** Returns the longest time without an acknowledged write since `from` (monotonic ms), in ms. */
  getLongestGapMs(from: number): number {
    const times = [from, ...this.ackTimes.filter((at) => at >= from)];
    // The array is too large to spread into `Math.max`.
    return times.reduce((longest, at, i) => Math.max(longest, at - (times[i - 1] ?? at)), 0);
  }

  /** Returns the number of acknowledged writes that are missing on the current master. Call `stop` first. */
  async countLostWrites(): Promise<number> {
    const master = await this.findMaster().finally(() => this.closeSentinel());
    return (await this.auditNode(master)).missing.length;
  }

  /** Returns the keys of the acknowledged writes that the node lacks, and of those that it applied more than once. */
  async auditNode(node: Address): Promise<{ missing: string[]; repeated: string[] }> {
    const redis = await this.connectTo(node);
    try {
      const [missing, repeated]: [string[], string[]] = [[], []];
      for (let i = 0; i < this.acknowledged.length; i += AUDIT_BATCH_SIZE) {
        const keys = this.acknowledged.slice(i, i + AUDIT_BATCH_SIZE);
        const values = (await redis.call("MGET", ...keys)) as (string | null)[];
        for (const [index, key] of keys.entries()) {
          if (values[index] === null) missing.push(key);
          else if (values[index] !== "1") repeated.push(key);
        }
      }
      return { missing, repeated };
    } finally {
      redis.close();
    }
  }

  private async runWriter(prefix: string): Promise<void> {
    let redis: RedisConnection | null = null;
    let hasJustFailed = false;
    for (let number = 0; !this.stopping; number++) {
      try {
        redis ??= await this.connectTo(await this.findMaster());
        await redis.call("INCR", `${prefix}${number}`);
        this.acknowledged.push(`${prefix}${number}`);
        this.ackTimes.push(performance.now());
        hasJustFailed = false;
      } catch {
        this.errors += 1;
        redis?.close();
        redis = null;
        if (!hasJustFailed) {
          hasJustFailed = true;
          continue;
        }
      }
      await delay(WRITE_INTERVAL_MS); // allow-sleep: sets the write rate
    }
    redis?.close();
  }

  /** Asks a Sentinel for the master's address. Concurrent callers share one query. */
  private findMaster(): Promise<Address> {
    this.pendingLookup ??= this.querySentinels().finally(() => (this.pendingLookup = null));
    return this.pendingLookup;
  }

  private async querySentinels(): Promise<Address> {
    const { name, sentinel } = this.topology;
    // One more attempt than there are Sentinels, because the open connection may have been closed.
    for (let attempt = 0; attempt <= sentinel.nodes.length; attempt++) {
      try {
        this.sentinel ??= await this.connectTo(sentinel.nodes[this.sentinelIndex] ?? sentinel.nodes[0]);
        const master = parseMasterAddress(
          await this.sentinel.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name),
        );
        if (master !== null) return master;
      } catch {
        // Try the next Sentinel.
      }
      this.closeSentinel();
      this.sentinelIndex = (this.sentinelIndex + 1) % sentinel.nodes.length;
    }
    throw new Error("no Sentinel reports a master");
  }

  private closeSentinel(): void {
    this.sentinel?.close();
    this.sentinel = null;
  }

  private connectTo({ host, port }: Address): Promise<RedisConnection> {
    return connect({ host, port, ...this.access, timeoutMs: CONNECTION_TIMEOUT_MS });
  }
}
