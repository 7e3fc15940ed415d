import { describe, expect, it } from "vitest";
import {
  createDrillRunFixture,
  createDrillSuiteFixture,
  XSS_PAYLOAD,
} from "../../../../test/support/fixtures/drill-fixtures.ts";
import { createWallClockAxis, createFaultRelativeAxis, timeToX } from "../../../html/chart-axis.ts";
import { selectKeyDrillEvents } from "./drill-run-section.ts";
import { renderDrillReportPage } from "./drill-report-page.ts";

const ESCAPED = "&lt;script&gt;alert(&quot;x&quot;)&lt;/script&gt;&#39;&amp;";
const describeEvent = ({ text }: { text: string }) => text;

describe("chart time axis", () => {
  it.each([
    [-700, 3_200],
    [-1_000, 26_000],
    [-100, 250],
    [-600, 400_000],
  ])("has few ticks from %d to %d ms, including one at the fault", (from, to) => {
    const labels = createFaultRelativeAxis(from, to).ticks;
    expect(labels.map(({ ms }) => ms)).toContain(0);
    expect(labels.length).toBeGreaterThan(1);
    expect(labels.length).toBeLessThan(13);
  });

  it.each([
    [1, "17:00,18:00"],
    [24, "18:00,21:00,00:00,03:00,06:00,09:00,12:00,15:00,18:00"],
    [24 * 12, "12 Oct,15 Oct,18 Oct,21 Oct"],
  ])("labels a range of %d h with round local times", (hours, labels) => {
    // Many time zones leave daylight saving time in October, so days differ in length.
    const to = new Date(2026, 9, 21, 18, 0).getTime();
    const actual = createWallClockAxis(to - hours * 3_600_000, to).ticks.map(({ label }) => label);
    expect(hours === 1 ? `${actual[0]},${actual.at(-1)}` : String(actual)).toBe(labels);
  });

  it("clamps times outside the range to the chart's edges", () => {
    const axis = createFaultRelativeAxis(0, 1_000);
    expect([timeToX(axis, -5), timeToX(axis, 500), timeToX(axis, 5_000)]).toEqual([128, 516, 904]);
  });
});

describe("HTML drill report", () => {
  it("loads no external resources and runs no scripts", async () => {
    const page = await renderDrillReportPage(
      createDrillSuiteFixture([createDrillRunFixture()]),
      describeEvent,
      "1",
    );
    expect(page).not.toMatch(/https?:|src=|@import|url\(|<script|<link|<img/i);
    expect(page).toContain("default-src 'none'");
  });

  it("escapes text from Sentinels, nodes and errors", async () => {
    const failed = createDrillRunFixture({
      caveat: XSS_PAYLOAD,
      missing: [XSS_PAYLOAD],
      promoted: [XSS_PAYLOAD],
    });
    const page = await renderDrillReportPage(
      { ...createDrillSuiteFixture([failed], XSS_PAYLOAD), cluster: XSS_PAYLOAD },
      describeEvent,
      "1",
    );
    expect(page).not.toContain("<script");
    expect(page.split(ESCAPED).length).toBeGreaterThan(5);
  });

  it("shows the verdict and the reason why a scenario was skipped", async () => {
    expect(
      await renderDrillReportPage(createDrillSuiteFixture([createDrillRunFixture()]), describeEvent, "1"),
    ).toContain(">Passed<");
    const page = await renderDrillReportPage(
      createDrillSuiteFixture([createDrillRunFixture({ ok: false })], "no backup"),
      describeEvent,
      "1",
    );
    expect(page).toContain(">Failed<");
    expect(page).toContain("no backup");
  });

  it("shows the medians and each run when a scenario ran several times", async () => {
    const page = await renderDrillReportPage(
      createDrillSuiteFixture([createDrillRunFixture(), createDrillRunFixture(), createDrillRunFixture()]),
      describeEvent,
      "1",
    );
    expect(page).toContain("3 runs");
    expect(page.split("<svg").length).toBeGreaterThan(3 * 2);
  });

  it("lists each key event only once", () => {
    const { events } = createDrillRunFixture();
    const twice = [...events, ...events.filter((event) => event.kind === "sentinel")];
    expect(selectKeyDrillEvents(twice).map((event) => event.ms)).toEqual([0, 20, 30]);
  });
});
