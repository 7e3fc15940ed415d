/** The minimum time that the samples must span to show a trend (ms). */
const MIN_SAMPLE_SPAN_MS = 10 * 60_000;
/** Forecasts further ahead than this are discarded as unreliable (ms). */
const MAX_FORECAST_MS = 30 * 86_400_000;
/** The minimum r² of the linear fit. Usage that only fluctuates must not produce a forecast. */
const MIN_R_SQUARED = 0.5;

/**
 * Estimates the time until a node reaches `maxmemory`, in ms, by linear regression. Returns null if usage
 * shows no clear growth.
 *
 * @param points pairs of wall clock time (ms) and the fraction of `maxmemory` in use, NaN if unknown
 */
export function estimateMsUntilMemoryFull(points: readonly (readonly [number, number])[]): number | null {
  const known = points.filter(([, share]) => Number.isFinite(share));
  const [first, last] = [known[0], known.at(-1)];
  if (first === undefined || last === undefined || last[0] - first[0] < MIN_SAMPLE_SPAN_MS) return null;
  const mean = (getValue: (point: readonly [number, number]) => number) =>
    known.reduce((sum, point) => sum + getValue(point), 0) / known.length;
  const [meanTime, meanShare] = [mean(([at]) => at), mean(([, value]) => value)];
  const covariance = mean(([at, value]) => (at - meanTime) * (value - meanShare));
  const variance = {
    time: mean(([at]) => (at - meanTime) ** 2),
    share: mean(([, value]) => (value - meanShare) ** 2),
  };
  const slope = covariance / variance.time;
  if (!(slope > 0) || covariance ** 2 / (variance.time * variance.share) < MIN_R_SQUARED) return null;
  const remainingMs = Math.max(0, 1 - last[1]) / slope;
  return remainingMs > MAX_FORECAST_MS ? null : remainingMs;
}
