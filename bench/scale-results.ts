import {
  createMeasurement,
  median,
  type Measurement,
  type MeasurementTarget,
  type MeasurementUnit,
} from "./measurement.ts";

/** The quantities that the `scale` benchmark measures, in the order of its table. */
export const SCALE_METRICS = {
  crashGap: { label: "write gap of a crash", unit: "ms", baseline: "Sentinel alone" },
  switchoverGap: { label: "write gap of a switchover", unit: "ms", baseline: "script" },
  switchoverLost: { label: "writes lost in a switchover", unit: "writes", baseline: "script" },
  restart: { label: "rolling restart", unit: "ms", baseline: "script" },
  restartResyncs: { label: "full resyncs in a rolling restart", unit: "total", baseline: "script" },
  restartGap: { label: "write gap of a rolling restart", unit: "ms", baseline: "script" },
  restartLost: { label: "writes lost in a rolling restart", unit: "writes", baseline: "script" },
  backup: { label: "backup with verification", unit: "ms", baseline: "script" },
  restore: { label: "restore", unit: "ms", baseline: "script" },
  supervisorCpu: { label: "supervisor CPU", unit: "% of a core", baseline: "" },
  supervisorMemory: { label: "supervisor memory", unit: "MB", baseline: "" },
} as const satisfies Record<string, { label: string; unit: MeasurementUnit; baseline: string }>;
export type ScaleMetric = keyof typeof SCALE_METRICS;

/** A metric and the conditions under which it was measured. */
export interface ScalePoint {
  metric: ScaleMetric;
  gigabytes: number;
  clients: number;
}

/** A row of the results file. The chart plots only the rows that have a `point`. */
export type ScaleMeasurement = Measurement & { point?: ScalePoint };

/**
 * The value of one run. `save-and-load` is a lower bound for a rolling restart: the time that an idle server
 * needs to save and load the data, multiplied by the number of data nodes.
 */
export interface ScaleSample extends ScalePoint {
  subject: "vedette" | "baseline" | "save-and-load";
  value: number;
}

/** The sizes to which the targets apply, in GB. */
export interface TargetSizes {
  restart: number;
  gaps: number;
}

const MUST_BE_ZERO: readonly ScaleMetric[] = ["restartResyncs", "switchoverLost", "restartLost"];
const MAX_GAP_GROWTH = 2;
const MAX_RESTART_FACTOR = 1.3;
const RESTART_ALLOWANCE_MS = 15_000;

/** Builds the measurements from the samples that exist. A point that Vedette has no sample for is left out. */
export function summarizeScaleSamples(
  samples: readonly ScaleSample[],
  targetSizes: TargetSizes,
): ScaleMeasurement[] {
  const getValues = (subject: ScaleSample["subject"], point: ScalePoint) =>
    samples.filter((each) => each.subject === subject && isSamePoint(each, point)).map(({ value }) => value);
  return listPoints(samples).flatMap((point) => {
    const { metric, gigabytes } = point;
    const { label, unit, baseline } = SCALE_METRICS[metric];
    const compareWith = (name: string, values: number[], targets: MeasurementTarget[]) =>
      createMeasurement("scale", `${formatConditions(point)}: ${label}`, unit, getValues("vedette", point), {
        ...(values.length > 0 && { baseline: { label: name, samples: values } }),
        targets,
      });
    const zeroTargets = MUST_BE_ZERO.includes(metric) ? [atMost("value", 0)] : [];
    const rows: ScaleMeasurement[] = [
      { ...compareWith(baseline, getValues("baseline", point), zeroTargets), point },
    ];
    const saveAndLoadMs = getValues("save-and-load", point);
    if (saveAndLoadMs.length > 0) {
      const limit = atMost("value", MAX_RESTART_FACTOR * median(saveAndLoadMs) + RESTART_ALLOWANCE_MS);
      const targets = gigabytes === targetSizes.restart ? [limit] : [];
      rows.push(compareWith("save and load on each node", saveAndLoadMs, targets));
    }
    if (gigabytes === targetSizes.gaps && (metric === "crashGap" || metric === "switchoverGap")) {
      const emptyGapsMs = getValues("vedette", { ...point, gigabytes: 0 });
      if (emptyGapsMs.length > 0)
        rows.push(compareWith("empty cluster", emptyGapsMs, [atMost("ratio", MAX_GAP_GROWTH)]));
    }
    return rows;
  });
}

/** Formats the conditions of a point, such as `1 GB, 5,000 clients`. */
export function formatConditions({ gigabytes, clients }: Omit<ScalePoint, "metric">): string {
  return `${gigabytes} GB, ${clients.toLocaleString("en-US")} clients`;
}

/** Returns the distinct points of Vedette's samples, ordered by metric, client count and size. */
function listPoints(samples: readonly ScaleSample[]): ScalePoint[] {
  const metrics = Object.keys(SCALE_METRICS);
  return samples
    .filter(({ subject }) => subject === "vedette")
    .filter((sample, index, all) => all.findIndex((each) => isSamePoint(each, sample)) === index)
    .map(({ metric, gigabytes, clients }) => ({ metric, gigabytes, clients }))
    .sort(
      (a, b) =>
        metrics.indexOf(a.metric) - metrics.indexOf(b.metric) ||
        a.clients - b.clients ||
        a.gigabytes - b.gigabytes,
    );
}

function isSamePoint(a: ScalePoint, b: ScalePoint): boolean {
  return a.metric === b.metric && a.gigabytes === b.gigabytes && a.clients === b.clients;
}

function atMost(field: MeasurementTarget["field"], value: number): MeasurementTarget {
  return { field, bound: "most", value };
}
