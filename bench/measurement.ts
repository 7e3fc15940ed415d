/** One benchmark result: Vedette's value, the baseline measured in the same benchmark, and the targets. */
export interface Measurement {
  bench: string;
  label: string;
  unit: MeasurementUnit;
  /** The median of `samples`. */
  value: number;
  samples: number[];
  /** The baseline, measured in alternation with Vedette. Null if there is none. */
  baseline: { label: string; value: number; samples: number[] } | null;
  /**
   * The median of the per-run ratios of Vedette's sample to the baseline sample. Noise that lasts longer than
   * one run cancels out.
   */
  ratio: number | null;
  targets: MeasurementTarget[];
}

export type MeasurementUnit =
  | "ms"
  | "total"
  | "requests/s"
  | "KB"
  | "MB"
  | "MB/s"
  | "% of a core"
  | "writes"
  | "runs"
  | "series";

export interface MeasurementTarget {
  field: "value" | "ratio";
  bound: "most" | "least";
  value: number;
}

/** Builds a measurement from raw samples, computing the medians and the ratio to the baseline. */
export function createMeasurement(
  bench: string,
  label: string,
  unit: MeasurementUnit,
  samples: number[],
  options: { baseline?: { label: string; samples: number[] }; targets?: MeasurementTarget[] } = {},
): Measurement {
  const { baseline, targets = [] } = options;
  return {
    bench,
    label,
    unit,
    value: median(samples),
    samples,
    baseline: baseline === undefined ? null : { ...baseline, value: median(baseline.samples) },
    ratio: baseline === undefined ? null : computeRatio(samples, baseline.samples),
    targets,
  };
}

/** Compares the samples in pairs, or their medians if the baseline has another number of runs. */
function computeRatio(samples: readonly number[], baseline: readonly number[]): number {
  if (samples.length !== baseline.length) return median(samples) / median(baseline);
  return median(samples.map((sample, run) => sample / (baseline[run] ?? NaN)));
}

/** Returns whether the measurement meets all of its targets, or null if it has none. */
export function meetsTargets(measurement: Measurement): boolean | null {
  if (measurement.targets.length === 0) return null;
  return measurement.targets.every(({ field, bound, value }) => {
    const measured = (field === "value" ? measurement.value : measurement.ratio) ?? NaN;
    return bound === "most" ? measured <= value : measured >= value;
  });
}

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = Math.floor(sorted.length / 2);
  const [low, high] = [sorted[middle - 1] ?? NaN, sorted[middle] ?? NaN];
  return sorted.length % 2 === 1 ? high : (low + high) / 2;
}
