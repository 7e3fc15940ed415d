import type { SentinelSettings } from "./node-settings.ts";

/** Presets of Sentinel timing that determine how quickly an unresponsive master is detected. */
export const FAILOVER_PROFILES = ["standard", "fast"] as const;

/**
 * Sentinel's internal timers, in ms. They are set with `SENTINEL DEBUG` and are not persisted in
 * sentinel.conf.
 */
export type SentinelPeriods = SentinelSettings["periods"];

/**
 * Returns the settings that `failover.detection: fast` uses instead of the defaults, by configuration key. Durations
 * are in ms.
 *
 * The profile detects hangs and dead hosts in about 1.4 s. With a failover timeout of 4 s, a failed attempt
 * is retried after 8 s. All replicas are reconfigured in parallel, which Sentinel would do anyway when the
 * short timeout expires.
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
 * Returns the shortest safe down-after for a ping period, in ms. A shorter one can mark a healthy new master
 * as down.
 *
 * After switching masters, a Sentinel may wait one ping period before it connects to the new master, because
 * `sentinelReconnectInstance` checks a timestamp that `sentinelResetMaster` does not reset.
 */
export function getMinDownAfterMs(pingMs: number): number {
  return pingMs + 200;
}

/**
 * The lowest down-after that is safe when a Sentinel starts, in ms: the built-in ping period of 1 s plus a
 * margin (see `getMinDownAfterMs`).
 */
const MIN_START_DOWN_AFTER_MS = 1500;

/**
 * Returns the down-after to store in sentinel.conf, in ms. It must be safe with the built-in ping period,
 * because `SENTINEL SET` persists across restarts and `SENTINEL DEBUG` does not.
 */
export function getSentinelConfDownAfterMs(downAfterMs: number): number {
  return Math.max(MIN_START_DOWN_AFTER_MS, downAfterMs);
}

/**
 * The default Sentinel periods on Kubernetes and plain hosts, in ms. A failed host closes no connections, so
 * down-after starts only with the next PING, up to a second late with the built-in period. The INFO period
 * must not exceed five ping periods.
 */
export const MULTI_HOST_SENTINEL_PERIODS_MS = {
  "sentinel.periods.ping": 300,
  "sentinel.periods.ask": 300,
  "sentinel.periods.info": 1000,
};
