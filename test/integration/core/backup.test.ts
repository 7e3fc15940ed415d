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
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { VedetteError } from "../../../src/base/errors.ts";
import { createBackup as backupWith } from "../../../src/features/backup/create-backup.ts";
import { deleteBackupsOperation } from "../../../src/features/backup/retention/delete-backups.ts";
import { loadBackupOwnerIdentity } from "../../../src/data/catalog/backup-ownership.ts";
import type { BackupRequest } from "../../../src/features/backup/store-snapshot.ts";
import { sumKeyCounts, type BackupManifest } from "../../../src/data/catalog/backup-manifest.ts";
import { withScratchServer } from "../../../src/data/scratch/scratch-server.ts";
import { StoreAccessError } from "../../../src/data/store/backup-store.ts";
import { DirectoryBackupStore } from "../../../src/data/store/directory-store.ts";
import { verifyBackups } from "../../../src/features/backup/verify-backups.ts";
import { withTaskLock, type Context } from "../../../src/engine/context.ts";
import { readHistoryFile } from "../../../src/state/history-file.ts";
import { connect, type RedisConnection } from "../../../src/redis/connection.ts";
import type { BinaryInvocation, RedisBinaryName, Runtime } from "../../../src/runtimes/runtime.ts";
import { generateIdentity, identityToRecipient } from "../../support/recovery/age-keys.ts";
import { runVedetteInProcess, spawnVedette } from "../../support/cli.ts";
import { reserveTestPorts, LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { asScheduledJob } from "../../support/recovery/scheduled-job.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { pruneBackupsOperation } from "../../../src/features/backup/retention/prune-backups.ts";
import { listOpenIncidents } from "../../../src/cluster/incident.ts";
import { INCIDENTS_RECORD } from "../../../src/state/incident-record.ts";
import {
  BACKUP_INVENTORY_RECORD,
  IMPORTED_BACKUP_ORIGINS_RECORD,
  KEY_COUNT_BASELINE_RECORD,
} from "../../../src/state/state-records.ts";
import { withBackupLine } from "../../support/recovery/backup-yaml.ts";

const getCluster = useSharedCluster(() => LiveCluster.createAndStart(ONE_SENTINEL_YAML));
let cluster: LiveCluster;
let dir: string;

beforeEach(async () => {
  cluster = getCluster();
  dir = cluster.topology.backup.dir;
  await cluster.waitForConvergence();
});

afterEach(async () => {
  rmSync(dir, { recursive: true, force: true });
  // With these records, the next backup would take the empty directory for a missing disk.
  await cluster.runtime.store.write(BACKUP_INVENTORY_RECORD, null);
  await cluster.runtime.store.write(KEY_COUNT_BASELINE_RECORD, null);
});

const createStore = () => new DirectoryBackupStore(dir);
const takeBackup = (ctx: Context, signal: AbortSignal, request: Partial<BackupRequest> = {}) =>
  backupWith(ctx, { store: createStore(), from: null, full: false, ...request }, signal);
const neverAborted = new AbortController().signal;
const listBackupFiles = () =>
  readdirSync(dir)
    .filter((name) => name !== ".gitignore" && !name.endsWith(".stamp"))
    .toSorted();

/**
 * Returns a digest of the serialized value and the expiry time of every key in databases 0 and 3, keyed by
 * `DB/KEY`.
 */
async function readKeyspace(redis: RedisConnection): Promise<Record<string, unknown>> {
  const keyspace: Record<string, unknown> = {};
  for (const database of [0, 3]) {
    await redis.call("SELECT", database);
    for (const key of (await redis.call("KEYS", "*")) as string[]) {
      const dump = String(
        await redis.call("EVAL", "return redis.sha1hex(redis.call('DUMP', KEYS[1]))", 1, key),
      );
      keyspace[`${database}/${key}`] = [dump, await redis.call("PEXPIRETIME", key)];
    }
  }
  return keyspace;
}

/** Loads a backup file into a separate `redis-server` and returns its keyspace. */
async function loadBackupKeyspace(file: string): Promise<Record<string, unknown>> {
  const tempDir = mkdtempSync(join(tmpdir(), "vedette-load-"));
  writeFileSync(join(tempDir, "dump.rdb"), gunzipSync(readFileSync(file)));
  const port = await reserveTestPorts(1);
  const server = spawn(
    "redis-server",
    ["--port", String(port), "--bind", "127.0.0.1", "--dir", tempDir, "--save", ""],
    {
      stdio: "ignore",
    },
  );
  const exited = new Promise((resolve) => server.once("exit", resolve));
  try {
    const tryConnect = () => connect({ host: "127.0.0.1", port, timeoutMs: 5_000 }).catch(() => null);
    const redis = await waitFor("the scratch server to accept a connection", tryConnect, {
      timeoutMs: 10_000,
    });
    return await readKeyspace(redis).finally(() => redis.close());
  } finally {
    server.kill("SIGKILL");
    await exited;
    rmSync(tempDir, { recursive: true, force: true });
  }
}

async function withMaster<T>(use: (redis: RedisConnection) => Promise<T>): Promise<T> {
  const { master } = await cluster.waitFor("a master is reported", (now) => now.master !== null);
  if (master === null) throw new Error("no master");
  const { host, port } = master;
  const redis = await connect({ host, port, ...cluster.ctx.access, timeoutMs: 15_000 });
  return use(redis).finally(() => redis.close());
}

function readManifest(id: string): BackupManifest {
  return JSON.parse(readFileSync(join(dir, `${id}.json`), "utf8")) as BackupManifest;
}

/** Returns the cluster's context with some parts of the runtime replaced. */
function withRuntime(changes: Partial<Runtime>): Context {
  return { ...cluster.ctx, runtime: { ...cluster.runtime, ...changes } };
}

describe("creating a backup", () => {
  it("backs up an empty cluster", async () => {
    const manifest = await takeBackup(cluster.ctx, neverAborted);
    expect(manifest).toMatchObject({ expected: { keys: {} }, verified: { ok: true, samples: 0 } });
    expect(await loadBackupKeyspace(join(dir, manifest.file))).toEqual({});
  });

  it("succeeds when replies are slow, as they are for a low-priority backup on a busy host", async () => {
    await callAllNodes("CLIENT", "PAUSE", "1500", "ALL");
    const { code, err } = await runVedetteInProcess(cluster.dir, "backup");
    expect(code, err).toBe(0);
  });

  it("contains every key of every type and database, and describes them in the manifest", async () => {
    await withMaster(async (redis) => {
      for (let n = 0; n < 300; n += 1) await redis.call("SET", `text:${n}`, "x".repeat(n));
      await redis.call("SET", "going", "soon", "PXAT", Date.now() + 3_600_000);
      await redis.call("RPUSH", "list", "a", "b");
      await redis.call("HSET", "hash", "field", "\u0000\r\n'\"");
      await redis.call("SADD", "set", "1", "2");
      await redis.call("ZADD", "sorted", "1.5", "member");
      await redis.call("XADD", "stream", "*", "k", "v");
      await redis.call("SELECT", 3);
      await redis.call("SET", "elsewhere", "value");
      await redis.call("WAIT", 2, 10_000);
    });
    const snapshot = await cluster.observe();
    const manifest = await takeBackup(cluster.ctx, neverAborted);

    expect(listBackupFiles()).toEqual([`${manifest.id}.json`, manifest.file]);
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
    const sha256Hex = (bytes: Buffer) => createHash("sha256").update(bytes).digest("hex");
    expect([manifest.bytes, manifest.sha256]).toEqual([rdb.length, sha256Hex(rdb)]);
    expect(manifest.rdb).toEqual({ bytes: gunzipSync(rdb).length, sha256: sha256Hex(gunzipSync(rdb)) });
    expect(statSync(dir).mode & 0o777).toBe(0o700);
    for (const name of listBackupFiles()) expect(statSync(join(dir, name)).mode & 0o777).toBe(0o600);
    expect(await loadBackupKeyspace(join(dir, manifest.file))).toEqual(await withMaster(readKeyspace));
    expect(readHistoryFile(cluster.runtime.paths.history).at(-1)).toMatchObject({
      kind: "backup",
      node: manifest.source.node,
      by: "vedette backup",
    });
  });

  it("contains every write confirmed before the backup started while a client keeps writing", async () => {
    const writer = new TrackingWriter(cluster, "busy:").start();
    try {
      await writer.waitForWrite();
      const before = [...writer.confirmed];
      const manifest = await takeBackup(cluster.ctx, neverAborted);
      expect(writer.confirmed.length).toBeGreaterThan(before.length);
      const keyspace = await loadBackupKeyspace(join(dir, manifest.file));
      expect(before.filter((number) => keyspace[`0/busy:${number}`] === undefined)).toEqual([]);
      expect(Object.keys(keyspace)).toHaveLength(sumKeyCounts(manifest.expected.keys));
      // The counts match exactly despite concurrent writes, because the source's keys were counted at the
      // instant of the snapshot.
      expect(manifest.verified).toMatchObject({ ok: true, keys: manifest.expected.keys });
      expect(manifest.expected.keys["db0"]).toBeLessThan(writer.confirmed.length + before.length + 400);
    } finally {
      await writer.stop();
    }
  });

  it("skips value comparison if EVAL is denied, and names a denied command that it requires", async () => {
    const user = cluster.ctx.getAccess("backup").username ?? "default";
    const setAclRules = (...rules: string[]) => callAllNodes("ACL", "SETUSER", user, ...rules);
    cluster.messages.length = 0;
    await setAclRules("-eval");
    try {
      const { verified } = await takeBackup(cluster.ctx, neverAborted);
      expect(verified).toMatchObject({ ok: true, samples: 0 });
      expect(cluster.messages.join("\n")).toContain("verification will compare only key counts, not values");
      await setAclRules("-time");
      await expect(takeBackup(cluster.ctx, neverAborted)).rejects.toMatchObject({
        cause: expect.objectContaining({ message: expect.stringContaining("'time'") }),
      });
    } finally {
      await setAclRules("+eval", "+time");
    }
  });

  it("uses the master only when no replica is connected, and reports it", async () => {
    const master = await cluster.getMaster();
    const replicas = cluster.listDataNodeIds().filter((node) => node !== master);
    await cluster.kill(...replicas);
    cluster.messages.length = 0;
    const manifest = await takeBackup(cluster.ctx, neverAborted);
    await cluster.kill(master);
    await cluster.start(master); // a master tracks no offset until a replica connects
    await cluster.waitFor("the master is back", ({ nodes }) =>
      nodes.some(({ node, state }) => node === master && state === "up"),
    );
    const second = await takeBackup(cluster.ctx, neverAborted);
    await cluster.start(...replicas);
    expect(manifest.source).toMatchObject({ node: master, role: "master" });
    expect(second).toMatchObject({ expected: { offset: null }, verified: { ok: true } });
    expect(cluster.messages).toContain(
      `backing up from ${master}: the master, because no replica is connected`,
    );
  });
});

/** Runs a command on every Redis node, because any of them may be the backup source. */
function callAllNodes(...command: [string, ...string[]]): Promise<unknown[]> {
  return Promise.all(cluster.listDataNodeIds().map((node) => cluster.call(node, ...command)));
}

/**
 * Slows down RDB saves so that a test can act during one. Saving a few hundred keys otherwise takes
 * milliseconds.
 */
const setKeySaveDelay = (microsecondsPerKey: number) =>
  callAllNodes("CONFIG", "SET", "rdb-key-save-delay", String(microsecondsPerKey));

async function isSaving(): Promise<boolean> {
  const infos = await callAllNodes("INFO", "persistence");
  return infos.some((info) => String(info).includes("rdb_bgsave_in_progress:1"));
}

async function waitForSavesToFinish(): Promise<void> {
  await setKeySaveDelay(0);
  await waitFor("the save to end", async () => !(await isSaving()), { timeoutMs: 60_000, intervalMs: 200 });
}

const listWorkDirs = () => readdirSync(cluster.topology.stateDir).filter((name) => name === "work");

/** Writes `count` incompressible values of 500 kB each. A count of 0 deletes them. */
async function writeLargeValues(count: number): Promise<void> {
  await withMaster(async (redis) => {
    if (count === 0) await redis.call("DEL", ...Array.from({ length: 100 }, (_, i) => `fill:${i}`));
    for (let i = 0; i < count; i++) await redis.call("SET", `fill:${i}`, randomBytes(500_000));
  });
  await cluster.waitForConvergence();
}

describe("failed and concurrent backups", () => {
  // Write the keys here, because a test that runs alone starts with an empty cluster.
  beforeEach(async () => {
    const entries = Array.from({ length: 100 }, (_, index) => [`text:${index}`, "x"]);
    await cluster.call(await cluster.getMaster(), "MSET", ...entries.flat());
    await cluster.writeReplicated("text:0", "last");
  });

  it("leaves no files when the backup is aborted", async () => {
    const controller = new AbortController();
    await setKeySaveDelay(10_000);
    const running = takeBackup(cluster.ctx, controller.signal);
    const rejection = expect(running).rejects.toThrow("enough");
    await waitFor("a save to start", isSaving, { timeoutMs: 10_000 });
    controller.abort(new VedetteError("enough"));
    await rejection;
    expect([listBackupFiles(), listWorkDirs()]).toEqual([[], []]);
    await waitForSavesToFinish();
    expect((await takeBackup(cluster.ctx, neverAborted)).verified?.ok).toBe(true); // the backup lock was released
  });

  it("fails and leaves no files when the stored data differs from the checked file", async () => {
    const { data } = cluster.runtime;
    const tamperedData = Object.assign(Object.create(data) as typeof data, {
      read: async (_node: string, _path: string, start: number) =>
        Readable.from(start === 0 ? [Buffer.from("another file")] : []),
    });
    await expect(takeBackup(withRuntime({ data: tamperedData }), neverAborted)).rejects.toThrow(
      /did not match the state that the node reported/,
    );
    expect([listBackupFiles(), listWorkDirs()]).toEqual([[], []]);
  });

  it("fails and leaves no files when the manifest's name is taken in every attempt", async () => {
    let attempts = 0;
    class ContendedStore extends DirectoryBackupStore {
      override async create(...args: Parameters<DirectoryBackupStore["create"]>): Promise<boolean> {
        if (!args[0].endsWith(".json")) return super.create(...args);
        attempts += 1;
        expect(attempts).toBeLessThanOrEqual(5);
        return false;
      }
    }
    await expect(takeBackup(cluster.ctx, neverAborted, { store: new ContendedStore(dir) })).rejects.toThrow(
      /dump-\S+\.json already exists/,
    );
    expect([listBackupFiles(), listWorkDirs()]).toEqual([[], []]);
  });

  it("fails and leaves no files when the source node dies", async () => {
    const master = await cluster.getMaster();
    const replicas = cluster.listDataNodeIds().filter((node) => node !== master);
    await setKeySaveDelay(10_000);
    const running = takeBackup(cluster.ctx, neverAborted);
    const rejection = expect(running).rejects.toThrow(/the connection was closed|ECONNREFUSED/);
    await waitFor("a save to start", isSaving, { timeoutMs: 10_000 });
    await cluster.kill(...replicas);
    await rejection;
    await cluster.start(...replicas);
    expect([listBackupFiles(), listWorkDirs()]).toEqual([[], []]);
  });

  it("fails and leaves no files when the disk is full", async () => {
    await writeLargeValues(4);
    // A file size limit simulates a full disk.
    const limited = `ulimit -f 512; exec ${process.execPath} ${resolve("dist/vedette.js")} backup`;
    const failed = spawnSync("bash", ["-c", limited], { cwd: cluster.dir, encoding: "utf8" });
    expect([failed.status, failed.stderr]).toEqual([
      1,
      expect.stringMatching(/writing dump-.* to .*\n.*free up disk space/),
    ]);
    expect([listBackupFiles(), listWorkDirs()]).toEqual([[], []]);
    expect((await takeBackup(cluster.ctx, neverAborted)).verified?.ok).toBe(true);
    await writeLargeValues(0);
  });

  const hasFile = (prefix: string) => readdirSync(dir).some((name) => name.startsWith(prefix));
  const listDataFiles = () =>
    listBackupFiles().filter((name) => name.startsWith("dump-") && !name.endsWith(".json"));
  it.each([
    // Poll less often: this phase is slow, and each poll queries every node.
    ["saving", async () => hasFile("unfinished-") && (await isSaving()), 20],
    ["storing", async () => hasFile("unfinished-") && hasFile(".tmp-"), 1],
    ["verifying", async () => listDataFiles().length > 0, 1],
  ] as const)(
    "lists no incomplete backup, prunes its files, and succeeds on the next run, after being killed while %s",
    async (phase, hasReachedPhase, intervalMs) => {
      await (phase === "saving" ? setKeySaveDelay(10_000) : writeLargeValues(40));
      mkdirSync(dir, { recursive: true });
      const running = spawnVedette(cluster.dir, "backup");
      const exited = once(running, "exit");
      let stderr = "";
      running.stderr?.on("data", (chunk: Buffer) => (stderr += chunk.toString()));
      // The timeout is long because the backup runs at a reduced CPU priority.
      const checkPhase = async () => (running.exitCode === null ? hasReachedPhase() : "the process exited");
      const state = await waitFor<boolean | string>(`the phase ${phase}`, checkPhase, {
        timeoutMs: 150_000,
        intervalMs,
      }).finally(() => running.kill("SIGKILL"));
      expect(state, stderr).toBe(true);
      expect(await exited).toEqual([null, "SIGKILL"]);
      await waitForSavesToFinish();
      await writeLargeValues(0);
      expect(listBackupFiles().filter((name) => name.endsWith(".json"))).toEqual([]);
      expect((await runVedetteInProcess(cluster.dir, "backup", "list")).out).toContain("no backups");
      const prune = () => runVedetteInProcess(cluster.dir, "backup", "prune", "--apply", "--yes");
      // A data file without a manifest may be another cluster's, and the files of a running backup must stay.
      const foreignFile = "dump-20200101-000000.rdb";
      writeFileSync(join(dir, foreignFile), "");
      const before = listBackupFiles();
      expect((await withTaskLock(cluster.ctx, "backup", prune)).code).toBe(0);
      expect(listBackupFiles()).toEqual(before);
      expect((await prune()).code).toBe(0);
      expect(listBackupFiles()).toEqual([foreignFile]);
      const result = await runVedetteInProcess(cluster.dir, "backup", "--json");
      expect(result.code, result.err).toBe(0);
      const manifest = JSON.parse(result.out) as BackupManifest;
      expect(listBackupFiles()).toEqual([foreignFile, `${manifest.id}.json`, manifest.file].toSorted());
      expect(listWorkDirs()).toEqual([]);
    },
  );

  it("refuses a second backup while one is running", async () => {
    await setKeySaveDelay(10_000);
    const first = takeBackup(cluster.ctx, neverAborted);
    await waitFor("a save to start", isSaving, { timeoutMs: 10_000 });
    await setKeySaveDelay(0);
    await expect(takeBackup(cluster.ctx, neverAborted)).rejects.toThrow(
      /another backup task .* is in progress/,
    );
    const manifest = await first;
    expect(listBackupFiles()).toEqual([`${manifest.id}.json`, manifest.file]);
  });

  it("waits for a BGSAVE that is already in progress", async () => {
    await waitForSavesToFinish();
    await setKeySaveDelay(3_000);
    await callAllNodes("BGSAVE");
    await waitFor("a save to start", isSaving, { timeoutMs: 10_000 });
    await setKeySaveDelay(0);
    expect((await takeBackup(cluster.ctx, neverAborted)).verified?.ok).toBe(true);
  });
});

describe("verification without a redis-server binary", () => {
  const withRdbChecker = (path: string, args: string[] = []) => {
    const findBinary = async (name: RedisBinaryName) => {
      if (name !== "redis-check-rdb") throw new VedetteError("locating the binary: not found");
      return {
        path,
        args,
        tlsArgs: [],
        getAddress: ({ connectAddress }: Parameters<BinaryInvocation["getAddress"]>[0]) => connectAddress,
      };
    };
    return withRuntime({ binaries: { ...cluster.runtime.binaries, resolve: findBinary } });
  };

  it("falls back to redis-check-rdb and marks the backup as unverified", async () => {
    const { path } = await cluster.runtime.binaries.resolve("redis-check-rdb");
    expect((await takeBackup(withRdbChecker(path), neverAborted)).verified).toBeNull();
  });

  it("keeps the backup, marked as failed if redis-check-rdb rejects it and as unverified if it is missing or does not start", async () => {
    const { path } = await cluster.runtime.binaries.resolve("redis-check-rdb");
    const rejecting = withRdbChecker("/bin/sh", ["-c", 'exec "$0" "$0"', path]); // checks a file that is no RDB
    expect((await takeBackup(rejecting, neverAborted)).verified).toMatchObject({
      ok: false,
      problems: [expect.stringContaining("exit code 1")],
    });
    expect((await takeBackup(withRdbChecker("/bin/false"), neverAborted)).verified).toBeNull();
    const ctxWithoutBinaries = withRuntime({
      binaries: {
        ...cluster.runtime.binaries,
        resolve: () => Promise.reject(new VedetteError("locating the binary: not found")),
      },
    });
    expect((await takeBackup(ctxWithoutBinaries, neverAborted)).verified).toBeNull();
  });
});

describe("verifying a backup against its source", () => {
  /**
   * Takes a backup, applies the commands to its RDB file, and updates the checksums. The data then differs
   * from what the manifest expects.
   */
  async function createTamperedBackup(
    ...commands: [command: string, ...args: string[]][]
  ): Promise<BackupManifest> {
    const manifest = await takeBackup(cluster.ctx, neverAborted);
    const tempDir = mkdtempSync(join(tmpdir(), "vedette-forge-"));
    try {
      const rdb = join(tempDir, "dump.rdb");
      writeFileSync(rdb, gunzipSync(readFileSync(join(dir, manifest.file))));
      await modifyRdb(rdb, commands);
      const bytes = readFileSync(rdb);
      const packed = gzipSync(bytes);
      const sha256Hex = (buffer: Buffer) => createHash("sha256").update(buffer).digest("hex");
      writeFileSync(join(dir, manifest.file), packed);
      const forged = {
        ...manifest,
        bytes: packed.length,
        sha256: sha256Hex(packed),
        rdb: { bytes: bytes.length, sha256: sha256Hex(bytes) },
      };
      writeFileSync(join(dir, `${manifest.id}.json`), JSON.stringify(forged));
      return forged;
    } finally {
      rmSync(tempDir, { recursive: true });
    }
  }

  /** Loads an RDB file, runs the commands, and saves the file in place. */
  async function modifyRdb(rdb: string, commands: [command: string, ...args: string[]][]): Promise<void> {
    const scratchOptions = { rdb, databases: 16, action: "forging", signal: neverAborted };
    await withScratchServer(cluster.ctx, scratchOptions, async (redis) => {
      await redis.call("REPLICAOF", "NO", "ONE");
      for (const [command, ...args] of commands) await redis.call(command, ...args);
      await redis.call("SAVE");
    });
  }

  async function verifyBackup(manifest: BackupManifest, full = false): Promise<BackupManifest> {
    const request = { store: createStore(), backups: [manifest], identities: [], full };
    const [result] = await verifyBackups(cluster.ctx, request, neverAborted);
    return result ?? manifest;
  }

  beforeEach(async () => {
    await withMaster(async (redis) => {
      await redis.call("SET", "going", "soon", "PXAT", Date.now() + 3_600_000);
      await redis.call("SADD", "set", ...Array.from({ length: 300 }, (_, i) => `member ${i}`));
      await redis.call("HSET", "hash", "field", "value");
      await redis.call("WAIT", 2, 10_000);
    });
  });

  it("verifies a backup again later, and compares all keys in a full verification", async () => {
    const manifest = await takeBackup(cluster.ctx, neverAborted, { full: true });
    expect(manifest.verified?.digest).toMatch(/^[0-9a-f]{32}$/);
    const reverified = await verifyBackup(manifest, true);
    expect(reverified.verified).toMatchObject({ ok: true, problems: [], digest: manifest.verified?.digest });
    expect(readManifest(manifest.id).verified).toEqual(reverified.verified);
  });

  it("fails every --full verification after a digest mismatch, not only the first", async () => {
    const manifest = await takeBackup(cluster.ctx, neverAborted);
    const verified = manifest.verified && { ...manifest.verified, digest: "other" };
    writeFileSync(join(dir, `${manifest.id}.json`), JSON.stringify({ ...manifest, verified }));
    const verify = async (...flags: string[]) =>
      (await runVedetteInProcess(cluster.dir, "backup", "verify", manifest.id, ...flags)).code;
    expect([await verify("--full"), await verify("--full")]).toEqual([1, 1]);
  });

  it("fails if a single key is missing", async () => {
    const forged = await createTamperedBackup(["DEL", "hash"]);
    expect((await verifyBackup(forged)).verified).toMatchObject({
      ok: false,
      problems: expect.arrayContaining([expect.stringMatching(/^db0: \d+ keys, but the source had \d+$/)]),
    });
  });

  it("fails if a TTL is missing or a sampled value differs", async () => {
    const withoutTtl = await verifyBackup(await createTamperedBackup(["PERSIST", "going"]));
    expect(withoutTtl.verified?.problems.join()).toMatch(/db0: 0 keys with a TTL, but the source had 1/);
    const manifest = await takeBackup(cluster.ctx, neverAborted);
    const [sample] = manifest.expected.samples.filter(({ db, type }) => db === 0 && type === "string");
    const changed = await verifyBackup(
      await createTamperedBackup(["SET", sample?.key ?? "", "other", "KEEPTTL"]),
    );
    const isSampled = changed.expected.samples.some(({ db, key }) => db === 0 && key === sample?.key);
    if (isSampled) expect(changed.verified?.problems.join()).toContain("has a different value");
  });

  it("fails if the file is truncated or has a flipped bit", async () => {
    const manifest = await takeBackup(cluster.ctx, neverAborted);
    const file = join(dir, manifest.file);
    const bytes = readFileSync(file);
    writeFileSync(file, bytes.subarray(0, bytes.length - 100));
    expect((await verifyBackup(manifest)).verified).toMatchObject({ ok: false });
    const flipped = Buffer.from(bytes);
    const offset = Math.floor(bytes.length / 2);
    flipped[offset] = (flipped[offset] ?? 0) ^ 1;
    writeFileSync(file, flipped);
    expect((await verifyBackup(manifest)).verified).toMatchObject({ ok: false });
    expect(readManifest(manifest.id).verified?.problems.length).toBe(1);
    writeFileSync(file, bytes);
    expect((await verifyBackup(manifest)).verified).toMatchObject({ ok: true });
  });
});

describe("backup commands", () => {
  const run = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);

  /**
   * Asserts that delete and prune refuse to remove the `older` backup if the newer one disappears after the
   * plan was shown.
   */
  async function expectLastGoodIsKept(older: string): Promise<void> {
    const { ctx } = cluster;
    const repository = { store: createStore(), owner: await loadBackupOwnerIdentity(ctx) };
    const request = { ...repository, ids: [older], force: false, decisions: [] };
    const { plan } = await deleteBackupsOperation.propose(ctx, request, true);
    const newer = join(
      dir,
      listBackupFiles().find((name) => name.endsWith(".json") && name !== `${older}.json`) ?? "",
    );
    renameSync(newer, join(cluster.dir, "away"));
    const signal = new AbortController().signal;
    await expect(deleteBackupsOperation.run(ctx, request, plan, signal)).rejects.toThrow(
      "no verified backup",
    );
    await expect(pruneBackupsOperation.run(ctx, request, plan, signal)).rejects.toThrow("no verified backup");
    renameSync(join(cluster.dir, "away"), newer);
  }

  it("creates, lists, shows, verifies, prunes and deletes backups", async () => {
    const created = await asScheduledJob(() => run("backup", "--json"));
    expect(created.code, created.err).toBe(0);
    const { id } = JSON.parse(created.out) as BackupManifest;
    const second = await run("backup", "--from", await cluster.getMaster());
    expect(second.code, second.err).toBe(0);
    expect(second.out).toMatch(/verified: loaded in/);
    const list = await run("backup", "list", "--json");
    expect(JSON.parse(list.out)).toMatchObject({
      schema: 1,
      backups: [
        { cluster: cluster.topology.name, verified: true },
        { id, verified: true, target: dir },
      ],
    });
    expect((await run("backup", "list")).out).toMatch(new RegExp(`${id} .*  verified`));
    expect((await run("backup", "show", "latest")).out).toContain(dir);
    expect(await run("backup", "show", "dump-1")).toMatchObject({
      code: 1,
      err: expect.stringContaining("no backup named dump-1"),
    });
    expect((await run("backup", "verify", "--all", "--full")).code).toBe(0);
    expect(await run("backup", "verify")).toMatchObject({ code: 2 });
    const prune = await run("backup", "prune");
    expect([prune.code, prune.out]).toEqual([0, expect.stringMatching(/hourly 1.*newest verified/)]);
    expect(prune.err).toContain("--apply");
    expect(listBackupFiles()).toHaveLength(4);
    await expectLastGoodIsKept(id);
    expect((await run("backup", "prune", "--apply", "--yes")).code).toBe(0);
    expect(listBackupFiles()).toHaveLength(2);
    const [last = ""] = listBackupFiles().map((name) => name.split(".")[0] ?? "");
    expect(await run("backup", "delete", last, "--yes")).toMatchObject({
      code: 1,
      err: expect.stringContaining("no verified backup"),
    });
    expect((await run("backup", "delete", last, "--yes", "--force")).code).toBe(0);
    expect(listBackupFiles()).toEqual([]);
    expect((await run("backup", "list")).out).toContain("no backups");
  });

  it("refuses `latest` after the newest backup's manifest was deleted, and accepts the ID that it names", async () => {
    const create = async () => (JSON.parse((await run("backup", "--json")).out) as BackupManifest).id;
    const [older, newer] = [await create(), await create()];
    rmSync(join(dir, `${newer}.json`));
    const refusal = { code: 1, err: expect.stringMatching(`${newer}[^]*replace latest with ${older}`) };
    expect(await run("restore", "latest", "--yes")).toMatchObject(refusal);
    expect(await run("backup", "download", "latest", "--out", join(dir, "out.rdb"))).toMatchObject(refusal);
    expect((await run("restore", older, "--dry-run")).code).toBe(0);
  });

  it("ignores the backups of another cluster with the same name until they are imported", async () => {
    const created = await run("backup", "--json");
    expect(created.code, created.err).toBe(0);
    const own = JSON.parse(created.out) as BackupManifest;
    const origin = { id: "0badcafe-1", host: "db-9", directory: "/srv/theirs" };
    const foreign = { ...own, id: "dump-1", file: "dump-1.rdb.gz", time: "2020-01-01T00:00:00.000Z", origin };
    writeFileSync(join(dir, foreign.file), readFileSync(join(dir, own.file)));
    writeFileSync(join(dir, "dump-1.json"), JSON.stringify(foreign));
    const files = listBackupFiles();
    const name = `${own.cluster}-0badcafe`;
    const listBackups = async () =>
      (JSON.parse((await run("backup", "list", "--json")).out) as { backups: { id: string }[] }).backups;
    expect(await listBackups()).toMatchObject([{ id: own.id }]);
    expect((await run("backup", "list")).out).toMatch(new RegExp(`${name} .*dump-1 .*/srv/theirs on db-9`));
    const text = readFileSync(join(cluster.dir, "vedette.yaml"), "utf8");
    const keep = "backup: { keep: { hourly: 0, daily: 0, weekly: 0, monthly: 0 } }\n";
    writeFileSync(join(cluster.dir, "vedette.yaml"), withBackupLine(text, keep));
    try {
      await run("backup", "prune", "--apply", "--yes");
      expect(await run("backup", "delete", "dump-1", "--yes")).toMatchObject({
        code: 1,
        err: expect.stringContaining(`vedette backup import ${name}`),
      });
      expect(listBackupFiles()).toEqual(files);
      expect((await run("backup", "import", name, "--yes")).code).toBe(0);
      expect(await listBackups()).toMatchObject([{ id: own.id }, { id: "dump-1" }]);
      await run("backup", "prune", "--apply", "--yes");
      expect(listBackupFiles()).toEqual(files);
      await cluster.runtime.store.update(
        IMPORTED_BACKUP_ORIGINS_RECORD,
        (imports) => imports?.map((each) => ({ ...each, at: 0 })) ?? null,
      );
      await run("backup", "prune", "--apply", "--yes");
      expect(listBackupFiles()).toEqual([`${own.id}.json`, own.file]);
    } finally {
      writeFileSync(join(cluster.dir, "vedette.yaml"), text);
    }
  });

  it("reports a repeated deletion after the keys were restored, but not `flush-all`", async () => {
    await cluster.runtime.store.write(KEY_COUNT_BASELINE_RECORD, null);
    await cluster.runtime.store.write(INCIDENTS_RECORD, null);
    const master = await cluster.getMaster();
    const listKinds = async () => listOpenIncidents(await cluster.observe()).map(({ kind }) => kind);
    const backUp = async () => {
      await cluster.waitFor("no replica lags", ({ nodes }) => nodes.every(({ lagBytes }) => !lagBytes));
      return (JSON.parse((await run("backup", "--json")).out) as BackupManifest).id;
    };
    await cluster.call(master, "EVAL", "for i=1,50 do redis.call('SET','many:'..i,i) end", "0");
    const id = await backUp();
    for (const _ of [1, 2]) {
      await cluster.call(master, "FLUSHALL");
      await backUp();
      expect(await listKinds()).toEqual(["mass-deletion"]);
      expect((await run("restore", id, "--keys", "*", "--yes")).code).toBe(0);
      expect((await run("acknowledge", "--all", "--reason", "restored", "--yes")).out).toContain(id);
    }
    await backUp();
    expect((await run("flush-all", "--yes")).code).toBe(0);
    await backUp();
    expect(await listKinds()).toEqual([]);
  });

  it("does not prune the previous backup if a store error kept the next one from comparing their key counts", async () => {
    const previous = await takeBackup(cluster.ctx, neverAborted, { isScheduled: true });
    const store = Object.assign(createStore(), {
      list: () => Promise.reject(new StoreAccessError("SlowDown")),
    });
    await takeBackup(cluster.ctx, neverAborted, { store, isScheduled: true, allowsNewStore: true });
    expect((await run("backup", "prune", "--apply", "--yes")).code).toBe(0);
    expect(listBackupFiles()).toContain(previous.file);
  });

  it("pins the last backup before a FLUSHALL until that incident is acknowledged, and refuses an ambiguous `latest`", async () => {
    const { master } = await cluster.observe();
    const script = "for i=1,50 do redis.call('SET','many:'..i,i) end";
    await cluster.call(master?.node ?? "", "EVAL", script, "0");
    await cluster.waitForConvergence();
    const createBackup = async () => {
      const created = await asScheduledJob(() => run("backup", "--json"));
      expect(created.code, created.err).toBe(0);
      return (JSON.parse(created.out) as BackupManifest).id;
    };
    const fullId = await createBackup();
    const listIncidents = async () => (await run("history", "--incidents")).out;
    expect(await listIncidents()).not.toContain(fullId);
    await cluster.call(master?.node ?? "", "FLUSHALL");
    await cluster.waitFor("every replica has caught up", ({ nodes }) =>
      nodes.every(({ role, lagBytes }) => role === "master" || lagBytes === 0),
    );
    const emptyId = await createBackup();
    expect(await listIncidents()).toMatch(
      new RegExp(`mass-deletion.*database 0.*restore ${fullId} --keys`, "s"),
    );
    expect((await run("restore", "latest", "--yes")).err).toMatch(
      new RegExp(
        `the choice of backup is ambiguous: the newest verified backup, ${emptyId}, has 0 keys, but ${fullId}.*vedette restore ${fullId}`,
        "s",
      ),
    );
    // An attacker with write access to the store can forge a backup that appears to come from this cluster.
    const forgedPath = join(cluster.topology.backup.dir, "dump-theirs");
    const written = JSON.parse(
      readFileSync(join(cluster.topology.backup.dir, `${fullId}.json`), "utf8"),
    ) as object;
    const forgedFields = {
      id: "dump-theirs",
      file: "dump-theirs.rdb",
      bytes: 0,
      time: new Date().toISOString(),
    };
    writeFileSync(`${forgedPath}.json`, JSON.stringify({ ...written, ...forgedFields }));
    writeFileSync(`${forgedPath}.rdb`, "");
    expect((await run("restore", "latest", "--yes")).err).toMatch(
      new RegExp(
        `history has no record of dump-theirs; the newest verified backup that it records is ${emptyId}.*vedette restore ${emptyId}`,
        "s",
      ),
    );
    for (const extension of ["json", "rdb"]) rmSync(`${forgedPath}.${extension}`);
    const keep = "backup: { keep: { hourly: 1, daily: 0, weekly: 0, monthly: 0 } }\n";
    const text = readFileSync(join(cluster.dir, "vedette.yaml"), "utf8");
    writeFileSync(join(cluster.dir, "vedette.yaml"), withBackupLine(text, keep));
    try {
      expect((await run("backup", "prune", "--apply", "--yes")).out).toContain(
        "pinned (key count later dropped to 0)",
      );
      const acknowledge = ["acknowledge", "--all", "--reason", "intended"];
      expect((await run(...acknowledge)).code).toBe(2);
      expect((await run(...acknowledge, "--yes")).code).toBe(0);
      expect(await listIncidents()).not.toContain(fullId);
      // The backup stays the baseline of the key count until the next one.
      const nextId = await createBackup();
      expect((await run("backup", "prune", "--apply", "--yes")).code).toBe(0);
      expect(listBackupFiles().toSorted()).toEqual([`${nextId}.json`, `${nextId}.rdb.gz`]);
    } finally {
      writeFileSync(join(cluster.dir, "vedette.yaml"), text);
    }
  });

  it("encrypts backups so that only the holder of the private key can read them", async () => {
    const identity = await generateIdentity();
    const file = join(cluster.dir, "identity");
    writeFileSync(file, `# mine\n${identity}\n`, { mode: 0o600 });
    const configFile = join(cluster.dir, "vedette.yaml");
    const text = readFileSync(configFile, "utf8");
    writeFileSync(
      configFile,
      withBackupLine(text, `backup: { recipients: [${await identityToRecipient(identity)}] }`),
    );
    try {
      const created = await run("backup", "--json");
      expect(created.code, created.err).toBe(0);
      const manifest = JSON.parse(created.out) as BackupManifest;
      expect(manifest).toMatchObject({
        encryption: "age",
        verified: { ok: true },
        expected: { samples: [] }, // samples would expose key names
      });
      expect(manifest.file).toMatch(/\.rdb\.gz\.age$/);
      expect(await run("backup", "verify", manifest.id)).toMatchObject({
        code: 1,
        err: expect.stringContaining("the backup is encrypted"),
      });
      expect((await run("backup", "verify", manifest.id, "--identity", file)).code).toBe(0);
    } finally {
      writeFileSync(configFile, text);
    }
  });
});
