import { expect, it } from "vitest";
import { renderAdvice } from "../../base/remedy.ts";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { checkAdoptionPreconditions, type ExternalMasterStatus } from "./adoption-preconditions.ts";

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

it("accepts an unmonitored master if the cluster is empty", () => {
  expect(checkAdoptionPreconditions(topology, snapshot, SERVER, STATUS)).toBeNull();
});

it.each<[string, Partial<ExternalMasterStatus>, string]>([
  [
    "a replica, and suggests adopting its master",
    { replicaOf: { host: "127.0.0.1", port: 7001 } },
    "vedette adopt 127.0.0.1:7001",
  ],
  ["a Redis Cluster node", { isCluster: true }, "vedette restore"],
  [
    "a server that Sentinels monitor under another name",
    { monitoredAs: "shop" },
    "name: shop in vedette.yaml",
  ],
  ["a server with more Sentinels than the cluster", { sentinelCount: 5 }, "sentinel.count: 5"],
])("refuses %s", (_, change, next) => {
  expect(
    renderAdvice(
      checkAdoptionPreconditions(topology, snapshot, SERVER, { ...STATUS, ...change })?.next ?? "",
    ),
  ).toContain(next);
});

it("refuses a node of the cluster, a server that cannot reach the nodes, and a cluster that holds keys", () => {
  const getRefusalReason = (server: typeof SERVER, observed = snapshot) =>
    checkAdoptionPreconditions(topology, observed, server, STATUS)?.reason ?? null;
  expect(getRefusalReason(topology.redis.nodes[0])).toContain("is already a node of");
  expect(getRefusalReason({ host: "10.0.0.5", port: 6379 })).toContain("loopback");
  const populated = createClusterBuilder()
    .master("redis-master", { keys: { db0: 7 } })
    .sentinels(3).snapshot;
  expect(getRefusalReason(SERVER, populated)).toContain("has 7 keys");
});

it("accepts keys on replicas when an adoption resumes, but not on a node that has become master", () => {
  const check = (role: "master" | "replica", status = STATUS) => {
    const resumed = createClusterBuilder()
      .replica("redis-master", { keys: { db0: 7 } })
      .replica("redis-slave-1", { role, keys: { db0: 8 } })
      .sentinels(3)
      .reportedMaster({ ...SERVER, node: null });
    return checkAdoptionPreconditions(resumed.topology, resumed.snapshot, SERVER, status);
  };
  expect(check("replica")).toBeNull();
  expect(check("master")?.reason).toContain("has 8 keys");
  const demoted = { ...STATUS, replicaOf: { host: "127.0.0.1", port: 6380 } };
  expect(renderAdvice(check("master", demoted)?.next ?? "")).toContain("vedette adopt --rollback");
});
