import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createAuxServiceStatus,
  buildDefaultCluster,
} from "../../../test/support/fixtures/cluster-builder.ts";
import { describeRetainedData, planDown } from "./plan-down.ts";
import type { RedisStatus } from "../../cluster/snapshot.ts";
import type { Step } from "../../engine/steps.ts";

function listStopSteps(steps: Step[]): string[] {
  return steps.flatMap((step) => (step.do === "stop" ? [`${step.do} ${step.node}`] : []));
}

describe("shutdown plan", () => {
  it("stops the supervisor first, then the Sentinels, the master and the replicas", () => {
    const { topology, snapshot } = buildDefaultCluster();
    const steps = planDown(topology, snapshot, [], false);
    expect(steps.slice(0, 2)).toMatchObject([
      { do: "set-desired-state", up: false },
      { do: "stop-supervisor" },
    ]);
    expect(steps[0]).toMatchObject({ nodes: expect.arrayContaining(["redis-sentinel-3", "redis-slave-3"]) });
    expect(listStopSteps(steps)).toEqual([
      "stop redis-sentinel-1",
      "stop redis-sentinel-2",
      "stop redis-sentinel-3",
      "stop redis-master",
      "stop redis-slave-1",
      "stop redis-slave-2",
      "stop redis-slave-3",
    ]);
  });

  it.each([
    ["local", false],
    ["kubernetes", true],
    ["hosts", true],
  ] as const)("with the %s runtime, stops a node whose server has exited: %s", (runtime, isStopped) => {
    const { topology, snapshot } = buildDefaultCluster();
    const nodes = snapshot.nodes.map((node) => ({ ...node, pid: null, shouldRun: true }));
    const steps = planDown({ ...topology, runtime }, { ...snapshot, nodes }, [], false);
    expect(listStopSteps(steps).includes("stop redis-master")).toBe(isStopped);
  });

  it("persists the data of each reachable node before stopping it, unless the stop is forced", () => {
    const { topology, snapshot } = buildDefaultCluster();
    const [first, ...others] = snapshot.nodes;
    const hung = { ...snapshot, nodes: [{ ...first, state: "unreachable" } as RedisStatus, ...others] };
    const listPersistSteps = (force: boolean) =>
      planDown(topology, hung, [], force).flatMap((step, i, all) =>
        step.do === "persist-data" ? [[step.node, all[i + 1]]] : [],
      );
    expect(listPersistSteps(false)).toEqual(
      others.map(({ node }) => [node, expect.objectContaining({ do: "stop", node })]),
    );
    expect(listPersistSteps(true)).toEqual([]);
  });

  it("stops monitoring before the nodes, so that no alert fires", () => {
    const { topology, snapshot } = buildDefaultCluster();
    const pids = snapshot.nodes.map(({ pid }) => pid);
    const monitored = {
      ...snapshot,
      auxServices: [
        createAuxServiceStatus({ pid: pids[0] ?? 1 }),
        createAuxServiceStatus({ node: "off", pid: null }),
      ],
    };
    expect(listStopSteps(planDown(topology, monitored, [], false)).slice(0, 2)).toEqual([
      "stop redis-prometheus",
      "stop redis-sentinel-1",
    ]);
  });

  it("stops the current master before the replicas, regardless of its name", () => {
    const { topology, snapshot } = createClusterBuilder()
      .replica("redis-master")
      .replica("redis-slave-1")
      .master("redis-slave-2")
      .sentinels(1);
    expect(listStopSteps(planDown(topology, snapshot, [], false)).slice(1)).toEqual([
      "stop redis-slave-2",
      "stop redis-master",
      "stop redis-slave-1",
    ]);
  });

  it("skips nodes without a process and includes nodes removed from the topology", () => {
    const { topology, snapshot } = createClusterBuilder()
      .master("redis-master")
      .down("redis-slave-1")
      .sentinel("redis-sentinel-1")
      .sentinelDown("redis-sentinel-2");
    expect(listStopSteps(planDown(topology, snapshot, ["redis-slave-9"], false)).toSorted()).toEqual([
      "stop redis-master",
      "stop redis-sentinel-1",
      "stop redis-slave-9",
    ]);
  });

  it("kills every process when forced", () => {
    const { topology, snapshot } = buildDefaultCluster();
    const killed = planDown(topology, snapshot, [], true);
    expect(killed.filter((step) => step.do === "stop").every((step) => step.mode === "kill")).toBe(true);
  });
});

describe("description of the data retained after a shutdown", () => {
  const describeResult = (force: boolean, appendOnly: boolean, save: string[]) => {
    const { topology, snapshot } = createClusterBuilder()
      .master("redis-master", {}, { appendOnly, directives: { save } })
      .sentinels(1);
    return describeRetainedData(topology, planDown(topology, snapshot, [], force));
  };

  it.each([
    ["keeps all data after a graceful stop", false, false, [""], "all data is kept"],
    ["keeps all data after a kill with AOF", true, true, [""], "all data is kept"],
    [
      "keeps the last save after a kill with save points",
      true,
      false,
      ["3600", "1"],
      "the last RDB snapshot is kept, and later writes were lost",
    ],
    [
      "loses all data after a kill without persistence",
      true,
      false,
      [""],
      "all keys were lost because persistence is disabled",
    ],
  ])("%s", (_, force, appendOnly, save, expected) => {
    expect(describeResult(force, appendOnly, save)).toBe(expected);
  });

  it("reports no loss if no node was running", () => {
    const { topology, snapshot } = createClusterBuilder().down("redis-master").sentinels(1);
    expect(describeRetainedData(topology, planDown(topology, snapshot, [], true))).toBe("all data is kept");
  });
});
