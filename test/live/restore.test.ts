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
import { until } from "../../src/clock.ts";
import type { BackupManifest } from "../../src/operations/backup/manifest.ts";
import { withScratch } from "../../src/operations/backup/proof/scratch-server.ts";
import { handOver } from "../../src/operations/one-by-one.ts";
import { planRestore, restoreVerb } from "../../src/operations/restore/restore.ts";
import { rollBackVerb } from "../../src/operations/restore/undo.ts";
import type { RestoreRecord } from "../../src/runtimes/restore-record.ts";
import { vedette, vedetteInline, vedetteRunning } from "../kit/cli.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { seldom } from "../kit/seldom.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";
import { RESTORE } from "../../src/runtimes/restore-record.ts";

const shared = sharedCluster(() => LiveCluster.started("", { steward: true }));
let cluster: LiveCluster;
/** Of a backup that has the keys `kept`. */
let id = "";

beforeEach(async () => {
  if (cluster !== shared()) {
    cluster = shared();
    await cluster.settled();
    await fill("kept:", 200);
    const made = await run("backup", "--json");
    expect(made.code, made.err).toBe(0);
    id = (JSON.parse(made.out) as BackupManifest).id;
  }
  await cluster.settled();
  await cluster.call(await cluster.master(), "FLUSHALL");
  await fill("later:", 7);
});

const run = (...args: string[]) => vedetteInline(cluster.dir, ...args);

/** As `run`, and it has to end well. */
async function done(...args: string[]): Promise<{ out: string; err: string }> {
  const ended = await run(...args);
  expect(ended.code, ended.err).toBe(0);
  return ended;
}

async function fill(prefix: string, count: number): Promise<void> {
  const script = "for i=1,tonumber(ARGV[2]) do redis.call('SET',ARGV[1]..i,i) end";
  await cluster.call(await cluster.master(), "EVAL", script, "0", prefix, String(count));
  await cluster.eventually("every replica has it", ({ nodes }) =>
    nodes.every(({ role, lagBytes }) => role === "master" || lagBytes === 0),
  );
}

/** The keys that every node holds, which must be the same. */
async function keys(): Promise<string[]> {
  await cluster.settled();
  const found = await Promise.all(
    cluster.redis().map(async (node) => ((await cluster.call(node, "KEYS", "*")) as string[]).toSorted()),
  );
  for (const each of found) expect(each).toEqual(found[0]);
  return found[0] ?? [];
}

const kept = Array.from({ length: 200 }, (_, i) => `kept:${i + 1}`).toSorted();
const later = Array.from({ length: 7 }, (_, i) => `later:${i + 1}`).toSorted();

async function aside(): Promise<string[]> {
  const rooms = await Promise.all(cluster.redis().map((node) => cluster.runtime.data.room(node)));
  return rooms.flatMap((room) => room.aside);
}

const never = new AbortController().signal;

/** A file with what the backup holds and with what some commands add. */
async function changed(name: string, ...commands: [command: string, ...args: string[]][]): Promise<void> {
  const rdb = join(cluster.dir, name);
  writeFileSync(rdb, gunzipSync(readFileSync(join(cluster.topology.backupDir, `${id}.rdb.gz`))));
  const use = { rdb, databases: 32, doing: `making ${name}`, signal: never };
  await withScratch(cluster.ctx, use, async (redis) => {
    await redis.call("REPLICAOF", "NO", "ONE");
    // Only a replica keeps what has run out: nothing may come between.
    const replies = await redis.callAll([["MULTI"], ...commands, ["REPLICAOF", "127.0.0.1", "1"], ["EXEC"]]);
    expect(replies.at(-1)).toHaveLength(commands.length + 1);
    await redis.call("SAVE");
  });
}

describe("a restore", () => {
  it("shows its steps, and touches nothing without a yes", async () => {
    expect((await done("restore", id, "--dry-run")).out).toContain("appendonlydir/appendonly.aof.1.base.rdb");
    expect(await run("restore", id)).toMatchObject({
      code: 2,
      err: expect.stringContaining("nothing was touched"),
    });
    expect(await keys()).toEqual(later);
  });

  it("brings every key back on every node, for good, and can be undone all the same", async () => {
    const before = (await cluster.look()).epoch ?? 0;
    const { out } = await done("restore", "latest", "--yes", "--json");
    expect(JSON.parse(out)).toMatchObject({
      what: id,
      keys: { db0: 200 },
      expected: { db0: 200 },
      problems: [],
      epoch: before + 1,
    });
    expect(await keys()).toEqual(kept);
    const snapshot = await cluster.look();
    expect(snapshot.sentinels.map(({ epoch }) => epoch)).toEqual(snapshot.sentinels.map(() => before + 1));
    expect((await aside()).length).toBeGreaterThanOrEqual(3);
    expect((await done("restore", "--commit", "--dry-run")).out).toContain("Delete the data");
    expect((await done("status")).out).toContain("RESTORE_NOT_COMMITTED");
    const replica = snapshot.nodes.find(({ role }) => role === "replica")?.node ?? "";
    const notCommitted = { code: 1, err: expect.stringContaining("vedette restore --commit") };
    expect(await run("restore", id, "--yes")).toMatchObject(notCommitted);
    expect(await run("reinit", replica, "--yes")).toMatchObject(notCommitted);

    await cluster.kill(await cluster.master());
    expect(await keys()).toEqual(kept);
    await done("down");
    await done("up");
    expect(await keys()).toEqual(kept);

    const topology = join(cluster.dir, "vedette.yaml");
    const text = readFileSync(topology, "utf8");
    writeFileSync(topology, text.replace("replicas: 2", "replicas: 2, config: { appendonly: no }"));
    await done("up"); // the old data is an append-only file
    expect(await run("restore", "--rollback", "--yes")).toMatchObject({
      code: 2,
      err: expect.stringMatching(/data is in appendonlydir\/appendonly.aof, and it would read dump.rdb/),
    });
    expect(await keys()).toEqual(kept);
    writeFileSync(topology, text);
    await done("restore", "--rollback", "--yes");
    expect(await keys()).toEqual(later);
    expect(await aside()).toEqual([]);
    expect(await run("restore", "--rollback", "--yes")).toMatchObject({
      code: 1,
      err: expect.stringContaining("none is under way"),
    });
  });

  it("makes any node master, takes anybody's dump.rdb, copies one by one, and ends with --commit", async () => {
    const file = join(cluster.dir, "other.rdb");
    writeFileSync(file, gunzipSync(readFileSync(join(cluster.topology.backupDir, `${id}.rdb.gz`))));
    const node = (await cluster.look()).nodes.find(({ role }) => role === "replica")?.node ?? "";
    await done("restore", "./other.rdb", "--node", node, "--parallel", "1", "--yes");
    expect(await cluster.master()).toBe(node);
    expect(await keys()).toEqual(kept);
    // All at once they share one.
    const info = String(await cluster.call(node, "INFO", "stats"));
    expect(Number(/total_forks:(\d+)/.exec(info)?.[1])).toBeGreaterThanOrEqual(2);
    expect((await cluster.runtime.inspect()).filter(({ wanted }) => !wanted)).toEqual([]);
    const { plan } = await rollBackVerb.propose(cluster.ctx, null, true);
    await done("restore", "--commit", "--yes");
    expect(await aside()).toEqual([]);
    await expect(rollBackVerb.run(cluster.ctx, null, plan, never)).rejects.toThrow(
      "another command has ended this restore meanwhile; nothing was touched",
    );
  });

  it("notes the master of now for the way back, though another one was master at its question", async () => {
    const size = { memoryBytes: 1, rdbBytes: 1, databases: 1 };
    const data = {
      what: "/never-read.rdb",
      place: null,
      rdb: "/never-read.rdb",
      keys: {},
      expires: {},
      size,
      ignoredProblems: null,
    };
    const source = { ...data, serverVersion: null, expired: 0 };
    const request = { source, node: null, parallel: null, keepExpired: false };
    const { plan } = await restoreVerb.propose(cluster.ctx, request, true);
    await handOver(cluster.ctx, await cluster.master(), never);
    onTestFinished(() => cluster.runtime.store.write(RESTORE, null));
    const beforeFirstStep = AbortSignal.abort(new Error("far enough"));
    await expect(restoreVerb.run(cluster.ctx, request, plan, beforeFirstStep)).rejects.toThrow("far enough");
    const noted = await cluster.runtime.store.read(RESTORE);
    expect(noted).toMatchObject({ master: plan.record.master, previous: await cluster.master() });
    expect(noted?.previous).not.toBe(plan.record.previous);
    expect(noted?.epoch).toBeGreaterThan(plan.record.epoch);
  });

  it("refuses a backup with a failed sample, and restores it with --force only if its checksum matches", async () => {
    const store = join(cluster.dir, "failed-sample");
    cpSync(cluster.topology.backupDir, store, { recursive: true });
    const path = join(store, `${id}.json`);
    const manifest = JSON.parse(readFileSync(path, "utf8")) as BackupManifest;
    for (const sample of manifest.expected.samples.slice(0, 1)) sample.digest = "other";
    const args = ["restore", id, "--to", store, "--yes"];

    writeFileSync(path, JSON.stringify({ ...manifest, sha256: "other" }));
    expect(await run(...args, "--force")).toMatchObject({
      code: 1,
      err: expect.stringContaining("is not what was stored"),
    });
    writeFileSync(path, JSON.stringify(manifest));
    expect(await run(...args)).toMatchObject({
      code: 1,
      err: expect.stringContaining(`vedette restore ${id} --force`),
    });
    expect(await keys()).toEqual(later);

    const { err } = await done(...args, "--force");
    expect(err).toMatch(/has another value \(ignored[^]*NOT passed verification/);
    expect(await cluster.runtime.store.read(RESTORE)).toMatchObject({ force: true });
    expect(await keys()).toEqual(kept);
    await done("restore", "--commit", "--yes");
  });

  it("refuses data that exceeds the free disk space unless the capacity check is overridden", async () => {
    const plan = (ignoreCapacity: boolean, databases = 1) => {
      const size = { memoryBytes: 1, rdbBytes: 2 ** 50, databases };
      const data = { what: "/large.rdb", place: null, rdb: "/large.rdb", keys: {}, expires: {}, size };
      const source = { ...data, ignoredProblems: null, serverVersion: null, expired: 0 };
      return planRestore(cluster.ctx, source, {
        node: null,
        parallel: null,
        keepExpired: false,
        ignoreCapacity,
      });
    };
    await expect(plan(false)).rejects.toMatchObject({ next: expect.stringContaining("--ignore-capacity") });
    await plan(true);
    expect(cluster.notes.at(-1)).toMatch(/^warning: the disk of/);
    await expect(plan(true, 99)).rejects.toThrow("keys in db98");
  });

  it("looks into a backup or somebody's append-only directory without touching the cluster", async () => {
    const look = (what: string) => vedette(cluster.dir, "restore", what, "--look", "--", "DBSIZE").out.trim();
    expect(look("latest")).toBe("200");
    expect(look(join(cluster.topology.backupDir, `${id}.rdb.gz`))).toBe("200");
    const [node] = cluster.topology.redis.nodes;
    cpSync(join(node.dataDir, "appendonlydir"), join(cluster.dir, "theirs"), { recursive: true });
    expect(look("./theirs")).toBe("7");
    const [increment = ""] = readdirSync(join(cluster.dir, "theirs")).filter((name) => /incr/.test(name));
    // The server cuts off a command that is half, and whoever has made the directory may have put links there.
    const file = join(cluster.dir, "theirs", increment);
    appendFileSync(file, "*3\r\n$3\r\nSET\r\n$1");
    const half = readFileSync(file);
    symlinkSync("theirs", join(cluster.dir, "linked"));
    expect(look("./linked")).toBe("7");
    expect(readFileSync(file)).toEqual(half);
    renameSync(file, join(cluster.dir, "elsewhere"));
    symlinkSync("../elsewhere", file);
    expect(vedette(cluster.dir, "restore", "./theirs", "--look", "--", "DBSIZE").code).toBe(1);
    expect(readFileSync(file)).toEqual(half);
    renameSync(join(cluster.dir, "elsewhere"), file);
    writeFileSync(file, half.subarray(0, half.lastIndexOf("*3")));
    // A server carries out whatever stands in such a file, and this would run somebody's code.
    appendFileSync(
      join(cluster.dir, "theirs", increment),
      "*3\r\n$6\r\nMODULE\r\n$4\r\nLOAD\r\n$5\r\n/x.so\r\n",
    );
    expect(vedette(cluster.dir, "restore", "./theirs", "--look", "--", "DBSIZE")).toMatchObject({
      code: 1,
      err: expect.stringContaining("contains the command MODULE"),
    });
    expect(await keys()).toEqual(later);
  });

  it("loads data with what its own nodes load it with", async () => {
    const topology = join(cluster.dir, "vedette.yaml");
    const text = readFileSync(topology, "utf8");
    const packed = "replicas: 2, config: { set-max-intset-entries: 77, databases: 20 }";
    writeFileSync(topology, text.replace("replicas: 2", packed));
    try {
      const asked = ["CONFIG", "GET", "set-max-intset-entries"];
      const { out } = vedette(cluster.dir, "restore", "latest", "--look", "--", ...asked);
      expect(out).toContain("77");
    } finally {
      writeFileSync(topology, text);
    }
  });

  it("has the server that tries data go first where memory runs out, and end with whoever started it", async () => {
    await changed("other.rdb");
    const use = { rdb: join(cluster.dir, "other.rdb"), databases: 16, doing: "looking", signal: never };
    const score = await withScratch(cluster.ctx, use, async (redis) => {
      const pid = /^process_id:(\d+)/m.exec(String(await redis.call("INFO", "server")))?.[1];
      return readFileSync(`/proc/${pid}/oom_score_adj`, "utf8").trim();
    });
    expect(score).toBe("1000");

    const { path, args } = await cluster.runtime.program("redis-server", { expendable: true });
    const socket = join(cluster.dir, "s");
    const server = spawn(path, [...args, "--port", "0", "--unixsocket", socket], { cwd: cluster.dir });
    const ended = once(server, "exit");
    expect(await until(async () => existsSync(socket), { deadlineMs: 10_000 })).toBe(true);
    server.stdin.end(); // as when we are killed
    expect(await ended).toEqual([null, "SIGKILL"]);
  });

  it("takes what was proved before where there is no memory to try it beside the cluster", async () => {
    const path = join(cluster.topology.backupDir, `${id}.json`);
    const text = readFileSync(path, "utf8");
    const look = (change: Partial<BackupManifest>) => {
      writeFileSync(path, JSON.stringify({ ...JSON.parse(text), memoryBytes: 1e15, ...change }));
      return vedette(cluster.dir, "restore", id, "--look", "--", "DBSIZE");
    };
    try {
      expect(look({})).toMatchObject({ out: "200\n", err: expect.stringContaining("it was proved at") });
      const refused = { code: 1, err: expect.stringMatching(/about 1 PB of memory.*free[^]*vedette down/) };
      expect(look({ verified: null })).toMatchObject(refused);
    } finally {
      writeFileSync(path, text);
    }
  });

  it("tells of keys that have run out since, and brings them back if wished", async () => {
    await changed("brief.rdb", ["SET", "brief", "a", "PX", "1"], ["SET", "lasting", "b", "EX", "9999"]);
    const { out } = await done("restore", "./brief.rdb", "--dry-run");
    expect(out).toContain("1 of 202 keys has run out since, and will be gone. --keep-expired");
    const look = (...command: string[]) =>
      vedette(cluster.dir, "restore", "./brief.rdb", "--keep-expired", "--look", "--", ...command).out.trim();
    expect(look("MGET", "brief", "lasting", "kept:1")).toMatch(/^a\s+b\s+1$/);
    expect(look("EVAL", "return {redis.call('TTL','brief'), redis.call('TTL','lasting')}", "0")).toMatch(
      /^-1\s+9\d\d\d$/,
    );
  });

  it("makes a new cluster of a backup", async () => {
    const other = await LiveCluster.create();
    try {
      await done("restore", id, "--into", join(other.dir, "vedette.yaml"), "--yes");
      await other.settled();
      expect(await other.call(await other.master(), "DBSIZE")).toBe(200);
      expect(await keys()).toEqual(later);
    } finally {
      await other.destroy();
    }
  });

  seldom("makes the cluster on a new machine, which has its file and the backups alone", async () => {
    const machine = await LiveCluster.create();
    const text = readFileSync(join(machine.dir, "vedette.yaml"), "utf8");
    writeFileSync(
      join(machine.dir, "vedette.yaml"),
      text.replace(/^name: .*/, `name: ${cluster.topology.name}`),
    );
    cpSync(cluster.topology.backupDir, join(machine.dir, "backups"), { recursive: true });
    const moved = LiveCluster.open(machine.dir);
    try {
      const restored = await vedetteInline(machine.dir, "restore", id, "--yes");
      expect(restored.code, restored.err).toBe(0);
      await moved.settled();
      expect(await moved.call(await moved.master(), "DBSIZE")).toBe(200);
    } finally {
      await moved.destroy();
    }
  });
});

describe("a restore refuses with its reason, and with nothing touched,", () => {
  it("ways that exclude each other, and a node without data", async () => {
    const wrong = async (...args: string[]) => {
      const { code, err } = await run("restore", ...args, "--yes");
      expect(code, err).toBe(2);
      return err;
    };
    expect(await wrong("--commit", "--rollback")).toContain("--commit and --rollback exclude each other");
    expect(await wrong(id, "--node", "redis-sentinel-1")).toContain("name one of redis-master");
  });

  const refused = async (pattern: RegExp, ...args: string[]) => {
    const { code, err } = await run("restore", ...args, "--yes");
    expect([code, err]).toEqual([1, expect.stringMatching(pattern)]);
    expect(await cluster.runtime.store.read(RESTORE)).toBeNull();
    expect(await keys()).toEqual(later);
  };

  it("what is not there or damaged", async () => {
    await refused(/none called dump-1/, "dump-1");
    await refused(/no such file/i, "./nothing.rdb");
    const stored = join(cluster.topology.backupDir, `${id}.rdb.gz`);
    const bytes = readFileSync(stored);
    try {
      writeFileSync(stored, bytes.subarray(0, bytes.length - 9));
      await refused(/reading .*gz|is not what was stored/, id);
      writeFileSync(stored, gzipSync(Buffer.alloc(100, "x")));
      await refused(/is not what was stored: \d+ bytes/, id);
    } finally {
      writeFileSync(stored, bytes);
    }
    writeFileSync(join(cluster.dir, "garbage.rdb"), "REDIS0011garbage");
    await refused(/a server cannot load it/, "./garbage.rdb");
  });

  it("keys in a database that its nodes do not have", async () => {
    await changed("many.rdb", ["SELECT", "20"], ["SET", "far", "away"]);
    await refused(/keys in db20, and the last database of redis-master.* is db15/, "./many.rdb");
  });

  it("a file of a newer Redis", async () => {
    const rdb = gunzipSync(readFileSync(join(cluster.topology.backupDir, `${id}.rdb.gz`)));
    rdb.write("REDIS0099", 0, "latin1");
    writeFileSync(join(cluster.dir, "newer.rdb"), rdb);
    await refused(/Can't handle RDB format version 99/, "./newer.rdb");
  });
});

describe("a restore that is killed", () => {
  /** Starts a restore and kills it as soon as it has come to a phase. */
  async function killedIn(phase: RestoreRecord["phase"]): Promise<void> {
    const child = vedetteRunning(cluster.dir, "restore", id, "--yes");
    const ended = once(child, "exit");
    const there = async () => (await cluster.runtime.store.read(RESTORE))?.phase === phase;
    expect(await until(there, { deadlineMs: 30_000, everyMs: 2 })).toBe(true);
    child.kill("SIGKILL");
    await ended;
  }

  async function resumed(phase: RestoreRecord["phase"]): Promise<void> {
    await killedIn(phase);
    expect((await run("status")).out).toContain("RESTORE_UNFINISHED");
    expect(await run("up")).toMatchObject({ code: 1, err: expect.stringContaining("was cut short") });
    await done("restore", "--resume", "--yes");
    expect(await keys()).toEqual(kept);
    await done("restore", "--commit", "--yes");
  }

  /** Also when it is killed itself. */
  async function rolledBack(phase: RestoreRecord["phase"]): Promise<void> {
    await killedIn(phase);
    const back = vedetteRunning(cluster.dir, "restore", "--rollback", "--yes");
    const acts = async () => (await cluster.runtime.store.operation()) !== null;
    expect(await until(acts, { deadlineMs: 30_000, everyMs: 2 })).toBe(true);
    const ended = once(back, "exit");
    back.kill("SIGKILL");
    await ended;
    await done("restore", "--rollback", "--yes");
    expect(await keys()).toEqual(later);
    expect(await aside()).toEqual([]);
  }

  it("while it moves old data aside goes back", () => rolledBack("aside"));
  it("while it brings the new data goes on", () => resumed("install"));
  it("while it starts the cluster goes back", () => rolledBack("start"));
  seldom("while it moves old data aside goes on", () => resumed("aside"));
  seldom("while it brings the new data goes back", () => rolledBack("install"));
  seldom("while it starts the cluster goes on", () => resumed("start"));
});
