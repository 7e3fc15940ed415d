import { until } from "../../clock.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { explain, VedetteError } from "../../errors.ts";
import type { RedisConnection } from "../../redis/client.ts";
import { RedisError } from "../../redis/redis-error.ts";
import { GUEST_LOGIN, type Guest } from "../../runtimes/notes.ts";
import type { Context } from "../context.ts";
import { connectTo, type Login } from "./server.ts";
import { admissionTo, admitting, dismissing, obeyed, usersOf } from "./users-there.ts";
import { nameOf } from "./why-not.ts";

/** A Sentinel that watches the server already, as it tells others of itself. */
export interface OldSentinel extends Address {
  /** Its name for the master. */
  master: string;
  /** The config epoch that it knows. */
  epoch: number;
}

const HELLO = "__sentinel__:hello";
/** Each says hello every two seconds (SENTINEL_PUBLISH_PERIOD): ms. */
const HELLO_DEADLINE_MS = 6_000;
/** After a reset a Sentinel finds the others by their next hello: ms. */
const AGAIN_DEADLINE_MS = 20_000;

/** Hears who watches this server, as Sentinels hear of one another. The connection can do nothing else afterwards. */
export async function hearSentinels({ clock }: Context, redis: RedisConnection): Promise<OldSentinel[]> {
  const [, listening] = (await redis.call("PUBSUB", "NUMSUB", HELLO)) as [string, number];
  const heard = new Map<string, OldSentinel>();
  if (listening === 0) return [];
  await redis.subscribe(HELLO, (message) => {
    // ip, port, run id, its epoch, the master's name, ip, port and config epoch (sentinelSendHello).
    const [host = "", port, id = "", , master = "", , , epoch] = message.split(",");
    heard.set(id, { host, port: Number(port), master, epoch: Number(epoch) });
  });
  await until(async () => heard.size >= listening, {
    deadlineMs: HELLO_DEADLINE_MS,
    everyMs: 50,
    clock,
  });
  return [...heard.values()];
}

/** The admission that each of these Sentinels has to be given, to let ours in. */
export async function admissionsTo(
  ctx: Context,
  sentinels: readonly Address[],
  login: Login,
): Promise<Guest["sentinels"]> {
  const users = usersOf(ctx, "sentinel");
  const noted: Guest["sentinels"] = [];
  for (const { host, port } of sentinels)
    await at({ host, port }, login, async (redis) => {
      const admission = await admissionTo(redis, nameOf({ host, port }), users).catch((error: unknown) => {
        if (/unknown command/i.test(explain(error))) return { users: [], shared: [] }; // before 6.2 they knew no users
        throw error;
      });
      noted.push({ host, port, ...admission });
    });
  return noted;
}

/**
 * Has them log in to our nodes as ours do, and ours to them: they find one another by themselves then, and decide together, and whoever asks
 * an old one is led to the new master. Those who could not ask one another would count one another all the same, and have no majority.
 */
export async function admitSentinels(
  ctx: Context,
  sentinels: Guest["sentinels"],
  login: Login,
): Promise<void> {
  const { topology, secrets } = ctx;
  if (secrets.passwords === null) return;
  const user = topology.security.auth === "acl" ? "sentinel" : "";
  for (const each of sentinels)
    await at(each, login, async (redis) => {
      await obeyed(redis, admitting(usersOf(ctx, "sentinel"), each));
      await redis.call("SENTINEL", "SET", topology.name, "auth-user", user);
      await redis.call("SENTINEL", "SET", topology.name, "auth-pass", secrets.passwords?.sentinel ?? "");
    });
}

/** Takes back what `admitSentinels` has told them, while their master still knows it: two that it does not let in would replace it. */
export async function returnSentinels(ctx: Context, { sentinels }: Guest, login: Login): Promise<void> {
  if (ctx.secrets.passwords === null) return;
  const { name } = ctx.topology;
  const before = await ctx.runtime.store.read(GUEST_LOGIN);
  for (const each of sentinels)
    await at(each, login, async (redis) => {
      await obeyed(redis, [
        ["SENTINEL", "SET", name, "auth-user", before?.username ?? ""],
        ["SENTINEL", "SET", name, "auth-pass", before?.password ?? ""],
        ...dismissing(usersOf(ctx, "sentinel"), each),
      ]);
    }).catch((error: unknown) => {
      if (isClosed(error)) throw error; // it lives, and would take its master for dead
      ctx.report(explain(error));
    });
}

/** Has them forget ours, one after the other, so that a majority always knows enough to fail over. */
export async function partSentinels(ctx: Context, { sentinels }: Guest, login: Login): Promise<void> {
  const { name } = ctx.topology;
  for (const each of sentinels) {
    await at(each, login, async (redis) => {
      await redis.call("SENTINEL", "RESET", name);
      const knowsOthers = async () => {
        const others = await redis.call("SENTINEL", "SENTINELS", name);
        return Array.isArray(others) && others.length >= sentinels.length - 1;
      };
      await until(knowsOthers, { deadlineMs: AGAIN_DEADLINE_MS, everyMs: 200, clock: ctx.clock });
    }).catch((error: unknown) =>
      ctx.report(`${nameOf(each)} may still count our Sentinels: ${explain(error)}`),
    );
  }
}

/** Has them watch the master no more: from then on the cluster's own are alone. */
export async function dismissSentinels(
  ctx: Context,
  { sentinels }: Pick<Guest, "sentinels">,
  login: Login,
): Promise<void> {
  const { topology, report } = ctx;
  const { name } = topology;
  for (const each of sentinels)
    await at(each, login, async (redis) => {
      await obeyed(redis, dismissing(usersOf(ctx, "sentinel"), each));
      await redis.call("SENTINEL", "REMOVE", name).catch((error: unknown) => {
        if (!explain(error).includes("No such master")) throw error; // the same command has told it before
      });
    }).catch((error: unknown) =>
      report(
        `${nameOf(each)} may still watch the master, and decide beside our Sentinels (SENTINEL REMOVE ${name} there ends it): ${explain(error)}`,
      ),
    );
}

function isClosed(error: unknown): boolean {
  return error instanceof Error && error.cause instanceof RedisError && error.cause.kind === "auth";
}

async function at(
  sentinel: Address,
  login: Login,
  use: (redis: RedisConnection) => Promise<unknown>,
): Promise<void> {
  try {
    const redis = await connectTo(sentinel, login);
    await use(redis).finally(() => redis.close());
  } catch (cause) {
    throw new VedetteError(`telling the Sentinel ${nameOf(sentinel)}: ${explain(cause)}`, {
      cause,
      next: "it needs the password in REDISCLI_AUTH, too",
    });
  }
}
