import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { getRequiredDatabaseCount } from "../../data/scratch/load-settings.ts";
import { findCapacityProblems } from "./capacity-problems.ts";
import { parseTopology } from "../../config/load-topology.ts";

const GB = 1_000_000_000;
const size = { memoryBytes: 2 * GB, rdbBytes: GB, databases: 16 };
const createDiskSpace = (disk: string, freeBytes: number) => ({
  disk,
  freeBytes,
  bytes: 0,
  asideLocations: [],
});

it("reports a data set that exceeds maxmemory, the host's memory or a disk", () => {
  const withMaxMemory = (maxmemory: string) => ({ directives: { maxmemory: [maxmemory] } });
  const { nodes } = createClusterBuilder()
    .master("m", {}, withMaxMemory("3gb"))
    .replica("a", {}, withMaxMemory("1gb"))
    .replica("b", {}, withMaxMemory("0"))
    .sentinels(1).topology.redis;
  const diskSpace = new Map([
    ["m", createDiskSpace("one", 4 * GB)],
    ["a", createDiskSpace("one", 4 * GB)],
    ["b", createDiskSpace("other", 1.9 * GB)],
  ]);
  expect(findCapacityProblems(nodes, { memory: { bytes: 6 * GB, cgroup: null }, diskSpace }, size)).toEqual([
    "the data needs 2 GB of memory, but maxmemory on a is 1.07 GB",
    "3 nodes need 6.6 GB of memory for this data, but 6 GB are free",
    "the disk of b has 1.9 GB free, but the data needs 2 GB",
  ]);
  expect(
    findCapacityProblems(
      nodes,
      { memory: { bytes: 6 * GB, cgroup: null }, diskSpace: new Map() },
      { ...size, memoryBytes: GB },
    ),
  ).toEqual([]);
});

it("needs memory for only one node on each plain host", () => {
  const { nodes } = createClusterBuilder().master("m").replica("r").sentinels(1).topology.redis;
  const byHost = new Map([
    ["a", { bytes: 3 * GB, cgroup: null }],
    ["b", { bytes: 2 * GB, cgroup: null }],
  ]);
  const problems = findCapacityProblems(nodes, { memory: { byHost }, diskSpace: new Map() }, size);
  expect(problems.filter((problem) => !problem.includes("maxmemory"))).toEqual([
    "host b needs 2.2 GB of memory for this data, but 2 GB are free",
  ]);
});

it("reports keys in a database that a node does not have, which would make it exit", () => {
  const { nodes } = createClusterBuilder()
    .master("m", {}, { directives: { databases: ["32"] } })
    .replica("a")
    .replica("b", {}, { directives: { databases: ["21"] } })
    .sentinels(1).topology.redis;
  const findProblems = (keys: Record<string, number>) =>
    findCapacityProblems(
      nodes,
      { memory: { bytes: 9 * GB, cgroup: null }, diskSpace: new Map() },
      { memoryBytes: 0, rdbBytes: 0, databases: getRequiredDatabaseCount(keys) },
    );
  expect(findProblems({ db0: 1, db15: 1, db20: 0 })).toEqual([]);
  expect(findProblems({ db0: 1, db20: 1 })).toEqual([
    "the data has keys in db20, but the highest database on a is db15 (set redis.config.databases to at least 21)",
  ]);
});

it.each([
  ["maxmemory-policy: noeviction", 55, true],
  ["maxmemory-policy: noeviction", 47, true],
  ["maxmemory-policy: noeviction", 45, false],
  ["maxmemory-policy: noeviction, repl-backlog-size: 1mb", 55, false],
  ["maxmemory-policy: allkeys-lru", 55, true],
  ["maxmemory-policy: allkeys-lru", 48, false],
])(
  "with maxmemory 64mb and %s, the backlog makes %i MiB of data too large: %s",
  (config, megabytes, isTooLarge) => {
    const yaml = `redis: { config: { maxmemory: 64mb, ${config} } }`;
    const { nodes } = parseTopology(yaml, "/srv/vedette.yaml", "vedette.yaml").topology.redis;
    const host = { memory: { bytes: GB, cgroup: null }, diskSpace: new Map() };
    expect(findCapacityProblems(nodes, host, { ...size, memoryBytes: megabytes * 2 ** 20 })).toEqual(
      isTooLarge ? [expect.stringContaining("repl-backlog-size")] : [],
    );
  },
);

it("includes each node's backlog in the memory that the host needs", () => {
  const yaml = "redis: { replicas: 1, config: { maxmemory: 0, repl-backlog-size: 1g } }";
  const { nodes } = parseTopology(yaml, "/srv/vedette.yaml", "vedette.yaml").topology.redis;
  expect(
    findCapacityProblems(nodes, { memory: { bytes: 6 * GB, cgroup: null }, diskSpace: new Map() }, size),
  ).toEqual(["2 nodes need 6.4 GB of memory for this data, but 6 GB are free"]);
});
