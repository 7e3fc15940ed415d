import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import {
  canSentinelsReplaceMaster,
  getRequiredFailoverVotes,
  findFailoverBlocker,
  describeMasterStopImpact,
} from "./failover-readiness.ts";

it.each([
  [0, true],
  [1, true],
  [2, false],
])(
  "decides whether a failed master can be replaced with %i of three Sentinels in TILT: %s",
  (tilted, expected) => {
    const builder = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinels(3 - tilted);
    if (tilted > 0) builder.sentinels(tilted, { tilt: true });
    expect(canSentinelsReplaceMaster(builder.topology, builder.snapshot, "redis-master")).toBe(expected);
  },
);

it("uses the Sentinels' effective quorum and reports that it differs from the configured one", () => {
  const strict = createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1")
    .sentinels(2, { quorum: 3 });
  strict.sentinel("redis-sentinel-3", { up: false, quorum: null });
  const { topology, snapshot } = strict;
  expect(topology.sentinel.quorum).toBe(2);
  expect(getRequiredFailoverVotes(topology, snapshot.sentinels)).toBe(3);
  expect(findFailoverBlocker(topology, snapshot, "redis-master")).toBe(
    "2 of 3 Sentinels can vote, but a failover requires 3",
  );
  const quorumFindings = evaluateFindings(topology, snapshot).filter(
    ({ code }) => code === "SENTINEL_QUORUM",
  );
  expect(quorumFindings.map(({ node }) => node)).toEqual(["redis-sentinel-1", "redis-sentinel-2"]);
  expect(getRequiredFailoverVotes(topology, [{ up: false, quorum: 5 }])).toBe(2);
});

it("predicts a promotion only when there are an eligible replica and enough Sentinels", () => {
  const describeImpact = (builder: ReturnType<typeof createClusterBuilder>) =>
    describeMasterStopImpact(builder.topology, builder.snapshot, "redis-master");
  const buildMasterAndReplica = () => createClusterBuilder().master("redis-master").replica("redis-slave-1");
  expect(describeImpact(buildMasterAndReplica().sentinels(3))).toBe(
    "writes will fail for about 5 s until the Sentinels have promoted a replica",
  );
  expect(
    describeImpact(createClusterBuilder().master("redis-master").down("redis-slave-1").sentinels(3)),
  ).toBe(
    "writes will fail until it is started again, because no replica can be promoted (no running replica is eligible for promotion)",
  );
  expect(describeImpact(buildMasterAndReplica().sentinels(1).sentinels(2, { up: false }))).toContain(
    "1 of 3 Sentinels can vote",
  );
});
