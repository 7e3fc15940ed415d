import { randomUUID } from "node:crypto";
import type { ConnectionCredentials } from "../../../src/redis/access.ts";
import { setTimeout as delay } from "node:timers/promises";
import { connect, type RedisConnection } from "../../../src/redis/connection.ts";
import { RedisError } from "../../../src/redis/redis-error.ts";
import type { LiveCluster } from "../live-cluster.ts";
import { WaitTimeoutError } from "../wait-timeout.ts";

const NO_SENTINEL_ERROR = new Error("no Sentinel is responding");

/**
 * A test client that finds the master through Sentinel, continuously writes numbered keys, and records in
 * memory which writes were acknowledged.
 *
 * A write is *confirmed* if WAIT reported that every configured replica received it. A confirmed write must
 * never be lost.
 */
export class TrackingWriter {
  readonly acknowledged: number[] = [];
  readonly confirmed: number[] = [];
  /**
   * The number of failed writes and connection attempts. Excludes timeouts, which a busy host can cause, and
   * failed Sentinel lookups that follow a timeout.
   */
  failureCount = 0;
  /** The time of each acknowledged write, in monotonic ms. */
  private readonly acknowledgedAt: number[] = [];
  /** The value of every key. It is unique, so that a key from an earlier writer cannot hide a lost write. */
  private readonly value = randomUUID();
  private nextNumber = 0;
  private stopping = false;
  private loop: Promise<void> | null = null;

  constructor(
    private readonly cluster: LiveCluster,
    private readonly prefix = "w:",
  ) {}

  start(): this {
    this.loop = this.run();
    return this;
  }

  async stop(): Promise<void> {
    this.stopping = true;
    await this.loop;
  }

  /** Waits until a write that started after this call is acknowledged. */
  async waitForWrite(timeoutMs = 30_000): Promise<void> {
    const initialCount = this.acknowledged.length;
    const deadline = Date.now() + timeoutMs;
    while (this.acknowledged.length <= initialCount + 1) {
      if (Date.now() > deadline)
        throw new WaitTimeoutError(
          `no write was acknowledged for ${timeoutMs} ms\n${this.cluster.collectLogs()}`,
        );
      await delay(10);
    }
  }

  /**
   * Returns the longest interval without an acknowledged write since `from` (a monotonic timestamp), in ms.
   */
  getLongestGapMs(from: number): number {
    const times = [from, ...this.acknowledgedAt.filter((at) => at >= from)];
    return Math.round(Math.max(0, ...times.slice(1).map((at, i) => at - (times[i] ?? at))));
  }

  /**
   * Returns the numbers of the confirmed writes that are missing on the current master.
   * @param includeUnconfirmed if true, checks all acknowledged writes instead
   */
  async findLostWrites(includeUnconfirmed = false, cluster = this.cluster): Promise<number[]> {
    const expected = includeUnconfirmed ? this.acknowledged : this.confirmed;
    const master = await cluster.getMaster();
    const missing: number[] = [];
    for (let i = 0; i < expected.length; i += 500) {
      const batch = expected.slice(i, i + 500);
      const values = (await cluster.call(master, "MGET", ...batch.map((n) => this.prefix + n))) as unknown[];
      batch.forEach((n, j) => values[j] === this.value || missing.push(n));
    }
    return missing;
  }

  private async run(): Promise<void> {
    let redis: RedisConnection | null = null;
    let hasTimedOut = false;
    while (!this.stopping) {
      try {
        redis ??= await this.connectToMaster();
        hasTimedOut = false;
        await this.write(redis);
        await delay(8);
      } catch (error) {
        const isTimeout = error instanceof RedisError && error.kind === "timeout";
        hasTimedOut ||= isTimeout;
        if (!isTimeout && !(hasTimedOut && error === NO_SENTINEL_ERROR)) this.failureCount++;
        // After losing the master, retry almost immediately. Then retry at the rate of typical client
        // libraries, because each attempt can query three Sentinels.
        await delay(redis === null ? 50 : 10);
        redis?.close();
        redis = null;
      }
    }
    redis?.close();
  }

  private async write(redis: RedisConnection): Promise<void> {
    const number = this.nextNumber++;
    const replicas = this.cluster.topology.redis.nodes.length - 1;
    const [set, wait] = await redis.callPipelined([
      ["SET", `${this.prefix}${number}`, this.value],
      ["WAIT", replicas, 50],
    ]);
    if (set !== "OK") throw set;
    this.acknowledged.push(number);
    this.acknowledgedAt.push(performance.now());
    if (wait === replicas) this.confirmed.push(number);
  }

  /** The access settings of the application user. */
  protected get access(): ConnectionCredentials {
    return this.cluster.ctx.getAccess("application");
  }

  protected async connectToMaster(): Promise<RedisConnection> {
    for (const sentinel of this.cluster.topology.sentinel.nodes) {
      const address = await this.queryMasterAddress(sentinel.host, sentinel.port);
      if (address !== null) return connect({ ...address, ...this.access, timeoutMs: 300 });
    }
    throw NO_SENTINEL_ERROR;
  }

  private async queryMasterAddress(
    host: string,
    port: number,
  ): Promise<{ host: string; port: number } | null> {
    try {
      const sentinel = await connect({ host, port, ...this.access, timeoutMs: 300 });
      try {
        const reply = await sentinel.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", this.cluster.topology.name);
        if (!Array.isArray(reply)) return null;
        return { host: String(reply[0]), port: Number(reply[1]) };
      } finally {
        sentinel.close();
      }
    } catch {
      return null;
    }
  }
}

/** A `TrackingWriter` that connects through the proxy instead of querying Sentinel. */
export class ProxiedWriter extends TrackingWriter {
  constructor(
    cluster: LiveCluster,
    prefix: string,
    private readonly port: number,
  ) {
    super(cluster, prefix);
  }

  protected override async connectToMaster(): Promise<RedisConnection> {
    return connect({ host: "127.0.0.1", port: this.port, ...this.access, timeoutMs: 300 });
  }
}
