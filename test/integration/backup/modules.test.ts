import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { connectNode, requireNode } from "../../../src/engine/context.ts";
import { encodeRespCommand } from "../../../src/redis/replication-stream.ts";
import { AOF_ARCHIVE_POSITION_RECORD } from "../../../src/state/state-records.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { waitForNextSecond } from "../../support/recovery/next-second.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { runInOwnSeconds } from "../../support/undo/undo-period.ts";
import { waitFor } from "../../support/wait-timeout.ts";

/** From Debian's redis-redisearch. It calls `CONFIG GET` when it is loaded. */
const SEARCH_MODULE = "/usr/lib/redis/modules/redisearch.so";

const getCluster = useSharedCluster(() =>
  LiveCluster.createAndStart(
    `redis: { port: BASE, replicas: 1, config: { loadmodule: ${SEARCH_MODULE} } }\n${ONE_SENTINEL_YAML}backup: { pointInTime: true, archiveInterval: 1s }\n`,
    { supervisor: true },
  ),
);

const run = (...args: string[]) => runVedetteInProcess(getCluster().dir, ...args);

it("restores a point in time with a search index", async () => {
  const cluster = getCluster();
  await cluster.waitForConvergence();
  const call = async (command: string, ...args: string[]) =>
    cluster.call(await cluster.getMaster(), command, ...args);
  const waitForArchive = async (time: number) => {
    const read = async () =>
      (await cluster.runtime.store.read(AOF_ARCHIVE_POSITION_RECORD))?.restorableUntil ?? 0;
    await waitFor("the archive", async () => (await read()) >= time, {
      timeoutMs: 60_000,
      describeState: read,
    });
  };
  await waitForArchive(1);
  await call("FT.CREATE", "books", "SCHEMA", "title", "TEXT");
  await call("FT.ADD", "books", "book:1", "1", "FIELDS", "title", "sentinel");
  // A value that looks like a forbidden command is only data.
  await cluster.writeReplicated("config", String(encodeRespCommand(["CONFIG", "SET", "port", "1"])));
  const time = (Math.floor(Date.now() / 1000) + 1) * 1000;
  await waitForArchive(time + 1_000);
  await call("FLUSHALL");

  const { code, err } = await run(
    "restore",
    "--to-time",
    new Date(time).toISOString().replace(".000", ""),
    "--yes",
  );

  expect(code, err).toBe(0);
  expect(await call("FT.SEARCH", "books", "sentinel", "NOCONTENT")).toEqual([1, "book:1"]);
  expect(await run("restore", "--commit", "--yes")).toMatchObject({ code: 0 });
});

it("lists the keys of a module's type in an undo, and copies them only on request", async () => {
  const cluster = getCluster();
  await cluster.waitForConvergence();
  const master = await connectNode(
    cluster.ctx,
    requireNode(cluster.topology, await cluster.getMaster()),
    30_000,
  );
  onTestFinished(() => master.close());
  expect((await run("backup", "archive")).code).toBe(0);
  await master.call("FT.SUGADD", "names", "sentinel", 1);
  await waitForNextSecond();
  const period = await runInOwnSeconds(master, () => master.call("DEL", "names"));
  const undo = (...args: string[]) => run("restore", "--undo", period, "--keys", "names", ...args, "--yes");
  expect(await undo()).toMatchObject({ code: 1, out: expect.stringContaining("1 key left alone (unknown)") });
  expect(await master.call("EXISTS", "names")).toBe(0);
  expect(await undo("--accept", "unknown")).toMatchObject({ code: 0 });
  expect(await master.call("FT.SUGGET", "names", "sent")).toEqual(["sentinel"]);
});

it.each<[string, (rdb: Buffer, command: Buffer) => Record<string, Buffer | string>, string]>([
  ["an increment", (rdb, command) => ({ base: rdb, incr: command }), "contains the command CONFIG"],
  [
    "the tail of an RDB file",
    (rdb, command) => ({ base: Buffer.concat([rdb, command]), incr: "" }),
    "contains the command CONFIG",
  ],
  [
    "a value whose length the server reads differently",
    (rdb, command) => ({
      base: rdb,
      incr: `*2\r\n$3\r\nDEL\r\n$1e3\r\nx\r\n${String(command)}#`.padEnd(1_021, "x") + "\n",
    }),
    "expected the length of a value",
  ],
  [
    "a header that the server reads as two lines",
    (rdb, command) => {
      const inner = `\r\n${String(command)}#`;
      return {
        base: rdb,
        incr: `*3\r\n$3\r\nSET\r\n${"$1".padEnd(1_023)}\nk\r$$${inner.length}\r\n${inner}\r\n`,
      };
    },
    "a header line is too long",
  ],
  [
    "a file that only the server finds in the manifest",
    (rdb, command) => ({
      base: rdb,
      incr: "",
      hidden: command,
      "a.manifest": "file base seq 1 type b\nfile incr seq 1 type i file hidden\n",
    }),
    "the server rejected the data",
  ],
])("does not run CONFIG SET from %s", async (_, listFiles, refusal) => {
  const cluster = getCluster();
  await cluster.call("redis-master", "SAVE");
  const rdb = readFileSync(join(cluster.topology.redis.nodes[0].dataDir, "dump.rdb"));
  const dir = join(mkdtempSync(join(cluster.dir, "aof-")), "appendonlydir");
  mkdirSync(dir);
  const command = encodeRespCommand(["CONFIG", "SET", "maxmemory-samples", "7"]);
  const manifest = "file base seq 1 type b\nfile incr seq 1 type i\n";
  for (const [name, content] of Object.entries({ "a.manifest": manifest, ...listFiles(rdb, command) }))
    writeFileSync(join(dir, name), content);

  expect(await run("restore", dir, "--dry-run")).toMatchObject({
    code: 1,
    err: expect.stringContaining(refusal),
  });
});
