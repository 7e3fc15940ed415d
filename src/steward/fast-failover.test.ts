import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../test/kit/cluster.ts";
import type { Durability } from "../topology/durability.ts";
import { decideFastFailover, type MasterExit } from "./fast-failover.ts";

const MASTER_EXIT: MasterExit = {
  master: "redis-master",
  epoch: 0,
  desired: true,
  operation: null,
  tilted: false,
};

type TestSnapshot = ReturnType<typeof buildDefaultCluster>["snapshot"];

function decide(
  exit: Partial<MasterExit> = {},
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
    { ...topology, durability, failover: { profile: "standard" as const, fast, spread: true } },
    { ...MASTER_EXIT, epoch, ...exit },
    snapshot,
  );
}

describe("a master whose process has ended", () => {
  it("is failed over by the Sentinel that clients ask last", () => {
    expect(decide()).toEqual({ do: "ask", sentinel: "redis-sentinel-3" });
    expect(decide({}, (observed) => Object.assign(observed.sentinels[2]!, { up: false }))).toEqual({
      do: "ask",
      sentinel: "redis-sentinel-2",
    });
  });

  it.each([
    [600, 1000],
    [1100, 1500],
    [1100, 5000],
    [null, null],
  ])("is failed over when Sentinels heard of it %s ms ago and wait for %s", (silentMs, downAfterMs) => {
    const decision = decide({}, (observed) =>
      observed.sentinels.forEach((each) => Object.assign(each, { silentMs, downAfterMs })),
    );
    expect(decision.do).toBe("ask");
  });

  it.each<[string, Partial<MasterExit>]>([
    ["the master was stopped on request", { desired: false }],
    ["`switchover` is at work", { operation: "switchover" }],
    ["we were frozen or the clock jumped", { tilted: true }],
    ["redis-sentinel-1 is at another epoch", { epoch: 99 }],
  ])("is left to Sentinel: %s", (reason, exit) => {
    expect(decide(exit)).toEqual({ do: "skip", why: reason });
  });

  it("is left where a server that is none of ours might be promoted", () => {
    const [entry] = buildDefaultCluster().foreignReplica().snapshot.sentinels[0]!.replicas.slice(-1);
    const decision = decide({}, (observed) =>
      observed.sentinels.forEach(({ replicas }) => replicas.push(entry!)),
    );
    expect(decision).toEqual({
      do: "skip",
      why: expect.stringContaining("10.0.0.9:6379, which is not ours"),
    });
  });

  it("is left alone while paused", () => {
    const decision = decide({}, (observed) =>
      Object.assign(observed, { pause: buildDefaultCluster().paused().snapshot.pause }),
    );
    expect(decision).toEqual({ do: "skip", why: expect.stringContaining("paused by ann") });
  });

  it("is left to Sentinel when fastFailover is off", () => {
    expect(decide({}, () => {}, false)).toEqual({ do: "skip", why: "fastFailover is off" });
  });

  it.each(["s_down", "o_down", "failover_in_progress"])(
    "is left to a Sentinel that already shows %s",
    (flag) => {
      const decision = decide({}, (observed) =>
        Object.assign(observed.sentinels[1]!, { flags: ["master", flag] }),
      );
      expect(decision).toEqual({ do: "skip", why: `redis-sentinel-2 has seen it already (${flag})` });
    },
  );

  it.each<[string, (observed: TestSnapshot) => void]>([
    [
      "only 1 Sentinels can act",
      (observed) => {
        Object.assign(observed.sentinels[0]!, { up: false });
        Object.assign(observed.sentinels[2]!, { up: false });
      },
    ],
    [
      "only 1 Sentinels can act",
      (observed) => observed.sentinels.slice(1).forEach((each) => Object.assign(each, { tilt: true })),
    ],
    [
      "redis-sentinel-2 names another master",
      (observed) => Object.assign(observed.sentinels[1]!, { masterNode: "redis-slave-1" }),
    ],
    [
      "redis-sentinel-2 is at another epoch",
      (observed) => Object.assign(observed.sentinels[1]!, { epoch: 7 }),
    ],
    [
      "it was silent before: redis-sentinel-1 takes it for down any moment",
      (observed) => Object.assign(observed.sentinels[0]!, { silentMs: 601, downAfterMs: 1000 }),
    ],
    ["the master answers", (observed) => Object.assign(observed.nodes[0]!, { state: "up", role: "master" })],
    [
      "no replica may be promoted",
      (observed) => observed.nodes.forEach((node) => Object.assign(node, { priority: 0 })),
    ],
  ])("is left to Sentinel: %s", (reason, change) => {
    expect(decide({}, change)).toEqual({ do: "skip", why: reason });
  });

  it("is failed over without a Sentinel that is in TILT, which would do nothing", () => {
    const decision = decide({}, (observed) => Object.assign(observed.sentinels[2]!, { tilt: true }));
    expect(decision).toEqual({ do: "ask", sentinel: "redis-sentinel-2" });
  });

  it.each([
    ["has not connected to", { flags: ["slave", "disconnected"] }],
    ["has no answer of", { runId: null }],
  ])("is not failed over by a Sentinel that %s any replica yet", (_, entry) => {
    const withUnpolledReplicas = (count: number) => (observed: TestSnapshot) =>
      observed.sentinels
        .slice(-count)
        .forEach(({ replicas }) => replicas.forEach((each) => Object.assign(each, entry)));
    expect(decide({}, withUnpolledReplicas(1))).toEqual({ do: "ask", sentinel: "redis-sentinel-2" });
    expect(decide({}, withUnpolledReplicas(3))).toMatchObject({ do: "wait" });
    expect(decide({}, (observed) => Object.assign(observed.sentinels[2]!.replicas[0]!, entry))).toEqual({
      do: "ask",
      sentinel: "redis-sentinel-3",
    });
  });

  it("is not failed over by one that has polled none but a replica that may not be promoted", () => {
    const decision = decide({}, (observed) => {
      Object.assign(observed.nodes[1]!, { priority: 0 });
      observed.sentinels[2]!.replicas.slice(1).forEach((each) => Object.assign(each, { runId: null }));
    });
    expect(decision).toEqual({ do: "ask", sentinel: "redis-sentinel-2" });
  });

  it("is failed over by the Sentinel that was prepared for it, or by none", () => {
    const { topology, snapshot } = buildDefaultCluster();
    Object.assign(snapshot.nodes[0]!, { state: "down", role: null });
    const decideWithPrepared = () =>
      decideFastFailover(topology, { ...MASTER_EXIT, epoch: snapshot.epoch }, snapshot, "redis-sentinel-2");
    expect(decideWithPrepared()).toEqual({ do: "ask", sentinel: "redis-sentinel-2" });
    Object.assign(snapshot.sentinels[1]!, { up: false });
    expect(decideWithPrepared()).toMatchObject({ do: "skip" });
  });

  it("is failed over when more Sentinels can act than the quorum in force asks for", () => {
    const withQuorumAndOneDown = (quorum: number) => (observed: TestSnapshot) => {
      Object.assign(observed.sentinels[0]!, { up: false });
      observed.sentinels.slice(1).forEach((each) => Object.assign(each, { quorum }));
    };
    expect(decide({}, withQuorumAndOneDown(2)).do).toBe("ask");
    expect(decide({}, withQuorumAndOneDown(3))).toEqual({ do: "skip", why: "only 2 Sentinels can act" });
  });

  const decideConfirmed = (change: Parameters<typeof decide>[1]) => decide({}, change, true, "confirmed");

  const unreachable = { state: "unreachable", role: null, offset: null };

  it("with durability: confirmed, is failed over while one of those that are left must have every write", () => {
    expect(decideConfirmed(() => {})).toMatchObject({ do: "ask" });
    expect(decideConfirmed((observed) => Object.assign(observed.nodes[1]!, unreachable))).toMatchObject({
      do: "ask",
    });
  });

  it("with durability: confirmed, is left to Sentinel when too few replicas show what they have", () => {
    const hideTwoReplicas = (observed: TestSnapshot) =>
      observed.nodes.slice(1, 3).forEach((node) => Object.assign(node, unreachable));
    const reason = "durability is confirmed, and only 1 of 2 replicas show what they have";
    expect(decideConfirmed(hideTwoReplicas)).toEqual({ do: "skip", why: reason });
    expect(decide({}, hideTwoReplicas)).toMatchObject({ do: "ask" });
  });
});

describe("a master that dies right after it was promoted", () => {
  const master = "redis-slave-1";

  /** The third Sentinel still leads the failover that promoted it; each replica has these flags in its table. */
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
        Object.assign(each, { masterNode: master, watches: master, epoch: 5 });
      const flags = ["master", "disconnected", "failover_in_progress", "force_failover"];
      const replicas = observed.nodes
        .filter(({ node }) => node !== "redis-master")
        .map(({ node, host, port }) => ({ host, port, flags: ["slave", replicaFlags[node] ?? "slave"] }));
      Object.assign(observed.sentinels[2]!, {
        watches: "redis-master",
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
  const usesSecondSentinel = { do: "ask", sentinel: "redis-sentinel-2" };

  it("is failed over by one that does not lead", () => {
    expect(decideDuringFailover(promotion, { [master]: "promoted" })).toEqual(usesSecondSentinel);
  });

  it("is failed over once the leader has no order left that could undo it", () => {
    const reconfSent = { [master]: "promoted", "redis-slave-2": "reconf_sent" };
    expect(decideDuringFailover(reconfiguration, { [master]: "promoted" })).toMatchObject({ do: "wait" });
    expect(decideDuringFailover(reconfiguration, reconfSent)).toEqual(usesSecondSentinel);
    expect(decideDuringFailover(reconfiguration, reconfSent, 2)).toMatchObject({ do: "wait" });
    expect(
      decideDuringFailover(reconfiguration, { ...reconfSent, "redis-slave-3": "reconf_inprog" }, 2),
    ).toEqual(usesSecondSentinel);
    const done = { [master]: "promoted", "redis-slave-2": "reconf_done" };
    expect(decideDuringFailover(reconfiguration, done)).toMatchObject({ do: "wait" });
    expect(decideDuringFailover(reconfiguration, { ...done, "redis-slave-3": "disconnected" })).toEqual(
      usesSecondSentinel,
    );
  });

  it("is left to a Sentinel that has promoted somebody else", () => {
    expect(decideDuringFailover(promotion, { "redis-slave-2": "promoted" })).toMatchObject({ do: "skip" });
  });
});
