/** The timing of the isolation fence and of the failover that it must precede, in ms. */
export interface FenceTiming {
  /** The down-after that the fence works with. */
  downAfterMs: number;
  /** How often a node probes the Sentinels, the other data nodes and its own server. */
  probeIntervalMs: number;
  /** The time after a partition by which the master rejects writes. */
  latestFenceMs: number;
  /** The time after a partition before which the Sentinels promote no replica. */
  earliestPromotionMs: number;
}

/** The lowest down-after for which the fence precedes the promotion, in ms. */
export const MIN_FENCE_DOWN_AFTER_MS = 1000;

/** A longer down-after does not delay the fence, which would only lose more writes. */
const MAX_FENCE_DOWN_AFTER_MS = 5000;

/** The time between two runs of `sentinelTimer`, which picks a random rate from 10 to 19 Hz. */
const SENTINEL_TICK_MS = { min: 50, max: 100 };

/** The time allowed for a network round trip. */
const ROUND_TRIP_MS = 50;

/** The time allowed for starting `redis-cli`, connecting and setting the fence. */
const FENCE_COMMAND_MS = 250;

/**
 * Returns when an isolated master rejects writes, and when the Sentinels can replace it.
 *
 * The master (`assets/lib/fence-probes.sh`) counts a peer as lost after half of down-after. It notices that at its
 * next probe, and confirms it two probes later.
 *
 * A Sentinel counts down-after from its first unanswered PING (`act_ping_time`). That PING may be in flight when the
 * partition begins, so the ping period adds nothing. Selecting a replica and promoting it then take one tick each
 * (`sentinelFailoverStateMachine`).
 */
export function getFenceTiming(sentinelDownAfterMs: number): FenceTiming {
  const downAfterMs = Math.min(sentinelDownAfterMs, MAX_FENCE_DOWN_AFTER_MS);
  const probeIntervalMs = downAfterMs / 10;
  return {
    downAfterMs,
    probeIntervalMs,
    latestFenceMs: Math.ceil(downAfterMs / 2 + 3 * probeIntervalMs) + FENCE_COMMAND_MS,
    earliestPromotionMs: sentinelDownAfterMs - ROUND_TRIP_MS + 2 * SENTINEL_TICK_MS.min,
  };
}

/**
 * Returns the lowest down-after at which a healthy new master does not fence itself, in ms. A Sentinel may take a ping
 * period and a tick to connect to it (see `getMinDownAfterMs`), which must fit into half of down-after.
 */
export function getMinFenceDownAfterMs(pingMs: number): number {
  return Math.max(MIN_FENCE_DOWN_AFTER_MS, 2 * (pingMs + SENTINEL_TICK_MS.max));
}

/** The name of the probes' connections in `CLIENT LIST`. `run_probe` in `assets/lib/fence-probes.sh` sets it. */
export const FENCE_CLIENT_NAME = "vedette-fence";
