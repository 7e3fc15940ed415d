import { expect, it } from "vitest";
import { listTopologyProblems } from "../../../test/support/fixtures/topology-text.ts";

it.each([
  ["redis: { nodes: { redis-1: { port: 7000 } } }", "redis.nodes.redis-1.port"],
  ["sentinel: { nodes: { sentinel-1: { port: 27000 } } }", "sentinel.nodes.sentinel-1.port"],
  ["redis: { nodes: { redis-1: { config: { maxmemory: 8gb } } } }", "redis.nodes.redis-1.config.maxmemory"],
])("rejects %j, because all pods of a StatefulSet have the same port and memory limit", (text, key) => {
  expect(listTopologyProblems(`runtime: kubernetes\n${text}`)).toEqual([
    expect.stringContaining(`${key}: does not apply on Kubernetes`),
  ]);
});

it("rejects other key names for a generated Secret", () => {
  expect(listTopologyProblems("runtime: kubernetes\nkubernetes: { usersSecretKeys: { app: shop } }")).toEqual(
    [expect.stringContaining("applies only to an existing Secret")],
  );
});
