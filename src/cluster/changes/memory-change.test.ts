import { expect, it } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import {
  describeEviction,
  listMemoryChanges,
  listPendingMemoryChanges,
  type MasterMemory,
} from "./memory-change.ts";

const MB = 2 ** 20;
const STORE = "profile: store\nsize: small";
const MASTER: MasterMemory = {
  node: "redis-master",
  memoryBytes: 320 * MB,
  maxMemoryBytes: 1024 * MB,
  evictionPolicy: "noeviction",
  keys: { db0: 4000, db1: 346 },
};
/** Parses the file of a cache, unless it names another profile. */
const parse = (yaml: string) =>
  parseTopology(
    yaml.includes("profile:") ? yaml : `profile: cache\n${yaml}`,
    "/srv/vedette.yaml",
    "vedette.yaml",
  ).topology;
const describeEdit = (from: string, to: string, master: MasterMemory | null) =>
  describeEviction(listMemoryChanges(parse(from), parse(to)), master);

it("says how much an outdated file would evict", () => {
  expect(describeEdit(STORE, "size: dev", MASTER)).toBe(
    "redis-master holds 4346 keys in 320 MiB; with maxmemory 256 MiB and allkeys-lru, redis-master will immediately evict up to 64 MiB of keys (20%), and its replicas will delete them too",
  );
});

it.each(["", "redis: { config: { maxmemory-policy: volatile-ttl } }", "redis: { config: { maxmemory: 0 } }"])(
  "reports leaving noeviction although the data fits: %j",
  (yaml) => {
    for (const master of [MASTER, null])
      expect(describeEdit(STORE, `size: small\n${yaml}`, master)).toMatch(/from noeviction to|it is unknown/);
  },
);

it("reports nothing if the master already evicts and the data fits, or if the policy never evicts", () => {
  expect(describeEdit(STORE, "size: small", { ...MASTER, evictionPolicy: "allkeys-lru" })).toBeNull();
  expect(describeEdit("size: medium", "size: small", MASTER)).toBeNull();
  expect(describeEdit(STORE, "profile: store\nsize: dev", MASTER)).toBeNull();
});

it("reports a limit on one replica, unless that replica is never promoted", () => {
  const edit = (config: string) =>
    `size: small\nredis: { nodes: { redis-slave-2: { config: { ${config} } } } }`;
  expect(describeEdit("size: small", edit("maxmemory: 300mb"), MASTER)).toMatch(
    /redis-slave-2 would evict up to 20 MiB .* if it became master/,
  );
  expect(describeEdit("size: small", edit("maxmemory: 300mb, replica-priority: 0"), MASTER)).toBeNull();
});

it.each([
  ["a lower limit", "size: small", "size: dev", true],
  ["a policy that evicts", STORE, "size: small", true],
  [
    "a policy that evicts more keys",
    "redis: { config: { maxmemory-policy: volatile-lru } }",
    "size: dev",
    true,
  ],
  ["a higher limit", "size: dev", "size: small", false],
  ["a policy that never evicts", "size: small", "profile: store", false],
])("without a measurement, treats %s as unknown only if it can evict keys", (_, from, to, isUnknown) => {
  expect(describeEdit(from, to, null)).toEqual(isUnknown ? expect.stringContaining("it is unknown") : null);
});

it("assumes no previous limit if the deployed configuration is unreadable", () => {
  expect(describeEviction(listMemoryChanges(null, parse("size: dev")), null)).toContain("it is unknown");
});

it("derives the previous settings from a node's pending changes", () => {
  const [node] = parse("size: dev").redis.nodes;
  const limit = { name: "maxmemory", from: ["maxmemory 1gb"], to: ["maxmemory 256mb"] };
  expect(listPendingMemoryChanges(node, [limit])).toEqual([
    { node, from: { maxMemoryBytes: 1024 * MB, evictionPolicy: "allkeys-lru" } },
  ]);
  expect(listPendingMemoryChanges(node, [{ ...limit, name: "maxmemory-clients" }])).toEqual([]);
});
