import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
  buildDefaultCluster,
} from "../../../test/support/fixtures/cluster-builder.ts";
import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import {
  getRequestedBackupSourceNode,
  chooseBackupSourceNode,
  chooseIsolatedSourceNode,
} from "./backup-source.ts";

describe("backup source selection", () => {
  it("chooses the connected replica with the least lag", () => {
    const fixture = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { lagBytes: 50 })
      .replica("redis-slave-2", { lagBytes: 7 })
      .replica("redis-slave-3", { lagBytes: 0, link: "down" })
      .replica("redis-slave-4", { lagBytes: null })
      .sentinels(3);
    expect(chooseBackupSourceNode(fixture.snapshot)).toMatchObject({
      node: "redis-slave-2",
      role: "replica",
      lagBytes: 7,
    });
  });

  it("prefers the master to a replica of another server", () => {
    const { snapshot } = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { replicaOf: { host: "10.0.0.9", port: 6379 } })
      .sentinels(3);
    expect(chooseBackupSourceNode(snapshot)?.node).toBe("redis-master");
  });

  it("never chooses a replica that has rejected a replicated command", () => {
    const { snapshot } = createClusterBuilder()
      .master("m")
      .replica("r", { rejectedCommands: 1 })
      .sentinels(3);
    expect(chooseBackupSourceNode(snapshot)?.node).toBe("m");
    expect(getRequestedBackupSourceNode(snapshot, "r")).toBeNull();
  });

  it("prefers a replica with unknown lag to the master", () => {
    const fixture = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { lagBytes: null })
      .sentinels(3);
    expect(chooseBackupSourceNode(fixture.snapshot)?.node).toBe("redis-slave-1");
  });

  it("chooses the master and gives the reason when no replica is connected", () => {
    const fixture = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { link: "sync" })
      .sentinels(3);
    expect(chooseBackupSourceNode(fixture.snapshot)).toMatchObject({
      node: "redis-master",
      role: "master",
      reason: "the master, because no replica is connected",
    });
  });

  it("uses the requested node unless its replication link is down", () => {
    const fixture = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { lagBytes: 9 })
      .replica("redis-slave-2", { link: "down" })
      .sentinels(3);
    expect(getRequestedBackupSourceNode(fixture.snapshot, "redis-master")).toMatchObject({
      role: "master",
      reason: "requested with --from",
    });
    expect(getRequestedBackupSourceNode(fixture.snapshot, "redis-slave-1")).toMatchObject({
      role: "replica",
      lagBytes: 9,
    });
    expect(getRequestedBackupSourceNode(fixture.snapshot, "redis-slave-2")).toBeNull();
  });

  it("returns null only when neither a replica nor the master is available", () => {
    const fixture = createClusterBuilder()
      .master("redis-master", createUnreachableStatus("down"))
      .down("redis-slave-1")
      .sentinels(3);
    expect(chooseBackupSourceNode(fixture.snapshot)).toBeNull();
    expect(chooseBackupSourceNode(buildDefaultCluster().reportedMaster(null).down("x").snapshot)?.role).toBe(
      "replica",
    );
  });
});

describe("the source of a backup while hosts are unreachable", () => {
  const unreachableHosts = new Map([["a", "no reply"]]);
  const buildSurvivors = (...replicas: Partial<RedisStatus>[]): Snapshot => {
    const cluster = createClusterBuilder().master("redis-master", createUnreachableStatus("unreachable"));
    for (const [index, status] of replicas.entries())
      cluster.replica(`redis-slave-${index + 1}`, { link: "down", lagSeconds: 9, ...status });
    return { ...cluster.sentinels(3).snapshot, master: null, unreachableHosts };
  };

  it("is the disconnected replica with the highest offset, or an unconfirmed master", () => {
    expect(chooseIsolatedSourceNode(buildSurvivors({ offset: 5 }, { offset: 7 }), null)).toMatchObject({
      node: "redis-slave-2",
      isIsolated: true,
      reason: "a replica that lost its master 9 s ago",
    });
    const withMaster = buildSurvivors({ offset: 5, role: "master" }, { offset: 7 });
    expect(chooseIsolatedSourceNode(withMaster, null)?.node).toBe("redis-slave-1");
    expect(chooseIsolatedSourceNode(withMaster, "redis-slave-2")?.node).toBe("redis-slave-2");
  });

  it("is never an empty replica that has not synced, or a node whose agent is down", () => {
    const snapshot = buildSurvivors({ priority: 0, keys: {} }, { isProcessUnknown: true, link: "up" });
    expect([chooseBackupSourceNode(snapshot), chooseIsolatedSourceNode(snapshot, null)]).toEqual([
      null,
      null,
    ]);
  });

  it("is isolated although its link has not timed out yet", () => {
    expect(chooseBackupSourceNode(buildSurvivors({ link: "up" }))?.isIsolated).toBe(true);
  });

  it("is not isolated while the master is confirmed, or while every host replies", () => {
    const withMaster = { ...buildDefaultCluster().snapshot, unreachableHosts };
    expect(chooseBackupSourceNode(withMaster)?.isIsolated).toBe(false);
    const { unreachableHosts: _, ...allReply } = buildSurvivors({});
    expect(chooseIsolatedSourceNode(allReply, null)).toBeNull();
  });
});
