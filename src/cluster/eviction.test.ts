import { expect, it } from "vitest";
import { parseTopology } from "../config/load-topology.ts";
import { sortConfigSetsToAvoidEviction, estimateEvictedBytes } from "./eviction.ts";

const MB = 2 ** 20;
const configureNode = (maxmemory: string, policy: string) =>
  parseTopology(
    `redis: { config: { maxmemory: ${maxmemory}, maxmemory-policy: ${policy} } }`,
    "/srv/vedette.yaml",
    "vedette.yaml",
  ).topology.redis.nodes[0];
const createStatus = (limitMb: number, evictionPolicy = "allkeys-lru") => ({
  memoryBytes: 300 * MB,
  maxMemoryBytes: limitMb * MB,
  evictionPolicy,
});

it("estimates eviction as the usage above the new limit that was not above the old limit", () => {
  expect(estimateEvictedBytes(configureNode("100mb", "allkeys-lru"), createStatus(400))).toBe(200 * MB);
  expect(estimateEvictedBytes(configureNode("100mb", "allkeys-lru"), createStatus(0))).toBe(200 * MB);
  expect(estimateEvictedBytes(configureNode("100mb", "allkeys-lru"), createStatus(250))).toBe(150 * MB);
  expect(estimateEvictedBytes(configureNode("100mb", "allkeys-lru"), createStatus(100, "noeviction"))).toBe(
    200 * MB,
  );
  expect(estimateEvictedBytes(configureNode("100mb", "noeviction"), createStatus(400))).toBe(0);
  expect(estimateEvictedBytes(configureNode("0", "allkeys-lru"), createStatus(400))).toBe(0);
  expect(estimateEvictedBytes(configureNode("400mb", "allkeys-lru"), createStatus(300))).toBe(0);
});

it("orders maxmemory and its policy so that no intermediate state evicts keys", () => {
  const sortChanges = (...changes: string[]) => sortConfigSetsToAvoidEviction(changes, (change) => change);
  const [noEviction, evictLru] = ["maxmemory-policy noeviction", "maxmemory-policy allkeys-lru"];
  expect(sortChanges("maxmemory 100", "hz 20", noEviction)).toEqual([noEviction, "maxmemory 100", "hz 20"]);
  expect(sortChanges(evictLru, "maxmemory 400")).toEqual(["maxmemory 400", evictLru]);
});

it("shrinks the replication backlog before it lowers maxmemory", () => {
  expect(sortConfigSetsToAvoidEviction(["maxmemory 40mb", "repl-backlog-size 10mb"], (text) => text)[0]).toBe(
    "repl-backlog-size 10mb",
  );
});
