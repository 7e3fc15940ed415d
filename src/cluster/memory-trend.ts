/** Less says nothing of a trend: ms. */
const LEAST_MS = 10 * 60_000;
/** A forecast that reaches further will have changed by then: ms. */
const FARTHEST_MS = 30 * 86_400_000;
/** Of the differences so much must come from the trend itself (r²): what goes up and down fills nothing. */
const LEAST_FIT = 0.5;

/**
 * In how many ms a node is full if it goes on as it did. Null when it does not grow, or not clearly.
 *
 * @param points wall clock ms, and which share of `maxmemory` was in use; NaN where nobody knows
 */
export function fullAfterMs(points: readonly (readonly [number, number])[]): number | null {
  const known = points.filter(([, share]) => Number.isFinite(share));
  const [first, last] = [known[0], known.at(-1)];
  if (first === undefined || last === undefined || last[0] - first[0] < LEAST_MS) return null;
  const mean = (of: (point: readonly [number, number]) => number) =>
    known.reduce((sum, point) => sum + of(point), 0) / known.length;
  const [time, share] = [mean(([at]) => at), mean(([, value]) => value)];
  const both = mean(([at, value]) => (at - time) * (value - share));
  const spread = { time: mean(([at]) => (at - time) ** 2), share: mean(([, value]) => (value - share) ** 2) };
  const pace = both / spread.time;
  if (!(pace > 0) || both ** 2 / (spread.time * spread.share) < LEAST_FIT) return null;
  const left = Math.max(0, 1 - last[1]) / pace;
  return left > FARTHEST_MS ? null : left;
}
