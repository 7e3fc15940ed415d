import { describe, expect, it } from "vitest";
import { createClusterBuilder } from "../../../../test/support/cluster-builder.ts";
import type { ClusterOnDiskState } from "../../../runtimes/node-records.ts";
import { RESTORE_PHASES } from "../../../state/restore-record.ts";
import { describeStep, type Step } from "../../../engine/steps.ts";
import { parseRedisConf } from "../../../config/conf-parser.ts";
import { planRdbInstallFiles, getStartupDataPath } from "./data-files.ts";
import {
  batchReplicaStarts,
  computeRestoreEpoch,
  listRestorePreviewSteps,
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
    ]);
    const customNames = createNode({ appendfilename: ["my.aof"], appenddirname: ["aof"] });
    expect(planRdbInstallFiles(customNames, null, "/w/dump.rdb").map(({ path }) => path)).toEqual([
      "aof/my.aof.1.base.rdb",
      "aof/my.aof.manifest",
    ]);
  });

  it("installs a single AOF before Redis 7, and a plain RDB if AOF is disabled", () => {
    expect(planRdbInstallFiles(createNode({}), "6.2.14", "/w/dump.rdb").map(({ path }) => path)).toEqual([
      "appendonly.aof",
    ]);
    const plain = createNode({ dbfilename: ["my.rdb"] }, "no");
    expect(planRdbInstallFiles(plain, "7.0.15", "/w/dump.rdb").map(({ path }) => path)).toEqual(["my.rdb"]);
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

  it("moves every node's data aside after all nodes have stopped, and deletes nothing", () => {
    const { topology, snapshot } = createCluster();
    const steps = planMoveDataAside(topology, snapshot, [], 42);
    const last = steps.findLastIndex((step) => step.do === "stop");
    const moves = steps.filter((step) => step.do === "set-aside");
    expect(moves).toHaveLength(2);
    expect(steps.findIndex((step) => step.do === "set-aside")).toBeGreaterThan(last);
    const install = planInstallRestoredData(
      topology,
      topology.redis.nodes[0],
      { version: "7.0.15", rdb: "/w/dump.rdb" },
      { epoch: 5, stamp: 43 },
    );
    expect(install.filter((step) => step.do === "install-data").map((step) => step.node)).toEqual([
      "redis-master",
    ]);
    expect(
      install.filter((step) => step.do === "set-initial-master" && step.initialMaster.epoch === 5),
    ).toHaveLength(5);
    for (const step of [...steps, ...install]) expect(describeStep(step)).not.toMatch(/delete/);
  });

  it("merges on rollback only if moving the data aside was interrupted", () => {
    const { topology, snapshot } = createCluster();
    const merges = RESTORE_PHASES.filter((phase) =>
      planRestoreRollback(
        topology,
        snapshot,
        [],
        { stamp: 42, phase },
        { master: topology.redis.nodes[0], epoch: 7 },
      ).every((step) => step.do !== "restore-aside" || step.merge),
    );
    expect(merges).toEqual(["aside"]);
  });

  it("starts replicas in batches and marks none as desired before its turn", () => {
    const createStartStep = (node: string): Step => ({ do: "start", node, force: false });
    const up: Step[] = [
      { do: "set-desired-state", nodes: ["s", "m", "a", "b", "c"], up: true },
      createStartStep("s"),
      createStartStep("m"),
      createStartStep("a"),
      createStartStep("b"),
      createStartStep("c"),
      { do: "shorten-info-period" },
    ];
    expect(batchReplicaStarts(up, ["a", "b", "c"], null)).toEqual(up);
    const summaries = batchReplicaStarts(up, ["a", "b", "c"], 2).map((step) =>
      "nodes" in step
        ? `set-desired-state ${step.nodes.join()}`
        : "node" in step
          ? `${step.do} ${step.node}`
          : step.do,
    );
    expect(summaries).toEqual([
      "set-desired-state s,m",
      "start s",
      "start m",
      "set-desired-state a,b",
      "start a",
      "start b",
      "await-synced a",
      "await-synced b",
      "set-desired-state c",
      "start c",
      "await-synced c",
      "shorten-info-period",
    ]);
  });
});

it("lists each node's set-aside step once in the preview of a restore", () => {
  const { topology, snapshot } = createCluster();
  const steps = listRestorePreviewSteps(
    planMoveDataAside(topology, snapshot, [], 1),
    planInstallRestoredData(
      topology,
      topology.redis.nodes[0],
      { version: "7.0.15", rdb: "/w/dump.rdb" },
      { epoch: 1, stamp: 1 },
    ),
  );
  expect(steps.flatMap((step) => (step.do === "set-aside" ? step.node : []))).toEqual([
    "redis-master",
    "redis-slave-1",
  ]);
  expect(steps).toContainEqual(expect.objectContaining({ do: "install-data" }));
});
