import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { expect, it } from "vitest";
import { type ArchiveChain, countSegments } from "../../../src/data/archive/format/archive-chain.ts";
import { encodeRespCommand } from "../../../src/redis/replication-stream.ts";
import { generateIdentity, identityToRecipient } from "../../support/recovery/age-keys.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import type { LiveCluster } from "../../support/live-cluster.ts";
import {
  callMaster,
  connectMaster,
  editConfig,
  runAt,
  SourceSite,
  waitForProgress,
  waitForSameData,
} from "../../support/recovery/two-sites.ts";
import { waitFor } from "../../support/wait-timeout.ts";

/** Adds a segment to the chain of a source that has stopped. Returns the path of its file. */
async function appendSegment(site: SourceSite, commands: string[][], change = (bytes: Buffer) => bytes) {
  const chain = (await site.listChains()).at(-1) as ArchiveChain;
  const bytes = Buffer.concat(commands.map(encodeRespCommand));
  const file = `${chain.id}.${countSegments(chain) + 1}.aof`;
  const { aof, end: start } = chain.segments.at(-1) ?? { aof: "", end: 0 };
  const sha256 = createHash("sha256").update(bytes).digest("hex");
  const times = { firstTime: null, lastTime: null, startsWithTime: false };
  const segment = { file, aof, start, end: start + bytes.length, bytes: bytes.length, sha256, ...times };
  writeFileSync(join(site.store, file), change(bytes));
  const manifest = join(site.store, `${chain.id}.json`);
  writeFileSync(`${manifest}.new`, JSON.stringify({ ...chain, segments: [...chain.segments, segment] }));
  renameSync(`${manifest}.new`, manifest);
  return { path: join(site.store, file), bytes };
}

const waitForProblem = (standby: LiveCluster, kind: string) =>
  waitForProgress(standby, `the problem ${kind}`, ({ problem }) => problem?.kind === kind);
const waitUntilCaughtUp = (standby: LiveCluster, after: number) =>
  waitForProgress(standby, "the standby to continue", ({ at, isCaughtUp }) => at > after && isCaughtUp);

it("stops at its last complete transaction before a damaged segment, a missing one or a command that is no write", async () => {
  const site = await SourceSite.start({ yaml: "security: { auth: acl }" });
  const standby = await site.startStandby({ yaml: "security: { auth: acl }" });
  await callMaster(site.cluster, "SET", "n", "0");
  await waitForSameData(site.cluster, standby);
  await runAt(site.cluster, "down");
  const read = async () =>
    standby.call((await waitForProgress(standby, "a report", () => true)).fedNode ?? "", "GET", "n");

  await appendSegment(site, [["INCR", "n"], ["MULTI"], ["INCR", "n"]]);
  const flipByte = (bytes: Buffer) => Buffer.from(bytes.toString().replace("10", "99"));
  const damaged = await appendSegment(site, [["INCRBY", "n", "10"], ["EXEC"]], flipByte);
  await waitForProblem(standby, "damage");
  expect(await read()).toBe("1");
  const status = await runVedetteAsync(standby.dir, "status");
  expect([status.code, status.out]).toEqual([1, expect.stringContaining("STANDBY_STOPPED")]);
  const refused = await runVedetteAsync(standby.dir, "promote", "--yes");
  expect([refused.code, refused.err]).toEqual([1, expect.stringContaining("does not match its checksum")]);

  renameSync(damaged.path, `${damaged.path}.away`);
  await waitForProgress(
    standby,
    "the gap",
    ({ problem }) => problem?.message.includes("is missing, so its chain cannot restore") === true,
  );
  writeFileSync(damaged.path, damaged.bytes);
  await waitUntilCaughtUp(standby, Date.now());
  expect(await read()).toBe("12");

  await appendSegment(site, [
    ["INCR", "n"],
    ["MULTI"],
    ["INCR", "n"],
    ["CONFIG", "SET", "maxmemory", "1"],
    ["EXEC"],
  ]);
  const { fedNode } = await waitForProblem(standby, "command");
  expect(await standby.call(fedNode ?? "", "CONFIG", "GET", "maxmemory")).toEqual(["maxmemory", "268435456"]);

  // The feeder's port has the decrypted data.
  const { replicaOf, port } = (await standby.observe()).nodes.find(({ node }) => node === fedNode)!;
  const intruder = connect(replicaOf!.port, replicaOf!.host);
  intruder.end(
    Buffer.concat(
      [
        ["REPLCONF", "listening-port", String(port)],
        ["PSYNC", "?", "-1"],
      ].map(encodeRespCommand),
    ),
  );
  expect(await text(intruder)).toMatch(/^-NOAUTH [^\n]*\n$/);

  await runAt(standby, "promote", "--yes", "--force");
  expect(await callMaster(standby, "GET", "n")).toBe("13");
}, 240_000);

it("loads nothing with a wrong key or too little memory, and continues once the settings are right", async () => {
  const identity = await generateIdentity();
  const site = await SourceSite.start({ backup: `, recipients: [${await identityToRecipient(identity)}]` });
  await callMaster(site.cluster, "DEBUG", "POPULATE", "30", "key", "1000000");
  await runAt(site.cluster, "restart", "--all-at-once", "--yes");
  await callMaster(
    site.cluster,
    "EVAL",
    "for i = 1, 30 do redis.call('SETRANGE', 'k' .. i, 1000000, 'x') end",
    "0",
  );
  await runAt(site.cluster, "backup", "archive");
  await callMaster(site.cluster, "SET", "last", "1");
  await runAt(site.cluster, "backup", "archive");
  const standby = await site.createStandby({
    backup: ", identityFile: key.txt",
    config: ", maxmemory: 20mb, maxmemory-policy: allkeys-lru",
  });
  editConfig(standby, (yaml) => yaml.replace("identityFile: key.txt", "compression: gzip"));
  expect((await runVedetteAsync(standby.dir, "up")).err).toMatch(
    /is encrypted; nothing was changed.*the same command again/s,
  );

  editConfig(standby, (yaml) => yaml.replace("compression: gzip", "identityFile: key.txt"));
  writeFileSync(join(standby.dir, "key.txt"), `${await generateIdentity()}\n`, { mode: 0o600 });
  const wrongKey = await runVedetteAsync(standby.dir, "up");
  expect(wrongKey.err).toMatch(/wrong key.*nothing was changed.*backup.identityFile/s);

  writeFileSync(join(standby.dir, "key.txt"), `${identity}\n`);
  const base = join(site.store, (await site.listChains()).at(-1)!.base.file);
  renameSync(base, `${base}.away`);
  expect((await runVedetteAsync(standby.dir, "up")).err).toMatch(
    /is missing; nothing was changed.*put the file back/s,
  );
  expect(existsSync(join(standby.topology.stateDir, "standby.json"))).toBe(false);

  renameSync(`${base}.away`, base);
  const tooSmall = await runVedetteAsync(standby.dir, "up");
  expect([tooSmall.code, tooSmall.err]).toEqual([
    1,
    expect.stringContaining("the standby's maxmemory is 20"),
  ]);
  expect((await runVedetteAsync(standby.dir, "promote", "--yes", "--force")).code).toBe(1);

  editConfig(standby, (yaml) => yaml.replace("20mb", "256mb"));
  await runAt(standby, "up");
  writeFileSync(join(standby.dir, "key.txt"), `${await generateIdentity()}\n`);
  await callMaster(site.cluster, "SET", "later", "1");
  await waitForProblem(standby, "key");
  writeFileSync(join(standby.dir, "key.txt"), `${identity}\n`);
  await waitForSameData(site.cluster, standby);
}, 240_000);

it("evicts nothing after the source has raised its maxmemory within a chain", async () => {
  const options = { config: ", maxmemory: 20mb, maxmemory-policy: allkeys-lru" };
  const site = await SourceSite.start(options);
  // A chain that has begun on the master soon moves to a replica.
  const findChain = async () => (await site.listChains()).findLast(({ node }) => node !== "redis-master");
  const { id } = await waitFor("a chain on a replica", findChain, { timeoutMs: 60_000 });
  const standby = await site.startStandby(options);
  editConfig(site.cluster, (yaml) => yaml.replace("20mb", "256mb"));
  await runAt(site.cluster, "up", "--yes");
  const fill = "for i = 1, 30 do redis.call('SETRANGE', 'k' .. i, 1000000, 'x') end";
  await callMaster(site.cluster, "EVAL", fill, "0");
  await waitForProblem(standby, "memory");
  expect((await site.listChains()).at(-1)?.id).toBe(id);
  const refused = await runVedetteAsync(standby.dir, "promote", "--yes", "--force");
  expect([refused.code, refused.err]).toEqual([1, expect.stringContaining("would evict keys")]);

  editConfig(standby, (yaml) => yaml.replace("20mb", "256mb"));
  await runAt(standby, "up");
  await runAt(standby, "promote", "--yes", "--force");
  expect(await callMaster(standby, "DBSIZE")).toBe(30);
}, 180_000);

it("reports and refuses the eviction that a larger backlog would cause", async () => {
  const config = ", maxmemory: 30mb, maxmemory-policy: allkeys-lru, repl-backlog-size: ";
  const site = await SourceSite.start({ config: `${config}2mb` });
  const standby = await site.startStandby({ config: `${config}10mb` });
  const redis = await connectMaster(site.cluster);
  const value = "x".repeat(10_000);
  const keyCount = 2_300;
  for (let key = 0; key < keyCount; key++) await redis.call("SET", `k${key}`, value);
  await waitForSameData(site.cluster, standby);
  expect((await runVedetteAsync(standby.dir, "status")).out).toContain("STANDBY_TOO_SMALL");
  const refused = await runVedetteAsync(standby.dir, "promote", "--yes");
  expect([refused.code, refused.err]).toEqual([1, expect.stringContaining("would evict keys")]);

  await runAt(site.cluster, "down");
  editConfig(standby, (yaml) => yaml.replace("10mb", "2mb"));
  await runAt(standby, "up");
  await runAt(standby, "promote", "--yes");
  expect(await callMaster(standby, "DBSIZE")).toBe(keyCount);
}, 180_000);

it("refuses an unknown source, and a file that no longer has its standby section", async () => {
  const site = await SourceSite.start();
  const standby = await site.createStandby();
  const original = readFileSync(join(standby.dir, "vedette.yaml"), "utf8");
  editConfig(standby, (yaml) => yaml.replace(/of: \w+/, "of: typo"));
  const unknown = await runVedetteAsync(standby.dir, "up");
  expect([unknown.code, unknown.err]).toEqual([2, expect.stringContaining(site.cluster.topology.name)]);
  expect(existsSync(join(standby.topology.stateDir, "standby.json"))).toBe(false);

  editConfig(standby, () => original);
  await runAt(standby, "up");
  editConfig(standby, (yaml) => yaml.replace(/^standby:.*$/m, ""));
  const removed = await runVedetteAsync(standby.dir, "up");
  expect([removed.code, removed.err]).toEqual([1, expect.stringContaining("has no standby section")]);
}, 120_000);

it("recovers from a damaged record as its error advises, before and after a promotion", async () => {
  const site = await SourceSite.start();
  const standby = await site.startStandby();
  const record = join(standby.topology.stateDir, "standby.json");
  const followAdvice = async (editFile = () => {}) => {
    writeFileSync(record, "{");
    const { code, err } = await runVedetteAsync(standby.dir, "up");
    expect([code, err]).toEqual([1, expect.stringContaining("delete that file")]);
    rmSync(record);
    editFile();
    await runAt(standby, "up", "--replace-data", "--yes");
    await runAt(standby, "health", "--wait", "60s");
  };
  await followAdvice();
  await callMaster(site.cluster, "SET", "source", "1");
  await waitForSameData(site.cluster, standby);

  await runAt(site.cluster, "down");
  await runAt(standby, "promote", "--yes");
  await callMaster(standby, "SET", "promoted", "1");
  await followAdvice(() => editConfig(standby, (yaml) => yaml.replace(/^standby:.*$/m, "")));
  await runAt(standby, "down");
  await runAt(standby, "up");
  expect(await callMaster(standby, "MGET", "source", "promoted")).toEqual(["1", "1"]);
}, 240_000);

it("loads no base that contains a script call, but one with a value that resembles a command", async ({
  skip,
}) => {
  skip(
    !/^Valkey server v=(?:9\.[2-9]|\d\d)/.test(String(execFileSync("redis-server", ["--version"]))),
    "needs TEST_SERVER with Valkey 9.2",
  );
  const site = await SourceSite.start({ replicas: 1 });
  await runAt(site.cluster, "down");
  const chain = (await site.listChains()).at(-1) as ArchiveChain;
  const forgeBase = (content: string) => {
    const plain = Buffer.from(`VALKEY081${content}\xff${"\0".repeat(8)}`, "latin1");
    const stored = gzipSync(plain);
    const sha256 = createHash("sha256").update(stored).digest("hex");
    const base = { ...chain.base, bytes: stored.length, plainBytes: plain.length, sha256 };
    writeFileSync(join(site.store, base.file), stored);
    writeFileSync(join(site.store, `${chain.id}.json`), JSON.stringify({ ...chain, base }));
  };
  const inline = `\xf2${encodeRespCommand(["EVAL", "redis.call('SET','p',1)", "0"]).toString()}`;
  forgeBase(inline);
  const standby = await site.createStandby({ replicas: 1 });
  expect(await runVedetteAsync(standby.dir, "up")).toMatchObject({
    code: 1,
    err: expect.stringContaining("contains the command EVAL"),
  });

  forgeBase(`\0\x01k${String.fromCharCode(inline.length)}${inline}`);
  await waitUntilCaughtUp(standby, Date.now());
  expect(await standby.call("redis-master", "EXISTS", "k")).toBe(1);
  expect(await standby.call("redis-master", "EXISTS", "p")).toBe(0);
});
