import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import type { Topology } from "../../config/topology.ts";
import { getStatePaths, type StatePaths } from "../../state/state-paths.ts";
import { computeReachedEpoch } from "../interface/node-records.ts";
import { readLocalClusterOnDiskState } from "./local-records.ts";
import { aofContainsCommand } from "./data-file-probes.ts";
import { createDirectAccess } from "./server-access.ts";

let topology: Topology;
let paths: StatePaths;
beforeEach(() => {
  useCluster(createClusterBuilder().master("redis-master").sentinels(1));
});

function useCluster(built: ReturnType<typeof createClusterBuilder>): void {
  topology = { ...built.topology, stateDir: join(mkdtempSync(join(tmpdir(), "vedette-records-")), "it's") };
  topology.redis.nodes.forEach((node) => (node.dataDir = join(topology.stateDir, "data")));
  paths = getStatePaths(topology);
}

function write(file: string, text: string): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
}

function writeConf(text: string): void {
  write(join(paths.redis("redis-master"), "redis.conf"), text);
}

const readRecords = () =>
  readLocalClusterOnDiskState(topology, paths, createDirectAccess(topology, paths), []);
const readRedisRecord = async () => (await readRecords()).redis[0];
const readSentinelRecord = async () => (await readRecords()).sentinels[0];

describe("Redis node record", () => {
  it("is empty before the node is first prepared", async () => {
    expect(await readRedisRecord()).toEqual({
      node: "redis-master",
      hasConfig: false,
      replicaOf: null,
      hasData: false,
      orphanedData: null,
      format: null,
      dataId: null,
      epoch: 0,
    });
  });

  it.each([
    ["port 6379\n", null],
    ["replicaof 127.0.0.1 6380\n", { host: "127.0.0.1", port: 6380 }],
    ['replicaof "::1" 6380\nslaveof db-2.example 7\n', { host: "db-2.example", port: 7 }],
    ["# replicaof 127.0.0.1 6380\n", null],
  ])("parses the master from configuration %j", async (text, replicaOf) => {
    writeConf(text);
    expect(await readRedisRecord()).toMatchObject({ hasConfig: true, replicaOf });
  });

  it("detects the data format from the first bytes", async () => {
    const data = join(topology.stateDir, "data");
    writeConf(`dir "${data}"\nappendonly yes\n`);
    write(
      join(data, "appendonlydir/appendonly.aof.manifest"),
      "file appendonly.aof.2.base.rdb seq 2 type b\n",
    );
    write(join(data, "appendonlydir/appendonly.aof.2.base.rdb"), "REDIS0012");
    expect((await readRedisRecord())?.format).toMatchObject({ rdbHeader: "REDIS0012", isMultiPartAof: true });
  });

  it("reports data if the AOF directory is not empty, and ignores an RDB file next to it", async () => {
    write(join(topology.stateDir, "data", "dump.rdb"), "REDIS");
    expect((await readRedisRecord())?.hasData).toBe(false);
    write(join(topology.stateDir, "data", "appendonlydir", "appendonly.aof.manifest"), "x");
    expect((await readRedisRecord())?.hasData).toBe(true);
  });

  it("reports data in a pre-7 AOF and in a custom AOF directory", async () => {
    write(join(topology.stateDir, "data", "appendonly.aof"), "");
    expect((await readRedisRecord())?.hasData).toBe(false);
    write(join(topology.stateDir, "data", "appendonly.aof"), "x");
    expect((await readRedisRecord())?.hasData).toBe(true);
    useCluster(
      createClusterBuilder()
        .master("redis-master", {}, { directives: { appenddirname: ["my aof"] } })
        .sentinels(1),
    );
    expect((await readRedisRecord())?.hasData).toBe(false);
    write(join(topology.stateDir, "data", "my aof", "x"), "");
    expect((await readRedisRecord())?.hasData).toBe(true);
  });

  it("reports data in the configured RDB file when AOF is off", async () => {
    const directives = { dbfilename: ["my.rdb"] };
    useCluster(
      createClusterBuilder().master("redis-master", {}, { appendOnly: false, directives }).sentinels(1),
    );
    write(join(topology.stateDir, "data", "dump.rdb"), "REDIS");
    expect((await readRedisRecord())?.hasData).toBe(false);
    write(join(topology.stateDir, "data", "my.rdb"), "REDIS");
    expect((await readRedisRecord())?.hasData).toBe(true);
  });

  it("includes the data set ID", async () => {
    write(join(topology.stateDir, "data", "vedette-data-id"), "a-b-c\n");
    expect((await readRedisRecord())?.dataId).toBe("a-b-c");
  });

  it("does not read empty files as a master at epoch 0 with a data set ID", async () => {
    writeConf("");
    write(join(paths.redis("redis-master"), "started"), "");
    write(join(topology.stateDir, "data", "vedette-data-id"), "");
    expect(await readRedisRecord()).toMatchObject({ hasConfig: false, epoch: null, dataId: null });
  });

  it("reports the epoch from the start record", async () => {
    writeConf("replicaof 127.0.0.1 6380\n");
    write(join(paths.redis("redis-master"), "started"), "4 replica 127.0.0.1 6380\n");
    expect((await readRedisRecord())?.epoch).toBe(4);
  });
});

describe("reached epoch", () => {
  const master = { host: "h", port: 1 };
  it.each([
    [null, null, 0],
    ["", null, null],
    ["\0\0\0\0", null, null],
    ["3 mas", null, null],
    ["3 replica h 1", master, null], // truncated
    ["x master \n", null, null],
    ["3 master \n", null, 3],
    ["3 master \n", master, 4], // demoted
    ["3 replica h 1\n", master, 3],
    ["3 replica h 1\n", { host: "h", port: 2 }, 4], // repointed to another master
    ["3 replica h 1\n", null, 4], // promoted
    ["3 forced \n", null, 3],
    ["3 forced \n", master, 3], // demoted, but by Sentinels that never chose it as master
  ])("maps start record %j and master %o to %j", (started, replicaOf, epoch) => {
    expect(computeReachedEpoch(started, replicaOf)).toBe(epoch);
  });
});

describe("Sentinel record", () => {
  const getConfPath = () => join(paths.sentinel("redis-sentinel-1"), "sentinel.conf");

  it("is empty before the Sentinel is first prepared", async () => {
    expect(await readSentinelRecord()).toEqual({
      node: "redis-sentinel-1",
      hasConfig: false,
      master: null,
      epoch: 0,
    });
  });

  it("parses the master and epoch from the rewritten configuration", async () => {
    write(
      getConfPath(),
      "port 1\nsentinel monitor mymaster 127.0.0.1 6381 2\nsentinel config-epoch mymaster 12\n",
    );
    expect(await readSentinelRecord()).toMatchObject({
      hasConfig: true,
      master: { host: "127.0.0.1", port: 6381 },
      epoch: 12,
    });
    write(getConfPath(), 'sentinel monitor "mymaster" "::1" 6381 2\n');
    expect(await readSentinelRecord()).toMatchObject({ master: { host: "::1", port: 6381 }, epoch: 0 });
  });

  it("ignores the master of another cluster", async () => {
    write(getConfPath(), "sentinel monitor other 127.0.0.1 6381 2\n");
    expect(await readSentinelRecord()).toMatchObject({ hasConfig: true, master: null });
  });
});

describe("recorded positions", () => {
  it.each([
    ['{"at":1,"epoch":2,"master":null,"nodes":{}}', { at: 1, epoch: 2, master: null, nodes: {} }],
    ['{"at":1,"epoch":2', null],
    ['{"epoch":"2","master":null,"nodes":{}}', null],
    ["[]", null],
  ])("parses %j, or returns null if it is invalid", async (text, positions) => {
    write(paths.positions, text);
    expect((await readRecords()).positions).toEqual(positions);
  });
});

it("finds a command in an AOF regardless of case or chunk boundaries, and ignores a similar key", () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-aof-"));
  const edge = 4 * 1024 * 1024 - 5;
  writeFileSync(join(dir, "a.1.incr.aof"), `${"x".repeat(edge)}\r\nFlushAll\r\n*2\r\n$7\r\nflushdb.\r\n`);
  expect(aofContainsCommand(dir, "FLUSHALL")).toBe(true);
  expect(aofContainsCommand(dir, "FLUSHDB")).toBe(false);
  expect(aofContainsCommand(join(dir, "none"), "FLUSHALL")).toBe(false);
});
