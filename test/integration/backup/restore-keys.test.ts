import { beforeEach, expect, it, onTestFinished } from "vitest";
import { connectNode, requireNode } from "../../../src/engine/context.ts";
import { withKeySource } from "../../../src/features/restore/keys/key-source.ts";
import {
  restoreKeysOperation,
  type KeyRestorePlan,
  type KeyRestoreResult,
} from "../../../src/features/restore/keys/restore-keys.ts";
import { loadBackupOwnerIdentity } from "../../../src/data/catalog/backup-ownership.ts";
import { openBackupStore } from "../../../src/data/store/open-store.ts";
import { queryInfo, type RedisConnection } from "../../../src/redis/connection.ts";
import { getMemoryInfo } from "../../../src/redis/info.ts";
import { withUnlockedTempDir } from "../../../src/runtimes/shared/node-data/work-dir.ts";
import { readAllTypes, writeAllTypes } from "../../support/recovery/all-types.ts";
import { runVedetteInProcess, runVedetteSync } from "../../support/cli.ts";
import { isCommandField, readDocumentedFields } from "../../support/pages/documented-fields.ts";
import { FORCED_FAILOVERS_YAML, LiveCluster } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const getCluster = useSharedCluster(() =>
  LiveCluster.createAndStart(
    `redis: { port: BASE, replicas: 1 }\n${FORCED_FAILOVERS_YAML}backup: { pointInTime: true }\n`,
  ),
);
let redis: RedisConnection;

async function connectToMaster(): Promise<RedisConnection> {
  const cluster = getCluster();
  const connection = await connectNode(
    cluster.ctx,
    requireNode(cluster.topology, await cluster.getMaster()),
    30_000,
  );
  onTestFinished(() => connection.close());
  return connection;
}

beforeEach(async () => {
  await getCluster().waitForConvergence();
  redis = await connectToMaster();
  await redis.call("FLUSHALL");
});

const run = (...args: string[]) => runVedetteInProcess(getCluster().dir, ...args);

async function backUp(): Promise<string> {
  await redis.call("WAIT", 1, 10_000);
  const { out, err, code } = await run("backup", "--json");
  expect(code, err).toBe(0);
  return (JSON.parse(out) as { id: string }).id;
}

async function restoreKeys(...args: string[]) {
  const { out, err, code } = await run("restore", ...args, "--yes", "--json");
  expect(out, err).not.toBe("");
  return { code, ...(JSON.parse(out) as object) };
}

/** Writes the keys `PREFIX1` to `PREFIXcount`, with values of `bytes` that compress badly. */
function fill(prefix: string, count: number, bytes = 40): Promise<unknown> {
  const script = `for i = 1, ARGV[2] do
    local parts = {}
    for j = 1, ARGV[3] / 40 do parts[j] = redis.sha1hex(i .. ':' .. j) end
    redis.call('SET', ARGV[1] .. i, table.concat(parts))
  end`;
  return redis.call("EVAL", script, 0, prefix, count, bytes);
}

/** Changes settings of the master until the test ends. */
async function configure(settings: Record<string, string | number>): Promise<void> {
  for (const [name, value] of Object.entries(settings)) {
    const [, previous] = (await redis.call("CONFIG", "GET", name)) as [string, string];
    await redis.call("CONFIG", "SET", name, value);
    onTestFinished(async () => void (await redis.call("CONFIG", "SET", name, previous)));
  }
}

/** Runs the operation directly, so that a test can act after the plan and between two batches. */
async function restoreWithHooks(
  id: string,
  hooks: {
    afterPlan?: () => Promise<unknown>;
    onBatch?: () => void;
    overwrite?: boolean;
    signal?: AbortSignal;
  },
): Promise<{ plan: KeyRestorePlan; result: KeyRestoreResult }> {
  const { ctx, dir: cwd } = getCluster();
  const { signal = new AbortController().signal, overwrite = false } = hooks;
  const repository = {
    store: await openBackupStore(ctx, null, cwd, () => {}),
    owner: await loadBackupOwnerIdentity(ctx),
  };
  const options = {
    identities: [],
    keepExpired: false,
    force: false,
    action: "restoring",
    signal,
    onBytes: () => {},
  };
  return withUnlockedTempDir(ctx.topology, (dir) =>
    withKeySource(
      { ctx, ...repository, ...options, source: id, cwd, dir },
      () => {},
      async (source) => {
        const onProgress = (phase: string, done: number) =>
          phase === "copying" && done > 0 ? hooks.onBatch?.() : undefined;
        const request = { source, patterns: ["*"], overwrite, action: "restoring", signal, onProgress };
        const { plan } = await restoreKeysOperation.propose(ctx, request, true);
        await hooks.afterPlan?.();
        return { plan, result: await restoreKeysOperation.run(ctx, request, plan, signal) };
      },
    ),
  );
}

it("copies the missing keys of every type with their TTLs and databases, and changes no other key", async () => {
  const binaryName = Buffer.from([...Buffer.from("types:"), 0xff, 0x00, 0x1b, 0xc3]);
  const binaryValue = Buffer.from([0xfe, 0x00, 0x80]);
  await writeAllTypes(redis);
  await redis.call(
    "MSET",
    binaryName,
    binaryValue,
    "types:changed",
    "old",
    "types:same",
    "same",
    "other",
    "old",
  );
  const expected = await readAllTypes(redis);
  await redis.callPipelined([
    ["SELECT", 3],
    ["SET", "types:elsewhere", "3"],
    ["SELECT", 0],
  ]);
  const id = await backUp();
  await redis.call("FLUSHALL");
  await redis.call("MSET", "types:changed", "new", "types:same", "same", "types:newer", "new");
  const missing = Object.keys(expected).length + 2;

  const plan = await restoreKeys(id, "--keys", "types:*", "--dry-run");
  expect(plan).toMatchObject({
    code: 0,
    missing,
    different: 1,
    equal: 1,
    unknown: 0,
    databases: { db3: { missing: 1 } },
  });
  const { out } = await run("restore", id, "--keys", "types:??\x1b?", "--dry-run");
  expect(out).toContain(String.raw`db0 types:\xff\x00\x1b\xc3`);
  const unconfirmed = await run("restore", id, "--keys", "types:*");
  expect(unconfirmed.code).not.toBe(0);
  expect(unconfirmed.err).toMatch(
    /1 different: will be kept; --overwrite replaces them\n\s+db0 types:changed/,
  );
  expect(await redis.call("DBSIZE")).toBe(3);

  const { code, ...result } = await restoreKeys(id, "--keys", "types:*");
  expect({ code, ...result }).toMatchObject({
    code: 0,
    created: missing,
    overwritten: 0,
    kept: 1,
    equal: 1,
    stopped: null,
  });
  expect(Object.keys(result).filter(isCommandField).toSorted()).toEqual(
    readDocumentedFields("restore --keys").toSorted(),
  );
  expect(await readAllTypes(redis)).toEqual(expected);
  expect(await redis.callPipelinedBinary([["GET", binaryName]], 5_000)).toEqual([binaryValue]);
  expect(await redis.call("MGET", "types:changed", "types:newer", "other", "types:elsewhere")).toEqual([
    "new",
    "new",
    null,
    null,
  ]);
  expect(
    await redis.callPipelined([
      ["SELECT", 3],
      ["GET", "types:elsewhere"],
      ["SELECT", 0],
    ]),
  ).toEqual(["OK", "3", "OK"]);

  expect(await restoreKeys(id, "--keys", "types:[cn]*", "--overwrite")).toMatchObject({
    code: 0,
    created: 0,
    overwritten: 1,
  });
  expect(await redis.call("MGET", "types:changed", "types:newer")).toEqual(["old", "new"]);
  expect((await run("history")).out).toContain("0 created, 1 overwritten");
});

it("counts the keys to copy by database and prefix, copies only from the databases of --db, and refuses an unknown one", async () => {
  await fill("session:", 100);
  await redis.call("SELECT", 1);
  await fill("page:", 20);
  const id = await backUp();
  await redis.call("FLUSHALL");
  expect((await run("restore", id, "--keys", "*", "--dry-run")).out).toContain(
    "  100 db0 session:*\n   20 db1 page:*\n",
  );
  expect(await run("restore", id, "--keys", "*", "--db", "1,7", "--yes")).toMatchObject({
    code: 2,
    err: expect.stringMatching(/no keys in database 7.*0 \(100 keys\), 1 \(20 keys\)/s),
  });
  for (const args of [
    ["--db", "1"],
    ["--keys", "*", "--db", "db1"],
  ])
    expect((await run("restore", id, ...args, "--yes")).code).toBe(2);
  expect(await restoreKeys(id, "--keys", "*", "--db", "1")).toMatchObject({ code: 0, created: 20 });
  expect(await redis.call("INFO", "keyspace")).toMatch(/^# Keyspace\s+db1:keys=20,\S+\s*$/);
});

it("names a function library that it does not bring back, before and after the copy", async () => {
  const load = (name: string) =>
    redis.call(
      "FUNCTION",
      "LOAD",
      `#!lua name=${name}\nredis.register_function('${name}', function() return 1 end)`,
    );
  onTestFinished(async () => void (await redis.call("FUNCTION", "FLUSH")));
  await Promise.all([load("billing"), load("kept"), redis.call("SET", "key", "1")]);
  const id = await backUp();
  await Promise.all([redis.call("FUNCTION", "DELETE", "billing"), redis.call("FLUSHALL")]);
  const notice = expect.stringContaining("does not bring back these function libraries: billing. ");
  expect(await run("restore", id, "--keys", "*", "--yes")).toMatchObject({
    code: 0,
    err: notice,
    out: notice,
  });
  const listed = runVedetteSync(
    getCluster().dir,
    "restore",
    id,
    "--inspect",
    "--",
    "FUNCTION",
    "LIST",
    "WITHCODE",
  );
  expect(listed.out).toContain("#!lua name=billing");
});

it("counts a value as equal in any encoding, and as different if only its TTL or consumer group differs", async () => {
  const members = Array.from({ length: 1_000 }, (_, i) => `member-${i}`);
  const write = async (order: string[]) => {
    await redis.call("SADD", "same:set", ...order);
    await redis.call("HSET", "same:hash", "a", "1", "b", "2");
    await redis.call("ZADD", "same:zset", "0.1", "a", "2", "b");
  };
  await write(members);
  await redis.call("SET", "differs:ttl", "value");
  await redis.call("SADD", "differs:set", ...members);
  await redis.call("XADD", "differs:group", "1-1", "field", "value");
  await redis.call("XGROUP", "CREATE", "differs:group", "group", 0);
  const names = ["same:set", "same:hash", "same:zset"];
  const dump = () =>
    redis.callPipelinedBinary(
      names.map((name) => ["DUMP", name]),
      5_000,
    );
  const payloads = await dump();
  const id = await backUp();
  await configure({ "hash-max-listpack-entries": 0, "zset-max-listpack-entries": 0 });
  await redis.call("DEL", ...names);
  await write(members.toReversed());
  for (const [i, payload] of (await dump()).entries()) if (i > 0) expect(payload).not.toEqual(payloads[i]);
  await redis.call("EXPIRE", "differs:ttl", 3_600);
  await redis.callPipelined([
    ["SREM", "differs:set", "member-7"],
    ["SADD", "differs:set", "member-x"],
  ]);
  await redis.call("XREADGROUP", "GROUP", "group", "consumer", "STREAMS", "differs:group", ">");

  expect(await restoreKeys(id, "--keys", "same:*", "--dry-run")).toMatchObject({
    equal: 3,
    different: 0,
    unknown: 0,
  });
  expect(await restoreKeys(id, "--keys", "differs:*", "--dry-run")).toMatchObject({
    equal: 0,
    different: 3,
    unknown: 0,
  });
});

it("restores a key that has expired since only with --keep-expired", async () => {
  await redis.call("SET", "expiring", "value", "PX", 4_000);
  const id = await backUp();
  await waitFor("the key to expire", async () => (await redis.call("EXISTS", "expiring")) === 0, {
    timeoutMs: 10_000,
    describeState: () => redis.call("PTTL", "expiring"),
  });
  expect(await restoreKeys(id, "--keys", "*", "--dry-run")).toMatchObject({ missing: 0, expiredInSource: 1 });
  expect(await restoreKeys(id, "--keys", "*", "--keep-expired")).toMatchObject({ code: 0, created: 1 });
  expect(await redis.call("PTTL", "expiring")).toBe(-1);
});

it("copies keys from a point in time", async () => {
  await run("backup", "archive");
  await redis.call("SET", "timed", "before");
  const time = Math.ceil(Date.now() / 1000) * 1000 + 1_000;
  await waitFor("the second after the recovery time to pass", async () => Date.now() > time + 1_100, {
    timeoutMs: 10_000,
  });
  await redis.call("DEL", "timed");
  await redis.call("WAIT", 1, 10_000);
  const toTime = new Date(time).toISOString().replace(".000", "");
  const isCovered = async () => {
    await run("backup", "archive");
    return (await run("restore", "--to-time", toTime, "--keys", "timed", "--yes")).code === 0;
  };
  await waitFor(`a successful key restore to ${toTime}`, isCovered, {
    timeoutMs: 20_000,
    intervalMs: 1_000,
    describeState: () => run("restore", "--to-time", toTime, "--keys", "timed", "--dry-run"),
  });
  expect(await redis.call("GET", "timed")).toBe("before");
});

it.each([
  { policy: "allkeys-lru", count: 3_000, bytes: 4_000 },
  { policy: "allkeys-lru", count: 40_000, bytes: 40 },
  { policy: "noeviction", count: 30, bytes: 400_000 },
])(
  "stops before maxmemory with $policy and values of $bytes bytes, and continues in a second run",
  async ({ policy, count, bytes }) => {
    await fill("lost:", count, bytes);
    const id = await backUp();
    await redis.call("FLUSHALL", "SYNC");
    await fill("live:", 100);
    await redis.call("CONFIG", "RESETSTAT");
    const { usedBytes } = getMemoryInfo(await queryInfo(redis, "memory"));
    await configure({ maxmemory: (usedBytes ?? 0) + 5_000_000, "maxmemory-policy": policy });

    const result = await restoreKeys(id, "--keys", "lost:*");
    const created = Number(await redis.call("DBSIZE")) - 100;
    expect(result).toMatchObject({
      code: 1,
      created,
      remaining: count - created,
      stopped: { cause: "memory" },
    });
    expect(created).toBeGreaterThan(0);
    expect(await restoreKeys(id, "--keys", "lost:*", "--dry-run")).toMatchObject({
      missing: count - created,
    });
    await redis.call("SET", "live:1", "the application can still write");
    expect(await redis.call("INFO", "stats")).toMatch(/^evicted_keys:0\r$/m);

    await redis.call("CONFIG", "SET", "maxmemory", 0);
    expect(await restoreKeys(id, "--keys", "lost:*")).toMatchObject({
      code: 0,
      created: count - created,
      equal: created,
    });
  },
);

it("keeps a key that a client creates after the plan, even with --overwrite", async () => {
  await redis.call("MSET", "recreated", "old", "changed", "old", "unchanged", "old");
  const id = await backUp();
  await redis.callPipelined([
    ["DEL", "recreated"],
    ["SET", "changed", "new"],
  ]);
  const afterPlan = () => redis.call("MSET", "recreated", "client", "unchanged", "client");
  const { result } = await restoreWithHooks(id, { afterPlan, overwrite: true });
  expect(result).toMatchObject({
    created: 0,
    overwritten: 1,
    createdByClients: 1,
    remaining: 0,
    stopped: null,
  });
  expect(await redis.call("MGET", "recreated", "changed", "unchanged")).toEqual(["client", "old", "client"]);
});

it("saves or keeps every write that a client makes during --overwrite", async () => {
  const keys = Array.from({ length: 300 }, (_, i) => `set:${i}`);
  await redis.callPipelined(keys.map((key) => ["SADD", key, "old"]));
  const id = await backUp();
  await redis.callPipelined(keys.map((key) => ["SADD", key, "bad"]));
  let [written, isWriting] = [0, true];
  const writer = (async () => {
    // oxlint-disable-next-line no-unmodified-loop-condition
    for (; isWriting; written++) await redis.call("SADD", keys[written % keys.length] ?? "", written);
  })();
  const result = await restoreKeys(id, "--keys", "set:*", "--overwrite").finally(() => (isWriting = false));
  await writer;
  const { overwritten, savedValues } = result as Partial<KeyRestoreResult>;
  expect(overwritten).toBeGreaterThan(0);
  expect(savedValues?.keys).toBe(overwritten);
  const live = (await redis.call("SUNION", ...keys)) as string[];
  const saved = runVedetteSync(
    getCluster().dir,
    "restore",
    savedValues?.id ?? "",
    "--inspect",
    "--",
    "SUNION",
    ...keys,
  );
  const kept = new Set([...live, ...saved.out.split("\n")]);
  expect(Array.from({ length: written }, (_, i) => String(i)).filter((member) => !kept.has(member))).toEqual(
    [],
  );
});

it("copies the keys of every pattern once", async () => {
  await redis.call("MSET", "cart:1", 1, "order:1", 1, "order:2", 1, "other", 1);
  const id = await backUp();
  await redis.call("FLUSHALL");
  expect(await restoreKeys(id, "--keys", "cart:*", "--keys", "order:*", "--keys", "*:1")).toMatchObject({
    code: 0,
    created: 3,
  });
  expect(await redis.call("DBSIZE")).toBe(3);
});

it("copies a large key, and names a key that exceeds the size limit", async () => {
  await configure({ maxmemory: 0 });
  await redis.call("EVAL", "for i = 1, 200000 do redis.call('HSET', 'large', i, i) end", 0);
  await redis.call("SETRANGE", "huge", 121 * 1024 * 1024, "x");
  const id = await backUp();
  await redis.call("FLUSHALL");
  const failures = [{ db: 0, key: "huge", reason: expect.stringContaining("the limit is 120 MiB") }];
  expect(await restoreKeys(id, "--keys", "*")).toMatchObject({ code: 1, created: 1, failed: 1, failures });
  expect(await redis.call("HLEN", "large")).toBe(200_000);
  expect(await restoreKeys(id, "--keys", "large", "--dry-run")).toMatchObject({ equal: 1 });
});

it("stops with the server's reason if an ACL denies RESTORE", async () => {
  await fill("key:", 10);
  const id = await backUp();
  await redis.call("FLUSHALL");
  const user = String(await redis.call("ACL", "WHOAMI"));
  await redis.call("ACL", "SETUSER", user, "-restore");
  onTestFinished(async () => void (await redis.call("ACL", "SETUSER", user, "+@all")));
  const stopped = { cause: "error", message: expect.stringContaining("NOPERM") };
  expect(await restoreKeys(id, "--keys", "*")).toMatchObject({ code: 1, created: 0, remaining: 10, stopped });
});

it("reports what it has copied when it is interrupted", async () => {
  await fill("key:", 2_000);
  const id = await backUp();
  await redis.call("FLUSHALL");
  const controller = new AbortController();
  const { result } = await restoreWithHooks(id, {
    signal: controller.signal,
    onBatch: () => controller.abort(),
  });
  expect(result).toMatchObject({ created: 500, remaining: 1_500, stopped: { cause: "interrupted" } });
  expect(await redis.call("DBSIZE")).toBe(500);
});

it("reports a failover that replaces the running master during the copy, and completes on the new master in a second run", async () => {
  const cluster = getCluster();
  await fill("key:", 50_000);
  const id = await backUp();
  await redis.call("FLUSHALL");
  let failover: Promise<unknown> | undefined;
  const { result } = await restoreWithHooks(id, {
    onBatch: () =>
      void (failover ??= cluster.call("redis-sentinel-1", "SENTINEL", "FAILOVER", cluster.topology.name)),
  });
  await failover;
  expect(result.stopped?.cause).toBe("failover");
  await cluster.waitForConvergence();
  expect(await restoreKeys(id, "--keys", "*")).toMatchObject({ code: 0, master: await cluster.getMaster() });
  expect(await (await connectToMaster()).call("DBSIZE")).toBe(50_000);
});

it.each([
  [["--overwrite"], "--overwrite requires --keys"],
  [["--keys", "*", "--accept", "ttl"], "--accept requires --undo"],
  [["--keys", "cart:1", "cart:2"], "expected one source, but got 2"],
  [["--keys", ""], "the pattern is empty"],
  [["--keys", "*", "--rollback"], "--keys and --rollback cannot be combined"],
  [["--keys", "*", "--node", "redis-master"], "--keys and --node cannot be combined"],
])("refuses %j instead of replacing all data", async (args, message) => {
  expect(await run("restore", "latest", "--yes", ...args)).toMatchObject({
    code: 2,
    err: expect.stringContaining(message),
  });
});
