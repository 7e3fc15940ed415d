import { expect, it } from "vitest";
import { seedCluster } from "../../test/kit/cluster.ts";
import { parseTopology } from "../topology/load.ts";
import { successorAmongDone } from "./one-by-one.ts";

it("hands the master early to the first node that is done and may be promoted", () => {
  const yaml = "redis: { nodes: { redis-slave-1: { config: { replica-priority: 0 } } } }";
  const { topology } = parseTopology(yaml, "/srv/app/vedette.yaml", "vedette.yaml");
  const successor = (...due: string[]) => successorAmongDone(topology, seedCluster().snapshot, new Set(due));
  expect(successor("redis-master", "redis-slave-2", "redis-slave-3")).toBeUndefined();
  expect(successor("redis-master", "redis-slave-3")).toBe("redis-slave-2");
});
