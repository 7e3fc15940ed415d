import { expect, it } from "vitest";
import { createWallClockAxis } from "../../html/chart-axis.ts";
import { renderRoleChart, type RoleChartSeries } from "./role-chart.ts";

it("draws the bars of a flapping node once per position, and keeps a single bar of another state", async () => {
  const periods: RoleChartSeries["periods"] = Array.from({ length: 20_000 }, (_, second) => ({
    fromMs: second * 1_000,
    toMs: (second + 1) * 1_000,
    state: second === 9_999 ? "master" : second % 2 === 0 ? "down" : "replica",
  }));
  const axis = createWallClockAxis(0, 20_000_000);
  const svg = String(await renderRoleChart([{ node: "redis-1", periods }], axis, []));
  const countBars = (state: string) => svg.split(`<title>redis-1: ${state},`).length - 1;
  expect(countBars("master")).toBe(1);
  expect(countBars("down")).toBeGreaterThan(axis.totalWidth / 2);
  expect(countBars("down")).toBeLessThanOrEqual(axis.totalWidth);
});
