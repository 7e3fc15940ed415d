// Each reason to leave a key alone, and its way forward.
import { expect, it, onTestFinished } from "vitest";
import { queryInfo, type RedisCommand } from "../../../src/redis/connection.ts";
import { getMemoryInfo } from "../../../src/redis/info.ts";
import { runVedetteSync } from "../../support/cli.ts";
import { formatTime, getUnixTime } from "../../support/recovery/next-second.ts";
import { listReasons, useUndoCluster } from "../../support/undo/undo-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const { getCluster, getMaster, run, send, sendEach, damage, undo, preview, followAdvice } = useUndoCluster();

const times = <T>(count: number, create: (index: number) => T) =>
  Array.from({ length: count }, (_, i) => create(i));
const countKeys = async (pattern: string) => ((await getMaster().call("KEYS", pattern)) as string[]).length;
const waitForExpiry = (pattern: string) =>
  waitFor(`${pattern} to expire`, async () => (await countKeys(pattern)) === 0, { timeoutMs: 20_000 });
const NOTHING_CHANGED = { code: 0, created: 0, replaced: 0, deleted: 0 };

it("lists a stream whose group has read past the trimmed entries, and makes those pending on request", async () => {
  await sendEach(300, (i) => `XADD events ${i + 1}-0 n 1`);
  await send("XGROUP CREATE events mail 0", "XREADGROUP GROUP mail c COUNT 100 NOACK STREAMS events >");
  const period = await damage("XTRIM events MAXLEN 0");
  await sendEach(5, (i) => `XADD events ${301 + i}-0 n 1`);
  await send("XREADGROUP GROUP mail c STREAMS events >", "XACK events mail 301-0 302-0 303-0 304-0 305-0");

  const result = await undo(period, "events");
  const detail = "the group mail lacks 200 from 101-0 to 300-0";
  expect(result).toMatchObject({ code: 1, skippedKeys: [{ reason: "undelivered", detail }] });
  expect(await send("XLEN events")).toEqual([5]);
  expect(await followAdvice(result, "undelivered")).toMatchObject({ code: 0, replaced: 1 });
  expect(
    await send(
      "XAUTOCLAIM events mail c 60000 0 COUNT 999 JUSTID",
      "XREADGROUP GROUP mail c STREAMS events >",
    ),
  ).toEqual([["0-0", times(200, (i) => `${101 + i}-0`), []], null]);
});

it("lists the queues that clients have consumed since, and puts back only what they never received", async () => {
  await send("RPUSH q:list a b c", "RPUSH q:batch a b", "SADD q:set a b", "ZADD q:zset 1 a");
  const period = await damage("DEL q:list q:batch q:set q:zset");
  await send("RPUSH q:list x y", "LTRIM q:list 2 -1", "RPUSH q:batch x", "DEL q:batch", "RPUSH q:batch y");
  await send("SADD q:set x", "SPOP q:set 9", "ZADD q:zset 2 x", "ZPOPMIN q:zset");
  const result = await undo(period, "q:*");
  expect(listReasons(result)).toEqual({
    "q:list": "consumed",
    "q:zset": "consumed",
    "q:batch": "deleted",
    "q:set": "deleted",
  });
  expect(await followAdvice(await followAdvice(result, "consumed"), "deleted", "unseen")).toMatchObject({
    code: 0,
  });
  expect(
    await send("LRANGE q:list 0 -1", "LRANGE q:batch 0 -1", "SORT q:set ALPHA", "ZRANGE q:zset 0 -1"),
  ).toEqual([["a", "b", "c"], ["a", "b", "y"], ["a", "b"], ["a"]]);
  expect(await undo(period, "q:*")).toMatchObject({ ...NOTHING_CHANGED, unchanged: 4 });
});

it("lets later writes and deletions win only on request, and counts the replaced keys by prefix", async () => {
  await send(
    "HSET s:1 user ann theme dark",
    "HSET s:2 user bob",
    "HSET s:3 lang en",
    "MSET price:1 5 price:2 5",
  );
  const period = await damage("DEL s:1 s:2", "DEL price:1 price:2", "HDEL s:3 lang");
  await send(
    "HSET s:1 user guest",
    "HSET s:2 seen 1",
    "DEL s:2",
    "HSETNX s:3 lang de",
    "MSET price:1 6 price:2 6",
  );
  const out = await preview(period, "--keys", "s:*", "--keys", "price:*");
  expect(out).toMatch(/affected 5 keys[^]*2 keys replaced by clients since, and kept:\n +2 db0 price:\*/);
  expect(out).toMatch(/2 keys will be left alone \(overwritten\).*\n +db0 s:1 \(HSET at \S+\)/);

  const result = await undo(period, "s:*");
  expect(listReasons(result)).toEqual({ "s:1": "overwritten", "s:2": "deleted", "s:3": "overwritten" });
  expect(await followAdvice(await followAdvice(result, "overwritten"), "deleted")).toMatchObject({
    code: 0,
    replacedByClients: 1,
  });
  expect(await send("HMGET s:1 user theme", "EXISTS s:2", "HGET s:3 lang")).toEqual([
    ["guest", "dark"],
    0,
    "de",
  ]);
});

it("leaves the other keys of a later or a selected transaction alone with one of them", async () => {
  await send("MSET a 100 b 100 c 100 d 100 e 100 f 100");
  const period = await damage("DEL a b c f", "MULTI", "DECRBY d 5", "INCRBY e 5", "EXEC");
  await send("MULTI", "DECR a", "INCR b", "EXEC", "MULTI", "DECR b", "INCR c", "EXEC");
  await send("INCRBYFLOAT c 0.5", "INCRBYFLOAT e 0.5", "INCR f");
  const result = await undo(period, "?");
  expect(listReasons(result)).toEqual({
    a: "linked",
    b: "linked",
    c: "overwritten",
    d: "linked",
    e: "overwritten",
  });
  expect(await send("MGET a b d f")).toEqual([["-1", "0", "95", "101"]]);
  await followAdvice(result, "linked");
  expect(await send("MGET a b c d")).toEqual([["99", "100", "1.5", "100"]]);
});

it("names a later flush, and brings back the keys of both flushes in either order", async () => {
  for (const prefix of ["a", "b"]) await sendEach(100, (i) => `SET ${prefix}:old${i} 1`);
  const first = await damage("FLUSHDB");
  for (const prefix of ["a", "b"]) await sendEach(50, (i) => `SET ${prefix}:new${i} 1`);
  const second = await damage("SET a:late 1", "FLUSHDB");

  const result = await undo(first, "a:*");
  expect(result).toMatchObject({ code: 1, affected: 100, skippedByReason: { deleted: 100 } });
  expect(result.skippedKeys[0]?.write?.command).toBe("FLUSHDB");
  expect(await followAdvice(result, "deleted")).toMatchObject({ code: 0, created: 151 });

  expect(await undo(second, "b:*")).toMatchObject({ code: 0, created: 50 });
  expect(await undo(first, "b:*")).toMatchObject({ code: 0, affected: 100, created: 100 });
  expect(await send("DBSIZE")).toEqual([301]);
});

it("keeps an earlier undo in effect although it changed nothing", async () => {
  await send("SET price 10");
  const first = await damage("SET price 0", "RPUSH junk x");
  const second = await damage("SET price -1", "DEL junk");
  expect(await undo(first, "*")).toMatchObject(NOTHING_CHANGED);
  expect(await undo(second, "*")).toMatchObject({ code: 0, created: 0, replaced: 1 });
  expect(await send("GET price", "EXISTS junk")).toEqual(["10", 0]);
});

it("corrects an undo that has selected good writes too, and does not bring that one back", async () => {
  await send("HSET cart book 1");
  const period = await damage("HSET cart pen 2", "RPUSH jobs a", "FLUSHDB");
  expect(await undo(period, "*")).toMatchObject({ code: 0, created: 1 });
  const narrower = ["--command", "flushdb"];
  expect(await undo(period, "*", ...narrower)).toMatchObject({
    ...NOTHING_CHANGED,
    earlierUndos: [`${period} --keys *`],
  });
  expect(await undo(period, "*", ...narrower, "--accept", "undone")).toMatchObject({
    code: 0,
    created: 1,
    replaced: 1,
  });
  expect(await undo(period, "c*", ...narrower)).toMatchObject(NOTHING_CHANGED);
  expect(await send("HGETALL cart", "LRANGE jobs 0 -1")).toEqual([["book", "1", "pen", "2"], ["a"]]);
});

it("lists the keys whose later writes look harmless, but may have depended on the damage", async () => {
  const addJob = (data: string) =>
    [
      "EVAL",
      "local id = redis.call('INCR', 'n:id') redis.call('SET', 'n:job:' .. id, ARGV[1]) redis.call('RPUSH', 'n:wait', id)",
      0,
      data,
    ] satisfies RedisCommand;
  await send(addJob("a"), addJob("b"), "MSET from 100 to 100", "SADD seen j1 j2", "RPUSH jobs j1 j2");
  await send("RPUSH rebuilt a b", "HSET cart user 7 book 1", "XADD events 1-0 n 1");
  const period = await damage(
    "DEL n:id n:job:1 n:job:2 n:wait seen jobs rebuilt cart",
    "MULTI",
    "DECRBY from 30",
    "INCRBY to 30",
    "EXEC",
    "HSET promo code 1",
    "PEXPIRE promo 5000",
    "XSETID events 99-0",
  );
  await send(addJob("c"), "SET n:job:1 done", "SET from 65", "HSET promo code 2", "HSET cart user 7 pen 2");
  await send(
    "RPUSH jobs j3",
    "MULTI",
    "SADD seen j1",
    "RPUSH jobs j1",
    "EXEC",
    "MULTI",
    "DEL rebuilt",
    "RPUSH rebuilt a b",
    "EXEC",
  );
  await waitForExpiry("promo");
  const result = await undo(period, "*");
  expect(listReasons(result)).toEqual({
    ...Object.fromEntries(["n:id", "n:job:1", "n:job:2", "n:wait"].map((key) => [key, "renumbered"])),
    to: "linked",
    seen: "overwritten",
    jobs: "linked",
    rebuilt: "overwritten",
    promo: "overwritten",
  });
  const { intoDb } = await followAdvice(result, "renumbered");
  expect(await send("HMGET cart user book pen", "XADD events 2-0 n 1")).toEqual([["7", "1", "2"], "2-0"]);
  expect(await send(`SELECT ${intoDb}`, "LRANGE n:wait 0 -1", "MGET n:job:1 n:job:2")).toEqual([
    "OK",
    ["1", "2"],
    ["a", "b"],
  ]);
});

it("keeps an earlier undo of the same key in effect, in any order, and takes several periods", async () => {
  for (const prefix of ["a", "b", "c"])
    await send(`HSET ${prefix}:u name ann plan free`, `SET ${prefix}:n 10`);
  const each = (...lines: string[]) =>
    ["a", "b", "c"].flatMap((prefix) => lines.map((line) => line.replace("*", prefix)));
  const first = await damage(...each("HDEL *:u name", "INCR *:n"));
  await send(...each("HSET *:u mail m", "INCRBY *:n 100"));
  const second = await damage(...each("HSET *:u plan X", "INCR *:n"));
  for (const [period, pattern] of [
    [first, "a:*"],
    [second, "[ab]:*"],
    [first, "b:*"],
    [`${first} ${second}`, "c:*"],
  ] as const)
    expect(await undo(period, pattern), pattern).toMatchObject({ code: 0 });
  for (const period of [first, second, `${second.split("..")[0]}..now`])
    expect(await undo(period, "[ab]:*")).toMatchObject(NOTHING_CHANGED);
  expect(await send(...each("HMGET *:u name plan mail", "GET *:n"))).toEqual(
    times(3, () => [["ann", "free", "m"], "110"]).flat(),
  );
});

it("tells a key restore from a client's RESTORE, and disregards it only on request", async () => {
  await send("MSET mine old theirs old");
  const period = await damage("MSET mine bad theirs bad");
  const [payload] = await getMaster().callPipelinedBinary([["DUMP", "theirs"]], 10_000);
  await send(["RESTORE", "theirs", 0, payload as Buffer, "ABSTTL", "REPLACE"]);
  const { savedValues, ...first } = await undo(period, "*");
  expect(first).toMatchObject({ code: 0, replaced: 1, replacedByClients: 1 });
  expect((await run("restore", savedValues?.id ?? "", "--keys", "*", "--overwrite", "--yes")).code).toBe(0);
  const second = await undo(period, "*");
  expect(listReasons(second)).toEqual({ mine: "restored" });
  expect(await followAdvice(second, "restored")).toMatchObject({ code: 0, replaced: 1 });
  expect(await send("MGET mine theirs", "DBSIZE")).toEqual([["old", "bad"], 2]);
  expect((await run("backup", "writes", "--list")).out).not.toContain("vedette");
});

it("brings back the keys that a bad TTL has ended, and counts a key that is gone either way as right", async () => {
  const soon = (getUnixTime() + 4) * 1000;
  await sendEach(100, (i) => `SET session:${i} 1 EX 3600`);
  await sendEach(200, (i) => `SET rate:${i} 5 PXAT ${soon + 10 * i}`);
  await send(`SET stale old PXAT ${soon}`);
  const period = await damage(
    ...times(100, (i) => `PEXPIRE session:${i} 500`),
    ...times(200, (i) => `DEL rate:${i}`),
    "PERSIST stale",
  );
  await waitFor("the earlier TTLs to be near", async () => Date.now() > soon, { timeoutMs: 10_000 });
  await send(...times(200, (i) => [`INCR rate:${i}`, `PEXPIRE rate:${i} 2500`]).flat());
  await waitForExpiry("rate:*");
  await sendEach(100, (i) => `GET session:${i}`);

  expect(await undo(period, "rate:*")).toMatchObject({ ...NOTHING_CHANGED, unchanged: 200 });
  const result = await undo(period, "s*", "--command", "pexpireat,persist");
  expect(result.skippedByReason).toEqual({ expired: 100, ttl: 1 });
  expect(await followAdvice(await followAdvice(result, "expired"), "ttl")).toMatchObject({
    code: 0,
    deleted: 1,
  });
  expect(await countKeys("s*")).toBe(100);
  expect((await send("TTL session:1"))[0]).toBeGreaterThan(3_000);
});

it("offers the key restore for a part of a script, and for a flushed queue that workers keep empty", async () => {
  await send("MSET cache:1 x session:1 a session:2 b session:3 c");
  const script = await damage([
    "EVAL",
    "for _, key in ipairs(redis.call('KEYS', '*')) do redis.call('DEL', key) end",
    0,
  ]);
  const partial = await undo(script, "session:[12]");
  expect(await followAdvice(partial, "partial", "--to-time")).toMatchObject({ code: 0, created: 2 });
  expect(await followAdvice(await undo(script, "session:3"), "partial")).toMatchObject({
    code: 0,
    created: 1,
  });
  expect(await countKeys("cache:*")).toBe(0);

  const flush = await damage("LPUSH queue:default a b", "FLUSHDB");
  await send("LPUSH queue:default x", "RPOP queue:default");
  const consumed = await undo(flush, "queue:*", "--command", "flushdb");
  const before = formatTime(Date.parse(consumed.from) / 1000 - 1);
  const inspect = [
    "restore",
    "--to-time",
    before,
    "--before-flush",
    "--inspect",
    "--",
    "LLEN",
    "queue:default",
  ];
  expect(runVedetteSync(getCluster().dir, ...inspect).out.trim()).toBe("2");
  expect(await followAdvice(consumed, "consumed", "--before-flush")).toMatchObject({ code: 0, created: 1 });
  expect(await send("LRANGE queue:default 0 -1")).toEqual([["b", "a"]]);
});

it("prints a key restore for a key whose later writes cannot be carried over", async () => {
  await send("SET text abc", "SADD source old", "SELECT 1", "SET text other", "SELECT 0");
  const period = await damage("SET text 1", "SADD source junk");
  await send("INCR text", "SUNIONSTORE copy source", "SELECT 1", "SET text edited", "SELECT 0");
  const result = await undo(period, "*");
  expect(listReasons(result)).toEqual({ text: "conflict", copy: "copied" });
  expect(await followAdvice(result, "copied")).toMatchObject({
    skippedByReason: { conflict: 1 },
    skipped: 1,
  });
  expect(await followAdvice(result, "conflict", "--overwrite", "text")).toMatchObject({ code: 0 });
  expect(await send("GET text", "SMEMBERS source", "SELECT 1", "GET text")).toEqual([
    "abc",
    ["old"],
    "OK",
    "edited",
  ]);
});

it("deletes junk from a full master first, says what will not fit, and names a transaction that it leaves half repaired", async () => {
  const setMaxmemory = (bytes: number) =>
    getMaster().call("CONFIG", "SET", "maxmemory", bytes, "maxmemory-policy", "noeviction");
  const getUsed = async () => getMemoryInfo(await queryInfo(getMaster(), "memory")).usedBytes ?? 0;
  const fill = (prefix: string, count: number, bytes: number) =>
    times(count, (i) => `SETRANGE ${prefix}:${i} ${bytes} x`);
  onTestFinished(async () => void (await setMaxmemory(0)));
  await send(...fill("cart", 20, 100_000), ...fill("part", 40, 500_000));
  const period = await damage(
    ...times(20, (i) => `DEL cart:${i}`),
    "MULTI",
    ...times(40, (i) => `SET part:${i} x`),
    "EXEC",
    ...fill("junk", 40, 300_000),
  );
  await setMaxmemory((await getUsed()) - 100_000);

  expect(await preview(period, "--keys", "cart:*")).toContain("Not everything will fit");
  expect(await preview(period, "--keys", "cart:*", "--keys", "junk:*")).not.toContain(
    "Not everything will fit",
  );
  expect(await undo(period, "cart:*", "--keys", "junk:*")).toMatchObject({
    code: 0,
    created: 20,
    deleted: 40,
  });

  const stopped = await undo(period, "part:*");
  expect(stopped).toMatchObject({ code: 1, stopped: { cause: "memory" } });
  const lengths = await sendEach(40, (i) => `STRLEN part:${i}`);
  expect(stopped.replaced).toBeGreaterThan(0);
  expect(stopped.halfRepaired.map(({ key }) => key).toSorted()).toEqual(
    times(40, (i) => `part:${i}`)
      .filter((_, i) => lengths[i] === 1)
      .toSorted(),
  );
  await setMaxmemory(0);
  expect(await undo(period, "part:*")).toMatchObject({
    code: 0,
    replaced: stopped.remaining,
    halfRepaired: [],
  });
});
