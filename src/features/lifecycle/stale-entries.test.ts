import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { hasDeadReplicaLink, listSentinelsWithRemovedHosts } from "./stale-entries.ts";

const DEAD_REPLICA = { flags: ["slave", "s_down"], linkUp: false };

function buildCluster(connectedReplicas = 1) {
  return createClusterBuilder().master("redis-a", { connectedReplicas }).replica("redis-b").sentinels(2);
}

it("selects only the Sentinel that still counts the previous ID of a wiped host", () => {
  const { topology, snapshot } = buildCluster().sentinel("redis-sentinel-c", { otherSentinels: 3 });
  expect(listSentinelsWithRemovedHosts(topology, snapshot)).toEqual(["redis-sentinel-c"]);
});

it("selects the Sentinels that list a dead replica, but not a running one that they would rediscover", () => {
  const [dead, running] = [buildCluster().foreignReplica(DEAD_REPLICA), buildCluster().foreignReplica()];
  expect(listSentinelsWithRemovedHosts(dead.topology, dead.snapshot)).toHaveLength(2);
  expect(listSentinelsWithRemovedHosts(running.topology, running.snapshot)).toEqual([]);
});

it.each([
  [true, buildCluster(2).foreignReplica(DEAD_REPLICA)],
  [false, buildCluster(1).foreignReplica(DEAD_REPLICA)],
  [false, buildCluster(2).foreignReplica()],
])(
  "detects whether the master still lists a dead replica (%s, case %#)",
  (expected, { topology, snapshot }) => {
    expect(hasDeadReplicaLink(topology, snapshot)).toBe(expected);
  },
);
