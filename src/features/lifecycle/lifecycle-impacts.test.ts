import { describe, expect, it } from "vitest";
import { buildDefaultCluster, createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { PROXY_ID } from "../../config/settings/proxy-settings.ts";
import { createStopStep, planAuxServiceRestart } from "../../engine/common-steps.ts";
import type { Impact } from "../../engine/operation.ts";
import { listStartupImpacts, listStopImpacts, previewRestart } from "./lifecycle-impacts.ts";
import { planRollingRestart, type RestartPlan } from "./plan-restart.ts";

type Cluster = ReturnType<typeof buildDefaultCluster>;

const summarize = (impacts: Impact[]) => impacts.map(({ severity, area }) => `${severity} ${area}`);
const buildPair = () => createClusterBuilder().master("redis-master").replica("redis-slave-1").sentinels(3);

describe("stop", () => {
  const stop = ({ topology, snapshot }: Cluster, id: string) => listStopImpacts(topology, snapshot, id);

  it("only disconnects the clients of a redundant replica or Sentinel", () => {
    for (const id of ["redis-slave-1", "redis-sentinel-1"])
      expect(summarize(stop(buildDefaultCluster(), id))).toEqual(["disruptive connections"]);
  });

  it("has no impact on a node that is already stopped", () => {
    expect(stop(buildPair().down("redis-slave-2"), "redis-slave-2")).toEqual([]);
  });

  it("is destructive for the master, with a different impact if no replica can replace it", () => {
    const impacts = stop(buildDefaultCluster(), "redis-master");
    expect(summarize(impacts)).toEqual(["destructive writes", "disruptive connections", "destructive data"]);
    expect(impacts[0]?.text).toContain("until the Sentinels have promoted a replica");
    expect(stop(buildDefaultCluster().paused(), "redis-master")[0]?.text).toContain(
      "until it is started again",
    );
  });

  it("prevents a failover if it stops the last replica or breaks the quorum", () => {
    const twoSentinels = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinels(2)
      .sentinelDown("redis-sentinel-3");
    expect(summarize(stop(buildPair(), "redis-slave-1"))).toContain("disruptive failover");
    expect(summarize(stop(twoSentinels, "redis-sentinel-1"))).toContain("disruptive failover");
  });

  it("is destructive for a replica that min-replicas-to-write requires", () => {
    const cluster = createClusterBuilder()
      .master("redis-master", {}, { minReplicas: 1 })
      .replica("redis-slave-1")
      .sentinels(3);
    expect(summarize(stop(cluster, "redis-slave-1"))).toContain("destructive writes");
  });
});

describe("restart", () => {
  const restart = ({ topology, snapshot }: Cluster, ids: string[], overrides: Partial<RestartPlan> = {}) =>
    previewRestart(
      topology,
      snapshot,
      { ...planRollingRestart(topology, snapshot, ids), ...overrides },
      null,
    );

  it("has the same impacts when write load changes the order of the replicas", () => {
    const [first, second] = [100, 300].map((offset) =>
      restart(
        createClusterBuilder()
          .master("redis-master")
          .replica("redis-slave-1", { offset })
          .replica("redis-slave-2", { offset: 200 })
          .sentinels(3),
        ["redis-master", "redis-slave-1", "redis-slave-2"],
      ),
    );
    expect(first?.steps).not.toEqual(second?.steps);
    expect(first?.impacts).toEqual(second?.impacts);
    expect(summarize(first?.impacts ?? [])).toContain("disruptive writes");
    expect(summarize(first?.impacts ?? []).join()).not.toContain("destructive");
  });

  it("is destructive for a master that cannot be switched over, and says why", () => {
    const { impacts } = restart(buildDefaultCluster().paused(), ["redis-master"], {
      switchoverFrom: null,
      asMaster: true,
    });
    expect(impacts).toContainEqual({
      area: "writes",
      severity: "destructive",
      text: expect.stringContaining("paused"),
    });
  });
});

describe("up", () => {
  it("is harmless if it only starts nodes and restarts monitoring", () => {
    const steps = [
      { do: "start", node: "redis-master", force: false } as const,
      ...planAuxServiceRestart("grafana"),
    ];
    expect(listStartupImpacts(steps, null)).toEqual([]);
  });

  it("reports removed nodes, a proxy restart, configuration changes and a forced master", () => {
    const steps = [
      createStopStep("redis-slave-3"),
      ...planAuxServiceRestart(PROXY_ID),
      { do: "reconfigure" as const, nodes: ["redis-master"] },
    ];
    expect(summarize(listStartupImpacts(steps, "redis-master"))).toEqual([
      "destructive data",
      "disruptive connections",
      "disruptive connections",
      "disruptive configuration",
    ]);
  });
});
