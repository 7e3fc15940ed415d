import { beforeEach, describe, expect, it } from "vitest";
import { withNodeConnection } from "../../../src/engine/context.ts";
import type { RedisConnection } from "../../../src/redis/connection.ts";
import { readLostWrites } from "../../../src/state/lost-writes-store.ts";
import { readAllTypes, writeAllTypes } from "../../support/recovery/all-types.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { CURRENT_SERVERS } from "../../support/servers/current-servers.ts";
import { LiveCluster, SHORT_DOWN_AFTER_YAML } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

type RedisCallback<T> = (redis: RedisConnection) => Promise<T>;

describe.each(CURRENT_SERVERS)("lost writes on $name", (server) => {
  const getCluster = useSharedCluster(() =>
    LiveCluster.createAndStart(SHORT_DOWN_AFTER_YAML + server.yaml, { supervisor: true }),
  );
  let cluster: LiveCluster;
  let lossId = "";
  // Without the ID, the command would skip writes that are within a second of the failover, because their loss is not proven.
  const runLostWrites = (...args: string[]) =>
    runVedetteInProcess(cluster.dir, "lost-writes", lossId, ...args, "--yes");
  const withMaster = async <T>(use: RedisCallback<T>) =>
    withNodeConnection(cluster.ctx, await cluster.getMaster(), use, 20_000);

  beforeEach(async () => {
    cluster = getCluster();
    await cluster.waitForConvergence();
    await runVedetteInProcess(cluster.dir, "acknowledge", "--all", "--reason", "test", "--delete", "--yes");
  });

  /** Runs `write` on a master without replicas, fails over, and waits until the supervisor has collected the lost writes. */
  async function loseWrites<T>(
    write: RedisCallback<T>,
    beforeCollection?: RedisCallback<unknown>,
  ): Promise<T> {
    await cluster.writeReplicated("replicated", "1");
    const oldMaster = await cluster.getMaster();
    for (const id of cluster.listDataNodeIds())
      if (id !== oldMaster) await cluster.call(id, "REPLICAOF", "127.0.0.1", "1");
    const result = await withNodeConnection(cluster.ctx, oldMaster, write, 20_000);
    const isFlushed = async () =>
      /^aof_buffer_length:0/m.test(String(await cluster.call(oldMaster, "INFO", "persistence")));
    await waitFor(`${oldMaster} to flush its AOF buffer`, isFlushed, {
      timeoutMs: 10_000,
      describeState: () => cluster.call(oldMaster, "INFO", "persistence"),
    });
    await cluster.runtime.control.injectFault(oldMaster, "hang");
    await cluster.waitForNewMaster(oldMaster);
    if (beforeCollection !== undefined) await withMaster(beforeCollection);
    await cluster.runtime.control.injectFault(oldMaster, "continue");
    const findEntry = async () => (await readLostWrites(cluster.runtime.store))[0];
    const entry = await waitFor("the lost writes to be saved", findEntry, {
      timeoutMs: 60_000,
      describeState: () => cluster.collectLogs(),
    });
    expect(entry).toMatchObject({ incompleteReason: null });
    lossId = entry.id;
    await cluster.waitForConvergence();
    return result;
  }

  it("--apply restores new keys of every type, and existing keys of the types that have a digest", async () => {
    const readBoth = async (redis: RedisConnection) => ({
      ...(await readAllTypes(redis, "old:")),
      ...(await readAllTypes(redis, "new:")),
    });
    await withMaster((redis) => writeAllTypes(redis, "one", "old:"));
    const before = await withMaster(readBoth);
    const expected = await loseWrites(async (redis) => {
      for (const prefix of ["old:", "new:"]) await writeAllTypes(redis, "lost", prefix);
      await redis.call("MSETEX", 2, "first", "1", "second", "2", "EX", 3_600);
      return readBoth(redis);
    });
    for (const key of ["old:array", "old:vectorset"]) if (key in before) expected[key] = before[key];
    const hasSkippedWrites = "old:array" in before || "old:vectorset" in before;
    expect((await runLostWrites("--apply")).code).toBe(hasSkippedWrites ? 1 : 0);
    expect(await withMaster(readBoth)).toEqual(expected);
    expect(await withMaster((redis) => redis.call("MGET", "first", "second"))).toEqual(["1", "2"]);
  });

  it("--apply overwrites no newer value of any type", async () => {
    await withMaster((redis) => writeAllTypes(redis, "one"));
    await loseWrites((redis) => writeAllTypes(redis, "lost"));
    await withMaster((redis) => writeAllTypes(redis, "newer"));
    const newer = await withMaster(readAllTypes);
    const { err } = await runLostWrites("--apply");
    expect(await withMaster(readAllTypes)).toEqual(newer);
    expect(err).toContain("0 writes can be replayed");
  });

  it("--apply treats a newer key TTL, field TTL or acknowledgment as a change", async () => {
    await withMaster((redis) => writeAllTypes(redis, "one", "meta:"));
    await loseWrites((redis) => writeAllTypes(redis, "lost", "meta:"));
    await withMaster(async (redis) => {
      await redis.call("PERSIST", "meta:string-ttl");
      await redis.call("HPERSIST", "meta:hash-field-ttl", "FIELDS", 1, "volatile");
      const [, id] = (await redis.call("XPENDING", "meta:stream", "group-one")) as string[];
      await redis.call("XACK", "meta:stream", "group-one", id ?? "");
    });
    const newer = await withMaster((redis) => readAllTypes(redis, "meta:"));
    await runLostWrites("--apply");
    const after = await withMaster((redis) => readAllTypes(redis, "meta:"));
    for (const key of ["meta:string-ttl", "meta:hash-field-ttl", "meta:stream"])
      expect.soft(after[key], key).toEqual(newer[key]);
    expect(after["meta:string"]).toBe("lost");
  });

  it("--apply keeps values that COPY, MSETEX and SORT wrote on the new master before the collection", async () => {
    await withMaster((redis) => redis.call("RPUSH", "list", "1"));
    await loseWrites(
      (redis) =>
        redis.callPipelined([
          ...["msetex", "sorted", "untouched"].map((key) => ["SET", key, "lost"] as const),
          ["SELECT", 1],
          ["SET", "copy", "lost"],
        ]),
      (redis) =>
        redis.callPipelined([
          ["MSETEX", 1, "msetex", "newer"],
          ["SORT", "list", "STORE", "sorted"],
          ["COPY", "msetex", "copy", "DB", 1],
        ]),
    );
    expect((await runLostWrites("--apply")).out).toMatch(
      /1 write replayed, 3 skipped \(still saved\)\n.*: msetex, sorted, copy \(db 1\)/,
    );
  });

  it("--apply restores nothing if the new master was flushed before the collection", async () => {
    await loseWrites(
      (redis) => redis.call("SET", "flushed", "lost"),
      (redis) => redis.call("FLUSHALL"),
    );
    await runLostWrites("--apply");
    expect(await withMaster((redis) => redis.call("GET", "flushed"))).toBeNull();
  });
});
