import { MAX_TIMER_MS } from "../../../clock.ts";
import type { ConnectionCredentials } from "../../../redis/access.ts";
import type { Address } from "../../../cluster/snapshot.ts";
import { connect, type RedisArgument, type RedisConnection } from "../../../redis/client.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import { getConnectTarget, type RedisNode, type NodeId } from "../../../topology/model.ts";
import { QUERY_TIMEOUT_MS, withNode, type Context } from "../../context.ts";

/** The name in `CLIENT LIST` of a connection that is kept for this. */
export const DEMOTION_CLIENT_NAME = "vedette-standing-order";

type CommandList = [string, ...RedisArgument[]][];

/** The commands that Sentinel itself sends to a master that is one no longer (sentinelSendSlaveOf). */
export function buildDemotionCommands({ host, port }: Address, fenced = false): CommandList {
  return [
    ["MULTI"],
    // It would hold back what its new master sends, too.
    ...(fenced ? [["CLIENT", "UNPAUSE"] satisfies CommandList[number]] : []),
    ["REPLICAOF", host, port],
    ["CONFIG", "REWRITE"],
    ["CLIENT", "KILL", "TYPE", "normal"],
    ["CLIENT", "KILL", "TYPE", "pubsub"],
    ["EXEC"],
  ];
}

/** So that it takes no writes while somebody reads what it alone has. */
function buildFenceCommands(ms: number): CommandList {
  return [
    ["MULTI"],
    ["CLIENT", "PAUSE", ms, "WRITE"],
    ["CLIENT", "KILL", "TYPE", "normal"],
    ["CLIENT", "KILL", "TYPE", "pubsub"],
    ["EXEC"],
  ];
}

/** Throws the first refusal among the replies to `demotionCommands`. */
export function assertNoErrorReply(replies: readonly unknown[]): void {
  const errorReply = replies.find((reply) => reply instanceof RedisError);
  if (errorReply instanceof RedisError) throw errorReply;
}

/**
 * Leaves word for a master that cannot answer: whom the Sentinels have named in its place.
 *
 * The kernel keeps what is sent to a frozen process, and the process reads it with the first things that it reads at
 * all. Clients' writes that waited as well are killed with their connections, before any was answered. That takes a
 * connection that is open already: a new one is accepted one round of the server's event loop too late.
 */
export class PendingDemotion {
  private connection: RedisConnection | null = null;
  private fenced = false;

  constructor(
    private readonly ctx: Context,
    private readonly node: RedisNode,
  ) {}

  /** Opens the connection ahead. Never throws: a node that cannot be reached now is tried again at the next call. */
  async prepare(): Promise<void> {
    if (this.connection !== null) return;
    const { access } = this.ctx;
    try {
      const connection = await connect({ ...this.getConnectOptions(), ...access });
      if (this.connection !== null) return connection.close(); // an order was quicker, and has one of its own
      this.retainConnection(connection);
      await connection.call("CLIENT", "SETNAME", DEMOTION_CLIENT_NAME);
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
  async demote(master: Address): Promise<{ applied: Promise<void> }> {
    return this.send(buildDemotionCommands(master, this.fenced));
  }

  /**
   * Sends the order to take no writes for so long, ms; `order` ends that.
   *
   * @throws RedisError when the node cannot be reached
   */
  async fence(ms: number): Promise<{ applied: Promise<void> }> {
    this.fenced = true;
    return this.send(buildFenceCommands(ms));
  }

  private async send(commands: CommandList): Promise<{ applied: Promise<void> }> {
    // A node that cannot answer cannot confirm a password either: it goes ahead of the order.
    const login = this.connection === null ? buildAuthCommands(this.ctx.access) : [];
    const { tls, owners } = this.ctx.access;
    const options = { ...this.getConnectOptions(), tls, ...(owners && { owners }), alwaysCheckOwner: true };
    const connection = this.connection ?? this.retainConnection(await connect(options));
    const replies = connection.callPipelined([...login, ...commands], MAX_TIMER_MS);
    return { applied: replies.then((results) => assertNoErrorReply(results.slice(login.length))) };
  }

  /** Ends it; an order that has not arrived yet never will. */
  withdraw(): void {
    this.connection?.abort();
    this.connection = null;
  }

  /** Ends it. What was sent stays with the node. */
  close(): void {
    this.connection?.close();
    this.connection = null;
  }

  private getConnectOptions() {
    return { ...getConnectTarget(this.node), timeoutMs: QUERY_TIMEOUT_MS, background: true };
  }

  private retainConnection(connection: RedisConnection): RedisConnection {
    this.connection = connection;
    connection.onClose(() => {
      if (this.connection === connection) this.connection = null;
    });
    return connection;
  }
}

function buildAuthCommands({
  username,
  password,
}: ConnectionCredentials): (readonly ["AUTH", ...string[]])[] {
  if (password === null) return [];
  return [["AUTH", ...(username === null ? [] : [username]), password]];
}

/** Tells a node whom to copy, null for nobody: only where the Sentinels are about to say the same. */
export async function setReplicationSource(ctx: Context, id: NodeId, master: Address | null): Promise<void> {
  const commands =
    master === null
      ? [["REPLICAOF", "NO", "ONE"] as const, ["CONFIG", "REWRITE"] as const]
      : buildDemotionCommands(master, true);
  assertNoErrorReply(await withNode(ctx, id, (redis) => redis.callPipelined([...commands])));
}
