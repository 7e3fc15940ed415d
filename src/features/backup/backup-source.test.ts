import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
  buildDefaultCluster,
} from "../../../test/support/cluster-builder.ts";
import { getRequestedBackupSourceNode, chooseBackupSourceNode } from "./backup-source.ts";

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
