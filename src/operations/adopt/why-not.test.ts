import { expect, it } from "vitest";
import { cluster } from "../../../test/kit/cluster.ts";
import { whyNot, type ServerSeen } from "./why-not.ts";

const { topology, snapshot } = cluster().master("redis-master", { keys: {} }).sentinels(3);
const SERVER = { host: "127.0.0.1", port: 7000 };
const SEEN: ServerSeen = {
  isCluster: false,
  follows: null,
  watchedAs: null,
  watchers: 0,
  keys: { db0: 3 },
  bytes: 1000,
};

it("takes a master that nobody watches into an empty cluster", () => {
  expect(whyNot(topology, snapshot, SERVER, SEEN, false)).toBeNull();
});

it.each<[string, Partial<ServerSeen>, string]>([
  [
    "a replica, and names its master",
    { follows: { host: "127.0.0.1", port: 7001 } },
    "vedette adopt 127.0.0.1:7001",
  ],
  ["a node of Redis Cluster", { isCluster: true }, "vedette restore"],
  ["one that Sentinels watch under another name", { watchedAs: "shop" }, "name: shop in vedette.yaml"],
  ["one with more Sentinels than the cluster has", { watchers: 5 }, "sentinel.count: 5"],
])("refuses %s", (_, change, next) => {
  expect(whyNot(topology, snapshot, SERVER, { ...SEEN, ...change }, false)?.next).toContain(next);
});

it("refuses a node of its own, one that could not reach the nodes, and to drop keys", () => {
  const refusal = (server: typeof SERVER, seen = snapshot, isBegun = false) =>
    whyNot(topology, seen, server, SEEN, isBegun)?.reason ?? null;
  expect(refusal(topology.redis.nodes[0])).toContain("is a node of");
  expect(refusal({ host: "10.0.0.5", port: 6379 })).toContain("loopback");
  const full = cluster()
    .master("redis-master", { keys: { db0: 7 } })
    .sentinels(3).snapshot;
  expect(refusal(SERVER, full)).toContain("holds 7 keys");
  // Those have come from that server.
  expect(refusal(SERVER, full, true)).toBeNull();
});
