import { expect, it } from "vitest";
import { parseTopology } from "../topology/load.ts";
import { inSafeOrder, newlyEvicted } from "./eviction.ts";

const MB = 2 ** 20;
const told = (maxmemory: string, policy: string) =>
  parseTopology(
    `redis: { config: { maxmemory: ${maxmemory}, maxmemory-policy: ${policy} } }`,
    "/srv/vedette.yaml",
    "vedette.yaml",
  ).topology.redis.nodes[0];
const seen = (limitMb: number, evictionPolicy = "allkeys-lru") => ({
  memoryBytes: 300 * MB,
  maxMemoryBytes: limitMb * MB,
  evictionPolicy,
});

it("a change deletes what is above the new limit and was not above the old one", () => {
  expect(newlyEvicted(told("100mb", "allkeys-lru"), seen(400))).toBe(200 * MB);
  expect(newlyEvicted(told("100mb", "allkeys-lru"), seen(0))).toBe(200 * MB);
  expect(newlyEvicted(told("100mb", "allkeys-lru"), seen(250))).toBe(150 * MB);
  expect(newlyEvicted(told("100mb", "allkeys-lru"), seen(100, "noeviction"))).toBe(200 * MB);
  expect(newlyEvicted(told("100mb", "noeviction"), seen(400))).toBe(0);
  expect(newlyEvicted(told("0", "allkeys-lru"), seen(400))).toBe(0);
  expect(newlyEvicted(told("400mb", "allkeys-lru"), seen(300))).toBe(0);
});

it("nothing is deleted on the way to settings that delete nothing", () => {
  const ordered = (...changes: string[]) => inSafeOrder(changes, (each) => each);
  const [keep, drop] = ["maxmemory-policy noeviction", "maxmemory-policy allkeys-lru"];
  expect(ordered("maxmemory 100", "hz 20", keep)).toEqual([keep, "maxmemory 100", "hz 20"]);
  expect(ordered(drop, "maxmemory 400")).toEqual(["maxmemory 400", drop]);
});

it("shrinks the replication backlog before it lowers maxmemory", () => {
  expect(inSafeOrder(["maxmemory 40mb", "repl-backlog-size 10mb"], (text) => text)[0]).toBe(
    "repl-backlog-size 10mb",
  );
});
