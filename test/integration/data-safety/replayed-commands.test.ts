import { createHash } from "node:crypto";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import type { Incident } from "../../../src/cluster/incident.ts";
import { archiveAof } from "../../../src/data/archive/write/archive-aof.ts";
import { formatArchiveTime } from "../../../src/data/archive/format/archive-chain.ts";
import { readAofChainCatalog, writeAofChainManifest } from "../../../src/data/archive/format/chain-store.ts";
import { loadBackupOwnerIdentity } from "../../../src/data/catalog/backup-ownership.ts";
import { DirectoryBackupStore } from "../../../src/data/store/directory-store.ts";
import { withNodeConnection } from "../../../src/engine/context.ts";
import type { RedisConnection } from "../../../src/redis/connection.ts";
import { encodeRespCommand } from "../../../src/redis/replication-stream.ts";
import { INCIDENTS_RECORD } from "../../../src/state/incident-record.ts";
import { getLostCommandsBlob, saveKeyDigests, saveLostWrites } from "../../../src/state/lost-writes-store.ts";
import { writeAllTypes } from "../../support/recovery/all-types.ts";
import { runVedetteSync, runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

/** Encodes commands, given as lines of space-separated arguments, in AOF format. */
const toAof = (...lines: string[]) => Buffer.concat(lines.map((line) => encodeRespCommand(line.split(" "))));

const ENTRY_ID = "20260101-000000-redis-master";
const SCRIPT = "EVAL redis.call('SET','planted',1) 0";
const LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)";

describe("stored commands", () => {
  const settings = "redis: { port: BASE, replicas: 1 }\nbackup: { pointInTime: true, compression: none }\n";
  const shared = useSharedCluster(() => LiveCluster.createAndStart(ONE_SENTINEL_YAML + settings));
  let cluster: LiveCluster;
  const run = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);
  const onMaster = async <T>(use: (redis: RedisConnection) => Promise<T>) =>
    withNodeConnection(cluster.ctx, await cluster.getMaster(), use, 20_000);
  const call = (command: string, ...args: string[]) => onMaster((redis) => redis.call(command, ...args));

  beforeEach(async () => {
    cluster = shared();
    await cluster.waitForConvergence();
    await call("FLUSHALL");
    rmSync(join(cluster.topology.stateDir, "lost-writes"), { recursive: true, force: true });
  });

  /** Stores lost writes. `absentKeys` (`DB:KEY`) are recorded as absent on the new master. */
  async function plantLostWrites(aof: Buffer, absentKeys: string[]): Promise<void> {
    const [id, at, node] = [ENTRY_ID, Date.now(), "redis-master"];
    const times = { at, from: at, until: at };
    const counts = {
      commands: 1,
      bytes: aof.length,
      incompleteReason: null,
    };
    const entry = {
      schema: 1 as const,
      id,
      epoch: 1,
      node,
      to: node,
      cause: "",
      advice: "",
      ...times,
      ...counts,
    };
    const { store } = cluster.runtime;
    await getLostCommandsBlob(store, entry).write(
      (async function* () {
        yield aof;
      })(),
    );
    await saveKeyDigests(store, entry, Object.fromEntries(absentKeys.map((key) => [key, "absent"])));
    await saveLostWrites(store, entry);
  }

  it("lost-writes --apply without an ID replays only an open, proven loss, and names the others", async () => {
    const { store } = cluster.runtime;
    onTestFinished(() => store.write(INCIDENTS_RECORD, null));
    await plantLostWrites(toAof("SET lost 1"), ["0:lost"]);
    const applyAll = async (incidents: Incident[]) => {
      await store.write(INCIDENTS_RECORD, incidents);
      const { code, err } = await run("lost-writes", "--apply", "--yes");
      return [code, err.includes(`lost-writes ${ENTRY_ID} --apply`), await call("GET", "lost")];
    };
    const open: Incident = {
      id: ENTRY_ID,
      kind: "lost-writes",
      time: Date.now(),
      node: null,
      message: "lost",
    };
    const acknowledgment = { by: "test", at: Date.now(), reason: "repeated by the clients" };
    for (const incidents of [
      [],
      [{ ...open, acknowledgment }],
      [{ ...open, kind: "possible-loss" as const }],
    ])
      expect(await applyAll(incidents)).toEqual([0, true, null]);
    expect(await applyAll([open])).toEqual([0, false, "1"]);
  });

  it("lost-writes --apply creates no key again after its expiry time", async () => {
    const future = Date.now() + 600_000;
    const aof = toAof(
      "HSET session user ann",
      "PEXPIREAT session 1000",
      "HSET session cart 3",
      "SET quota 10 PXAT 1000",
      "DECR quota",
      "MULTI",
      "INCR rate",
      "PEXPIREAT rate 1000",
      "INCR rate",
      "EXEC",
      `SET live 10 PXAT ${future}`,
      "DECR live",
    );
    await plantLostWrites(aof, ["0:session", "0:quota", "0:rate", "0:live"]);
    expect((await run("lost-writes", ENTRY_ID, "--apply", "--yes")).code).toBe(1);
    expect([await call("KEYS", "*"), await call("GET", "live")]).toEqual([["live"], "9"]);
  });

  it("lost-writes --apply skips a transaction that contains a command other than a write to keys", async () => {
    await call("SET", "bystander", "1");
    const forbidden = ["ACL SETUSER thief on nopass +@all", SCRIPT, "FLUSHALL"];
    const transactions = forbidden.flatMap((line) => ["MULTI", "SET a 1", line, "EXEC"]);
    await plantLostWrites(toAof("MULTI", "SET b 1", "INCR b", "EXEC", ...transactions), ["0:a", "0:b"]);
    const { out } = await run("lost-writes", ENTRY_ID, "--apply", "--yes");
    expect(await call("ACL", "USERS")).not.toContain("thief");
    expect(await call("MGET", "a", "planted", "bystander", "b")).toEqual([null, null, "1", "2"]);
    expect(out).toMatch(/2 writes replayed, 6 skipped \(still saved\)\n.*: ACL, EVAL, FLUSHALL/);
  });

  it("lost-writes --apply skips every later write to the keys of a skipped write, also in a later batch", async () => {
    const order = ["MULTI", "HSET order:1 item book", "RPUSH orders 1", "EXEC", "HSET order:1 status paid"];
    const flush = ["SELECT 1", "FLUSHDB", "INCR hits", "SELECT 0"];
    const fillers = Array.from({ length: 5_000 }, () => "INCR counter");
    const aof = toAof(...order, ...flush, ...fillers, "HSET order:1 status shipped");
    await plantLostWrites(aof, ["0:order:1", "0:orders", "0:counter", "1:hits"]);
    await call("RPUSH", "orders", "2");
    const { out, err } = await run("lost-writes", ENTRY_ID, "--apply", "--yes");
    expect(await call("HGETALL", "order:1")).toEqual([]);
    expect(await call("GET", "counter")).toBe("5000");
    expect(err).toContain("5000 writes can be replayed, 6 skipped");
    expect(out).toContain("5000 writes replayed, 6 skipped");
    await run("lost-writes", ENTRY_ID, "--apply", "--yes");
    expect(await call("EXISTS", "order:1")).toBe(0);
  });

  it("lost-writes --apply continues after an interruption, and repeats no write whose key is back in its old state", async () => {
    const fillers = Array.from({ length: 4_999 }, () => "INCR counter");
    await plantLostWrites(toAof("RPUSH queue job", ...fillers, "SET later 1"), [
      "0:queue",
      "0:counter",
      "0:later",
    ]);
    // The second batch fails, before the replay has removed the first one from the saved writes.
    const user = String(await call("ACL", "WHOAMI"));
    await call("ACL", "SETUSER", user, "-set");
    const interrupted = await run("lost-writes", ENTRY_ID, "--apply", "--yes");
    await call("ACL", "SETUSER", user, "+set");
    expect([interrupted.code, await call("LPOP", "queue")]).toEqual([1, "job"]);
    const { out } = await run("lost-writes", ENTRY_ID, "--apply", "--yes");
    expect(await call("LLEN", "queue")).toBe(0);
    expect(await call("MGET", "counter", "later")).toEqual(["4999", "1"]);
    expect(out).toContain("an interrupted replay may already have written: 5000");
  });

  it("lost-writes --json --values has complete arguments, also binary ones", async () => {
    const [text, binary] = ["é".repeat(5_000), Buffer.from([0xff, 0x00])];
    await plantLostWrites(
      Buffer.concat([toAof(`SET a ${text}`), encodeRespCommand(["SET", "b", binary])]),
      [],
    );
    expect(
      JSON.parse((await run("lost-writes", "--json", "--values")).out).lostWrites[0].writes,
    ).toMatchObject([{ arguments: ["a", text] }, { argumentsBase64: ["Yg==", binary.toString("base64")] }]);
    expect((await run("lost-writes", "--values")).out).toContain(
      "--json --values` for the complete arguments",
    );
  });

  it("lost-writes --export writes only data commands and reports the commands that it skipped", async () => {
    const aof = toAof(
      "SET a 1",
      "PUBLISH __sentinel__:hello x",
      "MULTI",
      "SET b 1",
      SCRIPT,
      "EXEC",
      "FLUSHDB",
    );
    await plantLostWrites(aof, []);
    const file = join(cluster.dir, "exported.aof");
    const { code, err } = await run("lost-writes", "--export", file);
    expect(readFileSync(file, "latin1")).toBe(String(toAof("SELECT 0", "SET a 1", "SELECT 0", "FLUSHDB")));
    expect([code, err]).toEqual([1, expect.stringContaining("EVAL")]);
  });

  it("lost-writes --apply checks the destination of COPY and MOVE in another database", async () => {
    const aof = toAof("SET k lost", "COPY k k DB 3", "COPY k k DB 1 REPLACE", "SET m lost", "MOVE m 2");
    await plantLostWrites(aof, ["0:k", "1:k", "0:m", "2:m", "3:k"]);
    const callInDatabase = (db: number, ...command: [string, ...string[]]) =>
      onMaster(async (redis) => (await redis.callPipelined([["SELECT", db], command]))[1]);
    await callInDatabase(1, "SET", "k", "newer");
    await callInDatabase(2, "SET", "m", "newer");
    const { out } = await run("lost-writes", ENTRY_ID, "--apply", "--yes");
    expect([await callInDatabase(1, "GET", "k"), await callInDatabase(3, "GET", "k")]).toEqual([
      "newer",
      "lost",
    ]);
    expect(out).toMatch(/3 writes replayed, 2 skipped \(still saved\)\n.*: k \(db 1\), m \(db 2\)/);
  });

  it("lost-writes --apply does not write to database 0 in place of a database that does not exist", async () => {
    await plantLostWrites(toAof("SELECT 99", "SET k lost"), ["99:k"]);
    await run("lost-writes", ENTRY_ID, "--apply", "--yes");
    expect(await call("GET", "k")).toBeNull();
  });

  it("lost-writes --apply writes nothing if the server denies WATCH", async () => {
    await plantLostWrites(toAof("SET k lost"), ["0:k"]);
    const user = String(await call("ACL", "WHOAMI"));
    await call("ACL", "SETUSER", user, "-watch");
    const { code, err } = await run("lost-writes", ENTRY_ID, "--apply", "--yes");
    await call("ACL", "SETUSER", user, "+watch");
    expect(await call("GET", "k")).toBeNull();
    expect([code, err]).toEqual([1, expect.stringContaining("WATCH")]);
  });

  it("lost-writes --apply stops writing to a key that has become too large to compare between two batches", async () => {
    const fillers = Array.from({ length: 4_999 }, () => "INCR counter");
    const aof = toAof(`SET large ${"x".repeat(100_000)}`, ...fillers, "SET large lost");
    await plantLostWrites(aof, ["0:large", "0:counter"]);
    // A value above the digest limit has no known state, so a client's write cannot be ruled out.
    const { out } = await run("lost-writes", ENTRY_ID, "--apply", "--yes");
    expect(out).toMatch(/5000 writes replayed, 1 skipped \(still saved\)\n.*: large/);
  });

  it("lost-writes --apply keeps a value that a client writes between two batches", async () => {
    const fillers = Array.from({ length: 4_999 }, (_, i) => `filler${i}`);
    const writes = fillers.map((key) => `SET ${key} 1`);
    // The blocked client writes to `list` directly after the transaction that creates `trigger`.
    const transaction = ["MULTI", "RPUSH list lost", "RPUSH trigger newer", "EXEC"];
    const aof = toAof(...writes, ...transaction, "DEL list", "INCR filler0", "INCR filler4998");
    await plantLostWrites(
      aof,
      [...fillers, "trigger", "list"].map((key) => `0:${key}`),
    );
    const client = onMaster((redis) => redis.callWithTimeout(120_000, "BRPOPLPUSH", "trigger", "list", 0));
    const isBlocked = async () => /^blocked_clients:1/m.test(String(await call("INFO", "clients")));
    await waitFor("the client to block", isBlocked, {
      timeoutMs: 10_000,
      describeState: () => call("INFO", "clients"),
    });
    const { out } = await run("lost-writes", ENTRY_ID, "--apply", "--yes");
    await client;
    expect(await call("LRANGE", "list", "0", "-1")).toEqual(["newer", "lost"]);
    expect(await call("MGET", "filler0", "filler4998")).toEqual(["2", "2"]);
    expect(out).toMatch(/5003 writes replayed, 1 skipped \(still saved\)\n.*: list/);
  });

  it("restore --to-time --dry-run refuses an archive segment that contains a script", async () => {
    const store = new DirectoryBackupStore(cluster.topology.backup.dir);
    await archiveAof(cluster.ctx, store, new AbortController().signal);
    const [chain] = (await readAofChainCatalog(store, await loadBackupOwnerIdentity(cluster.ctx))).own;
    if (chain === undefined) throw new Error("the archive has no chain");
    const content = toAof(SCRIPT);
    const [file, bytes] = [`${chain.id}.000001.aof`, content.length];
    writeFileSync(join(store.location, file), content);
    const sha256 = createHash("sha256").update(content).digest("hex");
    const segment = {
      file,
      aof: "x",
      start: 0,
      end: bytes,
      bytes,
      sha256,
      firstTime: null,
      lastTime: null,
      startsWithTime: false,
    };
    await writeAofChainManifest(store, { ...chain, segments: [segment], until: chain.from + 1_000 });
    expect(await run("restore", "--to-time", formatArchiveTime(chain.from), "--dry-run")).toMatchObject({
      code: 1,
      err: expect.stringContaining("contains the command EVAL"),
    });
  });

  /** Creates an AOF directory with only a base file. */
  function createAofDir(base: Buffer): string {
    const dir = join(mkdtempSync(join(cluster.dir, "aof-")), "appendonlydir");
    mkdirSync(dir);
    writeFileSync(join(dir, "a.base"), base);
    writeFileSync(join(dir, "a.manifest"), "file a.base seq 1 type b\n");
    return dir;
  }

  it("restore from a directory refuses commands other than writes in an AOF base and after an RDB preamble", async () => {
    await call("SAVE");
    const rdb = readFileSync(join(cluster.topology.redis.nodes[0].dataDir, "dump.rdb"));
    const library = encodeRespCommand(["FUNCTION", "LOAD", LIBRARY]);
    const bases = {
      EVAL: Buffer.concat([rdb, toAof("MULTI", SCRIPT, "EXEC")]),
      FCALL: Buffer.concat([library, toAof("FCALL one 0")]),
      EVAL_RO: toAof("EVAL_RO return 0"),
      CLIENT: toAof("CLIENT PAUSE 1"),
    };
    for (const [name, base] of Object.entries(bases))
      expect(await run("restore", createAofDir(base), "--dry-run")).toMatchObject({
        code: 1,
        err: expect.stringContaining(`contains the command ${name}`),
      });
  });

  it("restore from a directory loads every data type and function libraries from an AOF base", async () => {
    const keys = await onMaster((redis) => writeAllTypes(redis, "one", "base:"));
    // Redis 8.8 cannot write a vector set in AOF format.
    const deleted = Number(await call("DEL", "base:vectorset"));
    await call("FUNCTION", "LOAD", "REPLACE", LIBRARY);
    await call("CONFIG", "SET", "aof-use-rdb-preamble", "no");
    await call("BGREWRITEAOF");
    const waitForPersistenceInfo = (pattern: RegExp) =>
      waitFor(
        `${pattern} in INFO persistence`,
        async () => pattern.test(String(await call("INFO", "persistence"))),
        { timeoutMs: 20_000, describeState: () => call("INFO", "persistence") },
      );
    await waitForPersistenceInfo(/aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0/);
    keys.push(...(await onMaster((redis) => writeAllTypes(redis, "one", "increment:"))));
    await call("PFCOUNT", "increment:hyperloglog");
    await call("SCRIPT", "LOAD", "return 1");
    await call("SCRIPT", "FLUSH");
    await call("EVAL", "return redis.call('SET', KEYS[1], 1)", "1", "scripted");
    await waitForPersistenceInfo(/aof_buffer_length:0/);
    const dir = join(cluster.dir, "copied");
    cpSync(join(cluster.topology.redis.nodes[0].dataDir, "appendonlydir"), dir, { recursive: true });
    expect(readFileSync(join(dir, "appendonly.aof.manifest"), "utf8")).toContain("base.aof");
    const { out, err } = runVedetteSync(cluster.dir, "restore", dir, "--inspect", "--", "DBSIZE");
    expect(out.trim(), err).toBe(String(keys.length - deleted + 1));
  });
});
