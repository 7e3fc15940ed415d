import { describe, expect, it } from "vitest";
import { getAllowedLoss } from "./allowed-loss.ts";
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

/** Each event starts at 10 s, and the last save was at 1 s. */
function getLoss(targets: Partial<Record<EventKind, number>>, variant: Partial<ClusterVariant> = {}) {
  const times = { startMs: 0, durationMs: 9_000, startedAt: 10_000 };
  const events = Object.entries(targets).map(([kind, target]) => ({
    kind: kind as EventKind,
    target,
    peer: 2,
    ...times,
  }));
  return getAllowedLoss(
    { hostCount: 3, durability: "confirmed", persistence: "aof-always", ...variant },
    events,
    1_000,
  );
}

describe("the loss that a round allows", () => {
  it("is none if no data node fails", () => {
    expect(getLoss({ reboot: 0, switchover: 0, "crash-sentinel": 1 })).toBeNull();
  });

  it("includes confirmed writes only if two hosts fail", () => {
    expect(getLoss({ "slow-disk": 0, "power-cut": 0 })?.keepsConfirmed).toBe(true);
    expect(getLoss({ "crash-redis": 1, "power-cut": 0 })?.keepsConfirmed).toBe(false);
  });

  it("depends on the persistence if all hosts lose power", () => {
    const targets = { "power-cut-all": 0 };
    expect(getLoss(targets)).toMatchObject({ from: 8_000, keepsConfirmed: true });
    expect(getLoss(targets, { persistence: "rdb" })).toMatchObject({ from: 1_000, keepsConfirmed: false });
  });

  it("ends with the fence if a partition is the only failure", () => {
    expect(getLoss({ "partition-minority": 0, backup: 0 })?.to).toBe(15_500);
  });
});
