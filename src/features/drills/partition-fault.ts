import { randomBytes } from "node:crypto";
import type { BatchCommand } from "../../cluster/batch-query.ts";
import type { ConnectionCredentials } from "../../redis/access.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { RedisNode } from "../../config/topology.ts";
import type { AclUser } from "../../config/acl-users.ts";
import { QUERY_TIMEOUT_MS, withNodeConnection, type Context } from "../../engine/context.ts";
import { assertNoErrorReply, DEMOTION_CLIENT_NAME } from "../../engine/actions/promotion/pending-demotion.ts";
import { parseClientList } from "../../engine/parse-diagnostics.ts";

/** The ACL users that a partition disables. */
const BLOCKED_USERS: readonly AclUser[] = ["replication", "sentinel"];

/**
 * Simulates a network partition of the master without requiring privileges.
 *
 * Changes the master's passwords in memory only, so that a restart restores them, and closes the connections
 * of the replicas, the Sentinels and the supervisor. Clients that are already connected stay authenticated
 * and keep working.
 */
export class PartitionFault {
  private readonly secret = randomBytes(24).toString("hex");
  /** The ID of the last client that connected before the partition. */
  private lastClientId = 0;
  active = false;

  constructor(
    private readonly ctx: Context,
    private readonly node: RedisNode,
  ) {}

  /** Returns the access settings that a client should try, most likely first. */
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
      // The supervisor can now authenticate and may demote the replaced master, which closes all client
      // connections, including this one.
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
    await withNodeConnection({ ...this.ctx, access }, this.node, work, QUERY_TIMEOUT_MS);
  }
}

/**
 * Returns the IDs in a `CLIENT LIST` reply of clients that connected during the partition and may have failed
 * to authenticate: they have no name and use the default user.
 *
 * Two kinds of client do not reconnect on their own:
 * - A Sentinel keeps a link that gets any reply, even NOAUTH (sentinelCheckSubjectivelyDown), and considers
 *   the master down forever.
 * - A replica without a password continues its handshake with `SYNC` (syncWithMaster). It then sends no
 *   acknowledgments, and Sentinels see it on port 0.
 */
function findUnauthenticatedClientIds(clients: string, lastClientId: number): string[] {
  return parseClientList(clients).flatMap(({ id = "", name, user }) =>
    Number(id) > lastClientId && name === "" && user === "default" ? [id] : [],
  );
}

async function disconnect(redis: RedisConnection, ids: readonly string[]): Promise<void> {
  await redis.callPipelined(ids.map((id) => ["CLIENT", "KILL", "ID", id, "SKIPME", "yes"] as const));
}

/**
 * Returns the IDs of the replica, Sentinel and pending-demotion connections in a `CLIENT LIST` reply.
 * Sentinel names its connections (sentinelSetClientName).
 */
export function findClusterPeerClientIds(clients: string): string[] {
  return parseClientList(clients).flatMap(({ id, flags = "", name = "" }) => {
    const isReplica = flags.includes("S");
    const isControlLink = /^sentinel-[0-9a-f]+-(cmd|pubsub)$/.test(name) || name === DEMOTION_CLIENT_NAME;
    return id !== undefined && (isReplica || isControlLink) ? [id] : [];
  });
}
