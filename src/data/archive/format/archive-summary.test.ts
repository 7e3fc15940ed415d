import { expect, it } from "vitest";
import { DAY_MS, HOUR_MS } from "../../../base/units.ts";
import { renderArchiveSummary } from "../../../features/archive/render-archive.ts";
import type { ArchiveChain } from "./archive-chain.ts";
import { summarizeArchive } from "./archive-summary.ts";

/** Returns a chain with a base of 1,000 bytes, and 10 bytes for each hour. */
function createChain(fromHour: number, untilHour: number): ArchiveChain {
  const segments = Array.from({ length: untilHour - fromHour }, (_, index) => ({
    bytes: 10,
    lastTime: (fromHour + index + 1) * 3_600,
  }));
  const chain = {
    from: fromHour * HOUR_MS,
    until: untilHour * HOUR_MS,
    base: { bytes: 1_000 },
    delays: [],
    segments,
  };
  return chain as unknown as ArchiveChain;
}

it("does not count the time before a young archive as a gap, and expects one base a day", () => {
  const summary = summarizeArchive([createChain(100, 106)], DAY_MS, 106 * HOUR_MS + 60_000);
  expect(summary).toEqual({ retentionMs: DAY_MS, restorableMs: 6 * HOUR_MS, gapMs: 0, bytesPerDay: 1_240 });
  expect(renderArchiveSummary(summary)).toBe(
    "\nrestorable: 25% of the retention period of 1d, without a gap\ngrowth: about 1.21 KiB per day, or 1.21 KiB in the retention period",
  );
});

it("counts only the gaps in the retention period, and the growth of the last day", () => {
  const chains = [createChain(0, 10), createChain(20, 50), createChain(56, 66), createChain(66, 72)];
  const summary = summarizeArchive(chains, 2 * DAY_MS, 72 * HOUR_MS);
  expect(summary).toMatchObject({ restorableMs: 42 * HOUR_MS, gapMs: 6 * HOUR_MS, bytesPerDay: 2_907 });
  expect(renderArchiveSummary(summary)).toContain("87.5% of the retention period of 2d; gaps take 21600 s");
});

it("estimates no growth for an empty archive", () => {
  expect(summarizeArchive([], DAY_MS, 0)).toMatchObject({ restorableMs: 0, gapMs: 0, bytesPerDay: null });
});
