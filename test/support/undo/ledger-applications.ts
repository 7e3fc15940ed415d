// Small applications that act on the replies which they get, and keep their own record of what Redis must hold.
import { Queue, Worker, type Job } from "bullmq";
import type { Redis } from "ioredis";
import { expect } from "vitest";

export interface Application {
  /** All of its keys start with this. */
  prefix: string;
  /** Does one random piece of work. */
  step(): Promise<unknown>;
  /** Makes one random mistake, of which the ledger knows nothing. */
  damage(): Promise<unknown>;
  /** Compares the keys with the ledger. It may consume a queue. */
  check(redis?: Redis): Promise<unknown>;
}

export interface ApplicationContext {
  redis: Redis;
  prefix: string;
  random: () => number;
}

const pick = <T>({ random }: ApplicationContext, items: readonly T[]) =>
  items[Math.floor(random() * items.length)] as T;
const toList = (reply: string | string[] | null) => [reply ?? []].flat();

interface QueueCommands {
  push: (item: string, number: number) => Promise<unknown>;
  /** An instance always consumes in the same way. */
  consumers: (() => Promise<string[]>)[];
  mistakes: (() => Promise<unknown>)[];
  listWaiting: () => Promise<string[]>;
}

/** Its ledger has the items that it has pushed and not received. */
function createQueue(context: ApplicationContext, commands: QueueCommands): Application {
  const waiting = new Set<string>();
  const consume = pick(context, commands.consumers);
  let count = 0;
  return {
    prefix: context.prefix,
    step: async () => {
      if (context.random() < 0.25) for (const item of await consume()) waiting.delete(item);
      else await commands.push([...waiting.add(`job${++count}`)].at(-1) ?? "", count);
    },
    damage: () => pick(context, [...commands.mistakes, () => commands.push("junk", count + 0.5)])(),
    check: async () => expect((await commands.listWaiting()).toSorted()).toEqual([...waiting].toSorted()),
  };
}

function createListQueue(context: ApplicationContext): Application {
  const { redis, prefix } = context;
  const [key, active] = [`${prefix}wait`, `${prefix}active`];
  const takeRange = async (last: number, remove: (count: number) => Promise<unknown>) => {
    const items = await redis.lrange(key, 0, last);
    await remove(items.length);
    return items;
  };
  return createQueue(context, {
    push: (item) => redis.rpush(key, item),
    consumers: [
      async () => toList(await redis.lpop(key)),
      () => takeRange(1, (count) => redis.ltrim(key, count, -1)),
      () => takeRange(-1, () => redis.del(key)),
      async () => {
        const items = toList(await redis.lmove(key, active, "LEFT", "RIGHT"));
        for (const item of items) await redis.lrem(active, 1, item);
        return items;
      },
    ],
    mistakes: [() => redis.del(key), () => redis.ltrim(key, 0, 1), () => redis.ltrim(key, 2, -1)],
    listWaiting: () => redis.lrange(key, 0, -1),
  });
}

function createSortedSetQueue(context: ApplicationContext): Application {
  const { redis, prefix } = context;
  const key = `${prefix}due`;
  const takeFirst = (remove: (item: string, score: string) => Promise<unknown>) => async () => {
    const [item, score = ""] = await redis.zrange(key, "0", "0", "WITHSCORES");
    if (item !== undefined) await remove(item, score);
    return toList(item ?? null);
  };
  return createQueue(context, {
    push: (item, number) => redis.zadd(key, number, item),
    consumers: [
      async () => (await redis.zpopmin(key)).slice(0, 1),
      takeFirst((item) => redis.zrem(key, item)),
      takeFirst((_, score) => redis.zremrangebyscore(key, "-inf", score)),
      takeFirst(() => redis.zremrangebyrank(key, 0, 0)),
    ],
    mistakes: [() => redis.del(key), () => redis.zremrangebyrank(key, 0, 1), () => redis.zpopmax(key)],
    listWaiting: () => redis.zrange(key, "0", "-1"),
  });
}

function createPendingSet(context: ApplicationContext): Application {
  const { redis, prefix } = context;
  const key = `${prefix}todo`;
  // The server would choose the members with its own random numbers.
  const listSorted = async () => (await redis.smembers(key)).toSorted();
  const removeFirst = async () => {
    const items = (await listSorted()).slice(0, 1);
    for (const item of items) await redis.srem(key, item);
    return items;
  };
  return createQueue(context, {
    push: (item) => redis.sadd(key, item),
    consumers: [removeFirst, () => redis.spop(key, 100)],
    mistakes: [() => redis.del(key), removeFirst],
    listWaiting: listSorted,
  });
}

function createConsumerGroup(context: ApplicationContext): Application {
  const { redis, prefix } = context;
  const key = `${prefix}events`;
  const read = async (count: number) => {
    await redis.xgroup("CREATE", key, "g", 0, "MKSTREAM").catch(() => {});
    const claimed = (await redis.xautoclaim(key, "g", "c", 60_000, 0, "COUNT", 1_000)) as [string, Entry[]];
    const fresh = (await redis.xreadgroup("GROUP", "g", "c", "COUNT", count, "STREAMS", key, ">")) as
      | [[string, Entry[]]]
      | null;
    const entries = [...claimed[1], ...(fresh?.[0][1] ?? [])];
    for (const [id] of entries) await redis.xack(key, "g", id);
    return entries.map(([, fields]) => fields[1] ?? "");
  };
  return createQueue(context, {
    push: (item, number) => redis.xadd(key, `${2 * number}-0`, "job", item),
    consumers: [() => read(1), () => read(3)],
    mistakes: [
      () => redis.del(key),
      () => redis.xtrim(key, "MAXLEN", 0),
      () => redis.xtrim(key, "MAXLEN", 2),
    ],
    listWaiting: () => read(1_000),
  });
}

type Entry = [id: string, fields: string[]];

function createBalances(context: ApplicationContext): Application {
  const { redis, prefix } = context;
  const ledger = { a: 0, b: 0 };
  const command = pick(context, ["INCRBY", "HINCRBY", "INCRBYFLOAT", "HINCRBYFLOAT"]);
  const locate = (name: string) => [prefix + name, ...(command.startsWith("H") ? ["eur"] : [])];
  const [get, set] = command.startsWith("H") ? ["HGET", "HSET"] : ["GET", "SET"];
  return {
    prefix,
    step: async () => {
      const amount = 1 + Math.floor(context.random() * 50);
      if (context.random() < 0.5)
        return redis.call(command, ...locate("a"), amount).then(() => (ledger.a += amount));
      if (Number(await redis.call(get, ...locate("a"))) < amount) return null;
      [ledger.a, ledger.b] = [ledger.a - amount, ledger.b + amount];
      return redis
        .multi()
        .call(command, ...locate("a"), -amount)
        .call(command, ...locate("b"), amount)
        .exec();
    },
    damage: () =>
      pick<() => Promise<unknown>>(context, [
        () => redis.del(`${prefix}a`),
        () => redis.call(set, ...locate("b"), 999),
        () =>
          redis
            .multi()
            .call(command, ...locate("a"), 7)
            .call(command, ...locate("b"), -7)
            .exec(),
      ])(),
    check: async () => {
      for (const name of ["a", "b"] as const)
        expect(Number(await redis.call(get, ...locate(name)))).toBe(ledger[name]);
    },
  };
}

const RELEASE_SCRIPT = "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1]) or 0";

/** The newest holder owns the lock until its release succeeds. */
function createLock(context: ApplicationContext): Application {
  const { redis, prefix } = context;
  const key = `${prefix}lock`;
  const options = pick(context, [["NX"], ["NX", "EX", 7_200]]);
  let [holder, count] = [null as string | null, 0];
  return {
    prefix,
    step: async () => {
      const token = `token${++count}`;
      if (holder !== null && context.random() < 0.3) {
        if ((await redis.eval(RELEASE_SCRIPT, 1, key, holder)) === 1) holder = null;
      } else if ((await redis.call("SET", key, token, ...options)) === "OK") holder = token;
    },
    damage: () => (context.random() < 0.5 ? redis.del(key) : redis.set(key, "junk")),
    check: async () => expect(await redis.get(key)).toBe(holder),
  };
}

/** A cached page may be missing, but not outdated. Its TTL is the shortest, so `volatile-ttl` evicts it first. */
function createCache(context: ApplicationContext): Application {
  const { redis, prefix } = context;
  const key = `${prefix}page`;
  let version = 0;
  const render = (name: unknown) => String(name).padEnd(100_000);
  return {
    prefix,
    step: async () => {
      if (context.random() < 0.2) await redis.set(key, render(++version), "EX", 3_600);
      else if ((await redis.exists(key)) === 0) await redis.set(key, render(version), "EX", 3_600);
    },
    damage: () => (context.random() < 0.3 ? redis.del(key) : redis.set(key, render("junk"), "EX", 3_600)),
    check: async () => expect([null, String(version)]).toContain((await redis.get(key))?.trim() ?? null),
  };
}

/** Runs up to `limit` jobs of a queue, and returns them. */
export async function runJobs(connection: Redis, name: string, limit: number): Promise<Job<string>[]> {
  const worker = new Worker<string>(name, null, {
    connection,
    skipStalledCheck: true,
    skipLockRenewal: true,
  });
  const results = [];
  while (results.length < limit) {
    const job = await worker.getNextJob("token", { block: false });
    if (!job) break;
    results.push(job);
    await job.moveToCompleted(null, "token", false);
  }
  await worker.close();
  return results;
}

/** A real BullMQ queue. `check` runs the waiting jobs, also those in another connection's database. */
export function createJobQueue(context: ApplicationContext): Application & { add(): Promise<unknown> } {
  const { redis } = context;
  const name = context.prefix.replaceAll(":", "");
  const prefix = `bull:${name}:`;
  const [added, ran]: [string[], Job<string>[]] = [[], []];
  const removeOnComplete = context.random() < 0.5;
  const add = async () => {
    const queue = new Queue<string>(name, { connection: redis });
    added.push(`job${added.length}`);
    await queue.add("job", added.at(-1) ?? "", { removeOnComplete, priority: pick(context, [0, 0, 1]) });
    await queue.close();
  };
  return {
    prefix,
    add,
    step: async () => (context.random() < 0.25 ? ran.push(...(await runJobs(redis, name, 1))) : add()),
    damage: async () =>
      redis.del(context.random() < 0.3 ? [`${prefix}wait`] : [prefix, ...(await redis.keys(`${prefix}*`))]),
    check: async (copy) => {
      for (const connection of copy === undefined ? [redis] : [redis, copy])
        ran.push(...(await runJobs(connection, name, Infinity)));
      expect(ran.map(({ data }) => data).toSorted()).toEqual(added.toSorted());
    },
  };
}

export const APPLICATIONS: Record<string, (context: ApplicationContext) => Application> = {
  bullmq: createJobQueue,
  group: createConsumerGroup,
  list: createListQueue,
  zset: createSortedSetQueue,
  set: createPendingSet,
  balance: createBalances,
  lock: createLock,
  cache: createCache,
};
