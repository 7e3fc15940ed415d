import { FlowProducer, Queue } from "bullmq";
import { Redis } from "ioredis";
import { expect, it, onTestFinished } from "vitest";
import { queryInfo } from "../../../src/redis/connection.ts";
import { getMemoryInfo } from "../../../src/redis/info.ts";
import { APPLICATIONS, createJobQueue, runJobs } from "../../support/undo/ledger-applications.ts";
import { readKey } from "../../support/recovery/read-key.ts";
import { createSeededRandom } from "../../support/seeded-random.ts";
import { useUndoCluster } from "../../support/undo/undo-cluster.ts";
import { runInOwnSeconds } from "../../support/undo/undo-period.ts";

const SEED = Number(process.env["TEST_SEED"] ?? 1);
const INSTANCES = 25;

const { getCluster, getMaster, send, damage, undo, followAdvice } = useUndoCluster();

function connect(db: number): Redis {
  const { host, port } = getMaster();
  const { username, password, tls } = getCluster().ctx.access;
  const redis = new Redis({
    host,
    port,
    db,
    ...(username && { username }),
    ...(password && { password }),
    ...(tls && { tls }),
    maxRetriesPerRequest: null,
  });
  onTestFinished(() => redis.disconnect());
  return redis;
}

async function evictSomePages(): Promise<void> {
  const { usedBytes, uncountedBytes } = getMemoryInfo(await queryInfo(getMaster(), "memory"));
  const maxBytes = (usedBytes ?? 0) - (uncountedBytes ?? 0) - 700_000;
  await send(
    `CONFIG SET maxmemory-policy volatile-ttl maxmemory ${maxBytes}`,
    "PING",
    "CONFIG SET maxmemory-policy noeviction maxmemory 0",
  );
  expect(await getMaster().call("INFO", "stats")).toMatch(/^evicted_keys:[1-9]/m);
}

it("leaves a flushed BullMQ queue with new jobs alone, and prints a command with which each earlier job runs once", async () => {
  const queue = createJobQueue({ redis: connect(0), prefix: "mail", random: createSeededRandom(SEED) });
  for (let count = 0; count < 20; count++) await queue.add();
  await send("SET price 5");
  const period = await damage("FLUSHDB");
  for (let count = 0; count < 8; count++) await queue.add();

  const result = await undo(period, "*");
  expect(result).toMatchObject({
    code: 1,
    created: 1,
    replaced: 0,
    skippedByReason: { renumbered: result.skipped },
  });
  const { code, intoDb, patterns } = await followAdvice(result, "renumbered");
  expect([code, patterns]).toEqual([0, ["bull:mail:*"]]);
  await queue.check(connect(intoDb ?? 0));
  await expect(followAdvice(result, "renumbered")).rejects.toThrow(/needs an empty database/);
  expect(await undo(period, "bull:*", "--db", "0", "--into-db", "9")).toMatchObject({ code: 0, created: 0 });
  expect(await undo(period, "*")).toMatchObject({ code: 0, created: 0, replaced: 0 });
});

it("runs each job once after two flushes, with a custom ID, a flow, and a queue whose name is not ASCII", async () => {
  const connection = connect(0);
  const [mail, other] = ["почта", "заказ"].map((name) => new Queue(name, { connection })) as [Queue, Queue];
  const flow = { name: "parent", queueName: "reports", children: [{ name: "child", queueName: mail.name }] };
  await mail.add("first", {});
  await other.add("other", {});
  await new FlowProducer({ connection }).add(flow);
  const first = await damage("FLUSHDB");
  await mail.add("custom", {}, { jobId: "mine" });
  // A restored job would be overwritten by the next one with its number.
  expect(await undo(first, `bull:${mail.name}:*`)).toMatchObject({ code: 1, created: 0 });
  const second = await damage("FLUSHDB");
  await mail.add("last", {});

  const result = await undo(`${first} ${second}`, "*");
  const ran: string[] = [];
  for (const db of [0, 15, 14]) {
    if (db !== 0)
      expect(await followAdvice(result, "renumbered", `--into-db ${db}`)).toMatchObject({ code: 0 });
    for (const name of [mail.name, other.name, "reports"])
      ran.push(...(await runJobs(connect(db), name, Infinity)).map((job) => job.name));
  }
  expect(ran.toSorted()).toEqual(["child", "custom", "first", "last", "other", "parent"]);
});

it("leaves each application's keys as its ledger has them, or lists them and leaves them unchanged", async ({
  annotate,
}) => {
  const random = createSeededRandom(SEED);
  const [redis, cache] = [connect(0), connect(1)];
  const applications = Object.entries(APPLICATIONS).flatMap(([kind, create]) =>
    Array.from({ length: INSTANCES }, (_, index) => ({
      kind,
      ...create({ redis: kind === "cache" ? cache : redis, prefix: `${kind}${index}:`, random }),
    })),
  );
  const work = async (least: number, most: number) => {
    for (const each of applications)
      for (let left = least + random() * (most - least); left >= 1; left--) await each.step();
  };
  await work(6, 14);
  const period = await runInOwnSeconds(getMaster(), async () => {
    for (const each of applications) await each.damage();
  });
  await work(0, 6);
  await evictSomePages();

  const readAll = async () => {
    const values = new Map<string, unknown>();
    for (const [db, client] of [redis, cache].entries())
      for (const key of await client.keys("*")) values.set(key, await readKey(getMaster(), db, key));
    return values;
  };
  const before = await readAll();
  const result = await undo(period, "*");
  const after = await readAll();
  for (const { key } of result.skippedKeys) expect(after.get(key), key).toEqual(before.get(key));
  const isListed = ({ prefix }: { prefix: string }) =>
    result.skippedKeys.some(({ key }) => key.startsWith(prefix));
  const check = (each: (typeof applications)[number], copy?: Redis) =>
    expect(each.check(copy), `seed ${SEED}, ${each.prefix}`).resolves.not.toThrow();
  const exact = applications.filter((each) => !isListed(each));
  for (const each of exact) await check(each);
  // Listing every key would pass too.
  for (const kind of Object.keys(APPLICATIONS))
    expect(exact.filter((each) => each.kind === kind).length, kind).toBeGreaterThanOrEqual(3);
  const { affected, created, replaced, deleted, unchanged, replacedByClients, skippedByReason } = result;
  const counts = {
    affected,
    repaired: created + replaced + deleted,
    unchanged,
    replacedByClients,
    ...skippedByReason,
  };
  await annotate(
    `${exact.length} of ${applications.length} applications are exact; keys: ${JSON.stringify(counts)}`,
  );

  // The ways forward leave no job lost or doubled.
  const queues = applications.filter(
    (each) => isListed(each) && !["balance", "lock", "cache"].includes(each.kind),
  );
  const patterns = queues.flatMap(({ prefix }) => ["--keys", `${prefix}*`]);
  const accepted = await undo(
    period,
    "none",
    ...patterns,
    "--accept",
    "consumed,undelivered,unseen,overwritten",
  );
  expect(Object.keys(accepted.skippedByReason)).toEqual(["renumbered"]);
  const copy = connect((await followAdvice(accepted, "renumbered")).intoDb ?? 0);
  for (const each of queues) await check(each, copy);
});
