import { describe, expect, it } from "vitest";
import { meetsTargets } from "../bench/measurement.ts";
import { renderScaleChart } from "../bench/scale-chart.ts";
import { summarizeScaleSamples, type ScaleMetric, type ScaleSample } from "../bench/scale-results.ts";

const TARGET_SIZES = { restart: 1, gaps: 4 };

function createSample(
  subject: ScaleSample["subject"],
  metric: ScaleMetric,
  gigabytes: number,
  value: number,
  clients = 10,
): ScaleSample {
  return { subject, metric, gigabytes, clients, value };
}

function checkTarget(baseline: string, ...samples: ScaleSample[]): (boolean | null)[] {
  return summarizeScaleSamples(samples, TARGET_SIZES)
    .filter((each) => each.baseline?.label === baseline)
    .map(meetsTargets);
}

function renderChart(...samples: ScaleSample[]): string | null {
  const measurements = summarizeScaleSamples(samples, TARGET_SIZES);
  return renderScaleChart({ host: { cores: 2, server: "Redis 7.0.15" }, quick: false, measurements });
}

describe("the targets of the scale benchmark", () => {
  it("allow a rolling restart 1.3 times the save and load time, plus 15 s", () => {
    const check = (ms: number) =>
      checkTarget(
        "save and load on each node",
        createSample("save-and-load", "restart", 1, 50_000),
        createSample("vedette", "restart", 1, ms),
      );
    expect(check(80_000)).toEqual([true]);
    expect(check(80_001)).toEqual([false]);
  });

  it("allow the largest size twice the write gap of an empty cluster", () => {
    const check = (ms: number) =>
      checkTarget(
        "empty cluster",
        createSample("vedette", "crashGap", 0, 200),
        createSample("vedette", "crashGap", 1, 900),
        createSample("vedette", "crashGap", 4, ms),
      );
    expect(check(400)).toEqual([true]);
    expect(check(401)).toEqual([false]);
  });
});

describe("the chart of the scale benchmark", () => {
  it("describes every value, also if the baseline failed at one size", () => {
    const chart = renderChart(
      createSample("vedette", "crashGap", 0, 200),
      createSample("baseline", "crashGap", 0, 6_100),
      createSample("vedette", "crashGap", 1, 250),
      createSample("vedette", "crashGap", 1, 300, 5_000),
    );
    expect(chart).toContain(
      "Write gap of a crash: 200 ms with 0 GB, 250 ms with 1 GB. Baseline: 6.1 s with 0 GB.",
    );
    expect(chart).toContain("250 ms with 10 clients, 300 ms with 5,000 clients.");
    expect(chart).not.toMatch(/NaN|Infinity|undefined/);
  });

  it("is not rendered without results", () => {
    expect(renderChart()).toBeNull();
  });
});
