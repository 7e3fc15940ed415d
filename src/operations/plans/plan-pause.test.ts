import { describe, expect, it } from "vitest";
import { FIXTURE_NOW, buildDefaultCluster } from "../../../test/kit/cluster.ts";
import { buildPauseRecord, planPause, planResume } from "./plan-pause.ts";

const REQUEST = { durationMs: 1_800_000, reason: "new kernel", by: "ann" };
const { topology, snapshot } = buildDefaultCluster();

describe("a pause", () => {
  const first = buildPauseRecord(snapshot, null, REQUEST, FIXTURE_NOW, "one");

  it("begins now, and remembers what each Sentinel had", () => {
    expect(first).toEqual({
      id: "one",
      by: "ann",
      reason: "new kernel",
      since: FIXTURE_NOW,
      until: FIXTURE_NOW + 1_800_000,
      previous: { "redis-sentinel-1": 5000, "redis-sentinel-2": 5000, "redis-sentinel-3": 5000 },
    });
  });

  it("is written down and timed before the first Sentinel is told", () => {
    expect(planPause(topology, first)).toEqual([
      { do: "note-pause", record: first },
      { do: "time-pause" },
      { do: "raise-down-after", ms: 1_800_000 },
    ]);
  });

  it("that is extended keeps its beginning and what was there before it", () => {
    const pausedSnapshot = buildDefaultCluster().paused().snapshot;
    const extended = buildPauseRecord(
      pausedSnapshot,
      first,
      { ...REQUEST, by: "bob" },
      FIXTURE_NOW + 600_000,
      "two",
    );
    expect(extended).toMatchObject({
      id: "two",
      by: "bob",
      since: FIXTURE_NOW,
      until: FIXTURE_NOW + 2_400_000,
    });
    expect(extended.previous).toEqual(first.previous);
    expect(planPause(topology, extended)).toContainEqual({ do: "raise-down-after", ms: 2_400_000 });
  });

  it("after one that is over begins anew", () => {
    const later = first.until + 1;
    expect(buildPauseRecord(snapshot, first, REQUEST, later, "two").since).toBe(later);
  });

  it("ends in writing first", () => {
    expect(planResume().map((step) => step.do)).toEqual(["cut-pause", "end-pause"]);
  });
});
