import { beforeEach, describe, expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { withNode } from "../../src/operations/context.ts";
import type { RedisConnection } from "../../src/redis/client.ts";
import { readLostWrites } from "../../src/runtimes/lost-writes.ts";
import { readAllTypes, writeAllTypes } from "../kit/all-types.ts";
import { vedetteInline } from "../kit/cli.ts";
import { CURRENT_SERVERS } from "../kit/current-servers.ts";
import { LiveCluster, SHORT_DOWN_AFTER } from "../kit/live-cluster.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";

type Work<T> = (redis: RedisConnection) => Promise<T>;

describe.each(CURRENT_SERVERS)("lost writes on $name", (server) => {
  const test = it.skipIf(server.isSkipped);
  const shared = sharedCluster(() => LiveCluster.started(SHORT_DOWN_AFTER + server.yaml, { steward: true }));
  let cluster: LiveCluster;
  const run = (...args: string[]) => vedetteInline(cluster.dir, "lost-writes", ...args, "--yes");
  const onMaster = async <T>(use: Work<T>) => withNode(cluster.ctx, await cluster.master(), use, 20_000);

  beforeEach(async () => {
    cluster = shared();
    await cluster.settled();
    await run("--forget");
  });

  /** Runs `write` on a master without replicas, fails over, and waits until the supervisor has collected the lost writes. */
  async function loseWrites<T>(write: Work<T>, beforeCollection?: Work<unknown>): Promise<T> {
    await cluster.write("replicated", "1");
    const old = await cluster.master();
    for (const id of cluster.redis()) if (id !== old) await cluster.call(id, "REPLICAOF", "127.0.0.1", "1");
    const result = await withNode(cluster.ctx, old, write, 20_000);
    const isFlushed = async () =>
      /^aof_buffer_length:0/m.test(String(await cluster.call(old, "INFO", "persistence")));
    expect(await until(isFlushed, { deadlineMs: 10_000 })).toBe(true);
    await cluster.runtime.fault(old, "hang");
    await cluster.movedFrom(old);
    if (beforeCollection !== undefined) await onMaster(beforeCollection);
    await cluster.runtime.fault(old, "continue");
    const findEntry = async () => (await readLostWrites(cluster.runtime.store))[0];
    expect(await until(findEntry, { deadlineMs: 60_000 })).toMatchObject({ missing: null });
    await cluster.settled();
    return result;
  }

  test("--apply restores new keys of every type, and existing keys of the types that have a digest", async () => {
    const readBoth = async (redis: RedisConnection) => ({
      ...(await readAllTypes(redis, "old:")),
      ...(await readAllTypes(redis, "new:")),
    });
    await onMaster((redis) => writeAllTypes(redis, "one", "old:"));
    const before = await onMaster(readBoth);
    const expected = await loseWrites(async (redis) => {
      for (const prefix of ["old:", "new:"]) await writeAllTypes(redis, "lost", prefix);
      await redis.call("MSETEX", 2, "first", "1", "second", "2", "EX", 3_600);
      return readBoth(redis);
    });
    for (const key of ["old:array", "old:vectorset"]) if (key in before) expected[key] = before[key];
    expect((await run("--apply")).code).toBe(0);
    expect(await onMaster(readBoth)).toEqual(expected);
    expect(await onMaster((redis) => redis.call("MGET", "first", "second"))).toEqual(["1", "2"]);
  });

  test("--apply overwrites no newer value of any type", async () => {
    await onMaster((redis) => writeAllTypes(redis, "one"));
    await loseWrites((redis) => writeAllTypes(redis, "lost"));
    await onMaster((redis) => writeAllTypes(redis, "newer"));
    const newer = await onMaster(readAllTypes);
    const { err } = await run("--apply");
    expect(await onMaster(readAllTypes)).toEqual(newer);
    expect(err).toContain("0 writes can be put back");
  });

  test("--apply treats a newer key TTL, field TTL or acknowledgment as a change", async () => {
    await onMaster((redis) => writeAllTypes(redis, "one", "meta:"));
    await loseWrites((redis) => writeAllTypes(redis, "lost", "meta:"));
    await onMaster(async (redis) => {
      await redis.call("PERSIST", "meta:string-ttl");
      await redis.call("HPERSIST", "meta:hash-field-ttl", "FIELDS", 1, "volatile");
      const [, id] = (await redis.call("XPENDING", "meta:stream", "group-one")) as string[];
      await redis.call("XACK", "meta:stream", "group-one", id ?? "");
    });
    const newer = await onMaster((redis) => readAllTypes(redis, "meta:"));
    await run("--apply");
    const after = await onMaster((redis) => readAllTypes(redis, "meta:"));
    for (const key of ["meta:string-ttl", "meta:hash-field-ttl", "meta:stream"])
      expect.soft(after[key], key).toEqual(newer[key]);
    expect(after["meta:string"]).toBe("lost");
  });

  test("--apply keeps values that COPY, MSETEX and SORT wrote on the new master before the collection", async () => {
    await onMaster((redis) => redis.call("RPUSH", "list", "1"));
    await loseWrites(
      (redis) =>
        redis.callAll([
          ...["msetex", "sorted", "untouched"].map((key) => ["SET", key, "lost"] as const),
          ["SELECT", 1],
          ["SET", "copy", "lost"],
        ]),
      (redis) =>
        redis.callAll([
          ["MSETEX", 1, "msetex", "newer"],
          ["SORT", "list", "STORE", "sorted"],
          ["COPY", "msetex", "copy", "DB", 1],
        ]),
    );
    expect((await run("--apply")).out).toMatch(
      /1 writes are back, 3 stay kept\n.*: msetex, sorted, copy \(db 1\)/,
    );
  });

  test("--apply restores nothing if the new master was flushed before the collection", async () => {
    await loseWrites(
      (redis) => redis.call("SET", "flushed", "lost"),
      (redis) => redis.call("FLUSHALL"),
    );
    await run("--apply");
    expect(await onMaster((redis) => redis.call("GET", "flushed"))).toBeNull();
  });
});
