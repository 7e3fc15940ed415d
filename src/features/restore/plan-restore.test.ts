import { describe, expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import type { ClusterOnDiskState } from "../../runtimes/interface/node-records.ts";
import { describeStep } from "../../engine/steps.ts";
import { parseRedisConf } from "../../config/conf-parser.ts";
import { planRdbInstallFiles, getStartupDataPath, selectLoadedFiles } from "./data-files.ts";
import {
  computeRestoreEpoch,
  selectRestoreTarget,
  planMoveDataAside,
  planRestoreRollback,
  planInstallRestoredData,
} from "./plan-restore.ts";

const createCluster = () =>
  createClusterBuilder().master("redis-master").replica("redis-slave-1").sentinels(3);
const NO_RECORDS: ClusterOnDiskState = { redis: [], sentinels: [], positions: null };

describe("data files of a restore", () => {
  const createNode = (directives: Record<string, string[]>, appendonly = "yes") => {
    const all = { appendonly: [appendonly], ...directives };
    return createClusterBuilder().master("redis-master", {}, { directives: all }).sentinels(1).topology.redis
      .nodes[0];
  };

  it("installs the RDB as the AOF base if AOF is enabled, since Redis loads nothing else (T1)", () => {
    expect(planRdbInstallFiles(createNode({}), "7.0.15", "/w/dump.rdb")).toEqual([
      { path: "appendonlydir/appendonly.aof.1.base.rdb", content: { from: "/w/dump.rdb" } },
      {
        path: "appendonlydir/appendonly.aof.manifest",
        content: { text: "file appendonly.aof.1.base.rdb seq 1 type b\n" },
      },
      { path: "vedette-installed", content: { text: "restore\n" } },
    ]);
    const customNames = createNode({ appendfilename: ["my.aof"], appenddirname: ["aof"] });
    expect(planRdbInstallFiles(customNames, null, "/w/dump.rdb").map(({ path }) => path)).toEqual([
      "aof/my.aof.1.base.rdb",
      "aof/my.aof.manifest",
      "vedette-installed",
    ]);
  });

  it("installs a single AOF before Redis 7, and a plain RDB if AOF is disabled", () => {
    expect(planRdbInstallFiles(createNode({}), "6.2.14", "/w/dump.rdb").map(({ path }) => path)).toEqual([
      "appendonly.aof",
      "vedette-installed",
    ]);
    const plain = createNode({ dbfilename: ["my.rdb"] }, "no");
    expect(planRdbInstallFiles(plain, "7.0.15", "/w/dump.rdb").map(({ path }) => path)).toEqual([
      "my.rdb",
      "vedette-installed",
    ]);
  });

  it("selects only the files that a node loads", () => {
    const files = {
      "aof/a.aof.manifest": 1,
      "aof/temp-1.aof": 2,
      "a.aof": 3,
      "dump.rdb": 4,
      "dump.rdb.old": 5,
    };
    expect(selectLoadedFiles(files, "aof/a.aof")).toEqual({ "aof/a.aof.manifest": 1, "a.aof": 3 });
    expect(selectLoadedFiles(files, "dump.rdb")).toEqual({ "dump.rdb": 4 });
  });

  it("derives the data path from the last occurrence of each setting", () => {
    expect(getStartupDataPath([])).toBe("dump.rdb");
    expect(getStartupDataPath(parseRedisConf("appendonly no\ndbfilename a\nAppendOnly YES"))).toBe(
      "appendonlydir/appendonly.aof",
    );
  });
});

describe("restore plan", () => {
  it("restores to the requested node, then the current master, then the last known master", () => {
    const { topology, snapshot } = createCluster();
    const selectTarget = (records: ClusterOnDiskState, current = snapshot, requested: string | null = null) =>
      selectRestoreTarget(topology, current, records, requested).id;
    expect(selectTarget(NO_RECORDS)).toBe("redis-master");
    expect(selectTarget(NO_RECORDS, snapshot, "redis-slave-1")).toBe("redis-slave-1");
    const positions = { at: 0, epoch: 4, master: "redis-slave-1", nodes: {} };
    const withoutMaster = { ...snapshot, master: null };
    expect(selectTarget({ ...NO_RECORDS, positions }, withoutMaster)).toBe("redis-slave-1");
    expect(selectTarget(NO_RECORDS, withoutMaster)).toBe("redis-master");
    expect(computeRestoreEpoch({ ...snapshot, epoch: 2 }, { ...NO_RECORDS, positions })).toBe(5);
    expect(computeRestoreEpoch({ ...snapshot, epoch: null }, NO_RECORDS)).toBe(1);
  });

  it("moves every node's data aside, and deletes nothing", () => {
    const { topology } = createCluster();
    const steps = planMoveDataAside(topology, 42);
    expect(steps.filter((step) => step.do === "set-aside")).toHaveLength(2);
    const install = planInstallRestoredData(
      topology,
      topology.redis.nodes[0],
      { version: "7.0.15", rdb: "/w/dump.rdb" },
      5,
    );
    expect(install.filter((step) => step.do === "install-data").map((step) => step.node)).toEqual([
      "redis-master",
    ]);
    expect(
      install.filter((step) => step.do === "set-initial-master" && step.initialMaster.epoch === 5),
    ).toHaveLength(5);
    for (const step of [...steps, ...install]) expect(describeStep(step)).not.toMatch(/delete/);
  });

  it("copies the master's data back before it deletes anything on a node without a copy", () => {
    const { topology } = createCluster();
    const master = topology.redis.nodes[1]!;
    const steps = planRestoreRollback(topology, 42, { master, epoch: 7, intactNodes: [master.id] });
    expect(steps.slice(0, 2)).toEqual([
      { do: "restore-aside", node: "redis-slave-1", stamp: 42 },
      { do: "delete-data", node: "redis-master" },
    ]);
  });
});
