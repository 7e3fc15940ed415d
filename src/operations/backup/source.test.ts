import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
  buildDefaultCluster,
} from "../../../test/kit/cluster.ts";
import { getRequestedBackupSource, chooseBackupSource } from "./source.ts";

describe("the source", () => {
  it("is the linked replica that is least behind", () => {
    const fixture = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { lagBytes: 50 })
      .replica("redis-slave-2", { lagBytes: 7 })
      .replica("redis-slave-3", { lagBytes: 0, link: "down" })
      .replica("redis-slave-4", { lagBytes: null })
      .sentinels(3);
    expect(chooseBackupSource(fixture.snapshot)).toMatchObject({
      node: "redis-slave-2",
      role: "replica",
      lagBytes: 7,
    });
  });

  it("is a replica of unknown lag rather than the master", () => {
    const fixture = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { lagBytes: null })
      .sentinels(3);
    expect(chooseBackupSource(fixture.snapshot)?.node).toBe("redis-slave-1");
  });

  it("is the master only without a linked replica, and says why", () => {
    const fixture = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { link: "sync" })
      .sentinels(3);
    expect(chooseBackupSource(fixture.snapshot)).toMatchObject({
      node: "redis-master",
      role: "master",
      reason: "the master, since no replica has a link to it",
    });
  });

  it("is the one that was asked for, unless that has no whole data set", () => {
    const fixture = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { lagBytes: 9 })
      .replica("redis-slave-2", { link: "down" })
      .sentinels(3);
    expect(getRequestedBackupSource(fixture.snapshot, "redis-master")).toMatchObject({
      role: "master",
      reason: "asked for",
    });
    expect(getRequestedBackupSource(fixture.snapshot, "redis-slave-1")).toMatchObject({
      role: "replica",
      lagBytes: 9,
    });
    expect(getRequestedBackupSource(fixture.snapshot, "redis-slave-2")).toBeNull();
  });

  it("is nobody when there is neither", () => {
    const fixture = createClusterBuilder()
      .master("redis-master", createUnreachableStatus("down"))
      .down("redis-slave-1")
      .sentinels(3);
    expect(chooseBackupSource(fixture.snapshot)).toBeNull();
    expect(chooseBackupSource(buildDefaultCluster().reportedMaster(null).down("x").snapshot)?.role).toBe(
      "replica",
    );
  });
});
