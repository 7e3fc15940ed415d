import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import type { Topology } from "../../config/topology.ts";
import type { SentinelPeriods } from "../../config/settings/failover-profiles.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import {
  planSentinelTimingChanges,
  type SentinelTimingStatus,
  type SentinelTimingChange,
} from "./sentinel-timing.ts";

const DEFAULT_PERIODS: SentinelPeriods = { ping: 1000, info: 10_000, ask: 1000, publish: 2000, tilt: 30_000 };
const FAST_PERIODS: SentinelPeriods = { ping: 250, info: 500, ask: 250, publish: 500, tilt: 5000 };

const standard = buildDefaultCluster().topology.sentinel;
const fast = { ...standard, downAfterMs: 1000, startDownAfterMs: 1500, periods: FAST_PERIODS };

const downAfterStep = (ms: number): SentinelTimingChange => ({ set: "down-after", ms });
const periodsStep = (desired: SentinelPeriods): SentinelTimingChange => ({
  set: "periods",
  periods: desired,
});

describe("planning Sentinel timing changes", () => {
  const cases: [string, Topology["sentinel"], SentinelTimingStatus, SentinelTimingChange[]][] = [
    [
      "nothing when the standard timing is already applied",
      standard,
      { downAfterMs: 5000, periods: DEFAULT_PERIODS },
      [],
    ],
    [
      "nothing when the fast timing is already applied",
      fast,
      { downAfterMs: 1000, periods: FAST_PERIODS },
      [],
    ],
    [
      "only the periods after a start, before down-after is lowered",
      fast,
      { downAfterMs: 1500, periods: DEFAULT_PERIODS },
      [periodsStep(FAST_PERIODS)],
    ],
    [
      "the lower down-after once the periods are confirmed",
      fast,
      { downAfterMs: 1500, periods: FAST_PERIODS },
      [downAfterStep(1000)],
    ],
    [
      "a higher down-after before it corrects drifted periods",
      fast,
      { downAfterMs: 1000, periods: DEFAULT_PERIODS },
      [downAfterStep(1500), periodsStep(FAST_PERIODS)],
    ],
    [
      "only the periods when the ping period has not drifted",
      fast,
      { downAfterMs: 1000, periods: { ...FAST_PERIODS, info: 10_000 } },
      [periodsStep(FAST_PERIODS)],
    ],
    [
      "a higher down-after before it lengthens the periods",
      { ...standard, downAfterMs: 2500, startDownAfterMs: 2500, periods: { ...DEFAULT_PERIODS, ping: 2000 } },
      { downAfterMs: 1000, periods: FAST_PERIODS },
      [downAfterStep(2500), periodsStep({ ...DEFAULT_PERIODS, ping: 2000 })],
    ],
    [
      "the configured down-after when it was changed manually",
      standard,
      { downAfterMs: 60_000, periods: DEFAULT_PERIODS },
      [downAfterStep(5000)],
    ],
    [
      "nothing on a Sentinel that does not monitor the master",
      fast,
      { downAfterMs: null, periods: DEFAULT_PERIODS },
      [],
    ],
    ["nothing on Redis 6.2 when down-after is correct", standard, { downAfterMs: 5000, periods: null }, []],
    [
      "nothing on Redis 6.2 when down-after is at its safe minimum",
      fast,
      { downAfterMs: 1500, periods: null },
      [],
    ],
    ["a safe down-after on Redis 6.2", fast, { downAfterMs: 1000, periods: null }, [downAfterStep(1500)]],
  ];
  it.each(cases)("sets %s", (_, desired, actual, steps) => {
    expect(planSentinelTimingChanges(desired, actual)).toEqual(steps);
  });

  it("converges from any initial timing and keeps down-after safely above the ping period", () => {
    const pings = [50, 250, 1000, 3000];
    const targets = [standard, fast, { ...fast, periods: { ...FAST_PERIODS, ping: 800 } }];
    for (const desired of targets)
      for (const ping of pings)
        for (const ms of [100, 1000, 1500, 5000]) {
          const current = { downAfterMs: ms, periods: { ...FAST_PERIODS, ping } };
          let isSafe = ms >= ping + 200;
          let rounds = 0;
          for (
            let steps = planSentinelTimingChanges(desired, current);
            steps.length > 0;
            steps = planSentinelTimingChanges(desired, current)
          ) {
            expect(++rounds).toBeLessThanOrEqual(3);
            for (const step of steps) {
              if (step.set === "periods") current.periods = step.periods;
              else current.downAfterMs = step.ms;
              // The first step must make the timing safe, and every later step must keep it safe.
              isSafe = current.downAfterMs >= current.periods.ping + 200;
              expect(isSafe).toBe(true);
            }
          }
          expect(current).toEqual({ downAfterMs: desired.downAfterMs, periods: desired.periods });
        }
  });
});

describe("the SENTINEL_TIMING finding", () => {
  const getTimingMessages = (
    desired: Topology["sentinel"],
    actual: Partial<SentinelTimingStatus>,
    operation?: string,
  ) => {
    const builder = buildDefaultCluster();
    if (operation !== undefined) builder.operation(operation);
    const { topology, snapshot } = builder;
    for (const sentinel of snapshot.sentinels)
      Object.assign(sentinel, { periods: desired.periods, downAfterMs: desired.downAfterMs });
    Object.assign(snapshot.sentinels[1] ?? {}, actual);
    return evaluateFindings(
      { ...topology, sentinel: { ...desired, nodes: topology.sentinel.nodes } },
      snapshot,
    )
      .filter(({ code }) => code === "SENTINEL_TIMING")
      .map(({ message }) => message);
  };

  it("lists the timing values that differ", () => {
    expect(getTimingMessages(fast, { downAfterMs: 1500, periods: { ...FAST_PERIODS, ping: 1000 } })).toEqual([
      "redis-sentinel-2 runs with down-after 1.5s (expected 1s) and ping period 1s (expected 250ms)",
    ]);
  });

  it("explains that a Sentinel without SENTINEL DEBUG cannot use the fast timing", () => {
    expect(getTimingMessages(fast, { downAfterMs: 1500, periods: null })).toEqual([
      "redis-sentinel-2 does not support SENTINEL DEBUG, so its ping period stays at 1s and its down-after at 1.5s, expected 1s",
    ]);
  });

  it.each([
    ["the timing is correct", fast, {}, undefined],
    ["a Redis 6.2 Sentinel uses the standard profile", standard, { periods: null }, undefined],
    ["a running operation has changed the periods", fast, { periods: DEFAULT_PERIODS }, "drill kill"],
    [
      "a Sentinel does not monitor the master",
      fast,
      { downAfterMs: null, periods: DEFAULT_PERIODS },
      undefined,
    ],
  ])("reports nothing when %s", (_, desired, actual, operation) => {
    expect(getTimingMessages(desired, actual, operation)).toEqual([]);
  });
});
