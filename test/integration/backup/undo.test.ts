import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, it, onTestFinished } from "vitest";
import { connectNode, requireNode } from "../../../src/engine/context.ts";
import type { WriteCountsJson } from "../../../src/features/undo/writes-json.ts";
import type { UndoResult } from "../../../src/features/undo/undo-writes.ts";
import type { RedisCommand, RedisConnection } from "../../../src/redis/connection.ts";
import { matchesKeyPattern } from "../../../src/redis/key-pattern.ts";
import { getProcessIdentity } from "../../../src/state/process-identity.ts";
import { parseMarkdownPage } from "../../markdown.ts";
import { readRepoFile } from "../../repo-files.ts";
import { generateIdentity, identityToRecipient } from "../../support/recovery/age-keys.ts";
import { readAllTypes, writeAllTypes } from "../../support/recovery/all-types.ts";
import { runVedetteInProcess, spawnVedette } from "../../support/cli.ts";
import { isCommandField, readDocumentedFields } from "../../support/pages/documented-fields.ts";
import { FORCED_FAILOVERS_YAML, LiveCluster } from "../../support/live-cluster.ts";
import { formatTime, getUnixTime, waitForNextSecond } from "../../support/recovery/next-second.ts";
import { createSeededRandom } from "../../support/seeded-random.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { runInOwnSeconds } from "../../support/undo/undo-period.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const IDENTITY = ["--identity", "backup-identity"];

const getCluster = useSharedCluster(async () => {
  const identity = await generateIdentity();
  const backup = `backup: { pointInTime: true, recipients: [${await identityToRecipient(identity)}] }\n`;
  const redisYaml = "redis: { port: BASE, replicas: 1 }\n";
  const cluster = await LiveCluster.createAndStart(`${redisYaml}${FORCED_FAILOVERS_YAML}${backup}`);
  writeFileSync(join(cluster.dir, "backup-identity"), `${identity}\n`, { mode: 0o600 });
  return cluster;
});
let redis: RedisConnection;

const run = (...args: string[]) => runVedetteInProcess(getCluster().dir, ...args);
const send = (...commands: RedisCommand[]) => redis.callPipelined(commands);
const sendEach = (count: number, create: (index: number) => RedisCommand) =>
  redis.callPipelined(Array.from({ length: count }, (_, index) => create(index)));
/** Runs commands in seconds of their own, and returns that period. */
const damage = (...commands: RedisCommand[]) => runInOwnSeconds(redis, () => send(...commands));

async function archive(): Promise<void> {
  const { code, err } = await run("backup", "archive");
  expect(code, err).toBe(0);
}

async function undo(period: string, pattern: string, ...args: string[]) {
  const command = ["restore", "--undo", period, "--keys", pattern, ...args, ...IDENTITY];
  const { out, err, code } = await run(...command, "--yes", "--json");
  expect(out, err).toContain("skippedKeys");
  return { code, ...(JSON.parse(out) as UndoResult) };
}

beforeEach(async () => {
  const cluster = getCluster();
  await cluster.waitForConvergence();
  redis = await connectNode(cluster.ctx, requireNode(cluster.topology, await cluster.getMaster()), 30_000);
  onTestFinished(() => redis.close());
  await redis.call("FLUSHALL");
  await archive();
  await waitForNextSecond();
});

it("finds and undoes a bad deploy with the commands of the runbook, and keeps all later writes", async () => {
  await sendEach(1_000, (i) => ["HSET", `cart:${i}`, "book", 1, "pen", 2]);
  await sendEach(2_000, (i) => ["SET", `price:${i}`, i + 1]);
  const period = await runInOwnSeconds(redis, async () => {
    await sendEach(1_000, (i) => ["DEL", `cart:${i}`]);
    await sendEach(2_000, (i) => ["SET", `price:${i}`, 0]);
    await send(["SET", "price:bogus", 0], ["HSET", "cart:0", "lamp", 1], ["INCR", "visits"]);
  });
  await sendEach(900, (i) => ["HSET", `cart:${i}`, "mug", 3]);
  await sendEach(20, (i) => ["SET", `price:${i}`, "edited"]);
  await redis.call("WAIT", 1, 10_000);

  const lines = parseMarkdownPage(readRepoFile("docs/runbooks/undo-writes.md"))
    .code.filter(({ language }) => language === "sh")
    .flatMap(({ text }) => text.trim().split("\n"));
  const outputs = [];
  for (const line of lines) {
    const words = line
      .trim()
      .replace(/ +#.*/, "")
      .replace(/\S+\.\.\S+/, period)
      .replaceAll("'", "")
      .split(" ")
      .slice(1);
    const { code, out, err } = await run(...words, ...(words.includes("archive") ? [] : IDENTITY));
    expect(code, err).toBe(0);
    outputs.push(out + err);
  }
  expect(outputs.join("")).toMatch(/^ *1000 +0 +DEL +cart:\* /m);
  expect(outputs.at(-1)).toMatch(/now: +hash of 2: .*\n +afterward: hash of 4: "book=1", "pen=2"/);
  expect(outputs.at(-1)).toMatch(/cannot correct what clients computed from the damaged data/);
  expect(await redis.call("HLEN", "cart:1")).toBe(1);
  const wide = await run("restore", "--undo", period, "--keys", "*", ...IDENTITY, "--dry-run", "--json");
  expect(JSON.parse(wide.out)).toMatchObject({ repeated: 1, repeatedKeys: [{ db: 0, key: "cart:0" }] });

  const result = await undo(period, "*", "--command", "del,set");
  expect(result).toMatchObject({ code: 0, created: 100, replaced: 2_880, deleted: 1, skipped: 0 });
  const { code: _, ...printed } = result;
  expect(Object.keys(printed).filter(isCommandField).toSorted()).toEqual(
    readDocumentedFields("restore --undo").toSorted(),
  );
  expect(await sendEach(1_000, (i) => ["HLEN", `cart:${i}`])).toEqual(
    Array.from({ length: 1_000 }, (_each, i) => (i === 0 ? 4 : i < 900 ? 3 : 2)),
  );
  expect(await sendEach(2_000, (i) => ["GET", `price:${i}`])).toEqual(
    Array.from({ length: 2_000 }, (_each, i) => (i < 20 ? "edited" : String(i + 1))),
  );
  expect(await redis.call("MGET", "price:bogus", "visits")).toEqual([null, "1"]);
});

it("counts and lists the selected writes, and shows values only on request", async () => {
  const period = await damage(
    ["MSET", "user:1", "secret", "user:2", Buffer.from([0xff]), "other", "x"],
    ["SELECT", 3],
    ["RPUSH", "user:\x1b[2J", "secret"],
    ["FLUSHDB"],
    ["SELECT", 0],
  );
  await archive();
  const [from = "", until = ""] = period.split("..");
  const show = async (...args: string[]) => {
    const { code, out, err } = await run(
      "backup",
      "writes",
      "--since",
      from,
      "--until",
      until,
      ...args,
      ...IDENTITY,
    );
    expect(code, err).toBe(0);
    return out;
  };
  const { groups } = JSON.parse(await show("--keys", "user:*", "--db", "0", "--json")) as WriteCountsJson;
  expect(groups).toMatchObject([{ db: 0, command: "MSET", prefix: "user:*", writes: 2 }]);
  expect((await show("--list", "--keys", "user:*")).replaceAll(/^\S+ /gm, "")).toBe(
    'db0 MSET "user:1" "user:2"\ndb3 RPUSH "user:\\x1b[2J"\ndb3 FLUSHDB\n',
  );
  expect(await show()).not.toContain("\x1b");
  expect(await show("--list", "--json")).not.toContain("secret");
  expect(JSON.parse(await show("--list", "--values", "--json", "--command", "MSET"))).toMatchObject({
    keys: ["user:1", "user:2", "other"],
    argumentsBase64: expect.arrayContaining(["/w=="]),
  });
});

it("undoes a FLUSHALL for the matching keys of every type, and applies the later writes to them", async () => {
  await writeAllTypes(redis);
  await send(["SET", "cache:1", "x"], ["SELECT", 5], ["RPUSH", "types:queue", "a"], ["SELECT", 0]);
  const before = await readAllTypes(redis);
  const period = await damage(["FLUSHALL"]);
  await send(["SELECT", 5], ["RPUSH", "types:queue", "b"], ["SELECT", 0]);
  expect(await undo(period, "types:*")).toMatchObject({
    code: 0,
    created: Object.keys(before).length,
    replaced: 1,
  });
  expect(await readAllTypes(redis)).toEqual(before);
  expect(await send(["EXISTS", "cache:1"], ["SELECT", 5], ["LRANGE", "types:queue", 0, -1])).toEqual([
    0,
    "OK",
    ["a", "b"],
  ]);
});

it("undoes changes within keys of every type, and can take that back", async () => {
  await writeAllTypes(redis);
  const before = await readAllTypes(redis);
  const period = await runInOwnSeconds(redis, () => writeAllTypes(redis, "second"));
  const damaged = await readAllTypes(redis);
  const { savedValues, ...result } = await undo(period, "types:*");
  // Each server builds its own index of a vector set, so their payloads differ.
  const kept = Object.keys(before).filter((key) => key === "types:vectorset");
  expect(result.skippedKeys).toEqual(kept.map((key) => ({ db: 0, key, reason: "uncomparable" })));
  for (const key of kept) before[key] = damaged[key];
  expect(await readAllTypes(redis)).toEqual(before);

  const id = savedValues?.id ?? "";
  expect((await run("backup", "list")).out).toMatch(new RegExp(`${id} .* restore --undo ${period}`));
  expect((await run("restore", id, "--yes")).err).toContain("cannot replace all data");
  const takenBack = await run("restore", id, "--keys", "*", "--overwrite", "--yes", "--json");
  expect(await readAllTypes(redis), takenBack.err).toEqual(damaged);
  // That key restore has saved the values in turn.
  await run(
    "restore",
    (JSON.parse(takenBack.out) as UndoResult).savedValues?.id ?? "",
    "--keys",
    "*",
    "--overwrite",
    "--yes",
  );
  expect(await readAllTypes(redis)).toEqual(before);

  expect((await run("backup", "delete", id, "--yes")).code).toBe(0);
  expect((await run("restore", id, "--keys", "*", "--yes")).err).toContain("does not exist or has expired");
});

it("leaves the doubtful keys alone, lists them with their reasons, and exits with 1", async () => {
  const expiry = (getUnixTime() + 3) * 1000;
  await send(
    ["SET", "a:conflict", "text"],
    ["SET", "a:ttl", "old", "PXAT", expiry],
    ["SET", "a:fine", "old"],
    ["SADD", "a:source", "old"],
  );
  const period = await damage(
    ["MULTI"],
    ["INCR", "a:partial"],
    ["INCR", "b:partial"],
    ["EXEC"],
    ["MSET", "a:conflict", 1, "a:ttl", "new", "a:fine", "new"],
    ["SADD", "a:source", "new"],
  );
  await send(["INCR", "a:conflict"], ["SUNIONSTORE", "b:copy", "a:source"]);
  await waitFor("the TTL to pass", async () => Date.now() > expiry, { timeoutMs: 10_000 });
  const { code, skippedKeys } = await undo(period, "a:*");
  expect([code, Object.fromEntries(skippedKeys.map(({ key, reason }) => [key, reason]))]).toEqual([
    1,
    { "a:partial": "partial", "a:conflict": "conflict", "a:ttl": "ttl", "b:copy": "copied" },
  ]);
  expect(await redis.call("MGET", "a:partial", "a:conflict", "a:ttl", "a:fine")).toEqual([
    "1",
    "2",
    "new",
    "old",
  ]);
});

it("lists a key whose later write depended on the damage, and keeps the entries of a capped stream", async () => {
  const addEntries = () =>
    send(
      ["XADD", "a:maxlen", "MAXLEN", "~", 1_000, "*", "n", 1],
      ["XADD", "a:minid", "MINID", "~", 5, "*", "n", 1],
    );
  for (let count = 0; count < 5; count++) await addEntries();
  await send(
    ["MSET", "a:lock", "old", "a:float", 100],
    ["RPUSH", "a:stack", "old"],
    ["SET", "a:far", 1, "PXAT", 9e15],
  );
  const period = await damage(
    ["DEL", "a:maxlen", "a:minid", "a:lock", "a:stack", "a:far"],
    ["SET", "a:float", 0],
    ["RPUSH", "a:queue", "bad"],
  );
  await addEntries();
  await send(
    ["SET", "a:lock", "new", "NX"],
    ["INCRBYFLOAT", "a:float", 1.5],
    ["RPUSH", "a:queue", "good"],
    ["LPOP", "a:queue"],
    ["RPUSH", "a:stack", "first", "second"],
    ["RPOP", "a:stack"],
    ["RPUSH", "b:list", 1],
    ["SORT", "b:list", "BY", "nosort", "STORE", "b:sorted"],
  );
  expect(
    (await undo(period, "a:*")).skippedKeys.map(({ key, reason }) => `${key} ${reason}`).toSorted(),
  ).toEqual(["a:float overwritten", "a:lock overwritten", "a:queue consumed"]);
  expect(
    await send(
      ["XLEN", "a:maxlen"],
      ["XLEN", "a:minid"],
      ["LRANGE", "a:stack", 0, -1],
      ["LRANGE", "a:queue", 0, -1],
      ["MGET", "a:lock", "a:far"],
    ),
  ).toEqual([6, 6, ["old", "first"], ["good"], ["new", "1"]]);
});

it("repairs the keys of a too narrow undo again when the period is extended", async () => {
  const fields = Array.from({ length: 600 }, (_, i) => [`field${i}`, i]).flat();
  await send(["SET", "k:count", 10], ["SET", "k:created", "old"], ["HSET", "k:large", ...fields]);
  const early = await damage(["INCR", "k:count"], ["DEL", "k:created"]);
  const late = await damage(["INCR", "k:count"], ["SET", "k:created", "bad"], ["HDEL", "k:large", "field1"]);
  expect(await undo(late, "k:*")).toMatchObject({ code: 0, replaced: 2, deleted: 1 });
  await send(["INCRBY", "k:count", 100], ["HSET", "k:large", "later", 1]);
  expect(await undo(late, "k:*")).toMatchObject({ code: 0, created: 0, replaced: 0, deleted: 0 });

  const whole = `${early.split("..")[0]}..${late.split("..")[1]}`;
  expect(await undo(whole, "k:*")).toMatchObject({ code: 0, created: 1, replaced: 1 });
  expect(await send(["MGET", "k:count", "k:created"], ["HLEN", "k:large"])).toEqual([["110", "old"], 601]);
});

it("loses no write to keys that clients keep writing, and finishes them when it is repeated", async () => {
  await sendEach(50, (i) => ["SET", `count:${i}`, 1_000_000]);
  const period = await runInOwnSeconds(redis, () => sendEach(50, (i) => ["SET", `count:${i}`, 0]));
  let [increments, isWriting] = [0, true];
  const writer = (async () => {
    // oxlint-disable-next-line no-unmodified-loop-condition
    for (; isWriting; increments++) await sendEach(10, (i) => ["INCR", `count:${i}`]);
  })();
  const first = await undo(period, "count:*").finally(() => (isWriting = false));
  await writer;
  expect(first.replaced + (first.skippedByReason.changing ?? 0)).toBe(50);
  expect(await undo(period, "count:*")).toMatchObject({ code: 0, replaced: first.skipped });
  expect(await sendEach(50, (i) => ["GET", `count:${i}`])).toEqual(
    Array.from({ length: 50 }, (_, i) => String(1_000_000 + (i < 10 ? increments : 0))),
  );
});

it("applies nothing twice when a killed undo is repeated", async () => {
  const count = 30_000;
  await sendEach(count, (i) => ["RPUSH", `list:${i}`, "old"]);
  const period = await runInOwnSeconds(redis, () => sendEach(count, (i) => ["DEL", `list:${i}`]));
  await sendEach(count, (i) => ["RPUSH", `list:${i}`, "later"]);
  const child = spawnVedette(
    getCluster().dir,
    "restore",
    "--undo",
    period,
    "--keys",
    "list:*",
    ...IDENTITY,
    "--yes",
  );
  const exited = once(child, "exit");
  const hasStarted = async () => (await redis.call("LLEN", "list:0")) === 2;
  await waitFor("the first key", hasStarted, { timeoutMs: 60_000, intervalMs: 2, maxIntervalMs: 2 });
  const children = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, "utf8").trim().split(" ");
  child.kill("SIGKILL");
  await exited;
  const haveExited = async () => children.every((pid) => getProcessIdentity(Number(pid)) === null);
  await waitFor("the temporary server to exit", haveExited, { timeoutMs: 30_000 });
  await send(["RPUSH", "list:0", "last"], ["RPUSH", `list:${count - 1}`, "last"]);

  const { code, replaced } = await undo(period, "list:*");
  expect([code, replaced > 0 && replaced < count]).toEqual([0, true]);
  expect(await sendEach(count, (i) => ["LRANGE", `list:${i}`, 0, -1])).toEqual(
    Array.from({ length: count }, (_, i) => ["old", "later", ...(i % (count - 1) === 0 ? ["last"] : [])]),
  );
});

it.each([
  ["a switchover", async () => expect((await run("switchover", "--yes")).code).toBe(0)],
  [
    "an AOF rewrite",
    () =>
      Promise.all(
        getCluster()
          .listDataNodeIds()
          .map((node) => getCluster().call(node, "BGREWRITEAOF")),
      ),
  ],
])("follows the archive through %s", async (_, act) => {
  const cluster = getCluster();
  await send(["RPUSH", "list", "old"]);
  const period = await damage(["DEL", "list"]);
  await send(["RPUSH", "list", "later"]);
  await archive();
  await act();
  const master = await cluster.getMaster();
  await cluster.call(master, "RPUSH", "list", "last");
  expect(await undo(period, "list")).toMatchObject({ code: 0, master });
  expect(await cluster.call(master, "LRANGE", "list", "0", "-1")).toEqual(["old", "later", "last"]);
});

it("refuses if the archive has a gap, and prints a key restore that works", async () => {
  const cluster = getCluster();
  await send(["SET", "order", "old"]);
  const period = await damage(["DEL", "order"]);
  await archive();
  expect((await run("restart", "--yes")).code).toBe(0);
  const { code, err } = await run("restore", "--undo", period, "--keys", "order", ...IDENTITY, "--yes");
  expect([code, err]).toEqual([1, expect.stringContaining("cannot be replayed exactly")]);
  const advice = /`vedette (restore --to-time .*?)`/.exec(err)?.[1] ?? "";
  const restored = await run(...advice.replace("FILE", "backup-identity").split(" "), "--yes");
  expect(await cluster.call(await cluster.getMaster(), "GET", "order"), restored.err).toBe("old");
});

it("refuses bad input and writes that it cannot follow, before it changes anything", async () => {
  const period = await damage(["SET", "key", "new"]);
  const [from = "", until = ""] = period.split("..");
  const later = formatTime(getUnixTime() + 3_600);
  for (const [args, code, message] of [
    [[period], 2, "--undo requires --keys"],
    [[from, "--keys", "*"], 2, "needs a period with a start and an end"],
    [[`${until}..2020-01-01T00:00:00Z`, "--keys", "*"], 2, "before its start"],
    [[`${from}..${later}`, "--keys", "*"], 2, "is in the future"],
    [[`yesterday..${until}`, "--keys", "*"], 2, 'reading the time "yesterday"'],
    [[period, "--keys", "*", "--force"], 2, "--undo and --force cannot be combined"],
    [[period, "--keys", "*", "--command", "delete"], 2, 'has no command "delete"'],
    [[period, "cart:1", "--keys", "*"], 2, '"cart:1" is none'],
    [[period, "--keys", "*", "--accept", "changing"], 2, 'cannot accept "changing"'],
    [[period, "--keys", "*", "--into-db", "5"], 2, "another single one in --db"],
    [[period, "--keys", "*", "--db", "1", "--into-db", "0"], 1, "needs an empty database"],
    [[period, "--keys", "other:*"], 1, "no write in that period matches"],
    [[`2020-01-01T00:00:00Z..${until}`, "--keys", "*"], 1, "does not cover 2019-12-31T23:59:59Z"],
  ] as const) {
    const result = await run("restore", "--undo", ...args, ...IDENTITY, "--yes");
    expect([result.code, result.err]).toEqual([code, expect.stringContaining(message)]);
  }
  await send(["SWAPDB", 1, 2]);
  const swapped = await run("restore", "--undo", period, "--keys", "*", ...IDENTITY, "--yes");
  expect([swapped.code, swapped.err]).toEqual([1, expect.stringMatching(/SWAPDB at .*cannot follow/)]);
  expect(await redis.call("GET", "key")).toBe("new");
});

it("matches key patterns as the server does", async () => {
  const random = createSeededRandom(1);
  const createText = (alphabet: string, length: number) =>
    Array.from(
      { length: Math.ceil(random() * length) },
      () => alphabet[Math.floor(random() * alphabet.length)],
    ).join("");
  const keys = [...new Set(Array.from({ length: 300 }, () => createText("abc*]-^\\", 4)))];
  await redis.call("MSET", ...keys.flatMap((key) => [key, ""]));
  for (let round = 0; round < 2_000; round++) {
    const pattern = createText("abc**?[[]]-^\\", 6);
    const matching = keys.filter((key) => matchesKeyPattern(Buffer.from(pattern), Buffer.from(key)));
    expect(matching.toSorted(), pattern).toEqual(
      ((await redis.call("KEYS", pattern)) as string[]).toSorted(),
    );
  }
});
