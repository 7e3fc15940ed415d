import { getEffectiveDownAfterMs } from "../render/down-after.ts";
import { getMinDownAfterMs } from "../topology/failover-profiles.ts";
import type { Topology } from "../topology/model.ts";
import type { SentinelPeriods } from "../topology/failover-profiles.ts";

/** A Sentinel's timing, as it says itself; ms. */
export interface SentinelTimingStatus {
  /** Null when it does not watch our master. */
  downAfterMs: number | null;
  /** Null where it cannot say (Redis 6.2): then it runs with the stock ones and cannot be given others. */
  periods: SentinelPeriods | null;
}

/** The timing that the Sentinels should have now: the topology's, or while it is paused a longer down-after. */
export function getDesiredSentinelTiming(
  desired: Topology["sentinel"],
  pause: { since: number; until: number } | null,
  now: number,
): Topology["sentinel"] {
  const adjustForPause = (ms: number) => getEffectiveDownAfterMs(ms, pause, now);
  return {
    ...desired,
    downAfterMs: adjustForPause(desired.downAfterMs),
    startDownAfterMs: adjustForPause(desired.startDownAfterMs),
  };
}

export type SentinelTimingStep =
  | { set: "down-after"; ms: number }
  | { set: "periods"; periods: SentinelPeriods };

/**
 * The timing values to set on a Sentinel now, in this order; nothing when it runs as it should.
 *
 * The down-after is lowered only by a look that found the periods right, and raised before they are touched: with a
 * longer ping period than the down-after allows for (rule A), a healthy new master is failed over again.
 */
export function planSentinelTimingSteps(
  desired: Topology["sentinel"],
  actual: SentinelTimingStatus,
): SentinelTimingStep[] {
  const { downAfterMs, periods } = actual;
  if (downAfterMs === null) return [];
  if (periods === null) return planDownAfterChange(downAfterMs, desired.startDownAfterMs);
  if (arePeriodsEqual(periods, desired.periods)) return planDownAfterChange(downAfterMs, desired.downAfterMs);
  const minSafeMs = getMinDownAfterMs(Math.max(periods.ping, desired.periods.ping));
  const raiseSteps =
    downAfterMs < minSafeMs
      ? planDownAfterChange(downAfterMs, Math.max(minSafeMs, desired.startDownAfterMs))
      : [];
  return [...raiseSteps, { set: "periods", periods: desired.periods }];
}

function planDownAfterChange(currentMs: number, ms: number): SentinelTimingStep[] {
  return currentMs === ms ? [] : [{ set: "down-after", ms }];
}

function arePeriodsEqual(one: SentinelPeriods, other: SentinelPeriods): boolean {
  return toSentinelDebugArgs(one).join(" ") === toSentinelDebugArgs(other).join(" ");
}

/** The arguments of SENTINEL DEBUG for these periods. */
export function toSentinelDebugArgs({ ping, info, ask, publish, tilt }: SentinelPeriods): string[] {
  const pairs = { ping, info, ask, publish, tilt };
  return Object.entries(pairs).flatMap(([name, ms]) => [`${name}-period`, String(ms)]);
}

/** `ping-period 250, info-period 500, …` or `down-after 1000`, in ms. */
export function describeTimingStep(step: SentinelTimingStep): string {
  if (step.set === "down-after") return `down-after is ${step.ms} ms now`;
  const { ping, info, ask, publish, tilt } = step.periods;
  return `periods are set: ping ${ping} ms, INFO ${info} ms, ask ${ask} ms, publish ${publish} ms, TILT ${tilt} ms`;
}
