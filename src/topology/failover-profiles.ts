import type { SentinelSettings } from "./node-keys.ts";

/** How soon Sentinel finds a master that is silent, and what it needs for that. */
export const FAILOVER_PROFILES = ["standard", "fast"] as const;
export type FailoverProfile = (typeof FAILOVER_PROFILES)[number];

/** Sentinel's own timers, ms. They do not persist in sentinel.conf: `SENTINEL DEBUG` sets them. */
export type SentinelPeriods = SentinelSettings["periods"];

/**
 * The values that `fast` has in place of the defaults, by key: ms, and replicas at a time.
 *
 * It finds hangs and dead hosts in about 1.4 s. A failover timeout of 4 s lets a failed attempt be followed by another one
 * after 8 s; all replicas follow at once, for with a short timeout Sentinel would make them anyway.
 */
export function getFastFailoverTiming(replicas: number): Record<string, number> {
  return {
    "sentinel.downAfter": 1000,
    "sentinel.failoverTimeout": 4000,
    "sentinel.parallelSyncs": Math.max(1, replicas),
    "sentinel.periods.ping": 250,
    "sentinel.periods.info": 500,
    "sentinel.periods.ask": 250,
    "sentinel.periods.publish": 500,
    "sentinel.periods.tilt": 5000,
  };
}

/**
 * Rule A: the shortest down-after that does not take a healthy new master for down, for this ping period. ms.
 *
 * After a switch a Sentinel may not have reconnected to the new master for one ping period
 * (sentinelReconnectInstance looks at a time that sentinelResetMaster leaves as it was).
 */
export function getMinDownAfterMs(pingMs: number): number {
  return pingMs + 200;
}

/** The lowest down-after that a Sentinel can start with: it begins with its stock ping period of 1 s, and rule A wants some air. ms. */
const MIN_START_DOWN_AFTER_MS = 1500;

/** The down-after that stands on disk: ms. `SENTINEL SET` persists and `SENTINEL DEBUG` does not. */
export function getStartDownAfterMs(downAfterMs: number): number {
  return Math.max(MIN_START_DOWN_AFTER_MS, downAfterMs);
}
