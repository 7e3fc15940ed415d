import { cpSync, mkdirSync, mkdtempSync, readdirSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { withScratchServer } from "../../../src/data/scratch/scratch-server.ts";
import { encodeRespCommand } from "../../../src/redis/replication-stream.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { waitForNextSecond } from "../../support/recovery/next-second.ts";

const SET_COMMAND = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n";
/** An RDB file without keys or a checksum. */
const createRdb = (header: string) => `${header}\xff${"\0".repeat(8)}`;

let cluster: LiveCluster;
beforeAll(async () => {
  cluster = await LiveCluster.createAndStart("redis: { port: BASE, replicas: 1 }\n");
  mkdirSync(join(cluster.dir, "old"));
});
afterAll(() => cluster.destroy());

function restoreFile(content: string) {
  const file = join(cluster.dir, "old/appendonly.aof");
  writeFileSync(file, content, "latin1");
  return runVedetteInProcess(cluster.dir, "restore", file, "--yes");
}

it.each([
  ["REDIS0079", "RDB version 79"],
  ["VALKEY999", "RDB format of Valkey 9"],
])("names the format of a file that starts with %s", async (header, text) => {
  expect(await restoreFile(createRdb(header))).toMatchObject({ code: 1, err: expect.stringContaining(text) });
});

it("restores an AOF of Redis 6.2, which has the scripts that clients loaded", async () => {
  const dir = join(cluster.dir, "scripts");
  mkdirSync(dir);
  const script = "redis.call('SET', 'planted', 1)";
  const load = `*3\r\n$6\r\nSCRIPT\r\n$4\r\nLOAD\r\n$${script.length}\r\n${script}\r\n`;
  writeFileSync(join(dir, "appendonly.aof"), load + SET_COMMAND);
  writeFileSync(join(dir, "appendonly.aof.manifest"), "file appendonly.aof seq 1 type b\n");
  for (const argument of [dir, "--commit"])
    expect(await runVedetteInProcess(cluster.dir, "restore", argument, "--yes")).toMatchObject({ code: 0 });
  expect(await cluster.call("redis-master", "KEYS", "*")).toEqual(["k"]);
});

it("advises the newest file in a copy of a data directory", async () => {
  const { dataDir } = cluster.topology.redis.nodes[0];
  await cluster.call("redis-master", "SAVE");
  await waitForNextSecond();
  await cluster.writeReplicated("only-in-aof", "1");
  const dir = join(cluster.dir, "copied");
  // The copy of the RDB file is the later one.
  for (const name of ["appendonlydir", "dump.rdb"])
    cpSync(join(dataDir, name), join(dir, name), { recursive: true });
  const readAdvice = async () =>
    /pass the path of its (\S+),/.exec(
      (await runVedetteInProcess(cluster.dir, "restore", dir, "--yes")).err,
    )?.[1];
  expect(await readAdvice()).toBe("appendonlydir");
  await cluster.call("redis-master", "DEL", "only-in-aof");
  for (const argument of [join(dir, "appendonlydir"), "--commit"])
    expect(await runVedetteInProcess(cluster.dir, "restore", argument, "--yes")).toMatchObject({ code: 0 });
  expect(await cluster.call("redis-master", "GETDEL", "only-in-aof")).toBe("1");

  // As after `appendonly no`.
  for (const name of readdirSync(join(dir, "appendonlydir")))
    utimesSync(join(dir, "appendonlydir", name), 1, 1);
  expect(await readAdvice()).toBe("dump.rdb");
});

it.each([
  ["without", SET_COMMAND],
  ["with", createRdb("REDIS0009") + SET_COMMAND],
])("restores a single-file AOF %s an RDB preamble as its refusal advises", async (_, content) => {
  await cluster.call("redis-master", "DEL", "k");
  const { err } = await restoreFile(content);
  const line = /single-file AOF[^]*the line "(.*)"/.exec(err)?.[1];
  expect(line, err).toBeDefined();
  writeFileSync(join(cluster.dir, "old/appendonly.aof.manifest"), `${line}\n`);
  for (const argument of [join(cluster.dir, "old"), "--commit"])
    expect(await runVedetteInProcess(cluster.dir, "restore", argument, "--yes")).toMatchObject({ code: 0 });
  expect(await cluster.call("redis-master", "GET", "k")).toBe("v");
});

it("runs no script or MIGRATE that an RDB file of Valkey 9.2 contains", async () => {
  const { port } = cluster.topology.redis.nodes[0];
  for (const command of [
    ["EVAL", "redis.call('SET', 'planted', 1)", "0"],
    ["MIGRATE", "127.0.0.1", String(port), "planted", "0", "1000", "COPY"],
  ]) {
    const inline = [["SET", "planted", "1"], command].map(
      (each) => `\xf2${encodeRespCommand(each).toString()}`,
    );
    expect(await restoreFile(createRdb(`VALKEY081${inline.join("")}`))).toMatchObject({
      code: 1,
      err: expect.stringMatching(`contains the command ${command[0]}|RDB format of Valkey 9|RDB version 81`),
    });
    expect(await cluster.call("redis-master", "EXISTS", "planted")).toBe(0);
  }
});

it("offers no script and no MIGRATE to the files that a temporary server loads", async () => {
  const rdb = join(mkdtempSync(join(cluster.dir, "scratch-")), "dump.rdb");
  writeFileSync(rdb, createRdb("REDIS0009"), "latin1");
  const options = { rdb, databases: 1, action: "testing", signal: new AbortController().signal };
  const replies = await withScratchServer(cluster.ctx, options, (redis) =>
    // Unlike a file, a client of Redis 8 can repeat its previous command under the original name.
    redis.callPipelined([["eval"], ["fcall"], ["evalsha"], ["migrate"], ["EVAL", "return 7", 0]]),
  );
  expect(replies.map((reply) => String(reply).includes("unknown command") || reply)).toEqual([
    true,
    true,
    true,
    true,
    7,
  ]);
});

it("verifies a backup after members of its sets have expired", async ({ skip }) => {
  const [command] = (await cluster.call("redis-master", "COMMAND", "INFO", "SADDEX")) as unknown[];
  skip(command === null, "needs TEST_SERVER with Redis 8.12");
  await cluster.call("redis-master", "SADD", "set", "persistent");
  await cluster.call("redis-master", "SADDEX", "set", "PX", "8000", "MEMBERS", "1", "volatile");
  const backup = await runVedetteInProcess(cluster.dir, "backup", "--full", "--from", "redis-master");
  expect(backup.code, backup.err).toBe(0);
  await expect
    .poll(() => cluster.call("redis-master", "SMEMBERS", "set"), { timeout: 30_000 })
    .toHaveLength(1);
  const verified = await runVedetteInProcess(cluster.dir, "backup", "verify", "latest", "--full");
  expect(verified.code, verified.out + verified.err).toBe(0);
});
