import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  FIXTURE_NOW,
  buildDefaultCluster,
} from "../../../test/support/fixtures/cluster-builder.ts";
import { checkPreconditions } from "./check-preconditions.ts";
import { selectFailoverCandidate, selectSwitchoverTarget } from "../failover/failover-candidates.ts";
import type { SentinelStatus } from "../snapshot.ts";
import type { ExternalMasterStatus } from "../status/maintenance-status.ts";
import { createSnapshotWithTopology } from "../cluster-view.ts";

type ClusterBuilder = ReturnType<typeof createClusterBuilder>;

function getRefusalReason(
  builder: ClusterBuilder,
  to: string | null = null,
  lastMoveAt: number | null = null,
): string | null {
  return (
    checkPreconditions(builder.topology, builder.snapshot, { operation: "switchover", to, lastMoveAt })
      ?.reason ?? null
  );
}

const selectBest = (builder: ClusterBuilder) =>
  selectFailoverCandidate(createSnapshotWithTopology(builder.topology, builder.snapshot));

const withReplica = (
  status: Parameters<ClusterBuilder["replica"]>[1],
  settings: Parameters<ClusterBuilder["replica"]>[2] = {},
) => createClusterBuilder().master("redis-master").replica("redis-slave-1", status, settings).sentinels(3);

/** Builds a cluster in which the third Sentinel reports the given status. */
const withSentinel = (status: Partial<SentinelStatus>) =>
  createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1")
    .sentinels(2)
    .sentinel("redis-sentinel-3", status);

describe("switchover preconditions", () => {
  it("allows a switchover to any replica of a healthy cluster", () => {
    expect(getRefusalReason(buildDefaultCluster())).toBeNull();
    expect(getRefusalReason(buildDefaultCluster(), "redis-slave-3")).toBeNull();
  });

  it("refuses while an adoption or its rollback is incomplete", () => {
    const { topology, snapshot } = buildDefaultCluster();
    const server = { host: "10.0.0.5", port: 6379 };
    const getReason = (externalMaster: Pick<ExternalMasterStatus, "isSynced" | "isRollingBack">) => {
      const adopting = {
        ...snapshot,
        master: { ...server, node: null },
        externalMaster: { ...server, ...externalMaster },
      };
      return (
        checkPreconditions(topology, adopting, { operation: "switchover", to: null, lastMoveAt: null })
          ?.reason ?? ""
      );
    };
    expect(getReason({ isSynced: false })).toBe("the adoption of 10.0.0.5:6379 was interrupted");
    expect(getReason({ isSynced: true, isRollingBack: true })).toBe(
      "the rollback of the adoption of 10.0.0.5:6379 was interrupted",
    );
    expect(getReason({ isSynced: true, isRollingBack: false })).not.toContain("interrupted");
  });

  it("distinguishes a promotable adopted server from an unmanaged replica", () => {
    const { topology, snapshot } = buildDefaultCluster();
    const server = { host: "10.0.0.5", port: 6379 };
    const sentinels = snapshot.sentinels.map((sentinel) => ({
      ...sentinel,
      replicas: [...sentinel.replicas, { ...sentinel.replicas[0]!, ...server, priority: 100, linkUp: false }],
    }));
    const getRefusal = (externalMaster: ExternalMasterStatus | null) =>
      checkPreconditions(
        topology,
        { ...snapshot, sentinels, externalMaster },
        { operation: "switchover", to: null, lastMoveAt: null },
      );
    expect(getRefusal(null)?.reason).toContain("10.0.0.5:6379 is not a node of this cluster");
    expect(getRefusal({ ...server, isSynced: true })).toMatchObject({
      reason: expect.stringContaining("the adopted server"),
      next: expect.stringContaining("try again"),
    });
  });

  it.each<[string, ClusterBuilder, string | null, RegExp]>([
    ["another operation is running", buildDefaultCluster().operation("up"), null, /up is in progress/],
    [
      "the Sentinels report no master",
      buildDefaultCluster().reportedMaster(null),
      null,
      /no master is reported by a majority/,
    ],
    ["the master refuses writes", withMaster({ fenced: true }), null, /does not accept writes/],
    ["the master hangs", withMaster({ state: "unreachable" }), null, /is unreachable/],
    [
      "a failover is in progress",
      withSentinel({ flags: ["master", "failover_in_progress"] }),
      null,
      /in progress/,
    ],
    [
      "a Sentinel has a different config epoch",
      withSentinel({ epoch: 7 }),
      null,
      /does not agree|no master is reported by a majority/,
    ],
    ["the target does not exist", buildDefaultCluster(), "redis-slave-9", /no node named redis-slave-9/],
    ["the target is a Sentinel", buildDefaultCluster(), "redis-sentinel-1", /is a Sentinel/],
    ["the target is the master", buildDefaultCluster(), "redis-master", /is already the master/],
    [
      "the target is configured with priority 0",
      withReplica({}, { configuredPriority: 0 }),
      "redis-slave-1",
      /priority 0/,
    ],
    [
      "the target still runs with priority 0",
      withReplica({ priority: 0 }),
      "redis-slave-1",
      /is not eligible for promotion yet/,
    ],
    ["the target is down", withReplica({ state: "down", role: null }), "redis-slave-1", /is down/],
    ["the target is syncing", withReplica({ link: "sync" }), "redis-slave-1", /performing a full resync/],
    [
      "the target's replication link is down",
      withReplica({ link: "down" }),
      "redis-slave-1",
      /replication link of redis-slave-1 is down/,
    ],
    [
      "the target replicates from another node",
      withReplica({ replicaOf: { host: "127.0.0.1", port: 6399 } }),
      "redis-slave-1",
      /still replicates from 127\.0\.0\.1:6399/,
    ],
    [
      "the target lags too far behind",
      withReplica({ lagBytes: 10_000_001 }),
      "redis-slave-1",
      /10000001 bytes behind/,
    ],
    [
      "a Sentinel has not discovered the target",
      withSentinel({ replicas: [] }),
      "redis-slave-1",
      /redis-sentinel-3 does not consider/,
    ],
    ["there is no replica", createClusterBuilder().master("redis-master").sentinels(3), null, /no replica/],
  ])("refuses when %s", (_, builder, to, reason) => {
    expect(getRefusalReason(builder, to)).toMatch(reason);
  });

  it("refuses during the cooldown after a master change", () => {
    expect(getRefusalReason(buildDefaultCluster(), null, FIXTURE_NOW - 7_900)).toContain(
      "7.9 s ago, and the Sentinels need 8 s",
    );
    expect(getRefusalReason(buildDefaultCluster(), null, FIXTURE_NOW - 8_000)).toBeNull();
    expect(
      getRefusalReason(buildDefaultCluster(), null, FIXTURE_NOW + 60_000),
      "the clock was set back",
    ).toBeNull();
  });
});

describe("candidate selection", () => {
  it("prefers the lowest priority value, then the highest offset", () => {
    const builder = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { offset: 900 })
      .replica("redis-slave-2", { offset: 1000 })
      .replica("redis-slave-3", { offset: 100 }, { configuredPriority: 50 });
    expect(selectBest(builder.sentinels(3))).toBe("redis-slave-3");
    const equal = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { offset: 900 })
      .replica("redis-slave-2", { offset: 1000 });
    expect(selectBest(equal.sentinels(3))).toBe("redis-slave-2");
  });

  it("prefers the oldest version for a switchover, but not for a Sentinel failover", () => {
    const builder = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { offset: 1000, version: "8.0.10" })
      .replica("redis-slave-2", { offset: 900, version: "8.0.9" })
      .sentinels(3);
    expect(selectBest(builder)).toBe("redis-slave-1");
    expect(selectSwitchoverTarget(createSnapshotWithTopology(builder.topology, builder.snapshot))).toBe(
      "redis-slave-2",
    );
  });

  it("returns null when no replica is eligible", () => {
    expect(selectBest(withReplica({ link: "down" }))).toBeNull();
  });
});

function withMaster(status: Parameters<ClusterBuilder["master"]>[1]): ClusterBuilder {
  return createClusterBuilder().master("redis-master", status).replica("redis-slave-1").sentinels(3);
}
