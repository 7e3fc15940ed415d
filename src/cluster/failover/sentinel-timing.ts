import { getEffectiveDownAfterMs } from "../../render/redis/down-after.ts";
import { getMinDownAfterMs, type SentinelPeriods } from "../../config/settings/failover-profiles.ts";
import type { Topology } from "../../config/topology.ts";

/** The timing settings that a Sentinel reports, in ms. */
export interface SentinelTimingStatus {
  /** Null if the Sentinel does not monitor this cluster's master. */
  downAfterMs: number | null;
  /** Null on Redis 6.2, which always uses the default periods and can neither report nor change them. */
  periods: SentinelPeriods | null;
}

/**
 * Returns the Sentinel settings that should apply now: the configured ones, with a longer down-after while
 * failover is paused.
 */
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

export type SentinelTimingChange =
  | { set: "down-after"; ms: number }
  | { set: "periods"; periods: SentinelPeriods };

/**
 * Returns the timing changes to apply to a Sentinel, in order. The list is empty if its timing is already
 * correct, or if its down-after is unknown.
 *
 * Down-after must stay safely above the ping period; otherwise a healthy new master is failed over again. It
 * is therefore raised before the periods change, and lowered only after an observation has confirmed the
 * periods.
 */
export function planSentinelTimingChanges(
  desired: Topology["sentinel"],
  actual: SentinelTimingStatus,
): SentinelTimingChange[] {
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

function planDownAfterChange(currentMs: number, ms: number): SentinelTimingChange[] {
  return currentMs === ms ? [] : [{ set: "down-after", ms }];
}

function arePeriodsEqual(one: SentinelPeriods, other: SentinelPeriods): boolean {
  return toSentinelDebugArgs(one).join(" ") === toSentinelDebugArgs(other).join(" ");
}

/** Returns the `SENTINEL DEBUG` arguments that set these timer periods. */
export function toSentinelDebugArgs({ ping, info, ask, publish, tilt }: SentinelPeriods): string[] {
  const pairs = { ping, info, ask, publish, tilt };
  return Object.entries(pairs).flatMap(([name, ms]) => [`${name}-period`, String(ms)]);
}

/** Describes an applied timing change, for example `down-after set to 1000 ms`. */
export function describeSentinelTimingChange(step: SentinelTimingChange): string {
  if (step.set === "down-after") return `down-after set to ${step.ms} ms`;
  const { ping, info, ask, publish, tilt } = step.periods;
  return `timer periods set to ping ${ping} ms, INFO ${info} ms, ask ${ask} ms, publish ${publish} ms, TILT ${tilt} ms`;
}
