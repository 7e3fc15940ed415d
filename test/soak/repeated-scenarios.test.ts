import { expect, it } from "vitest";
import { DRILL_SCENARIOS } from "../../src/features/drills/drill-scenarios.ts";
import { interruptDrillAtFault, expectDrillCleanedUp } from "../support/fixtures/drill-helpers.ts";
import {
  LiveCluster,
  MEDIUM_DOWN_AFTER_YAML,
  SHORT_DOWN_AFTER_YAML,
  THREE_REPLICAS_YAML,
} from "../support/live-cluster.ts";
import { restartMasterDuringFailover } from "../support/faults/restart-during-failover.ts";

// Long versions of live tests that `make test-all` runs for only a few rounds.

it(
  "loses no confirmed write when the old master returns during a failover, 20 times",
  { timeout: 0 },
  async () => {
    const cluster = await LiveCluster.createAndStart(THREE_REPLICAS_YAML + MEDIUM_DOWN_AFTER_YAML);
    try {
      expect(await restartMasterDuringFailover(cluster, 20)).toBeGreaterThan(200);
    } finally {
      await cluster.destroy();
    }
  },
);

it("reverts the faults of every drill when it is interrupted", { timeout: 0 }, async () => {
  const cluster = await LiveCluster.createAndStart(THREE_REPLICAS_YAML + SHORT_DOWN_AFTER_YAML, {
    supervisor: true,
  });
  const unmetNeeds = ["small-disk", "network", "disposable"];
  try {
    for (const { id } of DRILL_SCENARIOS.filter(
      ({ requirements }) => !requirements.some((need) => unmetNeeds.includes(need)),
    )) {
      await cluster.waitForConvergence();
      await cluster.writeReplicated("user:1", "kept");
      await interruptDrillAtFault(cluster, id);
      await expectDrillCleanedUp(cluster);
    }
  } finally {
    await cluster.destroy();
  }
});
