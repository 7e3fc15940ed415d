import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { until } from "../../src/clock.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { requireNode, withNode } from "../../src/operations/context.ts";
import { droppedOfOthers } from "../../src/operations/drill/drill.ts";
import { collectLostWrites } from "../../src/operations/lost-writes/collect.ts";
import { putBackVerb } from "../../src/operations/lost-writes/put-back.ts";
import { connect } from "../../src/redis/client.ts";
import { readLostWrites, readPartings } from "../../src/runtimes/lost-writes.ts";
import type { NodeData } from "../../src/runtimes/node-data.ts";
import { LostWritesKeeper } from "../../src/steward/lost-writes-keeper.ts";
import { dial, type NodeId } from "../../src/topology/model.ts";
import { vedetteInline } from "../kit/cli.ts";
import { practise } from "../kit/drills.ts";
import { LiveCluster, SHORT_DOWN_AFTER } from "../kit/live-cluster.ts";
import { memoryStore } from "../kit/memory-store.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";

let cluster: () => LiveCluster;

/** Its tests share a cluster with these settings. */
function withCluster(settings = ""): void {
  const made = sharedCluster(() => LiveCluster.started(SHORT_DOWN_AFTER + settings, { steward: true }));
  beforeEach(() => {
    cluster = made;
  });
}

/** Has the master take writes that no replica gets; returns it. */
async function writeAlone(...commands: string[][]): Promise<NodeId> {
  await cluster().settled();
  const master = await cluster().master();
  const replicas = cluster()
    .redis()
    .filter((id) => id !== master);
  // Nobody is there.
  for (const id of replicas) await cluster().call(id, "REPLICAOF", "127.0.0.1", "1");
  for (const [name = "", ...args] of commands) await cluster().call(master, name, ...args);
  await inFile(master);
  return master;
}

/** While the last fsync goes on, what is acknowledged waits in memory for up to 2 s (flushAppendOnlyFile): a kill takes that along. */
async function inFile(node: NodeId): Promise<void> {
  const flushed = async () =>
    !/^aof_buffer_length:[1-9]/m.test(String(await cluster().call(node, "INFO", "persistence")));
  expect(await until(flushed, { deadlineMs: 10_000, everyMs: 5 })).toBe(true);
}

const known = new Set<string>();

async function kept(node: NodeId) {
  const found = async () =>
    (await readLostWrites(cluster().runtime.store)).findLast(
      (each) => each.node === node && !known.has(each.id),
    );
  const entry = await until(found, { deadlineMs: 60_000 });
  if (entry === null) throw new Error(`nothing was kept of ${node}\n${cluster().logs()}`);
  known.add(entry.id);
  return entry;
}

const run = (...args: string[]) => vedetteInline(cluster().dir, ...args);
const get = async (key: string) => cluster().call(await cluster().master(), "GET", key);

describe("with append-only files", () => {
  withCluster();

  it("what a master that was killed had taken alone is kept when it comes back, told of, and put back", async () => {
    await cluster().write("shared", "1");
    const old = await writeAlone(
      ["SET", "alone", "a value"],
      ["MSET", "shared", "2", "beside", "2"],
      ["INCR", "counter"],
      ["INCR", "counter"],
    );
    await cluster().runtime.fault(old, "kill");
    await cluster().movedFrom(old);
    const { id } = await kept(old);
    const status = JSON.parse((await run("status", "--json")).out);
    expect(status.findings).toContainEqual(expect.objectContaining({ code: "WRITES_DROPPED", node: old }));
    const list = await run("lost-writes", id);
    expect(list.out).toMatch(/4 writes [^]*why: its process ended[^]*SET +alone\n[^]*MSET +shared beside\n/);
    expect(list.out).not.toContain("a value");
    expect((await run("lost-writes", "--values")).out).toContain("a value");
    const file = join(cluster().dir, "lost.aof");
    expect((await run("lost-writes", "--export", file)).code).toBe(0);
    expect(readFileSync(file, "latin1")).toContain("\r\na value\r\n");

    // Somebody has gone on with one of the keys.
    await cluster().settled();
    await cluster().write("shared", "3");
    expect((await run("lost-writes", "--apply")).code).toBe(2);
    const applied = await run("lost-writes", "--apply", "--yes");
    expect(applied.out).toMatch(/3 writes are back, 1 stay kept\n +written to since, or perhaps: shared/);
    expect([await get("alone"), await get("counter"), await get("shared"), await get("beside")]).toEqual([
      "a value",
      "2",
      "3",
      null,
    ]);
    expect((await run("lost-writes", "--apply", "--yes")).err).toContain("0 writes can be put back, 1 stay");
    expect((await run("lost-writes", "--forget", "--yes")).code).toBe(0);
    expect((await run("status")).code).toBe(0);
  });

  it("what has a damaged record is told of, can be saved, and is deleted only by its name", async () => {
    const id = "20260101-000000-redis-master";
    const dir = join(cluster().topology.stateDir, "lost-writes");
    mkdirSync(dir, { recursive: true });
    writeFileSync(join(dir, `${id}.json`), '{ "schema": 1, "id');
    writeFileSync(join(dir, `${id}.aof`), "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n");
    const told = expect.stringContaining(`${id}.json`);
    expect(await run("lost-writes")).toEqual({ code: 1, out: "", err: told });
    expect(JSON.parse((await run("lost-writes", "--json")).out).unread).toMatchObject([{ id, why: told }]);
    expect(await run("lost-writes", "--forget", "--yes")).toMatchObject({ code: 1, err: told });
    expect(await run("lost-writes", id, "--apply", "--yes")).toMatchObject({ code: 1, err: told });
    writeFileSync(join(dir, `${id}.json`), '{ "schema": 1 }');
    expect((await run("lost-writes")).err).toMatch(/: id is wrong \([^{}]+\); make that file readable/);
    const found = async () => JSON.parse((await run("status", "--json")).out).findings;
    const finding = expect.objectContaining({ code: "WRITES_DROPPED", node: "redis-master", message: told });
    expect(await found()).toContainEqual(finding);

    // The steward collects by this command, and would take every collection for failed.
    vi.stubEnv("VEDETTE_VIA", "steward");
    expect(await run("lost-writes").finally(vi.unstubAllEnvs)).toEqual({ code: 0, out: "", err: "" });

    const file = join(cluster().dir, "saved.aof");
    expect((await run("lost-writes", id, "--export", file)).code).toBe(0);
    expect(readFileSync(file, "latin1")).toContain("INCR");
    expect((await run("lost-writes", id, "--forget", "--yes")).code).toBe(0);
    expect(await found()).not.toContainEqual(finding);
    expect(existsSync(join(dir, `${id}.aof`))).toBe(false);
  });

  it("what one had taken that hung, beside others that are all alike, is kept before it follows", async () => {
    await cluster().settled();
    const master = await cluster().master();
    for (let i = 0; i < 50; i++) await cluster().call(master, "INCR", "same");
    const old = await writeAlone(...Array.from({ length: 7 }, () => ["INCR", "same"]));
    await cluster().runtime.fault(old, "hang");
    await cluster().movedFrom(old);
    await cluster().runtime.fault(old, "continue");
    expect(await kept(old)).toMatchObject({ commands: 7, missing: null });
    expect((await run("lost-writes", "--apply", "--yes")).code).toBe(0);
    expect(await get("same")).toBe("57");
  });

  it("what one had taken after all others had copied its data anew is kept, though no backlog tells where it begins", async () => {
    await cluster().settled();
    const master = await cluster().master();
    const { host, port } = requireNode(cluster().topology, master);
    const { pid } = await cluster().runtime.steward();
    process.kill(pid ?? NaN, "SIGSTOP"); // it would see how far they are in between
    try {
      await cluster().call(master, "INCR", "copied");
      for (const id of cluster().redis()) {
        if (id === master) continue;
        await cluster().call(id, "REPLICAOF", "NO", "ONE");
        await cluster().call(id, "SET", "own", "history");
        await cluster().call(id, "REPLICAOF", host, String(port));
      }
      const copied = ({ nodes }: Snapshot) =>
        nodes.every(
          ({ node, follows, link }) => node === master || (follows?.port === port && link === "up"),
        );
      await cluster().eventually("the replicas have copied all data", copied);
      for (const id of cluster().redis())
        if (id !== master) await cluster().call(id, "REPLICAOF", "127.0.0.1", "1");
      for (const key of ["last-1", "last-2"]) await cluster().call(master, "SET", key, "1");
      await inFile(master);
      await cluster().runtime.fault(master, "kill");
      await cluster().movedFrom(master);
    } finally {
      process.kill(pid ?? NaN, "SIGCONT");
    }
    const { id, commands, missing } = await kept(master);
    expect(missing).toBeNull();
    expect(commands).toBeGreaterThanOrEqual(2);
    // All weigh the same: the first of them may be one that the successor has, and would count twice.
    expect((await run("lost-writes", id)).out).toMatch(/INCR +copied\n[^]*SET +last-1\n[^]*SET +last-2\n/);
    expect((await run("lost-writes", "--apply", "--yes")).err).toContain("0 writes can be put back");
    expect(await get("copied")).toBe("1");
    expect((await run("lost-writes", "--forget", "--yes")).code).toBe(0);
  });

  it("a write that ends after its master was replaced is acknowledged, and kept", async () => {
    await cluster().settled();
    const old = await cluster().master();
    const node = requireNode(cluster().topology, old);
    const busy = `
    local function now() local t = redis.call('TIME'); return t[1] + t[2] / 1e6 end
    local ends = now() + 4
    while now() < ends do end
    return redis.call('SET', KEYS[1], 'yes')`;
    await withNode(
      cluster().ctx,
      node,
      (redis) => redis.callWithin(30_000, "EVAL", busy, "1", "late").catch(() => {}), // its connection may end first
    );
    expect(await cluster().master()).not.toBe(old);
    const entry = await kept(old);
    expect(entry).toMatchObject({
      commands: 1,
      cause: expect.stringMatching(/^EVAL held it up for 4\.\d s$/),
    });
    expect((await run("lost-writes", "--apply", "--yes")).code).toBe(0);
    expect(await get("late")).toBe("yes");
  });

  it("of those that a drill drops only the ones of others are kept, and are in its report", async () => {
    await cluster().settled();
    const old = await cluster().master();
    // One of those that are cut off with it.
    const client = await connect({
      ...dial(requireNode(cluster().topology, old)),
      ...cluster().ctx.access,
      deadlineMs: 5_000,
    });
    const written: Promise<unknown>[] = [];
    const drilled = await practise(cluster(), "partition", 0, ({ channel }) => {
      if (channel === "+sdown" && written.length === 0) written.push(client.call("SET", "others", "1"));
    });
    expect(await Promise.all(written)).toEqual(["OK"]);
    client.close();
    expect(drilled.writes.lost).toBeGreaterThan(0);
    expect(await kept(old)).toMatchObject({ commands: 1 });
    expect(drilled.checks.find(({ id }) => id === "dropped")?.measured).toMatch(/^1 write /);
    expect((await run("lost-writes", "--apply", "--yes")).out).toContain("1 writes are back");
  });

  it("a drill that cannot find out what it has dropped says so", async () => {
    const { ctx, runtime } = cluster();
    const told = async (list: NodeData["list"], old: NodeId | null = "redis-master") => {
      let waited = false;
      const clock = {
        ...ctx.clock,
        monotonic: () => (waited ? 60_000 : 0),
        sleep: async () => void (waited = true),
      };
      const data: unknown = Object.create(runtime.data, { list: { value: list } });
      const hindered = { ...ctx, clock, runtime: Object.create(runtime, { data: { value: data } }) };
      const checks = await droppedOfOthers(hindered, old, "a drill", Infinity);
      return checks.map(({ measured }) => measured);
    };
    expect(await told(async () => [])).toEqual([]);
    const fails = () => Promise.reject(new Error("input/output error"));
    expect(await told(fails)).toEqual(["not known: input/output error"]);
    expect(await told(fails, null), "without a failover it has dropped none").toEqual([]);
    expect(await told(async () => [{ name: "0.appendonly.aof.1.incr.aof", bytes: 9, changedMs: 0 }])).toEqual(
      ["not known: the files of redis-master are not read yet"],
    );
  });
});

it("are kept and put back through a store that has no files", async () => {
  const own = await LiveCluster.started(`${SHORT_DOWN_AFTER}redis: { port: BASE, replicas: 1 }\n`);
  onTestFinished(() => own.destroy());
  cluster = () => own;
  const store = memoryStore();
  const ctx = { ...own.ctx, runtime: Object.create(own.runtime, { store: { value: store } }) };
  const keeper = new LostWritesKeeper(ctx, null);
  await own.write("shared", "1");
  keeper.looked(await own.settled());
  const old = await writeAlone(["SET", "alone", "a value"]);
  await own.kill(old);
  keeper.looked(await own.movedFrom(old));
  expect(await until(async () => (await readPartings(store))[0], { deadlineMs: 30_000 })).not.toBeNull();
  await own.start(old);
  // Later: nobody is waited for who could tell more of where the histories part.
  const later = { ...ctx, clock: { ...ctx.clock, now: () => Date.now() + 60_000 } };
  const collected = async () => {
    await collectLostWrites(later, "a test");
    return (await readLostWrites(store))[0];
  };
  expect(await until(collected, { deadlineMs: 60_000, everyMs: 200 })).toMatchObject({ commands: 1 });
  expect(await get("alone")).toBeNull();
  const request = { entries: await readLostWrites(store) };
  const { plan } = await putBackVerb.propose(ctx, request, false);
  await putBackVerb.run(ctx, request, plan, new AbortController().signal);
  expect(await get("alone")).toBe("a value");
  expect(existsSync(join(own.topology.stateDir, "lost-writes"))).toBe(false);
});

describe("without an append-only file", () => {
  withCluster("redis: { port: BASE, replicas: 2, config: { appendonly: no } }\n");

  it("what one had taken that hung is read from its memory before it follows", async () => {
    await cluster().settled();
    const old = await cluster().master();
    await withNode(cluster().ctx, requireNode(cluster().topology, old), (redis) =>
      redis.callAll([
        ["SELECT", 3],
        ["SET", "elsewhere", "1"],
      ]),
    );
    await writeAlone(["SET", "alone", "a value"], ["INCR", "counter"]);
    await cluster().runtime.fault(old, "hang");
    const { master } = await cluster().movedFrom(old);
    await cluster().runtime.fault(old, "continue");
    expect(await kept(old)).toMatchObject({ commands: 2, missing: null, to: master?.node });
    expect((await run("lost-writes", "--apply", "--yes")).code).toBe(0);
    expect([await get("alone"), await get("counter")]).toEqual(["a value", "1"]);
  });

  it("what one takes when it wakes is kept, or refused while its memory is read", async () => {
    const old = await writeAlone(["SET", "alone", "1"]);
    const { ctx, runtime } = cluster();
    const client = await connect({
      ...dial(requireNode(cluster().topology, old)),
      ...ctx.access,
      deadlineMs: 60_000,
    });
    await runtime.fault(old, "hang");
    await cluster().movedFrom(old);
    let taken = 0;
    const refused = (async () => {
      for (;;) taken = Number(await client.call("INCR", "awake"));
    })();
    await runtime.fault(old, "continue");
    await expect(refused).rejects.toThrow();
    client.close();
    expect(await kept(old)).toMatchObject({ commands: 1 + taken, missing: null });
    expect((await run("lost-writes", "--forget", "--yes")).code).toBe(0);
  });

  it("what one had taken that was killed is gone, and that is told", async () => {
    const old = await writeAlone(["SET", "alone", "1"]);
    // The steward must have looked once before the write that is certain to be lost, and once after it.
    const looked = async () => {
      const { offset } = (await cluster().look()).nodes.find(({ node }) => node === old) ?? {};
      const noted = async () =>
        ((await cluster().runtime.records()).positions?.nodes[old]?.offset ?? 0) >= (offset ?? Infinity);
      expect(await until(noted, { deadlineMs: 10_000 })).toBe(true);
    };
    await looked();
    await cluster().call(old, "MSET", "alone", "2", "beside", "2");
    await looked();
    await cluster().runtime.fault(old, "kill");
    expect(await kept(old)).toMatchObject({
      commands: null,
      gone: 2,
      missing: expect.stringContaining("no append-only file"),
    });
    const status = JSON.parse((await run("status", "--json")).out);
    expect(status.findings).toContainEqual(
      expect.objectContaining({
        code: "WRITES_DROPPED",
        message: expect.stringContaining("at least 2 writes"),
      }),
    );
    expect((await run("lost-writes", "--forget", "--yes")).code).toBe(0);
    expect((await run("lost-writes")).out).toContain("no failover has dropped a write");
  });
});
