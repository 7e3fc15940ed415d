import { describe, expect, it } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import { sortConfigSetsToAvoidEviction, estimateEvictedBytes, getMemorySettings } from "./eviction.ts";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { checkPreconditions } from "../preconditions/check-preconditions.ts";
import { createSnapshotWithTopology } from "../cluster-view.ts";
import { listConvergenceIssues } from "../availability/convergence.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import { evaluateSentinelReplicaChoice, selectSwitchoverTarget } from "../failover/failover-candidates.ts";

const MB = 2 ** 20;
const configureNode = (maxmemory: string, policy: string) =>
  getMemorySettings(
    parseTopology(
      `redis: { config: { maxmemory: ${maxmemory}, maxmemory-policy: ${policy} } }`,
      "/srv/vedette.yaml",
      "vedette.yaml",
    ).topology.redis.nodes[0],
  );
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

it("counts the keys without a TTL when a volatile policy becomes an allkeys policy", () => {
  const status = createStatus(100, "volatile-lru");
  expect(estimateEvictedBytes(configureNode("100mb", "allkeys-lru"), status)).toBe(200 * MB);
  expect(estimateEvictedBytes(configureNode("100mb", "volatile-ttl"), status)).toBe(0);
});

describe("a replica that would evict keys as master", () => {
  const store = createStatus(1024, "noeviction");
  const build = (priority = 100, second = store) =>
    createClusterBuilder()
      .master("m", store)
      .replica("small", { ...createStatus(256), priority })
      .replica("other", second)
      .sentinels(3);
  const refuseSwitchover = ({ topology, snapshot }: ReturnType<typeof build>, to: string | null) =>
    checkPreconditions(topology, snapshot, { operation: "switchover", to, lastMoveAt: null })?.reason;

  it("is never the target of a switchover", () => {
    const { topology, snapshot } = build(1);
    expect(selectSwitchoverTarget(createSnapshotWithTopology(topology, snapshot))).toBe("other");
    const reason = "small has maxmemory 256 MiB and allkeys-lru, so as master it would evict 44 MiB of keys";
    expect(refuseSwitchover(build(), "small")).toBe(reason);
    expect(refuseSwitchover(build(0, createStatus(256)), null)).toBe(reason);
  });

  it("does not include the replicas of a full cache, which exceed the limit that they share with the master", () => {
    const cache = createClusterBuilder()
      .master("m", { ...createStatus(256), memoryBytes: 256 * MB })
      .replica("r", createStatus(256))
      .sentinels(3);
    expect(refuseSwitchover(cache, "r")).toBeUndefined();
  });

  it.each([
    [100, "error"],
    [0, "warning"],
  ])("is reported with priority %i as %s, and does not delay other operations", (priority, severity) => {
    const { topology, snapshot } = build(priority);
    const findings = evaluateFindings(topology, snapshot).filter(({ node }) => node === "small");
    expect(findings).toMatchObject([{ code: "REPLICA_WOULD_EVICT", severity }]);
    expect(listConvergenceIssues(topology, snapshot)).toEqual([]);
  });

  it("makes a crash failover wait until the Sentinel has seen its priority 0", () => {
    const { topology, snapshot } = build(0);
    const [sentinel] = build(1).snapshot.sentinels;
    expect(evaluateSentinelReplicaChoice(topology, sentinel!, snapshot)).toBe("stale");
    expect(evaluateSentinelReplicaChoice(topology, snapshot.sentinels[0]!, snapshot)).toBe("good");
  });
});
