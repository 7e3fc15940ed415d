import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  appendFileSync,
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import type { BackupManifest } from "../../../src/data/catalog/backup-manifest.ts";
import { withScratchServer } from "../../../src/data/scratch/scratch-server.ts";
import { switchOverBeforeRestart } from "../../../src/features/lifecycle/rolling-restart.ts";
import { planRestore, restoreOperation } from "../../../src/features/restore/restore.ts";
import { rollBackRestoreOperation } from "../../../src/features/restore/finish-restore.ts";
import { type RestoreRecord, RESTORE_RECORD } from "../../../src/state/restore-record.ts";
import { runVedetteSync, runVedetteInProcess, spawnVedette } from "../../support/cli.ts";
import { overrideRuntimePart } from "../../support/fakes/fake-runtime.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const shared = useSharedCluster(() => LiveCluster.createAndStart("", { supervisor: true }));
let cluster: LiveCluster;
/** ID of the backup that contains the `kept:*` keys. */
let backupId = "";

beforeEach(async () => {
  if (cluster !== shared()) {
    cluster = shared();
    await cluster.waitForConvergence();
    await writeKeys("kept:", 200);
    const backup = await run("backup", "--json");
    expect(backup.code, backup.err).toBe(0);
    backupId = (JSON.parse(backup.out) as BackupManifest).id;
  }
  await cluster.waitForConvergence();
  await cluster.call(await cluster.getMaster(), "FLUSHALL");
  await writeKeys("later:", 7);
});

const run = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);

/** Runs a CLI command and asserts that it exits with code 0. */
async function runSuccessfully(...args: string[]): Promise<{ out: string; err: string }> {
  const result = await run(...args);
  expect(result.code, result.err).toBe(0);
  return result;
}

async function writeKeys(prefix: string, count: number): Promise<void> {
  const script = "for i=1,tonumber(ARGV[2]) do redis.call('SET',ARGV[1]..i,i) end";
  await cluster.call(await cluster.getMaster(), "EVAL", script, "0", prefix, String(count));
  await cluster.waitFor("every replica has caught up", ({ nodes }) =>
    nodes.every(({ role, lagBytes }) => role === "master" || lagBytes === 0),
  );
}

/** Returns the sorted keys of the cluster, and asserts that all Redis nodes have the same keys. */
async function readClusterKeys(): Promise<string[]> {
  await cluster.waitForConvergence();
  const keysPerNode = await Promise.all(
    cluster
      .listDataNodeIds()
      .map(async (node) => ((await cluster.call(node, "KEYS", "*")) as string[]).toSorted()),
  );
  for (const nodeKeys of keysPerNode) expect(nodeKeys).toEqual(keysPerNode[0]);
  return keysPerNode[0] ?? [];
}

const backupKeys = Array.from({ length: 200 }, (_, i) => `kept:${i + 1}`).toSorted();
const keysAfterBackup = Array.from({ length: 7 }, (_, i) => `later:${i + 1}`).toSorted();

async function listSetAsideData(): Promise<string[]> {
  const diskUsages = await Promise.all(
    cluster.listDataNodeIds().map((node) => cluster.runtime.data.getDiskUsage(node)),
  );
  return diskUsages.flatMap((usage) => usage.asideLocations);
}

const neverAborted = new AbortController().signal;

/** The request for a restore that ends before it reads its file. */
const UNREAD_FILE_REQUEST = {
  source: {
    source: "/never-read.rdb",
    storeLocation: null,
    rdb: "/never-read.rdb",
    keys: {},
    expires: {},
    size: { memoryBytes: 1, rdbBytes: 1, databases: 1 },
    ignoredProblems: null,
    serverVersion: null,
    expired: 0,
  },
  node: null,
  keepExpired: false,
};

/** Creates an RDB file in the cluster directory that contains the backup's data with `commands` applied. */
async function createModifiedRdb(
  name: string,
  ...commands: [command: string, ...args: string[]][]
): Promise<void> {
  const rdb = join(cluster.dir, name);
  writeFileSync(rdb, gunzipSync(readFileSync(join(cluster.topology.backup.dir, `${backupId}.rdb.gz`))));
  const scratchOptions = { rdb, databases: 32, action: `making ${name}`, signal: neverAborted };
  await withScratchServer(cluster.ctx, scratchOptions, async (redis) => {
    await redis.call("REPLICAOF", "NO", "ONE");
    // Only a replica retains expired keys, so the writes and `REPLICAOF` must run in one transaction.
    const replies = await redis.callPipelined([
      ["MULTI"],
      ...commands,
      ["REPLICAOF", "127.0.0.1", "1"],
      ["EXEC"],
    ]);
    expect(replies.at(-1)).toHaveLength(commands.length + 1);
    await redis.call("SAVE");
  });
}

describe("restore", () => {
  it("prints its steps with --dry-run, and changes nothing without confirmation", async () => {
    expect((await runSuccessfully("restore", backupId, "--dry-run")).out).toContain(
      "install the data on redis-master",
    );
    expect(await run("restore", backupId)).toMatchObject({
      code: 2,
      err: expect.stringContaining("nothing was changed"),
    });
    expect(await readClusterKeys()).toEqual(keysAfterBackup);
  });

  it("restores every key on every node, persists across restarts, and can still be rolled back", async () => {
    const epochBefore = (await cluster.observe()).epoch ?? 0;
    const { out } = await runSuccessfully("restore", "latest", "--yes", "--json");
    expect(JSON.parse(out)).toMatchObject({
      source: backupId,
      keys: { db0: 200 },
      expected: { db0: 200 },
      problems: [],
      epoch: epochBefore + 1,
    });
    expect(await readClusterKeys()).toEqual(backupKeys);
    const snapshot = await cluster.observe();
    expect(snapshot.sentinels.map(({ epoch }) => epoch)).toEqual(
      snapshot.sentinels.map(() => epochBefore + 1),
    );
    expect((await listSetAsideData()).length).toBeGreaterThanOrEqual(3);
    expect((await runSuccessfully("restore", "--commit", "--dry-run")).out).toContain(
      "stays as a safety copy",
    );
    expect((await runSuccessfully("status")).out).toContain("RESTORE_NOT_COMMITTED");
    const replica = snapshot.nodes.find(({ role }) => role === "replica")?.node ?? "";
    const notCommitted = { code: 1, err: expect.stringContaining("vedette restore --commit") };
    expect(await run("restore", backupId, "--yes")).toMatchObject(notCommitted);
    expect(await run("reinit", replica, "--yes")).toMatchObject(notCommitted);

    await cluster.kill(await cluster.getMaster());
    expect(await readClusterKeys()).toEqual(backupKeys);
    await runSuccessfully("down");
    await runSuccessfully("up");
    expect(await readClusterKeys()).toEqual(backupKeys);

    const configFile = join(cluster.dir, "vedette.yaml");
    const text = readFileSync(configFile, "utf8");
    writeFileSync(configFile, text.replace("replicas: 2", "replicas: 2, config: { appendonly: no }"));
    await runSuccessfully("up"); // The data from before the restore is stored as an AOF.
    expect(await run("restore", "--rollback", "--yes")).toMatchObject({
      code: 2,
      err: expect.stringMatching(
        /data is in appendonlydir\/appendonly.aof, but the node would load dump.rdb/,
      ),
    });
    expect(await readClusterKeys()).toEqual(backupKeys);
    await writeKeys("unlogged:", 3);
    writeFileSync(configFile, text);
    const { safetyCopies } = JSON.parse(
      (await runSuccessfully("restore", "--rollback", "--yes", "--json")).out,
    );
    expect(await readClusterKeys()).toEqual(keysAfterBackup);
    await runSuccessfully("restore", safetyCopies[0].id, "--keys", "unlogged:*", "--yes");
    expect(await readClusterKeys()).toEqual([...keysAfterBackup, "unlogged:1", "unlogged:2", "unlogged:3"]);
    expect(await listSetAsideData()).toEqual([]);
    expect(await run("restore", "--rollback", "--yes")).toMatchObject({
      code: 1,
      err: expect.stringContaining("no restore is in progress"),
    });
  });

  it("restores an external RDB file to the node given by --node, and finishes with --commit", async () => {
    const file = join(cluster.dir, "other.rdb");
    writeFileSync(file, gunzipSync(readFileSync(join(cluster.topology.backup.dir, `${backupId}.rdb.gz`))));
    const node = (await cluster.observe()).nodes.find(({ role }) => role === "replica")?.node ?? "";
    await runSuccessfully("restore", "./other.rdb", "--node", node, "--yes");
    expect(await cluster.getMaster()).toBe(node);
    expect(await readClusterKeys()).toEqual(backupKeys);
    expect((await cluster.runtime.nodes.inspect()).filter(({ shouldRun }) => !shouldRun)).toEqual([]);
    const { plan } = await rollBackRestoreOperation.propose(cluster.ctx, { node: null }, true);
    await runSuccessfully("restore", "--commit", "--yes");
    expect(await listSetAsideData()).toEqual([]);
    await expect(
      rollBackRestoreOperation.run(cluster.ctx, { node: null }, plan, neverAborted),
    ).rejects.toThrow("another command has finished this restore in the meantime; nothing was changed");
  });

  it("records the current master for rollback when the master changed after the restore was planned", async () => {
    const request = UNREAD_FILE_REQUEST;
    const { plan } = await restoreOperation.propose(cluster.ctx, request, true);
    await switchOverBeforeRestart(cluster.ctx, await cluster.getMaster(), neverAborted);
    onTestFinished(() => cluster.runtime.store.write(RESTORE_RECORD, null));
    const beforeFirstStep = AbortSignal.abort(new Error("aborted before the first step"));
    await expect(restoreOperation.run(cluster.ctx, request, plan, beforeFirstStep)).rejects.toThrow(
      "aborted before the first step",
    );
    const record = await cluster.runtime.store.read(RESTORE_RECORD);
    expect(record).toMatchObject({ master: plan.record.master, previousMaster: await cluster.getMaster() });
    expect(record?.previousMaster).not.toBe(plan.record.previousMaster);
    expect(record?.epoch).toBeGreaterThan(plan.record.epoch);
  });

  it("refuses a backup with a failed sample, and restores it with --force only if its checksum matches", async () => {
    const store = join(cluster.dir, "failed-sample");
    cpSync(cluster.topology.backup.dir, store, { recursive: true });
    const path = join(store, `${backupId}.json`);
    const manifest = JSON.parse(readFileSync(path, "utf8")) as BackupManifest;
    for (const sample of manifest.expected.samples.slice(0, 1)) sample.digest = "other";
    const args = ["restore", backupId, "--store", store, "--yes"];

    writeFileSync(path, JSON.stringify({ ...manifest, sha256: "other" }));
    expect(await run(...args, "--force")).toMatchObject({
      code: 1,
      err: expect.stringContaining("does not match the checksum in its manifest"),
    });
    writeFileSync(path, JSON.stringify(manifest));
    expect(await run(...args)).toMatchObject({
      code: 1,
      err: expect.stringContaining(`vedette restore ${backupId} --force`),
    });
    expect(await readClusterKeys()).toEqual(keysAfterBackup);

    const { err } = await runSuccessfully(...args, "--force");
    expect(err).toMatch(/has a different value \(ignored[^]*NOT passed verification/);
    expect(await cluster.runtime.store.read(RESTORE_RECORD)).toMatchObject({ force: true });
    expect(await readClusterKeys()).toEqual(backupKeys);
    await runSuccessfully("restore", "--commit", "--yes");
  });

  it("refuses data that exceeds the free disk space unless the capacity check is overridden", async () => {
    const planOversizedRestore = (ignoreCapacity: boolean, databases = 1) => {
      const size = { memoryBytes: 1, rdbBytes: 2 ** 50, databases };
      const data = {
        source: "/large.rdb",
        storeLocation: null,
        rdb: "/large.rdb",
        keys: {},
        expires: {},
        size,
      };
      const source = { ...data, ignoredProblems: null, serverVersion: null, expired: 0 };
      return planRestore(cluster.ctx, source, {
        node: null,
        keepExpired: false,
        ignoreCapacity,
      });
    };
    await expect(planOversizedRestore(false)).rejects.toMatchObject({
      next: expect.stringContaining("--ignore-capacity"),
    });
    await planOversizedRestore(true);
    expect(cluster.messages.at(-1)).toMatch(/^warning: the disk of/);
    await expect(planOversizedRestore(true, 99)).rejects.toThrow("keys in db98");
  });

  it("queries a backup or an external AOF directory with --inspect without changing the cluster", async () => {
    const readKeyCount = (what: string) =>
      runVedetteSync(cluster.dir, "restore", what, "--inspect", "--", "DBSIZE").out.trim();
    expect(readKeyCount("latest")).toBe("200");
    expect(readKeyCount(join(cluster.topology.backup.dir, `${backupId}.rdb.gz`))).toBe("200");
    const [node] = cluster.topology.redis.nodes;
    cpSync(join(node.dataDir, "appendonlydir"), join(cluster.dir, "theirs"), { recursive: true });
    expect(readKeyCount("./theirs")).toBe("7");
    const [increment = ""] = readdirSync(join(cluster.dir, "theirs")).filter((name) => /incr/.test(name));
    // Redis truncates an incomplete last command, and an external directory may contain symlinks. The
    // original files must not change.
    const file = join(cluster.dir, "theirs", increment);
    appendFileSync(file, "*3\r\n$3\r\nSET\r\n$1");
    const incompleteAof = readFileSync(file);
    symlinkSync("theirs", join(cluster.dir, "linked"));
    expect(readKeyCount("./linked")).toBe("7");
    expect(readFileSync(file)).toEqual(incompleteAof);
    renameSync(file, join(cluster.dir, "elsewhere"));
    symlinkSync("../elsewhere", file);
    expect(runVedetteSync(cluster.dir, "restore", "./theirs", "--inspect", "--", "DBSIZE").code).toBe(1);
    expect(readFileSync(file)).toEqual(incompleteAof);
    renameSync(join(cluster.dir, "elsewhere"), file);
    writeFileSync(file, incompleteAof.subarray(0, incompleteAof.lastIndexOf("*3")));
    // Redis executes every command in an AOF, so this `MODULE LOAD` would run an attacker's code.
    appendFileSync(
      join(cluster.dir, "theirs", increment),
      "*3\r\n$6\r\nMODULE\r\n$4\r\nLOAD\r\n$5\r\n/x.so\r\n",
    );
    expect(runVedetteSync(cluster.dir, "restore", "./theirs", "--inspect", "--", "DBSIZE")).toMatchObject({
      code: 1,
      err: expect.stringContaining("contains the command MODULE"),
    });
    expect(await readClusterKeys()).toEqual(keysAfterBackup);
  });

  it("loads the data with the same settings as the cluster's nodes", async () => {
    const configFile = join(cluster.dir, "vedette.yaml");
    const text = readFileSync(configFile, "utf8");
    const customSettings = "replicas: 2, config: { set-max-intset-entries: 77, databases: 20 }";
    writeFileSync(configFile, text.replace("replicas: 2", customSettings));
    try {
      const command = ["CONFIG", "GET", "set-max-intset-entries"];
      const { out } = runVedetteSync(cluster.dir, "restore", "latest", "--inspect", "--", ...command);
      expect(out).toContain("77");
    } finally {
      writeFileSync(configFile, text);
    }
  });

  it("starts the scratch server with the highest OOM score, and kills it when its parent exits", async () => {
    await createModifiedRdb("other.rdb");
    const scratchOptions = {
      rdb: join(cluster.dir, "other.rdb"),
      databases: 16,
      action: "looking",
      signal: neverAborted,
    };
    const score = await withScratchServer(cluster.ctx, scratchOptions, async (redis) => {
      const pid = /^process_id:(\d+)/m.exec(String(await redis.call("INFO", "server")))?.[1];
      return readFileSync(`/proc/${pid}/oom_score_adj`, "utf8").trim();
    });
    expect(score).toBe("1000");

    const { path, args } = await cluster.runtime.binaries.resolve("redis-server", { expendable: true });
    const socket = join(cluster.dir, "s");
    const server = spawn(path, [...args, "--port", "0", "--unixsocket", socket], { cwd: cluster.dir });
    const exited = once(server, "exit");
    await waitFor("the server's socket", async () => existsSync(socket), { timeoutMs: 10_000 });
    server.stdin.end(); // Stdin also closes when the parent process is killed.
    expect(await exited).toEqual([null, "SIGKILL"]);
  });

  it("loads a verified backup again only if the server or its settings differ, and there is enough memory", async () => {
    const path = join(cluster.topology.backup.dir, `${backupId}.json`);
    const text = readFileSync(path, "utf8");
    onTestFinished(() => writeFileSync(path, text));
    const { verified, ...manifest } = JSON.parse(text) as BackupManifest;
    // The manifest's size makes every attempt to load the backup visible.
    const planWith = (change: Partial<BackupManifest>) => {
      writeFileSync(path, JSON.stringify({ ...manifest, memoryBytes: 1e15, ...change }));
      return run("restore", backupId, "--dry-run");
    };
    expect(await planWith({ verified })).toMatchObject({
      code: 0,
      err: expect.not.stringContaining("memory"),
    });
    const elsewhere = { ...verified!, load: { ...verified!.load!, fingerprint: "another server" } };
    expect((await planWith({ verified: elsewhere })).err).toContain("the backup was already verified at");
    expect(await planWith({ verified: null })).toMatchObject({
      code: 1,
      err: expect.stringMatching(/not enough memory: about 1(\.1)? PB is needed.*free[^]*--force/),
    });
  });

  it("reports keys that have expired since the backup, and restores them with --keep-expired", async () => {
    await createModifiedRdb(
      "brief.rdb",
      ["SET", "brief", "a", "PX", "1"],
      ["SET", "lasting", "b", "EX", "9999"],
    );
    const { out } = await runSuccessfully("restore", "./brief.rdb", "--dry-run");
    expect(out).toContain(
      "1 of 202 keys has expired since the data was saved and will not be restored. Pass --keep-expired",
    );
    const queryBackup = (...command: string[]) =>
      runVedetteSync(
        cluster.dir,
        "restore",
        "./brief.rdb",
        "--keep-expired",
        "--inspect",
        "--",
        ...command,
      ).out.trim();
    expect(queryBackup("MGET", "brief", "lasting", "kept:1")).toMatch(/^a\s+b\s+1$/);
    expect(
      queryBackup("EVAL", "return {redis.call('TTL','brief'), redis.call('TTL','lasting')}", "0"),
    ).toMatch(/^-1\s+9\d\d\d$/);
  });

  it("creates a new cluster from a backup with --into", async () => {
    const other = await LiveCluster.create();
    try {
      await runSuccessfully("restore", backupId, "--into", join(other.dir, "vedette.yaml"), "--yes");
      await other.waitForConvergence();
      expect(await other.call(await other.getMaster(), "DBSIZE")).toBe(200);
      expect(await readClusterKeys()).toEqual(keysAfterBackup);
    } finally {
      await other.destroy();
    }
  });

  it("recreates the cluster on a new host that has only the configuration file and the backups", async () => {
    const newHost = await LiveCluster.create();
    const text = readFileSync(join(newHost.dir, "vedette.yaml"), "utf8");
    writeFileSync(
      join(newHost.dir, "vedette.yaml"),
      text.replace(/^name: .*/, `name: ${cluster.topology.name}`),
    );
    cpSync(cluster.topology.backup.dir, join(newHost.dir, "backups"), { recursive: true });
    const moved = LiveCluster.open(newHost.dir);
    try {
      const restored = await runVedetteInProcess(newHost.dir, "restore", backupId, "--yes");
      expect(restored.code, restored.err).toBe(0);
      await moved.waitForConvergence();
      expect(await moved.call(await moved.getMaster(), "DBSIZE")).toBe(200);
    } finally {
      await moved.destroy();
    }
  });
});

describe("restore with invalid input", () => {
  it("rejects mutually exclusive options, and a Sentinel as the target node", async () => {
    const expectUsageError = async (...args: string[]) => {
      const { code, err } = await run("restore", ...args, "--yes");
      expect(code, err).toBe(2);
      return err;
    };
    expect(await expectUsageError("--commit", "--rollback")).toContain(
      "--commit and --rollback cannot be combined",
    );
    expect(await expectUsageError("--to-time", "2026-01-31")).toContain("2026-01-31T23:59:59");
    expect(await expectUsageError(backupId, "--node", "redis-sentinel-1")).toContain(
      "specify one of redis-master",
    );
  });

  const expectRefusal = async (pattern: RegExp, ...args: string[]) => {
    const { code, err } = await run("restore", ...args, "--yes");
    expect([code, err]).toEqual([1, expect.stringMatching(pattern)]);
    expect(await cluster.runtime.store.read(RESTORE_RECORD)).toBeNull();
    expect(await readClusterKeys()).toEqual(keysAfterBackup);
  };

  it("rejects a missing or corrupt backup and changes nothing", async () => {
    await expectRefusal(/no backup named dump-1/, "dump-1");
    await expectRefusal(/no such file/i, "./nothing.rdb");
    const stored = join(cluster.topology.backup.dir, `${backupId}.rdb.gz`);
    const bytes = readFileSync(stored);
    try {
      writeFileSync(stored, bytes.subarray(0, bytes.length - 9));
      await expectRefusal(
        /reading .*gz|has \d+ bytes, but its manifest records|does not match the checksum in its manifest/,
        backupId,
      );
      writeFileSync(stored, gzipSync(Buffer.alloc(100, "x")));
      await expectRefusal(/has \d+ bytes, but its manifest records/, backupId);
    } finally {
      writeFileSync(stored, bytes);
    }
    // A truncated string key. Valkey would report an unknown type as data from a newer Redis.
    writeFileSync(join(cluster.dir, "garbage.rdb"), "REDIS0009\0garbage");
    await expectRefusal(/the server rejected the data/, "./garbage.rdb");
  });

  it("rejects keys in a database that the nodes do not have and changes nothing", async () => {
    await createModifiedRdb("many.rdb", ["SELECT", "20"], ["SET", "far", "away"]);
    await expectRefusal(/keys in db20, but the highest database on redis-master.* is db15/, "./many.rdb");
  });

  it("rejects an RDB file from a newer Redis version and changes nothing", async () => {
    const rdb = gunzipSync(readFileSync(join(cluster.topology.backup.dir, `${backupId}.rdb.gz`)));
    rdb.write("REDIS0099", 0, "latin1");
    writeFileSync(join(cluster.dir, "newer.rdb"), rdb);
    await expectRefusal(/has RDB version 99/, "./newer.rdb");
  });
});

describe("interrupted restore", () => {
  /** Starts a restore and kills it with SIGKILL as soon as it reaches the given phase. */
  async function killRestoreInPhase(phase: RestoreRecord["phase"]): Promise<void> {
    const child = spawnVedette(cluster.dir, "restore", backupId, "--yes");
    const exited = once(child, "exit");
    const hasReachedPhase = async () => (await cluster.runtime.store.read(RESTORE_RECORD))?.phase === phase;
    await waitFor(`the restore phase ${phase}`, hasReachedPhase, {
      timeoutMs: 30_000,
      intervalMs: 2,
      describeState: () => cluster.runtime.store.read(RESTORE_RECORD),
    });
    child.kill("SIGKILL");
    await exited;
  }

  it("refuses `up`, and rolls back although the first rollback is killed too", async () => {
    await killRestoreInPhase("install");
    expect(await run("up")).toMatchObject({ code: 1, err: expect.stringContaining("was interrupted") });
    const rollback = spawnVedette(cluster.dir, "restore", "--rollback", "--yes");
    const isOperationRunning = async () => (await cluster.runtime.store.getOperation()) !== null;
    await waitFor("the rollback to start", isOperationRunning, { timeoutMs: 30_000, intervalMs: 2 });
    const exited = once(rollback, "exit");
    rollback.kill("SIGKILL");
    await exited;
    await runSuccessfully("restore", "--rollback", "--yes");
    expect(await readClusterKeys()).toEqual(keysAfterBackup);
    expect(await listSetAsideData()).toEqual([]);
  });

  const createContextThatFailsAt = (method: "setAside" | "restoreAside") => ({
    ...cluster.ctx,
    runtime: overrideRuntimePart(cluster.runtime, "data", {
      [method]: () => Promise.reject(new Error("interrupted")),
    }),
  });

  it("rolls back after a restore has failed to set the data aside", async () => {
    const { plan } = await restoreOperation.propose(cluster.ctx, UNREAD_FILE_REQUEST, false);
    await expect(
      restoreOperation.run(createContextThatFailsAt("setAside"), UNREAD_FILE_REQUEST, plan, neverAborted),
    ).rejects.toThrow("interrupted");
    await runSuccessfully("restore", "--rollback", "--yes");
    expect(await readClusterKeys()).toEqual(keysAfterBackup);
  });

  it.each([
    ["move the restored data aside", "setAside", "could not move the current data"],
    ["copy the data back", "restoreAside", "could not restore the previous data"],
  ] as const)("rolls back after a first rollback has failed to %s", async (_, method, message) => {
    await runSuccessfully("restore", backupId, "--yes");
    const { plan } = await rollBackRestoreOperation.propose(cluster.ctx, { node: null }, false);
    await expect(
      rollBackRestoreOperation.run(createContextThatFailsAt(method), { node: null }, plan, neverAborted),
    ).rejects.toThrow(message);
    await runSuccessfully("restore", "--rollback", "--yes");
    expect(await readClusterKeys()).toEqual(keysAfterBackup);
  });
});
