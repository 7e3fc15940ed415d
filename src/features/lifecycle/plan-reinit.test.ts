import { describe, expect, it } from "vitest";
import { createClusterBuilder, buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { listReplicaDowntimeRisks, planReinit, checkReinitDiskSpace } from "./plan-reinit.ts";

const REQUEST = { node: "redis-slave-1", keepOldData: true };
const listStepKinds = (keepOldData: boolean) =>
  planReinit({ ...REQUEST, keepOldData }, 7, false).map((step) => step.do);

describe("replica reinit", () => {
  it("keeps the old data until the resync has finished, unless asked to delete it first", () => {
    expect(listStepKinds(true)).toEqual([
      "set-desired-state",
      "stop",
      "set-aside",
      "prepare",
      "start",
      "await-synced",
      "delete-aside",
    ]);
    expect(listStepKinds(false)).toEqual([
      "set-desired-state",
      "stop",
      "set-aside",
      "delete-aside",
      "prepare",
      "start",
      "await-synced",
    ]);
  });

  it("deletes only its own copy if earlier copies must be kept", () => {
    const findDeletion = (keepEarlierCopies: boolean) =>
      planReinit({ ...REQUEST, keepEarlierCopies }, 7, false).find((step) => step.do === "delete-aside");
    expect([findDeletion(true)?.stamp, findDeletion(false)?.stamp]).toEqual([7, null]);
  });

  it("lists the risks while the replica is out of service", () => {
    const singleReplica = createClusterBuilder()
      .master("m", {}, { minReplicas: 1 })
      .replica("redis-slave-1")
      .sentinels(3);
    expect(listReplicaDowntimeRisks(singleReplica.topology, singleReplica.snapshot, "redis-slave-1")).toEqual(
      [
        expect.stringContaining("a failover is not possible"),
        expect.stringContaining("will not accept writes"),
      ],
    );
    const disconnected = createClusterBuilder()
      .master("m", {}, { minReplicas: 1 })
      .replica("redis-slave-1", { link: "down" })
      .sentinels(3);
    expect(listReplicaDowntimeRisks(disconnected.topology, disconnected.snapshot, "redis-slave-1")).toEqual(
      [],
    );
    const { topology, snapshot } = buildDefaultCluster();
    expect(listReplicaDowntimeRisks(topology, snapshot, "redis-slave-1")).toEqual([]);
  });

  it("requires disk space for both the old and the new data", () => {
    const { snapshot } = createClusterBuilder().master("m", { memoryBytes: 100 }).replica("r").sentinels(3);
    const createDiskSpace = (freeBytes: number, bytes: number) => ({
      freeBytes,
      bytes,
      asideLocations: [],
      disk: "a",
    });
    expect(checkReinitDiskSpace(snapshot, createDiskSpace(200, 0), true)).toBeNull();
    expect(checkReinitDiskSpace(snapshot, createDiskSpace(199, 100), true)).toBe(
      "a full resync may need 200 B of disk space, but only 199 B is free",
    );
    expect(checkReinitDiskSpace(snapshot, createDiskSpace(100, 100), false)).toBeNull();
  });
});
