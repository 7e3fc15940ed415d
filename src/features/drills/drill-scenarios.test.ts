import { describe, expect, it } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import { buildDefaultCluster, createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import {
  findScenarioSkipReason,
  assignDrillTargets,
  resolveDrillDurationMs,
  type DrillScenarioId,
} from "./drill-scenario.ts";
import { findClusterPeerClientIds } from "./fault-injector.ts";
import { findDrillScenario, DRILL_SCENARIOS } from "./drill-scenarios.ts";

const FULL_ENVIRONMENT = { hasSupervisor: true, hasSmallDisk: true, isDisposable: true };

function getSkipReason(
  id: DrillScenarioId,
  topology = buildDefaultCluster().topology,
  environment = FULL_ENVIRONMENT,
): string | null {
  const scenario = findDrillScenario(id);
  if (scenario === null) throw new Error(`no scenario ${id}`);
  return findScenarioSkipReason(scenario, topology, environment);
}

describe("drill scenarios", () => {
  it("gives each scenario a unique ID and a first step that is not a wait", () => {
    expect(new Set(DRILL_SCENARIOS.map(({ id }) => id)).size).toBe(DRILL_SCENARIOS.length);
    for (const { steps } of DRILL_SCENARIOS)
      expect(["await-other-master", "observe"]).not.toContain(steps[0]?.do);
  });

  it("expects a promotion exactly in the scenarios that wait for one", () => {
    for (const { steps, expects, requirements } of DRILL_SCENARIOS.filter(
      (scenario) => scenario.steps.length > 0,
    )) {
      const waitsForPromotion = steps.some((step) => step.do === "await-other-master");
      expect(expects.promotions === 1).toBe(waitsForPromotion);
      expect(requirements.includes("candidate")).toBe(waitsForPromotion);
    }
  });

  it("freezes the master for less than down-after in hang-short", () => {
    const short = findDrillScenario("hang-short")?.steps.find((step) => step.do === "observe");
    for (const downAfter of [1_000, 1_500, 5_000, 30_000]) {
      const ms = resolveDrillDurationMs(
        short?.do === "observe" ? short.span : { downAfters: 9, ms: 0 },
        downAfter,
      );
      expect(ms).toBeGreaterThan(downAfter / 2);
      expect(ms).toBeLessThan(downAfter);
    }
  });

  it("supports every scenario on the default topology except unplugged, which needs Docker", () => {
    const skipped = DRILL_SCENARIOS.filter(({ id }) => getSkipReason(id) !== null).map(({ id }) => id);
    expect(skipped).toEqual(["unplugged"]);
    const { topology } = parseTopology("runtime: docker\n", "/x/vedette.yaml", "vedette.yaml");
    expect(getSkipReason("unplugged", topology)).toBeNull();
  });

  it.each<[DrillScenarioId, RegExp, () => string | null]>([
    [
      "kill",
      /no replica can be promoted/,
      () => getSkipReason("kill", createClusterBuilder().master("a").sentinels(3).topology),
    ],
    [
      "replica-loss",
      /the cluster has no replica$/,
      () => getSkipReason("replica-loss", createClusterBuilder().master("a").sentinels(3).topology),
    ],
    [
      "sentinel-loss",
      /all 2 Sentinels are needed/,
      () =>
        getSkipReason("sentinel-loss", createClusterBuilder().master("a").replica("b").sentinels(2).topology),
    ],
    [
      "quorum-loss",
      /requires more than one Sentinel/,
      () =>
        getSkipReason("quorum-loss", createClusterBuilder().master("a").replica("b").sentinels(1).topology),
    ],
    [
      "full-restart",
      /AOF is disabled/,
      () =>
        getSkipReason(
          "full-restart",
          createClusterBuilder().master("a", {}, { appendOnly: false }).sentinels(3).topology,
        ),
    ],
    [
      "supervisor-loss",
      /the supervisor is not running/,
      () => getSkipReason("supervisor-loss", undefined, { ...FULL_ENVIRONMENT, hasSupervisor: false }),
    ],
    [
      "disk-full",
      /--sandbox/,
      () => getSkipReason("disk-full", undefined, { ...FULL_ENVIRONMENT, hasSmallDisk: false }),
    ],
  ])("skips %s when its requirement is not met", (_, reason, getReason) => {
    expect(getReason()).toMatch(reason);
  });
});

describe("drill targets", () => {
  it("assigns nodes by role and rotates them between runs", () => {
    const fixture = buildDefaultCluster();
    const assignments = [0, 1, 2, 3].map((run) =>
      assignDrillTargets(fixture.topology, fixture.snapshot, "redis-master", run),
    );
    expect(assignments.map((targets) => targets.replica)).toEqual([
      ["redis-slave-1"],
      ["redis-slave-2"],
      ["redis-slave-3"],
      ["redis-slave-1"],
    ]);
    expect(assignments[0]?.quorum).toEqual(["redis-sentinel-1", "redis-sentinel-2"]);
    expect(assignments[0]?.everything).toHaveLength(7);
  });
});

describe("partition fault", () => {
  it("selects the connections of replicas and Sentinels, but not of clients", () => {
    const clients = [
      "id=3 addr=127.0.0.1:5 laddr=127.0.0.1:6 fd=8 name= age=2 flags=S db=0 cmd=replconf user=default",
      "id=4 addr=127.0.0.1:7 name=sentinel-0a1b2c3d-cmd age=2 flags=N db=0 cmd=ping",
      "id=5 addr=127.0.0.1:8 name=sentinel-0a1b2c3d-pubsub age=2 flags=P db=0 cmd=subscribe",
      "id=6 addr=127.0.0.1:9 name=shop-sentinel-cmd age=2 flags=N db=0 cmd=set",
      "id=7 addr=127.0.0.1:10 name= age=2 flags=N db=0 cmd=get",
      "",
    ];
    expect(findClusterPeerClientIds(clients.join("\r\n"))).toEqual(["3", "4", "5"]);
  });
});
