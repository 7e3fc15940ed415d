/** Less says nothing of a trend: ms. */
const MIN_SAMPLE_SPAN_MS = 10 * 60_000;
/** A forecast that reaches further will have changed by then: ms. */
const MAX_FORECAST_MS = 30 * 86_400_000;
/** Of the differences so much must come from the trend itself (r²): what goes up and down fills nothing. */
const MIN_R_SQUARED = 0.5;

/**
 * In how many ms a node is full if it goes on as it did. Null when it does not grow, or not clearly.
 *
 * @param points wall clock ms, and which share of `maxmemory` was in use; NaN where nobody knows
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
