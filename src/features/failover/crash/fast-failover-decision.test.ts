import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import type { Durability } from "../../../config/settings/durability.ts";
import { decideFastFailover, type MasterProcessExit } from "./fast-failover-decision.ts";

const MASTER_EXIT: MasterProcessExit = {
  master: "redis-master",
  epoch: 0,
  desired: true,
  operation: null,
  tilted: false,
};

type TestSnapshot = ReturnType<typeof buildDefaultCluster>["snapshot"];

function decide(
  exit: Partial<MasterProcessExit> = {},
  change: (snapshot: TestSnapshot) => void = () => {},
  fast = true,
  durability: Durability = "async",
) {
  const { topology, snapshot } = buildDefaultCluster();
  const master = snapshot.nodes.find((each) => each.node === "redis-master");
  if (master) Object.assign(master, { state: "down", role: null, pid: null });
  change(snapshot);
  const epoch = snapshot.epoch;
  return decideFastFailover(
    { ...topology, durability, failover: { detection: "standard" as const, onCrash: fast, propagate: true } },
    { ...MASTER_EXIT, epoch, ...exit },
    snapshot,
  );
}

describe("fast failover after the master's process exits", () => {
  it("uses the Sentinel that clients query last", () => {
    expect(decide()).toEqual({ action: "request", sentinel: "redis-sentinel-3" });
    expect(decide({}, (observed) => Object.assign(observed.sentinels[2]!, { up: false }))).toEqual({
      action: "request",
      sentinel: "redis-sentinel-2",
    });
  });

  it.each([
    [600, 1000],
    [1100, 1500],
    [1100, 5000],
    [null, null],
  ])("proceeds if the master's last reply was %s ms ago and down-after is %s ms", (silentMs, downAfterMs) => {
    const decision = decide({}, (observed) =>
      observed.sentinels.forEach((each) => Object.assign(each, { lastPingReplyMs: silentMs, downAfterMs })),
    );
    expect(decision.action).toBe("request");
  });

  it.each<[string, Partial<MasterProcessExit>]>([
    ["the master was stopped intentionally", { desired: false }],
    ["`switchover` is in progress", { operation: "switchover" }],
    ["the supervisor was suspended or the system clock jumped", { tilted: true }],
    ["redis-sentinel-1 reports a different config epoch", { epoch: 99 }],
  ])("skips because %s", (reason, exit) => {
    expect(decide(exit)).toEqual({ action: "skip", reason });
  });

  it("skips if an unmanaged replica could be promoted", () => {
    const [entry] = buildDefaultCluster().foreignReplica().snapshot.sentinels[0]!.replicas.slice(-1);
    const decision = decide({}, (observed) =>
      observed.sentinels.forEach(({ replicas }) => replicas.push(entry!)),
    );
    expect(decision).toEqual({
      action: "skip",
      reason: expect.stringContaining("the unmanaged replica 10.0.0.9:6379"),
    });
  });

  it("skips while the cluster is paused", () => {
    const decision = decide({}, (observed) =>
      Object.assign(observed, { pause: buildDefaultCluster().paused().snapshot.pause }),
    );
    expect(decision).toEqual({ action: "skip", reason: expect.stringContaining("paused by ann") });
  });

  it("skips when `failover.onCrash` is off", () => {
    expect(decide({}, () => {}, false)).toEqual({ action: "skip", reason: "failover.onCrash is off" });
  });

  it.each(["s_down", "o_down", "failover_in_progress"])(
    "skips if a Sentinel already shows the flag %s",
    (flag) => {
      const decision = decide({}, (observed) =>
        Object.assign(observed.sentinels[1]!, { flags: ["master", flag] }),
      );
      expect(decision).toEqual({
        action: "skip",
        reason: `redis-sentinel-2 has already detected the failure (${flag})`,
      });
    },
  );

  it.each<[string, (observed: TestSnapshot) => void]>([
    [
      "only 1 Sentinels are reachable and not in TILT mode",
      (observed) => {
        Object.assign(observed.sentinels[0]!, { up: false });
        Object.assign(observed.sentinels[2]!, { up: false });
      },
    ],
    [
      "only 1 Sentinels are reachable and not in TILT mode",
      (observed) => observed.sentinels.slice(1).forEach((each) => Object.assign(each, { tilt: true })),
    ],
    [
      "redis-sentinel-2 reports a different master",
      (observed) => Object.assign(observed.sentinels[1]!, { masterNode: "redis-slave-1" }),
    ],
    [
      "redis-sentinel-2 reports a different config epoch",
      (observed) => Object.assign(observed.sentinels[1]!, { epoch: 7 }),
    ],
    [
      "the master was unresponsive before it exited, and redis-sentinel-1 is about to mark it as down",
      (observed) => Object.assign(observed.sentinels[0]!, { lastPingReplyMs: 601, downAfterMs: 1000 }),
    ],
    [
      "the master is responding",
      (observed) => Object.assign(observed.nodes[0]!, { state: "up", role: "master" }),
    ],
    [
      "no replica is eligible for promotion",
      (observed) => observed.nodes.forEach((node) => Object.assign(node, { priority: 0 })),
    ],
  ])("skips because %s", (reason, change) => {
    expect(decide({}, change)).toEqual({ action: "skip", reason });
  });

  it("avoids a Sentinel in TILT mode, which would not act", () => {
    const decision = decide({}, (observed) => Object.assign(observed.sentinels[2]!, { tilt: true }));
    expect(decision).toEqual({ action: "request", sentinel: "redis-sentinel-2" });
  });

  it.each([
    ["has not connected to", { flags: ["slave", "disconnected"] }],
    ["has no reply from", { runId: null }],
  ])("avoids a Sentinel that %s any replica yet", (_, entry) => {
    const withUnpolledReplicas = (count: number) => (observed: TestSnapshot) =>
      observed.sentinels
        .slice(-count)
        .forEach(({ replicas }) => replicas.forEach((each) => Object.assign(each, entry)));
    expect(decide({}, withUnpolledReplicas(1))).toEqual({ action: "request", sentinel: "redis-sentinel-2" });
    expect(decide({}, withUnpolledReplicas(3))).toMatchObject({ action: "wait" });
    expect(decide({}, (observed) => Object.assign(observed.sentinels[2]!.replicas[0]!, entry))).toEqual({
      action: "request",
      sentinel: "redis-sentinel-3",
    });
  });

  it("avoids a Sentinel that has polled only an ineligible replica", () => {
    const decision = decide({}, (observed) => {
      Object.assign(observed.nodes[1]!, { priority: 0 });
      observed.sentinels[2]!.replicas.slice(1).forEach((each) => Object.assign(each, { runId: null }));
    });
    expect(decision).toEqual({ action: "request", sentinel: "redis-sentinel-2" });
  });

  it("uses only the prepared Sentinel, and skips if it is down", () => {
    const { topology, snapshot } = buildDefaultCluster();
    Object.assign(snapshot.nodes[0]!, { state: "down", role: null });
    const decideWithPrepared = () =>
      decideFastFailover(topology, { ...MASTER_EXIT, epoch: snapshot.epoch }, snapshot, "redis-sentinel-2");
    expect(decideWithPrepared()).toEqual({ action: "request", sentinel: "redis-sentinel-2" });
    Object.assign(snapshot.sentinels[1]!, { up: false });
    expect(decideWithPrepared()).toMatchObject({ action: "skip" });
  });

  it("proceeds only if the available Sentinels reach the effective quorum", () => {
    const withQuorumAndOneDown = (quorum: number) => (observed: TestSnapshot) => {
      Object.assign(observed.sentinels[0]!, { up: false });
      observed.sentinels.slice(1).forEach((each) => Object.assign(each, { quorum }));
    };
    expect(decide({}, withQuorumAndOneDown(2)).action).toBe("request");
    expect(decide({}, withQuorumAndOneDown(3))).toEqual({
      action: "skip",
      reason: "only 2 Sentinels are reachable and not in TILT mode",
    });
  });

  const decideConfirmed = (change: Parameters<typeof decide>[1]) => decide({}, change, true, "confirmed");

  const unreachable = { state: "unreachable", role: null, offset: null };

  it("proceeds with confirmed durability if a visible replica must have every write", () => {
    expect(decideConfirmed(() => {})).toMatchObject({ action: "request" });
    expect(decideConfirmed((observed) => Object.assign(observed.nodes[1]!, unreachable))).toMatchObject({
      action: "request",
    });
  });

  it("skips with confirmed durability if too few replicas report their offset", () => {
    const hideTwoReplicas = (observed: TestSnapshot) =>
      observed.nodes.slice(1, 3).forEach((node) => Object.assign(node, unreachable));
    const reason =
      "durability is set to confirmed, and only 1 of the required 2 replicas report their replication offset";
    expect(decideConfirmed(hideTwoReplicas)).toEqual({ action: "skip", reason });
    expect(decide({}, hideTwoReplicas)).toMatchObject({ action: "request" });
  });
});

describe("fast failover when a master exits right after its promotion", () => {
  const master = "redis-slave-1";

  /**
   * Decides while the third Sentinel still leads the failover that promoted the master. `replicaFlags` gives
   * each replica's flag in that Sentinel's table.
   */
  const decideDuringFailover = (
    leader: { masterNode: string; epoch: number },
    replicaFlags: Record<string, string>,
    parallelSyncs = 1,
  ) => {
    const change = (observed: TestSnapshot) => {
      for (const each of observed.nodes)
        Object.assign(each, { role: each.node === master ? null : "replica" });
      Object.assign(
        observed.nodes.find(({ node }) => node === "redis-master")!,
        { state: "down", role: null },
      );
      Object.assign(
        observed.nodes.find(({ node }) => node === master)!,
        { state: "down" },
      );
      for (const each of observed.sentinels)
        Object.assign(each, { masterNode: master, monitoredNode: master, epoch: 5 });
      const flags = ["master", "disconnected", "failover_in_progress", "force_failover"];
      const replicas = observed.nodes
        .filter(({ node }) => node !== "redis-master")
        .map(({ node, host, port }) => ({ host, port, flags: ["slave", replicaFlags[node] ?? "slave"] }));
      Object.assign(observed.sentinels[2]!, {
        monitoredNode: "redis-master",
        flags,
        replicas,
        parallelSyncs,
        ...leader,
      });
    };
    return decide({ master, epoch: 5 }, (observed) => {
      change(observed);
      observed.epoch = 5;
    });
  };

  const promotion = { masterNode: "redis-master", epoch: 4 };
  const reconfiguration = { masterNode: master, epoch: 5 };
  const usesSecondSentinel = { action: "request", sentinel: "redis-sentinel-2" };

  it("uses a Sentinel other than the current leader", () => {
    expect(decideDuringFailover(promotion, { [master]: "promoted" })).toEqual(usesSecondSentinel);
  });

  it("waits until the leader can no longer reconfigure a replica", () => {
    const reconfSent = { [master]: "promoted", "redis-slave-2": "reconf_sent" };
    expect(decideDuringFailover(reconfiguration, { [master]: "promoted" })).toMatchObject({ action: "wait" });
    expect(decideDuringFailover(reconfiguration, reconfSent)).toEqual(usesSecondSentinel);
    expect(decideDuringFailover(reconfiguration, reconfSent, 2)).toMatchObject({ action: "wait" });
    expect(
      decideDuringFailover(reconfiguration, { ...reconfSent, "redis-slave-3": "reconf_inprog" }, 2),
    ).toEqual(usesSecondSentinel);
    const done = { [master]: "promoted", "redis-slave-2": "reconf_done" };
    expect(decideDuringFailover(reconfiguration, done)).toMatchObject({ action: "wait" });
    expect(decideDuringFailover(reconfiguration, { ...done, "redis-slave-3": "disconnected" })).toEqual(
      usesSecondSentinel,
    );
  });

  it("skips if a Sentinel has promoted a different node", () => {
    expect(decideDuringFailover(promotion, { "redis-slave-2": "promoted" })).toMatchObject({
      action: "skip",
    });
  });
});
