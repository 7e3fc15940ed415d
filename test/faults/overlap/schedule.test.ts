import { describe, expect, it } from "vitest";
import { getAllowedLoss, listErasures } from "./allowed-loss.ts";
import { createSchedule, EVENT_KINDS, type ClusterVariant, type EventKind } from "./schedule.ts";

describe("schedules of overlapping faults", () => {
  const schedules = Array.from({ length: 36 }, (_, index) => createSchedule(index + 1));
  const rounds = schedules.flatMap((schedule) => schedule.rounds);

  it("returns the same schedule only for the same seed", () => {
    expect(createSchedule(1)).toEqual(schedules[0]);
    expect(new Set(rounds.map((events) => JSON.stringify(events))).size).toBe(rounds.length);
  });

  it("covers every event kind and every cluster variant in 36 seeds", () => {
    expect(new Set(rounds.flat().map(({ kind }) => kind))).toEqual(new Set(EVENT_KINDS));
    expect(new Set(schedules.map(({ variant }) => JSON.stringify(variant))).size).toBe(2 * 3 * 3);
  });

  it("draws two or three events, each of which starts before the previous one ends", () => {
    expect(new Set(rounds.map((events) => events.length))).toEqual(new Set([2, 3]));
    for (const events of rounds)
      for (const [index, { startMs }] of events.slice(1).entries())
        expect(startMs).toBeLessThan(events[index]!.startMs + events[index]!.durationMs);
  });

  it("wipes at most one disk in a round", () => {
    const counts = rounds.map((events) => events.filter(({ kind }) => kind.startsWith("wipe")).length);
    expect(Math.max(...counts)).toBe(1);
  });
});

/** Each event lasts from 10 s to 19 s. */
function createEvents(targets: Partial<Record<EventKind, number>>) {
  const times = { startMs: 0, durationMs: 9_000, startedAt: 10_000, endedAt: 19_000 };
  return Object.entries(targets).map(([kind, target]) => ({
    kind: kind as EventKind,
    target,
    peer: 2,
    ...times,
  }));
}

/** The last save was at 1 s. */
function getLoss(targets: Partial<Record<EventKind, number>>, variant: Partial<ClusterVariant> = {}) {
  return getAllowedLoss(
    { hostCount: 3, durability: "confirmed", persistence: "aof-always", ...variant },
    createEvents(targets),
    1_000,
  );
}

describe("the loss that a round allows", () => {
  it("is none if no data node fails", () => {
    expect(getLoss({ reboot: 0, switchover: 0, "crash-sentinel": 1 })).toBeNull();
    expect(getLoss({ reboot: 0, "power-cut": 4 }, { hostCount: 5 })).toBeNull();
  });

  it("includes the writes that a majority has confirmed only if two data nodes fail, or at another level", () => {
    expect(getLoss({ "slow-disk": 0, "power-cut": 0 })?.safeReplicas).toBe(1);
    expect(getLoss({ "freeze-host": 4, "power-cut": 0 }, { hostCount: 5 })?.safeReplicas).toBe(2);
    expect(getLoss({ "crash-redis": 1, "power-cut": 0 })?.safeReplicas).toBe(2);
    expect(getLoss({ "power-cut": 0 }, { durability: "fenced" })?.safeReplicas).toBe(2);
  });

  it.each<[ClusterVariant["persistence"], Partial<Record<EventKind, number>>, number, number]>([
    ["rdb", { "crash-redis": 1, "power-cut": 0 }, 2, 8_000],
    ["rdb", { "partition-link": 1, "freeze-host": 0 }, 2, 8_000],
    ["rdb", { "partition-link": 1, "power-cut": 0 }, Infinity, 1_000],
    ["aof-everysec", { "partition-link": 1, "power-cut": 0 }, Infinity, 8_000],
    ["aof-always", { "partition-link": 1, "power-cut": 0 }, 2, 8_000],
  ])(
    "includes the writes that all replicas have only if a master can start from incomplete files: %s, %j",
    (persistence, targets, safeReplicas, from) => {
      expect(getLoss(targets, { persistence })).toMatchObject({ safeReplicas, from });
    },
  );

  it("depends on the persistence if all hosts lose power", () => {
    const targets = { "power-cut-all": 0 };
    expect(getLoss(targets)).toMatchObject({ from: 8_000, safeReplicas: 1 });
    expect(getLoss(targets, { persistence: "rdb" })).toMatchObject({ from: 1_000, safeReplicas: Infinity });
  });

  it("ends with the fence if a partition is the only failure", () => {
    expect(getLoss({ "partition-minority": 0, backup: 0 })?.to).toBe(15_500);
  });
});

it("lets only power cuts and wipes erase data, and only from their own disks", () => {
  const hosts = ["a", "b", "c"];
  const events = createEvents({ "crash-redis": 0, "wipe-data": 1, reboot: 2 });
  expect(listErasures(events, hosts)).toEqual([{ disk: "b", from: 10_000, to: 19_000 }]);
  expect(listErasures(createEvents({ "power-cut-all": 0 }), hosts).map(({ disk }) => disk)).toEqual(hosts);
});
