import { describe, expect, it } from "vitest";
import { FIXTURE_NOW, buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { buildFailoverPauseRecord, planFailoverPause, planFailoverResume } from "./plan-pause.ts";

const REQUEST = { durationMs: 1_800_000, reason: "new kernel", by: "ann" };
const { topology, snapshot } = buildDefaultCluster();

describe("failover pause", () => {
  const first = buildFailoverPauseRecord(snapshot, null, REQUEST, FIXTURE_NOW, "one");

  it("starts at the current time and records each Sentinel's previous down-after", () => {
    expect(first).toEqual({
      id: "one",
      by: "ann",
      reason: "new kernel",
      since: FIXTURE_NOW,
      until: FIXTURE_NOW + 1_800_000,
      previousDownAfterMs: { "redis-sentinel-1": 5000, "redis-sentinel-2": 5000, "redis-sentinel-3": 5000 },
    });
  });

  it("records the pause and starts its timer before changing any Sentinel", () => {
    expect(planFailoverPause(topology, first)).toEqual([
      { do: "record-pause", record: first },
      { do: "start-pause-timer" },
      { do: "raise-down-after", ms: 1_800_000 },
    ]);
  });

  it("keeps the start time and the previous values when extended", () => {
    const pausedSnapshot = buildDefaultCluster().paused().snapshot;
    const extended = buildFailoverPauseRecord(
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
    expect(extended.previousDownAfterMs).toEqual(first.previousDownAfterMs);
    expect(planFailoverPause(topology, extended)).toContainEqual({ do: "raise-down-after", ms: 2_400_000 });
  });

  it("starts a new pause if the previous one has expired", () => {
    const later = first.until + 1;
    expect(buildFailoverPauseRecord(snapshot, first, REQUEST, later, "two").since).toBe(later);
  });

  it("marks the pause as expired before restoring the Sentinels", () => {
    expect(planFailoverResume().map((step) => step.do)).toEqual(["expire-pause", "end-pause"]);
  });
});
