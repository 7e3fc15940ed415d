import { until } from "../../clock.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { explain, untouched, VedetteError } from "../../errors.ts";
import type { RedisConnection } from "../../redis/client.ts";
import { userBehind } from "../../redis/peer.ts";
import { RedisError } from "../../redis/redis-error.ts";
import { parseAddress, parseReplicas } from "../../redis/sentinel-replies.ts";
import { GUEST_LOGIN, type Guest } from "../../runtimes/notes.ts";
import type { Context } from "../context.ts";
import { parseHello, type Hello } from "./peers.ts";
import { connectTo, isAddressOf, type Login } from "./server.ts";
import { admissionTo, admitting, dismissing, obeyed, usersOf } from "./users-there.ts";
import { nameOf } from "./why-not.ts";

const HELLO = "__sentinel__:hello";
/** Each says hello every two seconds (SENTINEL_PUBLISH_PERIOD): ms. */
const HELLO_DEADLINE_MS = 6_000;
/** After a reset a Sentinel finds the others by their next hello: ms. */
const AGAIN_DEADLINE_MS = 20_000;

/** Hears who watches this server, as Sentinels hear of one another. The connection can do nothing else afterwards. */
export async function hearSentinels(
  { clock }: Context,
  redis: RedisConnection,
  named: readonly Address[],
): Promise<Hello[]> {
  const [, listening] = (await redis.call("PUBSUB", "NUMSUB", HELLO)) as [string, number];
  const heard = new Map<string, Hello>();
  if (listening === 0) return [];
  await redis.subscribe(HELLO, (message) => {
    const hello = parseHello(message);
    if (hello !== null) heard.set(nameOf(hello), hello);
  });
  const isComplete = async () => heard.size >= listening && named.every((each) => heard.has(nameOf(each)));
  await until(isComplete, { deadlineMs: HELLO_DEADLINE_MS, everyMs: 50, clock });
  return [...heard.values()];
}

/**
 * Asks Sentinels that the operator has named for the addresses to which they would send the cluster's `sentinel` password.
 *
 * @returns the replicas that they know, including those that are down
 * @throws VedetteError if one of them monitors another master than `server`
 */
export async function listMonitoredReplicas(
  { topology }: Context,
  sentinels: readonly Address[],
  server: Address,
  login: Login,
): Promise<Address[]> {
  const replicas: Address[] = [];
  for (const each of sentinels) {
    const view = await at(each, login, (redis) => readView(redis, topology.name));
    if (!(await isAddressOf(server, view.master?.host ?? null, view.master?.port ?? null)))
      throw untouched(
        `adopting ${nameOf(server)}: the Sentinel ${nameOf(each)} monitors ${view.master === null ? "no master" : nameOf(view.master)} as ${topology.name}`,
        "adopt the master by the address that its Sentinels report",
      );
    replicas.push(...view.replicas);
  }
  return replicas;
}

async function readView(
  redis: RedisConnection,
  name: string,
): Promise<{ master: Address | null; replicas: Address[] }> {
  const master = parseAddress(await redis.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name));
  return {
    master,
    replicas: master === null ? [] : parseReplicas(await redis.call("SENTINEL", "REPLICAS", name)),
  };
}

/**
 * Waits until the old Sentinels name the old server as master again. They learn it from the hello messages of the cluster's Sentinels.
 *
 * @returns one message for each Sentinel that does not, or cannot be queried
 */
export async function awaitOldMaster(ctx: Context, guest: Guest, login: Login): Promise<string[]> {
  const { name } = ctx.topology;
  const check = async (redis: RedisConnection) => {
    const namesServer = async () => {
      const { master } = await readView(redis, name);
      return isAddressOf(guest, master?.host ?? null, master?.port ?? null);
    };
    const isRestored = await until(namesServer, {
      deadlineMs: AGAIN_DEADLINE_MS,
      everyMs: 200,
      clock: ctx.clock,
    });
    return isRestored === true ? null : "it names another master";
  };
  const problems = guest.sentinels.map(async (each) => {
    const why = await at(each, login, check).catch(explain);
    return why === null
      ? []
      : [
          `the Sentinel ${nameOf(each)} was not restored (${why}): make sure that it monitors ${name} at ${nameOf(guest)} (SENTINEL REMOVE, SENTINEL MONITOR)`,
        ];
  });
  return (await Promise.all(problems)).flat();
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
      noted.push({ host, port, owner: await userBehind({ host, port }), ...admission });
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
export async function returnSentinels(ctx: Context, { sentinels }: Guest, login: Login): Promise<string[]> {
  const problems: string[] = [];
  if (ctx.secrets.passwords === null) return problems;
  const { name } = ctx.topology;
  const before = await ctx.runtime.store.read(GUEST_LOGIN);
  for (const each of sentinels)
    await at(each, login, async (redis) => {
      await obeyed(redis, [
        ["SENTINEL", "SET", name, "auth-user", before?.username ?? ""],
        ["SENTINEL", "SET", name, "auth-pass", before?.password ?? ""],
        ...dismissing(usersOf(ctx, "sentinel"), each),
        ["SENTINEL", "FLUSHCONFIG"],
      ]);
    }).catch((error: unknown) => {
      if (isClosed(error)) throw error; // it lives, and would take its master for dead
      problems.push(
        `the Sentinel ${nameOf(each)} still has the cluster's login (${explain(error)}): set auth-user and auth-pass with SENTINEL SET ${name} there`,
      );
    });
  return problems;
}

/** Has them forget ours, one after the other, so that a majority always knows enough to fail over. */
export async function partSentinels(ctx: Context, { sentinels }: Guest, login: Login): Promise<string[]> {
  const { name } = ctx.topology;
  const problems: string[] = [];
  for (const each of sentinels) {
    await at(each, login, async (redis) => {
      await redis.call("SENTINEL", "RESET", name);
      await redis.call("SENTINEL", "FLUSHCONFIG");
      const knowsOthers = async () => {
        const others = await redis.call("SENTINEL", "SENTINELS", name);
        return Array.isArray(others) && others.length >= sentinels.length - 1;
      };
      await until(knowsOthers, { deadlineMs: AGAIN_DEADLINE_MS, everyMs: 200, clock: ctx.clock });
    }).catch((error: unknown) =>
      problems.push(
        `the Sentinel ${nameOf(each)} may still count the cluster's Sentinels (${explain(error)}): run SENTINEL RESET ${name} there`,
      ),
    );
  }
  return problems;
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

async function at<T>(
  sentinel: Parameters<typeof connectTo>[0],
  login: Login,
  use: (redis: RedisConnection) => Promise<T>,
): Promise<T> {
  try {
    const redis = await connectTo(sentinel, login);
    return await use(redis).finally(() => redis.close());
  } catch (cause) {
    throw new VedetteError(`telling the Sentinel ${nameOf(sentinel)}: ${explain(cause)}`, {
      cause,
      next: "it needs the password in REDISCLI_AUTH, too",
    });
  }
}
