import { stretchTimeout } from "../../base/cpu-starvation.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import { connect, type RedisConnection, type ConnectOptions } from "../../redis/connection.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { Context } from "../../engine/context.ts";
import { getCredentialsForAddress, type ConnectionCredentials } from "../../redis/access.ts";
import { resolveConnectTarget, type Topology } from "../../config/topology.ts";

/** A write that a master acknowledged during a drill. */
export interface AcknowledgedWrite {
  number: number;
  /** Time of the acknowledgment, in ms on the monotonic clock. */
  at: number;
  master: Address;
}

/**
 * An acknowledged write, with the key that holds it and the time it was sent (`sentAt`, in ms on the
 * monotonic clock).
 */
export type AcknowledgedWriteWithKey = AcknowledgedWrite & { key: string; sentAt: number };

/** A write attempt that was not acknowledged, with the error that the client received. */
export interface FailedWrite {
  /** Time of the failure, in ms on the monotonic clock. */
  at: number;
  /**
   * The error code or failure kind, such as `READONLY`, `NOREPLICAS`, `timeout`, `refused`, `no master` or
   * `unconfirmed`.
   */
  reason: string;
}

/**
 * The acknowledged writes that are missing on a node, and the number of writes that it applied more than
 * once.
 */
export interface LostAndDuplicatedWrites {
  missing: AcknowledgedWriteWithKey[];
  duplicates: number;
}

const WRITE_INTERVAL_MS = 10;
/** TTL of the drill's keys, in seconds. It removes them if the drill exits without cleaning up. */
const KEY_TTL_S = 900;
/** The TTL is set again after this many writes, in case an earlier `EXPIRE` was lost. */
const WRITES_PER_TTL_REFRESH = 50;
/** Number of hash fields read per round trip when the writes are verified. */
const VERIFY_BATCH_SIZE = 500;

/**
 * A test client that increments consecutively numbered fields of a hash. Like a typical application, it
 * retries each write until it is acknowledged.
 *
 * Acknowledged writes are recorded outside Redis. An acknowledged field that is missing was lost. A field
 * with a value above 1 was applied although the client received an error.
 */
export class DrillWriter {
  readonly acknowledged: AcknowledgedWriteWithKey[] = [];
  readonly failed: FailedWrite[] = [];
  private nextNumber = 1;

  constructor(
    private readonly ctx: Context,
    readonly key: string,
    readonly connection: DrillWriterConnection,
    /**
     * Number of replicas that must confirm a write (`WAIT`) before it counts as acknowledged; 0 disables
     * `WAIT`.
     */
    private readonly requiredReplicas: number,
  ) {}

  /** Writes until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.ctx;
    while (!signal.aborted) {
      const startedAt = clock.monotonic();
      await this.write();
      await clock.sleep(Math.max(1, WRITE_INTERVAL_MS - (clock.monotonic() - startedAt)), signal);
    }
    this.connection.close();
  }

  /** Reads the acknowledged writes back from a node, and reports those that are missing or duplicated. */
  async verifyOn(redis: RedisConnection): Promise<LostAndDuplicatedWrites> {
    const result: LostAndDuplicatedWrites = { missing: [], duplicates: 0 };
    const writes = [...this.acknowledged];
    for (let start = 0; start < writes.length; start += VERIFY_BATCH_SIZE) {
      const batch = writes.slice(start, start + VERIFY_BATCH_SIZE);
      const values = await redis.call("HMGET", this.key, ...batch.map(({ number }) => String(number)));
      if (!Array.isArray(values))
        throw new VedetteError("reading writes back: the reply to HMGET is not a list");
      batch.forEach((write, index) => {
        const times = Number(values[index] ?? 0);
        if (times === 0) result.missing.push(write);
        else if (times > 1) result.duplicates += 1;
      });
    }
    return result;
  }

  /** Attempts one write. Never throws: a failure is recorded as part of the measurement. */
  private async write(): Promise<void> {
    const number = this.nextNumber;
    try {
      const connected = await this.connection.open();
      if (connected === null) return this.recordFailure("no master");
      const { redis, master: by } = connected;
      const sentAt = this.ctx.clock.monotonic();
      await this.send(redis, number);
      this.connection.lastError = null;
      if (this.requiredReplicas > 0 && !(await this.waitForReplicas(redis)))
        return this.recordFailure("unconfirmed");
      this.acknowledged.push({ number, at: this.ctx.clock.monotonic(), master: by, key: this.key, sentAt });
      this.nextNumber += 1;
    } catch (error) {
      // After any error (disconnect, timeout, READONLY, NOREPLICAS), rediscover the master.
      this.connection.close();
      this.connection.recordError(error);
      this.recordFailure(getFailureReason(error));
    }
  }

  private async send(redis: RedisConnection, number: number): Promise<void> {
    const write = ["HINCRBY", this.key, String(number), "1"] as const;
    const expire = ["EXPIRE", this.key, KEY_TTL_S] as const;
    const commands = number % WRITES_PER_TTL_REFRESH === 1 ? [write, expire] : [write];
    const [reply] = await redis.callPipelined(commands, this.connection.timeoutMs);
    if (reply instanceof Error) throw reply;
  }

  private async waitForReplicas(redis: RedisConnection): Promise<boolean> {
    const timeoutMs = this.connection.timeoutMs;
    return (
      Number(await redis.callWithTimeout(2 * timeoutMs, "WAIT", this.requiredReplicas, timeoutMs)) >=
      this.requiredReplicas
    );
  }

  private recordFailure(reason: string): void {
    this.failed.push({ at: this.ctx.clock.monotonic(), reason });
  }
}

function getFailureReason(error: unknown): string {
  if (error instanceof RedisError) return error.reply ?? error.kind;
  return describeError(error);
}

/**
 * Initial timeout for a drill write or a connection step, in ms. A write that times out counts as not
 * acknowledged.
 */
export const DRILL_WRITE_TIMEOUT_MS = 250;
const MAX_WRITE_TIMEOUT_MS = 2_000;

/** A strategy by which a drill client discovers the master and connects to it. */
export interface MasterDiscoveryStrategy {
  /** Returns the addresses to try, most likely first. */
  listAddresses(): Address[];
  getConnectOptions(address: Address, access: ConnectionCredentials): Omit<ConnectOptions, "timeoutMs">;
  /** Returns the address of the master that the connection reaches, or null if the server is not a master. */
  identifyMaster(redis: RedisConnection, address: Address): Promise<Address | null>;
  /** Whether the client is notified when a Sentinel announces a new master. */
  receivesSwitchEvents: boolean;
}

/**
 * Creates the route of a Sentinel-aware client, which connects directly to a node and confirms with `ROLE`
 * that it is the master.
 */
export function createSentinelDiscoveryStrategy(
  topology: Topology,
  listAddresses: () => Address[],
): MasterDiscoveryStrategy {
  return {
    listAddresses,
    getConnectOptions: (address, access) => ({
      ...resolveConnectTarget(topology, address),
      ...getCredentialsForAddress(topology, address, access),
    }),
    identifyMaster: async (redis, address) => {
      const role = await redis.call("ROLE");
      return Array.isArray(role) && role[0] === "master" ? address : null;
    },
    receivesSwitchEvents: true,
  };
}

/**
 * Creates the route of a client that connects to the proxy and treats the server behind it as the master. The
 * proxy is responsible for closing connections after a failover.
 */
export function createProxyDiscoveryStrategy(
  { redis: { nodes } }: Topology,
  proxy: Address,
): MasterDiscoveryStrategy {
  return {
    listAddresses: () => [proxy],
    getConnectOptions: (address, access) => ({ ...address, ...access }),
    identifyMaster: async (redis) => {
      // On one host, and in its container network, the port identifies the node.
      const port = Number(/^tcp_port:(\d+)/m.exec(String(await redis.call("INFO", "server")))?.[1]);
      const candidates = nodes.filter((each) => each.port === port);
      // On plain hosts, all nodes use the same port, and each announces its host's address.
      const announced =
        candidates.length > 1 ? await redis.call("CONFIG", "GET", "replica-announce-ip") : null;
      const node = Array.isArray(announced)
        ? candidates.find(({ host }) => host === announced[1])
        : candidates[0];
      return node === undefined ? proxy : { host: node.host, port: node.port };
    },
    receivesSwitchEvents: false,
  };
}

/** An open connection and the address of the master that it reaches. */
interface MasterConnection {
  redis: RedisConnection;
  master: Address;
}

/** The single connection of a drill writer. After a disconnect, it rediscovers the master and reconnects. */
export class DrillWriterConnection {
  private current: MasterConnection | null = null;
  /**
   * The current timeout, in ms. It doubles with each timeout before the fault is injected: on a busy host,
   * every timeout forced a new TLS handshake, which then caused the next timeout.
   */
  timeoutMs = DRILL_WRITE_TIMEOUT_MS;
  /**
   * Set when the fault is injected. The timeout must not grow after that, because time spent waiting on a
   * hung master counts toward the write gap.
   */
  isTimeoutFrozen = false;
  /** Description of the latest error since the last successful write, or null. */
  lastError: string | null = null;

  constructor(
    private readonly route: MasterDiscoveryStrategy,
    /** Returns the access settings (authentication and TLS) to try, most likely first. */
    private readonly listAccessSettings: () => readonly ConnectionCredentials[],
  ) {}

  /**
   * Returns the connection to the master, connecting if necessary. Returns null if no master is reachable.
   */
  async open(): Promise<MasterConnection | null> {
    this.current ??= await this.findMaster();
    return this.current;
  }

  /**
   * Handles a Sentinel's announcement of a new master: disconnects from the old master, as a Sentinel-aware
   * client does.
   */
  switchTo({ host, port }: Address): void {
    const master = this.current?.master;
    if (this.route.receivesSwitchEvents && (master?.host !== host || master.port !== port)) this.close();
  }

  close(): void {
    this.current?.redis.close();
    this.current = null;
  }

  recordError(error: unknown): void {
    this.lastError = describeError(error);
    if (!this.isTimeoutFrozen && error instanceof RedisError && error.kind === "timeout")
      this.timeoutMs = Math.min(2 * this.timeoutMs, stretchTimeout(MAX_WRITE_TIMEOUT_MS));
  }

  private async findMaster(): Promise<MasterConnection | null> {
    for (const address of this.route.listAddresses()) {
      for (const access of this.listAccessSettings()) {
        const result = await this.tryConnect(address, access);
        if (result === "wrong password") continue;
        if (result !== null) return result;
        break;
      }
    }
    return null;
  }

  private async tryConnect(
    address: Address,
    access: ConnectionCredentials,
  ): Promise<MasterConnection | "wrong password" | null> {
    let redis: RedisConnection | null = null;
    try {
      redis = await connect({ ...this.route.getConnectOptions(address, access), timeoutMs: this.timeoutMs });
      const master = await this.route.identifyMaster(redis, address);
      if (master !== null) return { redis, master };
    } catch (error) {
      // The server is down, hung or loading. The caller tries the next address.
      redis?.close();
      this.recordError(error);
      return error instanceof RedisError && error.kind === "auth" ? "wrong password" : null;
    }
    redis.close();
    return null;
  }
}
