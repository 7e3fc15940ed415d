import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/kit/cluster.ts";
import { checkAdoptionPreconditions, type ExternalMasterStatus } from "./why-not.ts";

const { topology, snapshot } = createClusterBuilder().master("redis-master", { keys: {} }).sentinels(3);
const SERVER = { host: "127.0.0.1", port: 7000 };
const STATUS: ExternalMasterStatus = {
  isCluster: false,
  replicaOf: null,
  monitoredAs: null,
  sentinelCount: 0,
  keys: { db0: 3 },
  bytes: 1000,
};

it("takes a master that nobody watches into an empty cluster", () => {
  expect(checkAdoptionPreconditions(topology, snapshot, SERVER, STATUS, false)).toBeNull();
});

it.each<[string, Partial<ExternalMasterStatus>, string]>([
  [
    "a replica, and names its master",
    { replicaOf: { host: "127.0.0.1", port: 7001 } },
    "vedette adopt 127.0.0.1:7001",
  ],
  ["a node of Redis Cluster", { isCluster: true }, "vedette restore"],
  ["one that Sentinels watch under another name", { monitoredAs: "shop" }, "name: shop in vedette.yaml"],
  ["one with more Sentinels than the cluster has", { sentinelCount: 5 }, "sentinel.count: 5"],
])("refuses %s", (_, change, next) => {
  expect(
    checkAdoptionPreconditions(topology, snapshot, SERVER, { ...STATUS, ...change }, false)?.next,
  ).toContain(next);
});

it("refuses a node of its own, one that could not reach the nodes, and to drop keys", () => {
  const getRefusalReason = (server: typeof SERVER, observed = snapshot, isResumed = false) =>
    checkAdoptionPreconditions(topology, observed, server, STATUS, isResumed)?.reason ?? null;
  expect(getRefusalReason(topology.redis.nodes[0])).toContain("is a node of");
  expect(getRefusalReason({ host: "10.0.0.5", port: 6379 })).toContain("loopback");
  const populated = createClusterBuilder()
    .master("redis-master", { keys: { db0: 7 } })
    .sentinels(3).snapshot;
  expect(getRefusalReason(SERVER, populated)).toContain("holds 7 keys");
  // Those have come from that server.
  expect(getRefusalReason(SERVER, populated, true)).toBeNull();
});
