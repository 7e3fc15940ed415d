import { existsSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { until } from "../../src/clock.ts";
import { findings } from "../../src/cluster/findings.ts";
import { archive } from "../../src/operations/backup/archive/archive.ts";
import { spansOf, type Chain } from "../../src/operations/backup/archive/chain.ts";
import { chainsOf } from "../../src/operations/backup/archive/chain-store.ts";
import { backup } from "../../src/operations/backup/backup.ts";
import { ownerOf } from "../../src/operations/backup/kept/owner.ts";
import { DirectoryStore } from "../../src/operations/backup/store/directory-store.ts";
import { heldDir } from "../../src/runtimes/node-data.ts";
import { vedette, vedetteInline } from "../kit/cli.ts";
import { LiveCluster, ONE_SENTINEL } from "../kit/live-cluster.ts";
import { seldom } from "../kit/seldom.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";
import { waitFor } from "../kit/wait-timeout.ts";
import { ARCHIVE } from "../../src/runtimes/notes.ts";

const second = () => Math.floor(Date.now() / 1000);
const text = (time: number) => `${new Date(time * 1000).toISOString().slice(0, 19)}Z`;

/** Times are told by the second: what is to be on one side of one waits for the next. */
async function nextSecond(): Promise<number> {
  const now = second();
  await until(async () => second() > now, { deadlineMs: 3_000, everyMs: 20 });
  return now;
}

describe("a steward that archives", () => {
  const shared = sharedCluster(() =>
    LiveCluster.started(`${ONE_SENTINEL}backup: { pointInTime: true, archiveEvery: 1s }\n`, {
      steward: true,
    }),
  );
  let cluster: LiveCluster;
  beforeEach(async () => {
    cluster = shared();
    await cluster.settled();
  });

  const run = (...args: string[]) => vedetteInline(cluster.dir, ...args);
  const reach = async () => Math.floor(((await cluster.runtime.store.read(ARCHIVE))?.until ?? 0) / 1000);
  const archived = (time: number) => until(async () => (await reach()) >= time, { deadlineMs: 30_000 });
  const keys = async () => {
    await cluster.settled();
    const found = await Promise.all(
      cluster.redis().map(async (node) => ((await cluster.call(node, "KEYS", "*")) as string[]).toSorted()),
    );
    for (const each of found) expect(each).toEqual(found[0]);
    return found[0];
  };

  it("undoes a FLUSHALL: the last command before it is there again, and none after it", async () => {
    const master = await cluster.master();
    // It reaches back no further than its first base, and its times are those at which a replica has had a write.
    expect(await archived(second())).toBe(true);
    for (const name of ["a", "b", "c"]) await cluster.write(name, name);
    const before = await nextSecond();
    await cluster.call(master, "FLUSHALL");
    await cluster.call(master, "SET", "after", "1");
    expect(await archived(await nextSecond())).toBe(true);
    const done = await run("restore", "--to-time", text(before), "--yes", "--json");
    expect(done.code, done.err).toBe(0);
    expect(JSON.parse(done.out)).toMatchObject({ keys: { db0: 3 }, problems: [] });
    expect(await keys()).toEqual(["a", "b", "c"]);
    expect((await run("restore", "--commit", "--yes")).code).toBe(0);
  });

  it("goes on after that, and lists what it reaches", async () => {
    // A restore ends the chain, and the time until the next base is a gap. Choose a time after the gap.
    expect(await archived(second() + 1)).toBe(true);
    await cluster.call(await cluster.master(), "SET", "later", "1");
    const now = await nextSecond();
    expect(await archived(now + 1)).toBe(true);
    const listed = await run("backup", "list");
    expect(listed.out).toMatch(/restore --to-time reaches/);
    const look = vedette(cluster.dir, "restore", "--to-time", text(now), "--look", "--", "DBSIZE");
    expect(look.out.trim(), look.err).toBe(String(await cluster.call(await cluster.master(), "DBSIZE")));
    const found = findings(cluster.topology, await cluster.look());
    expect(found.map(({ code }) => code)).not.toContain("ARCHIVE_BEHIND");
  });

  it("is missed when it is gone", async () => {
    await cluster.runtime.stopSteward(5_000);
    const judged = (at: number) =>
      cluster.look().then((seen) => findings(cluster.topology, { ...seen, observedAt: at }));
    const later = (await judged(Date.now() + 60_000)).find(({ code }) => code === "ARCHIVE_BEHIND");
    expect(later?.message).toMatch(/nobody adds to it/);
  });

  it("says what it cannot reach", async () => {
    const early = await run("restore", "--to-time", "2020-01-01T00:00:00Z", "--yes");
    expect([early.code, early.err]).toEqual([
      1,
      expect.stringMatching(/does not reach it[^]*it reaches from/),
    ]);
    expect(await run("restore", "--to-time", "yesterday", "--yes")).toMatchObject({
      code: 2,
      err: expect.stringContaining("--to-time yesterday"),
    });
    expect((await run("restore", "latest", "--to-time", "10m", "--yes")).code).toBe(2);
  });
});

describe("an archive", () => {
  let cluster: LiveCluster;
  let store: DirectoryStore;
  let turn = 0;
  const never = new AbortController().signal;
  const pass = () => archive(cluster.ctx, store, never);
  const chains = async (): Promise<Chain[]> => (await chainsOf(store, await ownerOf(cluster.ctx))).own;

  const shared = sharedCluster(async () => {
    const identity = await generateIdentity();
    const recipient = await identityToRecipient(identity);
    const keys = `backup: { pointInTime: true, recipients: [${recipient}], identityFile: ./identity }\n`;
    const made = await LiveCluster.started(ONE_SENTINEL + keys);
    writeFileSync(join(made.dir, "identity"), identity);
    return made;
  });

  /** Each test has an archive of its own, and a cluster without keys. */
  beforeEach(async () => {
    cluster = shared();
    store = new DirectoryStore(join(cluster.dir, `archive-${turn++}`));
    await cluster.settled();
    await cluster.call(await cluster.master(), "FLUSHALL");
    await cluster.settled();
    await cluster.runtime.store.write(ARCHIVE, null);
  });

  const restore = (time: number, ...more: string[]) =>
    vedette(cluster.dir, "restore", "--to", store.place, "--to-time", text(time), ...more);

  /** Keys of that time, from the archive alone. */
  function at(time: number): string[] {
    const look = restore(time, "--look", "--", "--raw", "KEYS", "*");
    expect(look.code, look.err).toBe(0);
    return look.out.trim().split("\n").toSorted();
  }

  async function rewrite(node: string): Promise<void> {
    const base = () =>
      readdirSync(join(dataDir(node), "appendonlydir")).find((name) => name.includes(".base."));
    const old = base();
    await cluster.call(node, "BGREWRITEAOF");
    expect(await until(async () => base() !== old, { deadlineMs: 20_000 })).toBe(true);
  }

  /**
   * Writes a key, and returns the second in which every replica had it and nothing after it. One that has just copied its master has its
   * link up for up to a second before it is sent anything (replication.c, replicaStartCommandStream).
   */
  async function written(name: string): Promise<number> {
    await cluster.write(name, "1");
    return nextSecond();
  }

  async function reaches(time: number): Promise<void> {
    expect(await until(async () => (await pass()).until >= time * 1000, { deadlineMs: 15_000 })).toBe(true);
  }

  seldom("fails if the AOF rewrite is killed, and the next run waits for a slow rewrite", async () => {
    const setSaveDelay = async (seconds: number) => {
      for (const node of cluster.redis())
        await cluster.call(node, "CONFIG", "SET", "rdb-key-save-delay", String(seconds * 1e6));
    };
    const listRewritePids = () =>
      cluster.redis().flatMap((node) => {
        const log = readFileSync(cluster.runtime.paths.log(node), "utf8");
        return [...log.matchAll(/rewriting started by pid (\d+)/g)].map(([, pid]) => Number(pid));
      });
    await cluster.write("key", "1");
    await setSaveDelay(13); // longer than the idle timeout
    onTestFinished(() => setSaveDelay(0));
    const earlier = listRewritePids();
    const outcome = archive(cluster.ctx, store, AbortSignal.timeout(60_000)).catch(String);
    const findRewrite = async () => listRewritePids().find((pid) => !earlier.includes(pid));
    process.kill(await waitFor("the AOF rewrite", findRewrite, { deadlineMs: 30_000 }), "SIGKILL");
    expect(await outcome).toContain("did not produce a new base file");
    await pass();
    expect(await chains()).toHaveLength(1);
  });

  it("begins with a new base of a replica, grows by what is new, and goes on when the server rewrites its file", async () => {
    const first = await pass();
    expect(first).toMatchObject({ began: "there was none before" });
    expect((await cluster.look()).master?.node).not.toBe(first.node);
    const one = await written("one");
    await reaches(one);
    expect(await pass()).toMatchObject({ chain: first.chain, began: null });
    const two = await written("two");
    await rewrite(first.node);
    const three = await written("three");
    await reaches(three);
    const found = await chains();
    expect(found.find(({ id }) => id === first.chain)?.ended).toMatch(/rewritten/);
    expect(spansOf(found)).toHaveLength(1);
    expect([at(one), at(two), at(three)]).toEqual([["one"], ["one", "two"], ["one", "three", "two"]]);
    const stored = readdirSync(store.place).filter((name) => !name.endsWith(".json"));
    for (const name of stored)
      expect(readFileSync(join(store.place, name)).subarray(0, 21).toString()).toBe("age-encryption.org/v1");
    const holders = cluster.redis().filter((each) => existsSync(join(dataDir(each), heldDir("archive"))));
    expect(holders).toEqual([first.node]);
  });

  it("goes on beside a chain that names files of others, and when a link stands for its own", async () => {
    const { chain } = await pass();
    const theirs = join(cluster.dir, "theirs");
    writeFileSync(theirs, "theirs");
    const [known] = await chains();
    const long = {
      id: "chain-1",
      from: 0,
      until: 1,
      ended: "x",
      base: { ...known?.base, file: "../theirs" },
    };
    writeFileSync(join(store.place, "chain-1.json"), JSON.stringify({ ...known, ...long }));
    rmSync(join(store.place, `${chain}.json`));
    symlinkSync(theirs, join(store.place, `${chain}.json`));
    expect((await pass()).chain).not.toBe(chain);
    expect(readFileSync(theirs, "utf8")).toBe("theirs");
    const { unread } = await chainsOf(store, await ownerOf(cluster.ctx));
    expect(unread).toEqual([{ id: "chain-1", why: "its manifest names a file that is not its own" }]);
    const one = await written("one");
    await reaches(one);
    expect(at(one)).toEqual(["one"]);
  });

  seldom("tells what is missing when two bases came and went between two looks", async () => {
    const { node } = await pass();
    await nextSecond();
    await rewrite(node);
    await nextSecond();
    const between = await written("between");
    await nextSecond();
    await rewrite(node);
    const after = await written("after");
    await reaches(after);
    expect(spansOf(await chains())).toHaveLength(2);
    expect(restore(between, "--look", "--", "PING")).toMatchObject({
      code: 1,
      err: expect.stringMatching(/does not reach it/),
    });
    expect(at(after)).toEqual(["after", "between"]);
  });

  seldom("replaces what a pass has left that was killed, and tells nothing of it", async () => {
    const { chain } = await pass();
    const known = (await chains()).find(({ id }) => id === chain);
    const number = String((known?.segments.length ?? 0) + 1).padStart(6, "0");
    writeFileSync(join(store.place, `${chain}.${number}.aof.gz.age`), "half of it");
    const one = await written("one");
    await reaches(one);
    expect(at(one)).toEqual(["one"]);
  });

  it("begins anew when its node copies all data from the master, or was started again", async () => {
    const { node, chain } = await pass();
    const master = await cluster.master();
    const limits = (await cluster.call(master, "CONFIG", "GET", "client-output-buffer-limit")) as string[];
    await cluster.call(master, "CONFIG", "SET", "client-output-buffer-limit", "replica 64kb 64kb 0");
    await cluster.call(master, "CONFIG", "SET", "repl-backlog-size", "16kb");
    const syncs = async () =>
      Number(/sync_full:(\d+)/.exec(String(await cluster.call(master, "INFO", "stats")))?.[1]);
    const before = await syncs();
    await cluster.runtime.fault(node, "hang");
    try {
      const script = "for i=1,200 do redis.call('SET','big',string.rep('x',100000)) end";
      await cluster.call(master, "EVAL", script, "0");
    } finally {
      await cluster.runtime.fault(node, "continue");
    }
    expect(await until(async () => (await syncs()) > before, { deadlineMs: 20_000 })).toBe(true);
    await cluster.settled();
    await cluster.call(master, "CONFIG", "SET", "client-output-buffer-limit", limits[1] ?? "");
    const next = await pass();
    expect(next.began).toMatch(/copied its master anew/);
    expect(next.chain).not.toBe(chain);
    // The data that the copy brought is in the new base, and what comes after it in the new chain.
    const one = await written("one");
    await reaches(one);
    expect(at(one)).toEqual(["big", "one"]);

    const last = await pass();
    await cluster.kill(last.node);
    await cluster.start(last.node);
    await cluster.settled();
    expect((await pass()).began).toMatch(/was started again/);
    const two = await written("two");
    await reaches(two);
    expect(at(two)).toEqual(["big", "one", "two"]);
  });

  seldom("goes through a failover", async () => {
    const { node } = await pass();
    const one = await written("one");
    await reaches(one);
    const master = await cluster.master();
    // The archived node itself is to be the next master: only it may be promoted.
    const others = cluster.redis().filter((each) => each !== node && each !== master);
    const fit = (priority: string) =>
      Promise.all(others.map((id) => cluster.call(id, "CONFIG", "SET", "replica-priority", priority)));
    await fit("0");
    await cluster.eventually("the Sentinels know", ({ sentinels }) =>
      sentinels.every(
        ({ replicas }) => replicas.filter((each) => each.priority === 0).length === others.length,
      ),
    );
    await cluster.kill(master);
    await cluster.eventually("a failover", (seen) => seen.master?.node !== master && seen.master !== null);
    await fit("100");
    await cluster.start(master);
    await cluster.settled();
    // Between the chain that ends now and the next one's base is a time that neither reaches.
    expect((await pass()).node).not.toBe(await cluster.master());
    const two = await written("two");
    await reaches(two);
    expect([at(one), at(two)]).toEqual([["one"], ["one", "two"]]);
  });

  seldom("leaves a backup alone that is under way", async () => {
    await written("one");
    const replicas = (await cluster.look()).nodes.filter(({ role }) => role === "replica");
    const saveSlowly = (delay: string) =>
      Promise.all(
        replicas.map(({ node }) => cluster.call(node, "CONFIG", "SET", "rdb-key-save-delay", delay)),
      );
    await saveSlowly("2000000");
    const running = backup(cluster.ctx, { store, from: null, full: false }, never);
    const begun = async () =>
      existsSync(store.place) && readdirSync(store.place).some((name) => name.startsWith(".tmp-"));
    expect(await until(begun, { deadlineMs: 10_000 })).toBe(true);
    const archiving = pass();
    await saveSlowly("0");
    expect((await running).verified).toMatchObject({ ok: true, problems: [] });
    expect((await archiving).began).toBe("there was none before");
  });

  it("refuses a file that is not what was stored, and another key", async () => {
    const { chain } = await pass();
    const one = await written("one");
    await reaches(one);
    const known = (await chains()).find(({ id }) => id === chain);
    const file = join(store.place, known?.base.file ?? "");
    const whole = readFileSync(file);
    for (const damaged of [whole.subarray(0, -20), flipped(whole)]) {
      writeFileSync(file, damaged);
      expect(restore(one, "--yes")).toMatchObject({ code: 1, err: expect.stringMatching(/base\.rdb/) });
    }
    writeFileSync(file, whole);
    writeFileSync(join(cluster.dir, "other"), await generateIdentity());
    expect(restore(one, "--identity", "other", "--yes")).toMatchObject({
      code: 1,
      err: expect.stringContaining("none of the identities fits"),
    });
    expect(at(one)).toEqual(["one"]);
  });

  function dataDir(node: string): string {
    return cluster.topology.redis.nodes.find(({ id }) => id === node)?.dataDir ?? "";
  }
});

function flipped(bytes: Buffer): Buffer {
  const copy = Buffer.from(bytes);
  const at = copy.length - 30;
  copy[at] = (copy[at] ?? 0) ^ 1;
  return copy;
}
