import { expect, it } from "vitest";
import { buildDefaultCluster, buildStandbyCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { SupervisorMetrics } from "./supervisor-metrics.ts";

it("exports a standby's lag from its first observation until its promotion", async () => {
  const metrics = new SupervisorMetrics("1.0.0", "local");
  const readSeries = async () => (await metrics.render()).match(/^vedette_standby.*/gm);
  expect(await readSeries()).toBeNull();
  metrics.recordSnapshot(buildStandbyCluster().snapshot, []);
  expect(await readSeries()).toEqual([
    'vedette_standby{source="shop"} 1',
    'vedette_standby_complete_until_timestamp_seconds{source="shop"} 1767323041.678',
    'vedette_standby_source_archiving{source="shop"} 1',
  ]);
  metrics.recordSnapshot(buildStandbyCluster({ archive: null, completeUntil: null }).snapshot, []);
  expect(await readSeries()).toEqual(['vedette_standby{source="shop"} 1']);
  metrics.recordSnapshot(buildDefaultCluster().snapshot, []);
  expect(await readSeries()).toEqual(['vedette_standby{source=""} 0']);
});
