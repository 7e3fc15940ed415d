import { randomBytes } from "node:crypto";
import type { BatchCommand } from "../../cluster/ask.ts";
import type { ConnectionCredentials } from "../../redis/access.ts";
import type { RedisConnection } from "../../redis/client.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { RedisNode } from "../../topology/model.ts";
import type { AclUser } from "../../topology/users.ts";
import { QUERY_TIMEOUT_MS, withNode, type Context } from "../context.ts";
import { assertNoErrorReply, DEMOTION_CLIENT_NAME } from "../actions/promotion/pending-demotion.ts";
import { parseClientList } from "../examine/replies.ts";

/** ACL users of those that a partition keeps away. */
const BLOCKED_USERS: readonly AclUser[] = ["replication", "sentinel"];

/**
 * A partition that needs no privileges: the master's passwords are changed (in memory only, so that a restart undoes
 * it) and the connections of its replicas, the Sentinels and the steward are killed. They are locked out; clients that
 * are connected stay authenticated and go on.
 */
export class PartitionFault {
  private readonly secret = randomBytes(24).toString("hex");
  /** The id of the last client that came before it began. */
  private lastClientId = 0;
  active = false;

  constructor(
    private readonly ctx: Context,
    private readonly node: RedisNode,
  ) {}

  /** How a client gets in, the most likely way first. */
  listAccessOptions(): ConnectionCredentials[] {
    return this.active ? [this.ctx.access, this.getPartitionAccess()] : [this.ctx.access];
  }

  async inject(): Promise<void> {
    this.active = true;
    await this.withConnection(this.ctx.access, async (redis) => {
      this.lastClientId = Number(await redis.call("CLIENT", "ID"));
      await this.lock(redis);
      await disconnect(redis, findClusterPeerClientIds(String(await redis.call("CLIENT", "LIST"))));
    });
  }

  async revert(): Promise<void> {
    await this.withConnection(this.getPartitionAccess(), (redis) => this.unlock(redis));
    this.active = false;
  }

  private async lock(redis: RedisConnection): Promise<void> {
    const { username } = this.ctx.access;
    if (username === null) await redis.call("CONFIG", "SET", "requirepass", this.secret);
    else {
      for (const user of BLOCKED_USERS) await redis.call("ACL", "SETUSER", user, "off");
      await redis.call("ACL", "SETUSER", username, "resetpass", `>${this.secret}`);
    }
  }

  private async unlock(redis: RedisConnection): Promise<void> {
    const { username, password } = this.ctx.access;
    const unlockCommands: BatchCommand[] =
      username === null
        ? [["CONFIG", "SET", "requirepass", password ?? ""]]
        : [
            ["ACL", "SETUSER", username, "resetpass", `>${password}`],
            ...BLOCKED_USERS.map((user): BatchCommand => ["ACL", "SETUSER", user, "on"]),
          ];
    const replies = await redis.callPipelined([...unlockCommands, ["CLIENT", "LIST"]]);
    assertNoErrorReply(replies);
    try {
      await disconnect(redis, findUnauthenticatedClientIds(String(replies.at(-1)), this.lastClientId));
    } catch (error) {
      // The steward is let in by now, and demotes a master that was replaced: that ends every client, those and us.
      if (!(error instanceof RedisError && error.kind === "closed")) throw error;
    }
  }

  private getPartitionAccess(): ConnectionCredentials {
    return { ...this.ctx.access, password: this.secret };
  }

  private async withConnection(
    access: ConnectionCredentials,
    work: (redis: RedisConnection) => Promise<void>,
  ): Promise<void> {
    await withNode({ ...this.ctx, access }, this.node, work, QUERY_TIMEOUT_MS);
  }
}

/**
 * The ids in a CLIENT LIST of those who came after `lastBefore` and may not have been let in: they have no name and no user of their own. Two
 * kinds do not begin anew by themselves:
 * - A Sentinel keeps a link on which any answer comes, NOAUTH too (sentinelCheckSubjectivelyDown), and takes the master for down for good.
 * - A replica that needs no password goes on half way through its handshake, by SYNC (syncWithMaster). It acknowledges nothing then, and
 *   Sentinels know it at port 0.
 */
function findUnauthenticatedClientIds(clients: string, lastClientId: number): string[] {
  return parseClientList(clients).flatMap(({ id = "", name, user }) =>
    Number(id) > lastClientId && name === "" && user === "default" ? [id] : [],
  );
}

async function disconnect(redis: RedisConnection, ids: readonly string[]): Promise<void> {
  await redis.callPipelined(ids.map((id) => ["CLIENT", "KILL", "ID", id, "SKIPME", "yes"] as const));
}

/** The ids of whoever carries decisions or data in a CLIENT LIST. Sentinel names its connections (sentinelSetClientName). */
export function findClusterPeerClientIds(clients: string): string[] {
  return parseClientList(clients).flatMap(({ id, flags = "", name = "" }) => {
    const isReplica = flags.includes("S");
    const isControlLink = /^sentinel-[0-9a-f]+-(cmd|pubsub)$/.test(name) || name === DEMOTION_CLIENT_NAME;
    return id !== undefined && (isReplica || isControlLink) ? [id] : [];
  });
}
