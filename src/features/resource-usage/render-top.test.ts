import { expect, it } from "vitest";
import { createActivityReport } from "../../../test/support/fixtures/activity-fixtures.ts";
import { buildDefaultCluster, FIXTURE_NOW } from "../../../test/support/fixtures/cluster-builder.ts";
import {
  createCensus,
  createKeyGroup,
  createLargeKey,
  withMemoryUsage,
} from "../../../test/support/fixtures/memory-fixtures.ts";
import { NO_COLORS } from "../../terminal/colors.ts";
import { buildMemoryReport, describeCensus } from "./memory/memory-report.ts";
import { renderTop } from "./render-top.ts";

function renderFullMemory(rows: number, columns: number): string[] {
  const { topology, snapshot } = buildDefaultCluster();
  const groups = ["queue:mailers", "session:*", "cart:*"].map((name) => createKeyGroup(name, 80));
  const memory = buildMemoryReport(topology, withMemoryUsage(snapshot, createCensus(groups)), [
    createLargeKey(),
  ]);
  const report = { memory, history: [], activity: createActivityReport(), activityError: null };
  return renderTop(report, FIXTURE_NOW, NO_COLORS, { rows, columns }).split("\n");
}

it.each([
  [24, 80, /^report-\* /],
  [10, 60, /^\.\.\. /],
])("keeps the first line visible on a terminal of %i rows and %i columns", (rows, columns, lastLine) => {
  const lines = renderFullMemory(rows, columns);
  expect(lines.reduce((sum, line) => sum + (Math.ceil(line.length / columns) || 1), 0)).toBeLessThan(rows);
  expect(lines[0]).toMatch(/^Memory: /);
  expect(lines.at(-1)).toMatch(lastLine);
});

it("uses the singular for a census of one key", () => {
  const { topology, snapshot } = buildDefaultCluster();
  const census = createCensus([createKeyGroup("queue:mailers", 80)], { keys: 1 });
  const memory = buildMemoryReport(topology, withMemoryUsage(snapshot, census), []);
  expect(describeCensus(memory, FIXTURE_NOW)).toContain("key census of 1 key on ");
});
