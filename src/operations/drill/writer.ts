import type { Address } from "../../cluster/snapshot.ts";
import { describeError, VedetteError } from "../../errors.ts";
import { connect, type RedisConnection, type ConnectOptions } from "../../redis/client.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { Context } from "../context.ts";
import { getCredentialsForAddress, type ConnectionCredentials } from "../../redis/access.ts";
import { resolveConnectTarget, type Topology } from "../../topology/model.ts";

/** One write that a master acknowledged. */
export interface AcknowledgedWrite {
  number: number;
  /** Monotonic ms. */
  at: number;
  master: Address;
}

/** An acknowledged write and the key that it is in. `sentAt` is monotonic ms. */
export type RecordedWrite = AcknowledgedWrite & { key: string; sentAt: number };

/** A write that was not acknowledged: what its client was told. */
export interface FailedWrite {
  /** Monotonic ms. */
  at: number;
  /** `READONLY`, `NOREPLICAS`, `timeout`, `refused`, `no master`, `unconfirmed`, … */
  reason: string;
}

/** Acknowledged writes that a node does not hold, and how many it holds more than once. */
export interface WriteVerification {
  missing: RecordedWrite[];
  duplicates: number;
}

const WRITE_INTERVAL_MS = 10;
/** The keys go by themselves if nobody is left to delete them: s. */
const KEY_TTL_S = 900;
/** Its expiry is set again every so many writes, should the first ones have been lost. */
const WRITES_PER_TTL_REFRESH = 50;
/** Numbers per round trip when they are looked for. */
const VERIFY_BATCH_SIZE = 500;

/**
 * A client that counts numbers up in a hash, one after the other, trying each until it is acknowledged, as clients do. It
 * remembers outside Redis which ones were: what was acknowledged and is not there is lost, and what is there more than once
 * was applied although its client was told otherwise.
 */
export class DrillWriter {
  readonly acknowledged: RecordedWrite[] = [];
  readonly failed: FailedWrite[] = [];
  private nextNumber = 1;

  constructor(
    private readonly ctx: Context,
    readonly key: string,
    readonly connection: WriterConnection,
    /** So many replicas must have confirmed a write (WAIT) before it counts as acknowledged; 0 for none. */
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

  /** Compares a node with what was acknowledged. */
  async verifyOn(redis: RedisConnection): Promise<WriteVerification> {
    const result: WriteVerification = { missing: [], duplicates: 0 };
    const writes = [...this.acknowledged];
    for (let start = 0; start < writes.length; start += VERIFY_BATCH_SIZE) {
      const batch = writes.slice(start, start + VERIFY_BATCH_SIZE);
      const values = await redis.call("HMGET", this.key, ...batch.map(({ number }) => String(number)));
      if (!Array.isArray(values)) throw new VedetteError("reading writes back: HMGET gave no list");
      batch.forEach((write, index) => {
        const times = Number(values[index] ?? 0);
        if (times === 0) result.missing.push(write);
        else if (times > 1) result.duplicates += 1;
      });
    }
    return result;
  }

  /** Tries once, and never throws: what was not acknowledged is part of what is seen. */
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
      // After any error (closed, silent, READONLY, NOREPLICAS): ask anew who is master.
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

/** A write, or a step of connecting, without an answer for so long is given up and counts as not acknowledged: ms. */
export const DRILL_WRITE_TIMEOUT_MS = 250;
const MAX_WRITE_TIMEOUT_MS = 2_000;

/** How a client comes to the master. */
export interface MasterRoute {
  /** Where to look for it, the most likely address first. */
  listAddresses(): Address[];
  getConnectOptions(address: Address, access: ConnectionCredentials): Omit<ConnectOptions, "timeoutMs">;
  /** Null for who is no master. */
  identifyMaster(redis: RedisConnection, address: Address): Promise<Address | null>;
  /** Whether it hears of another master that a Sentinel announces. */
  receivesSwitchEvents: boolean;
}

/** To a node that says itself that it is master. */
export function createSentinelRoute(topology: Topology, listAddresses: () => Address[]): MasterRoute {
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

/** To one address, taking whoever is behind it for the master: to end a connection is the proxy's business. */
export function createProxyRoute({ redis: { nodes } }: Topology, proxy: Address): MasterRoute {
  return {
    listAddresses: () => [proxy],
    getConnectOptions: (address, access) => ({ ...address, ...access }),
    identifyMaster: async (redis) => {
      // Nodes have ports of their own, on this machine as in their network.
      const port = Number(/^tcp_port:(\d+)/m.exec(String(await redis.call("INFO", "server")))?.[1]);
      const node = nodes.find((each) => each.port === port);
      return node === undefined ? proxy : { host: node.host, port: node.port };
    },
    receivesSwitchEvents: false,
  };
}

/** A connection, and the master that it leads to. */
interface MasterConnection {
  redis: RedisConnection;
  master: Address;
}

/** A writing client's one connection, found anew when it has ended. */
export class WriterConnection {
  private current: MasterConnection | null = null;
  /** ms. It doubles with each timeout before the fault: on a busy machine each cost a TLS handshake, which made the next one sure. */
  timeoutMs = DRILL_WRITE_TIMEOUT_MS;
  /** From the fault on, for waiting at a master that hangs counts as write gap. */
  isTimeoutFrozen = false;
  /** The failure since the last write was answered, in words. */
  lastError: string | null = null;

  constructor(
    private readonly route: MasterRoute,
    /** Ways in to try, the most likely first. */
    private readonly listAccessSettings: () => readonly ConnectionCredentials[],
  ) {}

  /** Null when there is no master to be had. */
  async open(): Promise<MasterConnection | null> {
    this.current ??= await this.findMaster();
    return this.current;
  }

  /** A Sentinel has announced another master: leave the present one, as a Sentinel-aware client does. */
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
      this.timeoutMs = Math.min(2 * this.timeoutMs, MAX_WRITE_TIMEOUT_MS);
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
      // Dead, hung or loading: the next address.
      redis?.close();
      this.recordError(error);
      return error instanceof RedisError && error.kind === "auth" ? "wrong password" : null;
    }
    redis.close();
    return null;
  }
}
