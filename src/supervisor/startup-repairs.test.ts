import { describe, expect, it } from "vitest";
import { createClusterBuilder, buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import {
  findSafeStartConfigReverts,
  listHeldFencedNodes,
  trackSafeStartConfigReverts,
  type PendingSafeStartConfigRevert,
} from "./startup-repairs.ts";

describe("a leftover fence", () => {
  const fenced = () =>
    createClusterBuilder()
      .master("redis-master", { fenced: true }, { minReplicas: 1 })
      .replica("redis-slave-1");

  it("is lifted when the Sentinels confirm the master", () => {
    const { topology, snapshot } = fenced().sentinels(3);
    expect(findSafeStartConfigReverts(topology, snapshot)).toMatchObject([
      {
        node: "redis-master",
        settings: ["min-replicas-to-write", "1", "min-replicas-max-lag", "10"],
        reason: "the Sentinels have confirmed it as master",
      },
    ]);
  });

  it.each<[string, ReturnType<typeof createClusterBuilder>]>([
    [
      "while a Sentinel is failing over",
      fenced()
        .sentinels(2)
        .sentinel("s", { flags: ["master", "failover_in_progress"] }),
    ],
    [
      "while a quorum of Sentinels reports the master down",
      fenced()
        .sentinels(2, { flags: ["master", "s_down"] })
        .sentinel("s"),
    ],
    [
      "while a Sentinel reports the master objectively down",
      fenced()
        .sentinels(2)
        .sentinel("s", { flags: ["master", "o_down"] }),
    ],
    [
      "while a Sentinel reports another master",
      fenced().sentinels(2).sentinel("s", { masterNode: "redis-slave-1" }),
    ],
    [
      "while a Sentinel is at an older epoch",
      fenced().sentinels(2, { epoch: 2 }).sentinel("s", { epoch: 1 }),
    ],
    ["while too few Sentinels are reachable", fenced().sentinel("a").sentinelDown("b").sentinelDown("c")],
    [
      "on a node that the Sentinels do not report as master",
      fenced().sentinels(3).reportedMaster({ host: "h", port: 1, node: "redis-slave-1" }),
    ],
  ])("stays in place %s", (_, { topology, snapshot }) => {
    expect(findSafeStartConfigReverts(topology, snapshot)).toEqual([]);
  });

  it("stays in place while the node has a restart hold", () => {
    const { topology, snapshot } = fenced().sentinels(3);
    expect(findSafeStartConfigReverts(topology, snapshot, ["redis-master"])).toEqual([]);
  });

  it("counts as held unless the supervisor has read that the master has no restart hold", async () => {
    const { snapshot } = fenced().sentinels(3);
    const unreadable = { isHeld: () => Promise.reject(new Error("EACCES")) };
    for (const holds of [null, unreadable, { isHeld: async () => true }])
      expect(await listHeldFencedNodes(snapshot, holds)).toEqual(["redis-master"]);
    expect(await listHeldFencedNodes(snapshot, { isHeld: async () => false })).toEqual([]);
  });

  it("does not count as held on a replica in watch-only mode", async () => {
    const { snapshot } = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { fenced: true })
      .sentinels(1);
    expect(await listHeldFencedNodes(snapshot, null)).toEqual([]);
  });

  it("is lifted even if one Sentinel cannot reach the master", () => {
    const { topology, snapshot } = fenced()
      .sentinels(2)
      .sentinel("s", { flags: ["master", "s_down"] });
    expect(findSafeStartConfigReverts(topology, snapshot)).toHaveLength(1);
  });

  it("is lifted if a minority of the Sentinels is down, or if there is only one Sentinel", () => {
    const minority = fenced().sentinels(2).sentinelDown("c");
    expect(findSafeStartConfigReverts(minority.topology, minority.snapshot)).toHaveLength(1);
    const one = fenced().sentinels(1);
    expect(findSafeStartConfigReverts(one.topology, one.snapshot)).toHaveLength(1);
  });
});

describe("a leftover replica priority of 0", () => {
  it("is restored to the configured value once the replica is in sync", () => {
    const { topology, snapshot } = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { priority: 0 }, { configuredPriority: 50 })
      .sentinels(3);
    expect(findSafeStartConfigReverts(topology, snapshot)).toMatchObject([
      { node: "redis-slave-1", settings: expect.arrayContaining(["replica-priority", "50"]) },
    ]);
  });

  it.each([
    [false, ["appendonly", "yes"]],
    [true, ["replica-priority", "100"]],
  ])("is restored after the AOF has been enabled (AOF enabled: %s)", (aofEnabled, firstSetting) => {
    const persistence = { aofEnabled, lastSaveOk: true, lastAofWriteOk: true, lastAofRewriteOk: true };
    const { topology, snapshot } = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { priority: 0, persistence }, { configuredPriority: 100 })
      .sentinels(3);
    expect(findSafeStartConfigReverts(topology, snapshot)[0]?.settings.slice(0, 2)).toEqual(firstSetting);
  });

  it("is not restored before the sync, if 0 is configured, or if it is already correct", () => {
    const { topology, snapshot } = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { priority: 0, link: "sync" })
      .replica("redis-slave-2", { priority: 0, link: "down" })
      .replica("redis-slave-3", { priority: 0 }, { configuredPriority: 0 })
      .replica("redis-slave-4", { priority: 0, state: "loading" })
      .sentinels(3);
    expect(findSafeStartConfigReverts(topology, snapshot)).toEqual([]);
    expect(
      findSafeStartConfigReverts(buildDefaultCluster().topology, buildDefaultCluster().snapshot),
    ).toEqual([]);
  });
});

describe("trackSafeStartConfigReverts", () => {
  type Observed = ReturnType<typeof createClusterBuilder>;
  const fenced = (runId = "first") =>
    createClusterBuilder().master("redis-master", { fenced: true, runId }).replica("redis-slave-1");

  /** Observes once per second and returns the first second at which a repair is due. */
  function firstDueSecond(observe: (second: number) => Observed): number | null {
    let before: PendingSafeStartConfigRevert[] = [];
    for (let second = 0; second < 60; second++) {
      const { topology, snapshot } = observe(second);
      const time = { startedAt: second * 1000, finishedAt: second * 1000 };
      const { pending, due } = trackSafeStartConfigReverts(
        before,
        findSafeStartConfigReverts(topology, snapshot),
        time,
      );
      if (due.length > 0) return second;
      before = pending;
    }
    return null;
  }

  it("lifts the fence after 3 s if all Sentinels answer", () => {
    expect(firstDueSecond(() => fenced().sentinels(3))).toBe(3);
  });

  it("lifts the fence after 15 s if a Sentinel is unreachable", () => {
    expect(firstDueSecond(() => fenced().sentinels(2).sentinelDown("c"))).toBe(15);
  });

  it.each<[string, (second: number) => Observed, number]>([
    ["the server restarts", (second) => fenced(second < 2 ? "first" : "second").sentinels(3), 5],
    ["the epoch changes", (second) => fenced().sentinels(3, { epoch: second < 2 ? 1 : 2 }), 5],
    [
      "one observation shows a failover",
      (second) => fenced().sentinels(3, second === 2 ? { flags: ["master", "failover_in_progress"] } : {}),
      6,
    ],
  ])("restarts the delay when %s", (_, observe, second) => {
    expect(firstDueSecond(observe)).toBe(second);
  });

  it("restores a replica's priority at the second observation", () => {
    const observe = () =>
      createClusterBuilder()
        .master("redis-master")
        .replica("redis-slave-1", { priority: 0 }, { configuredPriority: 50 })
        .sentinels(3);
    expect(firstDueSecond(observe)).toBe(1);
  });
});

describe("a replica that would evict keys as master", () => {
  const small = { memoryBytes: 300, maxMemoryBytes: 256, evictionPolicy: "allkeys-lru" };
  const listSettings = ({ topology, snapshot }: ReturnType<typeof createClusterBuilder>) =>
    findSafeStartConfigReverts(topology, snapshot).map(({ settings }) => settings.slice(0, 2).join(" "));
  const build = (replica: object) =>
    createClusterBuilder()
      .master("m", { ...small, maxMemoryBytes: 1024 })
      .replica("r", { ...small, ...replica })
      .sentinels(3);

  it("has priority 0 until its data fits", () => {
    expect(listSettings(build({}))).toEqual(["replica-priority 0"]);
    expect(listSettings(build({ priority: 0 }))).toEqual([]);
    expect(listSettings(build({ priority: 0, maxMemoryBytes: 512 }))).toEqual(["replica-priority 100"]);
  });

  it.each([0, 100])("keeps priority %i while the master's settings are unknown", (priority) => {
    expect(
      listSettings(
        createClusterBuilder()
          .down("m")
          .replica("r", { ...small, priority })
          .sentinels(3),
      ),
    ).toEqual([]);
  });
});

it.each([
  [100, [["replica-priority", "0"]]],
  [0, []],
])("keeps a diverged replica ineligible if it has priority %i", (priority, expected) => {
  const { topology, snapshot } = createClusterBuilder()
    .master("m")
    .replica("r", { rejectedCommands: 1, priority })
    .sentinels(3);
  expect(findSafeStartConfigReverts(topology, snapshot).map(({ settings }) => settings)).toEqual(expected);
});
