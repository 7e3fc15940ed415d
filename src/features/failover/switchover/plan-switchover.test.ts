import { describe, expect, it } from "vitest";
import type { RedisStatus } from "../../../cluster/snapshot.ts";
import {
  createClusterBuilder,
  buildDefaultCluster,
} from "../../../../test/support/fixtures/cluster-builder.ts";
import { findStalePriorityReason, planSwitchover, computeSwitchoverPriorities } from "./plan-switchover.ts";

describe("switchover plan", () => {
  it("lists the old and new master, and the replicas before and after", () => {
    const { topology, snapshot } = buildDefaultCluster();
    expect(planSwitchover(topology, snapshot, "redis-slave-2")).toMatchObject({
      from: "redis-master",
      to: "redis-slave-2",
      pauseMs: 2_500,
      replicas: {
        before: ["redis-slave-1", "redis-slave-2", "redis-slave-3"],
        after: ["redis-master", "redis-slave-1", "redis-slave-3"],
      },
    });
  });

  it.each([
    [1_000, 500],
    [5_000, 2_500],
    [60_000, 5_000],
  ])("limits the write pause to half of a down-after of %i ms, and to 5 s", (downAfterMs, pauseMs) => {
    const { topology, snapshot } = buildDefaultCluster();
    const adjusted = { ...topology, sentinel: { ...topology.sentinel, downAfterMs } };
    expect(planSwitchover(adjusted, snapshot, "redis-slave-1")?.pauseMs).toBe(pauseMs);
  });

  it("selects a replica with the oldest version, so that all others can replicate from it", () => {
    const { topology, snapshot } = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { offset: 1000, version: "8.0.10" })
      .replica("redis-slave-2", { offset: 900, version: "8.0.9" })
      .sentinels(3);
    expect(planSwitchover(topology, snapshot, null)?.to).toBe("redis-slave-2");
  });

  it.each([
    ["8.8.0", true, ["redis-master"]],
    ["8.8.0", false, undefined],
    ["7.0.16", true, undefined],
  ])("from 7.0 to %s, with a restart to follow: %s, does not wait for %j", (version, restarts, except) => {
    const { topology, snapshot } = createClusterBuilder()
      .master("redis-master", { version: "7.0.15" })
      .replica("redis-slave-1", { version })
      .sentinels(3);
    const steps = planSwitchover(topology, snapshot, null, restarts)?.steps ?? [];
    expect(steps.filter((step) => step.do === "await").map((step) => step.except)).toEqual([except]);
  });

  it("returns null without a master or without a candidate", () => {
    const withoutMaster = buildDefaultCluster().reportedMaster(null);
    expect(planSwitchover(withoutMaster.topology, withoutMaster.snapshot, null)).toBeNull();
    const withoutReplicas = createClusterBuilder().master("redis-master").sentinels(3);
    expect(planSwitchover(withoutReplicas.topology, withoutReplicas.snapshot, null)).toBeNull();
  });
});

describe("replica priorities for a switchover", () => {
  it("gives the target priority 1 and demotes other replicas that have it", () => {
    const { topology, snapshot } = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { priority: 100 })
      .replica("redis-slave-2", { priority: 1 }, { configuredPriority: 1 })
      .sentinels(3);
    expect([...computeSwitchoverPriorities(topology, snapshot, "redis-slave-1")]).toEqual([
      ["redis-slave-1", 1],
      ["redis-slave-2", 2],
    ]);
  });

  const checkPolledPriorities = (first: number, second: number, secondState: RedisStatus["state"] = "up") => {
    const fixture = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .replica("redis-slave-2");
    const createEntry = (id: string, priority: number) => ({
      ...fixture.getAddress(id),
      flags: ["slave"],
      linkUp: true,
      priority,
      offset: 1,
      runId: null,
    });
    const replicas = [createEntry("redis-slave-1", first), createEntry("redis-slave-2", second)];
    const { topology, snapshot } = fixture.sentinels(3, { replicas });
    const nodes = snapshot.nodes.map((each) =>
      each.node === "redis-slave-2" ? { ...each, state: secondState } : each,
    );
    return findStalePriorityReason(topology, { ...snapshot, nodes }, "redis-slave-1");
  };

  it.each([
    [100, 100, /has not seen the new replica-priority of redis-slave-1/],
    [1, 1, /could still select/],
  ])("is not ready while the Sentinels see the priorities %i and %i", (first, second, reason) => {
    expect(checkPolledPriorities(first, second)).toMatch(reason);
  });

  it.each([
    ["waiting", true],
    ["down", true],
    ["unreachable", false],
  ] as const)("with a former candidate that is %s, is ready: %s", (state, isReady) => {
    expect(checkPolledPriorities(1, 1, state) === null).toBe(isReady);
  });

  it("is ready once the Sentinels have polled the new priority", () => {
    expect(checkPolledPriorities(1, 100)).toBeNull();
  });
});
