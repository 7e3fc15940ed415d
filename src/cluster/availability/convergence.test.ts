import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
  buildDefaultCluster,
} from "../../../test/support/fixtures/cluster-builder.ts";
import { summarizeConvergenceWait, listConvergenceIssues, listNodeConvergenceIssues } from "./convergence.ts";

function listIssues(builder: ReturnType<typeof createClusterBuilder>): string[] {
  return listConvergenceIssues(builder.topology, builder.snapshot);
}

const DISCONNECTED_PEERS = [{ host: "127.0.0.1", port: 26379, up: false, lastPingReplyMs: 900 }];

describe("a converged cluster", () => {
  it("has no issues at any cluster size", () => {
    expect(listIssues(buildDefaultCluster())).toEqual([]);
    expect(listIssues(createClusterBuilder().master("redis-master").sentinels(1))).toEqual([]);
    expect(listIssues(buildDefaultCluster().sentinels(2))).toEqual([]);
  });

  it("tolerates a permanently missing Sentinel link, which would otherwise block every operation", () => {
    expect(
      listIssues(
        createClusterBuilder()
          .master("redis-master")
          .sentinels(2)
          .sentinel("s", { peers: DISCONNECTED_PEERS }),
      ),
    ).toEqual([]);
  });

  it("tolerates a replica that is configured never to be promoted", () => {
    const withUnpromotableReplica = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { priority: 0 }, { configuredPriority: 0 })
      .sentinels(3);
    expect(listIssues(withUnpromotableReplica)).toEqual([]);
  });
});

describe("a cluster that has not converged", () => {
  const buildMaster = () => createClusterBuilder().master("redis-master");

  it.each<[string, ReturnType<typeof createClusterBuilder>, string[]]>([
    [
      "the Sentinels report no master",
      buildDefaultCluster().reportedMaster(null),
      ["no master is reported by a majority of the Sentinels yet"],
    ],
    [
      "no master is reported and some Sentinels are down",
      createClusterBuilder()
        .master("redis-master")
        .sentinelDown("a", { reason: "refused" })
        .sentinelDown("b")
        .sentinel("c"),
      [
        "a is not responding: refused",
        "b is not responding",
        "no master is reported by a majority of the Sentinels yet",
      ],
    ],
    [
      "the master is fenced",
      createClusterBuilder().master("redis-master", { fenced: true }).sentinels(1),
      ["redis-master does not accept writes until the Sentinels confirm it as master"],
    ],
    [
      "the reported master is still a replica",
      createClusterBuilder()
        .replica("redis-master", { replicaOf: { host: "h", port: 1 } })
        .sentinels(1),
      ["redis-master is still a replica, although the Sentinels report it as master"],
    ],
    [
      "a node waits in safe start",
      buildMaster()
        .down("redis-slave-1", { ...createUnreachableStatus("waiting"), reason: "no Sentinel is responding" })
        .sentinels(1),
      ["redis-slave-1 is waiting: no Sentinel is responding"],
    ],
    [
      "there is a second master",
      buildMaster().master("redis-slave-1", { link: "up" }).sentinels(1),
      ["redis-slave-1 is not a replica yet"],
    ],
    [
      "a replica replicates from another replica",
      buildMaster()
        .replica("redis-slave-1")
        .replica("redis-slave-2", { replicaOf: { host: "127.0.0.1", port: 6380 } })
        .sentinels(1),
      ["redis-slave-2 still replicates from redis-slave-1"],
    ],
    [
      "a replica still has priority 0",
      buildMaster().replica("redis-slave-1", { priority: 0 }).sentinels(1),
      [
        "redis-slave-1 is not eligible for promotion yet",
        "redis-sentinel-1 does not consider redis-slave-1 eligible for promotion yet",
      ],
    ],
    [
      "a Sentinel has an older config epoch",
      buildMaster().sentinels(2, { epoch: 2 }).sentinel("s", { epoch: 1 }),
      ["s does not agree with the other Sentinels yet"],
    ],
    [
      "a Sentinel considers the master down",
      buildMaster()
        .sentinels(2)
        .sentinel("s", { flags: ["master", "s_down"] }),
      ["s reports s_down"],
    ],
    [
      "a Sentinel has no quorum",
      buildMaster().sentinels(2).sentinel("s", { quorumOk: false, quorumMessage: "NOQUORUM 1" }),
      ["s cannot reach a quorum: NOQUORUM 1"],
    ],
    [
      // With five Sentinels, two that know only each other would pass CKQUORUM with a majority of two.
      "a Sentinel has not discovered all peers",
      buildMaster().sentinels(4).sentinel("s", { otherSentinels: 2 }),
      ["s has discovered only 2 of 4 other Sentinels"],
    ],
    [
      "a Sentinel has no link to a peer that just started",
      buildMaster().sentinels(2, { uptimeSeconds: 1 }).sentinel("s", { peers: DISCONNECTED_PEERS }),
      ["s has not connected to redis-sentinel-1 yet"],
    ],
    [
      "a Sentinel is down, without duplicates",
      buildMaster()
        .sentinelDown("a", { uptimeSeconds: 1 })
        .sentinel("b")
        .sentinel("s", { peers: DISCONNECTED_PEERS }),
      ["a is not responding"],
    ],
  ])("lists the issues when %s", (_, builder, expected) => {
    expect(listIssues(builder)).toEqual(expected);
  });

  it.each<[string, object]>([
    ["has not discovered", { port: 1 }],
    ["has flagged s_down on", { flags: ["s_down", "slave"] }],
    ["has no link to", { flags: ["slave", "disconnected"] }],
    ["has not seen an active replication link on", { linkUp: false }],
    ["still sees priority 0 on", { priority: 0 }],
  ])("reports an issue when a Sentinel %s a replica", (_, entry) => {
    const healthy = buildMaster().replica("redis-slave-1");
    const polled = {
      host: "127.0.0.1",
      port: 6380,
      flags: ["slave"],
      linkUp: true,
      priority: 100,
      offset: 1,
      runId: null,
    };
    expect(listIssues(healthy.sentinels(1, { replicas: [polled] }))).toEqual([]);
    const other = buildMaster()
      .replica("redis-slave-1")
      .sentinels(1, { replicas: [{ ...polled, ...entry }] });
    expect(listIssues(other)).toEqual([
      "redis-sentinel-1 does not consider redis-slave-1 eligible for promotion yet",
    ]);
  });
});

it("considers a restarted Sentinel ready once its peers have reconnected to it", () => {
  const buildRestartedCluster = () =>
    createClusterBuilder().master("redis-master").sentinels(2, { uptimeSeconds: 1 });
  const listSentinelIssues = ({ topology, snapshot }: ReturnType<typeof createClusterBuilder>) =>
    listNodeConvergenceIssues(topology, snapshot, "redis-sentinel-1");
  expect(listSentinelIssues(buildRestartedCluster().sentinel("s", { peers: DISCONNECTED_PEERS }))).toEqual([
    "s has not connected to redis-sentinel-1 yet",
  ]);
  expect(listSentinelIssues(buildRestartedCluster().sentinel("s"))).toEqual([]);
});

describe("summary of what a converging cluster is waiting for", () => {
  const buildMaster = () => createClusterBuilder().master("redis-master");
  const unpromotable = { priority: 0 };

  it.each<[string, ReturnType<typeof createClusterBuilder>, string | null]>([
    [
      "counts the replicas that are not ready",
      buildMaster()
        .replica("redis-slave-1", unpromotable)
        .replica("redis-slave-2", unpromotable)
        .sentinels(1),
      "2 replicas to sync",
    ],
    [
      "names a master that is not confirmed yet",
      createClusterBuilder().master("redis-master", { fenced: true }).sentinels(1),
      "the Sentinels to confirm redis-master as master",
    ],
    [
      "mentions the Sentinels while they discover each other",
      buildMaster().sentinels(4).sentinel("s", { otherSentinels: 2 }),
      "the Sentinels to agree and discover all replicas",
    ],
    ["returns null when a node is down", buildMaster().down("redis-slave-1").sentinels(1), null],
    [
      "returns null when a Sentinel considers the master down",
      buildMaster()
        .sentinels(2)
        .sentinel("s", { flags: ["master", "s_down"] }),
      null,
    ],
  ])("%s", (_, { topology, snapshot }, expected) => {
    expect(summarizeConvergenceWait(topology, snapshot)).toBe(expected);
  });
});

it("lists a waiting master before the replicas that cannot reach it", () => {
  const { topology, snapshot } = buildDefaultCluster();
  const nodes = snapshot.nodes
    .toReversed()
    .map((status) =>
      status.role === "master"
        ? { ...status, state: "waiting" as const, reason: "its AOF is outdated" }
        : { ...status, link: "down" as const },
    );
  expect(listConvergenceIssues(topology, { ...snapshot, nodes })[0]).toBe(
    "redis-master is waiting: its AOF is outdated",
  );
});
