import { describe, expect, it } from "vitest";
import { getRunningSince } from "../../../cluster/status/running-since.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { getReplacement, type Takeover } from "../../../cluster/recovery/takeover-status.ts";
import {
  isSilentSince,
  isSuccessorRunning,
  selectReplacement,
  wasStoppedSince,
} from "./takeover-decision.ts";

const END = Date.UTC(2026, 0, 31, 12);
const takeover: Takeover = {
  schema: 1,
  source: "shop-1a2b3c4d",
  successor: "shop-5e6f7a8b",
  successorId: "5e6f7a8b",
  successorHost: "b",
  at: END + 40_000,
  sourceEnd: END,
  continuedFrom: END,
};

describe("selectReplacement", () => {
  it.each([
    ["still ends at the position", END, takeover],
    ["has grown by a millisecond", END + 1, null],
    ["is known only from a slightly earlier record", END - 10_000, takeover],
    ["ends long before a forged position", END - 60_000, null],
  ])("decides for an archive that %s", (_, archiveEnd, expected) => {
    expect(selectReplacement([takeover], archiveEnd, 10_000)).toBe(expected);
  });

  it("names the latest of two successors", () => {
    const later = { ...takeover, at: takeover.at + 1 };
    expect(selectReplacement([takeover, later], END, 10_000)).toBe(later);
  });
});

it("counts an archive as silent after three intervals, and at least 10 s", () => {
  expect([isSilentSince(0, 10_000, 30_000), isSilentSince(0, 10_000, 30_001)]).toEqual([false, true]);
  expect([isSilentSince(0, 1_000, 10_000), isSilentSince(0, 1_000, 10_001)]).toEqual([false, true]);
});

describe("wasStoppedSince", () => {
  const up = (uptimeSeconds: number) => ({ state: "up", pid: 1, uptimeSeconds });
  const down = { state: "down", pid: null, uptimeSeconds: null };
  it.each([
    ["no node runs", [down, { ...down, state: "waiting", pid: 1 }], true],
    ["every running node has restarted", [up(2), down], true],
    ["one node has kept running", [up(2), up(60)], false],
    ["a node does not reply", [up(2), { ...down, state: "unreachable", pid: 1 }], false],
    ["a host does not reply", [up(2), { ...down, isProcessUnknown: true }], false],
  ])("decides if %s", (_, nodes, expected) => {
    expect(wasStoppedSince(END, { nodes, observedAt: END + 8_000 } as Snapshot)).toBe(expected);
  });

  it("never dates a start later than it was", () => {
    expect(getRunningSince({ nodes: [up(5)], observedAt: END } as Snapshot)).toBe(END - 6_000);
  });
});

it("counts a successor as running only after a recent takeover or heartbeat", () => {
  const now = END + 3_600_000;
  expect(isSuccessorRunning(takeover, null, takeover.at + 1_000)).toBe(true);
  expect(isSuccessorRunning(takeover, new Date(now - 30_000).toISOString(), now)).toBe(true);
  for (const heartbeat of [null, "corrupt", new Date(END).toISOString(), "2999-01-01T00:00:00.000Z"])
    expect(isSuccessorRunning(takeover, heartbeat, now)).toBe(false);
});

it("ends a replacement on a standby, and with a later claim of the cluster itself", () => {
  const takeoverCheck = { at: 0, replacedBy: takeover, rivals: [], problems: [], requests: 1 };
  const claim = { source: takeover.successor, location: "/backups", continuedFrom: null };
  expect(getReplacement({ takeoverCheck, takeoverClaim: { ...claim, at: END - 1 } })).toBe(takeover);
  expect(getReplacement({ takeoverCheck, takeoverClaim: { ...claim, at: END } })).toBeNull();
  expect(getReplacement({ takeoverCheck, standbyRecord: { phase: "converting" } })).toBe(takeover);
  expect(getReplacement({ takeoverCheck, standbyRecord: { phase: "following" } })).toBeNull();
});
