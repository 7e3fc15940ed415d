import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { computeRestartOrder } from "./plan-restart.ts";

it("restarts the Sentinels first, then the replicas by descending lag, and the master last", () => {
  const { snapshot } = buildDefaultCluster().reportedMaster({
    node: "redis-slave-2",
    host: "127.0.0.1",
    port: 6381,
  });
  const offsets: Record<string, number> = { "redis-master": 3, "redis-slave-1": 2, "redis-slave-3": 1 };
  const nodes = snapshot.nodes.map((status) => ({ ...status, offset: offsets[status.node] ?? 9 }));
  expect(computeRestartOrder({ ...snapshot, nodes })).toEqual([
    "redis-sentinel-1",
    "redis-sentinel-2",
    "redis-sentinel-3",
    "redis-slave-3",
    "redis-slave-1",
    "redis-master",
    "redis-slave-2",
  ]);
});
