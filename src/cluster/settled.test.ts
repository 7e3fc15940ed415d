import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
  buildDefaultCluster,
} from "../../test/kit/cluster.ts";
import { summarizeConvergenceWait, listConvergenceIssues, listNodeConvergenceIssues } from "./settled.ts";

function listIssues(builder: ReturnType<typeof createClusterBuilder>): string[] {
  return listConvergenceIssues(builder.topology, builder.snapshot);
}

const DISCONNECTED_PEERS = [{ host: "127.0.0.1", port: 26379, up: false, silentMs: 900 }];

describe("a whole cluster", () => {
  it("misses nothing, whatever its size", () => {
    expect(listIssues(buildDefaultCluster())).toEqual([]);
    expect(listIssues(createClusterBuilder().master("redis-master").sentinels(1))).toEqual([]);
    expect(listIssues(buildDefaultCluster().sentinels(2))).toEqual([]);
  });

  it("may have a Sentinel that another one never reaches: to wait for that would hold up every operation", () => {
    expect(
      listIssues(
        createClusterBuilder()
          .master("redis-master")
          .sentinels(2)
          .sentinel("s", { peers: DISCONNECTED_PEERS }),
      ),
    ).toEqual([]);
  });

  it("may have a replica that shall never be promoted", () => {
    const withUnpromotableReplica = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { priority: 0 }, { configuredPriority: 0 })
      .sentinels(3);
    expect(listIssues(withUnpromotableReplica)).toEqual([]);
  });
});

describe("a cluster is not whole", () => {
  const buildMaster = () => createClusterBuilder().master("redis-master");

  it.each<[string, ReturnType<typeof createClusterBuilder>, string[]]>([
    [
      "before a master is named",
      buildDefaultCluster().reportedMaster(null),
      ["no majority of the Sentinels names a master yet"],
    ],
    [
      "before a master is named, which Sentinels are silent",
      createClusterBuilder()
        .master("redis-master")
        .sentinelDown("a", { reason: "refused" })
        .sentinelDown("b")
        .sentinel("c"),
      ["a does not answer: refused", "b does not answer", "no majority of the Sentinels names a master yet"],
    ],
    [
      "while the master is fenced",
      createClusterBuilder().master("redis-master", { fenced: true }).sentinels(1),
      ["redis-master refuses writes until the Sentinels confirm it as master"],
    ],
    [
      "while the named node is a replica",
      createClusterBuilder()
        .replica("redis-master", { follows: { host: "h", port: 1 } })
        .sentinels(1),
      ["redis-master is named master but still a replica"],
    ],
    [
      "while a node waits",
      buildMaster()
        .down("redis-slave-1", { ...createUnreachableStatus("waiting"), reason: "no Sentinel answers" })
        .sentinels(1),
      ["redis-slave-1 is waiting: no Sentinel answers"],
    ],
    [
      "with a second master",
      buildMaster().master("redis-slave-1", { link: "up" }).sentinels(1),
      ["redis-slave-1 is not a replica yet"],
    ],
    [
      "while a replica has its data through another replica",
      buildMaster()
        .replica("redis-slave-1")
        .replica("redis-slave-2", { follows: { host: "127.0.0.1", port: 6380 } })
        .sentinels(1),
      ["redis-slave-2 still follows redis-slave-1"],
    ],
    [
      "while a replica may not be promoted",
      buildMaster().replica("redis-slave-1", { priority: 0 }).sentinels(1),
      [
        "redis-slave-1 may not be promoted yet",
        "redis-sentinel-1 has not found redis-slave-1 fit to be promoted yet",
      ],
    ],
    [
      "while a Sentinel is at an older epoch",
      buildMaster().sentinels(2, { epoch: 2 }).sentinel("s", { epoch: 1 }),
      ["s does not agree with the others yet"],
    ],
    [
      "while a Sentinel takes the master for down",
      buildMaster()
        .sentinels(2)
        .sentinel("s", { flags: ["master", "s_down"] }),
      ["s reports s_down"],
    ],
    [
      "without a quorum",
      buildMaster().sentinels(2).sentinel("s", { quorumOk: false, quorumMessage: "NOQUORUM 1" }),
      ["s sees no quorum: NOQUORUM 1"],
    ],
    [
      // Of five Sentinels, two that know only each other would see a majority of two in CKQUORUM.
      "while a Sentinel does not know all others",
      buildMaster().sentinels(4).sentinel("s", { otherSentinels: 2 }),
      ["s knows 2 of 4 other Sentinels yet"],
    ],
    [
      "while a Sentinel has no link to one that has just started",
      buildMaster().sentinels(2, { uptimeSeconds: 1 }).sentinel("s", { peers: DISCONNECTED_PEERS }),
      ["s has not reached redis-sentinel-1 yet"],
    ],
    [
      "while a Sentinel is down, which is said once",
      buildMaster()
        .sentinelDown("a", { uptimeSeconds: 1 })
        .sentinel("b")
        .sentinel("s", { peers: DISCONNECTED_PEERS }),
      ["a does not answer"],
    ],
  ])("%s", (_, builder, expected) => {
    expect(listIssues(builder)).toEqual(expected);
  });

  it.each<[string, object]>([
    ["has not heard of", { port: 1 }],
    ["takes for down", { flags: ["s_down", "slave"] }],
    ["has no link to", { flags: ["slave", "disconnected"] }],
    ["has not seen in sync", { linkUp: false }],
    ["still reads priority 0 of", { priority: 0 }],
  ])("while a Sentinel %s a replica", (_, entry) => {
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
      "redis-sentinel-1 has not found redis-slave-1 fit to be promoted yet",
    ]);
  });
});

it("a Sentinel that was restarted does its part once the others have reached it", () => {
  const buildRestartedCluster = () =>
    createClusterBuilder().master("redis-master").sentinels(2, { uptimeSeconds: 1 });
  const listSentinelIssues = ({ topology, snapshot }: ReturnType<typeof createClusterBuilder>) =>
    listNodeConvergenceIssues(topology, snapshot, "redis-sentinel-1");
  expect(listSentinelIssues(buildRestartedCluster().sentinel("s", { peers: DISCONNECTED_PEERS }))).toEqual([
    "s has not reached redis-sentinel-1 yet",
  ]);
  expect(listSentinelIssues(buildRestartedCluster().sentinel("s"))).toEqual([]);
});

describe("a cluster that settles is waited for", () => {
  const buildMaster = () => createClusterBuilder().master("redis-master");
  const unpromotable = { priority: 0 };

  it.each<[string, ReturnType<typeof createClusterBuilder>, string | null]>([
    [
      "for its replicas",
      buildMaster()
        .replica("redis-slave-1", unpromotable)
        .replica("redis-slave-2", unpromotable)
        .sentinels(1),
      "2 replicas to sync",
    ],
    [
      "for its master",
      createClusterBuilder().master("redis-master", { fenced: true }).sentinels(1),
      "the Sentinels to confirm redis-master as master",
    ],
    [
      "for its Sentinels",
      buildMaster().sentinels(4).sentinel("s", { otherSentinels: 2 }),
      "the Sentinels to agree and know every replica",
    ],
    ["and told in full where a node is down", buildMaster().down("redis-slave-1").sentinels(1), null],
    [
      "and told in full where a Sentinel sees trouble",
      buildMaster()
        .sentinels(2)
        .sentinel("s", { flags: ["master", "s_down"] }),
      null,
    ],
  ])("%s", (_, { topology, snapshot }, expected) => {
    expect(summarizeConvergenceWait(topology, snapshot)).toBe(expected);
  });
});
