import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../test/kit/cluster.ts";
import type { Topology } from "../topology/model.ts";
import type { SentinelPeriods } from "../topology/failover-profiles.ts";
import { evaluateFindings } from "./findings.ts";
import {
  planSentinelTimingSteps,
  type SentinelTimingStatus,
  type SentinelTimingStep,
} from "./sentinel-timing.ts";

const DEFAULT_PERIODS: SentinelPeriods = { ping: 1000, info: 10_000, ask: 1000, publish: 2000, tilt: 30_000 };
const FAST_PERIODS: SentinelPeriods = { ping: 250, info: 500, ask: 250, publish: 500, tilt: 5000 };

const standard = buildDefaultCluster().topology.sentinel;
const fast = { ...standard, downAfterMs: 1000, startDownAfterMs: 1500, periods: FAST_PERIODS };

const downAfterStep = (ms: number): SentinelTimingStep => ({ set: "down-after", ms });
const periodsStep = (desired: SentinelPeriods): SentinelTimingStep => ({ set: "periods", periods: desired });

describe("what to set on a Sentinel", () => {
  const cases: [string, Topology["sentinel"], SentinelTimingStatus, SentinelTimingStep[]][] = [
    ["nothing when all is as it should be", standard, { downAfterMs: 5000, periods: DEFAULT_PERIODS }, []],
    ["nothing when all is fast", fast, { downAfterMs: 1000, periods: FAST_PERIODS }, []],
    [
      "the periods first, after a start, and no lower down-after yet",
      fast,
      { downAfterMs: 1500, periods: DEFAULT_PERIODS },
      [periodsStep(FAST_PERIODS)],
    ],
    [
      "the lower down-after only when the periods are confirmed",
      fast,
      { downAfterMs: 1500, periods: FAST_PERIODS },
      [downAfterStep(1000)],
    ],
    [
      "a higher down-after before periods that have drifted",
      fast,
      { downAfterMs: 1000, periods: DEFAULT_PERIODS },
      [downAfterStep(1500), periodsStep(FAST_PERIODS)],
    ],
    [
      "no higher down-after when only a period has drifted that rule A does not know",
      fast,
      { downAfterMs: 1000, periods: { ...FAST_PERIODS, info: 10_000 } },
      [periodsStep(FAST_PERIODS)],
    ],
    [
      "a higher down-after before longer periods that are wanted now",
      { ...standard, downAfterMs: 2500, startDownAfterMs: 2500, periods: { ...DEFAULT_PERIODS, ping: 2000 } },
      { downAfterMs: 1000, periods: FAST_PERIODS },
      [downAfterStep(2500), periodsStep({ ...DEFAULT_PERIODS, ping: 2000 })],
    ],
    [
      "a down-after that was set by hand",
      standard,
      { downAfterMs: 60_000, periods: DEFAULT_PERIODS },
      [downAfterStep(5000)],
    ],
    [
      "nothing on one that does not watch our master",
      fast,
      { downAfterMs: null, periods: DEFAULT_PERIODS },
      [],
    ],
    ["nothing on an old one with the wanted down-after", standard, { downAfterMs: 5000, periods: null }, []],
    ["nothing on an old one that can go no lower", fast, { downAfterMs: 1500, periods: null }, []],
    ["a safe down-after on an old one", fast, { downAfterMs: 1000, periods: null }, [downAfterStep(1500)]],
  ];
  it.each(cases)("is %s", (_, desired, actual, steps) => {
    expect(planSentinelTimingSteps(desired, actual)).toEqual(steps);
  });

  it("ends, whatever it starts from, and never breaks rule A on its way", () => {
    const pings = [50, 250, 1000, 3000];
    const targets = [standard, fast, { ...fast, periods: { ...FAST_PERIODS, ping: 800 } }];
    for (const desired of targets)
      for (const ping of pings)
        for (const ms of [100, 1000, 1500, 5000]) {
          const current = { downAfterMs: ms, periods: { ...FAST_PERIODS, ping } };
          let isSafe = ms >= ping + 200;
          let rounds = 0;
          for (
            let steps = planSentinelTimingSteps(desired, current);
            steps.length > 0;
            steps = planSentinelTimingSteps(desired, current)
          ) {
            expect(++rounds).toBeLessThanOrEqual(3);
            for (const step of steps) {
              if (step.set === "periods") current.periods = step.periods;
              else current.downAfterMs = step.ms;
              // Once safe it stays safe, and the first step makes it so.
              isSafe = current.downAfterMs >= current.periods.ping + 200;
              expect(isSafe).toBe(true);
            }
          }
          expect(current).toEqual({ downAfterMs: desired.downAfterMs, periods: desired.periods });
        }
  });
});

describe("the finding", () => {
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

  it("names what differs", () => {
    expect(getTimingMessages(fast, { downAfterMs: 1500, periods: { ...FAST_PERIODS, ping: 1000 } })).toEqual([
      "redis-sentinel-2 runs with down-after 1.5s (expected 1s) and ping period 1s (expected 250ms)",
    ]);
  });

  it("says why an old Sentinel cannot be fast", () => {
    expect(getTimingMessages(fast, { downAfterMs: 1500, periods: null })).toEqual([
      "redis-sentinel-2 has no SENTINEL DEBUG, so its ping period stays 1s and its down-after 1.5s, expected 1s",
    ]);
  });

  it.each([
    ["all is as it should be", fast, {}, undefined],
    ["an old Sentinel has the standard profile", standard, { periods: null }, undefined],
    ["an operation has set other periods", fast, { periods: DEFAULT_PERIODS }, "test-failover"],
    [
      "a Sentinel does not watch our master",
      fast,
      { downAfterMs: null, periods: DEFAULT_PERIODS },
      undefined,
    ],
  ])("is absent when %s", (_, desired, actual, operation) => {
    expect(getTimingMessages(desired, actual, operation)).toEqual([]);
  });
});
