/** A time range in ms. For history data, the bounds are Unix timestamps. */
export interface TimeSpan {
  fromMs: number;
  toMs: number;
}

/** Returns the parts of the periods that lie within a range. */
export function clipPeriods<T extends TimeSpan>(periods: readonly T[], range: TimeSpan): T[] {
  return periods.flatMap((period) => {
    const [fromMs, toMs] = [Math.max(period.fromMs, range.fromMs), Math.min(period.toMs, range.toMs)];
    return toMs > fromMs ? [{ ...period, fromMs, toMs }] : [];
  });
}

/**
 * Divides the range of `base` into consecutive periods. Where periods overlap, the later one in `overlays`
 * wins. Neighbors for which `isSame` returns true are merged.
 */
export function overlayPeriods<T extends TimeSpan>(
  base: T,
  overlays: readonly T[],
  isSame: (one: T, other: T) => boolean,
): T[] {
  const layers = clipPeriods([base, ...overlays], base);
  const bounds = [...new Set(layers.flatMap(({ fromMs, toMs }) => [fromMs, toMs]))].sort((a, b) => a - b);
  const indexes = new Map(bounds.map((time, index) => [time, index]));
  const winners = bounds.slice(1).map(() => base);
  for (const layer of layers) winners.fill(layer, indexes.get(layer.fromMs), indexes.get(layer.toMs));
  const merged: T[] = [];
  for (const [index, winner] of winners.entries()) {
    const [fromMs = 0, toMs = 0] = bounds.slice(index, index + 2);
    const last = merged.at(-1);
    if (last !== undefined && isSame(last, winner)) last.toMs = toMs;
    else merged.push({ ...winner, fromMs, toMs });
  }
  return merged;
}

/** Returns the total duration of the spans, in ms. */
export function sumSpanDurations(spans: readonly TimeSpan[]): number {
  return spans.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0);
}
