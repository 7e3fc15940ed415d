import type { Address } from "../../cluster/snapshot.ts";
import { explain, VedetteError } from "../../errors.ts";
import { connect, type RedisConnection, type ConnectOptions } from "../../redis/client.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { Context } from "../context.ts";
import { accessAt, type Access } from "../../redis/access.ts";
import { dialAt, type Topology } from "../../topology/model.ts";

/** One write that a master acknowledged. */
export interface Acknowledged {
  number: number;
  /** Monotonic ms. */
  at: number;
  by: Address;
}

/** An acknowledged write and the key that it is in. `sentAt` is monotonic ms. */
export type Written = Acknowledged & { key: string; sentAt: number };

/** A write that was not acknowledged: what its client was told. */
export interface Failed {
  /** Monotonic ms. */
  at: number;
  /** `READONLY`, `NOREPLICAS`, `timeout`, `refused`, `no master`, `unconfirmed`, … */
  reason: string;
}

/** Acknowledged writes that a node does not hold, and how many it holds more than once. */
export interface Count {
  missing: Written[];
  twice: number;
}

const PERIOD_MS = 10;
/** The keys go by themselves if nobody is left to delete them: s. */
const EXPIRY_S = 900;
/** Its expiry is set again every so many writes, should the first ones have been lost. */
const EXPIRE_EVERY = 50;
/** Numbers per round trip when they are looked for. */
const BATCH = 500;

/**
 * A client that counts numbers up in a hash, one after the other, trying each until it is acknowledged, as clients do. It
 * remembers outside Redis which ones were: what was acknowledged and is not there is lost, and what is there more than once
 * was applied although its client was told otherwise.
 */
export class DrillWriter {
  readonly acknowledged: Written[] = [];
  readonly failed: Failed[] = [];
  private next = 1;

  constructor(
    private readonly ctx: Context,
    readonly key: string,
    readonly link: WriterLink,
    /** So many replicas must have confirmed a write (WAIT) before it counts as acknowledged; 0 for none. */
    private readonly confirmBy: number,
  ) {}

  /** Writes until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.ctx;
    while (!signal.aborted) {
      const begun = clock.monotonic();
      await this.write();
      await clock.sleep(Math.max(1, PERIOD_MS - (clock.monotonic() - begun)), signal);
    }
    this.link.close();
  }

  /** Compares a node with what was acknowledged. */
  async countOn(redis: RedisConnection): Promise<Count> {
    const count: Count = { missing: [], twice: 0 };
    const writes = [...this.acknowledged];
    for (let from = 0; from < writes.length; from += BATCH) {
      const part = writes.slice(from, from + BATCH);
      const values = await redis.call("HMGET", this.key, ...part.map(({ number }) => String(number)));
      if (!Array.isArray(values)) throw new VedetteError("reading writes back: HMGET gave no list");
      part.forEach((write, at) => {
        const times = Number(values[at] ?? 0);
        if (times === 0) count.missing.push(write);
        else if (times > 1) count.twice += 1;
      });
    }
    return count;
  }

  /** Tries once, and never throws: what was not acknowledged is part of what is seen. */
  private async write(): Promise<void> {
    const number = this.next;
    try {
      const reached = await this.link.open();
      if (reached === null) return this.fail("no master");
      const { redis, master: by } = reached;
      const sentAt = this.ctx.clock.monotonic();
      await this.send(redis, number);
      this.link.trouble = null;
      if (this.confirmBy > 0 && !(await this.confirmed(redis))) return this.fail("unconfirmed");
      this.acknowledged.push({ number, at: this.ctx.clock.monotonic(), by, key: this.key, sentAt });
      this.next += 1;
    } catch (error) {
      // After any error (closed, silent, READONLY, NOREPLICAS): ask anew who is master.
      this.link.close();
      this.link.noteError(error);
      this.fail(reasonOf(error));
    }
  }

  private async send(redis: RedisConnection, number: number): Promise<void> {
    const write = ["HINCRBY", this.key, String(number), "1"] as const;
    const expire = ["EXPIRE", this.key, EXPIRY_S] as const;
    const commands = number % EXPIRE_EVERY === 1 ? [write, expire] : [write];
    const [reply] = await redis.callAll(commands, this.link.patienceMs);
    if (reply instanceof Error) throw reply;
  }

  private async confirmed(redis: RedisConnection): Promise<boolean> {
    const patience = this.link.patienceMs;
    return Number(await redis.callWithin(2 * patience, "WAIT", this.confirmBy, patience)) >= this.confirmBy;
  }

  private fail(reason: string): void {
    this.failed.push({ at: this.ctx.clock.monotonic(), reason });
  }
}

function reasonOf(error: unknown): string {
  if (error instanceof RedisError) return error.reply ?? error.kind;
  return explain(error);
}

/** A write, or a step of connecting, without an answer for so long is given up and counts as not acknowledged: ms. */
export const PATIENCE_MS = 250;
const MOST_PATIENCE_MS = 2_000;

/** How a client comes to the master. */
export interface Route {
  /** Where to look for it, the most likely address first. */
  where(): Address[];
  dial(address: Address, access: Access): Omit<ConnectOptions, "deadlineMs">;
  /** Null for who is no master. */
  masterBehind(redis: RedisConnection, address: Address): Promise<Address | null>;
  /** Whether it hears of another master that a Sentinel announces. */
  hears: boolean;
}

/** To a node that says itself that it is master. */
export function bySentinels(topology: Topology, where: () => Address[]): Route {
  return {
    where,
    dial: (address, access) => ({ ...dialAt(topology, address), ...accessAt(topology, address, access) }),
    masterBehind: async (redis, address) => {
      const role = await redis.call("ROLE");
      return Array.isArray(role) && role[0] === "master" ? address : null;
    },
    hears: true,
  };
}

/** To one address, taking whoever is behind it for the master: to end a connection is the proxy's business. */
export function byProxy({ redis: { nodes } }: Topology, proxy: Address): Route {
  return {
    where: () => [proxy],
    dial: (address, access) => ({ ...address, ...access }),
    masterBehind: async (redis) => {
      // Nodes have ports of their own, on this machine as in their network.
      const port = Number(/^tcp_port:(\d+)/m.exec(String(await redis.call("INFO", "server")))?.[1]);
      const node = nodes.find((each) => each.port === port);
      return node === undefined ? proxy : { host: node.host, port: node.port };
    },
    hears: false,
  };
}

/** A connection, and the master that it leads to. */
interface Reached {
  redis: RedisConnection;
  master: Address;
}

/** A writing client's one connection, found anew when it has ended. */
export class WriterLink {
  private reached: Reached | null = null;
  /** ms. It doubles with each timeout before the fault: on a busy machine each cost a TLS handshake, which made the next one sure. */
  patienceMs = PATIENCE_MS;
  /** From the fault on, for waiting at a master that hangs counts as write gap. */
  isPatienceFixed = false;
  /** The failure since the last write was answered, in words. */
  trouble: string | null = null;

  constructor(
    private readonly route: Route,
    /** Ways in to try, the most likely first. */
    private readonly ways: () => readonly Access[],
  ) {}

  /** Null when there is no master to be had. */
  async open(): Promise<Reached | null> {
    this.reached ??= await this.find();
    return this.reached;
  }

  /** A Sentinel has announced another master: leave the present one, as a Sentinel-aware client does. */
  switchTo({ host, port }: Address): void {
    const master = this.reached?.master;
    if (this.route.hears && (master?.host !== host || master.port !== port)) this.close();
  }

  close(): void {
    this.reached?.redis.close();
    this.reached = null;
  }

  noteError(error: unknown): void {
    this.trouble = explain(error);
    if (!this.isPatienceFixed && error instanceof RedisError && error.kind === "timeout")
      this.patienceMs = Math.min(2 * this.patienceMs, MOST_PATIENCE_MS);
  }

  private async find(): Promise<Reached | null> {
    for (const address of this.route.where()) {
      for (const access of this.ways()) {
        const found = await this.tryMaster(address, access);
        if (found === "wrong password") continue;
        if (found !== null) return found;
        break;
      }
    }
    return null;
  }

  private async tryMaster(address: Address, access: Access): Promise<Reached | "wrong password" | null> {
    let redis: RedisConnection | null = null;
    try {
      redis = await connect({ ...this.route.dial(address, access), deadlineMs: this.patienceMs });
      const master = await this.route.masterBehind(redis, address);
      if (master !== null) return { redis, master };
    } catch (error) {
      // Dead, hung or loading: the next address.
      redis?.close();
      this.noteError(error);
      return error instanceof RedisError && error.kind === "auth" ? "wrong password" : null;
    }
    redis.close();
    return null;
  }
}
