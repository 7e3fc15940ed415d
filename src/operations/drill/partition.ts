import { randomBytes } from "node:crypto";
import type { Question } from "../../cluster/ask.ts";
import type { Access } from "../../redis/access.ts";
import type { RedisConnection } from "../../redis/client.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { RedisNode } from "../../topology/model.ts";
import type { User } from "../../topology/users.ts";
import { ASK_DEADLINE_MS, withNode, type Context } from "../context.ts";
import { assertObeyed, PENDING_DEMOTION_NAME } from "../actions/promotion/pending-demotion.ts";
import { clientsIn } from "../examine/replies.ts";

/** ACL users of those that a partition keeps away. */
const LOCKED_OUT: readonly User[] = ["replication", "sentinel"];

/**
 * A partition that needs no privileges: the master's passwords are changed (in memory only, so that a restart undoes
 * it) and the connections of its replicas, the Sentinels and the steward are killed. They are locked out; clients that
 * are connected stay authenticated and go on.
 */
export class Partition {
  private readonly secret = randomBytes(24).toString("hex");
  /** The id of the last client that came before it began. */
  private lastBefore = 0;
  active = false;

  constructor(
    private readonly ctx: Context,
    private readonly node: RedisNode,
  ) {}

  /** How a client gets in, the most likely way first. */
  ways(): Access[] {
    return this.active ? [this.ctx.access, this.changed()] : [this.ctx.access];
  }

  async begin(): Promise<void> {
    this.active = true;
    await this.use(this.ctx.access, async (redis) => {
      this.lastBefore = Number(await redis.call("CLIENT", "ID"));
      await this.lock(redis);
      await disconnect(redis, peers(String(await redis.call("CLIENT", "LIST"))));
    });
  }

  async end(): Promise<void> {
    await this.use(this.changed(), (redis) => this.unlock(redis));
    this.active = false;
  }

  private async lock(redis: RedisConnection): Promise<void> {
    const { username } = this.ctx.access;
    if (username === null) await redis.call("CONFIG", "SET", "requirepass", this.secret);
    else {
      for (const user of LOCKED_OUT) await redis.call("ACL", "SETUSER", user, "off");
      await redis.call("ACL", "SETUSER", username, "resetpass", `>${this.secret}`);
    }
  }

  private async unlock(redis: RedisConnection): Promise<void> {
    const { username, password } = this.ctx.access;
    const opening: Question[] =
      username === null
        ? [["CONFIG", "SET", "requirepass", password ?? ""]]
        : [
            ["ACL", "SETUSER", username, "resetpass", `>${password}`],
            ...LOCKED_OUT.map((user): Question => ["ACL", "SETUSER", user, "on"]),
          ];
    const replies = await redis.callAll([...opening, ["CLIENT", "LIST"]]);
    assertObeyed(replies);
    try {
      await disconnect(redis, turnedAway(String(replies.at(-1)), this.lastBefore));
    } catch (error) {
      // The steward is let in by now, and demotes a master that was replaced: that ends every client, those and us.
      if (!(error instanceof RedisError && error.kind === "closed")) throw error;
    }
  }

  private changed(): Access {
    return { ...this.ctx.access, password: this.secret };
  }

  private async use(access: Access, work: (redis: RedisConnection) => Promise<void>): Promise<void> {
    await withNode({ ...this.ctx, access }, this.node, work, ASK_DEADLINE_MS);
  }
}

/**
 * The ids in a CLIENT LIST of those who came after `lastBefore` and may not have been let in: they have no name and no user of their own. Two
 * kinds do not begin anew by themselves:
 * - A Sentinel keeps a link on which any answer comes, NOAUTH too (sentinelCheckSubjectivelyDown), and takes the master for down for good.
 * - A replica that needs no password goes on half way through its handshake, by SYNC (syncWithMaster). It acknowledges nothing then, and
 *   Sentinels know it at port 0.
 */
function turnedAway(clients: string, lastBefore: number): string[] {
  return clientsIn(clients).flatMap(({ id = "", name, user }) =>
    Number(id) > lastBefore && name === "" && user === "default" ? [id] : [],
  );
}

async function disconnect(redis: RedisConnection, ids: readonly string[]): Promise<void> {
  await redis.callAll(ids.map((id) => ["CLIENT", "KILL", "ID", id, "SKIPME", "yes"] as const));
}

/** The ids of whoever carries decisions or data in a CLIENT LIST. Sentinel names its connections (sentinelSetClientName). */
export function peers(clients: string): string[] {
  return clientsIn(clients).flatMap(({ id, flags = "", name = "" }) => {
    const replica = flags.includes("S");
    const decides = /^sentinel-[0-9a-f]+-(cmd|pubsub)$/.test(name) || name === PENDING_DEMOTION_NAME;
    return id !== undefined && (replica || decides) ? [id] : [];
  });
}
