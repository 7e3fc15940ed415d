import { describe, expect, it } from "vitest";
import { seedCluster } from "../../test/kit/cluster.ts";
import type { Durability } from "../topology/durability.ts";
import { decideFastFailover, type MasterDeath } from "./fast-failover.ts";

const DEATH: MasterDeath = {
  master: "redis-master",
  epoch: 0,
  wanted: true,
  operation: null,
  tilted: false,
};

type Seen = ReturnType<typeof seedCluster>["snapshot"];

function decide(
  death: Partial<MasterDeath> = {},
  change: (snapshot: Seen) => void = () => {},
  fast = true,
  durability: Durability = "async",
) {
  const { topology, snapshot } = seedCluster();
  const master = snapshot.nodes.find((each) => each.node === "redis-master");
  if (master) Object.assign(master, { state: "down", role: null, pid: null });
  change(snapshot);
  const epoch = snapshot.epoch;
  return decideFastFailover(
    { ...topology, durability, failover: { profile: "standard" as const, fast, spread: true } },
    { ...DEATH, epoch, ...death },
    snapshot,
  );
}

describe("a master whose process has ended", () => {
  it("is failed over by the Sentinel that clients ask last", () => {
    expect(decide()).toEqual({ do: "ask", sentinel: "redis-sentinel-3" });
    expect(decide({}, (now) => Object.assign(now.sentinels[2]!, { up: false }))).toEqual({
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
    const decision = decide({}, (now) =>
      now.sentinels.forEach((each) => Object.assign(each, { silentMs, downAfterMs })),
    );
    expect(decision.do).toBe("ask");
  });

  it.each<[string, Partial<MasterDeath>]>([
    ["the master was stopped on request", { wanted: false }],
    ["`switchover` is at work", { operation: "switchover" }],
    ["we were frozen or the clock jumped", { tilted: true }],
    ["redis-sentinel-1 is at another epoch", { epoch: 99 }],
  ])("is left to Sentinel: %s", (why, death) => {
    expect(decide(death)).toEqual({ do: "skip", why });
  });

  it("is left where a server that is none of ours might be promoted", () => {
    const [entry] = seedCluster().stranger().snapshot.sentinels[0]!.replicas.slice(-1);
    const decision = decide({}, (now) => now.sentinels.forEach(({ replicas }) => replicas.push(entry!)));
    expect(decision).toEqual({
      do: "skip",
      why: expect.stringContaining("10.0.0.9:6379, which is not ours"),
    });
  });

  it("is left alone while paused", () => {
    const decision = decide({}, (now) =>
      Object.assign(now, { pause: seedCluster().paused().snapshot.pause }),
    );
    expect(decision).toEqual({ do: "skip", why: expect.stringContaining("paused by ann") });
  });

  it("is left to Sentinel when fastFailover is off", () => {
    expect(decide({}, () => {}, false)).toEqual({ do: "skip", why: "fastFailover is off" });
  });

  it.each(["s_down", "o_down", "failover_in_progress"])(
    "is left to a Sentinel that already shows %s",
    (flag) => {
      const decision = decide({}, (now) => Object.assign(now.sentinels[1]!, { flags: ["master", flag] }));
      expect(decision).toEqual({ do: "skip", why: `redis-sentinel-2 has seen it already (${flag})` });
    },
  );

  it.each<[string, (now: Seen) => void]>([
    [
      "only 1 Sentinels can act",
      (now) => {
        Object.assign(now.sentinels[0]!, { up: false });
        Object.assign(now.sentinels[2]!, { up: false });
      },
    ],
    [
      "only 1 Sentinels can act",
      (now) => now.sentinels.slice(1).forEach((each) => Object.assign(each, { tilt: true })),
    ],
    [
      "redis-sentinel-2 names another master",
      (now) => Object.assign(now.sentinels[1]!, { masterNode: "redis-slave-1" }),
    ],
    ["redis-sentinel-2 is at another epoch", (now) => Object.assign(now.sentinels[1]!, { epoch: 7 })],
    [
      "it was silent before: redis-sentinel-1 takes it for down any moment",
      (now) => Object.assign(now.sentinels[0]!, { silentMs: 601, downAfterMs: 1000 }),
    ],
    ["the master answers", (now) => Object.assign(now.nodes[0]!, { state: "up", role: "master" })],
    [
      "no replica may be promoted",
      (now) => now.nodes.forEach((node) => Object.assign(node, { priority: 0 })),
    ],
  ])("is left to Sentinel: %s", (why, change) => {
    expect(decide({}, change)).toEqual({ do: "skip", why });
  });

  it("is failed over without a Sentinel that is in TILT, which would do nothing", () => {
    const decision = decide({}, (now) => Object.assign(now.sentinels[2]!, { tilt: true }));
    expect(decision).toEqual({ do: "ask", sentinel: "redis-sentinel-2" });
  });

  it.each([
    ["has not connected to", { flags: ["slave", "disconnected"] }],
    ["has no answer of", { runId: null }],
  ])("is not failed over by a Sentinel that %s any replica yet", (_, entry) => {
    const ignorant = (count: number) => (now: Seen) =>
      now.sentinels
        .slice(-count)
        .forEach(({ replicas }) => replicas.forEach((each) => Object.assign(each, entry)));
    expect(decide({}, ignorant(1))).toEqual({ do: "ask", sentinel: "redis-sentinel-2" });
    expect(decide({}, ignorant(3))).toMatchObject({ do: "wait" });
    expect(decide({}, (now) => Object.assign(now.sentinels[2]!.replicas[0]!, entry))).toEqual({
      do: "ask",
      sentinel: "redis-sentinel-3",
    });
  });

  it("is not failed over by one that has polled none but a replica that may not be promoted", () => {
    const decision = decide({}, (now) => {
      Object.assign(now.nodes[1]!, { priority: 0 });
      now.sentinels[2]!.replicas.slice(1).forEach((each) => Object.assign(each, { runId: null }));
    });
    expect(decision).toEqual({ do: "ask", sentinel: "redis-sentinel-2" });
  });

  it("is failed over by the Sentinel that was prepared for it, or by none", () => {
    const { topology, snapshot } = seedCluster();
    Object.assign(snapshot.nodes[0]!, { state: "down", role: null });
    const prepared = () =>
      decideFastFailover(topology, { ...DEATH, epoch: snapshot.epoch }, snapshot, "redis-sentinel-2");
    expect(prepared()).toEqual({ do: "ask", sentinel: "redis-sentinel-2" });
    Object.assign(snapshot.sentinels[1]!, { up: false });
    expect(prepared()).toMatchObject({ do: "skip" });
  });

  it("is failed over when more Sentinels can act than the quorum in force asks for", () => {
    const few = (quorum: number) => (now: Seen) => {
      Object.assign(now.sentinels[0]!, { up: false });
      now.sentinels.slice(1).forEach((each) => Object.assign(each, { quorum }));
    };
    expect(decide({}, few(2)).do).toBe("ask");
    expect(decide({}, few(3))).toEqual({ do: "skip", why: "only 2 Sentinels can act" });
  });

  const confirmed = (change: Parameters<typeof decide>[1]) => decide({}, change, true, "confirmed");

  const hidden = { state: "unreachable", role: null, offset: null };

  it("with durability: confirmed, is failed over while one of those that are left must have every write", () => {
    expect(confirmed(() => {})).toMatchObject({ do: "ask" });
    expect(confirmed((now) => Object.assign(now.nodes[1]!, hidden))).toMatchObject({ do: "ask" });
  });

  it("with durability: confirmed, is left to Sentinel when too few replicas show what they have", () => {
    const two = (now: Seen) => now.nodes.slice(1, 3).forEach((node) => Object.assign(node, hidden));
    const why = "durability is confirmed, and only 1 of 2 replicas show what they have";
    expect(confirmed(two)).toEqual({ do: "skip", why });
    expect(decide({}, two)).toMatchObject({ do: "ask" });
  });
});

describe("a master that dies right after it was promoted", () => {
  const master = "redis-slave-1";

  /** The third Sentinel still leads the failover that promoted it; each replica has these flags in its table. */
  const leading = (
    leader: { masterNode: string; epoch: number },
    marks: Record<string, string>,
    parallelSyncs = 1,
  ) => {
    const change = (now: Seen) => {
      for (const each of now.nodes) Object.assign(each, { role: each.node === master ? null : "replica" });
      Object.assign(
        now.nodes.find(({ node }) => node === "redis-master")!,
        { state: "down", role: null },
      );
      Object.assign(
        now.nodes.find(({ node }) => node === master)!,
        { state: "down" },
      );
      for (const each of now.sentinels)
        Object.assign(each, { masterNode: master, watches: master, epoch: 5 });
      const flags = ["master", "disconnected", "failover_in_progress", "force_failover"];
      const replicas = now.nodes
        .filter(({ node }) => node !== "redis-master")
        .map(({ node, host, port }) => ({ host, port, flags: ["slave", marks[node] ?? "slave"] }));
      Object.assign(now.sentinels[2]!, {
        watches: "redis-master",
        flags,
        replicas,
        parallelSyncs,
        ...leader,
      });
    };
    return decide({ master, epoch: 5 }, (now) => {
      change(now);
      now.epoch = 5;
    });
  };

  const promotion = { masterNode: "redis-master", epoch: 4 };
  const reconfiguration = { masterNode: master, epoch: 5 };
  const free = { do: "ask", sentinel: "redis-sentinel-2" };

  it("is failed over by one that does not lead", () => {
    expect(leading(promotion, { [master]: "promoted" })).toEqual(free);
  });

  it("is failed over once the leader has no order left that could undo it", () => {
    const told = { [master]: "promoted", "redis-slave-2": "reconf_sent" };
    expect(leading(reconfiguration, { [master]: "promoted" })).toMatchObject({ do: "wait" });
    expect(leading(reconfiguration, told)).toEqual(free);
    expect(leading(reconfiguration, told, 2)).toMatchObject({ do: "wait" });
    expect(leading(reconfiguration, { ...told, "redis-slave-3": "reconf_inprog" }, 2)).toEqual(free);
    const done = { [master]: "promoted", "redis-slave-2": "reconf_done" };
    expect(leading(reconfiguration, done)).toMatchObject({ do: "wait" });
    expect(leading(reconfiguration, { ...done, "redis-slave-3": "disconnected" })).toEqual(free);
  });

  it("is left to a Sentinel that has promoted somebody else", () => {
    expect(leading(promotion, { "redis-slave-2": "promoted" })).toMatchObject({ do: "skip" });
  });
});
