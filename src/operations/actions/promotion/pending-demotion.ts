import { WHENEVER_MS } from "../../../clock.ts";
import type { Access } from "../../../redis/access.ts";
import type { Address } from "../../../cluster/snapshot.ts";
import { connect, type RedisArgument, type RedisConnection } from "../../../redis/client.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import { dial, type RedisNode, type NodeId } from "../../../topology/model.ts";
import { ASK_DEADLINE_MS, withNode, type Context } from "../../context.ts";

/** The name in `CLIENT LIST` of a connection that is kept for this. */
export const PENDING_DEMOTION_NAME = "vedette-standing-order";

type Order = [string, ...RedisArgument[]][];

/** The commands that Sentinel itself sends to a master that is one no longer (sentinelSendSlaveOf). */
export function demotionCommands({ host, port }: Address, fenced = false): Order {
  return [
    ["MULTI"],
    // It would hold back what its new master sends, too.
    ...(fenced ? [["CLIENT", "UNPAUSE"] satisfies Order[number]] : []),
    ["REPLICAOF", host, port],
    ["CONFIG", "REWRITE"],
    ["CLIENT", "KILL", "TYPE", "normal"],
    ["CLIENT", "KILL", "TYPE", "pubsub"],
    ["EXEC"],
  ];
}

/** So that it takes no writes while somebody reads what it alone has. */
function fenceCommands(ms: number): Order {
  return [
    ["MULTI"],
    ["CLIENT", "PAUSE", ms, "WRITE"],
    ["CLIENT", "KILL", "TYPE", "normal"],
    ["CLIENT", "KILL", "TYPE", "pubsub"],
    ["EXEC"],
  ];
}

/** Throws the first refusal among the replies to `demotionCommands`. */
export function assertObeyed(replies: readonly unknown[]): void {
  const refused = replies.find((reply) => reply instanceof RedisError);
  if (refused instanceof RedisError) throw refused;
}

/**
 * Leaves word for a master that cannot answer: whom the Sentinels have named in its place.
 *
 * The kernel keeps what is sent to a frozen process, and the process reads it with the first things that it reads at
 * all. Clients' writes that waited as well are killed with their connections, before any was answered. That takes a
 * connection that is open already: a new one is accepted one round of the server's event loop too late.
 */
export class PendingDemotion {
  private line: RedisConnection | null = null;
  private fenced = false;

  constructor(
    private readonly ctx: Context,
    private readonly node: RedisNode,
  ) {}

  /** Opens the connection ahead. Never throws: a node that cannot be reached now is tried again at the next call. */
  async prepare(): Promise<void> {
    if (this.line !== null) return;
    const { access } = this.ctx;
    try {
      const line = await connect({ ...this.way(), ...access });
      if (this.line !== null) return line.close(); // an order was quicker, and has one of its own
      this.keep(line);
      await line.call("CLIENT", "SETNAME", PENDING_DEMOTION_NAME);
    } catch {
      // A look tells of it.
    }
  }

  /**
   * Sends the order to follow `master`. `obeyed` resolves when the node does so, however late that is, and rejects with a
   * RedisError when it refuses (BUSY) or the connection ends. Of several orders the last one wins.
   *
   * @throws RedisError when the node cannot be reached
   */
  async order(master: Address): Promise<{ obeyed: Promise<void> }> {
    return this.send(demotionCommands(master, this.fenced));
  }

  /**
   * Sends the order to take no writes for so long, ms; `order` ends that.
   *
   * @throws RedisError when the node cannot be reached
   */
  async fence(ms: number): Promise<{ obeyed: Promise<void> }> {
    this.fenced = true;
    return this.send(fenceCommands(ms));
  }

  private async send(order: Order): Promise<{ obeyed: Promise<void> }> {
    // A node that cannot answer cannot confirm a password either: it goes ahead of the order.
    const login = this.line === null ? loginOf(this.ctx.access) : [];
    const { tls, owners } = this.ctx.access;
    const way = { ...this.way(), tls, ...(owners && { owners }), guarded: true };
    const line = this.line ?? this.keep(await connect(way));
    const replies = line.callAll([...login, ...order], WHENEVER_MS);
    return { obeyed: replies.then((each) => assertObeyed(each.slice(login.length))) };
  }

  /** Ends it; an order that has not arrived yet never will. */
  withdraw(): void {
    this.line?.abandon();
    this.line = null;
  }

  /** Ends it. What was sent stays with the node. */
  close(): void {
    this.line?.close();
    this.line = null;
  }

  private way() {
    return { ...dial(this.node), deadlineMs: ASK_DEADLINE_MS, background: true };
  }

  private keep(line: RedisConnection): RedisConnection {
    this.line = line;
    line.onClose(() => {
      if (this.line === line) this.line = null;
    });
    return line;
  }
}

function loginOf({ username, password }: Access): (readonly ["AUTH", ...string[]])[] {
  if (password === null) return [];
  return [["AUTH", ...(username === null ? [] : [username]), password]];
}

/** Tells a node whom to copy, null for nobody: only where the Sentinels are about to say the same. */
export async function follow(ctx: Context, id: NodeId, master: Address | null): Promise<void> {
  const order =
    master === null
      ? [["REPLICAOF", "NO", "ONE"] as const, ["CONFIG", "REWRITE"] as const]
      : demotionCommands(master, true);
  assertObeyed(await withNode(ctx, id, (redis) => redis.callAll([...order])));
}
