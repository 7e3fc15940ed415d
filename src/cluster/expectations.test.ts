import { expect, it } from "vitest";
import { buildDefaultCluster, buildStandbyCluster } from "../../test/support/fixtures/cluster-builder.ts";
import { listAllNodes } from "../config/topology.ts";
import { getExpectations, listExpectedNodes } from "./expectations.ts";

it("expects Sentinels in an ordinary cluster, and only data nodes in a standby", () => {
  const [ordinary, standby] = [buildDefaultCluster(), buildStandbyCluster()];
  expect(listExpectedNodes(ordinary.topology, ordinary.snapshot)).toEqual(listAllNodes(ordinary.topology));
  expect(listExpectedNodes(standby.topology, standby.snapshot)).toEqual(standby.topology.redis.nodes);
});

it.each([
  ["following", "the cluster is a read-only standby of shop"],
  ["detaching", "the cluster is a read-only standby of shop"],
  ["starting", undefined],
] as const)(
  "expects no master while a standby is %s, and rules out writes until it has one",
  (phase, why) => {
    const { master, reasons } = getExpectations({ standby: { source: "shop", phase, progress: null } });
    expect([master, reasons.writes]).toEqual([false, why]);
  },
);
