import { randomBytes } from "node:crypto";
import type { Access } from "../../redis/access.ts";
import type { RedisConnection } from "../../redis/client.ts";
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
      await this.lock(redis);
      const ids = peers(String(await redis.call("CLIENT", "LIST")));
      await redis.callAll(ids.map((id) => ["CLIENT", "KILL", "ID", id] as const));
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
    if (username === null) await setPassword(redis, password ?? "");
    else {
      await redis.call("ACL", "SETUSER", username, "resetpass", `>${password}`);
      for (const user of LOCKED_OUT) await redis.call("ACL", "SETUSER", user, "on");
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
 * Replicas knock all the time, and without a password one is let in half way through its handshake. It would go on by SYNC (syncWithMaster), after
 * which it acknowledges nothing, for good, and Sentinels know it at port 0. So these begin anew.
 */
async function setPassword(redis: RedisConnection, password: string): Promise<void> {
  const replies = await redis.callAll([
    ["CONFIG", "SET", "requirepass", password],
    ["CLIENT", "LIST"],
  ]);
  assertObeyed(replies);
  const halfWay = [...String(replies[1]).matchAll(/^id=(\d+) .* cmd=(?:replconf|psync|sync) /gm)];
  await redis.callAll(halfWay.map(([, id = ""]) => ["CLIENT", "KILL", "ID", id] as const));
}

/** The ids of whoever carries decisions or data in a CLIENT LIST. Sentinel names its connections (sentinelSetClientName). */
export function peers(clients: string): string[] {
  return clientsIn(clients).flatMap(({ id, flags = "", name = "" }) => {
    const replica = flags.includes("S");
    const decides = /^sentinel-[0-9a-f]+-(cmd|pubsub)$/.test(name) || name === PENDING_DEMOTION_NAME;
    return id !== undefined && (replica || decides) ? [id] : [];
  });
}
