import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
} from "../../test/support/fixtures/cluster-builder.ts";
import { selectConnectionTarget, type NodeSelector } from "./choose-node.ts";

type ClusterFixture = ReturnType<typeof createClusterBuilder>;
const choose = ({ topology, snapshot }: ClusterFixture, request: NodeSelector) =>
  selectConnectionTarget(topology, snapshot, request);

/**
 * Creates a cluster in which `redis-slave-1` was promoted. The old master and `redis-slave-2` replicate from
 * it.
 */
const createFailedOverCluster = () =>
  createClusterBuilder()
    .replica("redis-master", { lagBytes: 900 })
    .master("redis-slave-1")
    .replica("redis-slave-2", { lagBytes: 14 })
    .replica("redis-slave-3", { lagBytes: 0, link: "down" })
    .sentinels(3);

describe("connection target selection", () => {
  it("refuses while the nodes run with other addresses, because a port may belong to another node", () => {
    const { topology, snapshot } = createFailedOverCluster();
    const moved = { ...snapshot, addressMismatch: "the ports have changed" };
    for (const selector of [{ node: "redis-master" }, { role: "master" }] as const)
      expect(() => selectConnectionTarget(topology, moved, selector)).toThrow("the ports have changed");
  });

  it("selects the master that the Sentinels report for the master role", () => {
    expect(choose(createFailedOverCluster(), { role: "master" })).toEqual({
      node: "redis-slave-1",
      host: "127.0.0.1",
      port: 6380,
      description: "redis-slave-1 is the current master, at 127.0.0.1:6380",
    });
  });

  it("selects the in-sync replica with the least lag for the replica role", () => {
    expect(choose(createFailedOverCluster(), { role: "replica" }).description).toBe(
      "redis-slave-2 is currently a replica of redis-slave-1 (14 bytes behind), at 127.0.0.1:6381",
    );
  });

  it.each([
    [
      "redis-master",
      "redis-master is currently a replica of redis-slave-1 (900 bytes behind), at 127.0.0.1:6379",
    ],
    ["redis-slave-3", "redis-slave-3 is currently a replica of redis-slave-1 (link down), at 127.0.0.1:6382"],
    [
      "redis-sentinel-2",
      "redis-sentinel-2 is a Sentinel and reports redis-slave-1 as master, at 127.0.0.1:26380",
    ],
  ])("selects %s by name and describes its role", (node, description) => {
    expect(choose(createFailedOverCluster(), { node }).description).toBe(description);
  });

  it("points out that a second master is not the one the Sentinels report", () => {
    const fixture = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { role: "master" })
      .sentinels(3);
    expect(choose(fixture, { node: "redis-slave-1" }).description).toContain(
      "the Sentinels do not report it as master",
    );
  });

  it("points out that a master is fenced", () => {
    const fixture = createClusterBuilder().master("redis-master", { fenced: true }).sentinels(3);
    expect(choose(fixture, { role: "master" }).description).toContain("rejects writes");
  });

  it("throws if the Sentinels report no master, even though the configured master is up", () => {
    expect(() => choose(createFailedOverCluster().reportedMaster(null), { role: "master" })).toThrow(
      /no master is reported by a majority/,
    );
    const withForeignMaster = createFailedOverCluster().reportedMaster({
      host: "10.0.0.9",
      port: 1,
      node: null,
    });
    expect(() => choose(withForeignMaster, { role: "master" })).toThrow(
      "10.0.0.9:1 as master, which is not a node",
    );
  });

  it("throws if the reported master is down", () => {
    const fixture = createClusterBuilder()
      .master("redis-master", createUnreachableStatus("down", "killed by SIGKILL"))
      .sentinels(3);
    expect(() => choose(fixture, { role: "master" })).toThrow(
      "connecting to redis-master at 127.0.0.1:6379: killed by SIGKILL",
    );
  });

  it("throws if no replica is in sync", () => {
    const fixture = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { link: "sync" })
      .sentinels(3);
    expect(() => choose(fixture, { role: "replica" })).toThrow(/no replica is connected/);
  });

  it("throws if the node rejects the password", () => {
    const fixture = createClusterBuilder()
      .master("redis-master", { ...createUnreachableStatus("unreachable", "NOAUTH"), authError: true })
      .sentinels(3);
    expect(() => choose(fixture, { node: "redis-master" })).toThrow(/rejected the cluster's password/);
  });
});
