import { spawn, spawnSync } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { Readable } from "node:stream";
import { gunzipSync, gzipSync } from "node:zlib";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { VedetteError } from "../../src/errors.ts";
import { backup as backupWith } from "../../src/operations/backup/backup.ts";
import { deleteVerb } from "../../src/operations/backup/kept/delete-backups.ts";
import { ownerOf } from "../../src/operations/backup/kept/owner.ts";
import { pruneVerb } from "../../src/operations/backup/kept/retention.ts";
import type { BackupRequest } from "../../src/operations/backup/take.ts";
import { totalOf, type BackupManifest } from "../../src/operations/backup/manifest.ts";
import { withScratch } from "../../src/operations/backup/proof/scratch-server.ts";
import { DirectoryStore } from "../../src/operations/backup/store/directory-store.ts";
import { verifyBackups } from "../../src/operations/backup/verify-backups.ts";
import type { Context } from "../../src/operations/context.ts";
import { readHistory } from "../../src/runtimes/history.ts";
import { connect, type RedisConnection } from "../../src/redis/client.ts";
import type { Program, RedisProgram, Runtime } from "../../src/runtimes/runtime.ts";
import { vedetteInline, vedetteRunning } from "../kit/cli.ts";
import { freePorts, LiveCluster, ONE_SENTINEL } from "../kit/live-cluster.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";
import { Writer } from "../kit/writer.ts";
import { waitFor } from "../kit/wait-timeout.ts";

const shared = sharedCluster(() => LiveCluster.started(ONE_SENTINEL));
let cluster: LiveCluster;
let dir: string;

beforeEach(async () => {
  cluster = shared();
  dir = cluster.topology.backupDir;
  await cluster.settled();
});

afterEach(() => rmSync(dir, { recursive: true, force: true }));

const store = () => new DirectoryStore(dir);
const backup = (ctx: Context, signal: AbortSignal, wish: Partial<BackupRequest> = {}) =>
  backupWith(ctx, { store: store(), from: null, full: false, ...wish }, signal);
const never = new AbortController().signal;
const listing = () => readdirSync(dir).toSorted();

/** Every key with its serialized value and time to live, per database. */
async function contents(redis: RedisConnection): Promise<Record<string, unknown>> {
  const found: Record<string, unknown> = {};
  for (const database of [0, 3]) {
    await redis.call("SELECT", database);
    for (const key of (await redis.call("KEYS", "*")) as string[]) {
      const dump = String(
        await redis.call("EVAL", "return redis.sha1hex(redis.call('DUMP', KEYS[1]))", 1, key),
      );
      found[`${database}/${key}`] = [dump, await redis.call("PEXPIRETIME", key)];
    }
  }
  return found;
}

/** The data that a server of its own finds in the backup. */
async function loaded(file: string): Promise<Record<string, unknown>> {
  const home = mkdtempSync(join(tmpdir(), "vedette-load-"));
  writeFileSync(join(home, "dump.rdb"), gunzipSync(readFileSync(file)));
  const port = await freePorts(1);
  const server = spawn(
    "redis-server",
    ["--port", String(port), "--bind", "127.0.0.1", "--dir", home, "--save", ""],
    {
      stdio: "ignore",
    },
  );
  const ended = new Promise((resolve) => server.once("exit", resolve));
  try {
    const open = () => connect({ host: "127.0.0.1", port, deadlineMs: 500 }).catch(() => null);
    const redis = await until(open, { deadlineMs: 10_000 });
    if (redis === null) throw new Error("the scratch server did not start");
    return await contents(redis).finally(() => redis.close());
  } finally {
    server.kill("SIGKILL");
    await ended;
    rmSync(home, { recursive: true, force: true });
  }
}

async function onMaster<T>(use: (redis: RedisConnection) => Promise<T>): Promise<T> {
  const { master } = await cluster.look();
  if (master === null) throw new Error("no master");
  const { host, port } = master;
  const redis = await connect({ host, port, ...cluster.ctx.access, deadlineMs: 2_000 });
  return use(redis).finally(() => redis.close());
}

function readManifest(id: string): BackupManifest {
  return JSON.parse(readFileSync(join(dir, `${id}.json`), "utf8")) as BackupManifest;
}

/** The cluster's context with some of the runtime replaced. */
function withRuntime(changes: Partial<Runtime>): Context {
  return { ...cluster.ctx, runtime: Object.assign(Object.create(cluster.runtime) as Runtime, changes) };
}

describe("a backup", () => {
  it("of an empty cluster works", async () => {
    const manifest = await backup(cluster.ctx, never);
    expect(manifest).toMatchObject({ expected: { keys: {} }, verified: { ok: true, samples: 0 } });
    expect(await loaded(join(dir, manifest.file))).toEqual({});
  });

  it("is not refused for answers that come late, as all do for one that gives way on a busy machine", async () => {
    await onAll("CLIENT", "PAUSE", "1500", "ALL");
    const { code, err } = await vedetteInline(cluster.dir, "backup");
    expect(code, err).toBe(0);
  });

  it("holds every key of every type and database, and says so", async () => {
    await onMaster(async (redis) => {
      for (let n = 0; n < 300; n += 1) await redis.call("SET", `text:${n}`, "x".repeat(n));
      await redis.call("SET", "going", "soon", "PXAT", Date.now() + 3_600_000);
      await redis.call("RPUSH", "list", "a", "b");
      await redis.call("HSET", "hash", "field", "\u0000\r\n'\"");
      await redis.call("SADD", "set", "1", "2");
      await redis.call("ZADD", "sorted", "1.5", "member");
      await redis.call("XADD", "stream", "*", "k", "v");
      await redis.call("SELECT", 3);
      await redis.call("SET", "elsewhere", "value");
      await redis.call("WAIT", 2, 2_000);
    });
    const snapshot = await cluster.look();
    const manifest = await backup(cluster.ctx, never);

    expect(listing()).toEqual([`${manifest.id}.json`, manifest.file]);
    expect(manifest.id).toMatch(/^dump-\d{8}-\d{6}$/);
    expect(readManifest(manifest.id)).toEqual(manifest);
    expect(manifest).toMatchObject({
      schema: 2,
      cluster: cluster.topology.name,
      epoch: snapshot.epoch,
      redisVersion: snapshot.nodes[0]?.version,
      expected: {
        keys: { db0: 306, db3: 1 },
        expires: { db0: 1, db3: 0 },
        replId: snapshot.nodes[0]?.replId,
      },
      source: { role: "replica" },
      verified: { ok: true, problems: [], keys: { db0: 306, db3: 1 } },
    });
    expect(snapshot.nodes.find((node) => node.node === manifest.source.node)?.role).toBe("replica");
    expect(manifest.verified?.samples).toBeGreaterThan(20);
    const types = new Set(manifest.expected.samples.map(({ type }) => type));
    expect(types.has("string")).toBe(true);

    const rdb = readFileSync(join(dir, manifest.file));
    const sum = (bytes: Buffer) => createHash("sha256").update(bytes).digest("hex");
    expect([manifest.bytes, manifest.sha256]).toEqual([rdb.length, sum(rdb)]);
    expect(manifest.rdb).toEqual({ bytes: gunzipSync(rdb).length, sha256: sum(gunzipSync(rdb)) });
    expect(statSync(dir).mode & 0o777).toBe(0o700);
    for (const name of listing()) expect(statSync(join(dir, name)).mode & 0o777).toBe(0o600);
    expect(await loaded(join(dir, manifest.file))).toEqual(await onMaster(contents));
    expect(readHistory(cluster.runtime.paths.history).at(-1)).toMatchObject({
      kind: "backup",
      node: manifest.source.node,
      by: "vedette backup",
    });
  });

  it("under a writing client holds everything that was confirmed before it began", async () => {
    const writer = new Writer(cluster, "busy:").start();
    try {
      await writer.wroteAgain();
      const before = [...writer.confirmed];
      const manifest = await backup(cluster.ctx, never);
      expect(writer.confirmed.length).toBeGreaterThan(before.length);
      const found = await loaded(join(dir, manifest.file));
      expect(before.filter((number) => found[`0/busy:${number}`] === undefined)).toEqual([]);
      expect(Object.keys(found)).toHaveLength(totalOf(manifest.expected.keys));
      // Exact, though writes went on: its source was counted in the instant of the snapshot.
      expect(manifest.verified).toMatchObject({ ok: true, keys: manifest.expected.keys });
      expect(manifest.expected.keys["db0"]).toBeLessThan(writer.confirmed.length + before.length + 400);
    } finally {
      await writer.stop();
    }
  });

  it("goes on without comparing values where no script may run, and names what it cannot do without", async () => {
    const user = cluster.ctx.accessOf("backup").username ?? "default";
    const allow = (...rules: string[]) => onAll("ACL", "SETUSER", user, ...rules);
    cluster.notes.length = 0;
    await allow("-eval");
    try {
      const { verified } = await backup(cluster.ctx, never);
      expect(verified).toMatchObject({ ok: true, samples: 0 });
      expect(cluster.notes.join("\n")).toContain("no values are compared, only keys are counted");
      await allow("-time");
      await expect(backup(cluster.ctx, never)).rejects.toMatchObject({
        cause: expect.objectContaining({ message: expect.stringContaining("'time'") }),
      });
    } finally {
      await allow("+eval", "+time");
    }
  });

  it("comes from the master only when no replica has a link, and says so", async () => {
    const master = await cluster.master();
    const replicas = cluster.redis().filter((node) => node !== master);
    await cluster.kill(...replicas);
    cluster.notes.length = 0;
    const manifest = await backup(cluster.ctx, never);
    await cluster.kill(master);
    await cluster.start(master); // without a replica since then, it counts no offset
    await cluster.eventually("the master is back", ({ nodes }) =>
      nodes.some(({ node, state }) => node === master && state === "up"),
    );
    const second = await backup(cluster.ctx, never);
    await cluster.start(...replicas);
    expect(manifest.source).toMatchObject({ node: master, role: "master" });
    expect(second).toMatchObject({ expected: { offset: null }, verified: { ok: true } });
    expect(cluster.notes).toContain(`taken from ${master}: the master, since no replica has a link to it`);
  });
});

/** A backup may be taken from any. */
function onAll(...command: [string, ...string[]]): Promise<unknown[]> {
  return Promise.all(cluster.redis().map((node) => cluster.call(node, ...command)));
}

/** A save of some hundred keys is over in milliseconds; so slow a source is certainly in the middle of it. */
const saveSlowly = (microsecondsPerKey: number) =>
  onAll("CONFIG", "SET", "rdb-key-save-delay", String(microsecondsPerKey));

async function saving(): Promise<boolean> {
  const infos = await onAll("INFO", "persistence");
  return infos.some((info) => String(info).includes("rdb_bgsave_in_progress:1"));
}

async function nothingSaves(): Promise<void> {
  await saveSlowly(0);
  expect(await until(async () => !(await saving()), { deadlineMs: 60_000, everyMs: 200 })).toBe(true);
}

const left = () => readdirSync(cluster.topology.stateDir).filter((name) => name === "work");

/** So many values of half a megabyte that nothing compresses; 0 deletes them. */
async function fill(count: number): Promise<void> {
  await onMaster(async (redis) => {
    if (count === 0) await redis.call("DEL", ...Array.from({ length: 100 }, (_, i) => `fill:${i}`));
    for (let i = 0; i < count; i++) await redis.call("SET", `fill:${i}`, randomBytes(500_000));
  });
  await cluster.settled();
}

describe("what fails leaves nothing behind", () => {
  // In a second try nobody has written anything yet.
  beforeEach(async () => {
    const few = Array.from({ length: 100 }, (_, at) => [`text:${at}`, "x"]);
    await cluster.call(await cluster.master(), "MSET", ...few.flat());
    await cluster.write("text:0", "last");
  });

  it("when it is interrupted in the middle", async () => {
    const end = new AbortController();
    await saveSlowly(10_000);
    const running = backup(cluster.ctx, end.signal);
    const ended = expect(running).rejects.toThrow("enough");
    expect(await until(saving, { deadlineMs: 10_000 })).not.toBeNull();
    end.abort(new VedetteError("enough"));
    await ended;
    expect([listing(), left()]).toEqual([[], []]);
    await nothingSaves();
    expect((await backup(cluster.ctx, never)).verified?.ok).toBe(true); // the claim is free again
  });

  it("when what was stored is not the file that was checked", async () => {
    const { data } = cluster.runtime;
    const other = Object.assign(Object.create(data) as typeof data, {
      read: async (_node: string, _path: string, start: number) =>
        Readable.from(start === 0 ? [Buffer.from("another file")] : []),
    });
    await expect(backup(withRuntime({ data: other }), never)).rejects.toThrow(/another state in its file/);
    expect([listing(), left()]).toEqual([[], []]);
  });

  it("when the source goes away in the middle", async () => {
    const master = await cluster.master();
    const replicas = cluster.redis().filter((node) => node !== master);
    await saveSlowly(10_000);
    const running = backup(cluster.ctx, never);
    const ended = expect(running).rejects.toThrow(/the connection was closed|ECONNREFUSED/);
    expect(await until(saving, { deadlineMs: 10_000 })).not.toBeNull();
    await cluster.kill(...replicas);
    await ended;
    await cluster.start(...replicas);
    expect([listing(), left()]).toEqual([[], []]);
  });

  it("when there is no more room", async () => {
    await fill(4);
    // As a disk that is full after so much: a file may not grow further.
    const limited = `ulimit -f 512; exec ${process.execPath} ${resolve("dist/vedette.js")} backup`;
    const failed = spawnSync("bash", ["-c", limited], { cwd: cluster.dir, encoding: "utf8" });
    expect([failed.status, failed.stderr]).toEqual([
      1,
      expect.stringMatching(/writing dump-.* to .*\n.*no more/),
    ]);
    expect([listing(), left()]).toEqual([[], []]);
    expect((await backup(cluster.ctx, never)).verified?.ok).toBe(true);
    await fill(0);
  });

  const data = () => listing().filter((name) => name.startsWith("dump-") && !name.endsWith(".json"));
  it.each([
    // Slow, and each look asks all nodes.
    ["saving", saving, 20],
    ["storing", async () => readdirSync(dir).some((name) => name.startsWith(".tmp-")), 1],
    ["verifying", async () => data().length > 0, 1],
  ] as const)("when it is killed at %s", async (phase, reached, everyMs) => {
    await (phase === "saving" ? saveSlowly(10_000) : fill(40));
    mkdirSync(dir, { recursive: true });
    const running = vedetteRunning(cluster.dir, "backup");
    const ended = once(running, "exit");
    let said = "";
    running.stderr?.on("data", (chunk: Buffer) => (said += chunk.toString()));
    // It lets everybody else on the machine go first.
    const isThere = async () => (running.exitCode === null ? reached() : "it has ended");
    const state = await waitFor<boolean | string>(`the phase ${phase}`, isThere, {
      deadlineMs: 150_000,
      everyMs,
    }).finally(() => running.kill("SIGKILL"));
    expect(state, said).toBe(true);
    expect(await ended).toEqual([null, "SIGKILL"]);
    await nothingSaves();
    await fill(0);
    const killed = data();
    expect(listing().filter((name) => name.endsWith(".json"))).toEqual([]);
    expect((await vedetteInline(cluster.dir, "backup", "list")).out).toContain("no backups");
    const done = await vedetteInline(cluster.dir, "backup", "--json");
    expect(done.code, done.err).toBe(0);
    const made = JSON.parse(done.out) as BackupManifest;
    expect(readdirSync(dir).toSorted()).toEqual([...killed, `${made.id}.json`, made.file].toSorted());
    expect(left()).toEqual([]);
  });

  it("and a second backup is refused while one is under way", async () => {
    await saveSlowly(10_000);
    const first = backup(cluster.ctx, never);
    expect(await until(saving, { deadlineMs: 10_000 })).not.toBeNull();
    await saveSlowly(0);
    await expect(backup(cluster.ctx, never)).rejects.toThrow(/another one .* is under way/);
    const manifest = await first;
    expect(listing()).toEqual([`${manifest.id}.json`, manifest.file]);
  });

  it("and it waits for a save that is under way already", async () => {
    await nothingSaves();
    await saveSlowly(3_000);
    await onAll("BGSAVE");
    expect(await until(saving, { deadlineMs: 10_000 })).not.toBeNull();
    await saveSlowly(0);
    expect((await backup(cluster.ctx, never)).verified?.ok).toBe(true);
  });
});

describe("where no server can be had to load it", () => {
  const withCheck = (path: string) => {
    const program = async (name: RedisProgram) => {
      if (name !== "redis-check-rdb") throw new VedetteError("looking for it: it is not here");
      return { path, args: [], tls: [], address: ({ reach }: Parameters<Program["address"]>[0]) => reach };
    };
    return withRuntime({ program });
  };

  it("redis-check-rdb reads it, and it counts as not verified", async () => {
    const { path } = await cluster.runtime.program("redis-check-rdb");
    expect((await backup(withCheck(path), never)).verified).toBeNull();
  });

  it("it is kept as what it is when that finds a fault, and when that is missing, too", async () => {
    expect((await backup(withCheck("/bin/false"), never)).verified).toMatchObject({
      ok: false,
      problems: [expect.stringContaining("false: exit code 1")],
    });
    const none = withRuntime({
      program: async () => {
        throw new VedetteError("looking for it: it is not here");
      },
    });
    expect((await backup(none, never)).verified).toBeNull();
  });
});

describe("a backup is good only when it holds what its source held", () => {
  /** A backup whose data lacks something that the source had: made of the same file, with keys taken out. */
  async function without(...change: [command: string, ...args: string[]][]): Promise<BackupManifest> {
    const manifest = await backup(cluster.ctx, never);
    const home = mkdtempSync(join(tmpdir(), "vedette-forge-"));
    try {
      const rdb = join(home, "dump.rdb");
      writeFileSync(rdb, gunzipSync(readFileSync(join(dir, manifest.file))));
      await forge(rdb, change);
      const bytes = readFileSync(rdb);
      const packed = gzipSync(bytes);
      const sum = (of: Buffer) => createHash("sha256").update(of).digest("hex");
      writeFileSync(join(dir, manifest.file), packed);
      const forged = {
        ...manifest,
        bytes: packed.length,
        sha256: sum(packed),
        rdb: { bytes: bytes.length, sha256: sum(bytes) },
      };
      writeFileSync(join(dir, `${manifest.id}.json`), JSON.stringify(forged));
      return forged;
    } finally {
      rmSync(home, { recursive: true });
    }
  }

  /** Loads an RDB, changes something, and saves it in place. */
  async function forge(rdb: string, change: [command: string, ...args: string[]][]): Promise<void> {
    const use = { rdb, databases: 16, doing: "forging", signal: never };
    await withScratch(cluster.ctx, use, async (redis) => {
      await redis.call("REPLICAOF", "NO", "ONE");
      for (const [command, ...args] of change) await redis.call(command, ...args);
      await redis.call("SAVE");
    });
  }

  async function verified(manifest: BackupManifest, full = false): Promise<BackupManifest> {
    const wish = { store: store(), backups: [manifest], identities: [], full };
    const [done] = await verifyBackups(cluster.ctx, wish, never);
    return done ?? manifest;
  }

  beforeEach(async () => {
    await onMaster(async (redis) => {
      await redis.call("SET", "going", "soon", "PXAT", Date.now() + 3_600_000);
      await redis.call("SADD", "set", ...Array.from({ length: 300 }, (_, i) => `member ${i}`));
      await redis.call("HSET", "hash", "field", "value");
      await redis.call("WAIT", 2, 2_000);
    });
  });

  it("and can be proved again at any time, every key if wished", async () => {
    const manifest = await backup(cluster.ctx, never, { full: true });
    expect(manifest.verified?.digest).toMatch(/^v2:[0-9a-f]{32}$/);
    const again = await verified(manifest, true);
    expect(again.verified).toMatchObject({ ok: true, problems: [], digest: manifest.verified?.digest });
    expect(readManifest(manifest.id).verified).toEqual(again.verified);
  });

  it("fails every --full verification after a digest mismatch, not only the first", async () => {
    const made = await backup(cluster.ctx, never);
    const verified = made.verified && { ...made.verified, digest: "v2:other" };
    writeFileSync(join(dir, `${made.id}.json`), JSON.stringify({ ...made, verified }));
    const verify = async (...flags: string[]) =>
      (await vedetteInline(cluster.dir, "backup", "verify", made.id, ...flags)).code;
    expect([await verify("--full"), await verify("--full")]).toEqual([1, 1]);
  });

  it("not when a single key is missing", async () => {
    const forged = await without(["DEL", "hash"]);
    expect((await verified(forged)).verified).toMatchObject({
      ok: false,
      problems: expect.arrayContaining([expect.stringMatching(/^db0: \d+ keys, and the source had \d+$/)]),
    });
  });

  it("not when a lifetime is gone, or a value of those that were read is another", async () => {
    const lived = await verified(await without(["PERSIST", "going"]));
    expect(lived.verified?.problems.join()).toMatch(/db0: 0 keys with a lifetime, and the source had 1/);
    const manifest = await backup(cluster.ctx, never);
    const [sample] = manifest.expected.samples.filter(({ db, type }) => db === 0 && type === "string");
    const changed = await verified(await without(["SET", sample?.key ?? "", "other", "KEEPTTL"]));
    const known = changed.expected.samples.some(({ db, key }) => db === 0 && key === sample?.key);
    if (known) expect(changed.verified?.problems.join()).toContain("has another value");
  });

  it("not when the file is truncated, or a bit of it flipped", async () => {
    const manifest = await backup(cluster.ctx, never);
    const file = join(dir, manifest.file);
    const bytes = readFileSync(file);
    writeFileSync(file, bytes.subarray(0, bytes.length - 100));
    expect((await verified(manifest)).verified).toMatchObject({ ok: false });
    const flipped = Buffer.from(bytes);
    const at = Math.floor(bytes.length / 2);
    flipped[at] = (flipped[at] ?? 0) ^ 1;
    writeFileSync(file, flipped);
    expect((await verified(manifest)).verified).toMatchObject({ ok: false });
    expect(readManifest(manifest.id).verified?.problems.length).toBe(1);
    writeFileSync(file, bytes);
    expect((await verified(manifest)).verified).toMatchObject({ ok: true });
  });
});

describe("the commands", () => {
  const run = (...args: string[]) => vedetteInline(cluster.dir, ...args);

  /** The newer of two backups is lost after the deletion of the `older` one was shown. */
  async function keepsLastGoodSince(older: string): Promise<void> {
    const { ctx } = cluster;
    const shelf = { store: store(), owner: await ownerOf(ctx) };
    const request = { ...shelf, ids: [older], force: false, judged: [] };
    const { plan } = await deleteVerb.propose(ctx, request, true);
    const newer = join(
      dir,
      listing().find((name) => name.endsWith(".json") && name !== `${older}.json`) ?? "",
    );
    renameSync(newer, join(cluster.dir, "away"));
    const signal = new AbortController().signal;
    await expect(deleteVerb.run(ctx, request, plan, signal)).rejects.toThrow("no good backup");
    await expect(pruneVerb.run(ctx, request, plan, signal)).rejects.toThrow("no good backup");
    renameSync(join(cluster.dir, "away"), newer);
  }

  it("make, list, show, verify, prune and delete", async () => {
    const made = await run("backup", "--json");
    expect(made.code, made.err).toBe(0);
    const { id } = JSON.parse(made.out) as BackupManifest;
    const second = await run("backup", "--from", await cluster.master());
    expect(second.code, second.err).toBe(0);
    expect(second.out).toMatch(/good: loaded in/);
    const list = await run("backup", "list", "--json");
    expect(JSON.parse(list.out)).toMatchObject({
      schema: 1,
      backups: [
        { cluster: cluster.topology.name, verified: true },
        { id, verified: true, target: dir },
      ],
    });
    expect((await run("backup", "list")).out).toMatch(new RegExp(`${id} .* good`));
    expect((await run("backup", "show", "latest")).out).toContain(dir);
    expect(await run("backup", "show", "dump-1")).toMatchObject({
      code: 1,
      err: expect.stringContaining("none called dump-1"),
    });
    expect((await run("backup", "verify", "--all", "--full")).code).toBe(0);
    expect(await run("backup", "verify")).toMatchObject({ code: 2 });
    const prune = await run("backup", "prune");
    expect([prune.code, prune.out]).toEqual([0, expect.stringMatching(/hourly 1.*the last good one/)]);
    expect(prune.err).toContain("--apply");
    expect(listing()).toHaveLength(4);
    await keepsLastGoodSince(id);
    expect((await run("backup", "prune", "--apply", "--yes")).code).toBe(0);
    expect(listing()).toHaveLength(2);
    const [last = ""] = listing().map((name) => name.split(".")[0] ?? "");
    expect(await run("backup", "delete", last, "--yes")).toMatchObject({
      code: 1,
      err: expect.stringContaining("no good backup"),
    });
    expect((await run("backup", "delete", last, "--yes", "--force")).code).toBe(0);
    expect(listing()).toEqual([]);
    expect((await run("backup", "list")).out).toContain("no backups");
  });

  it("tell its own backups from those of another cluster of that name, which it may adopt", async () => {
    const made = await run("backup", "--json");
    expect(made.code, made.err).toBe(0);
    const own = JSON.parse(made.out) as BackupManifest;
    const origin = { id: "0badcafe-1", host: "db-9", directory: "/srv/theirs" };
    const theirs = { ...own, id: "dump-1", file: "dump-1.rdb.gz", time: "2020-01-01T00:00:00.000Z", origin };
    writeFileSync(join(dir, theirs.file), readFileSync(join(dir, own.file)));
    writeFileSync(join(dir, "dump-1.json"), JSON.stringify(theirs));
    const files = listing();
    const name = `${own.cluster}-0badcafe`;
    const listed = async () =>
      (JSON.parse((await run("backup", "list", "--json")).out) as { backups: { id: string }[] }).backups;
    expect(await listed()).toMatchObject([{ id: own.id }]);
    expect((await run("backup", "list")).out).toMatch(new RegExp(`${name} .*dump-1 .*/srv/theirs on db-9`));
    const text = readFileSync(join(cluster.dir, "vedette.yaml"), "utf8");
    const keep = "backup: { keep: { hourly: 0, daily: 0, weekly: 0, monthly: 0 } }\n";
    writeFileSync(join(cluster.dir, "vedette.yaml"), text + keep);
    try {
      await run("backup", "prune", "--apply", "--yes");
      expect(await run("backup", "delete", "dump-1", "--yes")).toMatchObject({
        code: 1,
        err: expect.stringContaining(`vedette backup adopt ${name}`),
      });
      expect(listing()).toEqual(files);
      expect((await run("backup", "adopt", name, "--yes")).code).toBe(0);
      expect(await listed()).toMatchObject([{ id: own.id }, { id: "dump-1" }]);
      await run("backup", "prune", "--apply", "--yes");
      expect(listing()).toEqual([`${own.id}.json`, own.file]);
    } finally {
      writeFileSync(join(cluster.dir, "vedette.yaml"), text);
    }
  });

  it("keep the last backup before a FLUSHALL until a person lets it go, and ask which one `latest` is", async () => {
    const { master } = await cluster.look();
    const script = "for i=1,50 do redis.call('SET','many:'..i,i) end";
    await cluster.call(master?.node ?? "", "EVAL", script, "0");
    await cluster.settled();
    const saved = async () => {
      const made = await run("backup", "--json");
      expect(made.code, made.err).toBe(0);
      return (JSON.parse(made.out) as BackupManifest).id;
    };
    const full = await saved();
    expect((await run("status")).out).not.toContain("KEYS_FELL");
    await cluster.call(master?.node ?? "", "FLUSHALL");
    expect((await run("status")).out).toMatch(new RegExp(`KEYS_FELL.*${full}`, "s"));
    await cluster.eventually("every replica has followed", ({ nodes }) =>
      nodes.every(({ role, lagBytes }) => role === "master" || lagBytes === 0),
    );
    const empty = await saved();
    expect((await run("restore", "latest", "--yes")).err).toMatch(
      new RegExp(`Which backup\\? ${empty}.* has 0 keys; ${full}.*vedette restore ${full}`, "s"),
    );
    // An intruder who may write there may say that he is this cluster.
    const theirs = join(cluster.topology.backupDir, "dump-theirs");
    const written = JSON.parse(
      readFileSync(join(cluster.topology.backupDir, `${full}.json`), "utf8"),
    ) as object;
    const lie = { id: "dump-theirs", file: "dump-theirs.rdb", bytes: 0, time: new Date().toISOString() };
    writeFileSync(`${theirs}.json`, JSON.stringify({ ...written, ...lie }));
    writeFileSync(`${theirs}.rdb`, "");
    expect((await run("restore", "latest", "--yes")).err).toMatch(
      new RegExp(`history does not know dump-theirs; it knows ${empty}.*vedette restore ${empty}`, "s"),
    );
    for (const end of ["json", "rdb"]) rmSync(`${theirs}.${end}`);
    const keep = "backup: { keep: { hourly: 1, daily: 0, weekly: 0, monthly: 0 } }\n";
    const text = readFileSync(join(cluster.dir, "vedette.yaml"), "utf8");
    writeFileSync(join(cluster.dir, "vedette.yaml"), text + keep);
    try {
      expect((await run("backup", "prune", "--apply", "--yes")).out).toContain("before a fall to 0 keys");
      expect((await run("backup", "release", full)).code).toBe(0);
      expect((await run("status")).out).not.toContain("KEYS_FELL");
      expect((await run("backup", "prune", "--apply", "--yes")).code).toBe(0);
      expect(listing()).toEqual([`${empty}.json`, `${empty}.rdb.gz`]);
    } finally {
      writeFileSync(join(cluster.dir, "vedette.yaml"), text);
    }
  });

  it("store what only the owner of a key can open", async () => {
    const identity = await generateIdentity();
    const file = join(cluster.dir, "identity");
    writeFileSync(file, `# mine\n${identity}\n`, { mode: 0o600 });
    const topology = join(cluster.dir, "vedette.yaml");
    const text = readFileSync(topology, "utf8");
    writeFileSync(topology, `${text}backup: { recipients: [${await identityToRecipient(identity)}] }\n`);
    try {
      const made = await run("backup", "--json");
      expect(made.code, made.err).toBe(0);
      const manifest = JSON.parse(made.out) as BackupManifest;
      expect(manifest).toMatchObject({
        encryption: "age",
        verified: { ok: true },
        expected: { samples: [] }, // names of keys
      });
      expect(manifest.file).toMatch(/\.rdb\.gz\.age$/);
      expect(await run("backup", "verify", manifest.id)).toMatchObject({
        code: 1,
        err: expect.stringContaining("it is encrypted"),
      });
      expect((await run("backup", "verify", manifest.id, "--identity", file)).code).toBe(0);
    } finally {
      writeFileSync(topology, text);
    }
  });
});
