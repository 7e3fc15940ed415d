import { HOUR_MS } from "../../../base/units.ts";

/** The memory of one master process at a monotonic time (ms). */
export interface MemorySample {
  at: number;
  bytes: number;
}

/** The periods in which growth is looked for, in ms. */
export const GROWTH_WINDOWS_MS = [60_000, 5 * 60_000, 15 * 60_000, HOUR_MS];
/** A forecast reaches at most this many times its period ahead, and at most `MAX_FORECAST_MS`. */
const MAX_EXTRAPOLATION = 8;
const MAX_FORECAST_MS = 4 * HOUR_MS;

/**
 * Returns the growth in bytes per second if it is steady and would soon use up the free memory, or else null. Growth is
 * steady if each quarter of a period has its share of it, which excludes a single import and a queue that fills and drains.
 *
 * @param samples oldest first
 */
export function measureSteadyGrowth(samples: readonly MemorySample[], freeBytes: number): number | null {
  const last = samples.at(-1);
  if (last === undefined) return null;
  const measure = (windowMs: number): number | null => {
    const points = [4, 3, 2, 1, 0].flatMap(
      (quarters) => samples.findLast(({ at }) => at <= last.at - (quarters * windowMs) / 4) ?? [],
    );
    const [first, , middle] = points;
    if (first === undefined || middle === undefined || points.length < 5) return null;
    const getRate = (from: MemorySample, to: MemorySample) => (to.bytes - from.bytes) / (to.at - from.at);
    const average = getRate(first, last);
    const isSteady = points.slice(1).every((to, index) => getRate(points[index] ?? to, to) > average / 4);
    // Growth that slows down, as when the first keys begin to expire, counts at its recent rate.
    const rate = Math.min(average, getRate(middle, last));
    const horizonMs = Math.min(MAX_EXTRAPOLATION * windowMs, MAX_FORECAST_MS);
    return isSteady && rate > 0 && freeBytes / rate <= horizonMs ? rate * 1000 : null;
  };
  return GROWTH_WINDOWS_MS.map(measure).find((rate) => rate !== null) ?? null;
}
